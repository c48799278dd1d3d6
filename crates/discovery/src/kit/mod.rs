//! What the strategies share.
//!
//! An option of the HTTP client goes to `client.rs` for a provider's API, and to `own_server.rs`
//! for the user's own server.

#[cfg(feature = "aws")]
pub(crate) mod aws;
pub(crate) mod basename;
#[cfg(feature = "http-client")]
pub(crate) mod blocking_query;
#[cfg(feature = "http-client")]
pub(crate) mod client;
pub(crate) mod entries;
pub(crate) mod expected_names;
#[cfg(feature = "http-client")]
pub(crate) mod hashicorp;
#[cfg(feature = "http-client")]
pub(crate) mod long_poll;
#[cfg(feature = "http-client")]
pub(crate) mod name_options;
pub(crate) mod nulls;
pub(crate) mod options;
pub(crate) mod own_entry;
#[cfg(feature = "http-client")]
pub(crate) mod own_server;
#[cfg(feature = "http-client")]
pub(crate) mod paging;
#[cfg(feature = "http-client")]
pub(crate) mod proxy;
pub(crate) mod registry;
#[cfg(feature = "http-client")]
pub(crate) mod status;
#[cfg(feature = "http-client")]
pub(crate) mod tcp;
#[cfg(feature = "http-client")]
pub(crate) mod token;
