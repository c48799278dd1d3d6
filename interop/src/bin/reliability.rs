//! Runs the faults of the reliability laboratory and writes what they cost into `docs/reliability.md`. `cargo xtask reliability` calls it.

use std::fs;
use std::num::NonZeroUsize;
use std::path::{self, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

use anyhow::{Context, Result, ensure};
use trunkline_interop::otp::Release;
use trunkline_interop::reliability::{
    Comparison, Fault, Outcome, Player, Table, Trial, all_faults, fault, row, write_row,
};
use trunkline_interop::workspace;

const USAGE: &str = "\
usage: cargo xtask reliability [jobs=N] [table=NAME] [--try [SETTING…]] [FAULT…]
  Runs these faults, or all, with agents and with plain dialling. TRUNKLINE_BINARY names another agent.
  jobs=…    how many trials run side by side, 8 without it; cold starts run last, one at a time
  table=…   only the faults of this table: joins, outages, fleet, partial-mesh (connect_all false) or cold-starts
  --try     prints the figures and writes nothing. It allows these settings:
  player=…  only agents, plain, or direct (agents with joins = direct)
  runs=…    how many runs give the medians; without it 3 for joins and 1 for the others
  otp=…     25, 27 or 29; 25 without it
  nodes=…   how many hosts, for the faults of fleet, partial-mesh and cold-starts
  tick=…    their net_ticktime
  tls=true  distribution over TLS on all nodes; not for rust-member
  other=…   the path of another agent, for the hosts with even numbers";

/// Trials mostly wait, so two cores carry this many.
const JOBS: usize = 8;

fn main() -> ExitCode {
    let Some(wanted) = Wanted::parse(std::env::args().skip(1)) else {
        eprintln!("{USAGE}\nfaults:");
        for fault in all_faults() {
            eprintln!("  {:30} {}", fault.name, fault.what);
        }
        return ExitCode::from(2);
    };
    match wanted.run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("reliability: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// What the command line asks for.
#[derive(Default)]
struct Wanted {
    faults: Vec<&'static str>,
    table: Option<Table>,
    jobs: Option<NonZeroUsize>,
    only_print: bool,
    settings: Settings,
}

/// Settings that differ from those used for the page.
#[derive(Default, PartialEq)]
struct Settings {
    player: Option<Player>,
    runs: Option<NonZeroUsize>,
    release: Option<Release>,
    nodes: Option<u8>,
    tick: Option<u32>,
    tls: bool,
    other_agent: Option<PathBuf>,
}

/// One row of a table, and the outcomes that it has so far.
struct Row {
    table: Table,
    fault: &'static Fault,
    runs: usize,
    agents: Vec<Outcome>,
    direct: Vec<Outcome>,
    plain: Vec<Outcome>,
}

impl Wanted {
    fn parse(args: impl Iterator<Item = String>) -> Option<Self> {
        let mut wanted = Self::default();
        for arg in args {
            let settings = &mut wanted.settings;
            match arg.split_once('=') {
                Some(("jobs", value)) => wanted.jobs = Some(value.parse().ok()?),
                Some(("table", name)) => {
                    wanted.table = Some(Table::ALL.into_iter().find(|it| it.name() == name)?);
                }
                Some(("player", name)) => {
                    settings.player = Some(Player::ALL.into_iter().find(|it| it.name() == name)?);
                }
                Some(("runs", value)) => settings.runs = Some(value.parse().ok()?),
                Some(("otp", "25")) => settings.release = Some(Release::Otp25),
                Some(("otp", "27")) => settings.release = Some(Release::Otp27),
                Some(("otp", "29")) => settings.release = Some(Release::Otp29),
                Some(("nodes", value)) => settings.nodes = Some(value.parse().ok()?),
                Some(("tick", value)) => settings.tick = Some(value.parse().ok()?),
                Some(("tls", value)) => settings.tls = value.parse().ok()?,
                Some(("other", file)) => settings.other_agent = Some(path::absolute(file).ok()?),
                _ if arg == "--try" => wanted.only_print = true,
                _ => wanted.faults.push(fault(&arg)?.name),
            }
        }
        (wanted.only_print || wanted.settings == Settings::default()).then_some(wanted)
    }

    /// A trial that fails doesn't stop the others. Each row is written when it is complete, so that an interrupted run keeps it.
    fn run(&self) -> Result<()> {
        let mut rows = self.rows();
        ensure!(!rows.is_empty(), "this table has none of these faults");
        let trials = self.trials(&rows).into_iter();
        let (alone, together): (Vec<_>, Vec<_>) = trials.partition(|(_, it)| it.fault.cold_start);
        if !self.settings.player.is_some_and(Player::is_library) {
            // Builds the command now: a build beside running trials would spoil their times.
            workspace::trunkline();
        }
        let mut failed = Vec::new();
        let jobs = self.jobs.map_or(JOBS, usize::from);
        let mut done = |index: usize, trial: &Trial, outcome: Result<Outcome>| {
            let done = outcome.and_then(|outcome| {
                println!("{trial}: {outcome:?}");
                self.add(&mut rows[index], trial.setup.player, outcome)
            });
            if let Err(error) = done {
                eprintln!("{trial}: {error:#}");
                failed.push(trial.to_string());
            }
        };
        side_by_side(&together, jobs, &mut done);
        side_by_side(&alone, 1, &mut done);
        for comparison in rows.iter().filter_map(Row::comparison) {
            println!("{}", row(&comparison));
        }
        ensure!(
            failed.is_empty(),
            "these trials failed: {}",
            failed.join(" ")
        );
        Ok(())
    }

    fn rows(&self) -> Vec<Row> {
        let mut rows = Vec::new();
        for table in self
            .table
            .map_or_else(|| Table::ALL.to_vec(), |table| vec![table])
        {
            let mut faults = table.faults();
            faults.retain(|fault| self.faults.is_empty() || self.faults.contains(&fault.name));
            rows.extend(faults.into_iter().map(|fault| Row {
                table,
                fault,
                runs: self.settings.runs.map_or_else(|| table.runs(), usize::from),
                agents: Vec::new(),
                direct: Vec::new(),
                plain: Vec::new(),
            }));
        }
        rows
    }

    /// The trials with the index of their rows. Those of one row are far apart, so that a burst of load spoils only one of them.
    fn trials(&self, rows: &[Row]) -> Vec<(usize, Trial)> {
        let mut trials = Vec::new();
        for run in 1..=rows.iter().map(|row| row.runs).max().unwrap_or_default() {
            for player in Player::ALL {
                let plays = |row: &Row| match self.settings.player {
                    Some(only) => only == player,
                    None => row.table.players().contains(&player),
                };
                let due = rows
                    .iter()
                    .enumerate()
                    .filter(|(_, row)| run <= row.runs && plays(row));
                trials.extend(due.map(|(index, row)| (index, self.trial(row, player, run))));
            }
        }
        trials
    }

    fn trial(&self, row: &Row, player: Player, run: usize) -> Trial {
        let mut trial = Trial::new(row.fault);
        trial.run = run;
        let setup = &mut trial.setup;
        setup.player = player;
        setup.connect_all = row.table != Table::PartialMesh;
        setup.release = self.settings.release.unwrap_or(setup.release);
        setup.tick = self.settings.tick.unwrap_or(setup.tick);
        setup.tls = self.settings.tls;
        setup.other_agent.clone_from(&self.settings.other_agent);
        if !matches!(row.table, Table::Joins | Table::Outages) {
            setup.nodes = self.settings.nodes.unwrap_or(setup.nodes);
        }
        trial
    }

    fn add(&self, row: &mut Row, player: Player, outcome: Outcome) -> Result<()> {
        match player {
            Player::Agents | Player::Tested => row.agents.push(outcome),
            Player::Direct => row.direct.push(outcome),
            Player::Libcluster | Player::DnsCluster => row.plain.push(outcome),
        }
        if let Some(comparison) = row.comparison().filter(|_| !self.only_print) {
            let path = workspace::root().join("docs/reliability.md");
            let page = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
            fs::write(&path, write_row(&page, row.table, &comparison)?)?;
        }
        Ok(())
    }
}

impl Row {
    /// `None` until all players of its table have all their runs.
    fn comparison(&self) -> Option<Comparison> {
        let outcomes = self.agents.len() + self.direct.len() + self.plain.len();
        let complete = outcomes == self.runs * self.table.players().len();
        let comparison = Comparison::of(self.fault, &self.agents, &self.plain)?;
        complete.then(|| comparison.with_direct(&self.direct))
    }
}

/// Runs at most `jobs` trials at once, and calls `done` on this thread for each one that has ended.
fn side_by_side(
    trials: &[(usize, Trial)],
    jobs: usize,
    mut done: impl FnMut(usize, &Trial, Result<Outcome>),
) {
    let next = AtomicUsize::new(0);
    let (sender, ended) = mpsc::channel();
    thread::scope(|scope| {
        for sender in vec![sender; jobs] {
            let next = &next;
            scope.spawn(move || {
                while let Some((index, trial)) = trials.get(next.fetch_add(1, Ordering::Relaxed)) {
                    sender
                        .send((*index, trial, trial.run()))
                        .expect("the receiver outlives the jobs");
                }
            });
        }
        for (index, trial, outcome) in ended {
            done(index, trial, outcome);
        }
    });
}
