//! The messages that a process receives.

use trunkline_etf::{Atom, Pid, Reference, Term, atom};
use trunkline_proto::control::PidOrName;

/// A message that a process receives.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Message {
    /// An ordinary message, as sent by `Dest ! Message`.
    Term(Term),
    /// A linked process ended, or a process called `exit/2`. Only processes that trap exits receive
    /// this.
    Exit {
        /// The process that ended or called `exit/2`.
        from: Pid,
        /// The exit reason. `noproc`: the process does not exist. `noconnection`: the connection to
        /// its node was lost.
        reason: Term,
    },
    /// A monitored process ended or does not exist.
    Down {
        /// The reference of the monitor.
        reference: Reference,
        /// The node of the monitored process.
        node: Atom,
        /// The monitored process, by pid or by name as the monitor was given it.
        from: PidOrName,
        /// The exit reason. `noproc`: the process does not exist. `noconnection`: the connection to
        /// its node was lost.
        reason: Term,
    },
    /// The connection to a monitored node was lost or could not be made.
    NodeDown {
        /// The name of the monitored node.
        node: Atom,
    },
}

impl Message {
    /// The term of an ordinary message, `None` for signals.
    pub const fn as_term(&self) -> Option<&Term> {
        match self {
            Self::Term(term) => Some(term),
            _ => None,
        }
    }

    /// The message as an Erlang process gets it: the term of an ordinary message,
    /// `{nodedown, Node}`, `{'EXIT', Pid, Reason}`, or `{'DOWN', Reference, process, Who, Reason}`
    /// with a pid or `{Name, Node}`.
    pub fn into_term(self) -> Term {
        match self {
            Self::Term(term) => term,
            Self::Exit { from, reason } => {
                Term::tuple([atom!("EXIT").into(), Term::from(from), reason])
            }
            Self::Down {
                reference,
                node,
                from,
                reason,
            } => Term::tuple([
                atom!("DOWN").into(),
                Term::from(reference),
                atom!("process").into(),
                match from {
                    PidOrName::Pid(pid) => pid.into(),
                    PidOrName::Name(name) => Term::tuple([name, node]),
                },
                reason,
            ]),
            Self::NodeDown { node } => Term::tuple([atom!("nodedown"), node]),
        }
    }
}
