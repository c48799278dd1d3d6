//! Calls in both directions, their limits and errors, and a server's timers.

use std::fmt::{Debug, Display};
use std::future::Ready;
use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use futures_util::Stream;
use trunkline::{
    BoxError, Context, Error, GenServer, NoCookie, Node, NodeBuilder, Reply, Subscription, Timer,
    To,
};
use trunkline_etf::{Atom, Pid, Reference, Term};
use trunkline_node::Dest;
use trunkline_proto::{Cookie, NodeName};

use super::server::Adder;
use crate::future;

const _: fn(NodeBuilder<Cookie>, Duration) -> NodeBuilder<Cookie> = NodeBuilder::shutdown_limit;
const _: fn(NodeBuilder<Cookie>, RangeInclusive<u16>) -> NodeBuilder<Cookie> =
    NodeBuilder::port_range;
const _: fn(NodeBuilder<Cookie>, usize) -> NodeBuilder<Cookie> = NodeBuilder::max_message_size;
const _: fn(NodeBuilder<Cookie>, usize) -> NodeBuilder<Cookie> = NodeBuilder::max_mailboxes;
const _: fn(NodeBuilder<Cookie>, usize) -> NodeBuilder<Cookie> = NodeBuilder::max_calls;
// These options need no cookie.
const _: fn(NodeBuilder<NoCookie>) -> NodeBuilder<NoCookie> = |this| {
    let this = this.shutdown_limit(Duration::MAX).port_range(1..=2);
    this.max_message_size(1).max_mailboxes(1).max_calls(1)
};

const _: fn(&Node, &str, &str, fn(String) -> Ready<io::Result<u32>>) = Node::try_export;
const _: fn(&Node, &str, &str, usize, fn(String) -> u32) = Node::export_blocking;
const _: fn(&Node, &str, &str, usize, fn(String) -> Result<u32, String>) =
    Node::try_export_blocking;

const _: fn(&Node, To<'_>, u32, Duration) = |this, to, request, limit| {
    future::<Result<String, Error>>(Node::call(this, to, request, limit))
};
const _: fn(&Node, To<'_>, u32) =
    |this, to, request| future::<Result<(), Error>>(Node::cast(this, to, request));
const _: fn(&Node, To<'_>, u32) =
    |this, to, message| future::<Result<(), Error>>(Node::send(this, to, message));
const _: fn(&Node, &str, &str, &str, Term) = |this, pubsub, topic, event, payload| {
    future::<Result<(), Error>>(Node::endpoint_broadcast(
        this, pubsub, topic, event, payload,
    ))
};

implements!(To<'static>: Clone + Debug + Display + From<&'static Atom> + From<&'static Pid>
    + From<&'static Reference> + From<(&'static Atom, &'static NodeName)>
    + From<(Atom, &'static NodeName)> + From<Atom> + From<Dest<'static>> + Send + Sync);
const _: fn(Atom) -> To<'static> = To::global;
const _: fn(Term) -> To<'static> = To::global;

// `StreamExt::next` needs `Unpin`.
implements!(Subscription<String>: Stream<Item = Result<String, Error>> + Unpin);

reads! { Error::NoAnswer { callee: String, limit: Duration } }
const _: fn(&Error) -> bool = Error::is_timeout;

const _: fn(BoxError) -> Box<dyn std::error::Error + Send + Sync> = std::convert::identity;

const _: fn(&mut Adder, u32, &mut Context) =
    |this, request, cx| future::<Result<Reply, BoxError>>(GenServer::try_call(this, request, cx));

const _: fn(&mut Context, Term, Duration) -> Timer = Context::send_after;
const _: fn(&mut Context, Term, Duration) -> Timer = Context::send_interval;

implements!(Timer: Debug + Send + Sync);
const _: fn(&Timer) = Timer::cancel;
