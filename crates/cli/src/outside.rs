//! What `status` and `doctor` say about a node that stands outside its cluster.

use trunkline_reconcile::standing::Place;

/// The code, and what follows for the application. `None` for any other `standing`.
pub(crate) fn effect(standing: &str) -> Option<(&'static str, &'static str)> {
    let effects = [
        (
            Place::KeptOut.as_str(),
            "the node is kept out of its cluster, so it gets no broadcasts, and leaves the singletons to the others",
        ),
        (
            Place::AwaitsMnesia.as_str(),
            "the node lacks a link to the members of Mnesia that it has met, so a boot with Mnesia waits",
        ),
    ];
    effects.into_iter().find(|(code, _)| *code == standing)
}
