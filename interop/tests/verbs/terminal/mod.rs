//! `trunkline remote` and `trunkline top` on a pseudo-terminal, against real nodes.

mod remote;
mod remote_cleanup;
mod remote_log;
mod shell;
mod top;

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::verb::Desk;

const COOKIE: &str = "terminal-0123456789-abcdefghij";

/// For a machine that is overloaded.
const SLOW: &str = "--timeout=120s";

/// One node, and a place to run the command.
struct Site {
    node: Otp,
    desk: Desk,
    epmd: Epmd,
}

impl Site {
    fn erlang(flags: &[&str]) -> Result<Self> {
        let epmd = Epmd::start()?;
        Ok(Self {
            node: Otp::start(&epmd, "app@127.0.0.1", COOKIE, flags)?,
            desk: Desk::new(&epmd, COOKIE)?,
            epmd,
        })
    }

    fn elixir() -> Result<Self> {
        let mut site = Self::erlang(&[])?;
        site.node = site.node.with_elixir()?;
        Ok(site)
    }
}
