//! The health of a node's links, and its overload.

// `links.erl` reads the figures of a link, and `counters.rs` decides its state. `docs/links.md`
// describes both.

mod ages;
mod counters;
mod overload;
mod reading;
mod tcp_info;
mod traffic;

pub use self::ages::note_ages;
pub use self::overload::Overload;
pub use self::reading::Reading;
pub(crate) use self::tcp_info::acknowledges;
pub use self::traffic::{Packets, Traffic};
pub use super::link::{LinkHealth, LinkState, Links};
