//! What a node accepts from its peers, and how a program reads it.

use futures_util::Stream;
use trunkline_etf::{ConvertError, Term};
use trunkline_node::pg::{Event, Monitor};
use trunkline_node::{Nameless, NodeBuilder, Process, WantsCookie};
use trunkline_proto::Cookie;

const _: fn(NodeBuilder<Cookie>, usize) -> NodeBuilder<Cookie> = NodeBuilder::max_message_size;
const _: fn(NodeBuilder<Cookie>, usize) -> NodeBuilder<Cookie> = NodeBuilder::max_calls;
// These options need neither a cookie nor a name.
const _: fn(NodeBuilder<WantsCookie, Nameless>) -> NodeBuilder<WantsCookie, Nameless> =
    |this| this.max_message_size(1).max_calls(1);

const _: fn(&Process, &Term) -> Result<String, ConvertError> = Process::convert;

// `StreamExt::next` needs `Unpin`.
implements!(Monitor: Stream<Item = Event> + Unpin);
