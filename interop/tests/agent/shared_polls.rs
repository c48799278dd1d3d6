//! Agents beside real nodes share one agent's polls of the API.

use std::net::IpAddr;
use std::time::{Duration, Instant, SystemTime};

use trunkline_interop::fleet::{Fleet, Naming, Settings};
use trunkline_interop::wait::{self, Took};

/// The default of `polling_interval`.
const INTERVAL: Duration = Duration::from_secs(5);

/// As many as two cores carry.
const MEMBERS: u8 = 8;

#[test]
fn one_agent_asks_and_the_next_takes_over() {
    let _took = Took::new("one agent asks and the next takes over");
    let mut fleet = Fleet::new(Settings {
        ..Settings::default()
    })
    .unwrap();
    for n in 1..=MEMBERS {
        fleet.create(n, Naming::Trunkline).unwrap();
    }
    // The first agent can end while its node stays.
    fleet.boot_alone(1).unwrap();
    let first = fleet.agent(1).unwrap();
    let others: Vec<u8> = (2..=MEMBERS).collect();
    fleet.boot_all(&others).unwrap();
    let all: Vec<u8> = (1..=MEMBERS).collect();
    fleet.until_whole(&all);

    let settled = || only(&fleet, 1, 3).then_some(());
    wait::until("the first agent asks alone", INTERVAL * 10, settled);
    // One agent polls every 4.5 to 5 s: seven requests take six such waits.
    let (before, begun) = (fleet.api.count(), Instant::now());
    let more = || (fleet.api.count() >= before + 7).then_some(());
    wait::until("seven requests", INTERVAL * 14, more);
    let one = INTERVAL * 6 * 9 / 10;
    assert!(begun.elapsed() * 11 / 10 >= one, "{:?}", begun.elapsed());
    assert!(only(&fleet, 1, 7), "{:#?}", fleet.api.requests());

    // Its entry stays in the node, and ages.
    drop(first);
    takes_over(&fleet, 1, 2);

    // An invalid entry is treated as missing.
    let garbage = ":application.set_env(:trunkline, :agent, {1, :garbage})";
    fleet.member(1).release.eval(garbage).unwrap();
    fleet.member_mut(2).destroy().unwrap();
    takes_over(&fleet, 2, 3);
    assert_eq!(fleet.api.violations(), [""; 0]);
}

/// Whether the last `count` requests came from this member.
fn only(fleet: &Fleet, n: u8, count: usize) -> bool {
    let requests = fleet.api.requests();
    let last = &requests[requests.len().saturating_sub(count)..];
    let host: IpAddr = fleet.member(n).host.private().into();
    last.len() == count && last.iter().all(|request| request.from == host)
}

/// The agent of member `gone` has just ended, and that of member `next` soon asks alone.
fn takes_over(fleet: &Fleet, gone: u8, next: u8) {
    let alone = || only(fleet, next, 3).then_some(());
    if wait::within(INTERVAL * 20, alone).is_none() {
        panic!("member {next} does not ask alone: {:#?}", polls(fleet));
    }
    let requests = fleet.api.requests();
    let host: IpAddr = fleet.member(gone).host.private().into();
    let last = requests.iter().rposition(|request| request.from == host);
    let pair = &requests[last.unwrap()..][..2];
    let gap = pair[1].at.duration_since(pair[0].at).unwrap();
    println!("{} asks {gap:?} after member {gone} did", pair[1].from);
}

/// Each request: seconds since the first one, and the host that asked.
fn polls(fleet: &Fleet) -> Vec<String> {
    let requests = fleet.api.requests();
    let since = |at: SystemTime| at.duration_since(requests[0].at).unwrap_or_default();
    let polls = requests
        .iter()
        .map(|it| (since(it.at).as_secs_f32(), it.from));
    polls.map(|(at, from)| format!("{at:.1} {from}")).collect()
}
