//! The webhook and the admin address: the parts that an agent can work without.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::time::sleep;

use super::start_log::log_admin;
use crate::admin;
use crate::configuration::{AgentConfig, ConfigError};
use crate::error::AgentError;

/// What happens when one of them is not available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IfMissing {
    /// The agent doesn't start, or refuses the new configuration.
    Fail,
    /// The agent warns and goes on, because an application waits for its start.
    Warn,
}

impl IfMissing {
    /// Checks that the webhook's URL can be read.
    pub(crate) fn check_hooks(self, config: &AgentConfig) -> Result<(), ConfigError> {
        match config.check_hooks() {
            Err(ConfigError { what, place, cure }) if self == Self::Warn => {
                tracing::warn!("the webhook is off and gets no alarms: {what} · {place} · {cure}");
                Ok(())
            }
            checked => checked,
        }
    }

    /// Listens on the admin address. `None` after a warning.
    pub(crate) async fn bind_admin(
        self,
        listen: Option<SocketAddr>,
    ) -> Result<Option<TcpListener>, AgentError> {
        match admin::bind(listen).await {
            Err(error) if self == Self::Warn => {
                tracing::warn!(
                    "/healthz, /readyz, /metrics and the page are off, retrying: {error} · [admin] listen · {}",
                    error.cure()
                );
                Ok(None)
            }
            bound => Ok(Some(bound?)),
        }
    }
}

/// Listens on the admin address as soon as that is possible. The agent that had it may still be ending.
pub(crate) async fn bind_admin_later(listen: Option<SocketAddr>) -> TcpListener {
    loop {
        sleep(RETRY).await;
        if let Ok(listener) = admin::bind(listen).await {
            log_admin(&listener);
            return listener;
        }
    }
}

/// Load balancers ask `/readyz` every few seconds.
const RETRY: Duration = Duration::from_secs(1);
