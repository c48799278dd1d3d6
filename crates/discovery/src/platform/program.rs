//! The programs that the agent starts: hooks, the strategy `exec`, and a kubeconfig's login.

use std::env;
use std::ffi::OsStr;

use tokio::process::Command;

/// The Elixir package sets this variable to `PORT:SECRET`. The secret is worth as much as the cookie.
pub const LINK_VARIABLE: &str = "TRUNKLINE_LINK";

/// A command that inherits no secret which the node's own programs lack. The Elixir package sets
/// `RELEASE_COOKIE` for the agent, whatever the node's environment has.
pub fn program(name: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(name);
    command.env_remove(LINK_VARIABLE);
    if env::var_os("TRUNKLINE_COOKIE_PRESENT").is_some_and(|it| it != "true") {
        command.env_remove("RELEASE_COOKIE");
    }
    command
}
