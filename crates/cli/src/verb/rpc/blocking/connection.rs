//! Sends and receives control messages after the handshake.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use trunkline_agent::caller::CallerNumber;
use trunkline_etf::{Atom, Pid, Term};
use trunkline_node::RpcError;
use trunkline_proto::conn::{
    ConnectionError, DEFAULT_TICK_TIME, Inbound, Limits, Outbound, Payload, Signal,
};
use trunkline_proto::control::Control;
use trunkline_proto::handshake::Connected;

/// A quarter of the shortest `net_ticktime`, so the peer's setting doesn't matter.
const TICK_INTERVAL: Duration = Duration::from_millis(250);

/// The time for `Inbound` and `Outbound`, whose timers are not used.
const NOW: trunkline_proto::Instant = trunkline_proto::Instant::ZERO;

/// A connection to one peer.
pub(crate) struct Connection {
    /// The only process on this side.
    pub(super) me: Pid,
    stream: TcpStream,
    inbound: Inbound,
    outbound: Outbound,
    last_tick: Instant,
    _number: CallerNumber,
}

impl Connection {
    /// `rest` has the bytes that followed the handshake.
    pub(super) fn new(
        stream: TcpStream,
        connected: &Connected,
        rest: BytesMut,
        number: CallerNumber,
    ) -> Self {
        // Without fragments a frame holds a whole message.
        let limits = Limits::default().with_frame(Limits::default().message);
        let flags = connected.flags;
        Self {
            me: Pid {
                node: Atom::new(connected.me.as_str()).expect("a node name is an atom"),
                id: 1,
                serial: 0,
                creation: connected.my_creation.0,
            },
            stream,
            inbound: Inbound::new(NOW, flags, DEFAULT_TICK_TIME, limits).with_rest(rest),
            outbound: Outbound::new(NOW, flags, connected.peer_flags, DEFAULT_TICK_TIME),
            last_tick: Instant::now(),
            _number: number,
        }
    }

    pub(super) fn send(
        &mut self,
        control: &Control,
        message: Option<&Term>,
    ) -> Result<(), RpcError> {
        let payload = message.map_or(Payload::None, Payload::Term);
        let pushed = self.outbound.push(NOW, control, payload);
        pushed.map_err(|_| RpcError::Disconnected)?;
        while !self.outbound.is_empty() {
            let segments = self.outbound.segments().collect::<Vec<_>>().concat();
            self.write(&segments)?;
            self.outbound.sent(segments.len());
        }
        Ok(())
    }

    /// Waits for the next signal until `limit` after `start`, and sends ticks meanwhile.
    pub(super) fn receive(&mut self, start: Instant, limit: Duration) -> Result<Signal, RpcError> {
        loop {
            match self.inbound.next() {
                Some(Ok(signal)) => return Ok(signal),
                Some(Err(ConnectionError::FrameTooLarge { .. })) => return Err(super::too_large()),
                Some(Err(_)) => return Err(RpcError::Disconnected),
                None => {}
            }
            let left = limit.checked_sub(start.elapsed());
            let left = left.ok_or(RpcError::Timeout)?;
            if self.last_tick.elapsed() >= TICK_INTERVAL {
                self.write(&[0; 4])?;
                self.last_tick = Instant::now();
            }
            match read(
                &self.stream,
                self.inbound.read_buf(),
                left.min(TICK_INTERVAL),
            ) {
                Err(why) if why.kind() != ErrorKind::TimedOut => {
                    return Err(RpcError::Disconnected);
                }
                _ => self.inbound.advance(NOW),
            }
        }
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), RpcError> {
        self.stream
            .write_all(bytes)
            .map_err(|why| match why.kind() {
                ErrorKind::WouldBlock => RpcError::Timeout,
                _ => RpcError::Disconnected,
            })
    }
}

/// Appends what arrives within `limit`, which is nothing if a Unix signal interrupts the read. The end of the stream is an error.
pub(super) fn read(
    mut stream: &TcpStream,
    buffer: &mut BytesMut,
    limit: Duration,
) -> io::Result<()> {
    if limit.is_zero() {
        return Err(ErrorKind::TimedOut.into());
    }
    stream.set_read_timeout(Some(limit))?;
    let filled = buffer.len();
    buffer.resize(filled + (buffer.capacity() - filled).clamp(64, 64 << 10), 0);
    let result = stream.read(&mut buffer[filled..]);
    buffer.truncate(filled + result.as_ref().map_or(0, |count| *count));
    match result {
        Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
        Err(why) if why.kind() == ErrorKind::WouldBlock => Err(ErrorKind::TimedOut.into()),
        Err(why) if why.kind() != ErrorKind::Interrupted => Err(why),
        _ => Ok(()),
    }
}
