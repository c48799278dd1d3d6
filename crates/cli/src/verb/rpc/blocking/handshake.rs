//! Finds the node's port, connects, and runs the handshake.

use std::io::{ErrorKind, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use rustix::net::sockopt::set_tcp_user_timeout;
use trunkline_agent::caller::{CallerNumber, short_host_name};
use trunkline_discovery::dns::Resolver;
use trunkline_proto::epmd::{PortResponse, Request};
use trunkline_proto::handshake::initiator::{AfterStatus, Start};
use trunkline_proto::handshake::{Connected, HandshakeFramer, Local, Prefix};
use trunkline_proto::{Cookie, Creation, Flags, NameForm, Reason, Step};

use super::connection::{Connection, read};
use crate::peer::Peer;

/// How long EPMD and the port may take together, and at most a tenth of `--timeout`.
const DIAL_LIMIT: Duration = Duration::from_millis(500);

/// The connection ends when the peer's host acknowledges no tick for this many milliseconds: OTP's default `net_ticktime`.
const SILENCE_LIMIT: u32 = 60_000;

/// One call gains nothing from the atom cache. Fragments need that cache's header.
const FLAGS: Flags = Flags::hidden_default()
    .without(Flags::DIST_HDR_ATOM_CACHE)
    .without(Flags::FRAGMENTS);

/// Returns `None` if the command's node should try. A handshake that times out and a wrong cookie are final: a second attempt
/// would double the wait, or the error report in the peer's log.
pub(super) fn connect(peer: &Peer, cookie: &Cookie) -> Result<Option<Connection>, Reason> {
    let start = Instant::now();
    let Some(stream) = dial(peer, start) else {
        return Ok(None);
    };
    let mut handshake = Handshake {
        stream,
        framer: HandshakeFramer::new(Prefix::U16),
        start,
        limit: peer.timeout,
        failure: None,
    };
    match handshake.run(peer, cookie) {
        Some((connected, number)) => {
            let rest = handshake.framer.into_rest();
            Ok(Some(Connection::new(
                handshake.stream,
                &connected,
                rest,
                number,
            )))
        }
        None => handshake.failure.map_or(Ok(None), Err),
    }
}

fn dial(peer: &Peer, start: Instant) -> Option<TcpStream> {
    if peer.tls.is_some() {
        return None;
    }
    let ip = address(peer)?;
    let left = || {
        (peer.timeout / 10)
            .min(DIAL_LIMIT)
            .checked_sub(start.elapsed())
    };
    let open = |port| TcpStream::connect_timeout(&SocketAddr::new(ip, port), left()?).ok();
    let port = match peer.port {
        Some(port) => port,
        None => port_please(open(peer.epmd_port)?, peer.node.alive(), left)?,
    };
    let stream = open(port)?;
    stream.set_nodelay(true).ok()?;
    stream.set_write_timeout(Some(peer.timeout)).ok()?;
    set_tcp_user_timeout(&stream, SILENCE_LIMIT).ok()?;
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

struct Handshake {
    stream: TcpStream,
    framer: HandshakeFramer,
    start: Instant,
    limit: Duration,
    /// Set for the failures that are final.
    failure: Option<Reason>,
}

impl Handshake {
    fn run(&mut self, peer: &Peer, cookie: &Cookie) -> Option<(Connected, CallerNumber)> {
        let host = match peer.node.form() {
            NameForm::Short => short_host_name(),
            _ => self.stream.local_addr().ok()?.ip().to_string(),
        };
        let number = CallerNumber::above(0);
        // Creations below 4 are those of old releases.
        let creation = Creation(getrandom::u32().ok()?.max(4));
        let me = Local::new(number.name(&host).ok()?, FLAGS, creation);
        let (name, state) = Start::new(me, Some(peer.node.clone())).send_name();
        self.write(&name)?;
        let state = match state.status(&self.read(Step::Greeting)?).ok()? {
            AfterStatus::Go(state) => state,
            AfterStatus::Alive(question) => {
                self.write(&question.give_up().0);
                return None;
            }
        };
        let greeted = state.challenge(&self.read(Step::Greeting)?).ok()?;
        if !greeted
            .greeting()
            .flags
            .contains(Flags::SPAWN.with(Flags::EXIT_PAYLOAD))
        {
            return None;
        }
        let (reply, state) = greeted.reply(cookie, getrandom::u32().ok()?);
        self.write(&reply)?;
        let Some(ack) = self.read(Step::Handshake) else {
            self.failure.get_or_insert(state.closed());
            return None;
        };
        Some((state.ack(&ack).ok()?, number))
    }

    fn write(&mut self, message: &[u8]) -> Option<()> {
        self.stream.write_all(&self.framer.frame(message)).ok()
    }

    fn read(&mut self, step: Step) -> Option<Bytes> {
        loop {
            if let Some(frame) = self.framer.next_frame().ok()? {
                return Some(frame);
            }
            let left = self.limit.saturating_sub(self.start.elapsed());
            if let Err(why) = read(&self.stream, self.framer.read_buf(), left) {
                self.failure =
                    (why.kind() == ErrorKind::TimedOut).then_some(Reason::Timeout { step });
                return None;
            }
        }
    }
}
