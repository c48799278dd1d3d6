//! What a peer says of a node that stops in order, disconnects itself, never finishes its stop, or
//! dies under `exec`.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};
use rustix::process::Signal;
use trunkline_interop::otp::{Epmd, Otp, Release, free_port};
use trunkline_interop::process::{Process, read_lossy};
use trunkline_interop::verb::Desk;
use trunkline_interop::wait;

const COOKIE: &str = "stops-0123456789-abcdefghij";
const PATIENCE: Duration = Duration::from_secs(120);
const PEER: &str = "peer@127.0.0.1";

/// From OTP 28 on, a node closes its links within milliseconds after its applications have stopped.
/// On a busy host, a watcher on a second scheduler can be too late with its last notice.
const ONE_SCHEDULER: &str = "+S1";

/// An application whose `prep_stop` calls the function that it was started with.
const APPLICATION: &str = "
    -module(app).
    -export([start/2, prep_stop/1, stop/1]).
    start(_, PrepStop) -> {ok, spawn_link(timer, sleep, [infinity]), PrepStop}.
    prep_stop(PrepStop) -> PrepStop().
    stop(_) -> ok.
";

/// The node that stays, with its agent.
struct Peer {
    epmd: Epmd,
    node: Otp,
    desk: Desk,
    agent: Process,
}

impl Peer {
    fn start() -> Result<Self> {
        let epmd = Epmd::start()?;
        let node = Otp::start(&epmd, PEER, COOKIE, &[])?;
        let desk = desk(&epmd, PEER)?;
        let config = desk.dir().join("trunkline.toml");
        let hook = r#"hooks.on_change = 'echo "$TRUNKLINE_TEXT" >>hooked'"#;
        fs::write(&config, format!("{hook}\n{}", read_lossy(&config)))?;
        let agent = desk.start(&["run"], "agent.log")?;
        until_logged(&agent, "INFO attached");
        Ok(Self {
            epmd,
            node,
            desk,
            agent,
        })
    }

    fn until_connected(&self, name: &str, its_agent: &Process) {
        until_logged(its_agent, &format!("connected · {PEER}"));
        until_logged(&self.agent, &format!("connected · {name}"));
    }

    /// A connected node under `run`, with this `prep_stop`.
    fn member(
        &self,
        release: Release,
        name: &str,
        prep_stop: &str,
    ) -> Result<(Otp, Process, Desk)> {
        let desk = desk(&self.epmd, name)?;
        let source = desk.dir().join("app.erl");
        fs::write(&source, APPLICATION)?;
        let node = Otp::of_release(release, &self.epmd, name, COOKIE, &[ONE_SCHEDULER])?;
        let started = node.eval(&format!(
            "{{ok, app, Code}} = compile:file({source:?}, [binary]), code:load_binary(app, \"\", Code),
             application:load({{application, app, [{{mod, {{app, fun() -> {prep_stop} end}}}}]}}), application:start(app)"
        ))?;
        ensure!(started == "ok", "{started}");
        let agent = desk.start(&["run"], "agent.log")?;
        self.until_connected(name, &agent);
        Ok((node, agent, desk))
    }

    /// A connected node under `exec`. It evaluates `first` at its start, and `end` at
    /// [`end`](Self::end).
    fn under_exec(&self, name: &str, first: &str, end: &str) -> Result<(Process, Desk)> {
        let desk = desk(&self.epmd, name)?;
        // The start script changes the folder, which has the dump of an earlier run.
        fs::create_dir(desk.dir().join("app"))?;
        let earlier = "=erl_crash_dump:0.5\nSun\nSlogan: Received SIGUSR1\n";
        fs::write(desk.dir().join("app/erl_crash.dump"), earlier)?;
        let script = format!(
            "cd app && exec erl {ONE_SCHEDULER} -noinput -start_epmd false -name {name} -setcookie {COOKIE} \
             -eval '{first}, register(test, self()), io:format(\"evaluated~n\"), \
             receive go -> {end} after 240000 -> halt() end'"
        );
        let mut command = desk.command(&["exec", "--", "sh", "-c", &script]);
        command.env("TRUNKLINE_LOG", "debug");
        let exec = Process::start(command, desk.dir().join("exec.log"))?;
        self.until_connected(name, &exec);
        until_logged(&exec, "the node is up");
        until_logged(&exec, "evaluated\n");
        Ok((exec, desk))
    }

    fn end(&self, name: &str) -> Result<String> {
        self.node.eval(&format!("{{test, '{name}'}} ! go"))
    }

    fn until_draining(&self, name: &str) {
        wait::until("the notice", PATIENCE, || {
            let (_, status) = self.desk.json(&["status", PEER, "--json"]).ok()?;
            status["health"]["draining"].to_string().find(name)
        });
    }

    /// The first `count` lines that the hook got about the link to `name`.
    fn hooked(&self, name: &str, count: usize) -> Vec<String> {
        wait::until("the hook", PATIENCE, || {
            let text = read_lossy(&self.desk.dir().join("hooked"));
            let is_about =
                |it: &&str| it.contains(name) && it.starts_with(&format!("{PEER}: connect"));
            let lines = text.lines().filter(is_about).take(count);
            Some(Vec::from_iter(lines.map(String::from))).filter(|it| it.len() == count)
        })
    }

    /// Waits for a line of `events` with all these parts.
    #[track_caller]
    fn until_told(&self, parts: &[&str]) {
        let events = |flags: &[&str]| {
            let said = self.desk.say(&[&["events", PEER], flags].concat());
            said.map(|it| it.out).unwrap_or_default()
        };
        let has_all = |line: &str| parts.iter().all(|part| line.contains(part));
        let told = wait::within(PATIENCE, || events(&[]).lines().any(has_all).then_some(()));
        assert!(
            told.is_some(),
            "no {parts:?} in\n{}{}",
            events(&[]),
            events(&["--raw"])
        );
    }
}

fn desk(epmd: &Epmd, name: &str) -> Result<Desk> {
    let desk = Desk::new(epmd, COOKIE)?;
    let config = format!(
        "[node]\nname = '{name}'\n[admin]\nlisten = '127.0.0.1:{}'\n\
         [topologies.all]\nstrategy = 'epmd'\nhosts = {:?}\n",
        free_port()?,
        NAMES.map(|it| format!("{it}@127.0.0.1")),
    );
    fs::write(desk.dir().join("trunkline.toml"), config)?;
    Ok(desk)
}

const NAMES: [&str; 4] = ["peer", "a", "b", "c"];

#[track_caller]
fn until_logged(process: &Process, text: &str) {
    let found = wait::within(PATIENCE, || process.output().find(text));
    assert!(found.is_some(), "no {text:?} in {}", process.output());
}

#[test]
fn node_that_disconnects_in_prep_stop_causes_no_warning_and_is_dialled_again() -> Result<()> {
    let peer = Peer::start()?;
    let until_planned = |node: &Otp, name: &str| {
        node.eval("timer:apply_after(100, init, stop, [])")?;
        let line = format!("INFO connection lost: connection_closed · {name} · planned");
        until_logged(&peer.agent, &line);
        let log = peer.agent.output();
        let warning = format!("WARN connection lost: connection_closed · {name}");
        assert!(!log.contains(&warning), "{log}");
        anyhow::Ok(())
    };
    let hangs = "global:disconnect(), timer:sleep(infinity)";
    let (a, _agent, _desk) = peer.member(Release::default(), "a@127.0.0.1", hangs)?;
    until_planned(&a, "a@127.0.0.1")?;
    peer.until_told(&["a@127.0.0.1 disconnected itself during a stop; back after"]);
    let hooked = peer.hooked("a@127.0.0.1", 3);
    let is_planned = hooked[1].contains("connection lost") && hooked[1].ends_with("· planned");
    assert!(is_planned && hooked[2] == hooked[0], "{hooked:?}");
    drop(a);

    let ends = "[disconnect_node(N) || N <- nodes()], timer:sleep(50)";
    let (b, _agent, _desk) = peer.member(Release::newest(), "b@127.0.0.1", ends)?;
    until_planned(&b, "b@127.0.0.1")?;

    // Without a stop the same call is a warning.
    let (c, _agent, _desk) = peer.member(Release::default(), "c@127.0.0.1", "ok")?;
    c.eval("global:disconnect()")?;
    until_logged(&peer.agent, "WARN connection lost: connection_closed · c@");
    let hooked = peer.hooked("c@127.0.0.1", 3);
    let is_unplanned = hooked[1].contains("connection lost") && !hooked[1].contains("planned");
    assert!(is_unplanned && hooked[2] == hooked[0], "{hooked:?}");
    Ok(())
}

#[test]
fn slow_stop_is_in_order_and_a_killed_one_is_unfinished() -> Result<()> {
    let peer = Peer::start()?;
    let (slow, mut agent, _desk) =
        peer.member(Release::newest(), "a@127.0.0.1", "timer:sleep(4000)")?;
    slow.eval("timer:apply_after(100, init, stop, [1])")?;
    // As with the hex package, the agent ends during the stop.
    peer.until_draining("a@");
    agent.signal(Signal::KILL);
    agent.wait(PATIENCE);
    peer.until_told(&["a@127.0.0.1 stopped in order"]);

    let prep_stop = r#"timer:sleep(5000), io:format(user, "hangs~n", []), timer:sleep(infinity)"#;
    let (hung, agent, _desk) = peer.member(Release::default(), "b@127.0.0.1", prep_stop)?;
    hung.signal(Signal::TERM);
    wait::until("a long stop", PATIENCE, || hung.output().find("hangs"));
    // A platform kills the whole container.
    agent.signal(Signal::KILL);
    hung.signal(Signal::KILL);
    peer.until_told(&[
        "b@127.0.0.1 began to stop, and after",
        "its links closed, without a report",
    ]);
    Ok(())
}

/// Peers that stop too send a notice every second. Health checks and commands make links come and
/// go.
#[test]
fn stop_is_noticed_while_messages_keep_coming() -> Result<()> {
    let peer = Peer::start()?;
    let notice = "{trunkline_plan, 'b@127.0.0.1', hello, []}";
    let send = format!("timer:send_interval(50, trunkline_agent, {notice})");
    let prep_stop = format!("{send}, timer:sleep(infinity)");
    let (node, _agent, _desk) = peer.member(Release::newest(), "a@127.0.0.1", &prep_stop)?;
    node.eval("timer:apply_after(100, init, stop, [])")?;
    peer.until_draining("a@");
    Ok(())
}

#[test]
fn under_exec_a_stop_is_unfinished_if_it_is_killed_before_init_stop() -> Result<()> {
    let peer = Peer::start()?;
    let [quick, late, hung] = ["a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"];
    let (exec, _desk) = peer.under_exec(quick, "ok", "ok")?;
    let deaf = "os:set_signal(sigterm, ignore)";
    let (late_exec, _desk) = peer.under_exec(late, deaf, "init:stop()")?;
    let (mut hung_exec, _desk) = peer.under_exec(hung, deaf, "halt(137)")?;
    for (name, exec) in [(late, &late_exec), (hung, &hung_exec)] {
        exec.signal(Signal::TERM);
        peer.until_draining(name);
    }
    exec.signal(Signal::TERM);
    // A shorter stop never counts as unfinished.
    std::thread::sleep(Duration::from_secs(2));
    peer.until_told(&[quick, "stopped in order"]);
    // A platform kills the whole container.
    hung_exec.signal(Signal::KILL);
    hung_exec.wait(PATIENCE);
    peer.end(hung)?;
    peer.until_told(&[&format!("{hung} began to stop, and after")]);
    peer.end(late)?;
    peer.until_told(&[late, "stopped in order"]);
    Ok(())
}

#[test]
fn exec_tells_a_peer_the_exit_status_and_the_kind_of_the_dump() -> Result<()> {
    let peer = Peer::start()?;
    for (name, end, told) in [
        (
            "a",
            "binary:copy(<<0>>, 1 bsl 50)",
            "crashed: it ended with exit code 1 (crash dump: out of memory)",
        ),
        (
            "b",
            r#"halt("hu" ++ "sh")"#,
            "crashed: it ended with exit code 1 (crash dump: see its slogan)",
        ),
        (
            "c",
            "init:stop(3)",
            "stopped with an error: it ended with exit code 3; not back",
        ),
    ] {
        let name = format!("{name}@127.0.0.1");
        let (mut exec, _desk) = peer.under_exec(&name, "ok", end)?;
        peer.end(&name)?;
        assert!(!exec.wait(PATIENCE).success());
        peer.until_told(&[&format!("{name} {told}")]);
    }
    let said = peer.agent.output() + &peer.desk.say(&["events", PEER, "--raw"])?.out;
    assert!(!said.contains("hush"), "{said}");
    Ok(())
}
