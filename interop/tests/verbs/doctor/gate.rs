//! `doctor` as the gate after a deploy. The third of three nodes gets a lasting fault, after an
//! orderly stop or on a new host. `doctor` then runs there and on a peer, with and without NODE. The
//! nodes' own links say whether it should fail.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Result, ensure};
use rustix::process::Signal;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::certificates::{Certificates, requiring_tls};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
use trunkline_interop::wait;

use crate::doctor::site::{COOKIE, PATIENCE};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    WrongCookie,
    PortClosed,
    EpmdClosed,
    OtherBasename,
    ShortName,
    Tls,
    Loopback,
    NoListener,
    CrashLoop,
    NeverReturns,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Stage {
    AfterStop,
    NewHost,
}

macro_rules! rows {
    ($($(#[$tier:meta])? $test:ident: $fault:ident, $code:literal;)*) => {$(
        #[test]
        $(#[$tier])?
        fn $test() -> Result<()> {
            row(Fault::$fault, $code)
        }
    )*};
}

// Each row has the code that a peer's `doctor` gives on a new host.
rows! {
    wrong_cookie: WrongCookie, "cookie_mismatch";
    closed_port: PortClosed, "port_unreachable";
    node_that_never_returns: NeverReturns, "epmd_unreachable";
    #[ignore = "the long tier: cargo xtask test --all repeats"]
    closed_epmd: EpmdClosed, "epmd_unreachable";
    #[ignore = "the long tier: cargo xtask test --all repeats"]
    other_basename: OtherBasename, "not_registered";
    #[ignore = "the long tier: cargo xtask test --all repeats"]
    short_name: ShortName, "name_";
    #[ignore = "the long tier: cargo xtask test --all repeats"]
    tls_on_one_node: Tls, "tls_required";
    #[ignore = "the long tier: cargo xtask test --all repeats"]
    listener_on_loopback: Loopback, "port_unreachable";
    #[ignore = "the long tier: cargo xtask test --all repeats"]
    dist_listen_false: NoListener, "not_registered";
    #[ignore = "the long tier: cargo xtask test --all repeats"]
    crash_loop: CrashLoop, "not_registered";
}

impl Fault {
    /// Whether a peer can't tell it from a healthy deploy, after an orderly stop.
    const fn looks_healthy(self) -> bool {
        use Fault::{EpmdClosed, NeverReturns, NoListener, OtherBasename};
        matches!(self, EpmdClosed | OtherBasename | NoListener | NeverReturns)
    }
}

fn row(fault: Fault, code: &str) -> Result<()> {
    thread::scope(|scope| {
        let stages = [Stage::AfterStop, Stage::NewHost];
        let stages = stages.map(|stage| scope.spawn(move || cell(fault, stage, code)));
        stages.into_iter().try_for_each(|it| it.join().unwrap())
    })
}

fn cell(fault: Fault, stage: Stage, code: &str) -> Result<()> {
    let mut fleet = Fleet::start(if stage == Stage::AfterStop { 3 } else { 2 })?;
    if stage == Stage::AfterStop {
        fleet.stop(3)?;
    }
    let host = fleet.host(3)?;
    let (own, mut faulty) = stage_fault(fault, &host)?;
    fleet.list(&[1, 2, 3])?;

    // The peer's agent has dialled the faulty node, or has missed it.
    let peer = fleet.members[0].place.clone();
    if fault == Fault::CrashLoop {
        for restart in [true, true, false] {
            fleet.until_linked(2);
            faulty.node = None;
            wait::until("the crash", PATIENCE, || (!fleet.has_link(3)).then_some(()));
            faulty.node = restart.then(|| node(&own, &[])).transpose()?;
        }
    }
    wait::until("the peer's status", PATIENCE, || {
        let status = wait::seen(peer.say(&["status", "--json"]).ok()?.out);
        let has_tried = status.contains(r#""reason":{"#);
        (has_tried && status.contains("10.20.0.3")).then_some(())
    });

    let is_excused = stage == Stage::AfterStop && fault.looks_healthy();
    for (place, is_peer) in [(&peer, true), (&own, false)] {
        for node in [None, Some(place.node.as_str())] {
            let said = doctor(place, node)?;
            let context = format!("{fault:?} {stage:?}, on the peer {is_peer}, {node:?}: {said:?}");
            // A link lasts, so a node without one had none while `doctor` ran.
            ensure!(!fleet.has_link(3), "the node has joined: {context}");

            let expected = i32::from(!is_peer || !is_excused);
            ensure!(said.code == expected, "{context}");
            let code = if is_excused { "stopped" } else { code };
            let has_code = said.out.contains(&format!(r#""code":"{code}"#));
            ensure!(!is_peer || has_code, "no {code}: {context}");
            let doubts_host = said.out.contains("whether that host is up");
            ensure!(
                !is_peer || fault != Fault::PortClosed || !doubts_host,
                "{context}"
            );
        }
    }
    Ok(())
}

/// Where commands run on the faulty host, and what runs there.
fn stage_fault(fault: Fault, host: &Host) -> Result<(Place, Faulty)> {
    let mut place = Place::new(host, &name(3), COOKIE);
    let mut flags = Vec::new();
    let mut faulty = Faulty::default();
    let mut add_flags = |text: &str| flags.extend(text.split(' ').map(str::to_owned));
    match fault {
        Fault::WrongCookie => place.cookie = Some("MNBVCXYLKJHGFDSAPOIUZ".to_owned()),
        // In both directions, or the node would join by its own dials.
        Fault::PortClosed => host.firewall(&[
            "iif != lo tcp dport 9370 drop",
            "iif != lo tcp sport 9370 drop",
        ])?,
        Fault::EpmdClosed => host.firewall(&[
            "iif != lo tcp dport 4369 drop",
            "iif != lo tcp sport 4369 drop",
        ])?,
        Fault::OtherBasename => place.node = "web@10.20.0.3".to_owned(),
        Fault::ShortName => place.node = "app@localhost".to_owned(),
        Fault::Tls => {
            let (authority, tls) = requiring_tls("10.20.0.3")?;
            add_flags(&tls.join(" "));
            faulty.authority = Some(authority);
        }
        Fault::Loopback => add_flags("-kernel inet_dist_use_interface {127,0,0,1}"),
        Fault::NoListener => add_flags("-dist_listen false"),
        Fault::CrashLoop | Fault::NeverReturns => {}
    }

    // A list of addresses gives each peer the node's own basename.
    let (alive, _) = place.node.split_once('@').unwrap();
    write_list(&place, alive, &[1, 2, 3])?;
    if fault != Fault::NeverReturns {
        faulty.node = Some(node(&place, &flags)?);
        faulty.agent = Some(place.run("agent.log")?);
    }
    Ok((place, faulty))
}

#[derive(Default)]
struct Faulty {
    node: Option<Otp>,
    agent: Option<Agent>,
    authority: Option<Certificates>,
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn healthy_deploys_in_place_pass_on_a_peer() -> Result<()> {
    healthy_deploys(|fleet, _| {
        for n in [2, 3] {
            fleet.stop(n)?;
            thread::sleep(Duration::from_secs(2));
            fleet.boot(n, &[1, 2, 3])?;
            fleet.until_linked(2);
        }
        Ok(())
    })
}

/// Each new host is listed when its node runs, and an old one until after its stop.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn healthy_deploys_onto_new_hosts_pass_on_a_peer() -> Result<()> {
    healthy_deploys(|fleet, round| {
        for old in [2 + 2 * round, 3 + 2 * round] {
            let listed = [1, old, old + 1, old + 2];
            fleet.boot(old + 2, &listed)?;
            fleet.list(&listed)?;
            fleet.until_linked(3);
            fleet.stop(old)?;
            thread::sleep(Duration::from_secs(2));
            fleet.list(&[1, old + 1, old + 2])?;
        }
        Ok(())
    })
}

/// Runs both forms of `doctor` on the first host, all the time during five deploys.
fn healthy_deploys(deploy: impl Fn(&mut Fleet, u8) -> Result<()>) -> Result<()> {
    let mut fleet = Fleet::start(3)?;
    let place = fleet.members[0].place.clone();
    let is_over = AtomicBool::new(false);
    let runs = thread::scope(|scope| {
        let watcher = scope.spawn(|| {
            let forms = [None, Some(place.node.as_str())].into_iter().cycle();
            let forms = forms.take_while(|_| !is_over.load(Ordering::Relaxed));
            Result::<Vec<_>>::from_iter(forms.map(|node| doctor(&place, node)))
        });
        let deployed = (0..5).try_for_each(|round| deploy(&mut fleet, round));
        is_over.store(true, Ordering::Relaxed);
        let runs = watcher.join().unwrap();
        deployed.and(runs)
    })?;

    let failed = Vec::from_iter(runs.iter().filter(|said| said.code != 0));
    println!("{} of {} runs failed", failed.len(), runs.len());
    let checks = failed.iter().flat_map(|said| said.out.split("},{"));
    let checks = Vec::from_iter(checks.filter(|it| it.contains(r#""status":"failed""#)));
    ensure!(failed.is_empty(), "{}", checks.join("\n"));
    ensure!(runs.iter().any(|it| it.out.contains(r#""code":"stopped""#)));
    Ok(())
}

/// Healthy nodes with their agents. The first one is never stopped.
struct Fleet {
    members: Vec<Member>,
    hosts: Vec<Host>,
    lab: Lab,
}

struct Member {
    place: Place,
    node: Otp,
    agent: Agent,
}

impl Fleet {
    fn start(size: u8) -> Result<Self> {
        let mut fleet = Self {
            members: Vec::new(),
            hosts: Vec::new(),
            lab: Lab::new()?,
        };
        let all = Vec::from_iter(1..=size);
        all.iter().try_for_each(|n| fleet.boot(*n, &all))?;
        fleet.until_linked(usize::from(size) - 1);
        Ok(fleet)
    }

    fn host(&mut self, n: u8) -> Result<Host> {
        if self.hosts.iter().all(|host| host.n() != n) {
            self.hosts.push(self.lab.host(n)?);
        }
        Ok(self.hosts.iter().find(|it| it.n() == n).unwrap().clone())
    }

    fn boot(&mut self, n: u8, listed: &[u8]) -> Result<()> {
        let place = Place::new(&self.host(n)?, &name(n), COOKIE);
        write_list(&place, "app", listed)?;
        let node = node(&place, &[])?;
        let agent = place.run("agent.log")?;
        self.members.push(Member { place, node, agent });
        Ok(())
    }

    /// Stops the node in order, and then its agent.
    fn stop(&mut self, n: u8) -> Result<()> {
        let at = self.members.iter().position(|it| it.place.host.n() == n);
        let mut member = self.members.remove(at.unwrap());
        member.node.signal(Signal::TERM);
        wait::until("the end of the node", PATIENCE, || {
            member.node.eval("ok").err()?;
            let names = member.place.host.run("epmd", &["-names"]).ok()?;
            (!names.contains("name app") && !self.has_link(n)).then_some(())
        });
        member.agent.process().signal(Signal::TERM);
        member.agent.process().wait(PATIENCE);
        Ok(())
    }

    fn list(&self, hosts: &[u8]) -> Result<()> {
        let mut members = self.members.iter();
        members.try_for_each(|it| write_list(&it.place, "app", hosts))
    }

    /// Waits until each agent is attached, and the first one has this many peers.
    fn until_linked(&self, peers: usize) {
        let connected = format!("{peers} of {peers} peers connected");
        wait::until(&connected, PATIENCE, || {
            let mut members = self.members.iter();
            let is_whole = members.all(|it| {
                let status = it.place.say(&["status"]).map(|said| said.out);
                wait::seen(status).is_ok_and(|status| status.contains(&connected))
            });
            is_whole.then_some(())
        });
    }

    fn has_link(&self, n: u8) -> bool {
        let links = self.members[0].node.eval("nodes()").unwrap();
        links.contains(&format!("@10.20.0.{n}'"))
    }
}

fn name(n: u8) -> String {
    format!("app@10.20.0.{n}")
}

fn node(place: &Place, flags: &[String]) -> Result<Otp> {
    let usual = "+S 1 -kernel inet_dist_listen_min 9370 -kernel inet_dist_listen_max 9370";
    let flags = Vec::from_iter(usual.split(' ').chain(flags.iter().map(String::as_str)));
    let cookie = place.cookie.as_deref().unwrap();
    Otp::on(&place.host, &place.node, cookie, &flags)
}

fn write_list(place: &Place, alive: &str, hosts: &[u8]) -> Result<()> {
    let dir = place.host.dir();
    let config = "[topologies.web]\nstrategy = 'file'\npath = 'nodes'\npolling_interval = '1s'\n";
    fs::write(dir.join("trunkline.toml"), config)?;
    let lines = hosts.iter().map(|n| format!("{alive}@10.20.0.{n}\n"));
    fs::write(dir.join("nodes.new"), String::from_iter(lines))?;
    Ok(fs::rename(dir.join("nodes.new"), dir.join("nodes"))?)
}

fn doctor(place: &Place, node: Option<&str>) -> Result<Said> {
    place.say(&[&["doctor", "--json"], node.as_slice()].concat())
}
