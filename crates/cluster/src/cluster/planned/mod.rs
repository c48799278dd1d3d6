//! Tells a node that goes on purpose from one that fails. It changes what is reported. It changes
//! who is dialled only while the agent has no list. The notices themselves are in
//! `member/notice.rs`.
//!
//! | file | what it does |
//! |---|---|
//! | `plans` | what the notices said, and how long that holds |
//! | `passed_on` | the stops that a newcomer learns from other peers |
//! | `ends` | how the links of the last seconds ended |
//! | `lines` | the log's lines about links, which wait for a late notice |
//! | `held` | the warnings that wait while a plan explains them |
//! | `telling` | the tasks that send our notices, and ask a peer whose agent has ended |

mod ends;
mod held;
mod lines;
mod passed_on;
mod plans;
mod telling;
#[cfg(test)]
mod tests;

pub use ends::{End, LATE};
pub(crate) use held::Held;
pub(crate) use lines::LinkLines;
pub(crate) use plans::Plans;
pub(crate) use telling::Telling;
