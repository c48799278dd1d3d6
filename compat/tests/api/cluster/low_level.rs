//! The module `low_level`: its paths, joins, and changes of the cookie.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

#[expect(unused_imports, reason = "only the paths matter here")]
use trunkline::low_level::{
    AttachConfig, AttachError, Attached, Change, ClusterConfig, ClusterEvent, ClusterStatus, Epmd,
    MemberError, MemberEvents, Neighbours, NodeEnvironment, Paused, RustNode, Sampler, build_cx,
    core_node, membership::check_databases, membership::set,
};
use trunkline::low_level::{Cluster, Joins, Member, MemberEvent, ReadCookie, Sample};
use trunkline_proto::{Cookie, NodeName};
use trunkline_reconcile::healing::{Hold, Listing};

use super::Willing;

implements!(Joins: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);
variants! { Joins { Tested, Direct } }

const _: fn(&Cluster) -> BTreeMap<NodeName, Hold> = Cluster::held_back;
const _: fn(&Cluster, Joins) = Cluster::set_joins;

const _: fn(&Willing) -> BTreeMap<NodeName, Hold> = Member::held_back;
const _: fn(&Willing, Listing) = Member::set_listing;
const _: fn(&Willing, Joins) = Member::set_joins;

variants! { MemberEvent { CookieChanged, ListingWanted } }

const _: fn(&(dyn ReadCookie + 'static), &Cookie) = ReadCookie::switched_to;

reads! { Sample {
    process_limit: Option<u64>, schedulers: Option<u64>, uptime: Option<Duration>,
    otp_release: Option<String>,
} }
