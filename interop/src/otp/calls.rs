//! Nodes that work without `erl_eval`, because their control process only applies functions.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::{Epmd, Otp, Release};
use crate::process::run;
use crate::{folder, workspace};

/// Whether a node has `erl_eval`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evaluator {
    /// As OTP ships it.
    Whole,
    /// A release that was stripped of it.
    Absent,
}

impl Otp {
    /// A node like that of [`Otp::start`], but [`Otp::eval`] takes calls only:
    /// `mod:fun(args)`, whose arguments are terms or calls again. `calls:recorded()` are the links
    /// that came and went.
    ///
    /// # Errors
    /// As [`Otp::start`]; and when there is no `erlc`.
    pub fn of_calls(
        evaluator: Evaluator,
        epmd: &Epmd,
        name: &str,
        cookie: &str,
        args: &[&str],
    ) -> Result<Self> {
        let dir = folder::new("node-")?;
        let without = dir.path().join(WITHOUT);
        std::fs::create_dir(&without)?;
        compile("calls", dir.path())?;
        compile("erl_eval", &without)?;
        let mut command = Command::new("erl");
        command.args(args).arg("-pa").arg(dir.path());
        if evaluator == Evaluator::Absent {
            // It precedes OTP's own module in the code path.
            command.args(["-nostick", "-pa"]).arg(without);
        }
        command.args(["-s", "calls"]);
        Self::on_loopback(Release::default(), command, epmd, name, cookie, dir)
    }

    /// Removes `erl_eval` from a running node of [`Otp::of_calls`]. Processes that run its code are
    /// killed.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn lose_evaluator(&self) -> Result<()> {
        let file = self.dir.path().join(WITHOUT).join("erl_eval");
        self.replace_evaluator(&format!("\"{}\"", file.display()))
    }

    /// Restores `erl_eval`.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn regain_evaluator(&self) -> Result<()> {
        self.replace_evaluator("filename:join(code:lib_dir(stdlib), \"ebin/erl_eval\")")
    }

    fn replace_evaluator(&self, file: &str) -> Result<()> {
        self.eval("code:unstick_mod(erl_eval)")?;
        self.eval("code:purge(erl_eval)")?;
        self.eval(&format!("code:load_abs({file})"))?;
        self.eval("code:purge(erl_eval)")?;
        Ok(())
    }
}

/// The folder with an `erl_eval` that evaluates nothing.
const WITHOUT: &str = "without";

/// Compiles a module of `fixtures/erlang` into `dir`.
fn compile(module: &str, dir: &Path) -> Result<()> {
    let source = workspace::root().join(format!("interop/fixtures/erlang/{module}.erl"));
    run(Command::new("erlc").arg("-o").arg(dir).arg(source))?;
    Ok(())
}
