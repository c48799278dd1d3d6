//! The Rust code in the manual of the last release, as doctests. When one fails, users' programs
//! break too. `build.rs` lists the pages.
//!
//! The manual shows these names only in prose:
//!
//! ```no_run
//! use std::time::Duration;
//! use trunkline::{Node, NodeName, low_level::Joins};
//!
//! async fn prose(node: Node) {
//!     if let Some(cluster) = node.cluster() {
//!         cluster.set_joins(Joins::Tested);
//!         println!("{:?}", cluster.status());
//!         for (peer, hold) in cluster.held_back() {
//!             let peer: NodeName = peer;
//!             println!("{peer}: {hold}");
//!         }
//!     }
//!     node.core().shutdown(Duration::ZERO).await;
//! }
//! ```

mod release;

pub use release::RELEASE;

#[cfg(doctest)]
include!(concat!(env!("OUT_DIR"), "/pages.rs"));
