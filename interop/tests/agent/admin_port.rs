//! The default admin address leaves port 4370 to a node that needs it, and says when it may hold
//! the port of another.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::agent::Place;
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Otp;
use trunkline_interop::process::Process;
use trunkline_interop::wait;

const COOKIE: &str = "admin-0123456789-abcdefghij";
const PATIENCE: Duration = Duration::from_secs(120);
const NODE: &str = "app@127.0.0.1";
const CONFIG: &str = "[{kernel, [{inet_dist_listen_min, 4370}, {inet_dist_listen_max, 4370}]}].";
/// The node listens later than the agent waits without a BEAM.
const SLOW_BOOT: &str = "-config sys -kernel start_distribution false \
    -eval timer:sleep(6000),{ok,_}=net_kernel:start(['app@127.0.0.1'])";

fn place(lab: &Lab, n: u8) -> Result<Place> {
    let place = Place::new(&lab.host(n)?, NODE, COOKIE);
    place.list(&[NODE])?;
    fs::write(place.host.dir().join("sys.config"), CONFIG)?;
    Ok(place)
}

#[track_caller]
fn until_logged(process: &Process, text: &str) {
    let found = wait::within(PATIENCE, || process.output().find(text));
    assert!(found.is_some(), "no {text:?} in {}", process.output());
}

fn until_admin_is_on(process: &Process, port: u16) {
    until_logged(process, &format!("status at http://127.0.0.1:{port}/"));
}

#[test]
fn exec_takes_the_admin_port_after_the_node_has_its_own() -> Result<()> {
    let lab = Lab::new()?;
    let cases = [
        ("--dist-port 4370", "", 4371),
        ("", SLOW_BOOT, 4371),
        ("", "", 4370),
    ];
    for (n, (ours, flags, port)) in (1..).zip(cases) {
        let place = place(&lab, n)?;
        let args = format!("exec --for erl {ours} -- erl -noinput -setcookie {COOKIE} {flags}");
        let command = place.command(&Vec::from_iter(args.split_whitespace()));
        let exec = place.host.start(command, "exec.log")?;
        until_logged(&exec, "INFO attached");
        until_admin_is_on(&exec, port);
    }
    Ok(())
}

#[test]
fn without_a_node_only_a_port_that_is_known_to_be_its_own_is_avoided() -> Result<()> {
    let lab = Lab::new()?;
    let cases = [
        ("exec -- sleep 300", "", 4370),
        ("exec --dist-port 4370 -- sleep 300", "", 4371),
        ("run", "-kernel inet_dist_listen_min 4370", 4371),
        ("run", "-start_epmd false -erl_epmd_port 4370", 4371),
        (
            "run",
            "-kernel inet_dist_listen_min 4000 inet_dist_listen_max 5000",
            4370,
        ),
    ];
    let mut started = Vec::new();
    for (n, (args, flags, port)) in (1..).zip(cases) {
        let place = place(&lab, n)?;
        let mut command = place.command(&Vec::from_iter(args.split(' ')));
        command.env("ERL_FLAGS", flags);
        started.push((place.host.start(command, "agent.log")?, port, place));
    }
    for (agent, port, _) in &started {
        until_admin_is_on(agent, *port);
    }
    Ok(())
}

#[test]
fn page_among_pinned_ports_is_named_in_the_log_and_for_a_missing_node() -> Result<()> {
    const HOLDS: &str = "the page holds port 4371";
    let lab = Lab::new()?;
    let place = place(&lab, 1)?;
    let pinned = |name, port| {
        let flags = ["-kernel", "inet_dist_listen_min", port];
        Otp::on(&place.host, name, COOKIE, &flags)
    };
    let doctor = || anyhow::Ok(place.say(&["doctor", "--json", "shop@127.0.0.1"])?.out);

    let _own = pinned(NODE, "4370")?;
    let mut agent = place.run("alone.log")?;
    until_logged(agent.process(), &format!("INFO {HOLDS}"));
    assert!(doctor()?.contains("holds port 4371, so set [admin] listen"));
    drop(agent);

    let _other = pinned("blog@127.0.0.1", "4380")?;
    let mut agent = place.run("beside.log")?;
    until_logged(agent.process(), &format!("WARN {HOLDS}"));
    drop(agent);

    let moved = "[admin]\nlisten = '127.0.0.1:14370'\n[engine]\ndead_after = '10s'";
    fs::write(place.host.dir().join("trunkline.toml"), moved)?;
    let mut agent = place.run("moved.log")?;
    until_logged(agent.process(), "INFO attached");
    let said = doctor()? + &agent.output();
    assert!(!said.contains("holds port"), "{said}");
    assert!(said.contains("INFO dead_after is 10s"), "{said}");
    Ok(())
}
