//! Deploys of a release with the package and default settings. A healthy one logs no warning and
//! calls no alarm hook.
//!
//! Each test has a twin in the long tier, which waits out every delayed warning and then causes a
//! fault that lasts. The deploy with the strategy `kubernetes` is in `kubernetes/deploy.rs`.

mod alerts;
mod boots;
mod compose;
mod fly;
mod headless;
mod in_place;
mod monitoring;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use trunkline_interop::netns::Host;
use trunkline_interop::process::{Process, read_lossy};
use trunkline_interop::{hex, release, wait, workspace};

const COOKIE: &str = "deploys-0123456789-abcdefghij";

/// Longer than the two minutes that a new node has to be listed.
const PATIENCE: Duration = Duration::from_secs(180);

/// Longer than the 40 s for which the warning about a peer waits.
const AFTERMATH: Duration = Duration::from_secs(60);

/// Each look at a node starts a program.
const LOOK: Duration = Duration::from_millis(250);

/// The working folders of all nodes of a test, also of those that have ended.
#[derive(Default)]
pub(crate) struct Reports(Vec<PathBuf>);

impl Reports {
    /// Configures the alarm hook, and nothing else, for a node that writes `app.log` there.
    fn watch(&mut self, folder: &Path) -> Result<()> {
        let hook = "[hooks]\nevents = ['alarm']\non_change = 'cat >>alarms'\n";
        fs::write(folder.join("trunkline.toml"), hook)?;
        if !self.0.iter().any(|known| known == folder) {
            self.0.push(folder.to_owned());
        }
        Ok(())
    }

    fn read(&self, file: &str) -> String {
        let text = |folder: &PathBuf| read_lossy(&folder.join(file));
        self.0.iter().map(text).collect()
    }

    /// The warnings and errors of the package, of its agent, and of `trunkline env`.
    fn warnings(&self) -> Vec<String> {
        let signs = [
            "[warning] trunkline",
            "[error] trunkline",
            "WARN ",
            "ERROR ",
            "[error] cluster",
        ];
        let log = self.read("app.log");
        let lines = log.lines();
        let lines = lines.filter(|line| signs.iter().any(|sign| line.contains(sign)));
        lines.map(str::to_owned).collect()
    }

    /// Asserts that there was no warning and no alarm, and that none comes during `span`.
    pub(crate) fn stay_quiet(&self, span: Duration) {
        let look = || match (self.warnings(), self.read("alarms")) {
            (warnings, alarms) if warnings.is_empty() && alarms.is_empty() => Ok(()),
            said => Err(format!("{said:#?}\n{}", self.read("app.log"))),
        };
        look().unwrap_or_else(|said| panic!("{said}"));
        wait::stays("no warning and no alarm", span, look);
    }

    /// Asserts that the deploy has left no delayed warning behind.
    pub(crate) fn stay_quiet_afterwards(&self) {
        self.stay_quiet(AFTERMATH);
    }

    /// Waits until both a warning and the alarm hook have this text.
    pub(crate) fn until_said(&self, text: &str) {
        self.until(text, || {
            let is_logged = self.warnings().iter().any(|line| line.contains(text));
            is_logged && self.read("alarms").contains(text)
        });
    }

    /// Waits until each of these nodes is linked to as many nodes as there are others.
    pub(crate) fn until_whole<'a>(&self, nodes: impl IntoIterator<Item = &'a Replica>) {
        let nodes = Vec::from_iter(nodes);
        for node in &nodes {
            let what = format!("host {} is linked to the others", node.host.n());
            self.until(&what, || {
                links(&node.status(&["--json"])) == Some(nodes.len() - 1)
            });
        }
    }

    /// Waits until `trunkline status` on this node has the text.
    pub(crate) fn until_shown(&self, node: &Replica, text: &str) {
        self.until(text, || node.status(&[]).contains(text));
    }

    fn until(&self, what: &str, holds: impl Fn() -> bool) {
        let held = wait::within(PATIENCE, || {
            std::thread::sleep(LOOK);
            holds().then_some(())
        });
        assert!(held.is_some(), "{what}: {}", self.read("app.log"));
    }
}

/// The number of links in the output of `status --json`.
fn links(status: &str) -> Option<usize> {
    let status: Value = serde_json::from_str(status).ok()?;
    Some(status["links"].as_array()?.len())
}

/// A release with the package. Call this before a node's time to start begins: it may be built
/// first.
pub(crate) fn built() -> Result<PathBuf> {
    hex::release("singleton_app")
}

/// The release, running on a host of the lab.
pub(crate) struct Replica {
    host: Host,
    process: Process,
}

impl Replica {
    /// `variables` are those that the platform sets.
    pub(crate) fn start(
        host: &Host,
        built: &Path,
        variables: &[(&str, String)],
        reports: &mut Reports,
    ) -> Result<Self> {
        reports.watch(host.dir())?;
        let root = host.dir().join("app");
        release::copy(built, &root)?;
        let mut script = host.command(root.join("bin/app"));
        script.arg("start").env("RELEASE_COOKIE", COOKIE);
        script.envs(variables.iter().cloned());
        let process = host.start(script, "app.log")?;
        let host = host.clone();
        Ok(Self { host, process })
    }

    /// Waits for the application's start. Returns the peers that it saw then, and the singleton's
    /// node.
    pub(crate) fn seen_at_start(&self) -> String {
        let seen = wait::within(PATIENCE, || {
            let output = self.process.output();
            let (_, rest) = output.rsplit_once("init: ")?;
            Some(rest.split_once('\n')?.0.to_owned())
        });
        seen.unwrap_or_else(|| panic!("no start in: {}", self.process.output()))
    }

    /// Waits until its log has this text.
    pub(crate) fn until_printed(&self, text: &str) {
        wait::until(text, PATIENCE, || self.process.output().find(text));
    }

    /// Begins an orderly stop, which its application never ends.
    pub(crate) fn drain(&self) -> Result<()> {
        self.until_printed("boot: the application runs");
        fs::write(self.host.dir().join("hold-stop"), "")?;
        self.process.signal(Signal::TERM);
        self.until_printed("stop: held");
        Ok(())
    }

    /// Stops the node in order. Its host is silent from then on.
    pub(crate) fn stop(mut self) -> Result<()> {
        self.process.signal(Signal::TERM);
        let status = self.process.wait(PATIENCE);
        ensure!(status.success(), "{status}: {}", self.process.output());
        self.host.run("epmd", &["-kill"])?;
        self.host.firewall(&["drop"])
    }

    /// Runs the block of `doctor`'s page that has `flag`, with two peers as its N. Returns its output.
    fn gate(&self, flag: &str) -> Result<String> {
        let page = fs::read_to_string(workspace::root().join("docs/commands/doctor.md"))?;
        let mut blocks = page.split("```").filter_map(|it| it.strip_prefix("sh\n"));
        let line = blocks
            .find(|it| it.contains(flag))
            .unwrap()
            .replace(" N", " 2")
            .replace("/app/", "$PWD/app/");
        // The time-out is for a busy machine.
        let script = format!("{} --timeout=60s", line.trim());
        let said = self.host.run("sh", &["-c", &format!("{script} 2>&1")])?;
        ensure!(!said.contains("waiting for EPMD"), "{said}");
        Ok(said)
    }

    /// Empty while the agent doesn't answer.
    pub(crate) fn status(&self, flags: &[&str]) -> String {
        let mut status = self.host.command(workspace::trunkline());
        let output = status.arg("status").args(flags).output().unwrap();
        wait::seen(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// Starts an EPMD that knows no node, as a release does at the beginning of its boot.
pub(crate) fn start_epmd(host: &Host) -> Result<()> {
    host.run("epmd", &["-daemon"])?;
    Ok(())
}
