//! A day: one cluster with the real package, a library or Rust services lives through a seeded sequence of ordinary
//! events, and each [`Surprise`] is counted.
//!
//! | file | what it does |
//! |---|---|
//! | `script` | makes the steps from the seed |
//! | `source` | says which events a source has, and how long a drop may take under it |
//! | `cluster` | carries them out |
//! | `surprises` | judges the records, and lists the warnings that an event justifies |
//! | `lasting` | names what only a restart ends |
//! | `table` | writes the counts into `interop/RESULTS.md` |
//! | `comparison` | measures a deploy and a deleted host under each source |

mod cluster;
pub mod comparison;
mod lasting;
mod script;
mod source;
mod surprises;
mod table;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fmt, fs, thread};

use anyhow::{Result, ensure};

use self::cluster::Cluster;
use self::lasting::split_or_duplicate;
pub use self::script::Event;
use self::script::{Action, Cue, Step};
pub use self::surprises::Surprise;
use self::surprises::Timeline;
pub use self::table::{row, write_row};
use super::machine::VISITOR;
use super::mesh::now;
use super::{Player, Source};
use crate::workspace;

/// The cluster must have settled this long after a step.
const SETTLES: Duration = Duration::from_secs(20);

/// The same where times aren't judged.
const PATIENCE: Duration = Duration::from_secs(120);

/// The name of Rust services among the players.
pub const RUST: &str = "rust";

/// Where the hosts are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Network {
    /// All are near each other.
    Lan,
    /// Three regions with round trips of 70, 180 and 250 ms. The name server is near all of them.
    Regions,
}

impl Network {
    /// Both networks.
    pub const ALL: [Self; 2] = [Self::Lan, Self::Regions];

    /// Its name on the command line and on the page.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Lan => "lan",
            Self::Regions => "regions",
        }
    }
}

/// One run.
#[derive(Clone, Debug)]
pub struct Day {
    /// The same seed gives the same events.
    pub seed: u64,
    /// How many events.
    pub events: usize,
    /// Each step has exactly these events. Without any they are drawn.
    pub only: &'static [Event],
    /// Where the nodes find each other.
    pub source: Source,
    /// Where the hosts are.
    pub network: Network,
    /// What connects the nodes.
    pub player: Player,
    /// The members are [Rust services](super::service), which this program runs.
    pub service: Option<PathBuf>,
    /// The folder with the checkouts of the libraries.
    pub libraries: Option<PathBuf>,
    /// Without it a boot and a step take as long as they need. The time without a singleton is not
    /// judged, and of the warnings only those of lost links: the others may be about a busy machine.
    pub judges_times: bool,
}

/// What a day has found.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The events that were played.
    pub events: usize,
    /// The package's warnings, the justified ones included.
    pub warnings: usize,
    /// Each kind counts once in a step.
    pub surprises: Vec<Surprise>,
    /// What must never happen: duplicate singletons and missing links that outlast a step by 30 s.
    pub lasting: Vec<String>,
}

impl Tally {
    /// The verdict of the nightly run.
    ///
    /// # Errors
    /// When a fault has lasted, or there were more surprises than `ceiling`.
    pub fn judge(&self, ceiling: usize) -> Result<()> {
        ensure!(self.lasting.is_empty(), "{}", self.lasting.join("\n"));
        let found = &self.surprises;
        ensure!(
            found.len() <= ceiling,
            "more than {ceiling} surprises: {found:?}"
        );
        Ok(())
    }
}

impl Day {
    /// A day of the package under DNS.
    pub const fn new(seed: u64, events: usize, network: Network) -> Self {
        Self {
            seed,
            events,
            only: &[],
            source: Source::Dns,
            network,
            player: Player::Agents,
            service: None,
            libraries: None,
            judges_times: true,
        }
    }

    /// Runs it, and prints each step. One with a surprise also prints its timeline, and leaves
    /// the logs in `target/reliability`.
    ///
    /// # Errors
    /// When the laboratory fails, or has too few addresses.
    ///
    /// # Panics
    /// When the events of [`Day::only`] don't fit the cluster.
    pub fn run(&self) -> Result<Tally> {
        let steps = script::steps(self);
        let mut cues = steps.iter().flat_map(|step| &step.cues);
        ensure!(
            cues.all(|cue| cue.host < VISITOR),
            "{} events need too many addresses: take fewer events and more seeds",
            self.events
        );

        let mut cluster = Cluster::start(self)?;
        settle(&cluster, PATIENCE)?;
        cluster.take_warnings();

        let mut tally = Tally::default();
        for (number, step) in (1..).zip(&steps) {
            let found = self.play(&mut cluster, number, step, &mut tally)?;
            if found.contains(&Surprise::Unsettled) {
                let lasting = recover(&mut cluster)?;
                tally
                    .lasting
                    .extend(lasting.map(|it| format!("{self}, step {number}: {it}")));
            }
            tally.events += step.events.len();
            tally.surprises.extend(found);
            cluster.mesh.remove_dead_hosts();
        }
        Ok(tally)
    }

    fn has(&self, event: Event) -> bool {
        self.source.has(event) && (event != Event::Block || self.service.is_some())
    }

    /// Until when a slow source may keep the cluster from settling.
    fn deadline(&self, actions: &[(u64, Cue)]) -> u64 {
        let ends = actions.iter().filter_map(|(at, cue)| match cue.action {
            Action::EndOutage => Some(at + self.source.backoff()),
            action => Some(at + self.source.drop_limit(action, self.network)?),
        });
        ends.max().unwrap_or_default()
    }

    fn play(
        &self,
        cluster: &mut Cluster,
        number: usize,
        step: &Step,
        tally: &mut Tally,
    ) -> Result<BTreeSet<Surprise>> {
        let begun = now();
        let actions = cluster.play(step)?;
        let settled = if self.judges_times {
            thread::sleep(SETTLES);
            let deadline = self.deadline(&actions);
            loop {
                let is_last = now() >= deadline;
                let checked = cluster.check(number);
                if checked.is_ok() || is_last {
                    break checked;
                }
                thread::sleep(Duration::from_secs(3));
            }
        } else {
            settle(cluster, PATIENCE)
        };

        let warnings = cluster.take_warnings();
        tally.warnings += warnings.len();
        let timeline = Timeline {
            step,
            source: self.source,
            network: self.network,
            dials_early: self.source.dials_early(self.player),
            opens_port_late: self.source == Source::Api && self.service.is_none(),
            actions: &actions,
            events: &cluster.mesh.events(),
            window: begun..now(),
            crashed: &cluster.crashed,
            breaks: &cluster.mesh.breaks,
            warnings: &warnings,
        };
        let mut found = timeline.surprises();
        found.extend(
            settled
                .err()
                .map(|why| (Surprise::Unsettled, format!("{why:#}"))),
        );
        found.retain(|(kind, facts)| match kind {
            Surprise::NoSingleton | Surprise::Stall => self.judges_times,
            Surprise::Warning => self.judges_times || facts.contains("connection lost"),
            _ => true,
        });

        self.print(cluster, number, &timeline, &found)?;
        Ok(found.into_iter().map(|(kind, _)| kind).collect())
    }

    fn print(
        &self,
        cluster: &Cluster,
        number: usize,
        timeline: &Timeline<'_>,
        found: &[(Surprise, String)],
    ) -> Result<()> {
        let mut lines = vec![format!("{self}, step {number}: {:?}", timeline.step.events)];
        if !found.is_empty() {
            let folder = workspace::target().join(format!("reliability/{self}-step-{number}"));
            lines.extend(
                found
                    .iter()
                    .map(|(kind, facts)| format!("  {kind:?}: {facts}")),
            );
            cluster.mesh.keep_logs(&folder)?;
            lines.extend(lines_of(timeline));
            fs::write(folder.join("timeline"), lines.join("\n") + "\n")?;
            lines.push(format!("  see {}", folder.display()));
        }
        println!("{}", lines.join("\n"));
        Ok(())
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "day-{}-{}-{}-seed-{}",
            self.source.name(),
            self.network.name(),
            self.service
                .as_ref()
                .map_or_else(|| self.player.name(), |_| RUST),
            self.seed
        )
    }
}

/// Each step begins with a healthy cluster. Returns the fault that only a restart has ended.
fn recover(cluster: &mut Cluster) -> Result<Option<String>> {
    if settle(cluster, SETTLES / 2).is_ok() {
        cluster.take_warnings();
        return Ok(None);
    }
    let hosts = BTreeSet::from_iter(cluster.mesh.living());
    let lasting = split_or_duplicate(&cluster.mesh.events(), &hosts);
    restart(cluster)?;
    Ok(lasting)
}

fn restart(cluster: &mut Cluster) -> Result<()> {
    cluster.start_over()?;
    settle(cluster, PATIENCE)?;
    cluster.take_warnings();
    Ok(())
}

fn settle(cluster: &Cluster, limit: Duration) -> Result<()> {
    let deadline = Instant::now() + limit;
    loop {
        // A warning waits a second for a late notice, and so does the restart of an agent.
        thread::sleep(Duration::from_secs(3));
        let checked = cluster.check(0);
        if checked.is_ok() || Instant::now() > deadline {
            return checked;
        }
    }
}

fn lines_of(timeline: &Timeline<'_>) -> Vec<String> {
    let actions = timeline.actions.iter();
    let actions = actions.map(|(at, cue)| (*at, format!("{} <- {:?}", cue.host, cue.action)));
    let events = timeline
        .events
        .iter()
        .filter(|it| timeline.window.contains(&it.at));
    let events = events.map(|it| (it.at, format!("{} {:?}", it.on, it.kind)));
    let mut all = Vec::from_iter(actions.chain(events));
    all.sort_by_key(|(at, _)| *at);

    let lines = all.into_iter().map(|(at, what)| {
        let time = chrono::DateTime::from_timestamp_millis(at.cast_signed()).unwrap_or_default();
        format!("  {} {what}", time.time())
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_fails_above_its_ceiling_and_on_any_lasting_fault() {
        let mut tally = Tally {
            surprises: vec![Surprise::Warning, Surprise::Unsettled],
            ..Tally::default()
        };
        assert!(tally.judge(2).is_ok() && tally.judge(1).is_err());
        tally.lasting.push("singletons run on {1, 2}".to_owned());
        assert!(tally.judge(2).is_err());
    }
}
