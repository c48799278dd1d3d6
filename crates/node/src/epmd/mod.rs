//! EPMD, the port mapper: a [`client`], and a [`server`] that nodes of every kind can register
//! with.

pub mod client;
mod listener;
pub mod server;
mod table;

pub use trunkline_proto::epmd::DEFAULT_PORT;
