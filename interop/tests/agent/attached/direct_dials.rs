//! What a direct dial checks when its turn has come.

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::Result;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use trunkline_cluster::{AttachConfig, Attached, Joins, Member as _, MemberEvent, MemberEvents};
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::scripted::greeting;
use trunkline_proto::{Cookie, Flags, Reason};
use trunkline_reconcile::boot::Caution;
use trunkline_reconcile::{Attempt, Dial, Proof};

use crate::attached::site::{COOKIE, SOON, name, recorded, start, until_on};

#[tokio::test(flavor = "multi_thread")]
async fn direct_dial_waits_for_the_one_before_it() -> Result<()> {
    let queue = Queue::new().await?;
    assert_eq!(recorded(&queue.peer)?, "[]");
    drop(queue.ahead);
    assert_eq!(queue.attempt.await?.result, Ok(()));
    until_on(&queue.peer, "length(nodes())", "1");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_that_restarts_in_the_queue_is_not_dialled() -> Result<()> {
    let queue = Queue::new().await?;
    drop(queue.peer);
    let again = || start(&queue.epmd, PEER, &[]).ok();
    let peer = trunkline_interop::wait::until("its name is free", SOON, again);
    drop(queue.ahead);
    let result = queue.attempt.await?.result;
    assert!(matches!(result, Err(Reason::Closed { .. })), "{result:?}");
    assert_eq!(recorded(&peer)?, "[]");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_that_leaves_in_the_queue_is_not_dialled() -> Result<()> {
    let queue = Queue::new().await?;
    queue.peer.eval(LEAVE)?;
    drop(queue.ahead);
    assert_eq!(queue.attempt.await?.result, Err(Reason::Left));
    assert_eq!(recorded(&queue.peer)?, "[]");
    Ok(())
}

/// An attached node with direct joins. A peer has greeted it, and waits behind one that doesn't
/// finish its handshake.
struct Queue {
    peer: Otp,
    attempt: JoinHandle<Attempt>,
    /// The connection that holds the turn.
    ahead: TcpStream,
    _node: (Otp, Arc<Attached>, MemberEvents),
    epmd: Epmd,
}

impl Queue {
    async fn new() -> Result<Self> {
        let epmd = Epmd::start()?;
        let (node, peer) = (start(&epmd, 1, &[])?, start(&epmd, PEER, &[])?);
        let mut config = AttachConfig::new(name(1), Cookie::new(COOKIE.as_bytes())?);
        (config.epmd_port, config.connect_timeout) = (epmd.port, SOON);
        let (member, mut events) = Attached::start(config).await?;
        member.board().set_joins(Joins::Direct);
        let mut next = async || tokio::time::timeout(SOON, events.recv()).await.unwrap();
        while !matches!(next().await.unwrap(), MemberEvent::Attached { .. }) {}
        let member = Arc::new(member);
        let connect = |dial| {
            let member = Arc::clone(&member);
            tokio::spawn(async move { member.connect(dial, Proof::No, Caution::Off).await })
        };

        let listener = TcpListener::bind((Ipv4Addr::new(127, 0, 0, AHEAD + 1), 0)).await?;
        connect(dial(AHEAD, Some(listener.local_addr()?.port())));
        let mut probe = listener.accept().await?.0;
        let flags = Flags::hidden_default() | Flags::PUBLISHED;
        probe.write_all(&greeting(&name(AHEAD), flags)).await?;
        probe.read_to_end(&mut Vec::new()).await?;
        let ahead = listener.accept().await?.0;

        peer.eval(COUNT_GREETINGS)?;
        let attempt = connect(dial(PEER, None));
        until_on(&peer, HAS_GREETED, "true");
        Ok(Self {
            peer,
            attempt,
            ahead,
            _node: (node, member, events),
            epmd,
        })
    }
}

fn dial(i: u8, port: Option<u16>) -> Dial {
    Dial {
        node: name(i),
        address: None,
        port,
    }
}

const AHEAD: u8 = 2;
const PEER: u8 = 3;

const LEAVE: &str = "application:set_env(trunkline, membership, left)";

/// A node waits for the reply after it has sent its greeting.
const COUNT_GREETINGS: &str = "{module, _} = code:ensure_loaded(dist_util),
    1 = erlang:trace_pattern({dist_util, recv_challenge_reply, 3}, true, [local, call_count])";
const HAS_GREETED: &str =
    "erlang:trace_info({dist_util, recv_challenge_reply, 3}, call_count) > {call_count, 0}";
