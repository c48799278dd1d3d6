//! Plays one case, and measures its outcome.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use rustix::process::Signal;
use trunkline_interop::netns::Host;
use trunkline_interop::turn::Turn;
use trunkline_interop::wait;

use crate::case::{Answer, Block, Case, Peer};
use crate::outcome::Outcome;
use crate::site::{Node, Site, State};

/// From the first peer's start to the boot: half of a polling interval. Peers learn of the node at
/// their next poll, so a boot at another time would race with that.
const PHASE: Duration = Duration::from_millis(2500);

const FREEZE: Duration = Duration::from_secs(6);

/// A case ends this long after the node has reached its child,
const LIMIT: Duration = Duration::from_secs(22);

/// or when its faults are over, and all has been well for this long.
const CALM: Duration = Duration::from_secs(4);

const LEVELS: [&str; 5] = [
    "[warning] ",
    "[error] ",
    "[critical] ",
    "[alert] ",
    "[emergency] ",
];

const SAMPLE: Duration = Duration::from_millis(100);
const PATIENCE: Duration = Duration::from_secs(60);

/// Something to do this long after the boot has begun.
type Step = (Duration, Box<dyn FnOnce(&mut Site<'_>) -> Result<()>>);

/// A node has ended before the boot under test. That is an outcome too.
#[derive(Debug, thiserror::Error)]
#[error("a node has ended")]
struct Exited;

/// `own` and `peers` are built releases. The nodes' logs are written to `log`.
pub(crate) fn play(case: &Case, own: &Path, peers: &Path, log: &Path) -> Result<Outcome> {
    let turn = Turn::of(1)?;
    let mut site = Site::new(case)?;
    let started = start_vms(case, &mut site, own, peers);
    drop(turn);

    let outcome = started
        .and_then(|()| boot_peers(case, &mut site))
        .and_then(|()| {
            let earlier = Vec::from_iter(site.nodes.iter().map(|node| node.log().len()));
            let steps = begin(case, &mut site)?;
            let outcome = watch(case, &mut site, steps)?;
            let warnings = warnings(&site.nodes, &earlier);
            Ok(Outcome {
                warnings,
                ..outcome
            })
        });
    let titled = |node: &Node| format!("--- {}\n{}", node.address, node.log());
    fs::write(log, String::from_iter(site.nodes.iter().map(titled)))?;
    match outcome {
        Err(error) if error.is::<Exited>() => Ok(Outcome {
            exits: true,
            ..Outcome::default()
        }),
        outcome => outcome,
    }
}

/// A host refuses connections until its application starts, as if no VM ran there.
fn start_vms(case: &Case, site: &mut Site<'_>, own: &Path, peers: &Path) -> Result<()> {
    site.list(|index| index > 0 && boots_first(case.peers[index - 1]))?;
    for index in 0..site.nodes.len() {
        let refuse = "iifname != lo tcp flags == syn reject with tcp reset";
        site.nodes[index].host.firewall(&[refuse])?;
        match index.checked_sub(1).map(|peer| case.peers[peer]) {
            Some(Peer::Off | Peer::Stopped) => continue,
            Some(_) => site.start(index, peers)?,
            None => site.start(index, own)?,
        }
        until(&mut site.nodes[index], |_| true)?;
    }
    Ok(())
}

fn boot_peers(case: &Case, site: &mut Site<'_>) -> Result<()> {
    let began = Instant::now();
    let peers = site.nodes[1..].iter_mut().zip(case.peers);
    for (earlier, (node, _)) in peers.filter(|(_, peer)| boots_first(**peer)).enumerate() {
        node.host.open_firewall()?;
        node.go()?;
        until(node, |state| {
            state.boot_ms.is_some() && state.links == earlier
        })?;
    }
    sleep(PHASE.saturating_sub(began.elapsed()));
    Ok(())
}

/// Begins the faults and the boot. Returns the later steps.
fn begin(case: &Case, site: &mut Site<'_>) -> Result<Vec<Step>> {
    let mut steps: Vec<Step> = Vec::new();
    let mut starting = vec![0];
    let mut open = Vec::new();
    for (index, peer) in (1..).zip(case.peers) {
        let host = site.nodes[index].host.clone();
        if !matches!(peer, Peer::Runs | Peer::Frozen | Peer::Stops) {
            host.open_firewall()?;
        }
        open.extend((*peer != Peer::Off).then(|| host.clone()));
        match peer {
            Peer::Runs | Peer::Stopped => {}
            Peer::Off => block(&host, "", "drop")?,
            Peer::Boots => starting.push(index),
            Peer::LosesPower => {
                host.pull_the_plug()?;
                site.nodes[index].process = None;
            }
            Peer::Frozen => {
                host.stand_still(true);
                steps.push(at(FREEZE, move |_| {
                    host.stand_still(false);
                    Ok(())
                }));
            }
            Peer::Stops => steps.push(at(case.above * 2 / 3, move |site| {
                let process = site.nodes[index].process.as_ref();
                process.context("no VM runs there")?.signal(Signal::TERM);
                Ok(())
            })),
        }
    }

    site.nodes[0].host.open_firewall()?;
    if let Some(fault) = case.block {
        steps.push(delay_network(site, fault, open)?);
    }

    match case.answer {
        Answer::Complete => site.list(|_| true)?,
        Answer::LacksNode => site.list(|index| index > 0)?,
        Answer::OnlyNode => site.list(|index| index == 0)?,
        Answer::Fails(time) => {
            site.fail()?;
            steps.push(at(time, |site| site.list(|_| true)));
        }
    }
    starting
        .iter()
        .try_for_each(|index| site.nodes[*index].go())?;
    Ok(steps)
}

/// Blocks the packets between the node and the hosts in `others`. Returns the step that ends the block.
fn delay_network(site: &Site<'_>, fault: Block, mut others: Vec<Host>) -> Result<Step> {
    let Node { host, address, .. } = &site.nodes[0];
    let family = if address.is_ipv4() { "ip" } else { "ip6" };
    if fault.hits_source {
        others.push(site.server_host.clone());
        block(host, "", fault.verdict)?;
    } else {
        let peers = site.nodes[1..].iter().map(|peer| peer.address.to_string());
        let peers = Vec::from_iter(peers).join(", ");
        if !peers.is_empty() {
            block(
                host,
                &format!("{family} saddr {{ {peers} }}"),
                fault.verdict,
            )?;
        }
    }
    // A verdict on the node's own output would be an error of its system call.
    for other in &others {
        block(other, &format!("{family} saddr {address}"), fault.verdict)?;
    }

    others.push(host.clone());
    Ok(at(Duration::from_secs(fault.seconds), move |_| {
        others.iter().try_for_each(Host::open_firewall)
    }))
}

fn watch(case: &Case, site: &mut Site<'_>, mut steps: Vec<Step>) -> Result<Outcome> {
    let (began, limit, peers) = (Instant::now(), case.above + LIMIT, case.lasting_peers());
    let (mut now, mut last_trouble) = (Duration::ZERO, Duration::ZERO);
    let mut outcome = Outcome::default();
    while now < limit && now < last_trouble + CALM && !outcome.exits {
        for (_, step) in steps.extract_if(.., |(due, _)| *due <= now) {
            step(site)?;
        }
        sleep(SAMPLE);
        let passed = began.elapsed() - now;
        now += passed;

        let mut states = Vec::new();
        for (index, node) in site.nodes.iter_mut().enumerate() {
            match node.process.as_mut().map(|process| process.ended()) {
                Some(None) => states.extend(node.state()),
                Some(Some(status)) => {
                    let was_stopped = index > 0 && case.peers[index - 1] == Peer::Stops;
                    outcome.exits |= !(was_stopped && status.success());
                }
                None => {}
            }
        }
        let copies: usize = states.iter().map(|state| state.copies).sum();
        outcome.copies = outcome.copies.max(copies);
        match copies {
            0 if case.has_singleton() => outcome.no_copy += passed,
            0 | 1 => {}
            _ => outcome.two_copies += passed,
        }
        let databases = BTreeSet::from_iter(states.iter().filter_map(|state| state.database));
        outcome.second_database |= databases.len() > 1;

        let own = site.nodes[0].state().context("the node has no state")?;
        let boot = own.boot_ms.map(|ms| Duration::from_millis(ms.into()));
        outcome.boot = boot.unwrap_or(limit);
        outcome.missing_at_child = peers.saturating_sub(own.links_at_child.unwrap_or(0));
        outcome.missing_at_end = peers.saturating_sub(own.links);

        let is_up = |state: &State| state.boot_ms.is_some() && state.links == peers;
        let is_well = states.iter().all(is_up) && copies == usize::from(case.has_singleton());
        if !is_well || !steps.is_empty() {
            last_trouble = now;
        }
    }
    Ok(outcome)
}

/// The warnings and errors after the byte `earlier` of each log.
fn warnings(nodes: &[Node], earlier: &[usize]) -> Vec<String> {
    let mut lines = BTreeSet::new();
    for (node, earlier) in nodes.iter().zip(earlier) {
        for line in node.log().get(*earlier..).unwrap_or_default().lines() {
            let found = LEVELS.iter().find_map(|level| line.split_once(level));
            lines.extend(found.map(|(_, text)| text.to_owned()));
        }
    }
    Vec::from_iter(lines)
}

fn boots_first(peer: Peer) -> bool {
    !matches!(peer, Peer::Off | Peer::Stopped | Peer::Boots)
}

/// Neighbour discovery goes on, as it does behind a cloud's firewall.
fn block(host: &Host, from: &str, verdict: &str) -> Result<()> {
    host.firewall(&[&format!(
        "iifname != lo {from} meta l4proto {{ tcp, udp }} {verdict}"
    )])
}

fn at(time: Duration, step: impl FnOnce(&mut Site<'_>) -> Result<()> + 'static) -> Step {
    (time, Box::new(step))
}

fn until(node: &mut Node, holds: impl Fn(&State) -> bool) -> Result<()> {
    let found = wait::within(PATIENCE, || match node.process.as_mut()?.ended() {
        Some(_) => Some(Err(Exited.into())),
        None => node.state().filter(&holds).map(|_| Ok(())),
    });
    found.with_context(|| {
        format!(
            "the node on {} did not come up before the boot",
            node.address
        )
    })?
}
