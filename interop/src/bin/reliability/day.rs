//! `cargo xtask reliability day`.

use std::ops::RangeInclusive;
use std::path::{self, PathBuf};
use std::{fs, thread};

use anyhow::{Context, Result};
use trunkline_interop::reliability::day::{Day, Network, RUST, Tally, row, write_row};
use trunkline_interop::reliability::{Player, Source};
use trunkline_interop::workspace;

pub(crate) const USAGE: &str = "\
usage: cargo xtask reliability day [seeds=A-B] [events=N] [source=NAME] [network=NAME] [player=NAME] [libraries=FOLDER] [--try]
  Plays ordinary events, and counts the surprises. The days of all seeds run side by side.
  seeds=…   one seed or a range; 1-5 without it
  events=…  how many events each seed has; 100 without it
  source=…  dns, droplets, kubernetes, postgres, gossip or epmd; dns without it. Only dns has all players
  network=… only lan or regions
  player=…  only agents, rust (Rust services), libcluster or dns_cluster; the last two need libraries=FOLDER
  --try     prints the counts and writes nothing";

/// What the command line asks for.
pub(crate) struct Wanted {
    seeds: RangeInclusive<u64>,
    events: usize,
    source: Source,
    networks: Vec<Network>,
    players: Vec<Player>,
    with_rust: bool,
    libraries: Option<PathBuf>,
    only_print: bool,
}

impl Wanted {
    pub(crate) fn parse(args: impl Iterator<Item = String>) -> Option<Self> {
        let mut wanted = Self {
            seeds: 1..=5,
            events: 100,
            source: Source::Dns,
            networks: Network::ALL.into(),
            players: vec![Player::Agents, Player::Libcluster, Player::DnsCluster],
            with_rust: true,
            libraries: None,
            only_print: false,
        };
        for arg in args {
            match arg.split_once('=') {
                Some(("seeds", value)) => {
                    let (first, last) = value.split_once('-').unwrap_or((value, value));
                    wanted.seeds = first.parse().ok()?..=last.parse().ok()?;
                }
                Some(("events", value)) => wanted.events = value.parse().ok()?,
                Some(("source", name)) => {
                    wanted.source = Source::OF_DAYS.into_iter().find(|it| it.name() == name)?
                }
                Some(("network", name)) => wanted.networks.retain(|it| it.name() == name),
                Some(("player", name)) => {
                    wanted.players.retain(|it| it.name() == name);
                    wanted.with_rust = name == RUST;
                }
                Some(("libraries", folder)) => {
                    wanted.libraries = Some(path::absolute(folder).ok()?)
                }
                _ if arg == "--try" => wanted.only_print = true,
                _ => return None,
            }
        }

        wanted
            .players
            .retain(|it| !it.is_library() || wanted.libraries.is_some());
        let source = wanted.source;
        wanted.with_rust &= matches!(source, Source::Dns | Source::Api);
        wanted.players.retain(|it| match it {
            Player::DnsCluster => source == Source::Dns,
            Player::Libcluster => source.is_in_libcluster(),
            _ => true,
        });
        let has_player = wanted.with_rust || !wanted.players.is_empty();
        let is_empty = wanted.seeds.is_empty() || wanted.networks.is_empty() || !has_player;
        (!is_empty).then_some(wanted)
    }

    pub(crate) fn run(&self) -> Result<()> {
        // Builds the command now: a build beside running days would spoil their times.
        workspace::trunkline();
        let seeds = format!("{}-{}", self.seeds.start(), self.seeds.end());
        let page = workspace::root().join(crate::RESULTS);

        let mut members = Vec::from_iter(self.players.iter().map(|player| (*player, None)));
        if self.with_rust {
            members.push((Player::Agents, Some(std::env::current_exe()?)));
        }
        for &network in &self.networks {
            for (player, service) in members.clone() {
                let day = Day {
                    source: self.source,
                    player,
                    service,
                    libraries: self.libraries.clone(),
                    ..Day::new(0, self.events, network)
                };
                let row = row(&day, &seeds, &self.days(&day)?);
                println!("{row}");
                if !self.only_print {
                    fs::write(&page, write_row(&fs::read_to_string(&page)?, &row)?)?;
                }
            }
        }
        Ok(())
    }

    /// Plays `day` with each seed.
    fn days(&self, day: &Day) -> Result<Vec<Tally>> {
        thread::scope(|scope| {
            let days = Vec::from_iter(self.seeds.clone().map(|seed| {
                let day = Day {
                    seed,
                    ..day.clone()
                };
                scope.spawn(move || {
                    let tally = day.run().with_context(|| day.to_string());
                    tally.inspect_err(|error| eprintln!("{error:#}"))
                })
            }));
            days.into_iter()
                .map(|day| day.join().expect("a day does not panic"))
                .collect()
        })
    }
}
