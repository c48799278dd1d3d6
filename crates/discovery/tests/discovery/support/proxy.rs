//! Servers between a source and its stand-in: a proxy, and a front that ends TLS.

use std::io;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

/// A server on loopback that keeps a log.
pub struct Between {
    pub port: u16,
    log: Log,
    task: JoinHandle<()>,
}

type Log = Arc<Mutex<Vec<String>>>;
type Socket = BufReader<TcpStream>;

/// The header for the user `me` with the password `hush@1` (RFC 7617).
const LOGIN: &str = "Proxy-Authorization: Basic bWU6aHVzaEAx\r\n";

impl Between {
    /// A proxy for `CONNECT` (RFC 9110, section 9.3.6), which demands [`LOGIN`], and for SOCKS 5
    /// (RFC 1928). Every host is 127.0.0.1 behind a [`front`](Self::front). It logs what is asked
    /// for.
    pub async fn proxy(tls: TlsAcceptor) -> Self {
        Self::start(move |mut socket, log| {
            let tls = tls.clone();
            async move {
                let port = match socket.fill_buf().await?.first() {
                    Some(5) => socks(&mut socket, &log).await?,
                    _ => connect(&mut socket, &log).await?,
                };
                relay(socket, tls, port, &Log::default()).await
            }
        })
        .await
    }

    /// Ends TLS for the server at `port`. It logs the names that clients announce.
    pub async fn front(tls: TlsAcceptor, port: u16) -> Self {
        Self::start(move |socket, log| {
            let tls = tls.clone();
            async move { relay(socket, tls, port, &log).await }
        })
        .await
    }

    /// Logs what a client sends until it pauses, and closes the connection.
    pub async fn recorder() -> Self {
        Self::start(|mut socket, log| async move {
            let mut sent = Vec::new();
            let pause = std::time::Duration::from_millis(200);
            while let Ok(Ok(1..)) = tokio::time::timeout(pause, socket.read_buf(&mut sent)).await {}
            let sent = String::from_utf8_lossy(&sent).into_owned();
            log.lock().unwrap().push(sent);
            Ok(())
        })
        .await
    }

    async fn start<F>(serve: impl Fn(Socket, Log) -> F + Send + 'static) -> Self
    where
        F: Future<Output = io::Result<()>> + Send + 'static,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let log = Log::default();
        let written = Arc::clone(&log);
        let task = tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serve(BufReader::new(socket), Arc::clone(&written)));
            }
        });
        Self { port, log, task }
    }

    /// The address of a proxy, with its login.
    pub fn with_login(&self) -> String {
        format!("http://me:hush%401@127.0.0.1:{}", self.port)
    }

    pub fn log(&self) -> Vec<String> {
        self.log.lock().unwrap().clone()
    }
}

impl Drop for Between {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Returns the port that the client asks for.
async fn connect(socket: &mut Socket, log: &Log) -> io::Result<u16> {
    let mut head = String::new();
    while socket.read_line(&mut head).await? > 2 {}
    let target = head.split(' ').nth(1).unwrap_or_default();
    log.lock().unwrap().push(target.into());
    let port = target.rsplit(':').next().and_then(|it| it.parse().ok());
    let port = port.filter(|_| head.to_lowercase().contains(&LOGIN.to_lowercase()));
    let status = if port.is_some() { 200 } else { 407 };
    let answer = format!("HTTP/1.1 {status} X\r\n\r\n");
    socket.write_all(answer.as_bytes()).await?;
    port.ok_or_else(|| io::ErrorKind::PermissionDenied.into())
}

/// The same for a client of SOCKS that sends a host's name.
async fn socks(socket: &mut Socket, log: &Log) -> io::Result<u16> {
    let mut bytes = [0; 255];
    let methods = socket.read_u16().await? & 0xff;
    socket.read_exact(&mut bytes[..methods.into()]).await?;
    socket.write_all(&[5, 0]).await?;
    assert_eq!(socket.read_u32().await?.to_be_bytes(), [5, 1, 0, 3]);
    let host = &mut bytes[..socket.read_u8().await?.into()];
    socket.read_exact(host).await?;
    let port = socket.read_u16().await?;
    let target = format!("{}:{port}", String::from_utf8_lossy(host));
    log.lock().unwrap().push(target);
    socket.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
    Ok(port)
}

async fn relay(socket: Socket, tls: TlsAcceptor, port: u16, log: &Log) -> io::Result<()> {
    let mut socket = match tls.accept(socket).into_fallible().await {
        Ok(socket) => socket,
        // Closing with unread data would reset the connection before the client has the alert.
        Err((_, mut socket)) => return socket.read_to_end(&mut Vec::new()).await.map(drop),
    };
    let name = socket.get_ref().1.server_name().map(str::to_owned);
    log.lock().unwrap().extend(name);
    let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
    let copied = tokio::io::copy_bidirectional(&mut socket, &mut server);
    copied.await.map(drop)
}
