//! `cargo xtask lint-beam`: the repository's Erlang modules compile without warnings, its Elixir
//! files are formatted, and the package passes Dialyzer.
//!
//! Each check also gets a file with a mistake. If a tool or a flag changes so that the check can no
//! longer fail, that file shows it.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::run::{output, root};
use crate::{otp, setup};

/// Files from before this check, which stay as they are. This list only gets shorter.
const UNFORMATTED: &[&str] = &["interop/tests/node/rust_api/elixir_types.exs"];

/// Stops at the first failure.
pub(crate) fn run() -> Result<()> {
    setup::beam_lints()?;
    let scratch = tempfile::tempdir()?;
    check_format(scratch.path())?;
    check_warnings(scratch.path())?;
    check_types(scratch.path())
}

/// All files have the line length of the Hex package.
fn check_format(scratch: &Path) -> Result<()> {
    let format = || {
        let mut mix = program("mix");
        mix.args(["format", "--check-formatted"]);
        mix.args(["--dot-formatter", "elixir/.formatter.exs"]);
        mix
    };
    let mut sources = files(&["*.ex", "*.exs"])?;
    sources.retain(|file| !UNFORMATTED.contains(&file.as_str()));
    passes("mix format", format().args(sources))?;

    let wrong = scratch.join("wrong.exs");
    fs::write(&wrong, "[1,2]\n")?;
    let is_refused = output(format().arg(wrong)).is_err();
    ensure!(is_refused, "mix format accepts an unformatted file");
    Ok(())
}

fn check_warnings(scratch: &Path) -> Result<()> {
    let compile = || {
        let mut erlc = program("erlc");
        // `trunkline connect` defines these macros when it compiles its module.
        erlc.args(["-DFOLDER=\"\"", "-DFLAGS=\"\""]);
        erlc.args(["-Wall", "-Werror", "-o"]).arg(scratch);
        erlc
    };
    let mut modules = Vec::new();
    for file in files(&["*.erl"])? {
        // The other files are expressions for `erl_eval`.
        let text = fs::read_to_string(root().join(&file))?;
        if text.lines().any(|line| line.starts_with("-module(")) {
            modules.push(file);
        }
    }
    ensure!(!modules.is_empty(), "found no Erlang module");
    passes("erlc", compile().args(modules))?;

    let wrong = scratch.join("wrong.erl");
    fs::write(&wrong, "-module(wrong).\n-export([f/1]).\nf(X) -> ok.\n")?;
    let is_refused = output(compile().arg(wrong)).is_err();
    ensure!(is_refused, "erlc accepts an unused variable");
    Ok(())
}

fn check_types(scratch: &Path) -> Result<()> {
    let wrong = scratch.join("wrong.ex");
    let text = "defmodule Wrong do\n@spec f() :: atom()\ndef f, do: System.pid()\nend\n";
    fs::write(&wrong, text)?;

    let mut dialyzer = program("elixir");
    dialyzer.arg("xtask/dialyzer.exs").arg(scratch);
    let report = output(dialyzer.args(files(&["elixir/lib/*.ex"])?).arg(wrong))?;
    ensure!(
        report.contains("wrong.ex:2"),
        "Dialyzer accepts a wrong @spec:\n{report}"
    );

    // The download calls this function only where Elixir has it.
    let is_fault =
        |line: &str| line.starts_with("elixir/lib/") && !line.contains("ensure_application!");
    ensure!(
        !report.lines().any(is_fault),
        "Dialyzer warns of files in elixir/lib/:\n{report}"
    );
    Ok(())
}

/// Runs `command` with its output shown. The error omits the arguments, which are hundreds of files.
fn passes(name: &str, command: &mut Command) -> Result<()> {
    ensure!(
        command.status()?.success(),
        "{name} refuses the files above"
    );
    Ok(())
}

/// A program of the chosen release of OTP, or of its Elixir.
fn program(name: &str) -> Command {
    let mut command = Command::new(name);
    command.current_dir(root()).env("LANG", "C.UTF-8");
    otp::set_variables(&mut command);
    command
}

/// The files that match and that git doesn't ignore, whether they are committed or not.
fn files(patterns: &[&str]) -> Result<Vec<String>> {
    let mut git = Command::new("git");
    git.current_dir(root());
    git.args(["ls-files", "--cached", "--others", "--exclude-standard"]);
    let names = output(git.args(patterns))?;
    let names = names.lines().filter(|name| root().join(name).exists());
    let files = Vec::from_iter(names.map(str::to_owned));
    ensure!(!files.is_empty(), "found no file like {patterns:?}");
    Ok(files)
}
