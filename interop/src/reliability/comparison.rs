//! Compares the cost of a fault with agents to its cost with one of the libraries.

use std::time::Duration;

use super::faults::Fault;
use super::figures::Wait;
use super::impact::Impact;
use super::lists::POLLING_INTERVAL;
use super::trial::Outcome;

/// How much slower than a library the agents may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Margin {
    /// 2 s for an arrival.
    Arrival,
    /// One polling interval more for a node without an agent.
    WithoutAgent,
    /// 5 s where an agent's test is slow or fails, a newcomer's agent can't dial, or OTP throws a
    /// node out.
    Path,
    /// The same and a quarter of `net_ticktime`, where OTP's tick ends a link. OTP checks a link
    /// only that often.
    Tick,
}

/// How one figure of the agents compares with that of a library.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// As good or better.
    NoWorse,
    /// Worse, by no more than the margin.
    WithinMargin,
    /// Worse by more than the margin.
    BeyondMargin,
}

/// The outcomes of both players for one fault.
#[derive(Clone, Copy, Debug)]
pub struct Comparison {
    /// The fault.
    pub fault: &'static Fault,
    /// With agents.
    pub agents: Outcome,
    /// With the library.
    pub plain: Outcome,
}

impl Comparison {
    /// Compares the median of each figure; `None` when a player has no run. A merge or a partition
    /// in any run counts.
    pub fn of(fault: &'static Fault, agents: &[Outcome], plain: &[Outcome]) -> Option<Self> {
        Some(Self {
            fault,
            agents: medians(agents)?,
            plain: medians(plain)?,
        })
    }

    /// The worst verdict of all figures. A merge, a partition or a lasting split that only the
    /// agents have is beyond the margin.
    pub fn worst(&self) -> Verdict {
        let (agents, plain) = (&self.agents, &self.plain);
        let split = agents.whole.is_none() && plain.whole.is_some();
        if split || agents.merged > plain.merged || agents.partitioned > plain.partitioned {
            Verdict::BeyondMargin
        } else if self.fault.cold_start {
            self.wrongful().max(self.whole())
        } else {
            self.wrongful().max(self.apart()).max(self.name())
        }
    }

    /// Wrongful `nodedown`s have no margin.
    pub const fn wrongful(&self) -> Verdict {
        if self.agents.wrongful <= self.plain.wrongful {
            Verdict::NoWorse
        } else {
            Verdict::BeyondMargin
        }
    }

    /// The verdict on node-seconds apart.
    pub fn apart(&self) -> Verdict {
        verdict(self.agents.apart, self.plain.apart, self.apart_margin())
    }

    /// The verdict on the time until an arriving node sees a `global` name.
    pub fn name(&self) -> Verdict {
        match (self.agents.name, self.plain.name) {
            (Some(Wait::Seen(agents)), Some(Wait::Seen(plain))) => {
                verdict(agents, plain, self.margin())
            }
            (Some(Wait::Never(_)), Some(Wait::Seen(_))) => Verdict::BeyondMargin,
            _ => Verdict::NoWorse,
        }
    }

    /// The verdict on the time until a cold start is whole. It may take twice as long as with the
    /// library.
    pub fn whole(&self) -> Verdict {
        match (self.agents.whole, self.plain.whole) {
            (Some(agents), Some(plain)) => verdict(agents, plain, plain),
            (None, Some(_)) => Verdict::BeyondMargin,
            (_, None) => Verdict::NoWorse,
        }
    }

    /// The margin for one node.
    pub fn margin(&self) -> Duration {
        match self.fault.margin {
            Margin::Arrival => ARRIVAL,
            Margin::WithoutAgent => ARRIVAL + POLLING_INTERVAL,
            Margin::Path => PATH,
            Margin::Tick => PATH + Duration::from_secs(self.fault.tick.div_ceil(4).into()),
        }
    }

    /// Node-seconds are a sum, so each further node that starts adds the margin of an arrival.
    pub fn apart_margin(&self) -> Duration {
        self.margin() + ARRIVAL * self.agents.starts.saturating_sub(1)
    }
}

/// Compares tenths of seconds, as the page shows them.
fn verdict(agents: Duration, plain: Duration, margin: Duration) -> Verdict {
    match tenths(agents).saturating_sub(tenths(plain)) {
        0 => Verdict::NoWorse,
        worse if worse <= tenths(margin) => Verdict::WithinMargin,
        _ => Verdict::BeyondMargin,
    }
}

/// Rounds to tenths of a second.
pub(super) const fn tenths(time: Duration) -> u128 {
    (time.as_millis() + 50) / 100
}

pub(super) fn medians(runs: &[Outcome]) -> Option<Outcome> {
    Some(Outcome {
        wrongful: median(runs, |run| run.wrongful)?,
        apart: median(runs, |run| run.apart)?,
        still_apart: median(runs, |run| run.still_apart)?,
        name: median(runs, |run| run.name)?,
        merged: runs.iter().map(|run| run.merged).max()?,
        partitioned: runs.iter().map(|run| run.partitioned).max()?,
        starts: median(runs, |run| run.starts)?,
        // A fleet that didn't become whole sorts last.
        whole: median(runs, |run| (run.whole.is_none(), run.whole))?.1,
        lines: median(runs, |run| run.lines)?,
        requests: median(runs, |run| run.requests)?,
        lost_while_forming: median(runs, |run| run.lost_while_forming)?,
        impact: median_impact(runs),
    })
}

fn median_impact(runs: &[Outcome]) -> Option<Impact> {
    let runs = Vec::from_iter(runs.iter().filter_map(|run| run.impact));
    let (lost, due) = median(&runs, |run| (run.lost, run.due))?;
    Some(Impact {
        second_starts: median(&runs, |run| run.second_starts)?,
        with_two: median(&runs, |run| run.with_two)?,
        with_none: median(&runs, |run| run.with_none)?,
        due,
        lost,
    })
}

/// The greater of the two middle values when their number is even.
fn median<R, T: Ord>(runs: &[R], figure: impl Fn(&R) -> T) -> Option<T> {
    let mut values: Vec<T> = runs.iter().map(figure).collect();
    values.sort();
    values.into_iter().nth(runs.len() / 2)
}

const ARRIVAL: Duration = Duration::from_secs(2);
const PATH: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::super::fault;
    use super::*;

    fn outcome(wrongful: usize, millis: u64) -> Outcome {
        let time = Duration::from_millis(millis);
        Outcome {
            wrongful,
            apart: time,
            name: Some(Wait::Seen(time)),
            ..Outcome::default()
        }
    }

    fn compare(name: &str, agents: Outcome, plain: Outcome) -> [Verdict; 3] {
        let it = Comparison::of(fault(name).unwrap(), &[agents], &[plain]).unwrap();
        [it.wrongful(), it.apart(), it.name()]
    }

    #[test]
    fn each_figure_has_its_own_median() {
        let mut runs = [outcome(9, 100), outcome(1, 200), outcome(5, 900)];
        runs[0].merged = Some(true);
        runs[0].whole = Some(Duration::ZERO);
        let expected = Outcome {
            merged: Some(true),
            ..outcome(5, 200)
        };
        assert_eq!(medians(&runs), Some(expected));
        assert_eq!(medians(&[]), None);
    }

    #[test]
    fn times_have_a_margin_and_nodedowns_have_none() {
        use Verdict::{BeyondMargin, NoWorse, WithinMargin};
        let plain = outcome(2, 100);
        assert_eq!(compare("arrival", outcome(2, 140), plain), [NoWorse; 3]);
        assert_eq!(
            compare("arrival", outcome(0, 2100), plain),
            [NoWorse, WithinMargin, WithinMargin]
        );
        assert_eq!(
            compare("arrival", outcome(3, 2200), plain),
            [BeyondMargin; 3]
        );
        assert_eq!(
            compare("arrival-without-agent", outcome(0, 7100), plain)[1],
            WithinMargin
        );
        let three_starts = Outcome {
            starts: 3,
            ..outcome(0, 6100)
        };
        assert_eq!(
            compare("arrival", three_starts, plain),
            [NoWorse, WithinMargin, BeyondMargin]
        );
    }

    #[test]
    fn name_that_only_plain_dialling_sees_is_beyond_the_margin() {
        let never = Outcome {
            name: Some(Wait::Never(Duration::ZERO)),
            ..Outcome::default()
        };
        assert_eq!(
            compare("arrival", never, outcome(0, 100))[2],
            Verdict::BeyondMargin
        );
        assert_eq!(
            compare("arrival", outcome(0, 9000), never)[2],
            Verdict::NoWorse
        );
    }
}
