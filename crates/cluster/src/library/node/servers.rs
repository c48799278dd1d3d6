//! Starts servers on a node, with or without a supervisor.

use trunkline_etf::Pid;

use crate::library::convert;
use crate::{Error, GenServer, Node, Restart};

impl Node {
    /// Starts a server under a name, as `GenServer.start/3`. It is not restarted. Returns when the
    /// name is registered and [`GenServer::init`] has run.
    ///
    /// # Errors
    /// If the name is taken, or `init` fails.
    pub async fn start_server<S: GenServer>(&self, name: &str, server: S) -> Result<Pid, Error> {
        let name = Some(convert::atom(name)?);
        self.shared
            .servers
            .start_top_level(self.core(), name, server)
            .await
    }

    /// Starts the server that `new` makes under `name`, and a new one whenever it exits.
    ///
    /// Returns the pid of the supervisor, as `Supervisor.start_link/2` does. Reach the server by
    /// its name. Above the restart limit the supervisor exits with `:shutdown`, and [`Node::run`]
    /// fails.
    ///
    /// # Errors
    /// If the first start fails, as in [`Node::start_server`].
    pub async fn supervise<S: GenServer>(
        &self,
        name: &str,
        restart: Restart,
        new: impl Fn() -> S + Send + 'static,
    ) -> Result<Pid, Error> {
        let name = convert::atom(name)?;
        let stop_limit = self.shared.options.shutdown_limit / 2;
        let given_up = self.shared.given_up.clone();
        self.shared
            .servers
            .supervise(self.core(), name, restart, new, stop_limit, given_up)
            .await
    }
}
