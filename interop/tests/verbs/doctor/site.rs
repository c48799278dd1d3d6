//! A lab with a host for nodes and one for the command.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use serde_json::Value;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, Release};
use trunkline_interop::verb::Said;
use trunkline_interop::workspace;

pub(crate) const COOKIE: &str = "QWERTZUIOPASDFGHJKLYX";
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

pub(crate) struct Site {
    /// 10.20.0.1
    pub(crate) server: Host,
    /// Where the command runs: 10.20.0.9.
    pub(crate) desk: Host,
    /// The command's variables.
    pub(crate) env: Vec<(&'static str, String)>,
    pub(crate) lab: Lab,
}

/// The checks of one run.
pub(crate) struct Checks<'a> {
    site: &'a Site,
    args: Vec<String>,
    lines: Vec<Value>,
}

impl Site {
    pub(crate) fn new() -> Result<Self> {
        let lab = Lab::new()?;
        Ok(Self {
            server: lab.host(1)?,
            desk: lab.host(9)?,
            env: Vec::new(),
            lab,
        })
    }

    /// A node on the server.
    pub(crate) fn node(&self, alive: &str, flags: &str) -> Result<Otp> {
        node_on(&self.server, alive, flags)
    }

    /// Runs `doctor --all`.
    pub(crate) fn doctor(&self, args: &[&str]) -> Result<Said> {
        self.plain_doctor(&[args, &["--all"]].concat())
    }

    pub(crate) fn plain_doctor(&self, args: &[&str]) -> Result<Said> {
        let mut command = self.desk.command(workspace::trunkline());
        command
            .arg("doctor")
            .args(args)
            .env("RELEASE_COOKIE", COOKIE);
        Said::of(command.envs(self.env.clone()))
    }

    fn checks(&self, args: &[&str], timeout: &str) -> Result<Checks<'_>> {
        let said = self.doctor(&[args, &["--json", "--timeout", timeout]].concat())?;
        assert!(!format!("{said:?}").contains(COOKIE));
        let out: Value = serde_json::from_str(&said.out).with_context(|| format!("{said:?}"))?;
        let checks = Checks {
            site: self,
            args: args.iter().map(ToString::to_string).collect(),
            lines: out["checks"].as_array().context("checks")?.clone(),
        };
        let is_ok = checks.with_status("failed").is_empty();
        assert_eq!(said.code, i32::from(!is_ok));
        assert_eq!(out["ok"], is_ok);
        Ok(checks)
    }

    /// Asserts that exactly these checks fail, each written as `check/code`.
    pub(crate) fn fails(&self, args: &[&str], expected: &[&str]) -> Result<Checks<'_>> {
        self.finds(args, expected, &[])
    }

    /// Also asserts that `warnings` are among the warnings. Many faults cost a whole timeout, so a
    /// short one comes first. An overloaded machine needs the longer ones.
    pub(crate) fn finds(
        &self,
        args: &[&str],
        failures: &[&str],
        warnings: &[&str],
    ) -> Result<Checks<'_>> {
        let mut last = String::new();
        for timeout in ["2s", "5s", "15s", "40s"] {
            let checks = self.checks(args, timeout)?;
            let warned = checks.with_status("warning");
            if checks.with_status("failed") == failures
                && warnings
                    .iter()
                    .all(|code| warned.iter().any(|found| found == code))
            {
                return Ok(checks);
            }
            last = Value::from(checks.lines).to_string();
        }
        bail!("doctor {args:?} does not find {failures:?} and {warnings:?}: {last}")
    }
}

impl Checks<'_> {
    pub(crate) fn with_status(&self, status: &str) -> Vec<String> {
        let found = self.lines.iter().filter(|check| check["status"] == status);
        found
            .map(|check| format!("{}/{}", check["check"], check["code"]).replace('"', ""))
            .collect()
    }

    /// Asserts that a line of this check contains `text`. A short timeout can give the right code
    /// for another cause, so a long one decides.
    #[track_caller]
    pub(crate) fn says(&self, check: &str, text: &str) -> &Self {
        if !self.lines_of(check).contains(text) {
            let args: Vec<_> = self.args.iter().map(String::as_str).collect();
            let lines = self
                .site
                .checks(&args, "40s")
                .expect("it runs")
                .lines_of(check);
            assert!(lines.contains(text), "no {text:?} in {lines}");
        }
        self
    }

    pub(crate) fn lines_of(&self, check: &str) -> String {
        let lines = self.lines.iter().filter(|line| line["check"] == check);
        lines.map(Value::to_string).collect()
    }
}

pub(crate) fn node_on(host: &Host, alive: &str, flags: &str) -> Result<Otp> {
    node_of(Release::default(), host, alive, flags)
}

pub(crate) fn node_of(release: Release, host: &Host, alive: &str, flags: &str) -> Result<Otp> {
    // Schedulers that spin would slow down the other tests.
    let flags = format!("+S 1 +sbwt none +sbwtdcpu none +sbwtdio none {flags}");
    let flags: Vec<_> = flags.split_whitespace().collect();
    Otp::of_release_on(
        release,
        host,
        &format!("{alive}@{}", host.private()),
        COOKIE,
        &flags,
    )
}

pub(crate) fn connect(from: &Otp, to: &Otp) {
    let call = format!("true = net_kernel:connect_node('{}')", to.name());
    trunkline_interop::wait::until(&call, PATIENCE, || from.eval(&call).ok());
}
