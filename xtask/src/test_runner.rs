//! `xtask test-runner PROGRAM…`: starts one test for nextest, with its own share of the processors.
//!
//! A BEAM that loads code yields the processor hundreds of times, and then waits for every busy
//! thread of its scheduling group. Beside 16 busy processes on two cores, a boot in embedded mode
//! takes 20 s in their group, and 0.6 s in its own. `setsid` makes such a group where Linux has
//! autogroups (see `sched(7)`), so one test's load doesn't make the nodes of another look frozen.
//! Outside the root CPU cgroup, as in most containers, it changes nothing.

use std::os::unix::process::CommandExt as _;
use std::process::{self, Command};

use anyhow::{Context, Result};
use rustix::process::{getpgid, getppid, setpgid, setsid};

pub(crate) const VERB: &str = "test-runner";

/// The value of `--config` that makes nextest start each test through [`run`].
pub(crate) fn config() -> String {
    // The file in `target` is replaced whenever cargo builds xtask with other features.
    let xtask = format!("/proc/{}/exe", process::id());
    format!("target.'cfg(unix)'.runner = ['{xtask}', '{VERB}']")
}

/// Replaces this process by the test. It returns only when that fails.
pub(crate) fn run(args: &[String]) -> Result<()> {
    let (program, args) = args.split_first().context("expected a program")?;

    // Nextest makes a test the leader of a process group, and `setsid` refuses a leader. So leave
    // that group first. The new one has the same id, so nextest can still end it. Only Ctrl-Z has
    // no effect on it.
    setpgid(None, Some(getpgid(getppid())?)).context("leave the process group")?;
    setsid().context("setsid")?;

    Err(Command::new(program).args(args).exec()).with_context(|| format!("start {program}"))
}
