//! A BEAM node that is steered from outside.

use std::collections::BTreeSet;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;

use trunkline::attached::membership::{check_databases, set};
use trunkline::attached::{
    AttachConfig, AttachError, Attached, Neighbours, NodeEnvironment, ReadCookie, Sample, Sampler,
};
use trunkline::member::{Member, MemberError, MemberEvents};
use trunkline_node::{Node, Resolve, StartError};
use trunkline_proto::{Cookie, NameError, NodeName};
use trunkline_reconcile::Membership;
use trunkline_tls::Tls;

use crate::future;

implements!(NodeEnvironment: Clone + Debug + Send + Sync + UnwindSafe + RefUnwindSafe);
const _: fn(&NodeEnvironment, &str) =
    |this, variable| future::<Option<String>>(NodeEnvironment::get(this, variable));

implements!(AttachConfig: Clone + Debug + Send + Sync);
literal! { AttachConfig {
    node: NodeName, cookie: Cookie, port: Option<u16>, epmd_port: u16, connect_timeout: Duration,
    max_connects: usize, resolver: Arc<dyn Resolve>, tls: Option<Tls>,
} }
const _: fn(NodeName, Cookie) -> AttachConfig = AttachConfig::new;
const _: fn(&AttachConfig) -> Result<NodeName, NameError> = AttachConfig::agent_name;
const _: fn(&AttachConfig) -> Result<NodeName, NameError> = AttachConfig::probe_name;

const _: fn(&Unchanged) -> Option<Cookie> = ReadCookie::read_cookie;
const _: fn(&Unchanged) -> String = ReadCookie::place;

implements!(Attached: Debug + Member + Send + Sync);
const _: fn(AttachConfig) =
    |config| future::<Result<(Attached, MemberEvents), AttachError>>(Attached::start(config));
const _: fn(AttachConfig, Arc<dyn ReadCookie>) = |config, cookie_source| {
    future::<Result<(Attached, MemberEvents), AttachError>>(Attached::start_with_cookie_source(
        config,
        cookie_source,
    ))
};
const _: fn(&Attached) -> &NodeName = Attached::name;
const _: fn(&Attached) -> Arc<dyn Resolve> = Attached::resolver;
const _: fn(&Attached) -> NodeEnvironment = Attached::environment;
const _: fn(&Attached) =
    |this| future::<Result<Neighbours, MemberError>>(Attached::neighbours(this));

implements!(Neighbours: Clone + Debug + Default + Eq + PartialEq + Send + Sync);
literal! { Neighbours { visible: BTreeSet<NodeName>, hidden: BTreeSet<NodeName> } }

implements!(AttachError: Debug + Display + Error + From<NameError> + From<StartError> + Send
    + Sync);
variants! { AttachError { Name(NameError), Start(StartError) } }

implements!(Sample: Clone + Debug + Default + Send + Sync);
reads! { Sample {
    links: BTreeSet<NodeName>, memory: Option<u64>, run_queue: Option<u64>, processes: Option<u64>,
} }

implements!(Sampler: Debug + Send + Sync);
const _: fn(NodeEnvironment) -> Sampler = Sampler::attached;
const _: fn(Node) -> Sampler = Sampler::rust;
const _: fn(&Sampler, &[NodeName]) =
    |this, route| future::<Option<Sample>>(Sampler::read(this, route));

const _: fn(&Node, &NodeName, Membership) = |caller, node, membership| {
    future::<Result<BTreeSet<NodeName>, MemberError>>(set(caller, node, membership))
};
const _: fn(&Node, &NodeName) =
    |caller, node| future::<Result<(), MemberError>>(check_databases(caller, node));

/// A cookie that never changes.
#[derive(Debug)]
struct Unchanged;

impl ReadCookie for Unchanged {
    fn read_cookie(&self) -> Option<Cookie> {
        None
    }
    fn place(&self) -> String {
        String::new()
    }
}
