//! Delivers a notice of a node that has no links any more. The agent connects to one peer, which
//! sends the notice to its own agent and to those of its mesh.

use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::select_ok;
use tokio::time::sleep;
use trunkline_node::Target;
use trunkline_node::probe::ProbeConfig;
use trunkline_proto::Reason;
use trunkline_reconcile::Dial;
use trunkline_reconcile::healing::joiner::CLOSED;

use crate::beam::calls::Beam;
use crate::beam::membership;
use crate::member::notice::Notice;

/// Each further peer is tried this much later, in case the earlier ones are silent.
const STAGGER: Duration = Duration::from_millis(200);

/// A probe of ours has the same name, and a peer takes only one of the two at a time.
const RETRY: Duration = Duration::from_millis(30);

/// Returns when one of `peers` has taken the notice, or all have failed. The caller limits the
/// time.
pub(super) async fn relay(probing: &ProbeConfig, notice: &Notice, peers: Vec<Dial>) {
    let attempt = |(position, peer): (u32, Dial)| async move {
        sleep(STAGGER * position).await;
        try_peer(probing, notice, peer).await
    };
    let attempts = Vec::from_iter((0..).zip(peers).map(|it| attempt(it).boxed()));
    if !attempts.is_empty() {
        select_ok(attempts).await.ok();
    }
}

/// Offers the notice to `peer`, and again while a probe of ours may be in the way.
async fn try_peer(probing: &ProbeConfig, notice: &Notice, peer: Dial) -> Result<(), ()> {
    let target = Target {
        address: peer.node.ip().or(peer.address),
        name: peer.node,
        port: peer.port.or(probing.peer_port),
    };

    let mut was_refused = false;
    loop {
        match through(probing, notice, &target).await {
            Err(Reason::AlreadyConnected | Reason::LostRace | Reason::Closed { .. }) => {
                sleep(RETRY).await;
            }
            // A peer that ends this handshake for our probe's seems to refuse the cookie.
            // It logs each real refusal, so there is only one more try.
            Err(Reason::CookieMismatch) if !was_refused => {
                was_refused = true;
                sleep(RETRY).await;
            }
            Ok(true) => return Ok(()),
            _ => return Err(()),
        }
    }
}

/// Whether the peer has sent the notice on.
async fn through(probing: &ProbeConfig, notice: &Notice, peer: &Target) -> Result<bool, Reason> {
    let Some((caller, _)) = membership::connect_as_probe(probing, peer).await? else {
        return Ok(false);
    };
    let beam = Beam::of(&caller, &peer.name);
    if let Ok(mut mesh) = beam.nodes("visible").await {
        mesh.insert(peer.name.clone());
        if membership::tell(&beam, notice, &mesh).await {
            return Ok(true);
        }
    }
    match caller.connection(&peer.name) {
        Some(_) => Ok(false),
        // A probe of ours has taken its place.
        None => Err(CLOSED),
    }
}
