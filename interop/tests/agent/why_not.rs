//! Every reason for which a TCP connection can fail, each from a real fault. `trunkline ping` and
//! the agent of a real node must report the same code.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::agent::{Agent, Pang, Place};
use trunkline_interop::certificates::requiring_tls;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, Release};
use trunkline_interop::scripted::{self, Behind, Scripted};
use trunkline_interop::wait::{self, Took};
use trunkline_proto::Flags;
use trunkline_proto::handshake::Status;

const COOKIE: &str = "why-not-0123456789-abcdefghij";
const OTHER_COOKIE: &str = "another-0123456789-klmnopqrst";

/// How long a BEAM may take to start, and a silent peer to time out, on a busy machine.
const SOON: Duration = Duration::from_secs(120);

/// How long nothing more may be logged after each reason has been reported.
const QUIET: Duration = Duration::from_secs(15);

/// A listed peer, and what is wrong with it.
struct Case {
    /// The name in the list.
    listed: String,
    /// The code that `ping` gives, or `pong`.
    ping: &'static str,
    /// The code in the agent's line.
    agent: &'static str,
    /// The node that the agent's line names, if it differs from the listed name.
    said_of: Option<String>,
    /// Other words that the message must contain.
    words: &'static str,
}

impl Case {
    fn new(listed: impl Into<String>, code: &'static str, words: &'static str) -> Self {
        Self {
            listed: listed.into(),
            ping: code,
            agent: code,
            said_of: None,
            words,
        }
    }

    /// The peer is reachable from here, but not from the attached node.
    fn only_attached(listed: impl Into<String>, code: &'static str, words: &'static str) -> Self {
        Self {
            ping: "pong",
            ..Self::new(listed, code, words)
        }
    }

    fn said_of(self, name: impl Into<String>) -> Self {
        Self {
            said_of: Some(name.into()),
            ..self
        }
    }

    fn peer(&self) -> &str {
        self.said_of.as_ref().unwrap_or(&self.listed)
    }

    /// What is wrong with the answer of `ping`.
    fn check_ping(&self, pang: &Pang) -> Vec<String> {
        let mut wrong = Vec::new();
        if pang.code != self.ping {
            wrong.push(format!(
                "ping {}: {pang:?} and not {}",
                self.listed, self.ping
            ));
        }
        if self.ping == "pong" {
            return wrong;
        }
        if !pang.text.contains(self.words) {
            wrong.push(format!(
                "ping {}: no {:?} in {:?}",
                self.listed, self.words, pang.text
            ));
        }
        // `pang: CODE: why · fix`
        let begin = format!("pang: {}: {}", self.ping, self.words);
        let said = pang.human.out.split_once(" · ");
        let good = said.is_some_and(|(why, cure)| {
            why.starts_with(&format!("pang: {}: ", self.ping))
                && why.contains(self.words)
                && cure.trim_end().len() > 10
        });
        if !good || pang.human.code != 1 {
            wrong.push(format!("ping {}: {begin:?}: {:?}", self.listed, pang.human));
        }
        wrong
    }

    /// What is wrong with the agent's lines.
    fn check_agent(&self, agent: &Agent) -> Vec<String> {
        let codes = agent.codes(self.peer());
        let words = agent.count(self.words, self.peer());
        if codes == [self.agent] && words >= 1 {
            return Vec::new();
        }
        let lines = agent.lines();
        let about: Vec<_> = lines
            .iter()
            .filter(|l| l.contains(self.peer()) && !l.contains("listed"))
            .collect();
        vec![format!(
            "agent, {}: {codes:?} and not one {} with {:?}: {about:#?}",
            self.peer(),
            self.agent,
            self.words
        )]
    }
}

/// Runs `ping` for all cases at once, because most of the time is spent waiting.
fn ping_all(place: &Place, cases: &[Case]) -> Vec<String> {
    thread::scope(|scope| {
        let asked: Vec<_> = cases
            .iter()
            .map(|case| scope.spawn(|| case.check_ping(&place.ping(&case.listed).unwrap())))
            .collect();
        let wrong = asked.into_iter().flat_map(|asked| asked.join().unwrap());
        wrong.collect()
    })
}

/// Waits until the agent has reported every case, and then checks that neither its log nor the
/// peers' logs grow.
fn agent_says(agent: &Agent, cases: &[Case]) -> Vec<String> {
    let all = || {
        cases
            .iter()
            .all(|case| !agent.codes(case.peer()).is_empty())
    };
    wait::within(SOON, || all().then_some(()));
    let wrong = cases.iter().flat_map(|case| case.check_agent(agent));
    wrong.collect()
}

fn start_all<const N: usize>(specs: [(&Host, Release, &str, &str, &[&str]); N]) -> [Otp; N] {
    thread::scope(|scope| {
        let nodes = specs.map(|(host, otp, name, cookie, args)| {
            scope.spawn(move || Otp::of_release_on(otp, host, name, cookie, args).unwrap())
        });
        nodes.map(|node| node.join().unwrap())
    })
}

/// Lines in a node's log that a refused handshake leaves.
fn rejected(otp: &Otp) -> usize {
    let said = otp.output();
    said.lines()
        .filter(|line| line.contains("rejected"))
        .count()
}

#[test]
fn ping_and_agent_report_each_reason_from_a_real_fault() -> Result<()> {
    let _took = Took::new("each reason from a real fault");
    let lab = Lab::new()?;
    let hosts: Vec<Host> = (1..=11).map(|n| lab.host(n).unwrap()).collect();
    let host = |n: usize| &hosts[n - 1];
    let at = |alive: &str, n: usize| format!("{alive}@{}", host(n).private());

    let (_authority, tls) = requiring_tls(&host(10).private().to_string())?;
    let tls: Vec<&str> = tls.iter().map(String::as_str).collect();
    let (usual, older) = (Release::default(), Release::oldest());
    let fixed_port = [
        "-kernel",
        "inet_dist_listen_min",
        "9100",
        "inet_dist_listen_max",
        "9100",
    ];
    let moved = format!("moved@{}", host(8).public());
    let four = format!("four@{}", host(9).fly6());
    let six = format!("six@{}", host(9).fly6());
    let [
        app,
        cookie,
        differs,
        _dropped,
        _reset,
        _brief,
        _short,
        _moved_node,
        _four_node,
        _six_node,
        _tls_node,
        picky,
        cookie25,
        _tls25,
        picky25,
    ] = start_all([
        (
            host(1),
            usual,
            &at("app", 1),
            COOKIE,
            &["-kernel", "net_setuptime", "3"],
        ),
        (host(2), usual, &at("cookie", 2), OTHER_COOKIE, &[]),
        (host(2), usual, &at("differs", 2), COOKIE, &[]),
        (host(5), usual, &at("app", 5), COOKIE, &fixed_port),
        (host(6), usual, &at("app", 6), COOKIE, &fixed_port),
        (host(8), usual, "brief@host-8", COOKIE, &[]),
        (host(8), usual, "short@host-8", COOKIE, &[]),
        (host(8), usual, &moved, COOKIE, &[]),
        // Named by an IPv6 address, and started without -proto_dist inet6_tcp.
        (host(9), usual, &four, COOKIE, &[]),
        (host(9), usual, &six, COOKIE, &["-proto_dist", "inet6_tcp"]),
        (host(10), usual, &at("tls", 10), COOKIE, &tls),
        (host(10), usual, &at("picky", 10), COOKIE, &[]),
        (host(11), older, &at("cookie", 11), OTHER_COOKIE, &[]),
        (host(11), older, &at("tls", 11), COOKIE, &tls),
        (host(11), older, &at("picky", 11), COOKIE, &[]),
    ]);

    // The faults that don't come from a node's flags.
    for picky in [&picky, &picky25] {
        picky.eval("net_kernel:allow(['friend@10.20.0.77'])")?;
    }
    app.eval(&format!("erlang:set_cookie('{}', stale)", at("differs", 2)))?;
    host(4).firewall(&["tcp dport 4369 drop"])?;
    host(5).firewall(&["tcp dport 9100 drop"])?;
    host(6).firewall(&["tcp dport 9100 reject with tcp reset"])?;
    let strangers = strangers(host(7))?;

    let starting = [
        Case::new(at("nobody", 2), "not_registered", "knows no node nobody"),
        Case::new(at("app", 3), "epmd_unreachable", "refuses"),
        Case::new(at("app", 6), "port_unreachable", "refuses"),
    ];
    let mut cases = vec![
        Case::new(at("cookie", 2), "cookie_mismatch", "cookies differ"),
        Case::new(at("app", 4), "epmd_unreachable", "does not answer"),
        Case::new(at("app", 5), "port_unreachable", "does not answer"),
        Case::new(at("brief", 8), "name_form", "short").said_of("brief@host-8"),
        // `ping` takes the form and the family of the node that it asks; the attached node has its
        // own.
        Case::only_attached("short@host-8", "name_form", "this node has a long name"),
        Case::new(&four, "family_mismatch", "IPv4/IPv6 mismatch"),
        Case::only_attached(&six, "family_mismatch", "IPv4/IPv6 mismatch"),
        Case::new(at("tls", 10), "tls_required", "TLS only"),
        Case::new(at("picky", 10), "not_allowed", "not_allowed"),
        Case::new("app@no-such-host.invalid", "unresolved", "no-such-host"),
        Case::new(at("cookie", 11), "cookie_mismatch", "cookies differ"),
        Case::new(at("tls", 11), "tls_required", "TLS only"),
        Case::new(at("picky", 11), "not_allowed", "not_allowed"),
    ];
    let stranger = |(alive, code, words, _): &(&str, &'static str, &'static str, Scripted)| {
        Case::new(at(alive, 7), code, words)
    };
    cases.extend(strangers.iter().map(stranger));

    let place = Place::new(host(1), app.name(), COOKIE);
    let mut list: Vec<&str> = cases.iter().map(|case| case.listed.as_str()).collect();
    let listed_moved = at("moved", 8);
    let stale = at("differs", 2);
    list.extend([listed_moved.as_str(), &stale]);
    place.list(&list)?;
    // A node loads its TLS modules at the first connection, which can take longer than a ping
    // waits.
    for n in [10, 11] {
        place.say(&["ping", &at("tls", n), "--timeout", "120s"])?;
    }
    let mut wrong = ping_all(&place, &cases);
    let begun = std::time::Instant::now();
    let agent = place.run("agent.log")?;
    wrong.extend(agent_says(&agent, &cases));

    // Only the attached node has another cookie for this peer.
    let pair = format!("{} and {stale} have different cookies", app.name());
    let is_named = || agent.output().contains(&pair).then_some(());
    if wait::within(SOON, is_named).is_none() {
        wrong.push(format!("no line says that {pair}"));
    }

    // Another name at that address: `ping` names it, the agent uses it.
    let pang = place.ping(&listed_moved)?;
    if pang.code != "name_mismatch" || !pang.text.contains(&moved) {
        wrong.push(format!("{pang:?}"));
    }
    let used = wait::within(SOON, || {
        (agent.count("(name_mismatch)", &moved) == 1 && agent.count("INFO connected", &moved) == 1)
            .then_some(())
    });
    if used.is_none() {
        wrong.push(format!("{moved} is not connected"));
    }
    assert!(wrong.is_empty(), "{}\n{}", wrong.join("\n"), agent.output());

    assert!(!app.output().contains("REPORT"), "{}", app.output());

    // Nothing is logged twice, and no peer's log fills up. A peer logs one line each for the node's
    // dial, the agent's cookie check and the two pings. It logs a second dial of the node if the
    // cookie check succeeds.
    let lines = || agent.lines().len();
    let marks = || [rejected(&cookie), rejected(&cookie25)];
    let (said, before) = (lines(), marks());
    wait::stays("quiet", QUIET, || match (lines(), marks()) {
        (now, marks) if now == said && marks == before => Ok(()),
        _ => Err(format!(
            "{:#?}\n{:?}",
            agent.lines().split_off(said),
            marks()
        )),
    });
    println!("lines in the logs of mismatching peers: {before:?}");
    assert!(
        before.iter().all(|lines| (1..=4).contains(lines)),
        "{before:?}"
    );
    // That pair is dialled again, after the first two times every 3 to 5 s.
    let dials = rejected(&differs) as u64;
    assert!(
        (1..=2 + begun.elapsed().as_secs() / 3).contains(&dials),
        "{dials}"
    );

    // The log gives these peers time to start.
    drop(agent);
    place.list(&starting.each_ref().map(|case| case.listed.as_str()))?;
    place.shorten_waits()?;
    let mut wrong = ping_all(&place, &starting);
    let agent = place.run("starting.log")?;
    wrong.extend(agent_says(&agent, &starting));
    assert!(wrong.is_empty(), "{}\n{}", wrong.join("\n"), agent.output());
    Ok(())
}

/// Other programs behind a registered port: name, code and words.
fn strangers(host: &Host) -> Result<Vec<(&'static str, &'static str, &'static str, Scripted)>> {
    let name = |alive: &str| format!("{alive}@{}", host.private()).parse().unwrap();
    let good = Flags::hidden_default();
    let mut random = Vec::new();
    for n in 1_u32..65 {
        random.extend(n.wrapping_mul(2_654_435_761).to_be_bytes());
    }
    let web = b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n".to_vec();
    [
        (
            "web",
            "not_dist",
            "HTTP/1.1 400",
            Behind::SaysAndCloses(web),
        ),
        ("garbage", "not_dist", "it answers", Behind::Says(random)),
        ("silent", "timeout", "greeting", Behind::Silence),
        (
            "shy",
            "closed",
            "greeting",
            Behind::SaysAndCloses(Vec::new()),
        ),
        (
            "half",
            "closed",
            "greeting",
            Behind::SaysAndCloses(scripted::status(&Status::Ok)),
        ),
        (
            "late",
            "timeout",
            "handshake",
            Behind::Says(scripted::greeting(&name("late"), good)),
        ),
        (
            "ancient",
            "incompatible",
            "",
            Behind::Says(scripted::old_greeting(&name("ancient"))),
        ),
        (
            "poor",
            "incompatible",
            "V4_NC",
            Behind::Says(scripted::greeting(&name("poor"), Flags::MANDATORY_25)),
        ),
        (
            "busy",
            "already_connected",
            "still has a connection",
            Behind::Says(scripted::status(&Status::Alive)),
        ),
        (
            "racing",
            "lost_race",
            "dialled at once",
            Behind::SaysAndCloses(scripted::status(&Status::Nok)),
        ),
    ]
    .into_iter()
    .map(|(alive, code, words, behind)| {
        Ok((alive, code, words, Scripted::start(host, alive, behind)?))
    })
    .collect()
}
