//! `trunkline exec` is told to stop: at every moment of a BEAM's start, while the node drains, and
//! with a node or a peer that hangs.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use trunkline_interop::agent::Place;
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Epmd;
use trunkline_interop::process::Process;
use trunkline_interop::release::Release;
use trunkline_interop::turn::Turn;
use trunkline_interop::verb::Desk;
use trunkline_interop::wait;

const COOKIE: &str = "stops-0123456789-abcdefghij";

/// How long a node that is up may take to stop.
const PATIENCE: Duration = Duration::from_secs(20);

/// How long a BEAM and the agent may take to start on a busy machine.
const START: Duration = Duration::from_secs(120);

/// The shortest time for which the agent would wait for a hanging node. A stop must be faster. The
/// promise is two seconds, but a busy machine may miss that.
const HANGS: Duration = Duration::from_secs(5);

/// Delays after CMD has started. On an idle machine the BEAM ignores signals from the second delay
/// to the fifth, and on a busy one for longer.
fn moments() -> impl Iterator<Item = Duration> {
    (0..11).map(|n| Duration::from_millis(n * 60))
}

/// The arguments of `trunkline` before CMD.
const EXEC: &[&str] = &["exec", "--for", "erl", "--"];

/// A cookie for `erl`, and a configuration.
fn configure(dir: &Path, name: &str, hosts: &[&str]) -> Result<()> {
    let cookie = dir.join(".erlang.cookie");
    fs::write(&cookie, COOKIE)?;
    fs::set_permissions(&cookie, Permissions::from_mode(0o400))?;
    let text =
        format!("[node]\nname = '{name}'\n[topologies.t]\nstrategy = 'epmd'\nhosts = {hosts:?}\n");
    fs::write(dir.join("trunkline.toml"), text)?;
    Ok(())
}

fn desk(epmd: &Epmd, name: &str) -> Result<Desk> {
    let desk = Desk::new(epmd, COOKIE)?;
    configure(desk.dir(), name, &[name])?;
    Ok(desk)
}

/// Starts `exec`, and returns when it has started CMD.
fn exec(desk: &Desk, cmd: &[&str]) -> Result<Process> {
    let args = [EXEC, cmd].concat();
    let mut command = desk.command(&args);
    command.env("ERL_CRASH_DUMP_BYTES", "0");
    let process = Process::start(command, desk.dir().join("exec.log"))?;
    until_says(&process, "INFO started ");
    Ok(process)
}

fn until_says(process: &Process, text: &str) {
    if wait::within(START, || process.output().contains(text).then_some(())).is_none() {
        panic!("no {text:?} in: {}", process.output());
    }
}

/// Whether the signal killed it before it had a handler, or it shut down cleanly.
fn ended_well(what: &str, process: &mut Process) -> Result<()> {
    let from = Instant::now();
    // A BEAM can only stop once it has started. One that lost the signal runs for ever.
    let ended = wait::within(START, || process.ended())
        .with_context(|| format!("{what}: the signal was lost: {}", process.output()))?;
    let log = process.output();
    let again = log.contains("sent the stop signal again");
    println!(
        "{what}: {ended} after {:?}, sent again: {again}",
        from.elapsed()
    );
    ensure!(
        matches!(ended.code(), Some(0 | 143)),
        "{what}: {ended}: {log}"
    );
    Ok(())
}

#[test]
fn erl_is_stopped_at_every_moment_of_its_start() -> Result<()> {
    let epmd = Epmd::start()?;
    for (n, moment) in moments().enumerate() {
        let name = format!("s{n}@127.0.0.1");
        let desk = desk(&epmd, &name)?;
        let _turn = Turn::of(1)?;
        let mut process = exec(&desk, &["erl", "-noinput"])?;
        thread::sleep(moment);
        process.signal(Signal::TERM);
        ended_well(&format!("{moment:?}"), &mut process)?;
    }
    Ok(())
}

#[test]
fn a_release_is_stopped_at_every_moment_of_its_start() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let release = Release::install(&host, "")?;
    let name = format!("app@{}", host.private());
    let script = release.script();
    configure(host.dir(), &name, &[&name])?;
    for moment in moments() {
        let mut command = release.command(trunkline_interop::workspace::trunkline())?;
        command
            .args(["exec", "--"])
            .arg(&script)
            .arg("start")
            .env("RELEASE_MODE", "embedded")
            .envs([("RELEASE_NODE", name.as_str()), ("RELEASE_COOKIE", COOKIE)])
            .env("XDG_RUNTIME_DIR", host.dir());
        let log = format!("stop-{}.log", moment.as_millis());
        let _turn = Turn::of(1)?;
        let mut process = host.start(command, &log)?;
        until_says(&process, "INFO started ");
        thread::sleep(moment);
        process.signal(Signal::TERM);
        ended_well(&format!("{moment:?}"), &mut process)?;
    }
    Ok(())
}

/// The application's handler records each signal, and drains for longer than `exec` would wait to
/// repeat a signal.
const DRAINS: &str = r#"
    -module(drains).
    -export([start/0, init/1, handle_event/2, handle_call/2]).
    start() ->
        ok = gen_event:delete_handler(erl_signal_server, erl_signal_handler, []),
        ok = gen_event:add_handler(erl_signal_server, ?MODULE, []).
    init([]) -> io:format("handles signals~n"), {ok, 0}.
    handle_call(_, S) -> {ok, ok, S}.
    handle_event(sigterm, S) ->
        io:format("drains ~b~n", [S + 1]),
        S =:= 0 andalso spawn(fun() -> timer:sleep(7000), halt(5) end),
        {ok, S + 1}.
"#;

#[test]
fn draining_node_gets_the_signal_once() -> Result<()> {
    let epmd = Epmd::start()?;
    let name = "drains@127.0.0.1";
    let desk = desk(&epmd, name)?;
    fs::write(desk.dir().join("drains.erl"), DRAINS)?;
    let start = "{ok, drains} = c:c(drains), drains:start().";
    let mut command = desk.command(&[EXEC, &["erl", "-noinput", "-eval", start]].concat());
    command.env("TRUNKLINE_LOG", "debug");
    let mut process = Process::start(command, desk.dir().join("exec.log"))?;
    until_says(&process, "handles signals");
    until_says(&process, "the node is up");
    process.signal(Signal::TERM);
    let ended = process.wait(PATIENCE);
    let log = process.output();
    assert_eq!(ended.code(), Some(5), "{log}");
    assert!(
        log.contains("drains 1") && !log.contains("drains 2"),
        "{log}"
    );
    assert!(!log.contains("sent the stop signal again"), "{log}");
    Ok(())
}

/// Stops a CMD that records when it ends, and checks that `exec` ends soon after it.
fn own_part(what: &str, dir: &Path, mut process: Process) -> Result<()> {
    process.signal(Signal::TERM);
    let ended = process.wait(PATIENCE);
    let end = SystemTime::now().duration_since(UNIX_EPOCH)?;
    let log = process.output();
    ensure!(ended.code() == Some(3), "{what}: {ended}: {log}");
    let stamp = fs::read_to_string(dir.join("ended"))?;
    let own = end.saturating_sub(Duration::from_nanos(stamp.trim().parse()?));
    println!("{what}: the agent's own part {own:?}");
    ensure!(own < HANGS, "{what}: {own:?}: {log}");
    Ok(())
}

/// A script that starts a node in the background, and exits at SIGTERM without waiting for the
/// node.
const BESIDE: &str = "erl -noinput & echo $! >pid; \
    trap 'date +%s%N >ended; exit 3' TERM; while :; do sleep 0.02; done";

/// The attached node is stopped: it answers nothing, its connections stay open.
#[test]
fn hanging_node_does_not_delay_the_stop() -> Result<()> {
    let epmd = Epmd::start()?;
    let name = "hangs@127.0.0.1";
    let desk = desk(&epmd, name)?;
    let process = exec(&desk, &["sh", "-c", BESIDE])?;
    let beam = Beam::of(desk.dir())?;
    until_says(&process, "INFO attached");
    beam.signal(Signal::STOP);
    own_part("a hung node", desk.dir(), process)
}

/// A probe of a peer is under way: its port mapper accepts the connection and sends nothing.
#[test]
fn pending_probe_does_not_delay_the_stop() -> Result<()> {
    let lab = Lab::new()?;
    let (host, silent) = (lab.host(1)?, lab.host(2)?);
    let mapper = silent.listen((silent.private(), 4369))?;
    let name = format!("probes@{}", host.private());
    let peer = format!("peer@{}", silent.private());
    configure(host.dir(), &name, &[&name, &peer])?;
    let args = [EXEC, &["sh", "-c", BESIDE]].concat();
    let command = Place::new(&host, &name, COOKIE).command(&args);
    let process = host.start(command, "exec.log")?;
    let _beam = Beam::of(host.dir())?;
    mapper.accept()?;
    own_part("a probe under way", host.dir(), process)
}

/// The node that the script left behind, ended with the test.
struct Beam(Pid);

impl Beam {
    fn of(dir: &Path) -> Result<Self> {
        let pid = wait::until("the node's process", START, || {
            fs::read_to_string(dir.join("pid"))
                .ok()?
                .trim()
                .parse()
                .ok()
        });
        Ok(Self(Pid::from_raw(pid).context("a pid")?))
    }

    fn signal(&self, signal: Signal) {
        kill_process(self.0, signal).ok();
    }
}

impl Drop for Beam {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
    }
}
