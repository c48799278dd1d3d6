//! The health check before a first connect.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde::Deserialize;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use trunkline_proto::FileLimit;

use crate::config::Millis;

/// A health check. A peer is connected only after it passed `rise` times in a row. A connected peer
/// stays connected if a check fails.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HealthCheck {
    /// The kind of check.
    #[serde(rename = "type")]
    pub kind: CheckKind,
    /// The port to check, 1 to 65535.
    pub port: std::num::NonZeroU16,
    /// How long one check may take. Default 500 ms.
    #[serde(default = "HealthCheck::default_timeout")]
    pub timeout: Millis,
    /// How many passes in a row make a peer healthy. Default 1.
    #[serde(default = "HealthCheck::default_rise")]
    pub rise: std::num::NonZeroU32,
    /// How many failures in a row make it unhealthy again. Default 3.
    #[serde(default = "HealthCheck::default_fall")]
    pub fall: std::num::NonZeroU32,
}

/// The kinds of health checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CheckKind {
    /// Passes if a TCP connection is accepted.
    Tcp,
}

/// At most this many checks run at once in this process. Further ones wait. It is half of the 1,024
/// file descriptors that a process has by default, so that dials, polls and the admin address have
/// the rest. 5,000 peers that don't answer are checked within 5 s, the interval of checks.
const MAX_CHECKS: usize = 512;

static SLOTS: Semaphore = Semaphore::const_new(MAX_CHECKS);

/// The keys of a health check, for error texts. A test compares them with the struct.
pub(crate) const KEYS: [&str; 5] = ["type", "port", "timeout", "rise", "fall"];

/// The allowed values of a health check, for error texts.
pub(crate) const ALLOWED: &str = "{ type = \"tcp\", port = 1…65535, timeout = \"500ms\", rise = 1, fall = 3 }, \
     of which type and port are required";

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It passed.
    Pass,
    /// It failed, with the reason as one clause.
    Fail(String),
}

impl HealthCheck {
    fn default_timeout() -> Millis {
        Millis::new(500)
    }

    fn default_rise() -> std::num::NonZeroU32 {
        std::num::NonZeroU32::MIN
    }

    fn default_fall() -> std::num::NonZeroU32 {
        std::num::NonZeroU32::MIN.saturating_add(2)
    }

    /// Runs one check, within `timeout`. At most 512 checks run at once. Waiting for that doesn't
    /// count.
    pub async fn check(&self, address: IpAddr) -> Verdict {
        let _slot = SLOTS.acquire().await.expect("it is never closed");
        match self.kind {
            CheckKind::Tcp => {
                check_tcp((address, self.port.get()).into(), self.timeout.get()).await
            }
        }
    }
}

async fn check_tcp(to: SocketAddr, timeout: Duration) -> Verdict {
    match tokio::time::timeout(timeout, TcpStream::connect(to)).await {
        Ok(Ok(_)) => Verdict::Pass,
        Ok(Err(error)) => Verdict::Fail(format!("tcp {to}: {}", why(&error))),
        Err(_) => Verdict::Fail(format!("tcp {to}: no answer within {}", Millis(timeout))),
    }
}

/// If a limit of this side is the cause, the text says so, and what to do.
fn why(error: &io::Error) -> String {
    match FileLimit::from_os_error(error.raw_os_error()) {
        Some(limit) => format!("not checked, {limit}: {}", limit.cure()),
        None => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_are_those_of_the_struct() {
        let error = toml::from_str::<HealthCheck>("no_such_key = 1").unwrap_err();
        let known = KEYS.map(|key| format!("`{key}`")).join(", ");
        assert!(error.message().ends_with(&known), "{error}");
    }
}
