//! Tells a node that goes on purpose from one that fails. It changes what is reported, and never
//! who is dialled. No part of the stable API.
//!
//! | file | what it does |
//! |---|---|
//! | `notice` | the message in which a node tells the agents of its peers that it drains, leaves or stops |
//! | `plans` | what the notices said, and how long that holds |
//! | `exit` | how the process of a node ended, which `exec` tells in a last notice |
//! | `ends` | how the links of the last seconds ended |
//! | `lines` | the log's lines about links, which wait for a late notice |
//! | `held` | the warnings that wait while a plan explains them |
//! | `questions` | what the agent asks a cluster about plans |
//! | `telling` | the tasks that send our notices, and ask a peer whose agent has ended |

mod ends;
mod exit;
mod held;
mod lines;
mod notice;
mod plans;
mod questions;
mod telling;

pub use ends::{End, LATE, is_closed};
pub use exit::{Dump, Exit};
pub(crate) use held::Held;
pub(crate) use lines::LinkLines;
pub use notice::{Detail, Notice, Word};
pub(crate) use notice::{RECEIVER, TAG, send_from};
pub(crate) use plans::{AWAY_LIMIT, Plans};
pub(crate) use telling::{Telling, is_stopping};
