//! `connect` recognises Livebook by the port mapper module that its escript and its release name.

use anyhow::{Result, ensure};
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::verb::Desk;

const COOKIE: &str = "livebook-0123456789-abcdefghij";

const ESCRIPT: &str = r#"#!/usr/bin/env escript
%%! -epmd_module Elixir.Livebook.EPMD
main(_) -> io:format("started~n").
"#;

#[test]
fn connect_refuses_livebook_before_it_starts() -> Result<()> {
    let epmd = Epmd::start()?;
    let node = Otp::start(&epmd, "one@127.0.0.1", COOKIE, &[])?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let script = desk.dir().join("notebooks");
    std::fs::write(&script, ESCRIPT)?;
    let script = script.display().to_string();
    let slow = "--timeout=120s";
    let said = desk.say(&["connect", node.name(), slow, "--", "escript", &script])?;
    ensure!(said.code == 2 && !said.out.contains("started"), "{said:?}");
    ensure!(said.err.contains("Livebook is not supported"), "{said:?}");
    Ok(())
}
