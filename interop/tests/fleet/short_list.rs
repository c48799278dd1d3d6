//! The API lists two of five Droplets, although all five are running.

use std::time::Duration;

use trunkline_interop::fleet::{Fleet, Settings};
use trunkline_interop::in_worlds;
use trunkline_interop::release::Event;

in_worlds!(short_list: connect_all, every_edge_ours);

const ALARM: &str = "of 5 nodes, which are alive";

fn short_list(connect_all: bool) {
    let mut fleet = Fleet::new(Settings {
        connect_all,
        polling: Some("500ms"),
        engine: "removal_grace = \"2s\"\naudit_interval = \"5s\"",
        ..Settings::default()
    })
    .unwrap();
    fleet.up(5).unwrap();
    fleet.recorded("all five up", |n| {
        let others = (1..=5).filter(|other| *other != n);
        others.map(|other| (Event::Up, other)).collect()
    });
    let tag = |n: u8, tags: &[&str]| {
        let tags = tags.iter().map(|tag| (*tag).to_owned()).collect();
        let id = fleet.droplet(n).id;
        fleet.api.change(id, |droplet| droplet.tags = tags);
    };
    (3..=5).for_each(|n| tag(n, &[]));
    (1..=5).for_each(|n| fleet.says(n, ALARM));
    fleet.quiet("two of five are listed", Duration::from_secs(30));
    (3..=5).for_each(|n| tag(n, &["web"]));
    (1..=5).for_each(|n| fleet.says(n, "the answers look right again"));
    fleet.until_whole(&[1, 2, 3, 4, 5]);
    fleet.recorded("all are listed again", |_| Vec::new());
    for n in 1..=5 {
        let alarms = fleet.times(n, ALARM);
        assert_eq!(alarms, 1, "member {n}: {}", fleet.report());
    }
}
