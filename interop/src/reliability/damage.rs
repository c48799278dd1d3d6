//! What a fault can do to the paths, hosts and nodes of a [`Mesh`].

use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use anyhow::Result;

use super::machine::{COOKIE, name};
use super::mesh::{Mesh, now};
use super::record::{Break, Kind};
use crate::wait;

/// How long an orderly stop may take on a busy machine.
const STOP: Duration = Duration::from_secs(60);

impl Mesh {
    /// Ends the link between two nodes in such a way that `global` cuts no other one.
    ///
    /// # Errors
    /// When a node does not answer.
    pub fn unlink_quietly(&self, one: u8, other: u8) -> Result<()> {
        for (n, peer) in [(one, other), (other, one)] {
            let peer = self.name(peer);
            self.machine(n).eval(&format!(
                "sys:suspend(global_name_server), global_name_server ! {{remove_connection, '{peer}'}}"
            ))?;
        }
        for n in [one, other] {
            self.machine(n).eval("sys:resume(global_name_server)")?;
        }
        Ok(())
    }

    /// Drops every packet between these pairs of hosts.
    ///
    /// # Errors
    /// When `nft` refuses.
    pub fn cut(&mut self, paths: &[(u8, u8)]) -> Result<()> {
        for (one, other) in paths {
            self.breaks(*one, Some(*other));
            self.drop_packets(*one, *other)?;
            self.drop_packets(*other, *one)?;
        }
        Ok(())
    }

    /// Answers every TCP packet between two hosts with a reset.
    ///
    /// # Errors
    /// When `nft` refuses.
    pub fn refuse(&mut self, one: u8, other: u8) -> Result<()> {
        self.breaks(one, Some(other));
        for (from, to) in [(one, other), (other, one)] {
            // The other firewall's resets must pass, or the path would only drop packets.
            let source = self.source(from);
            let rule = format!("{source} tcp flags & rst == 0 reject with tcp reset");
            self.machine(to).host.firewall(&[&rule])?;
        }
        Ok(())
    }

    /// Drops every packet between this host and all others until [`Mesh::repair`]. That must come
    /// well within `net_ticktime`, so each link that is lost counts as wrongful.
    ///
    /// # Errors
    /// When `nft` refuses.
    pub fn blip(&self, n: u8) -> Result<()> {
        self.machine(n).host.firewall(&["iifname eth0 drop"])?;
        let mut others = self.machines.keys().filter(|other| **other != n);
        others.try_for_each(|other| self.drop_packets(n, *other))
    }

    /// Ends the link between two nodes once. The path works.
    ///
    /// # Errors
    /// When the first node does not answer.
    pub fn reset(&mut self, one: u8, other: u8) -> Result<()> {
        self.breaks(one, Some(other));
        // Only the link that is up now is broken, and not one that a player makes at once.
        self.mended(|it| (it.one, it.other) == (one, Some(other)));
        self.notice(&[(one, other)])
    }

    /// Drops every packet from one host to another; the other direction works.
    ///
    /// # Errors
    /// When `nft` refuses.
    pub fn cut_one_way(&mut self, from: u8, to: u8) -> Result<()> {
        self.breaks(from, Some(to));
        self.drop_packets(from, to)
    }

    /// Refuses new connections from one host to another. Links that exist, and the other direction,
    /// work.
    ///
    /// # Errors
    /// When `nft` refuses.
    pub fn refuse_dials(&self, from: u8, to: u8) -> Result<()> {
        let source = self.source(from);
        let rule = format!("{source} tcp flags & (syn|ack) == syn drop");
        self.machine(to).host.firewall(&[&rule])
    }

    /// From now on this host has this round trip to all others.
    ///
    /// # Errors
    /// When the kernel has no TAP devices.
    pub fn set_round_trip(&mut self, n: u8, round_trip: Duration) -> Result<()> {
        self.lab.set_round_trip(n, round_trip)
    }

    /// Opens every firewall.
    ///
    /// # Errors
    /// When `nft` refuses.
    pub fn repair(&mut self) -> Result<()> {
        self.mended(|it| it.other.is_some());
        let mut machines = self.machines.values();
        machines.try_for_each(|machine| machine.host.open_firewall())
    }

    /// Each first node notices in the same moment that its link to the second one is dead, without
    /// waiting for `net_ticktime`.
    ///
    /// # Errors
    /// When a node does not answer.
    pub fn notice(&self, links: &[(u8, u8)]) -> Result<()> {
        thread::scope(|scope| {
            let notices: Vec<_> = links
                .iter()
                .map(|(on, other)| {
                    let call = format!("erlang:disconnect_node('{}')", self.name(*other));
                    scope.spawn(move || self.machine(*on).eval(&call))
                })
                .collect();
            let mut notices = notices.into_iter();
            notices.try_for_each(|notice| {
                notice.join().expect("an expression does not panic")?;
                Ok(())
            })
        })
    }

    /// The node on `on` has another cookie for the node on `other`: TCP passes, and the handshake
    /// fails.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn set_other_cookie(&mut self, on: u8, other: u8) -> Result<()> {
        self.breaks(on, Some(other));
        // The other host may not exist yet.
        let call = format!("erlang:set_cookie('{}', 'not-{COOKIE}')", name(other));
        self.machine(on).eval(&call).map(drop)
    }

    /// The switch drops all frames of this host for this time.
    ///
    /// # Errors
    /// When `bridge` refuses.
    pub fn lose_frames(&self, n: u8, lasts: Duration) -> Result<()> {
        self.lab
            .blip(n, lasts)
            .join()
            .expect("a blip doesn't panic")
    }

    /// Kills a node.
    pub fn kill_node(&mut self, n: u8) {
        self.silent(n);
        self.machine_mut(n).kill_node();
    }

    /// Stops a node in order, and waits until it has ended.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn stop_node(&mut self, n: u8) -> Result<()> {
        self.begin_stop(n)?;
        wait::until("the end of the node", STOP, || {
            self.has_ended(n).then_some(())
        });
        self.machine_mut(n).kill_node();
        Ok(())
    }

    /// Makes a node begin to stop in order.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn begin_stop(&mut self, n: u8) -> Result<()> {
        self.silent(n);
        self.machine(n).begin_stop(&self.setup)
    }

    /// Whether no node runs on this host.
    pub fn has_ended(&self, n: u8) -> bool {
        self.machine(n).has_ended()
    }

    /// Kills an agent.
    pub fn kill_agent(&mut self, n: u8) {
        self.machine_mut(n).kill_agent();
    }

    /// Starts an agent that was killed. The libraries have none.
    ///
    /// # Errors
    /// When it can't be started.
    pub fn restart_agent(&mut self, n: u8) -> Result<()> {
        if self.setup.player.is_library() {
            return Ok(());
        }
        self.start_players(&[n])
    }

    /// Stops every process on a host. Its kernel still answers.
    pub fn freeze(&mut self, n: u8) {
        self.silent(n);
        self.machine(n).host.stand_still(true);
    }

    /// Lets the processes on a frozen host go on.
    pub fn thaw(&mut self, n: u8) {
        self.responds(n);
        self.machine(n).host.stand_still(false);
    }

    /// Suspends a machine as Fly.io does: it stands still, answers no packet, and leaves the list.
    ///
    /// # Errors
    /// When `nft` refuses, or the list can't be written.
    pub fn suspend(&mut self, n: u8) -> Result<()> {
        self.freeze(n);
        self.blip(n)?;
        self.set_listed(n, false)
    }

    /// Ends [`Mesh::suspend`]. The machine's firewall gets these rules first.
    ///
    /// # Errors
    /// As [`Mesh::suspend`].
    pub fn resume(&mut self, n: u8, rules: &[&str]) -> Result<()> {
        self.machine(n).host.open_firewall()?;
        self.machine(n).host.firewall(rules)?;
        let mut others = self.machines.values().filter(|it| it.n != n);
        others.try_for_each(|it| it.host.open_firewall())?;

        // The singleton of a machine that was suspended runs on.
        let own = self.machine(n).events().into_iter();
        let last = own.rev().find(|it| matches!(it.kind, Kind::Singleton(_)));
        self.thaw(n);
        last.into_iter().for_each(|it| self.note(n, it.kind));
        self.set_listed(n, true)
    }

    /// Cuts the power of all hosts at once.
    ///
    /// # Errors
    /// When a cable can't be cut.
    pub fn power_off(&mut self) -> Result<()> {
        let all: Vec<u8> = self.machines.keys().copied().collect();
        for n in all {
            self.silent(n);
            self.machine_mut(n).cut_power()?;
            self.machine(n).host.cable(true)?;
        }
        Ok(())
    }

    /// Boots all hosts together.
    ///
    /// # Errors
    /// When a node or an agent does not start.
    pub fn power_on(&mut self) -> Result<()> {
        let all: Vec<u8> = self.machines.keys().copied().collect();
        self.start_hosts(&all)
    }

    /// A host loses its power for good. It closes no connection, and answers no packet.
    ///
    /// # Errors
    /// When its cable can't be cut.
    pub fn crash_host(&mut self, n: u8) -> Result<()> {
        self.silent(n);
        self.machine_mut(n).cut_power()
    }

    /// Boots a host that has lost its power.
    ///
    /// # Errors
    /// When its node or its agent does not start.
    pub fn reboot(&mut self, n: u8) -> Result<()> {
        self.machine(n).host.cable(true)?;
        self.start_hosts(&[n])
    }

    /// As [`Mesh::crash_host`], and the host leaves the list.
    ///
    /// # Errors
    /// When its cable can't be cut.
    pub fn lose_host(&mut self, n: u8) -> Result<()> {
        self.crash_host(n)?;
        self.set_listed(n, false)
    }

    /// A host shuts down and leaves the list. Its node closes its connections.
    ///
    /// # Errors
    /// When the list can't be written.
    pub fn shut_down(&mut self, n: u8) -> Result<()> {
        self.kill_node(n);
        self.kill_agent(n);
        self.set_listed(n, false)
    }

    /// Shuts a host down, and boots another one under a new address.
    ///
    /// # Errors
    /// When the new host does not start.
    pub fn replace(&mut self, n: u8) -> Result<()> {
        self.shut_down(n)?;
        let new = self.machines.keys().max().copied().unwrap_or_default() + 1;
        self.arrive(new)
    }

    fn drop_packets(&self, from: u8, to: u8) -> Result<()> {
        let source = self.source(from);
        let rule = format!("{source} drop");
        self.machine(to).host.firewall(&[&rule])
    }

    /// The match of `nft` for the packets of this host's node.
    fn source(&self, n: u8) -> String {
        match self.machine(n).address {
            IpAddr::V4(address) => format!("ip saddr {address}"),
            IpAddr::V6(address) => format!("ip6 saddr {address}"),
        }
    }

    fn breaks(&mut self, one: u8, other: Option<u8>) {
        self.breaks.push(Break {
            one,
            other,
            from: now(),
            until: None,
        });
    }

    /// The node on this host is dead, frozen or busy from now on.
    pub(super) fn silent(&mut self, n: u8) {
        self.breaks(n, None);
        self.note(n, Kind::Responds(false));
    }

    /// The node on this host lives and responds from now on.
    pub(super) fn responds(&mut self, n: u8) {
        self.mended(|it| it.one == n && it.other.is_none());
        self.note(n, Kind::Responds(true));
    }

    /// Records that these breaks end now.
    fn mended(&mut self, which: impl Fn(&Break) -> bool) {
        let now = now();
        for it in self.breaks.iter_mut().filter(|it| which(it)) {
            it.until.get_or_insert(now);
        }
    }
}
