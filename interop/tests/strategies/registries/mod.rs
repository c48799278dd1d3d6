//! Strategies with a registry, each against the real server. Nodes find each other. A node that
//! stops is removed at once, and a killed one when its lease ends. No node is dropped while the
//! server restarts. `aws` only lists.

mod aws;
mod consul;
mod consul_tls;
mod etcd;
mod hardened;
mod member;
mod nomad;
mod nomad_tls;
mod outage;
mod postgres;
mod postgres_boot;
mod postgres_faults;
mod postgres_tls;
mod redis;
mod server;
mod silent;

use std::time::Duration;

use member::Member;
use server::Server;

const PATIENCE: Duration = Duration::from_secs(60);

/// The scenario for every registry. `options` name the server and set leases that outlast the test.
/// `short` sets leases that end during it. Returns the node with the short lease and one other
/// node.
fn scenario(server: &mut Server, options: &str, short: &str) -> (Member, Member) {
    let [a, b, c] = ["app@10.0.0.1", "app@10.0.0.2", "app@10.0.0.3"];
    let first = Member::start(a, options);
    let second = Member::start(b, options);
    first.until_lists(&[a, b]);
    second.until_lists(&[a, b]);

    let before = first.answers();
    server.stop();
    first.until_fails();
    let mut lists = first.lists_since(before);
    server.start();
    first.until_answers_again();
    if !server.answers_during_replay {
        lists = first.lists_since(before);
    }
    assert!(lists.iter().all(|list| list.len() == 2), "{lists:?}");

    let third = Member::start(c, short);
    for member in [&first, &second, &third] {
        member.until_lists(&[a, b, c]);
    }
    second.stop();
    first.until_lists(&[a, c]);
    (first, third)
}

/// Checks that the entry of a killed node ends with its lease, also for a `reader` whose connection
/// is silent.
fn killed_ends_for_a_silenced_reader(members: (Member, Member), reader: &Member) {
    let (first, third) = members;
    third.kill();
    for member in [&first, reader] {
        member.until_lists(&["app@10.0.0.1"]);
    }
}
