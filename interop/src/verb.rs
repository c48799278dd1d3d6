//! The `trunkline` command on this host's loopback, with an environment that holds only what the
//! test puts there.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::otp::Epmd;
use crate::process::Process;
use crate::{folder, wait, workspace};

/// The time limit for one verb.
const LONGEST: Duration = Duration::from_secs(300);

/// The environment of verbs: a home, a folder for sockets, an EPMD port and a cookie.
#[derive(Debug)]
pub struct Desk {
    dir: TempDir,
    epmd_port: u16,
    cookie: Option<String>,
}

/// The exit code and output of a verb.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Said {
    /// The exit code; -1 when a signal ended it.
    pub code: i32,
    /// stdout.
    pub out: String,
    /// stderr.
    pub err: String,
}

impl Desk {
    /// With `RELEASE_COOKIE` set to `cookie`.
    pub fn new(epmd: &Epmd, cookie: &str) -> Result<Self> {
        Ok(Self {
            dir: folder::new("desk-")?,
            epmd_port: epmd.port,
            cookie: Some(cookie.to_owned()),
        })
    }

    /// The same environment without `RELEASE_COOKIE`.
    #[must_use]
    pub fn without_cookie(mut self) -> Self {
        self.cookie = None;
        self
    }

    /// Its folder: home and working directory of what runs here.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// A command that is ready to run; further settings may be added.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(workspace::trunkline());
        command
            .args(args)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.dir())
            .env("XDG_RUNTIME_DIR", self.dir())
            // The developer's own agent may run on this machine.
            .env("TRUNKLINE_TEST_ISOLATED", "1")
            .env("RELEASE_TMP", self.dir())
            .env("ERL_EPMD_PORT", self.epmd_port.to_string())
            .current_dir(self.dir());
        if let Some(cookie) = &self.cookie {
            command.env("RELEASE_COOKIE", cookie);
        }
        command
    }

    /// Runs a verb to its end.
    pub fn say(&self, args: &[&str]) -> Result<Said> {
        Said::of(&mut self.command(args))
    }

    /// The JSON that a verb prints, and its exit code.
    pub fn json(&self, args: &[&str]) -> Result<(i32, Value)> {
        let said = self.say(args)?;
        let value =
            serde_json::from_str(&said.out).with_context(|| format!("{args:?}: {said:?}"))?;
        Ok((said.code, value))
    }

    /// Starts a verb that keeps running, its output in `log`.
    pub fn start(&self, args: &[&str], log: &str) -> Result<Process> {
        Process::start(self.command(args), self.dir().join(log))
    }
}

impl Said {
    /// Runs `command` and captures its result. A command that does not end is killed, so that its
    /// test fails.
    pub fn of(command: &mut Command) -> Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        let child = command.stderr(Stdio::piped()).spawn();
        let child = child.with_context(|| format!("start {command:?}"))?;
        let pid = child.id();
        let (ended, end) = mpsc::channel();
        let watch = thread::spawn(move || {
            let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
            if let (Err(RecvTimeoutError::Timeout), Some(pid)) = (end.recv_timeout(LONGEST), pid) {
                kill_process(pid, Signal::KILL).ok();
            }
        });
        let output = child.wait_with_output();
        ended.send(()).ok();
        watch.join().ok();
        let output = output?;
        let said = Self {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        };
        let Self { code, out, err } = &said;
        wait::saw(format_args!("exit code {code}: {out}{err}"));
        Ok(said)
    }
}
