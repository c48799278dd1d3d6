//! Receives messages as the program's own types.

use std::future::poll_fn;

use serde_core::de::DeserializeOwned;
use trunkline_etf::{ConvertError, Limits, Term, from_raw, from_term};

use super::{Mark, Process};
use crate::Message;

/// What [`Process::recv_as`] has received.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Typed<T> {
    /// A message of the expected type.
    Value(T),
    /// Another message, and why it does not fit the type.
    Mismatch(Term, ConvertError),
    /// An exit signal, or the message of a monitor.
    Signal(Message),
}

impl<T: DeserializeOwned> Typed<T> {
    fn of(message: Message) -> Self {
        match message {
            Message::Term(term) => {
                from_term(&term).map_or_else(|error| Self::Mismatch(term, error), Self::Value)
            }
            signal => Self::Signal(signal),
        }
    }
}

impl Process {
    /// As [`recv`](Self::recv), and converts the message by the table of [`trunkline_etf::to_term`].
    /// A message from another node is read from its bytes, without building a term. Cancel safe.
    pub async fn recv_as<T: DeserializeOwned>(&mut self) -> Option<Typed<T>> {
        if let Some(skipped) = self.unskip(Mark(0), |_| true) {
            return Some(Typed::of(skipped));
        }
        let limits = Limits::default();
        loop {
            poll_fn(|cx| self.poll_next(cx)).await?;
            let queue = &mut self.received.queue;
            let typed = match queue.pop_encoded() {
                Some(raw) => from_raw(&raw, &limits)
                    .map(Typed::Value)
                    .or_else(|error| Ok(Typed::Mismatch(raw.decode(&limits)?, error))),
                None => queue.pop()?.0.map(Typed::of),
            };
            self.release();
            match typed {
                Ok(typed) => return Some(typed),
                Err(why) => self.warn_undecodable(why),
            }
        }
    }
}
