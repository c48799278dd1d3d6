//! Nodes that come to a [`Mesh`] after it has formed: new members, restarted ones, a visitor, and
//! the nodes of another cluster.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::machine::{COOKIE, Role, VISITOR, name};
use super::mesh::Mesh;
use super::record::Kind;

/// How long the Hex package lets an application wait for the first round of connects by default.
const PACKAGE_WAITS: &str = "5s";

impl Mesh {
    /// Makes the host of a member that arrives later, so that its paths can be cut first.
    ///
    /// # Errors
    /// When the host can't be made.
    pub fn prepare(&mut self, n: u8) -> Result<()> {
        self.add(n, Role::Member)
    }

    /// A new member starts, and is listed when its node is up.
    ///
    /// # Errors
    /// When it does not start.
    pub fn arrive(&mut self, n: u8) -> Result<()> {
        self.add(n, Role::Member)?;
        self.restart_node(n)
    }

    /// As [`Mesh::arrive`], with these flags of `erl`.
    ///
    /// # Errors
    /// When it does not start.
    pub fn arrive_with(&mut self, n: u8, flags: &'static [&'static str]) -> Result<()> {
        self.prepare(n)?;
        self.machine_mut(n).flags = flags;
        self.restart_node(n)
    }

    /// A new member starts, and is not listed: a pod that is not ready yet.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start_unready(&mut self, n: u8) -> Result<()> {
        self.prepare(n)?;
        self.start_listed(&[n], false)
    }

    /// Only the node of a new member starts. If it is `listed`, that precedes its start, and its
    /// peers dial it.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start_without_application(&mut self, n: u8, listed: bool) -> Result<()> {
        self.add(n, Role::Passive)?;
        self.set_listed(n, listed)?;
        self.start_listed(&[n], listed)
    }

    /// Begins the rest of the boot after [`Mesh::start_without_application`].
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn start_application(&mut self, n: u8) -> Result<()> {
        self.prepare(n)?;
        self.start_players(&[n])
    }

    /// A new member starts, and this returns when its application would start. The trial reports
    /// that time like the wait for a name.
    ///
    /// # Errors
    /// When it does not start.
    pub fn boot(&mut self, n: u8) -> Result<()> {
        self.prepare(n)?;
        self.start_hosts(&[n])?;
        if self.setup.application {
            return self.await_application(n);
        }

        self.note(n, Kind::Waits);
        let machine = self.machine(n);
        if self.setup.player.is_library() {
            machine.eval("plain_dialling:await_init()")?;
        } else {
            let wait = ["wait", "--first-round", "--timeout", PACKAGE_WAITS];
            let said = machine.place().say(&wait)?;
            // At its limit the package starts the application anyway.
            let ended = said.out.contains(&machine.name) || said.err.contains("gave up after");
            ensure!(ended, "trunkline wait failed: {}", said.err);
        }
        self.note(n, Kind::Name);
        Ok(())
    }

    /// As [`Mesh::arrive`], but the new node has no agent and dials no node.
    ///
    /// # Errors
    /// When it does not start.
    pub fn arrive_without_agent(&mut self, n: u8) -> Result<()> {
        self.add(n, Role::Passive)?;
        self.restart_node(n)
    }

    /// As [`Mesh::arrive`], but the new node boots with another cookie. Its application sets the
    /// right one `after` this time.
    ///
    /// # Errors
    /// When it does not start.
    pub fn arrive_and_set_cookie(&mut self, n: u8, after: Duration) -> Result<()> {
        self.arrive_with(n, &["-setcookie", "cookie-of-the-release"])?;
        thread::sleep(after);
        let call = format!("erlang:set_cookie('{COOKIE}')");
        self.machine(n).eval(&call).map(drop)
    }

    /// Starts a node that was killed. That counts as an arrival.
    ///
    /// # Errors
    /// When it does not start.
    pub fn restart_node(&mut self, n: u8) -> Result<()> {
        self.start_hosts(&[n])?;
        // With `connect_all false` the nodes share no names.
        if self.setup.connect_all && self.setup.rust_member != Some(n) {
            self.note(n, Kind::Waits);
            self.machine(n).eval("recorder:await_name()")?;
        }
        Ok(())
    }

    /// Starts the visitor with these flags of `erl`. Its paths to the `unreachable` hosts drop all
    /// packets.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start_visitor(
        &mut self,
        unreachable: &[u8],
        flags: &'static [&'static str],
    ) -> Result<()> {
        self.add(VISITOR, Role::Visitor)?;
        self.machine_mut(VISITOR).flags = flags;
        let paths: Vec<_> = unreachable.iter().map(|n| (VISITOR, *n)).collect();
        self.cut(&paths)?;
        self.start_hosts(&[VISITOR])
    }

    /// The visitor connects to every living member once, as a remote shell does.
    ///
    /// # Errors
    /// When a dial fails.
    pub fn visitor_connects(&self) -> Result<()> {
        self.living().try_for_each(|n| {
            let call = format!("true = net_kernel:connect_node('{}')", name(n));
            self.machine(VISITOR).eval(&call).map(drop)
        })?;
        self.machine(VISITOR).eval("ok = global:sync()").map(drop)
    }

    /// From now on the visitor calls this member every second.
    ///
    /// # Errors
    /// When the visitor does not answer.
    pub fn visitor_calls(&self, n: u8) -> Result<()> {
        let call = format!("recorder:call('{}')", name(n));
        self.machine(VISITOR).eval(&call).map(drop)
    }

    /// Ends the visitor.
    pub fn stop_visitor(&mut self) {
        self.kill_node(VISITOR);
    }

    /// Starts another cluster with the same cookie and the same player on these hosts.
    ///
    /// # Errors
    /// When a node or an agent does not start.
    pub fn start_staging(&mut self, hosts: &[u8]) -> Result<()> {
        for n in hosts {
            self.add(*n, Role::Staging)?;
        }
        self.start_hosts(hosts)
    }

    /// Whether a node of [`Mesh::start_staging`] was ever connected to a member; `None` when there
    /// is no such node.
    pub fn merged(&self) -> Option<bool> {
        let machines = self.machines.values();
        let staging = machines.filter(|machine| machine.role == Role::Staging);
        let merged = staging.map(|machine| {
            // A member may have run on this host before.
            let events = machine.events().into_iter().rev();
            let mut own = events.take_while(|event| event.kind != Kind::Start);
            own.any(|event| matches!(event.kind, Kind::Up(n) if self.machine(n).role.belongs()))
        });
        merged.max()
    }
}
