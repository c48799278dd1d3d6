//! A peer that disconnects itself during a stop, and is dialled back.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::sleep;
use trunkline_proto::NodeName;

use super::Plans;
use crate::member::notice::{Detail, Notice, Word};

const CLOSED: &str = "connection_closed";

#[tokio::test(start_paused = true)]
async fn redialled_peer_still_stops_unless_it_restarted_or_lives_on() {
    let peer: NodeName = "a@h".parse().unwrap();
    let disconnected = Detail::Disconnected;
    for case @ (detail, word, seconds, why, is_planned) in [
        (disconnected, None, 1, CLOSED, true),
        (disconnected, Some(Word::Unwatched), 1, CLOSED, true),
        (disconnected, Some(Word::Hello), 1, CLOSED, false),
        (disconnected, Some(Word::Joined), 1, CLOSED, false),
        (disconnected, None, 4, CLOSED, false),
        (disconnected, None, 1, "net_tick_timeout", false),
        (Detail::Orderly, None, 1, CLOSED, false),
    ] {
        let mut plans = Plans::new("me@h".parse().unwrap());
        let notice = Notice::new(&peer, Word::Stopping).with(detail);
        plans.link_down(&peer, &CLOSED.into());
        plans.hear(&notice, &BTreeSet::new());

        plans.link_began(&peer);
        if let Some(word) = word {
            plans.hear(&Notice::new(&peer, word), &BTreeSet::from([peer.clone()]));
        }
        sleep(Duration::from_secs(seconds)).await;
        plans.link_down(&peer, &why.into());
        assert_eq!(plans.cause_of_end(&peer).is_some(), is_planned, "{case:?}");

        // The plan also explains the failed dials that follow.
        sleep(Duration::from_secs(100)).await;
        assert_eq!(plans.has(&peer), is_planned, "{case:?}");
    }
}
