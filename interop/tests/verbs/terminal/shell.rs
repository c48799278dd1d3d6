//! Steps of a user at `trunkline remote`.

use std::fs::File;
use std::process::Command;

use anyhow::Result;
use trunkline_interop::pty::Pty;
use trunkline_interop::verb::Said;

use crate::terminal::{SLOW, Site};

pub(crate) const CTRL_C: &str = "\x03";
pub(crate) const CTRL_D: &str = "\x04";

impl Site {
    pub(crate) fn remote(&self, flags: &[&str]) -> Command {
        self.desk
            .command(&[&["remote", self.node.name(), SLOW], flags].concat())
    }

    pub(crate) fn piped(&self, flags: &[&str], input: &str) -> Result<Said> {
        let file = self.desk.dir().join("input");
        std::fs::write(&file, input)?;
        let output = self.remote(flags).stdin(File::open(file)?).output()?;
        Ok(Said {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8(output.stdout)?,
            err: String::from_utf8(output.stderr)?,
        })
    }
}

/// Starts the command and waits for its first prompt.
pub(crate) fn open(command: &Command) -> Result<Pty> {
    let pty = Pty::start(command)?;
    enter(&pty, "", "Ctrl-D leaves")?;
    Ok(pty)
}

/// Types `keys`, and waits for `answer` with an empty prompt after it. No earlier line may contain
/// `answer`.
pub(crate) fn enter(pty: &Pty, keys: &str, answer: &str) -> Result<String> {
    pty.press(keys)?;
    pty.until(answer, |screen| {
        let after = screen
            .rsplit_once(answer)
            .map_or("", |(_, after)| after.trim_end());
        after.ends_with('>') || after.ends_with(" ..")
    })
}

pub(crate) fn leave(mut pty: Pty) -> Result<()> {
    pty.press(CTRL_D)?;
    assert!(pty.wait()?.success(), "{}", pty.screen().contents());
    assert!(pty.is_restored()?);
    Ok(())
}
