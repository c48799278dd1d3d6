//! A Droplet loses its tag and keeps running. It stays in the cluster, and its agent warns.

use std::time::Duration;

use trunkline_interop::fleet::{Fleet, Settings};
use trunkline_interop::in_worlds;
use trunkline_interop::release::Event;

const ALARM: &str = "the source lists other nodes, but not our own node";

in_worlds!(loses_its_tag: connect_all, every_edge_ours);

fn loses_its_tag(connect_all: bool) {
    let mut fleet = Fleet::new(Settings {
        connect_all,
        polling: Some("500ms"),
        engine: "removal_grace = \"2s\"\naudit_interval = \"5s\"",
        ..Settings::default()
    })
    .unwrap();
    fleet.up(5).unwrap();
    fleet.recorded("all five up", |n| {
        others(n).map(|n| (Event::Up, n)).collect()
    });

    let id = fleet.droplet(5).id;
    fleet.api.change(id, |droplet| droplet.tags.clear());
    fleet.says(5, ALARM);
    fleet.quiet("one has no tag", Duration::from_secs(20));
    assert_eq!(fleet.times(5, ALARM), 1, "{}", fleet.report());

    fleet
        .api
        .change(id, |droplet| droplet.tags = vec![String::from("web")]);
    fleet.says(5, "the answers look right again");
    fleet.until_whole(&[1, 2, 3, 4, 5]);
    fleet.recorded("it has its tag again", |_| Vec::new());
}

fn others(me: u8) -> impl Iterator<Item = u8> {
    (1..=5).filter(move |n| *n != me)
}
