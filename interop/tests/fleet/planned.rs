//! A cluster under ordinary load, whose nodes leave, drain, restart and are replaced.
//!
//! `QUIET_SECONDS` makes the run at least that long.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;
use trunkline_interop::otp::{Epmd, Otp, Release, free_port};
use trunkline_interop::process::{Process, read_lossy};
use trunkline_interop::verb::Desk;
use trunkline_interop::wait;

const COOKIE: &str = "planned-0123456789-abcdefghij";
const PATIENCE: Duration = Duration::from_secs(180);
const LOAD: &str = include_str!("../../fixtures/erlang/ordinary_load.erl");

const A: &str = "a@127.0.0.1";
const B: &str = "b@127.0.0.1";
const C: &str = "c@127.0.0.1";
const D: &str = "d@127.0.0.1";

/// After a crash the agents report a peer that stays away after 40 s, and their own node after 20
/// s.
const SLOW_DEPLOY: Duration = Duration::from_secs(50);

#[test]
fn leave_drain_and_a_rolling_update_under_load_are_quiet_and_a_kill_is_not() -> Result<()> {
    let seconds = std::env::var("QUIET_SECONDS").map_or(Ok(0), |text| text.parse())?;
    let (length, begun) = (Duration::from_secs(seconds), Instant::now());
    let site = Site {
        epmd: Epmd::start()?,
        dir: trunkline_interop::folder::new("fleet-")?,
    };
    site.list(&[A])?;
    let mut a = site.exec(A, "first")?;
    let b_node = site.node(Release::default(), B, "joins")?;
    site.list(&[A, B])?;
    let b = site.agent(B, &["run"])?;
    let c_node = site.node(Release::newest(), C, "none")?;
    site.list(&[A, B, C])?;
    let c = site.agent(C, &["run"])?;
    until_whole(&[&a, &b, &c]);
    until_loaded(|| b_node.output());
    stay_quiet(&[&a, &b, &c], length / 3);

    c.order("leave")?;
    for peer in [&a, &b] {
        peer.until_logged("INFO cannot connect (left)");
        peer.until_draining(&[C]);
    }
    c.order("join")?;
    until_whole(&[&a, &b, &c]);
    c.order("drain")?;
    a.until_draining(&[C]);

    // The agent stays, and its node comes back under the same name.
    b_node.signal(Signal::TERM);
    b.until_logged("waiting for it");
    drop(b_node);
    a.until_draining(&[B, C]);
    let doctor = b.desk.say(&["doctor", "--json", "--timeout", "120s"])?.out;
    ensure!(doctor.contains(r#""code":"stopped""#), "{doctor}");
    let b_node = site.node(Release::default(), B, "joins")?;
    until_loaded(|| b_node.output());
    // The agent of b must hear of the next two stops, to tell the new node.
    until_whole(&[&a, &b, &c]);

    // One node stays away, and another name replaces a second one, which the source drops late.
    c_node.eval("spawn(fun() -> timer:sleep(100), init:stop() end)")?;
    a.process.signal(Signal::TERM);
    ensure!(a.process.wait(PATIENCE).success(), "{}", a.process.output());
    c.until_logged("waiting for it");
    drop(c_node);
    site.list(&[A, B, C, D])?;
    let d = site.exec(D, "joins")?;
    d.until_draining(&[A, C]);
    stay_quiet(&[&a, &b, &c, &d], SLOW_DEPLOY);
    site.list(&[B, C, D])?;
    let _c_node = site.node(Release::newest(), C, "none")?;
    until_whole(&[&b, &c, &d]);
    stay_quiet(&[&a, &b, &c, &d], length.saturating_sub(begun.elapsed()));
    ensure!(b.hook().contains(r#""kind":"loss""#), "{}", b.hook());

    // Draining doesn't excuse a crash.
    b.order("drain")?;
    wait::until("b is draining", PATIENCE, || {
        d.draining().contains(&B.to_owned()).then_some(())
    });
    b_node.signal(Signal::KILL);
    for peer in [&c, &d] {
        peer.until_logged("WARN connection lost: ");
    }
    wait::until("an alarm", PATIENCE, || b.hook().find(r#""kind":"alarm""#));
    Ok(())
}

struct Site {
    epmd: Epmd,
    dir: TempDir,
}

/// An agent, with its node if it is `exec`.
struct Agent {
    node: &'static str,
    desk: Desk,
    process: Process,
}

/// SIGKILL would leave the node of `exec` running, and it would register with the EPMD of a later
/// test.
impl Drop for Agent {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- {}\n{}", self.node, self.process.output());
        }
        if self.process.ended().is_none() {
            self.process.signal(Signal::TERM);
            wait::within(PATIENCE, || self.process.ended());
        }
    }
}

impl Site {
    fn list_file(&self) -> PathBuf {
        self.dir.path().join("nodes")
    }

    fn list(&self, nodes: &[&str]) -> Result<()> {
        let new = self.dir.path().join("new");
        fs::write(&new, nodes.join("\n"))?;
        Ok(fs::rename(new, self.list_file())?)
    }

    fn node(&self, release: Release, name: &str, database: &str) -> Result<Otp> {
        let args = ["-eval", &load(database)];
        Otp::of_release(release, &self.epmd, name, COOKIE, &args)
    }

    fn exec(&self, node: &'static str, database: &str) -> Result<Agent> {
        let erl = format!(
            "exec -- erl -noinput -start_epmd false -name {node} -setcookie {COOKIE} -eval"
        );
        let load = load(database);
        let args: Vec<_> = erl.split(' ').chain([load.as_str()]).collect();
        let agent = self.agent(node, &args)?;
        until_loaded(|| agent.process.output());
        Ok(agent)
    }

    fn agent(&self, node: &'static str, args: &[&str]) -> Result<Agent> {
        let desk = Desk::new(&self.epmd, COOKIE)?;
        let (port, path) = (free_port()?, self.list_file());
        let config = format!(
            "[node]\nname = '{node}'\n[admin]\nlisten = '127.0.0.1:{port}'\n\
             [hooks]\non_change = 'cat >>hook'\ntimeout = '120s'\n\
             [topologies.all]\nstrategy = 'file'\npath = {path:?}\n"
        );
        fs::write(desk.dir().join("trunkline.toml"), config)?;
        let process = desk.start(args, "agent.log")?;
        Ok(Agent {
            node,
            desk,
            process,
        })
    }
}

impl Agent {
    fn order(&self, verb: &str) -> Result<()> {
        let said = self.desk.say(&[verb, self.node, "--timeout", "120s"])?;
        ensure!(said.code == 0, "{verb}: {said:?}");
        Ok(())
    }

    fn status(&self) -> Value {
        let status = self.desk.json(&["status", self.node, "--json"]);
        status.map(|(_, status)| status).unwrap_or_default()
    }

    fn draining(&self) -> Vec<String> {
        serde_json::from_value(self.status()["health"]["draining"].take()).unwrap_or_default()
    }

    fn hook(&self) -> String {
        read_lossy(&self.desk.dir().join("hook"))
    }

    fn until(&self, what: &str, holds: impl Fn() -> bool) {
        let held = wait::within(PATIENCE, || holds().then_some(()));
        assert!(
            held.is_some(),
            "{what}: {}\n{}",
            self.status(),
            self.process.output()
        );
    }

    fn until_logged(&self, text: &str) {
        self.until(text, || self.process.output().contains(text));
    }

    fn until_draining(&self, nodes: &[&str]) {
        self.until(&format!("{nodes:?} drain"), || self.draining() == nodes);
    }
}

fn load(database: &str) -> String {
    format!("Database = {database},\n{LOAD}")
}

fn until_loaded(output: impl Fn() -> String) {
    let runs = wait::within(PATIENCE, || output().find("the load runs"));
    assert!(runs.is_some(), "no load: {}", output());
}

fn until_whole(agents: &[&Agent]) {
    for agent in agents {
        agent.until("all are connected", || {
            let links = agent.status()["links"].to_string();
            agents
                .iter()
                .all(|peer| peer.node == agent.node || links.contains(peer.node))
        });
    }
}

/// Asserts that no agent has logged a warning or raised an alarm, now and during `span`.
fn stay_quiet(agents: &[&Agent], span: Duration) {
    let look = || {
        agents.iter().try_for_each(|agent| {
            let said = agent.process.output() + &agent.hook();
            let signs = [" WARN ", " ERROR ", r#""kind":"alarm""#];
            match signs.iter().any(|sign| said.contains(sign)) {
                true => Err(format!("{}: {said}", agent.node)),
                false => Ok(()),
            }
        })
    };
    wait::stays("no warning and no alarm", span, look);
    assert_eq!(look(), Ok(()));
}
