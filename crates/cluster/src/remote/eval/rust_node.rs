//! Distinguishes a Rust node from a BEAM node that can't evaluate Erlang.

use trunkline_etf::{Term, term};
use trunkline_node::RpcError;

use super::{NATIVE_MODULE, Route};

impl Route<'_> {
    /// Whether the last node is a Rust node. Ask only after a program has failed there, so that
    /// most BEAM nodes never get the call.
    ///
    /// # Errors
    ///
    /// The answer is unknown: the node is silent or refuses the call, or a link on the route is
    /// missing.
    pub async fn is_rust(self) -> Result<bool, RpcError> {
        // Every version of the Rust node has this function built in, and OTP has no such module.
        is_from_rust(self.call(NATIVE_MODULE, "follows_tick_time", vec![]).await)
    }
}

fn is_from_rust(answer: Result<Term, RpcError>) -> Result<bool, RpcError> {
    match answer {
        Ok(answer) => Ok(answer.as_bool().is_some()),
        Err(why @ (RpcError::Timeout | RpcError::Disconnected | RpcError::Refused(_))) => Err(why),
        // A BEAM node that relays the call reports a refusal in this form.
        Err(RpcError::Error { reason, stack }) if reason == term!({erpc, system_limit}) => {
            Err(RpcError::Error { reason, stack })
        }
        Err(_) => Ok(false),
    }
}

#[cfg(test)]
mod tests {
    use trunkline_etf::atom;

    use super::*;

    #[test]
    fn refused_call_leaves_the_kind_of_node_unknown() {
        let raised = |reason| RpcError::Error {
            reason,
            stack: Term::nil(),
        };
        let direct = RpcError::Refused(atom!("system_limit"));
        for refusal in [direct, raised(term!({erpc, system_limit}))] {
            assert_eq!(is_from_rust(Err(refusal.clone())), Err(refusal));
        }
        assert_eq!(is_from_rust(Err(raised(term!(undef)))), Ok(false));
        assert_eq!(is_from_rust(Ok(false.into())), Ok(true));
    }
}
