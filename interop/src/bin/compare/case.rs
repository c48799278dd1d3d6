//! The cases: each boot that differs from the ordinary one in at most two values. Fly and Droplets are
//! the main platforms, so each pair of a fault and an application also runs under those two sources.

use std::time::Duration;

use anyhow::{Result, ensure};

/// The name of an unusual value, and what it changes.
type Value = (&'static str, fn(&mut Case));

/// The unusual values of each dimension. [`Case::default`] has the ordinary ones.
///
/// A regression at a boot becomes a row here. `boot.rs` plays a new variant, and the fixture
/// `compare_app` has the applications.
#[rustfmt::skip]
const DIMENSIONS: &[(Role, &[Value])] = &[
    (Role::Setting, &[
        ("fixed-list", |case| case.source = Source::List),
        ("droplets", |case| case.source = Source::Droplets),
        ("fly", |case| case.source = Source::Fly),
        ("fly-images", |case| case.source = Source::FlyImages),
    ]),
    (Role::Fault, &[
        ("not-listed", |case| case.answer = Answer::LacksNode),
        ("listed-alone", |case| case.answer = Answer::OnlyNode),
        ("source-fails-8s", |case| case.answer = Answer::Fails(Duration::from_secs(8))),
        ("source-fails", |case| case.answer = Answer::Fails(Duration::MAX)),
    ]),
    (Role::Fault, &[
        ("two-peers", |case| case.peers = &[Peer::Runs, Peer::Runs]),
        ("no-peers", |case| case.peers = &[]),
        ("hosts-off", |case| case.peers = &[Peer::Off, Peer::Off]),
        ("peers-stopped", |case| case.peers = &[Peer::Stopped, Peer::Stopped]),
        ("peer-frozen", |case| case.peers = &[Peer::Frozen]),
        ("one-off", |case| case.peers = &[Peer::Runs, Peer::Off]),
        ("power-lost", |case| case.peers = &[Peer::Runs, Peer::LosesPower]),
        ("peer-stops", |case| case.peers = &[Peer::Stops]),
        ("together", |case| case.peers = &[Peer::Boots]),
    ]),
    (Role::Setting, &[("old-peers", |case| case.has_old_peers = true)]),
    (Role::Fault, &[
        ("drops", |case| case.block = Some(Block { verdict: "drop", seconds: 6, hits_source: true })),
        ("drops-to-peers", |case| case.block = Some(Block { verdict: "drop", seconds: 4, hits_source: false })),
        ("rejects", |case| case.block = Some(Block { verdict: "reject", seconds: 4, hits_source: true })),
    ]),
    (Role::Setting, &[("slow-start", |case| case.above = Duration::from_secs(6))]),
    (Role::Setting, &[("no-query", |case| case.ignores_query = true)]),
    // A boot that doesn't wait races with its own dials, as it would beside a slow peer.
    (Role::Fault, &[("await-0", |case| case.awaits_peers = false)]),
    (Role::Application, &[
        ("singleton", |case| case.application = "singleton"),
        ("caller", |case| case.application = "caller"),
        ("highlander", |case| case.application = "highlander"),
        ("unused-mnesia", |case| case.application = "unused-mnesia"),
        ("mnesia", |case| case.application = "mnesia"),
        ("early-mnesia", |case| case.application = "early-mnesia"),
    ]),
    (Role::Setting, &[("lowest-name", |case| case.has_lowest_name = true)]),
];

/// The name of the case without an unusual value.
const ORDINARY: &str = "ordinary";

/// What the values of a dimension are. That decides which cases have three values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Setting,
    Fault,
    Application,
}

/// One boot of one node.
#[derive(Clone, Debug)]
pub(crate) struct Case {
    /// The names of its unusual values.
    pub(crate) values: Vec<&'static str>,
    pub(crate) source: Source,
    pub(crate) answer: Answer,
    pub(crate) peers: &'static [Peer],
    /// Whether the peers run the last release.
    pub(crate) has_old_peers: bool,
    pub(crate) block: Option<Block>,
    /// The time that the application needs above the `Trunkline` child.
    pub(crate) above: Duration,
    pub(crate) ignores_query: bool,
    /// Whether the node has the default `await`. Otherwise it has `await: 0`.
    pub(crate) awaits_peers: bool,
    /// `APPLICATION` of the fixture, on all nodes.
    pub(crate) application: &'static str,
    pub(crate) has_lowest_name: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Dns,
    List,
    Droplets,
    Fly,
    /// Names have the image, and the node's is new, as in a deploy.
    FlyImages,
}

/// The node's network comes late.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Block {
    /// What nftables does with the node's packets.
    pub(crate) verdict: &'static str,
    pub(crate) seconds: u64,
    /// Whether the node can't reach its source either.
    pub(crate) hits_source: bool,
}

/// What the source tells all nodes once the boot has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Complete,
    LacksNode,
    OnlyNode,
    Fails(Duration),
}

/// What a listed peer does during the boot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Peer {
    Runs,
    /// Its host drops all packets.
    Off,
    /// Its host refuses connections.
    Stopped,
    Frozen,
    LosesPower,
    /// It gets SIGTERM before the node reaches its child.
    Stops,
    /// It boots at the same time.
    Boots,
}

/// Selects cases: `caller,singleton+hosts-off` means one of the first two values, and the third.
#[derive(Debug)]
pub(crate) struct Pattern(Vec<Vec<String>>);

impl Default for Case {
    fn default() -> Self {
        Self {
            values: Vec::new(),
            source: Source::Dns,
            answer: Answer::Complete,
            peers: &[Peer::Runs],
            has_old_peers: false,
            block: None,
            above: Duration::ZERO,
            ignores_query: false,
            awaits_peers: true,
            application: "plain",
            has_lowest_name: false,
        }
    }
}

impl Case {
    pub(crate) fn all() -> Vec<Self> {
        let mut cases = vec![Self::default()];
        for (_, dimension) in DIMENSIONS {
            let open = cases.iter().filter(|case| case.values.len() < 2);
            let new = open.flat_map(|case| dimension.iter().map(|value| case.with(value)));
            cases.extend(Vec::from_iter(new));
        }
        let is_main_platform = |case: &&Self| {
            case.values.len() == 1 && matches!(case.source, Source::Fly | Source::Droplets)
        };
        for platform in Vec::from_iter(cases.iter().filter(is_main_platform).cloned()) {
            for fault in values_of(Role::Fault) {
                let faulty = platform.with(fault);
                cases.extend(values_of(Role::Application).map(|value| faulty.with(value)));
            }
        }
        // A fixed list can't fail.
        cases.retain(|it| !matches!((it.source, it.answer), (Source::List, Answer::Fails(_))));
        cases
    }

    pub(crate) fn name(&self) -> String {
        if self.values.is_empty() {
            return ORDINARY.to_owned();
        }
        self.values.join("+")
    }

    pub(crate) fn has_singleton(&self) -> bool {
        ["singleton", "caller", "highlander"].contains(&self.application)
    }

    /// The peers that run at the end. No fault keeps the node from them for more than 10 s.
    pub(crate) fn lasting_peers(&self) -> usize {
        let lasts = |peer: &&Peer| matches!(peer, Peer::Runs | Peer::Frozen | Peer::Boots);
        self.peers.iter().filter(lasts).count()
    }

    fn with(&self, (name, change): &Value) -> Self {
        let mut case = self.clone();
        case.values.push(name);
        change(&mut case);
        case
    }
}

impl Pattern {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let values = DIMENSIONS.iter().flat_map(|(_, values)| *values);
        let names = values.map(|(name, _)| *name);
        let names = Vec::from_iter([ORDINARY].into_iter().chain(names));
        let name = |word: &str| {
            let (word, expected) = (word.trim(), names.join(", "));
            ensure!(
                names.contains(&word),
                "unknown value {word:?}; expected {expected}"
            );
            Ok(word.to_owned())
        };
        let choices = text.split('+').map(|it| it.split(',').map(name).collect());
        Ok(Self(choices.collect::<Result<_>>()?))
    }

    pub(crate) fn matches(&self, case: &Case) -> bool {
        let name = case.name();
        let has = |value: &String| name.split('+').any(|it| it == value);
        self.0.iter().all(|choice| choice.iter().any(has))
    }
}

fn values_of(wanted: Role) -> impl Iterator<Item = &'static Value> {
    let dimensions = DIMENSIONS.iter().filter(move |(role, _)| *role == wanted);
    dimensions.flat_map(|(_, values)| *values)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(pattern: &str) -> Vec<String> {
        let (pattern, cases) = (Pattern::parse(pattern).unwrap(), Case::all());
        let cases = cases.iter().filter(|case| pattern.matches(case));
        cases.map(Case::name).collect()
    }

    #[test]
    fn pattern_selects_pairs_from_different_dimensions() {
        let pairs = ["slow-start+singleton", "slow-start+caller"];
        assert_eq!(selected("caller, singleton + slow-start"), pairs);
        assert_eq!(selected("ordinary"), ["ordinary"]);
        assert!(selected("mnesia").contains(&"mnesia".to_owned()));
        for impossible in [
            "caller+singleton",
            "fixed-list+drops+caller",
            "fly+drops+one-off",
            "fixed-list+source-fails",
        ] {
            assert_eq!(selected(impossible), [""; 0]);
        }
        assert!(Pattern::parse("flyy").is_err());
    }

    #[test]
    fn fault_and_application_also_run_on_the_main_platforms() {
        for pair in ["drops-to-peers+early-mnesia", "await-0+singleton"] {
            let cases = ["", "droplets+", "fly+"].map(|source| format!("{source}{pair}"));
            assert_eq!(selected(pair), cases);
        }
    }
}
