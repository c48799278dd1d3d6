//! The repository's Erlang modules compile without warnings, and its Elixir files are formatted.
//! The package passes Dialyzer.

use std::fs;
use std::path::Path;
use std::process::Command;

use trunkline_interop::process::run;
use trunkline_interop::workspace;

/// Files from before this check, which stay as they are. This list only gets shorter.
const UNFORMATTED: &[&str] = &["interop/tests/node/rust_api/elixir_types.exs"];

#[test]
fn erlang_modules_compile_without_warnings() {
    // The other files are expressions for `erl_eval`.
    let is_module = |file: &String| {
        let text = fs::read_to_string(workspace::root().join(file)).unwrap();
        text.lines().any(|line| line.starts_with("-module("))
    };
    let modules: Vec<_> = files(&["*.erl"]).filter(is_module).collect();
    assert!(modules.iter().any(|it| it.ends_with("/soak.erl")));
    run(erlc(tempfile::tempdir().unwrap().path()).args(modules)).unwrap();
}

#[test]
fn elixir_files_are_formatted() {
    let checked = files(&["*.ex", "*.exs"]).filter(|it| !UNFORMATTED.contains(&it.as_str()));
    let checked: Vec<_> = checked.collect();
    assert!(checked.iter().any(|it| it.ends_with("/fleet_app.ex")));
    run(mix_format().args(checked)).unwrap();
}

/// A module with a wrong `@spec` beside the package shows that the check can fail.
#[test]
fn package_passes_dialyzer() {
    let dir = tempfile::tempdir().unwrap();
    let wrong = dir.path().join("wrong.ex");
    let text = "defmodule Wrong do\n@spec f() :: atom()\ndef f, do: System.pid()\nend\n";
    fs::write(&wrong, text).unwrap();

    let mut dialyzer = Command::new("elixir");
    dialyzer
        .current_dir(workspace::root())
        .env("LANG", "C.UTF-8");
    dialyzer
        .arg("interop/fixtures/dialyzer.exs")
        .arg(dir.path());
    let said = run(dialyzer.args(files(&["elixir/lib/*.ex"])).arg(wrong)).unwrap();

    assert!(said.contains("wrong.ex:2"), "{said}");
    let mut warnings = said.lines().filter(|it| it.starts_with("elixir/lib/"));
    // The download calls this function only where Elixir has it.
    assert!(
        warnings.all(|it| it.contains("ensure_application!")),
        "{said}"
    );
}

#[test]
fn unused_variable_and_unformatted_line_fail_the_checks() {
    let dir = tempfile::tempdir().unwrap();
    let (module, script) = (dir.path().join("new.erl"), dir.path().join("new.exs"));
    fs::write(&module, "-module(new).\n-export([f/1]).\nf(X) -> ok.\n").unwrap();
    fs::write(&script, "[1,2]\n").unwrap();
    let said = run(erlc(dir.path()).arg(module)).unwrap_err().to_string();
    assert!(said.contains("variable 'X' is unused"), "{said}");
    let said = run(mix_format().arg(script)).unwrap_err().to_string();
    assert!(said.contains("not formatted"), "{said}");
}

fn erlc(out: &Path) -> Command {
    let mut erlc = Command::new("erlc");
    erlc.current_dir(workspace::root());
    // `trunkline connect` defines these macros when it compiles its module.
    erlc.args(["-DFOLDER=\"\"", "-DFLAGS=\"\""]);
    erlc.args(["-Wall", "-Werror", "-o"]).arg(out);
    erlc
}

/// All files have the line length of the hex package.
fn mix_format() -> Command {
    let mut mix = Command::new("mix");
    mix.current_dir(workspace::root()).env("LANG", "C.UTF-8");
    mix.args(["format", "--check-formatted"]);
    mix.args(["--dot-formatter", "elixir/.formatter.exs"]);
    mix
}

/// The files that match and that git doesn't ignore, whether they are committed or not.
fn files(patterns: &[&str]) -> impl Iterator<Item = String> {
    let mut git = Command::new("git");
    git.current_dir(workspace::root());
    git.args(["ls-files", "--cached", "--others", "--exclude-standard"]);
    let names = run(git.args(patterns)).unwrap();
    let names: Vec<_> = names.lines().map(str::to_owned).collect();
    let exists = |name: &String| workspace::root().join(name).exists();
    names.into_iter().filter(exists)
}
