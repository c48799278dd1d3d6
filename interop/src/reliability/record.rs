//! What the recorders and the laboratory wrote down, and which lost links were wrongful.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// One line of a recorder, or one act of the laboratory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Milliseconds since 1970.
    pub at: u64,
    /// The number of the host where it happened.
    pub on: u8,
    /// What happened.
    pub kind: Kind,
}

/// What happens on a host. The laboratory writes the last two, and most waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Its own node has started.
    Start,
    /// `nodeup` of the node on this host.
    Up(u8),
    /// `nodedown` of the node on this host, with OTP's reason.
    Down(u8, String),
    /// Its node sees a `global` name for the first time, gets a lock, or starts its application.
    Name,
    /// The package or library on its node has ended its wait for the peers.
    Booted,
    /// Its application has opened its port.
    Listens,
    /// The singleton starts or ends on its node.
    Singleton(bool),
    /// The singleton on its node has answered nobody for this many milliseconds.
    Stalled(u64),
    /// A call of its node has found the node on this host without its worker.
    NoWorker(u8),
    /// Its node begins to wait: for a `global` name after its arrival, for a lock, or for the start
    /// of its application.
    Waits,
    /// Its node begins or ceases to live and respond.
    Responds(bool),
    /// Its node enters or leaves the list.
    Listed(bool),
}

/// Something that a fault breaks, from one time to another (milliseconds since 1970).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Break {
    /// One end of the broken path.
    pub one: u8,
    /// The other end; `None` when the node on host `one` is dead or frozen, so that every path to
    /// it is broken.
    pub other: Option<u8>,
    /// When it broke.
    pub from: u64,
    /// When it was repaired; `None` while it lasts.
    pub until: Option<u64>,
}

impl Break {
    /// Whether it broke a link between `a` and `b` that lived from `up` to `down`.
    pub(super) fn ended(&self, a: u8, b: u8, up: u64, down: u64) -> bool {
        let hit = match self.other {
            None => a == self.one || b == self.one,
            Some(other) => (a, b) == (self.one, other) || (b, a) == (self.one, other),
        };
        hit && self.from <= down && self.until.is_none_or(|until| until >= up)
    }
}

/// A broadcast of `small_app.erl`: when it was sent, and by which host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Broadcast {
    pub(super) at: u64,
    pub(super) from: u8,
}

impl Broadcast {
    pub(super) fn parse(line: &str) -> Option<Self> {
        let (at, node) = line.split_once(' ')?;
        Some(Self {
            at: at.parse().ok()?,
            from: host(node)?,
        })
    }
}

/// Reads the lines of the recorder on host `on`.
pub(super) fn parse(on: u8, text: &str) -> Vec<Event> {
    text.lines().filter_map(|line| event(on, line)).collect()
}

fn event(on: u8, line: &str) -> Option<Event> {
    let mut words = line.splitn(4, ' ');
    let at = words.next()?.parse().ok()?;
    let kind = match words.next()? {
        "start" => Kind::Start,
        "waits" => Kind::Waits,
        "booted" => Kind::Booted,
        "listens" => Kind::Listens,
        "name" => Kind::Name,
        "singleton" => Kind::Singleton(words.next()?.parse().ok()?),
        "stalled" => Kind::Stalled(words.next()?.parse().ok()?),
        "no_worker" => Kind::NoWorker(host(words.next()?)?),
        "up" => Kind::Up(host(words.next()?)?),
        "down" => Kind::Down(host(words.next()?)?, words.next()?.to_owned()),
        _ => return None,
    };
    Some(Event { at, on, kind })
}

/// `app@10.20.0.7` and `app@fdaa::7` are on host 7. Where nodes share a host, `app7@10.20.0.1` has
/// that number.
fn host(node: &str) -> Option<u8> {
    let (basename, address) = node.split_once('@')?;
    let own = basename.trim_start_matches(char::is_alphabetic).parse();
    own.ok().or_else(|| match address.parse().ok()? {
        IpAddr::V4(address) => address.octets().last().copied(),
        IpAddr::V6(address) => address.octets().last().copied(),
    })
}

/// The `nodedown`s of links that no fault broke: both nodes lived and reached each other for as
/// long as the link was up. `events` are in the order of their times.
pub fn wrongful(events: &[Event], breaks: &[Break]) -> Vec<Event> {
    let mut up: BTreeMap<(u8, u8), u64> = BTreeMap::new();
    let mut wrongful = Vec::new();
    for event in events {
        match event.kind {
            Kind::Start => up.retain(|(on, _), _| *on != event.on),
            Kind::Up(other) => {
                up.insert((event.on, other), event.at);
            }
            Kind::Down(other, _) => {
                let since = up.remove(&(event.on, other)).unwrap_or_default();
                let ended = |it: &Break| it.ended(event.on, other, since, event.at);
                if !breaks.iter().any(ended) {
                    wrongful.push(event.clone());
                }
            }
            _ => {}
        }
    }
    wrongful
}

/// Since when each of the nodes on these hosts has seen exactly the others; `None` when one
/// doesn't.
pub fn whole_since(events: &[Event], hosts: &BTreeSet<u8>) -> Option<u64> {
    let mut seen: BTreeMap<u8, BTreeSet<u8>> = BTreeMap::new();
    let mut last = 0;
    for event in events.iter().filter(|event| hosts.contains(&event.on)) {
        let sees = seen.entry(event.on).or_default();
        let changed = match event.kind {
            Kind::Start => {
                sees.clear();
                true
            }
            Kind::Up(other) => sees.insert(other),
            Kind::Down(other, _) => sees.remove(&other),
            _ => false,
        };
        if changed {
            last = event.at;
        }
    }
    let others = |me: u8| hosts.iter().copied().filter(move |other| *other != me);
    let whole = |me: &u8| {
        let sees = seen.get(me).cloned().unwrap_or_default();
        others(*me).eq(sees)
    };
    hosts.iter().all(whole).then_some(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Hosts 1, 2 and 3 see each other from 100 on.
    fn mesh() -> Vec<Event> {
        let pairs = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
        let up = |(on, other)| Event {
            at: 100,
            on,
            kind: Kind::Up(other),
        };
        pairs.map(up).to_vec()
    }

    fn down(at: u64, on: u8, other: u8) -> Event {
        let kind = Kind::Down(other, "connection_closed".into());
        Event { at, on, kind }
    }

    #[test]
    fn recorder_lines_are_parsed() {
        let text = "5 start\n6 up app@10.20.0.3\n7 down app3@10.20.0.1 {a, b}\n8 dow";
        let kinds: Vec<Kind> = parse(2, text).into_iter().map(|event| event.kind).collect();
        assert_eq!(
            kinds,
            [Kind::Start, Kind::Up(3), Kind::Down(3, "{a, b}".into())]
        );
    }

    #[test]
    fn only_links_that_no_fault_broke_are_lost_wrongfully() {
        let path = Break {
            one: 2,
            other: Some(3),
            from: 200,
            until: Some(300),
        };
        let mut events = mesh();
        events.extend([down(210, 3, 2), down(211, 1, 3), down(320, 2, 3)]);
        assert_eq!(
            wrongful(&events, std::slice::from_ref(&path)),
            [down(211, 1, 3)]
        );

        // A link that came up after the path was repaired was not broken by it.
        let up = Event {
            at: 330,
            on: 2,
            kind: Kind::Up(3),
        };
        events.extend([up, down(340, 2, 3)]);
        assert_eq!(
            wrongful(&events, &[path]),
            [down(211, 1, 3), down(340, 2, 3)]
        );

        let dead = Break {
            one: 3,
            other: None,
            from: 205,
            until: None,
        };
        assert_eq!(wrongful(&events, &[dead]), []);
    }

    #[test]
    fn a_mesh_is_whole_when_each_node_sees_exactly_the_others() {
        let mut events = mesh();
        assert_eq!(whole_since(&events, &BTreeSet::from([1, 2, 3])), Some(100));
        assert_eq!(whole_since(&events, &BTreeSet::from([1, 2])), None);
        events.extend([down(200, 1, 3), down(201, 2, 3)]);
        assert_eq!(whole_since(&events, &BTreeSet::from([1, 2, 3])), None);
        assert_eq!(whole_since(&events, &BTreeSet::from([1, 2])), Some(201));
    }
}
