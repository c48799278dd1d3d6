//! Typed functions that other nodes call.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt as _};
use serde::de::{self, DeserializeOwned, Visitor};
use serde::{Deserializer, Serialize};
use trunkline_etf::{Term, from_term, term, to_term};
use trunkline_node::{CallError, Dest, Exception, Process};

use crate::Node;
use crate::cluster::lock;

type Outcome = Result<Term, Exception>;
type Handler = dyn Fn(Vec<Term>) -> Result<BoxFuture<'static, Outcome>, Exception> + Send + Sync;
type ByArity = HashMap<usize, Arc<Handler>>;

/// The handlers of each module and function. The core owns them, and drops them at its shutdown.
pub(super) type Exports = Mutex<HashMap<[String; 2], Weak<ByArity>>>;

impl Node {
    /// Lets other nodes call `run` through `:erpc`, `:rpc` and `Node.spawn/4`. Each call runs in a
    /// process of its own.
    ///
    /// `run` takes its arguments as a tuple, whose length is the arity: `()`, `(a,)`, `(a, b)`. Any
    /// other type is a single argument. A name can be exported with several arities.
    ///
    /// The caller gets the error `{:badarg, text}` for arguments of another type, and
    /// `{:panic, text, place}` for a panic. An `Err` is an ordinary value: `{:error, reason}`.
    ///
    /// # Panics
    /// If a name has more than 255 characters.
    pub fn export<A, F>(
        &self,
        module: &str,
        function: &str,
        run: impl Fn(A) -> F + Send + Sync + 'static,
    ) where
        A: DeserializeOwned,
        F: Future<Output: Serialize> + Send + 'static,
    {
        let mut length = None;
        A::deserialize(TupleLength(&mut length)).ok();
        let handler: Arc<Handler> = Arc::new(move |mut args| {
            let args = match length {
                Some(0) => term!(nil),
                Some(_) => Term::tuple(args),
                None => args.pop().unwrap_or_default(),
            };
            let args = from_term(&args).map_err(|why| raise("badarg", &why))?;
            let encode = |value| to_term(&value).map_err(|why| raise("bad_reply", &why));
            Ok(run(args).map(encode).boxed())
        });

        let mut exports = lock(&self.shared.exports);
        let entry = exports
            .entry([module, function].map(str::to_owned))
            .or_default();
        let mut handlers = entry.upgrade().unwrap_or_default();
        Arc::make_mut(&mut handlers).insert(length.unwrap_or(1), handler);
        *entry = Arc::downgrade(&handlers);
        self.core().export(module, function, move |args, _| {
            let handler = handlers.get(&args.len()).cloned();
            async move { handler.ok_or_else(undef)?(args)?.await }
        });
    }
}

/// Tools such as `erl_call` can only call functions, so they reach a server through these.
pub(super) fn export_server_call(core: &trunkline_node::Node) {
    core.export("gen_server", "call", call_server);
    core.export("Elixir.GenServer", "call", call_server);
}

async fn call_server(args: Vec<Term>, process: Process) -> Outcome {
    let badarg = || Exception::Error(term!(badarg));
    let (server, request, millis) = match &args[..] {
        [server, request] => (server, request, DEFAULT_CALL_MILLIS),
        [server, request, limit] if limit.is_atom("infinity") => (server, request, u64::MAX),
        [server, request, limit] => (server, request, limit.as_u64().ok_or_else(badarg)?),
        _ => return Err(undef()),
    };
    let name = server.as_atom().map(Dest::from);
    let server = server
        .as_pid()
        .map(Dest::from)
        .or(name)
        .ok_or_else(badarg)?;
    let reason = match process
        .call(server, request, Duration::from_millis(millis))
        .await
    {
        Ok(reply) => return Ok(reply),
        Err(CallError::NoProcess) => term!(noproc),
        Err(CallError::Timeout) => term!(timeout),
        Err(CallError::Exit(reason)) => reason,
        Err(other) => other.to_string().as_str().into(),
    };
    Err(Exception::Exit(
        term!({(reason), {gen_server, call, (args)}}),
    ))
}

fn undef() -> Exception {
    Exception::Error(term!(undef))
}

fn raise(tag: &'static str, why: &impl ToString) -> Exception {
    Exception::Error(term!({(Term::atom(tag)), (why.to_string().as_str())}))
}

/// A deserializer without data. It records the length of the tuple that a type asks for.
struct TupleLength<'a>(&'a mut Option<usize>);

impl<'de> Deserializer<'de> for TupleLength<'_> {
    type Error = de::value::Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Self::Error> {
        Err(de::Error::custom("no data"))
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        self.deserialize_tuple(0, visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        *self.0 = Some(length);
        self.deserialize_any(visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option
        unit_struct newtype_struct seq tuple_struct map struct enum identifier ignored_any
    }
}

/// The time limit of `gen_server:call/2`.
const DEFAULT_CALL_MILLIS: u64 = 5000;
