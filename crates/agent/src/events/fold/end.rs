//! How an incident ended. No [`Draft`](super::Draft) can be made without saying so.

/// What the records show of an incident's end. Only an open incident shows its fix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// All that was lost was back at this time.
    Whole(u64),
    /// It was over at this time in another way. What doesn't last is over when it begins.
    Over(u64),
    /// No agent's status has its cause, and no record shows when it ended.
    Unreported,
    /// An agent's status still has its cause.
    Open,
}

impl End {
    pub(super) const fn whole_at(self) -> Option<u64> {
        match self {
            Self::Whole(at) => Some(at),
            Self::Over(_) | Self::Unreported | Self::Open => None,
        }
    }

    pub(super) const fn over_at(self) -> Option<u64> {
        match self {
            Self::Whole(at) | Self::Over(at) => Some(at),
            Self::Unreported | Self::Open => None,
        }
    }

    /// The end of an incident that has both parts.
    pub(super) fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Open, _) | (_, Self::Open) => Self::Open,
            (Self::Unreported, _) | (_, Self::Unreported) => Self::Unreported,
            (Self::Whole(one), Self::Whole(other)) => Self::Whole(one.max(other)),
            (Self::Whole(one) | Self::Over(one), Self::Whole(other) | Self::Over(other)) => {
                Self::Over(one.max(other))
            }
        }
    }
}
