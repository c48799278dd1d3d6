//! Several [`Healing`]s on a network in which paths can be cut, on a virtual clock.
//!
//! Their driver knows only `Look`, `Test` and `Dial`, and reports with `looked`. Programs that were
//! written this way must keep getting their joins.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::time::Duration;

use proptest::prelude::*;
use trunkline_proto::{Instant, NodeName};
use trunkline_reconcile::healing::{Ask, Healing, HealingEvent, Mesh, Path};

const MS: fn(u64) -> Duration = Duration::from_millis;

fn name(n: usize) -> NodeName {
    format!("app@10.0.0.{n:03}").parse().expect("a node name")
}

fn agent(node: &NodeName) -> NodeName {
    format!("trunkline-{node}").parse().expect("a node name")
}

/// An answer on its way to the agent of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Answer {
    Looked(
        NodeName,
        Option<Vec<NodeName>>,
        BTreeSet<NodeName>,
        Vec<(NodeName, NodeName)>,
    ),
    Tested(NodeName, Option<BTreeSet<NodeName>>),
    Dialled(NodeName, BTreeSet<NodeName>),
}

struct World {
    now: Duration,
    agents: BTreeMap<NodeName, Healing>,
    nodes: BTreeSet<NodeName>,
    links: BTreeSet<Path>,
    /// The first can't open a connection to the second.
    cut: BTreeSet<(NodeName, NodeName)>,
    answers: BinaryHeap<Reverse<(Duration, usize, NodeName, Answer)>>,
    count: usize,
    events: Vec<(NodeName, HealingEvent)>,
    dials: Vec<(NodeName, NodeName)>,
}

impl World {
    fn new(count: usize, without_agent: &[usize]) -> Self {
        let nodes: BTreeSet<_> = (1..=count).map(name).collect();
        let bare: Vec<_> = without_agent.iter().copied().map(name).collect();
        let agents = nodes.iter().filter(|node| !bare.contains(node));
        let agents = agents
            .enumerate()
            .map(|(seed, node)| (node.clone(), Healing::new(node.clone(), seed as u64)));
        Self {
            now: Duration::ZERO,
            agents: agents.collect(),
            nodes,
            links: BTreeSet::new(),
            cut: BTreeSet::new(),
            answers: BinaryHeap::new(),
            count: 0,
            events: Vec::new(),
            dials: Vec::new(),
        }
    }

    fn cut(&mut self, one: usize, other: usize) {
        self.cut_one_way(one, other);
        self.cut_one_way(other, one);
    }

    fn cut_one_way(&mut self, from: usize, to: usize) {
        self.cut.insert((name(from), name(to)));
    }

    fn reaches(&self, from: &NodeName, to: &NodeName) -> bool {
        !self.cut.contains(&(from.clone(), to.clone()))
    }

    fn mesh(&self, node: &NodeName) -> BTreeSet<NodeName> {
        let linked = |other: &&NodeName| {
            self.links
                .contains(&Path::new(node.clone(), (*other).clone()))
        };
        let mut mesh: BTreeSet<_> = self.nodes.iter().filter(linked).cloned().collect();
        mesh.insert(node.clone());
        mesh
    }

    /// Does what `global` does: connects all nodes of linked meshes with each other.
    fn spread(&mut self) {
        let links: Vec<_> = self.links.iter().cloned().collect();
        for path in links {
            let (one, other) = path.ends();
            for far in self.mesh(other) {
                if self.reaches(one, &far) || self.reaches(&far, one) {
                    self.link(one, &far);
                }
            }
        }
    }

    fn link(&mut self, one: &NodeName, other: &NodeName) {
        if one != other && self.links.insert(Path::new(one.clone(), other.clone())) {
            let now = Instant::at(self.now);
            for (node, peer) in [(one, other), (other, one)] {
                if let Some(agent) = self.agents.get_mut(node) {
                    agent.link_up(now, peer);
                }
            }
        }
    }

    fn group(&mut self, numbers: &[usize]) {
        for one in numbers {
            for other in numbers {
                self.link(&name(*one), &name(*other));
            }
        }
    }

    /// Does what the engines do: reports each listed node that answers and has no link as wanted.
    fn want(&mut self) {
        let now = Instant::at(self.now);
        let nodes: Vec<_> = self.agents.keys().cloned().collect();
        for node in nodes {
            let mesh = self.mesh(&node);
            let peers: Vec<_> = self
                .nodes
                .difference(&mesh)
                .filter(|peer| self.reaches(&node, peer))
                .cloned()
                .collect();
            let silent = self
                .nodes
                .difference(&mesh)
                .any(|peer| !self.reaches(&node, peer));
            let agent = self.agents.get_mut(&node).expect("an agent");
            peers.iter().for_each(|peer| agent.wanted(now, peer));
            if silent {
                agent.unanswered(now);
            }
        }
    }

    fn answer(&mut self, to: &NodeName, after: u64, answer: Answer) {
        self.count += 1;
        self.answers.push(Reverse((
            self.now + MS(after),
            self.count,
            to.clone(),
            answer,
        )));
    }

    fn ask(&mut self, node: &NodeName, ask: Ask) {
        match ask {
            Ask::Look { node: peer } => {
                let answer = if self.reaches(node, &peer) {
                    let mesh = self.mesh(&peer);
                    let agents = mesh.iter().filter(|node| self.agents.contains_key(*node));
                    let agents: BTreeSet<_> = agents.take(8).cloned().collect();
                    let others = agents.iter().filter(|agent| *agent != node);
                    let broken = others.flat_map(|agent| self.agents[agent].found());
                    let broken = broken
                        .map(|path| {
                            let (a, b) = path.ends();
                            (a.clone(), b.clone())
                        })
                        .collect();
                    if peer != *node
                        && let Some(there) = self.agents.get_mut(&peer)
                    {
                        there.link_up(Instant::at(self.now), &agent(node));
                        there.wanted(Instant::at(self.now), node);
                    }
                    Answer::Looked(peer, Some(mesh.into_iter().collect()), agents, broken)
                } else {
                    Answer::Looked(peer, None, BTreeSet::new(), vec![])
                };
                self.answer(node, 3, answer);
            }
            Ask::Test { via, from, to } => {
                assert!(self.mesh(&via).contains(&from), "{via} can't ask {from}");
                let all = to.len();
                let there: BTreeSet<_> = to
                    .into_iter()
                    .filter(|to| self.reaches(&from, to))
                    .collect();
                let after = if there.len() == all { 5 } else { 1000 };
                self.answer(node, after, Answer::Tested(from, Some(there)));
            }
            Ask::Dial { via, from, to } => {
                // The agent's own connection to a peer ends when the nodes are connected.
                let asked = via == *node || !self.mesh(node).contains(&via);
                assert!(asked, "the agent of {node} left {via}");
                let linked = to.iter().cloned().collect();
                for to in to {
                    assert!(self.reaches(&from, &to), "{from} can't dial {to}");
                    self.dials.push((from.clone(), to.clone()));
                    self.link(&from, &to);
                }
                self.answer(node, 5, Answer::Dialled(from, linked));
            }
            other => panic!("{other:?}"),
        }
    }

    fn run(&mut self, time: Duration) {
        let end = self.now + time;
        let mut next_want = self.now;
        while self.now < end {
            if self.now >= next_want {
                self.want();
                next_want = self.now + MS(1000);
            }
            let nodes: Vec<_> = self.agents.keys().cloned().collect();
            for node in &nodes {
                while let Some(ask) = self.agents.get_mut(node).expect("an agent").poll_ask() {
                    self.ask(node, ask);
                }
                while let Some(event) = self.agents.get_mut(node).expect("an agent").poll_event() {
                    self.events.push((node.clone(), event));
                }
            }
            let timers = self
                .agents
                .values()
                .filter_map(|agent| agent.poll_timeout())
                .map(Instant::since_start);
            let answer = self.answers.peek().map(|Reverse((at, ..))| *at);
            self.now = timers
                .chain(answer)
                .chain([next_want])
                .min()
                .expect("next_want is there")
                .max(self.now)
                .min(end);
            while self
                .answers
                .peek()
                .is_some_and(|Reverse((at, ..))| *at <= self.now)
            {
                let Reverse((_, _, node, answer)) = self.answers.pop().expect("just seen");
                let (now, agent) = (
                    Instant::at(self.now),
                    self.agents.get_mut(&node).expect("an agent"),
                );
                match answer {
                    Answer::Looked(peer, nodes, agents, broken) => {
                        let broken = broken.into_iter().map(|(a, b)| Path::new(a, b)).collect();
                        let mesh = nodes.map(|nodes| Mesh {
                            nodes: nodes.into_iter().collect(),
                            agents,
                            broken,
                        });
                        agent.looked(now, &peer, mesh);
                    }
                    Answer::Tested(from, reached) => agent.tested(now, &from, reached.as_ref()),
                    Answer::Dialled(from, linked) => agent.dialled(now, &from, &linked),
                }
            }
            for agent in self.agents.values_mut() {
                agent.handle_timeout(Instant::at(self.now));
            }
            self.check();
            self.spread();
        }
        self.check_links();
    }

    /// `global` leaves a mesh alone only if every pair in it can connect, also pairs whose links
    /// are still being made.
    fn check(&self) {
        let mut left = self.nodes.clone();
        while let Some(first) = left.pop_first() {
            let mut joined = vec![first];
            let mut at = 0;
            while let Some(node) = joined.get(at).cloned() {
                for other in self.mesh(&node) {
                    if left.remove(&other) {
                        joined.push(other);
                    }
                }
                at += 1;
            }
            for (at, one) in joined.iter().enumerate() {
                for other in &joined[at + 1..] {
                    let apart = !self.reaches(one, other) && !self.reaches(other, one);
                    assert!(!apart, "{one} and {other} are in one mesh");
                }
            }
        }
    }

    /// Asserts that every mesh is complete.
    fn check_links(&self) {
        for node in &self.nodes {
            for other in &self.mesh(node) {
                assert_eq!(self.mesh(node), self.mesh(other));
            }
        }
    }

    fn sizes(&self) -> Vec<usize> {
        let meshes: BTreeSet<_> = self.nodes.iter().map(|node| self.mesh(node)).collect();
        let mut sizes: Vec<_> = meshes.iter().map(BTreeSet::len).collect();
        sizes.sort_unstable();
        sizes
    }

    fn broken(&self) -> Vec<(NodeName, String)> {
        let broken = self.events.iter().filter_map(|(node, event)| match event {
            HealingEvent::Broken(paths) => Some((node.clone(), paths[0].to_string())),
            _ => None,
        });
        broken.collect()
    }
}

#[test]
fn nodes_that_start_together_form_one_mesh() {
    for without_agent in [&[][..], &[1], &[2]] {
        let mut pair = World::new(2, without_agent);
        pair.run(MS(200));
        assert_eq!(pair.sizes(), [2], "{without_agent:?} have no agent");
    }
    let mut world = World::new(8, &[]);
    world.run(MS(200));
    assert_eq!(world.sizes(), [8]);
    let mut large = World::new(30, &[]);
    large.run(MS(2_000));
    assert_eq!(large.sizes(), [30]);
}

#[test]
fn node_with_broken_path_stays_out_until_it_is_mended() {
    let mut world = World::new(8, &[]);
    world.cut(2, 3);
    world.run(MS(60_000));
    assert_eq!(world.sizes(), [1, 7]);
    assert_eq!(world.mesh(&name(3)).len(), 1, "the first name is in");
    let broken = world.broken();
    assert!(
        !broken.is_empty()
            && broken
                .iter()
                .all(|(_, path)| *path == "app@10.0.0.002 and app@10.0.0.003")
    );
    let mut nodes: Vec<_> = broken.iter().map(|(node, _)| node).collect();
    nodes.dedup();
    assert_eq!(nodes.len(), broken.len(), "an agent names it once");
    for end in [2, 3] {
        assert!(nodes.contains(&&name(end)), "{end} is an end of it");
    }
    world.events.clear();
    world.cut.clear();
    world.run(MS(6_000));
    assert_eq!(world.sizes(), [8]);
    assert!(world.agents.values().all(|agent| agent.broken().is_empty()));
    let mended = |(node, event): &(NodeName, HealingEvent)| {
        matches!(event, HealingEvent::Mended(_)).then(|| node.clone())
    };
    let mended: BTreeSet<_> = world.events.iter().filter_map(mended).collect();
    let named: BTreeSet<_> = broken.into_iter().map(|(node, _)| node).collect();
    assert_eq!(mended, named, "who named it says its end");
}

#[test]
fn two_halves_join_with_one_leader() {
    let mut world = World::new(8, &[]);
    world.group(&[1, 2, 3, 4]);
    world.group(&[5, 6, 7, 8]);
    world.run(MS(2_500));
    assert_eq!(world.sizes(), [8]);
}

#[test]
fn path_that_works_one_way_is_dialled_from_that_side() {
    for (from, to) in [(2, 5), (5, 2)] {
        let mut world = World::new(6, &[]);
        world.group(&[1, 2, 3, 4, 6]);
        world.cut_one_way(from, to);
        world.run(MS(10_000));
        assert_eq!(world.sizes(), [6]);
        if from > to {
            // OTP makes the greater name refuse the connection while it dials itself.
            assert_eq!(world.dials[0], (name(to), name(from)), "it comes first");
        }
        assert!(world.dials.contains(&(name(to), name(from))), "{from} {to}");
    }
}

#[test]
fn node_that_the_leader_cannot_dial_joins_by_itself() {
    let mut world = World::new(5, &[]);
    world.group(&[1, 2, 3, 4]);
    world.cut_one_way(1, 5);
    world.run(MS(10_000));
    assert_eq!(world.sizes(), [5]);
}

#[test]
fn nodes_without_an_agent_are_skipped() {
    let mut world = World::new(6, &[1, 2, 4]);
    world.group(&[1, 2]);
    world.run(MS(5_000));
    assert_eq!(world.sizes(), [6]);
}

#[test]
fn node_that_stays_out_does_not_delay_other_meshes() {
    let mut world = World::new(8, &[]);
    world.group(&[1, 2, 3, 4]);
    world.group(&[5, 6, 7]);
    world.cut(2, 8);
    world.run(MS(10_000));
    assert_eq!(world.sizes(), [1, 7]);
    let mut three = World::new(9, &[]);
    three.group(&[1, 2, 3, 4]);
    three.group(&[5, 6, 7]);
    three.group(&[8, 9]);
    three.cut(2, 5);
    three.run(MS(10_000));
    assert_eq!(three.sizes(), [3, 6]);
}

#[test]
fn next_agent_joins_a_peer_that_the_leader_does_not() {
    let mut world = World::new(5, &[5]);
    world.group(&[1, 2, 3, 4]);
    world.cut_one_way(1, 5);
    world.run(MS(15_000));
    assert_eq!(world.sizes(), [5]);
}

/// An answer to a mesh request names only the first eight agents.
#[test]
fn ninth_agent_joins_a_peer_that_only_its_node_can_dial() {
    let mut world = World::new(10, &[10]);
    world.group(&[1, 2, 3, 4, 5, 6, 7, 8, 9]);
    (1..9).for_each(|n| world.cut_one_way(n, 10));
    world.run(MS(40_000));
    assert_eq!(world.sizes(), [10]);
}

#[test]
fn node_outside_of_global_does_not_keep_meshes_apart() {
    let mut world = World::new(3, &[3]);
    world.link(&name(1), &name(3));
    world.link(&name(2), &name(3));
    world.run(MS(20_000));
    assert_eq!(world.sizes(), [3]);
}

#[test]
fn mesh_is_not_joined_twice_at_once_when_its_leader_reaches_one_member_of_the_largest() {
    let mut world = World::new(9, &[]);
    world.cut_one_way(1, 8);
    world.cut_one_way(1, 9);
    world.cut(5, 8);
    for group in [&[1, 3][..], &[2, 5], &[4, 7], &[6, 8, 9]] {
        world.group(group);
    }
    world.run(MS(20_000));
    assert_eq!(world.mesh(&name(8)).len(), 7);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    /// [`World::check`] runs after every step.
    #[test]
    fn no_join_makes_a_mesh_that_cannot_hold(
        groups in prop::collection::vec(0_usize..4, 9),
        cuts in prop::collection::btree_set((1_usize..10, 1_usize..10), 0..12),
    ) {
        let mut world = World::new(9, &[]);
        let pairs = |(from, to): &(usize, usize)| (name(*from), name(*to));
        world.cut = cuts.iter().filter(|(from, to)| from != to).map(pairs).collect();
        for group in 0..4 {
            let mut together: Vec<usize> = Vec::new();
            for n in (1..10).filter(|n| groups[n - 1] == group) {
                let fits = |m: &usize| world.reaches(&name(n), &name(*m)) || world.reaches(&name(*m), &name(n));
                if together.iter().all(fits) {
                    together.push(n);
                }
            }
            world.group(&together);
        }
        world.run(MS(20_000));
        world.cut.clear();
        world.run(MS(25_000));
        prop_assert_eq!(world.sizes(), [9]);
    }
}
