//! Takes a singleton's name when it is free, and not when it only looks free.

use futures_util::future::BoxFuture;
use tokio::sync::watch;
use trunkline_etf::{Pid, Term};
use trunkline_node::global::{Global, GlobalError};

/// What a claim needs to know of the node's links.
pub(crate) struct Claimant {
    /// Whether the name was free after the boot's wait. The first claim then doesn't wait again.
    pub(crate) is_free_at_boot: bool,
    /// Above zero while the node returns from a drop.
    pub(crate) returns: watch::Receiver<usize>,
    /// Waits until each lost peer is back with its names, or has been tried.
    pub(crate) meet_lost_peers: Box<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>,
}

impl Claimant {
    /// Returns when `pid` has the name. After `None` the node is ending its links, and `pid` must
    /// end, because it may have the name.
    pub(super) async fn claim(
        &mut self,
        global: &Global,
        name: &Term,
        pid: &Pid,
    ) -> Option<Result<(), GlobalError>> {
        self.returns.wait_for(|count| *count == 0).await.ok();

        let claim = async {
            loop {
                let is_first = std::mem::take(&mut self.is_free_at_boot);
                if !is_first || global.whereis(name).is_some() {
                    global.wait_for_owner(name, |owner| owner.is_none()).await?;
                    // The owner may still run: `global` also cuts healthy links.
                    (self.meet_lost_peers)().await;
                }
                if global.whereis(name).is_some() {
                    continue;
                }

                match global.register(name.clone(), pid).await {
                    Err(GlobalError::NameTaken(_)) => {}
                    result => return result,
                }
            }
        };
        let claimed = tokio::select! {
            biased;
            Ok(()) = self.returns.changed() => return None,
            claimed = claim => claimed,
        };
        (*self.returns.borrow() == 0).then_some(claimed)
    }
}
