//! How a node is found, named, connected and shut down.

mod dials;
mod ends;
mod names;
mod ports;

use std::net::IpAddr;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use trunkline_interop::otp::Epmd;
use trunkline_interop::wait;
use trunkline_node::{Message, Node, NodeBuilder, Process};
use trunkline_proto::{Cookie, NodeName};

/// A deadline for things that take milliseconds, with room for a busy machine.
const SOON: Duration = Duration::from_secs(60);

fn name(text: &str) -> NodeName {
    text.parse().expect("a node name")
}

fn cookie(text: &str) -> Cookie {
    Cookie::new(text).expect("a cookie")
}

fn ip(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

fn builder(epmd: &Epmd, text: &str) -> NodeBuilder<Cookie> {
    Node::builder(name(text))
        .cookie(cookie("monster"))
        .epmd_port(epmd.port)
        .listen([ip("127.0.0.1")], 0)
        .follow_tick_time(false)
        .connect_timeout(SOON)
}

async fn until(what: &str, done: impl FnMut() -> bool) {
    wait::until_async(what, SOON, done).await;
}

async fn received(mailbox: &mut Process) -> String {
    match timeout(SOON, mailbox.recv()).await {
        Ok(Some(Message::Term(term))) => term.to_string(),
        other => panic!("no message: {other:?}"),
    }
}
