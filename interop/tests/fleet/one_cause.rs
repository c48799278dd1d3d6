//! During each lasting fault of the laboratory, `status` and `doctor` begin with the same cause on
//! every host, with and without EPMD.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::reliability::{Mesh, Transport};
use trunkline_interop::wait;

use crate::trials::{finish, trial};

/// The sections of `status` whose lines have a cause and its fix.
const PROBLEMS: [&str; 3] = ["topologies", "not connected", "can't connect to each other"];

/// A cause may change between the two commands, and an agent needs some dials to find it.
const AGREEMENT: Duration = Duration::from_secs(40);

macro_rules! faults {
    ($($test:ident: $fault:literal on $hosts:expr,)*) => {$(
        mod $test {
            use super::*;

            #[test]
            #[ignore = "a slow fault: cargo xtask test --all repeats"]
            fn with_epmd() {
                causes_agree($fault, Transport::Tcp, &$hosts);
            }

            #[test]
            #[ignore = "a slow fault: cargo xtask test --all repeats"]
            fn without_epmd() {
                causes_agree($fault, Transport::NoEpmd, &$hosts);
            }
        }
    )*};
}

faults! {
    broken_path: "broken-path" on [1, 2, 3],
    one_way_loss: "one-way-loss" on [1, 2, 3],
    halves: "halves" on [1, 4],
    reaches_one_other: "reaches-one-other" on [1, 2, 5],
    killed_node: "killed-node" on [1],
    frozen_host: "frozen-host" on [1],
    cookie_of_one_pair: "cookie-of-one-pair" on [1, 2, 5],
}

fn causes_agree(fault: &str, transport: Transport, hosts: &[u8]) {
    let mut trial = trial(fault);
    trial.setup.nodes = trial.setup.nodes.min(5);
    trial.setup.transport = transport;
    trial.fault.lasts = Duration::ZERO;

    let (_, differences) = finish(&trial, |mesh| {
        let mut differences = Vec::new();
        for host in hosts {
            let mut last = String::new();
            let agreed = wait::within(AGREEMENT, || {
                last = difference(mesh, *host).unwrap()?;
                last.is_empty().then_some(())
            });
            if agreed.is_none() {
                differences.push(format!("host {host}: {last}\n{}", mesh.status(*host)?));
            }
        }
        Ok(differences)
    });
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

/// What `doctor` begins with, or an empty text if that has the cause or the fix of the first
/// problem in `status`. `None` while `status` has no problem with a fix.
fn difference(mesh: &Mesh, host: u8) -> Result<Option<String>> {
    let status = mesh.status(host)?;
    let is_heading = |line: &str| PROBLEMS.contains(&line.trim_end_matches(':'));
    let mut problems = status.lines().skip_while(|line| !is_heading(line));
    let Some((what, rest)) = problems.find_map(|line| line.split_once(" · ")) else {
        return Ok(None);
    };
    // The peer and the code come first.
    let cause = what.split_once(": ").map_or(what, |(_, cause)| cause);
    let fix = rest.split(" · ").next().unwrap_or(rest);

    let finding = mesh.first_finding(host)?;
    Ok(Some(
        match finding.contains(cause) || finding.contains(fix) {
            true => String::new(),
            false => format!("doctor begins with {finding:?}"),
        },
    ))
}
