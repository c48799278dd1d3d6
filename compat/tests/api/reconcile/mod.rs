//! `trunkline-reconcile`

mod engine;
mod evidence;
mod healing;
mod holds;
mod joining;
mod status;

use trunkline_proto::Instant;
use trunkline_reconcile::evidence::{Answer, Kind, Peer, SourceId, TopologyId};
use trunkline_reconcile::{Action, Config, Engine, Links};

#[test]
fn the_engine_connects_a_listed_peer() {
    let me = "app@10.0.0.1".parse().unwrap();
    let mut engine = Engine::new(me, Config::default(), 7);
    let source = SourceId("web/api".into());
    engine.add_source(
        source.clone(),
        TopologyId("web".into()),
        Kind::Authoritative,
    );

    let now = Instant::ZERO;
    engine.me_up(now, &Links::default());
    let peers = ["app@10.0.0.1", "app@10.0.0.2"].map(|name| Peer::named(name.parse().unwrap()));
    let answer = Answer {
        peers: peers.into(),
        ..Default::default()
    };
    engine.observe(now, &source, Ok(answer));

    let Some(Action::Connect { target, .. }) = engine.poll_action() else {
        panic!("a peer is listed");
    };
    assert_eq!(target.node.as_str(), "app@10.0.0.2");
    engine.connect_result(now, &target.node, Ok(()).into());
    assert_eq!(engine.status(now).connected(), 1);
}
