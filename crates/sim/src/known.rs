//! The misses that `cargo xtask sim` expects. It fails on any other, and when one of these is gone.

use std::fmt;

use crate::source::Source;
use crate::trouble::Trouble;
use crate::world::Rule;

/// Each of these is too rare or too cheap to deserve another rule in the agent.
pub const KNOWN: &[Known] = &[
    Known {
        subject: Subject::Seed(1732),
        rules: &[Rule::Tested],
        miss: "although no member has dropped it",
        ceiling: None,
        reason: "A node leaves with its side just after its own tick has ended its links to the \
                 others. It loses only links to nodes that leave anyway.",
    },
    untested_newcomer(943),
    untested_newcomer(1803),
    untested_newcomer(1941),
    Known {
        subject: Subject::Row(Trouble::Laptop, Source::Samples),
        rules: &[Rule::Auto],
        miss: "% more nodedowns",
        ceiling: Some(3.0),
        reason: "The laptop makes `global` cut links again after each repair, with or without \
                 agents. Agents have 2 % more nodedowns.",
    },
];

const fn untested_newcomer(seed: u64) -> Known {
    Known {
        subject: Subject::Database(seed),
        rules: &[Rule::Auto],
        miss: "starts Mnesia without a link",
        ceiling: None,
        reason: "One newcomer dials another just before either has heard of Mnesia. That link takes \
                 the one with a broken path into the mesh without a test.",
    }
}

/// A miss that is accepted.
#[derive(Clone, Copy, Debug)]
pub struct Known {
    /// Where it occurs.
    pub subject: Subject,
    /// It occurs with each of these, and with no other.
    pub rules: &'static [Rule],
    /// A part of its message. Other messages of the same subject are new misses.
    pub miss: &'static str,
    /// The limit for the figure just before that part, if the message has one.
    pub ceiling: Option<f64>,
    /// Why it occurs.
    pub reason: &'static str,
}

impl Known {
    fn covers(&self, miss: &str) -> bool {
        let Some((before, _)) = miss.split_once(self.miss) else {
            return false;
        };
        let word = before.split_whitespace().next_back().unwrap_or_default();
        self.ceiling
            .is_none_or(|ceiling| word.parse::<f64>().is_ok_and(|it| it <= ceiling))
    }
}

/// What a run judges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The random scenario with this seed.
    Seed(u64),
    /// The outage with this seed.
    Outage(u64),
    /// The fleet with a database that has this seed.
    Database(u64),
    /// The case with this seed.
    Case(u64),
    /// A row of the yardstick, summed over all its cases in a whole run.
    Row(Trouble, Source),
}

/// How a miss compares with the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// The list has this miss, with this reason.
    Known(&'a str, &'a str),
    /// The list lacks this miss.
    New(&'a str),
    /// The list has this miss, but it didn't occur.
    Gone(&'a str),
}

impl Subject {
    /// Compares all misses of this subject with the list.
    pub fn judge<'a>(
        self,
        rule: Rule,
        misses: &'a [impl AsRef<str>],
        list: &[Known],
    ) -> Vec<Verdict<'a>> {
        let applies = |known: &&Known| known.subject == self && known.rules.contains(&rule);
        let expected = || list.iter().filter(applies);
        let misses = || misses.iter().map(AsRef::<str>::as_ref);

        let found = misses().map(|miss| match expected().find(|it| it.covers(miss)) {
            Some(known) => Verdict::Known(miss, known.reason),
            None => Verdict::New(miss),
        });
        let gone = expected().filter(|it| !misses().any(|miss| miss.contains(it.miss)));
        found.chain(gone.map(|it| Verdict::Gone(it.miss))).collect()
    }
}

impl Verdict<'_> {
    /// Whether the run fails because of it.
    pub const fn fails(&self) -> bool {
        !matches!(self, Self::Known(..))
    }
}

impl fmt::Display for Verdict<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Known(miss, reason) => write!(f, "known: {miss} · {reason}"),
            Self::New(miss) => write!(f, "NEW: {miss}"),
            Self::Gone(miss) => write!(f, "GONE: {miss} · update the list in {}", file!()),
        }
    }
}
