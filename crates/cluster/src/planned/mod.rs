//! Tells a node that goes on purpose from one that fails. It changes what is reported, and never
//! who is dialled. No part of the stable API.
//!
//! | file | what it does |
//! |---|---|
//! | `notice` | the message in which a node tells the agents of its peers that it drains, leaves or stops |
//! | `plans` | what the notices said, and how long that holds |
//! | `held` | the warnings that wait while a plan explains them |
//! | `questions` | what the agent asks a cluster about plans |
//! | `telling` | the tasks that send our notices, and ask a peer whose agent has ended |

mod held;
mod notice;
mod plans;
mod questions;
mod telling;

pub(crate) use held::Held;
pub use notice::{Notice, Word};
pub(crate) use notice::{RECEIVER, TAG, send_from};
pub(crate) use plans::{AWAY_LIMIT, Plans};
pub(crate) use telling::{Telling, is_stopping};
