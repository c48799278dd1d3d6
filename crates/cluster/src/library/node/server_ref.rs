//! A reference to a server that knows the types of its requests.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use trunkline_etf::Term;

use super::to::OwnedTo;
use crate::library::convert::decode;
use crate::{Error, GenServer, Node, To};

/// A [`GenServer`] of the type `S`, on this node or another. [`Node::server`] and
/// [`Node::singleton`] make one. It holds a clone of the node.
///
/// ```
/// # use std::time::Duration;
/// # use trunkline::{Error, GenServer, Node, atom};
/// # struct Counter;
/// impl GenServer for Counter {
///     type Call = i64;
///     type Cast = i64;
/// }
///
/// async fn add(node: &Node) -> Result<i64, Error> {
///     let counter = node.server::<Counter>(atom!("counter"));
///     counter.cast(1).await?;
///     counter.call(2, Duration::from_secs(5)).await
/// }
/// ```
///
/// A request of another type does not compile:
///
/// ```compile_fail,E0308
/// # use std::time::Duration;
/// # use trunkline::{Error, GenServer, ServerRef};
/// # struct Counter;
/// # impl GenServer for Counter { type Call = i64; type Cast = i64; }
/// async fn add(counter: ServerRef<Counter>) -> Result<i64, Error> {
///     counter.call("two", Duration::from_secs(5)).await
/// }
/// ```
pub struct ServerRef<S> {
    node: Node,
    to: OwnedTo,
    server: PhantomData<fn() -> S>,
}

impl Node {
    /// Refers to a server by its pid, name or global name: see [`To`]. Each request looks a name
    /// up, so the server need not run yet, and may restart or move.
    pub fn server<'a, S: GenServer>(&self, to: impl Into<To<'a>>) -> ServerRef<S> {
        ServerRef {
            node: self.clone(),
            to: OwnedTo::new(to.into()),
            server: PhantomData,
        }
    }
}

impl<S: GenServer> ServerRef<S> {
    /// `GenServer.call/3`. `R` is the type of the reply.
    ///
    /// # Errors
    /// As [`Node::call`]. The reply `{:error, {:bad_request, text}}` is [`Error::BadRequest`].
    pub async fn call<R: DeserializeOwned>(
        &self,
        request: S::Call,
        limit: Duration,
    ) -> Result<R, Error>
    where
        S::Call: Serialize,
    {
        let reply = self.node.call_for_term(self.to.as_to(), request, limit);
        let reply = reply.await?;
        match bad_request(&reply) {
            Some(why) => Err(Error::BadRequest {
                server: self.to.as_to().to_string(),
                why: String::from_utf8_lossy(why).into_owned(),
            }),
            None => decode(&self.node.client(), &reply),
        }
    }

    /// `GenServer.cast/2`.
    ///
    /// # Errors
    /// As [`Node::send`].
    pub async fn cast(&self, request: S::Cast) -> Result<(), Error>
    where
        S::Cast: Serialize,
    {
        self.node.cast(self.to.as_to(), request).await
    }
}

impl<S> Clone for ServerRef<S> {
    fn clone(&self) -> Self {
        Self {
            node: self.node.clone(),
            to: self.to.clone(),
            server: PhantomData,
        }
    }
}

impl<S> fmt::Debug for ServerRef<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerRef({})", self.to.as_to())
    }
}

/// The text of `{error, {bad_request, text}}`.
fn bad_request(reply: &Term) -> Option<&[u8]> {
    let [error, reason] = reply.as_tuple()? else {
        return None;
    };
    let [tag, text] = reason.as_tuple()? else {
        return None;
    };
    text.as_binary()
        .filter(|_| error.is_atom("error") && tag.is_atom("bad_request"))
}
