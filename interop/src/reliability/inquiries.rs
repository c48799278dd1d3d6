//! What an operator or a load balancer learns from a host of a [`Mesh`].

use std::time::Duration;

use anyhow::Result;

use super::mesh::{FIRST_ADMIN_PORT, Mesh};
use crate::netns::Host;
use crate::verb::Said;

impl Mesh {
    /// The host with this number.
    pub fn host(&self, n: u8) -> &Host {
        &self.machine(n).host
    }

    /// The value of an Erlang expression on this host's node.
    ///
    /// # Errors
    /// When it raises, or the node does not answer.
    pub fn eval(&self, n: u8, expression: &str) -> Result<String> {
        self.machine(n).eval(expression)
    }

    /// What the BEAM on this host has printed.
    pub fn node_output(&self, n: u8) -> String {
        self.machine(n).output()
    }

    /// Runs `trunkline` on this host.
    ///
    /// # Errors
    /// When the command can't be started.
    pub fn say(&self, n: u8, args: &[&str]) -> Result<Said> {
        self.machine(n).place().say(args)
    }

    /// What `trunkline doctor` prints on this host.
    ///
    /// # Errors
    /// When the command can't be started.
    pub fn doctor(&self, n: u8) -> Result<String> {
        let said = self
            .machine(n)
            .place()
            .say(&["doctor", "--all", "--timeout=2s"])?;
        Ok(said.out + &said.err)
    }

    /// The first finding of `trunkline doctor` on this host and its fix, on one line. It is empty
    /// if all checks pass.
    ///
    /// # Errors
    /// When the command can't be started.
    pub fn first_finding(&self, n: u8) -> Result<String> {
        let said = self.machine(n).place().say(&["doctor", "--timeout=2s"])?;
        let mut lines = said
            .out
            .lines()
            .skip_while(|it| !it.starts_with(['✗', '!']));
        let first = lines.next();
        let finding = first
            .into_iter()
            .chain(lines.take_while(|it| it.starts_with(' ')));
        Ok(Vec::from_iter(finding.flat_map(str::split_whitespace)).join(" "))
    }

    /// What `trunkline events` prints on this host about this much of the past.
    ///
    /// # Errors
    /// When the command can't be started.
    pub fn incidents(&self, n: u8, since: Duration) -> Result<String> {
        let since = format!("--since={}s", since.as_secs() + 1);
        let said = self.machine(n).place().say(&["events", &since])?;
        Ok(said.out + &said.err)
    }

    /// The body of `/readyz` on this host.
    ///
    /// # Errors
    /// When its agent does not answer.
    pub fn readiness(&self, n: u8) -> Result<String> {
        let port = FIRST_ADMIN_PORT + u16::from(n);
        let url = format!("http://127.0.0.1:{port}/readyz");
        self.machine(n).host.run("curl", &["-s", &url])
    }
}
