//! A message about a topology.

/// What can't be taken over, and what to do about it. It holds no secret.
pub(super) struct Note {
    pub(super) what: String,
    pub(super) cure: String,
}

impl Note {
    pub(super) fn new(what: impl Into<String>, cure: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            cure: cure.into(),
        }
    }
}
