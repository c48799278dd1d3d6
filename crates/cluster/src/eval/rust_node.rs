//! Tells a Rust node from a BEAM node that can't evaluate Erlang.

use trunkline_node::RpcError;

use super::{NATIVE_MODULE, Route};

impl Route<'_> {
    /// Whether the last node is a Rust node. Ask only after a node has refused a request: that spares BEAM nodes the call.
    ///
    /// # Errors
    ///
    /// The node is silent, or a link on the route is missing.
    pub async fn is_rust(self) -> Result<bool, RpcError> {
        // Every version of the Rust node has this function built in, and OTP has no such module.
        match self.call(NATIVE_MODULE, "follows_tick_time", vec![]).await {
            Ok(answer) => Ok(answer.as_bool().is_some()),
            Err(why @ (RpcError::Timeout | RpcError::Disconnected)) => Err(why),
            Err(_) => Ok(false),
        }
    }
}
