//! A remote IEx, as a person uses it.

use std::process::Command;

use anyhow::Result;

use crate::pty::Pty;

/// Starts `command`, which ends up in a remote IEx, and types one of `lines` at each prompt.
/// Returns what the screen showed after each line. It leaves with Ctrl-\, which ends the shell and
/// not the node.
///
/// # Errors
/// When a prompt or the end does not come. The message shows the screen.
pub fn remote(command: &Command, lines: &[&str]) -> Result<Vec<String>> {
    let prompt = |n: usize| format!("){n}>");
    let mut pty = Pty::start(command)?;
    // No answer is wrapped or scrolls away on a screen of this size.
    pty.resize(60, 240)?;
    pty.shows(&prompt(1))?;
    let mut answers = Vec::new();
    for (n, line) in (1..).zip(lines) {
        pty.press(&format!("{line}\r"))?;
        let screen = pty.shows(&prompt(n + 1))?;
        let after = screen.split(&prompt(n)).nth(1).unwrap_or_default();
        let answer = after
            .rsplit_once("iex(")
            .map_or(after, |(answer, _)| answer);
        answers.push(answer.to_owned());
    }
    pty.press("\x1c")?;
    // The terminal stays open until the shell has ended: IEx of OTP 27 halts the node when its
    // input closes.
    pty.wait()?;
    Ok(answers)
}
