//! Environment variables of the attached node.

use std::sync::{PoisonError, RwLock, Weak};

use super::{Beam, Session};

/// The environment that the attached node was started with. Its agent's may differ.
#[derive(Clone, Debug)]
pub struct NodeEnvironment {
    pub(super) session: Weak<RwLock<Option<Session>>>,
}

impl NodeEnvironment {
    /// The value of a variable. `None` if it isn't set, or the node can't be asked now.
    pub async fn get(&self, variable: &str) -> Option<String> {
        self.beam()?.variable(variable).await.ok()?
    }

    pub(super) fn beam(&self) -> Option<Beam> {
        let session = self.session.upgrade()?;
        let session = session.read().unwrap_or_else(PoisonError::into_inner);
        Some(session.as_ref()?.beam.clone())
    }
}
