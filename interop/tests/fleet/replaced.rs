//! One Droplet is replaced by another: what the other agents log of it.

use trunkline_interop::fleet::{Fleet, Naming, Settings};
use trunkline_interop::in_worlds;
use trunkline_interop::turn::Turn;

in_worlds!(replaced: every_edge_ours, connect_all);

fn replaced(connect_all: bool) {
    let mut fleet = Fleet::new(Settings {
        connect_all,
        polling: Some("500ms"),
        engine: "removal_grace = \"2s\"",
        ..Settings::default()
    })
    .unwrap();
    fleet.up(4).unwrap();
    fleet.until_settled(&[1, 2, 3, 4]);
    let before = [1, 2, 3].map(|n| fleet.member(n).agent_log().len());
    let (old, id) = (fleet.member(4).node.clone(), fleet.droplet(4).id);

    fleet.api.destroy(id);
    (1..=3).for_each(|n| fleet.says(n, &format!("no longer: {old}")));
    fleet.member_mut(4).stop();
    (1..=3).for_each(|n| fleet.says(n, &format!("forgotten · {old}")));
    // The API lists the new one before its node has started.
    let turn = Turn::of(1).unwrap();
    fleet.create(5, Naming::Trunkline).unwrap();
    let new = fleet.member(5).node.clone();
    (1..=3).for_each(|n| fleet.says(n, &format!("new: {new}")));
    fleet.boot_in(turn, &[5]).unwrap();
    fleet.until_whole(&[1, 2, 3, 5]);
    (1..=3).for_each(|n| fleet.says(n, &format!("connected · {new}")));

    for (n, before) in (1..=3).zip(before) {
        let said = fleet.member(n).agent_log().split_off(before);
        assert_eq!(said.len(), 4, "member {n}: {said:#?}");
        assert!(!said.iter().any(|line| line.starts_with("WARN")));
    }
}
