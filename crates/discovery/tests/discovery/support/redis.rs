//! A Redis server that has one sorted set and forgets what is written:
//! <https://redis.io/docs/latest/develop/reference/protocol-spec/>.

use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

#[derive(Clone, Debug)]
pub enum Redis {
    /// Has these nodes.
    Lists(Vec<&'static str>),
    /// Has no node, and takes 700 ms to say so.
    Slow,
    /// A node of a cluster whose key is at this `HOST:PORT`:
    /// <https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#moved-redirection>.
    Moved(String),
    /// Refuses every command.
    Refuses,
    /// Answers every command with this error.
    Fails(String),
    /// Answers `ZADD` with this code and text.
    RefusesWrites(&'static str),
    /// Accepts connections and is silent.
    Hangs,
}

pub struct RedisServer {
    pub port: u16,
    /// The commands of all clients, their parts joined by spaces.
    pub commands: Arc<Mutex<Vec<String>>>,
    task: tokio::task::JoinHandle<()>,
}

impl RedisServer {
    pub async fn start(kind: Redis) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let commands = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&commands);
        let task = tokio::spawn(async move {
            loop {
                let (socket, _) = listener.accept().await.unwrap();
                tokio::spawn(talk(BufReader::new(socket), kind.clone(), Arc::clone(&log)));
            }
        });
        Self {
            port,
            commands,
            task,
        }
    }
}

impl Drop for RedisServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Ends when the client does.
async fn talk(
    mut socket: BufReader<TcpStream>,
    kind: Redis,
    log: Arc<Mutex<Vec<String>>>,
) -> std::io::Result<()> {
    loop {
        let mut command = Vec::new();
        for _ in 0..number(&mut socket).await? {
            let mut part = vec![0; number(&mut socket).await? + 2];
            socket.read_exact(&mut part).await?;
            command.push(String::from_utf8_lossy(&part).trim_end().to_owned());
        }
        let answer = match (&kind, command[0].as_str()) {
            (Redis::Hangs, _) => std::future::pending().await,
            (Redis::Refuses, _) => "-WRONGPASS invalid username-password pair\r\n".into(),
            (Redis::Fails(error), _) => format!("-ERR {error}\r\n"),
            (Redis::RefusesWrites(error), "ZADD") => format!("-{error}\r\n"),
            (_, "AUTH") => "+OK\r\n".into(),
            (_, "TIME") => list(&["1700000000", "5"]),
            (Redis::Moved(to), _) => format!("-MOVED 3999 {to}\r\n"),
            (Redis::Slow, _) => {
                tokio::time::sleep(std::time::Duration::from_millis(700)).await;
                list(&[])
            }
            (Redis::Lists(nodes), "ZRANGEBYSCORE") => list(nodes),
            _ => ":1\r\n".into(),
        };
        log.lock().unwrap().push(command.join(" "));
        socket.write_all(answer.as_bytes()).await?;
    }
}

/// The rest of a line that begins with `*` or `$`.
async fn number(socket: &mut BufReader<TcpStream>) -> std::io::Result<usize> {
    let mut line = String::new();
    if socket.read_line(&mut line).await? == 0 {
        return Err(std::io::ErrorKind::UnexpectedEof.into());
    }
    Ok(line[1..].trim_end().parse().expect("a number"))
}

fn list(texts: &[&str]) -> String {
    let texts = texts
        .iter()
        .map(|text| format!("${}\r\n{text}\r\n", text.len()));
    let texts: Vec<_> = texts.collect();
    format!("*{}\r\n{}", texts.len(), texts.concat())
}
