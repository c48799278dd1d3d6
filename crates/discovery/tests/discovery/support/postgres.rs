//! A database that knows `LISTEN` and `NOTIFY`: the messages of
//! <https://www.postgresql.org/docs/current/protocol-message-formats.html> that these need.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::broadcast;

#[derive(Clone, Debug)]
pub enum Postgres {
    /// Tells these names to each client that listens, with each answer.
    Tells(Vec<&'static str>),
    /// The same behind PgBouncer in transaction mode. A client gets only the notifications that
    /// arrive during its own statement: <https://www.pgbouncer.org/features.html>, and
    /// `handle_server_work` in its `src/server.c`.
    Pooled(Vec<&'static str>),
    /// Refuses the login.
    Refuses,
    /// Accepts connections and is silent.
    Hangs,
}

pub struct PostgresServer {
    pub port: u16,
    /// The statements of all clients.
    pub queries: Arc<Mutex<Vec<String>>>,
    shared: Arc<Shared>,
    task: tokio::task::JoinHandle<()>,
}

struct Shared {
    queries: Arc<Mutex<Vec<String>>>,
    /// Each notification, with the number of its sender's connection.
    told: broadcast::Sender<(usize, Vec<u8>)>,
    accepted: AtomicUsize,
    /// Connections with a lower number get nothing any more.
    stalled: AtomicUsize,
}

impl PostgresServer {
    pub async fn start(channel: &'static str, kind: Postgres) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let queries = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::new(Shared {
            queries: Arc::clone(&queries),
            told: broadcast::Sender::new(64),
            accepted: AtomicUsize::new(0),
            stalled: AtomicUsize::new(0),
        });
        let all = Arc::clone(&shared);
        let task = tokio::spawn(async move {
            loop {
                let (socket, _) = listener.accept().await.unwrap();
                tokio::spawn(talk(socket, channel, kind.clone(), Arc::clone(&all)));
            }
        });
        Self {
            port,
            queries,
            shared,
            task,
        }
    }

    /// The open connections become silent. New ones work.
    pub fn stall(&self) {
        let accepted = self.shared.accepted.load(Ordering::Relaxed);
        self.shared.stalled.store(accepted, Ordering::Relaxed);
    }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Ends when the client does.
async fn talk(
    mut socket: TcpStream,
    channel: &str,
    kind: Postgres,
    shared: Arc<Shared>,
) -> std::io::Result<()> {
    let number = shared.accepted.fetch_add(1, Ordering::Relaxed);
    let is_pooled = matches!(kind, Postgres::Pooled(_));
    socket.set_nodelay(true)?;
    body(&mut socket).await?;
    let names = match kind {
        Postgres::Tells(names) | Postgres::Pooled(names) => names,
        Postgres::Refuses => {
            let refusal =
                b"SFATAL\0C28P01\0Mpassword authentication failed for user \"postgres\"\0\0";
            return socket.write_all(&message(b'E', refusal)).await;
        }
        Postgres::Hangs => std::future::pending().await,
    };
    let ready = message(b'Z', b"I");
    let hello = [message(b'R', &[0; 4]), ready.clone()].concat();
    socket.write_all(&hello).await?;
    let (mut others, mut listens) = (shared.told.subscribe(), false);
    loop {
        let answer = tokio::select! {
            Ok((from, told)) = others.recv() => match listens && !is_pooled && from != number {
                true => told,
                false => continue,
            },
            tag = socket.read_u8() => {
                if tag? != b'Q' {
                    return Ok(());
                }
                let query = String::from_utf8_lossy(&body(&mut socket).await?).into_owned();
                let query = query.trim_end_matches('\0');
                let mut answer = message(b'C', b"DONE\0");
                listens |= query.starts_with("LISTEN");
                if listens {
                    answer.extend(names.iter().flat_map(|name| notification(channel, name)));
                }
                for statement in query.split("; ") {
                    let parts: Vec<_> = statement.split(['"', '\'']).collect();
                    if let ["NOTIFY ", channel, ", ", text, ""] = parts[..] {
                        let told = notification(channel, text);
                        answer.extend(told.iter().filter(|_| listens));
                        shared.told.send((number, told)).ok();
                    }
                }
                // After the notifications, so that the client has read them all when the statement
                // returns.
                answer.extend(&ready);
                shared.queries.lock().unwrap().push(query.into());
                answer
            }
        };
        if number >= shared.stalled.load(Ordering::Relaxed) {
            socket.write_all(&answer).await?;
        }
    }
}

fn notification(channel: &str, text: &str) -> Vec<u8> {
    message(b'A', format!("\0\0\0\x01{channel}\0{text}\0").as_bytes())
}

/// A length that includes itself, and what follows.
async fn body(socket: &mut TcpStream) -> std::io::Result<Vec<u8>> {
    let length = socket.read_u32().await?;
    let mut body = vec![0; length as usize - 4];
    socket.read_exact(&mut body).await?;
    Ok(body)
}

fn message(tag: u8, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len() + 4).unwrap();
    [&[tag], &length.to_be_bytes()[..], body].concat()
}
