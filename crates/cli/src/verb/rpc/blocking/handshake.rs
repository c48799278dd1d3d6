//! Finds the node's port, connects, and runs the handshake.

use std::io::{ErrorKind, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use trunkline::own_name::OwnName;
use trunkline_agent::caller::{CallerNumber, short_host_name};
use trunkline_discovery::dns::Resolver;
use trunkline_proto::epmd::{PortResponse, Request};
use trunkline_proto::handshake::initiator::{AfterStatus, Start};
use trunkline_proto::handshake::{HandshakeFramer, Local, Prefix, other_protocol};
use trunkline_proto::{Cookie, Creation, Flags, NameForm, NodeName, Reason, Step};

use super::connection::{Connection, read};
use crate::peer::Peer;

/// With a longer `--timeout` the command must notice a silent peer by its `net_ticktime`. Only the command's node does that.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(60);

/// One call gains nothing from the atom cache. Fragments need that cache's header.
const FLAGS: Flags = Flags::hidden_default()
    .without(Flags::DIST_HDR_ATOM_CACHE)
    .without(Flags::FRAGMENTS);

/// Every BEAM node has these. C and Java nodes lack them.
const NEEDED: Flags = Flags::SPAWN.with(Flags::EXIT_PAYLOAD);

/// Returns `None` if the command's node should dial instead: it tries further addresses and names, and explains a failed dial.
pub(super) fn connect(peer: &Peer, cookie: &Cookie) -> Result<Option<Connection>, Reason> {
    let start = Instant::now();
    let Some(stream) = dial(peer, start) else {
        return Ok(None);
    };
    let number = CallerNumber::above(0);
    let (Some(me), Ok(challenge), Ok(random)) = (
        name(peer, &stream, &number),
        getrandom::u32(),
        getrandom::u32(),
    ) else {
        return Ok(None);
    };
    let mut framed = Framed {
        stream,
        framer: HandshakeFramer::new(Prefix::U16),
        deadline: start + peer.timeout,
    };
    let mut own_name = OwnName::towards(&me, &peer.node, peer.epmd_port);
    // Creations below 4 are those of old releases.
    let me = Local::new(own_name.get().clone(), FLAGS, Creation(random.max(4)));
    let (name, state) = Start::new(me, Some(peer.node.clone())).send_name();
    framed.write(&name);
    let frame = framed.read(Step::Greeting, state.closed())?;
    let status = state.status(&frame).map_err(|why| why.reason());
    if own_name.switches_after(&status) {
        return Ok(None);
    }
    let state = match status? {
        AfterStatus::Go(state) => state,
        AfterStatus::Alive(question) => {
            framed.write(&question.give_up().0);
            return Ok(None);
        }
    };
    let frame = framed.read(Step::Greeting, state.closed())?;
    let greeted = state.challenge(&frame).map_err(|why| why.reason())?;
    if !greeted.greeting().flags.contains(NEEDED) {
        return Ok(None);
    }
    let (reply, state) = greeted.reply(cookie, challenge);
    framed.write(&reply);
    let frame = framed.read(Step::Handshake, state.closed())?;
    let connected = state.ack(&frame).map_err(|why| why.reason())?;
    let rest = framed.framer.into_rest();
    Ok(Some(Connection::new(
        framed.stream,
        &connected,
        rest,
        number,
    )))
}

fn dial(peer: &Peer, start: Instant) -> Option<TcpStream> {
    if peer.tls.is_some() || peer.timeout > LONGEST_TIMEOUT {
        return None;
    }
    let ip = address(peer)?;
    // EPMD and the port get a tenth of `--timeout`, because the command's node dials again if they fail.
    let left = || (peer.timeout / 10).checked_sub(start.elapsed());
    let open = |port| TcpStream::connect_timeout(&SocketAddr::new(ip, port), left()?).ok();
    let port = match peer.port {
        Some(port) => port,
        None => port_please(open(peer.epmd_port)?, peer.node.alive(), left)?,
    };
    let stream = open(port)?;
    stream.set_nodelay(true).ok()?;
    stream.set_write_timeout(Some(peer.timeout)).ok()?;
    Some(stream)
}

/// The address in the node's name, or the first one in the hosts file.
fn address(peer: &Peer) -> Option<IpAddr> {
    let in_file = || {
        Resolver::default()
            .in_hosts_file(peer.node.host())
            .ok()?
            .first()
            .copied()
    };
    Some(peer.node.ip().or_else(in_file)?.to_canonical())
}

fn port_please(
    mut epmd: TcpStream,
    alive: &str,
    left: impl Fn() -> Option<Duration>,
) -> Option<u16> {
    let alive = alive.to_owned();
    epmd.write_all(&Request::PortPlease2 { alive }.encode().ok()?)
        .ok()?;
    let mut answer = BytesMut::new();
    loop {
        read(&epmd, &mut answer, left()?).ok()?;
        match PortResponse::decode_prefix(&answer).ok()? {
            Some((PortResponse::Found(registration), _)) => return Some(registration.port),
            Some(_) => return None,
            None => {}
        }
    }
}

/// The same name as the command's node.
fn name(peer: &Peer, stream: &TcpStream, number: &CallerNumber) -> Option<NodeName> {
    let host = match peer.node.form() {
        NameForm::Short => short_host_name(),
        _ => stream.local_addr().ok()?.ip().to_string(),
    };
    number.name(&host).ok()
}

/// A connection on which handshake messages are read and written until `deadline`.
struct Framed {
    stream: TcpStream,
    framer: HandshakeFramer,
    deadline: Instant,
}

impl Framed {
    /// The next read reports a failure.
    fn write(&mut self, message: &[u8]) {
        self.stream.write_all(&self.framer.frame(message)).ok();
    }

    /// `closed` is the reason if the connection ends between two messages.
    fn read(&mut self, step: Step, closed: Reason) -> Result<Bytes, Reason> {
        loop {
            match self.framer.next_frame() {
                Ok(Some(frame)) => return Ok(frame),
                Ok(None) => {}
                Err(_) => return Err(other_protocol(self.framer.pending())),
            }
            let left = self.deadline.saturating_duration_since(Instant::now());
            match read(&self.stream, self.framer.read_buf(), left) {
                Ok(()) => {}
                Err(why) if why.kind() == ErrorKind::TimedOut => {
                    return Err(Reason::Timeout { step });
                }
                Err(_) if self.framer.pending().is_empty() => return Err(closed),
                Err(_) => return Err(other_protocol(self.framer.pending())),
            }
        }
    }
}
