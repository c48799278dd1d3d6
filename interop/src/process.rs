//! A program started by a test: its output in a file, ended when dropped.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::{folder, wait};

/// A running program. Both output streams are in one file, in the order they were written.
#[derive(Debug)]
pub struct Process {
    child: Child,
    log: PathBuf,
    /// Whether the test has set the log level, and so reads debug lines too.
    has_own_level: bool,
    status: Option<ExitStatus>,
}

impl Process {
    /// Starts `command` with its output in `log` (appended, so that a restarted program continues
    /// its log) and no input. In a test an agent logs at `debug`, and a node of the laboratory
    /// records its links beside the log.
    pub fn start(mut command: Command, log: impl Into<PathBuf>) -> Result<Self> {
        let log = log.into();
        let has_own_level = command.get_envs().any(|(name, _)| name == "TRUNKLINE_LOG");
        if folder::of_test().is_some() {
            command.env("INTEROP_LINKS", log.with_extension("links"));
            if !has_own_level {
                command.env("TRUNKLINE_LOG", "debug");
            }
        }

        let out = File::options()
            .create(true)
            .append(true)
            .open(&log)
            .with_context(|| format!("open {}", log.display()))?;
        let child = command
            .stdin(Stdio::null())
            .stdout(out.try_clone()?)
            .stderr(out)
            .spawn()
            .with_context(|| format!("start {command:?}"))?;
        Ok(Self {
            child,
            log,
            has_own_level,
            status: None,
        })
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// What it has written so far, without debug lines unless the test has asked for them.
    pub fn output(&self) -> String {
        read_lines(&self.log, self.has_own_level)
    }

    /// Sends a signal. A process that has ended is not an error.
    pub fn signal(&self, signal: Signal) {
        let pid = i32::try_from(self.child.id())
            .ok()
            .and_then(Pid::from_raw)
            .expect("a pid of the kernel is positive");
        // ESRCH means that it has already ended.
        kill_process(pid, signal).ok();
    }

    /// The exit status, when it has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        if self.status.is_none() {
            self.status = self.child.try_wait().ok().flatten();
        }
        self.status
    }

    /// Waits for the end.
    ///
    /// # Panics
    /// When it has not ended by itself within `limit`.
    pub fn wait(&mut self, limit: Duration) -> ExitStatus {
        let what = format!("the end of process {}", self.id());
        wait::until(what, limit, || self.ended())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if self.ended().is_none() {
            // Both fail only when the process has ended in between.
            self.child.kill().ok();
            self.child.wait().ok();
        }
    }
}

/// Runs a short command to its end and gives its standard output, or an error that contains its
/// output.
pub fn run(command: &mut Command) -> Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("start {program}: {}", missing(&program)))?;
    let status = output.status;
    let out = String::from_utf8_lossy(&output.stdout);
    let err = String::from_utf8_lossy(&output.stderr);
    wait::saw(format_args!("{status}: {err}{out}"));
    ensure!(status.success(), "{command:?}: {status}: {err}{out}");
    Ok(out.into_owned())
}

/// Fails with the line that installs `package` when `program` is not in `PATH`.
pub fn installed(program: &str, package: &str) -> Result<()> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    ensure!(
        std::env::split_paths(&path).any(|folder| folder.join(program).is_file()),
        "{program} is missing: apt-get install -y --no-install-recommends {package}"
    );
    Ok(())
}

/// What to install when `program` is not there.
fn missing(program: &str) -> String {
    let name = Path::new(program)
        .file_name()
        .map_or_else(String::new, |name| name.to_string_lossy().into_owned());
    let package = match name.as_str() {
        "ip" => "iproute2",
        "nft" => "nftables",
        "mix" => "elixir",
        "erl" | "epmd" => "erlang-base",
        "mmdebstrap" => "mmdebstrap",
        _ => return String::from("is it installed?"),
    };
    format!("when missing: apt-get install -y --no-install-recommends {package}")
}

/// A text file's content without an agent's debug lines, empty while there is none.
pub fn read_lossy(path: &Path) -> String {
    read_lines(path, false)
}

fn read_lines(path: &Path, with_debug: bool) -> String {
    let bytes = std::fs::read(path).unwrap_or_default();
    let text = match String::from_utf8_lossy(&bytes) {
        text if with_debug => text.into_owned(),
        text => without_debug(&text),
    };
    wait::saw(format_args!("{}: {text}", path.display()));
    text
}

/// The level follows a time of a fixed length: in our text, in our JSON, and in Elixir's `Logger`,
/// which also puts an empty line first.
fn without_debug(log: &str) -> String {
    let mut kept = String::new();
    for line in log.split_inclusive('\n') {
        let has = |at, level| line.get(at..).is_some_and(|it| it.starts_with(level));
        if has(12, " [debug] trunkline: ") {
            if kept == "\n" || kept.ends_with("\n\n") {
                kept.pop();
            }
        } else if !has(26, "Z DEBUG ") && !has(35, r#"Z","level":"debug""#) {
            kept.push_str(line);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_lines_leave_no_trace_in_what_a_test_reads() {
        let info = "2026-11-22T01:27:10.123456Z  INFO a DEBUG line\n\n01:27:10.123 [debug] mine\n";
        for debug in [
            "2026-11-22T01:27:10.123456Z DEBUG joining\n",
            "\n01:27:10.123 [debug] trunkline: joining\n",
            "{\"time\":\"2026-11-22T01:27:10.123456Z\",\"level\":\"debug\"}\n",
        ] {
            assert_eq!(without_debug(&[debug, info, debug].concat()), info);
        }
    }
}
