//! No fault of the API costs a link, and each change is logged once.

use std::net::Ipv4Addr;
use std::time::Duration;

use trunkline_interop::digitalocean::{Droplet, Status, Trouble};
use trunkline_interop::fleet::{Fleet, PATIENCE, Settings};
use trunkline_interop::in_worlds;
use trunkline_interop::release::Event;
use trunkline_interop::wait;

in_worlds!(api_troubles: connect_all, every_edge_ours);

/// Longer than this fleet's `removal_misses` and `removal_grace` together.
const WHILE: Duration = Duration::from_secs(4);

fn api_troubles(connect_all: bool) {
    let mut fleet = Fleet::new(Settings {
        connect_all,
        polling: Some("500ms"),
        engine: "removal_grace = \"1s\"",
        ..Settings::default()
    })
    .unwrap();
    // Enough Droplets to push the members onto the second page.
    let off = |n: u64| Droplet {
        status: Status::Off,
        ..Droplet::at(1_000 + n, &format!("off-{n}"), Ipv4Addr::new(10, 20, 1, 1))
    };
    fleet.api.set((0..200).map(off).collect());
    fleet.up(5).unwrap();
    fleet.recorded("all five up", |n| {
        (1..=5)
            .filter(|other| *other != n)
            .map(|other| (Event::Up, other))
            .collect()
    });

    fleet.until_settled(&[1, 2, 3, 4, 5]);
    trouble(&fleet, "500 on page 2", WHILE, "500", || {
        fleet.api.fault_on_page(2, Trouble::Status(500));
    });
    trouble(
        &fleet,
        "invalid JSON",
        WHILE,
        "the last good answer stands",
        || {
            fleet.api.fault(Trouble::InvalidJson);
        },
    );
    trouble(&fleet, "401", WHILE, "401", || {
        fleet.api.fault(Trouble::Status(401))
    });
    rate_limited(&fleet);
    trouble(&fleet, "empty list", WHILE, "lists no nodes", || {
        fleet.api.fault(Trouble::Empty);
    });
    trouble(
        &fleet,
        "hung connection",
        Duration::from_secs(15),
        "the last good answer stands",
        || {
            fleet.api.fault(Trouble::Hang);
        },
    );
    trouble(
        &fleet,
        "down for a minute",
        Duration::from_secs(60),
        "the last good answer stands",
        || {
            fleet.api.reachable(false).unwrap();
        },
    );
    fleet.recorded("all troubles", |_| Vec::new());
    assert_eq!(fleet.api.violations(), [""; 0]);
}

/// Each agent logs the fault once and loses no peer. It also logs the recovery once.
fn trouble(fleet: &Fleet, what: &str, span: Duration, line: &str, begin: impl FnOnce()) {
    let before = logs(fleet);
    begin();
    // A busy machine may be late to ask.
    let all_say = || {
        let mut now = logs(fleet).into_iter().zip(&before);
        now.all(|(log, (_, old))| log.1[old.len()..].iter().any(|said| said.contains(line)))
            .then_some(())
    };
    if wait::within(PATIENCE, all_say).is_none() {
        panic!(
            "{what}: not every agent logged {line:?}:\n{}",
            fleet.report()
        );
    }
    fleet.quiet(what, span);
    for (log, (node, old)) in logs(fleet).into_iter().zip(&before) {
        let new = &log.1[old.len()..];
        let said = new.iter().filter(|said| said.contains(line)).count();
        assert_eq!(said, 1, "{what}: {node} said {new:#?}");
        assert!(new.len() <= 2, "{what}: {node} said {new:#?}");
    }
    let before = logs(fleet);
    fleet.api.heal();
    fleet.api.reachable(true).unwrap();
    let recovered = || {
        let mut now = logs(fleet).into_iter().zip(&before);
        now.all(|(log, (_, old))| log.1[old.len()..].iter().any(|said| said.contains("again")))
            .then_some(())
    };
    if wait::within(PATIENCE, recovered).is_none() {
        panic!(
            "after {what} not every agent recovered:\n{}",
            fleet.report()
        );
    }
    fleet.quiet(what, Duration::from_secs(1));
    for (log, (node, old)) in logs(fleet).into_iter().zip(&before) {
        let new = &log.1[old.len()..];
        assert!(new.len() <= 2, "after {what} {node} said {new:#?}");
    }
}

/// `Retry-After` is obeyed. The agent that asked logs the limit once. The others use its last
/// answer and log nothing.
fn rate_limited(fleet: &Fleet) {
    let wait = Duration::from_secs(3);
    let before = fleet.api.count();
    let old = logs(fleet);
    fleet.api.fault(Trouble::RateLimited(wait));
    let refused = |from: Ipv4Addr| {
        let requests = fleet.api.requests().split_off(before);
        let mine = requests.into_iter().filter(move |it| it.from == from);
        mine.filter(|it| it.status == Some(429)).collect::<Vec<_>>()
    };
    let hosts = || fleet.members().iter().map(|it| it.host.private());
    wait::until("a 429", PATIENCE, || {
        hosts().any(|host| !refused(host).is_empty()).then_some(())
    });
    fleet.quiet("429", WHILE);
    fleet.api.heal();
    let recovered = || {
        let mut new = hosts().zip(logs(fleet).into_iter().zip(&old));
        new.all(|(host, ((_, log), (_, old)))| {
            let says = |word| log[old.len()..].iter().any(|said| said.contains(word));
            // The API logs a refusal before the agent does.
            refused(host).is_empty() || (says("429") && says("again"))
        })
        .then_some(())
    };
    wait::until("each agent has an answer again", PATIENCE, recovered);
    for (host, ((node, log), (_, old))) in hosts().zip(logs(fleet).into_iter().zip(&old)) {
        let refused = refused(host);
        let new = &log[old.len()..];
        let said = new.iter().filter(|said| said.contains("429")).count();
        assert_eq!(
            said,
            usize::from(!refused.is_empty()),
            "{node} said {new:#?}"
        );
        for pair in refused.windows(2) {
            let gap = pair[1].at.duration_since(pair[0].at).unwrap();
            assert!(gap >= wait, "{node} asked again after {gap:?}");
        }
    }
}

fn logs(fleet: &Fleet) -> Vec<(String, Vec<String>)> {
    let logs = fleet.members().iter();
    logs.map(|member| (member.node.clone(), member.agent_log()))
        .collect()
}
