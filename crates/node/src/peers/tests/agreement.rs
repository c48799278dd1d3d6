//! Simulates three nodes that connect and disconnect at random, over wires with random delays.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap};
use std::mem;

use rand::rngs::StdRng;
use rand::{Rng as _, RngExt as _, SeedableRng as _};

use super::*;

/// The messages of a handshake.
#[derive(Clone, Copy, Debug)]
enum Message {
    Name,
    Ok,
    Nok,
    Alive,
    /// The caller's answer to `Alive`: it has no other connection.
    Replace,
    Reply,
    Ack,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    /// A message arrives at the callee (true) or at the caller.
    Arrives(usize, bool, Message),
    /// The callee (true) or the caller learns that the other end has closed the wire.
    Closed(usize, bool),
    /// The connection task of the callee (true) or of the caller ends.
    Ends(usize, bool),
    /// The callee has written the acknowledgement, and has the connection.
    Accepts(usize),
    Timeout(usize, usize),
    Connect(usize, usize),
    Disconnect(usize, usize),
}

struct Wire {
    /// The caller and the callee, as indexes of `World::nodes`.
    ends: [usize; 2],
    /// The numbers that the caller and the callee have given to this handshake.
    numbers: [u64; 2],
    open: [bool; 2],
    /// When the last message to the caller and to the callee arrives. Later ones don't overtake it.
    last: [u64; 2],
}

struct World {
    nodes: Vec<Peers<usize, usize>>,
    names: Vec<NodeName>,
    wires: Vec<Wire>,
    events: BinaryHeap<Reverse<(u64, usize)>>,
    queued: HashMap<usize, Event>,
    now: u64,
    rng: StdRng,
    slowest: u64,
    /// The answers to each `connect`. There must be exactly one.
    answers: BTreeMap<usize, Vec<bool>>,
    up: HashMap<(usize, usize), usize>,
    /// How many times a node has lost a connection.
    downs: usize,
}

impl World {
    fn new(seed: u64) -> Self {
        let names: Vec<_> = ["a@h", "b@h", "c@h"].map(name).into();
        let mut rng = StdRng::seed_from_u64(seed);
        Self {
            nodes: names
                .iter()
                .map(|me| Peers::new(me.clone(), LIMIT))
                .collect(),
            names,
            wires: Vec::new(),
            events: BinaryHeap::new(),
            queued: HashMap::new(),
            now: 0,
            slowest: [3, 30, 300][rng.random_range(0..3)],
            rng,
            answers: BTreeMap::new(),
            up: HashMap::new(),
            downs: 0,
        }
    }

    fn at(&mut self, time: u64, event: Event) {
        let id = self.queued.len();
        self.queued.insert(id, event);
        self.events.push(Reverse((time, id)));
    }

    fn soon(&mut self) -> u64 {
        self.now + self.rng.random_range(0..self.slowest)
    }

    fn send(&mut self, wire: usize, to_callee: bool, message: Message) {
        let arrives = self
            .soon()
            .max(self.wires[wire].last[usize::from(to_callee)]);
        self.wires[wire].last[usize::from(to_callee)] = arrives;
        self.at(arrives, Event::Arrives(wire, to_callee, message));
    }

    /// Closes one end. The other end learns of it after all messages that were sent before.
    fn close(&mut self, wire: usize, callee: bool) {
        if mem::take(&mut self.wires[wire].open[usize::from(callee)]) {
            let arrives = self.soon().max(self.wires[wire].last[usize::from(!callee)]);
            self.at(arrives, Event::Closed(wire, !callee));
        }
    }

    /// Carries out the steps that a node's state machine asks for.
    fn settle(&mut self, node: usize) {
        while let Some(step) = self.nodes[node].step() {
            match step {
                Step::Dial { number, target, .. } => {
                    let there = self.names.iter().position(|name| *name == target.name);
                    let wire = self.wires.len();
                    self.wires.push(Wire {
                        ends: [node, there.unwrap()],
                        numbers: [number, 0],
                        open: [true; 2],
                        last: [0; 2],
                    });
                    self.send(wire, true, Message::Name);
                }
                Step::Cancel { number } => {
                    let dial = |it: &Wire| it.ends[0] == node && it.numbers[0] == number;
                    let wire = self.wires.iter().position(dial).unwrap();
                    self.close(wire, false);
                }
                Step::Wait { peer, until } => {
                    let peer = self.names.iter().position(|name| *name == peer).unwrap();
                    let until = until.since_start().as_millis() as u64;
                    self.at(until.max(self.now), Event::Timeout(node, peer));
                }
                Step::Stop { connection, .. } => {
                    let callee = self.wires[connection].ends[1] == node;
                    let ends = self.soon();
                    self.at(ends, Event::Ends(connection, callee));
                }
                Step::Up(wire) => {
                    let before = self.up.insert((node, self.other(wire, node)), wire);
                    assert_eq!(before, None, "two connections at once");
                }
                Step::Down(wire, _) => {
                    let before = self.up.remove(&(node, self.other(wire, node)));
                    assert_eq!(before, Some(wire), "down without up");
                    self.downs += 1;
                }
                Step::Answer(who, result) => {
                    self.answers.entry(who).or_default().push(result.is_ok());
                }
            }
        }
    }

    fn other(&self, wire: usize, node: usize) -> usize {
        let [caller, callee] = self.wires[wire].ends;
        if caller == node { callee } else { caller }
    }

    fn happens(&mut self, event: Event) {
        let now = at(self.now);
        match event {
            Event::Connect(from, to) => {
                let who = self.answers.len();
                self.answers.insert(who, Vec::new());
                let target = Target::new(self.names[to].clone());
                self.nodes[from].connect(now, &target, who);
                self.settle(from);
            }
            Event::Disconnect(from, to) => {
                let peer = self.names[to].clone();
                self.nodes[from].disconnect(&peer);
                self.settle(from);
            }
            Event::Timeout(node, peer) => {
                let peer = self.names[peer].clone();
                self.nodes[node].handle_timeout(now, &peer);
                self.settle(node);
            }
            Event::Ends(wire, callee) | Event::Closed(wire, callee) => self.ends(wire, callee),
            Event::Accepts(wire) if self.wires[wire].open[1] => {
                let Wire { ends, numbers, .. } = self.wires[wire];
                let peer = self.names[ends[0]].clone();
                if !self.nodes[ends[1]].accepted(now, &peer, numbers[1], Some(wire)) {
                    self.close(wire, true);
                }
                self.settle(ends[1]);
            }
            Event::Accepts(_) => {}
            Event::Arrives(wire, to_callee, message) => {
                if self.wires[wire].open[usize::from(to_callee)] {
                    self.arrives(wire, to_callee, message);
                }
            }
        }
    }

    /// Ends one end of a wire, during the handshake or later.
    fn ends(&mut self, wire: usize, callee: bool) {
        let Wire { ends, numbers, .. } = self.wires[wire];
        let side = usize::from(callee);
        let now = at(self.now);
        let node = ends[side];
        let number = numbers[side];
        let peer = self.names[ends[usize::from(!callee)]].clone();
        self.close(wire, callee);
        self.nodes[node].ended(&peer, number, DownReason::Closed);
        if callee {
            self.nodes[node].accepted(now, &peer, number, None);
        } else {
            self.nodes[node].dialled(now, &peer, number, Err(closed()));
        }
        self.settle(node);
    }

    fn arrives(&mut self, wire: usize, to_callee: bool, message: Message) {
        let Wire { ends, numbers, .. } = self.wires[wire];
        let now = at(self.now);
        let node = ends[usize::from(to_callee)];
        let peer = self.names[ends[usize::from(!to_callee)]].clone();
        let machine = &mut self.nodes[node];

        match message {
            Message::Name => {
                let greet = machine.called(now, &peer);
                let answer = match greet {
                    Some((_, Verdict::Alive)) => Message::Alive,
                    Some(_) => Message::Ok,
                    None => Message::Nok,
                };
                if let Some((call, _)) = greet {
                    self.wires[wire].numbers[1] = call;
                }
                self.send(wire, false, answer);
            }
            Message::Ok => self.send(wire, true, Message::Reply),
            Message::Replace => self.send(wire, false, Message::Ok),
            Message::Alive if !machine.is_connected(&peer) => {
                self.send(wire, true, Message::Replace);
            }
            Message::Alive | Message::Nok => {
                let why = match message {
                    Message::Nok => Reason::LostRace,
                    _ => Reason::AlreadyConnected,
                };
                machine.dialled(now, &peer, numbers[0], Err(why));
                self.close(wire, false);
            }
            Message::Reply => {
                if !machine.proved(&peer, numbers[1]) {
                    machine.accepted(now, &peer, numbers[1], None);
                    self.close(wire, true);
                } else {
                    self.send(wire, false, Message::Ack);
                    let accepts = self.soon();
                    self.at(accepts, Event::Accepts(wire));
                }
            }
            Message::Ack => {
                if !machine.dialled(now, &peer, numbers[0], Ok(wire)) {
                    self.close(wire, false);
                }
            }
        }

        self.settle(node);
    }

    fn run(&mut self) {
        while let Some(Reverse((time, id))) = self.events.pop() {
            self.now = time;
            let event = self.queued[&id];
            self.happens(event);
            assert!(self.queued.len() < 100_000, "it never ends");
        }
    }
}

/// Nodes that connect and disconnect at random agree on their connections in the end, and each
/// `connect` gets one answer.
#[test]
fn nodes_agree_on_one_connection_in_every_order_of_events() {
    for seed in 0..3000 {
        let mut world = World::new(seed);
        let disconnects = seed % 2 == 0;
        for _ in 0..world.rng.random_range(1..12) {
            let from = world.rng.random_range(0..3);
            let to = (from + world.rng.random_range(1..3)) % 3;
            let time = world.rng.random_range(0..1000);
            let event = match world.rng.next_u32() % 4 {
                0 if disconnects => Event::Disconnect(from, to),
                _ => Event::Connect(from, to),
            };
            world.at(time, event);
        }

        world.run();
        check(&world, seed);
        assert!(
            disconnects || world.downs == 0,
            "seed {seed}: a race ends a connection"
        );

        // Leftover state must not prevent new connections.
        for (from, to) in [(0, 1), (1, 2), (2, 0), (1, 0)] {
            world.at(world.now + 1, Event::Connect(from, to));
        }
        world.run();
        check(&world, seed);
        let connected = world.answers.values().rev().take(4).flatten();
        assert!(connected.into_iter().all(|ok| *ok), "seed {seed}");
        assert_eq!(world.up.len(), 6, "seed {seed}");
    }
}

fn check(world: &World, seed: u64) {
    for node in 0..3 {
        for other in 0..3 {
            let here = world.up.get(&(node, other));
            let there = world.up.get(&(other, node));
            assert_eq!(here, there, "seed {seed}: {node} and {other} differ");
        }
    }

    let once = world.answers.values().all(|answers| answers.len() == 1);
    assert!(once, "seed {seed}: {:?}", world.answers);
}
