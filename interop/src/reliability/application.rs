//! What the applications on the nodes of a [`Mesh`] do: their start, load, Mnesia, `global` locks
//! and dials.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, UdpSocket};
use std::ops::Range;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};

use super::application_faults::SINGLETON;
use super::impact::{Impact, singletons};
use super::machine::name;
use super::mesh::Mesh;
use super::record::{Event, Kind};
use crate::wait;

/// Where `recorder:hog/1` and `recorder:crowd/1` wait for their datagrams.
const LOAD_PORT: u16 = 7000;

/// Longer than OTP takes to notice a dead host, which blocks `global`.
const PATIENCE: Duration = Duration::from_secs(120);

impl Mesh {
    /// A process of high priority holds the only scheduler of a node. The node keeps ticking, and
    /// runs no process of normal priority.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn overload(&mut self, n: u8) -> Result<()> {
        self.machine(n)
            .eval(&format!("recorder:hog({LOAD_PORT})"))?;
        self.silent(n);
        self.signal_load(n)
    }

    /// Ends [`Mesh::overload`].
    ///
    /// # Errors
    /// When the datagram can't be sent.
    pub fn relieve(&mut self, n: u8) -> Result<()> {
        self.responds(n);
        self.signal_load(n)
    }

    /// On these hosts a process of normal priority waits half a second for each turn. The nodes
    /// still count as responding.
    ///
    /// # Errors
    /// When a node does not answer.
    pub fn crowd(&self, hosts: &[u8]) -> Result<()> {
        for n in hosts {
            self.machine(*n)
                .eval(&format!("recorder:crowd({LOAD_PORT})"))?;
        }
        hosts.iter().try_for_each(|n| self.signal_load(*n))
    }

    /// Ends [`Mesh::crowd`].
    ///
    /// # Errors
    /// When a datagram can't be sent.
    pub fn disperse(&self, hosts: &[u8]) -> Result<()> {
        hosts.iter().try_for_each(|n| self.signal_load(*n))
    }

    /// The node on this host takes a `global` lock, which needs every connected node. The trial
    /// reports that time like the wait for a name.
    ///
    /// # Errors
    /// When that takes two minutes.
    pub fn time_lock(&mut self, n: u8) -> Result<()> {
        self.note(n, Kind::Waits);
        self.machine(n)
            .eval("true = global:set_lock({lock, self()})")?;
        self.note(n, Kind::Name);
        Ok(())
    }

    /// How often the running BEAM nodes have called `erlang:disconnect_node/1` or
    /// `global:disconnect/0`. OTP calls neither by itself.
    ///
    /// # Errors
    /// When a node does not answer.
    pub fn disconnects(&self) -> Result<usize> {
        let beams = self.machines.values();
        let beams = beams.filter(|it| it.lives() && it.rust_member.is_none());
        beams
            .map(|it| Ok(it.eval("recorder:disconnects()")?.parse::<usize>()?))
            .sum()
    }

    /// Mnesia runs on these hosts' nodes as one cluster.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start_mnesia(&mut self, hosts: &[u8]) -> Result<()> {
        self.mnesia = hosts.to_vec();
        for n in hosts {
            self.machine(*n).eval("ok = mnesia:start()")?;
        }
        if let [first, others @ ..] = hosts {
            let names: Vec<String> = others.iter().map(|n| format!("'{}'", name(*n))).collect();
            let names = names.join(", ");
            self.machine(*first).eval(&format!(
                "{{ok, [_|_]}} = mnesia:change_config(extra_db_nodes, [{names}])"
            ))?;
        }
        Ok(())
    }

    /// The node on this host makes a table with a copy on each node of Mnesia, and from now on
    /// counts in it, with ten transactions a second.
    ///
    /// # Errors
    /// When the table can't be made.
    pub fn count_in_mnesia(&self, n: u8) -> Result<()> {
        let call = "{atomic, ok} = mnesia:create_table(count, \
                [{ram_copies, mnesia:system_info(db_nodes)}]), \
            ok = mnesia:dirty_write({count, key, 0}), \
            spawn(fun() -> (fun Count(N) -> \
                mnesia:sync_transaction(fun() -> mnesia:write({count, key, N}) end), \
                timer:sleep(100), Count(N + 1) end)(1) end)";
        self.machine(n).eval(call).map(drop)
    }

    /// How far [`Mesh::count_in_mnesia`] has come, by the copy on this host.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn count_of_mnesia(&self, n: u8) -> Result<u64> {
        let call = "element(3, hd(mnesia:dirty_read(count, key)))";
        Ok(self.machine(n).eval(call)?.parse()?)
    }

    /// The node on this host seems to run Ra, but its table of clusters can't be read.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn hide_database(&self, n: u8) -> Result<()> {
        let table = "ets:new(ra_leaderboard, [named_table, private])";
        let call = format!("ets:give_away({table}, spawn(timer, sleep, [infinity]), [])");
        self.machine(n).eval(&call).map(drop)
    }

    /// Whether Mnesia on any node misses another one; `None` when it doesn't run. Mnesia stays
    /// partitioned when the links return.
    pub(super) fn partitioned(&self) -> Result<Option<bool>> {
        let all = self.mnesia.len();
        let call = format!("length(mnesia:system_info(running_db_nodes)) < {all}");
        let answers = self.mnesia.iter().map(|n| self.machine(*n).eval(&call));
        let answers = answers.collect::<Result<Vec<_>>>()?;
        Ok(answers.iter().map(|answer| answer == "true").max())
    }

    /// From now on the application on each node sends to every node, connected or not.
    ///
    /// # Errors
    /// When a node does not answer.
    pub fn applications_dial(&self) -> Result<()> {
        self.applications_dial_every(5000)
    }

    /// The same at another interval.
    ///
    /// # Errors
    /// When a node does not answer.
    pub fn applications_dial_every(&self, millis: u32) -> Result<()> {
        let names: Vec<String> = self.living().map(|n| format!("'{}'", name(n))).collect();
        let call = format!("recorder:dial([{}], {millis})", names.join(", "));
        self.living()
            .try_for_each(|n| self.machine(n).eval(&call).map(drop))
    }

    /// Boots all hosts with `small_app.erl`, so that [`SINGLETON`] has the singleton.
    pub(super) fn start_applications(&mut self) -> Result<()> {
        self.start_hosts(&[SINGLETON])?;
        self.await_application(SINGLETON)?;
        self.await_singleton()?;

        let others = Vec::from_iter(SINGLETON + 1..=self.size());
        self.start_hosts(&others)?;
        others.iter().try_for_each(|n| self.await_application(*n))?;

        if self.setup.player.is_library() && !self.setup.claim_loop {
            self.move_highlander(&others)?;
        }

        // Of two singletons, `global` keeps that on the node with the lower name.
        self.await_events("a second singleton stays", |events| {
            singletons(events) == [SINGLETON].into()
        })
    }

    /// Highlander may keep any of the copies that have met, so `others` give the name up once.
    fn move_highlander(&self, others: &[u8]) -> Result<()> {
        let is_whole = format!("length(nodes()) =:= {} andalso global:sync()", others.len());
        for n in others {
            wait::until("a whole mesh", PATIENCE, || {
                thread::sleep(Duration::from_millis(200));
                self.machine(*n)
                    .eval(&is_whole)
                    .ok()
                    .filter(|answer| answer == "ok")
            });
        }
        let tell = |order: &str| {
            let call = format!("supervisor:{order}(singleton_tree, singleton)");
            others
                .iter()
                .try_for_each(|n| self.machine(*n).eval(&call).map(drop))
        };
        tell("terminate_child")?;
        self.await_events("the singleton doesn't move", |events| {
            singletons(events) == [SINGLETON].into()
        })?;
        tell("restart_child")
    }

    /// Waits until `small_app.erl` has started on this host.
    ///
    /// # Errors
    /// When that takes two minutes.
    pub fn await_application(&self, n: u8) -> Result<()> {
        self.await_events("an application does not start", |events| {
            events.iter().any(|it| it.on == n && it.kind == Kind::Name)
        })
    }

    /// Waits until a singleton runs. A dial to a dead host can delay that beyond a whole mesh.
    pub(super) fn await_singleton(&self) -> Result<()> {
        self.await_events("no singleton starts", |events| {
            !singletons(events).is_empty()
        })
    }

    /// The hosts on which the singleton of `small_app.erl` runs.
    pub fn singletons(&self) -> BTreeSet<u8> {
        singletons(&self.events())
    }

    /// What `small_app.erl` has felt in this time.
    pub(super) fn impact(&self, window: &Range<u64>) -> Impact {
        let received = self.machines.iter().map(|(n, it)| (*n, it.broadcasts()));
        Impact::of(&self.events(), &self.breaks, &received.collect(), window)
    }

    fn await_events(&self, failure: &str, holds: impl Fn(&[Event]) -> bool) -> Result<()> {
        let held = wait::within(PATIENCE, || {
            // Reading the records takes processor time from the nodes.
            thread::sleep(Duration::from_millis(200));
            holds(&self.events()).then_some(())
        });
        held.with_context(|| format!("{failure}: {:?}\n{}", self.events(), self.report()))
    }

    fn signal_load(&self, n: u8) -> Result<()> {
        let loopback = Ipv4Addr::LOCALHOST;
        let send = || UdpSocket::bind((loopback, 0))?.send_to(b"load", (loopback, LOAD_PORT));
        self.machine(n).host.inside(send)??;
        Ok(())
    }
}
