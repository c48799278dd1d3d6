//! Four nodes change their cookie by a rolling deploy, and stay one cluster.

use std::collections::BTreeMap;
use std::time::Duration;
use std::{env, fs, thread};

use anyhow::Result;
use serde_json::{Value, json};
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, Release};
use trunkline_interop::wait::{self, Took};

const PATIENCE: Duration = Duration::from_secs(180);

const ALL: [usize; 4] = [0, 1, 2, 3];

const ONE: &str = "{ env = 'RELEASE_COOKIE' }";
const TWO: &str = "[{ env = 'RELEASE_COOKIE' }, { env = 'OLD_COOKIE' }]";

/// Collects the names of the visible nodes whose link ends.
const RECORDER: &str = "register(losses, spawn(fun() -> net_kernel:monitor_nodes(true), (fun Loop(Lost) -> receive
    {nodedown, Node} -> Loop([Node | Lost]); {take, From} -> From ! {lost, Lost}, Loop([]); _ -> Loop(Lost) end end)([]) end))";

/// Stores the next correction that names all four nodes.
const NEXT_CORRECTION: &str = "Keeper = whereis(trunkline_cookies), spawn(fun() -> erlang:trace(Keeper, true, ['receive']),
    receive {trace, _, _, {cookies, _, With, Without, Links}} when length(With) + length(Without) =:= 4 ->
        persistent_term:put(correction, {With, Without, Links}) end end)";

/// Delivers that correction again, as if its agent had been slow.
const LATE_CORRECTION: &str = "Tell(persistent_term:get(correction))";

#[test]
fn four_nodes_change_their_cookie_in_any_order_and_lose_no_link() {
    let _took = Took::new("a new cookie by rolling deploys");
    let (orders, per_cluster) = match env::var_os("ALL_ORDERS") {
        Some(_) => {
            let all = (0..256).map(|n: usize| ALL.map(|place| (n >> (2 * place)) & 3));
            let all = all.filter(|order| ALL.iter().all(|n| order.contains(n)));
            (all.collect(), 6)
        }
        None => (vec![ALL, [3, 2, 1, 0], [2, 0, 3, 1]], 3),
    };
    thread::scope(|scope| {
        for orders in orders.chunks(per_cluster) {
            scope.spawn(move || roll(orders).unwrap());
        }
    });
}

fn roll(orders: &[[usize; 4]]) -> Result<()> {
    let mut cluster = Cluster::start()?;
    for (old, order) in orders.iter().enumerate() {
        for n in *order {
            cluster.restart(n, old + 1, Some(old))?;
        }
        cluster.until_old_are(order[0], &[]);
        // Each node starts the next deploy with one cookie, and so with an agent that knows nothing
        // of the next one.
        for n in ALL {
            cluster.reload(n, ONE)?;
            cluster.until_entries_are(n, 0);
        }
        eprintln!("the order {order:?} lost no link");
    }
    Ok(())
}

#[test]
fn crashes_and_a_rollback_during_a_change_of_the_cookie_lose_no_link() -> Result<()> {
    let _took = Took::new("faults during a change of the cookie");
    let mut cluster = Cluster::start()?;
    cluster.restart(1, 1, Some(0))?;
    let refused: usize = [0, 2, 3].map(|n| cluster.refused(n, 1)).iter().sum();
    assert!(
        (1..=3).contains(&refused),
        "{refused}\n{}",
        cluster.report()
    );
    cluster.restart(2, 1, Some(0))?;
    cluster.until_old_are(1, &[0, 3]);

    // An old node crashes, and then a new one.
    cluster.restart(0, 0, None)?;
    cluster.record_correction(1)?;
    cluster.kill(2);
    cluster.until_entries_are(1, 3);
    // A correction from before that crash arrives late, and the node returns with the old cookie.
    assert_eq!(cluster.cookie_after(1, LATE_CORRECTION, 2)?, cookie(0));
    cluster.restart(2, 0, None)?;
    cluster.restart(2, 1, Some(0))?;

    // An agent with both cookies beside a node that still has the old one.
    cluster.agents.remove(&3);
    cluster.start_agent(3, 1, Some(0))?;
    cluster.until_old_are(3, &[0, 3]);

    // Entries end with their agent, so they keep no restarted node out.
    cluster.until_entries_are(1, 2);
    cluster.agents.remove(&1);
    cluster.until_entries_are(1, 0);

    // A node returns with the new cookie. Its agent removes the entry, with the message of ef7c4025,
    // and a late correction doesn't bring it back.
    cluster.record_correction(2)?;
    cluster.kill(0);
    let removal = format!("Tell({{[], ['{}'], []}})", cluster.name(0));
    let both = format!("{removal}, {LATE_CORRECTION}");
    cluster.until("no entry for the node that has ended", || {
        cluster.cookie_after(2, &both, 0).unwrap() == cookie(1)
    });
    cluster.restart(0, 1, Some(0))?;
    cluster.start_agent(1, 1, Some(0))?;
    cluster.until_entries_are(1, 1);

    // The last old node crashes.
    cluster.restart(3, 0, None)?;

    // A rollback, to the old configuration and to the swapped list.
    cluster.restart(0, 0, None)?;
    cluster.restart(2, 0, Some(1))?;
    cluster.restart(1, 0, None)
}

fn cookie(generation: usize) -> String {
    format!("generation-{generation}-0123456789-abcdefghij")
}

struct Cluster {
    agents: BTreeMap<usize, Agent>,
    nodes: BTreeMap<usize, Otp>,
    hosts: Vec<Host>,
    _lab: Lab,
}

impl Cluster {
    /// A whole cluster with the cookie 0.
    fn start() -> Result<Self> {
        let lab = Lab::new()?;
        let mut cluster = Self {
            agents: BTreeMap::new(),
            nodes: BTreeMap::new(),
            hosts: (1..=4).map(|n| lab.host(n)).collect::<Result<_>>()?,
            _lab: lab,
        };
        for n in ALL {
            cluster.start_node(n, 0)?;
        }
        for n in ALL {
            cluster.start_agent(n, 0, None)?;
        }
        cluster.until_whole();
        for n in ALL {
            cluster.losses(n)?;
        }
        Ok(cluster)
    }

    /// Kills a node and its agent, and starts both with these cookies. The cluster must become
    /// whole, and lose no other link.
    fn restart(&mut self, n: usize, own: usize, old: Option<usize>) -> Result<()> {
        self.kill(n);
        self.start_node(n, own)?;
        self.start_agent(n, own, old)?;
        self.until_whole();
        for other in ALL {
            let expected = match other == n {
                true => "[]".to_owned(),
                false => format!("['{}']", self.name(n)),
            };
            let lost = self.losses(other)?;
            assert_eq!(lost, expected, "{other} after {n}\n{}", self.report());
        }
        for agent in self.agents.values() {
            assert!(!agent.output().contains("abcdefghij"));
        }
        Ok(())
    }

    fn kill(&mut self, n: usize) {
        self.agents.remove(&n);
        self.nodes.remove(&n);
    }

    fn record_correction(&self, n: usize) -> Result<()> {
        self.nodes[&n].eval(NEXT_CORRECTION)?;
        let is_stored = "is_tuple(persistent_term:get(correction, none))";
        self.until(&format!("a correction on {n}"), || {
            self.nodes[&n].eval(is_stored).unwrap() == "true"
        });
        Ok(())
    }

    /// The cookie of `n` for `peer`, after these calls of `Tell`, which delivers a correction.
    fn cookie_after(&self, n: usize, calls: &str, peer: usize) -> Result<String> {
        let cookie = self.nodes[&n].eval(&format!(
            "Tell = fun({{With, Without, Links}}) -> trunkline_cookies ! {{cookies, self(), With, Without, Links}},
                receive cookies -> ok end end, {calls}, erlang:get_cookie('{}')",
            self.name(peer)
        ))?;
        Ok(cookie.replace('\'', ""))
    }

    fn start_node(&mut self, n: usize, own: usize) -> Result<()> {
        let node = Otp::of_release_on(
            Release::mixed()[n % 3],
            &self.hosts[n],
            &self.name(n),
            &cookie(own),
            &[],
        )?;
        node.eval(RECORDER)?;
        self.nodes.insert(n, node);
        Ok(())
    }

    fn start_agent(&mut self, n: usize, own: usize, old: Option<usize>) -> Result<()> {
        self.configure(n, old.map_or(ONE, |_| TWO))?;
        let mut run = self.place(n).command(&["run"]);
        run.env("RELEASE_COOKIE", cookie(own));
        run.envs(old.map(|old| ("OLD_COOKIE", cookie(old))));
        let agent = Agent::of(self.hosts[n].start(run, "agent.log")?);
        self.agents.insert(n, agent);
        Ok(())
    }

    fn configure(&self, n: usize, cookie: &str) -> Result<()> {
        let hosts = ALL.map(|n| self.name(n));
        let text = format!(
            "[node]\ncookie = {cookie}\n[topologies.fixed]\nstrategy = 'epmd'\nhosts = {hosts:?}\n"
        );
        Ok(fs::write(self.hosts[n].dir().join("trunkline.toml"), text)?)
    }

    fn reload(&self, n: usize, cookie: &str) -> Result<()> {
        self.configure(n, cookie)?;
        let said = self.place(n).say(&["reload"])?;
        assert_eq!(said.code, 0, "{said:?}");
        Ok(())
    }

    fn name(&self, n: usize) -> String {
        format!("app@{}", self.hosts[n].private())
    }

    fn place(&self, n: usize) -> Place {
        Place {
            host: self.hosts[n].clone(),
            node: self.name(n),
            cookie: None,
        }
    }

    fn losses(&self, n: usize) -> Result<String> {
        self.nodes[&n].eval("losses ! {take, self()}, receive {lost, Lost} -> Lost end")
    }

    /// How many handshakes from the host of `from` the node `n` has refused.
    fn refused(&self, n: usize, from: usize) -> usize {
        let name = format!("{}' rejected", self.name(from));
        self.nodes[&n].output().matches(&name).count()
    }

    fn until(&self, what: &str, is_so: impl Fn() -> bool) {
        let found = wait::within(PATIENCE, || is_so().then_some(()));
        assert!(found.is_some(), "{what}\n{}", self.report());
    }

    /// `global` has finished too, so it has made any cut by then.
    fn until_whole(&self) {
        let links = "3 = length(nodes()), global:sync(), length(nodes())";
        let is_whole = |node: &Otp| node.eval(links).is_ok_and(|it| it == "3");
        self.until("a whole mesh", || self.nodes.values().all(is_whole));
    }

    /// Waits until the node `n` has this many cookies for single peers.
    fn until_entries_are(&self, n: usize, count: usize) {
        let entries = "ets:info(element(3, sys:get_state(auth)), size)";
        self.until(&format!("{count} entries on {n}"), || {
            self.nodes[&n].eval(entries).unwrap() == count.to_string()
        });
    }

    /// Waits until the agent of `n` says that these nodes have the old cookie, and the others the
    /// new one.
    fn until_old_are(&self, n: usize, old: &[usize]) {
        let names = |is_old: bool| {
            let nodes = ALL.into_iter().filter(|n| old.contains(n) == is_old);
            Vec::from_iter(nodes.map(|n| self.name(n)))
        };
        let expected = json!([names(false), names(true), old.is_empty()]);
        self.until(&format!("{expected} in the status of {n}"), || {
            let said = self.place(n).say(&["status", "--json"]).unwrap();
            let status: Value = serde_json::from_str(&said.out).unwrap_or_default();
            let cookies = &status["health"]["cookies"];
            json!([cookies["new"], cookies["old"], cookies["old_can_go"]]) == expected
        });
    }

    fn report(&self) -> String {
        let agents = self.agents.iter().map(|(n, it)| (n, it.output()));
        let nodes = self.nodes.iter().map(|(n, it)| (n, it.output()));
        let logs = agents.chain(nodes).map(|(n, log)| {
            let skip = log.lines().count().saturating_sub(20);
            let last = Vec::from_iter(log.lines().skip(skip));
            format!("--- {n}\n{}", last.join("\n"))
        });
        Vec::from_iter(logs).join("\n")
    }
}
