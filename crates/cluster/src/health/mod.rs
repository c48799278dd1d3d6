//! The health of a node's links. For Trunkline's own crates, and no part of the stable API.

mod link;

pub use self::link::{LinkHealth, LinkState, Links};
