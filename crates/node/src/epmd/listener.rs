//! The clients of one listening socket of a port mapper.
//!
//! A lookup normally takes `accept`, `recv`, `send` and `close`. Only a client that makes the server wait gets a task, a timer and a
//! registration with the runtime.

use std::collections::VecDeque;
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use mio::net::{TcpListener, TcpStream};
use socket2::SockRef;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::task::{AbortHandle, JoinSet, coop};
use tokio::time::{sleep, timeout};
use trunkline_proto::FileLimit;
use trunkline_proto::epmd::{MAX_NAME, Request, Then};

use super::table::{Table, async_fd};

/// At most this many slow clients wait on one listener. A further one closes the oldest. Registered nodes do not count.
const MAX_WAITING: usize = 512;

/// The longest request that OTP's epmd accepts: an ALIVE2_REQ with the longest name, and an extra field of the same length.
const MAX_REQUEST: usize = 15 + 2 * MAX_NAME;

/// The pause after a failed accept, because an immediate retry would fail again.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Listener {
    socket: AsyncFd<TcpListener>,
    table: Arc<Table>,
    tasks: JoinSet<()>,
    /// The tasks of slow clients, the oldest first.
    waiting: VecDeque<AbortHandle>,
}

impl Listener {
    pub(super) fn new(listener: std::net::TcpListener, table: Arc<Table>) -> io::Result<Self> {
        let socket = SockRef::from(&listener);
        socket.set_nonblocking(true)?;
        // The kernel lowers it to `net.core.somaxconn`.
        socket.listen(i32::MAX)?;
        // Without quick ACKs the answer acknowledges the request, which saves a packet.
        if let Err(why) = defer_accept(&listener).and_then(|()| socket.set_tcp_quickack(false)) {
            tracing::debug!(%why, "socket options refused");
        }
        let socket = async_fd(TcpListener::from_std(listener), Interest::READABLE)?;
        Ok(Self {
            socket,
            table,
            tasks: JoinSet::new(),
            waiting: VecDeque::new(),
        })
    }

    pub(super) async fn run(mut self) {
        let mut warned = false;
        loop {
            coop::consume_budget().await;
            match self
                .socket
                .async_io(Interest::READABLE, TcpListener::accept)
                .await
            {
                Ok((stream, from)) => self.start(stream, from.ip().to_canonical()),
                Err(why) => {
                    tracing::debug!(%why, "epmd cannot accept a connection");
                    if let Some(limit) = FileLimit::from_os_error(why.raw_os_error()) {
                        if !std::mem::replace(&mut warned, true) {
                            let cure = limit.cure();
                            tracing::warn!(
                                "cannot accept a connection: {limit} · the port mapper · {cure}"
                            );
                        }
                        self.evict_down_to(0);
                    }
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    fn start(&mut self, stream: TcpStream, from: IpAddr) {
        let table = Arc::clone(&self.table);
        let mut client = Box::pin(async move {
            if let Err(why) = serve(stream, from, &table).await {
                tracing::debug!(%from, %why, "epmd closed a connection");
            }
        });
        if (&mut client).now_or_never().is_some() {
            return;
        }
        self.evict_down_to(MAX_WAITING - 1);
        let table = Arc::clone(&self.table);
        self.waiting.push_back(self.tasks.spawn(async move {
            if timeout(table.options.packet_timeout, &mut client)
                .await
                .is_err()
            {
                table.count(|stats| &mut stats.timed_out);
            }
        }));
    }

    fn evict_down_to(&mut self, most: usize) {
        while self.tasks.try_join_next().is_some() {}
        self.waiting.retain(|task| !task.is_finished());
        let excess = self.waiting.len().saturating_sub(most);
        for task in self.waiting.drain(..excess) {
            self.table.count(|stats| &mut stats.evicted);
            task.abort();
        }
    }
}

/// A refused client gets no answer, as from OTP's epmd.
async fn serve(stream: TcpStream, from: IpAddr, table: &Table) -> io::Result<()> {
    // OTP's rule for "this host".
    let is_local = || {
        from.is_loopback()
            || stream
                .local_addr()
                .is_ok_and(|own| own.ip().to_canonical() == from)
    };
    if let Some(networks) = &table.options.allow
        && !networks.iter().any(|network| network.contains(&from))
        && !is_local()
    {
        table.count(|stats| &mut stats.not_allowed);
        return Err(io::Error::other("its network is not allowed"));
    }
    let Some(request) = read_request(&stream).await? else {
        table.count(|stats| &mut stats.malformed);
        return Err(io::Error::other("not an epmd request"));
    };
    if !matches!(request, Request::PortPlease2 { .. } | Request::Names) && !is_local() {
        table.count(|stats| &mut stats.not_local);
        return Err(io::Error::other("other hosts may only look up names"));
    }
    if let Request::Alive2(node) = request {
        return table.register(node, stream);
    }
    let answer = table.answer(request);
    write_and_close(stream, &answer.bytes).await?;
    if answer.then == Then::Exit {
        table.killed.notify_one();
    }
    Ok(())
}

/// The first request, or `None` if it is malformed or too long.
async fn read_request(mut stream: &TcpStream) -> io::Result<Option<Request>> {
    let mut bytes = Vec::new();
    let mut chunk = [0; 256];
    loop {
        match stream.read(&mut chunk) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(read) => bytes.extend_from_slice(&chunk[..read]),
            Err(why) if why.kind() == io::ErrorKind::WouldBlock => {
                // With Nagle's algorithm the client sends the rest only after an ACK.
                SockRef::from(stream).set_tcp_quickack(true).ok();
                ready(stream, Interest::READABLE).await?;
            }
            Err(why) => return Err(why),
        }
        if let Some(length) = bytes.first_chunk()
            && usize::from(u16::from_be_bytes(*length)) + 2 > MAX_REQUEST
        {
            return Ok(None);
        }
        if let Some(decoded) = Request::decode_prefix(&bytes).transpose() {
            return Ok(decoded.ok().map(|(request, _)| request));
        }
    }
}

/// `MSG_MORE` puts the end of the answer and the FIN into one packet.
async fn write_and_close(stream: TcpStream, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        let sent =
            SockRef::from(&stream).send_with_flags(bytes, libc::MSG_MORE | libc::MSG_NOSIGNAL);
        match sent {
            Ok(sent) => bytes = &bytes[sent..],
            Err(why) if why.kind() == io::ErrorKind::WouldBlock => {
                ready(&stream, Interest::WRITABLE).await?
            }
            Err(why) => return Err(why),
        }
    }
    Ok(())
}

async fn ready(stream: &TcpStream, interest: Interest) -> io::Result<()> {
    async_fd(stream.as_fd(), interest)?
        .ready(interest)
        .await
        .map(drop)
}

/// `TCP_DEFER_ACCEPT` (tcp(7)): the kernel reports a connection with its first bytes, or after a second without any.
#[expect(unsafe_code, reason = "socket2 does not have this option")]
fn defer_accept(listener: &std::net::TcpListener) -> io::Result<()> {
    let seconds: libc::c_int = 1;
    // SAFETY: the descriptor is open, and the pointer and length describe `seconds`, which outlives the call.
    let result = unsafe {
        libc::setsockopt(
            listener.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_DEFER_ACCEPT,
            (&raw const seconds).cast(),
            size_of_val(&seconds) as libc::socklen_t,
        )
    };
    if result == 0 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}
