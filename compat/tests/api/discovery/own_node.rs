//! The node's own entry in a listing, its cookie and its network.

use std::path::Path;

use serde::de::DeserializeOwned;
use trunkline_discovery::error::DiscoverError;
use trunkline_discovery::platform::{CookieSource, Env, Network, Platform, PlatformError};
use trunkline_reconcile::evidence::Answer;

reads! { DiscoverError::OwnEntryHidden { what: String, cure: String, shown: Box<Answer> } }
const _: fn(&DiscoverError) -> Option<&Answer> = DiscoverError::shown;

variants! { CookieSource { Agent(String) } }
const _: fn(&CookieSource) -> Option<&Path> = CookieSource::path;

implements!(Network: DeserializeOwned);

const _: fn(Platform, &Env) -> bool = Platform::uses_ipv6;

variants! { PlatformError { MetadataBusy { url: String, status: u16 } } }
