//! What one server answered in a failed lookup.

use std::fmt;
use std::net::SocketAddr;

use trunkline_proto::FileLimit;

use super::servers::PORT;

/// One server, and why it gave no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The address of the server.
    pub server: SocketAddr,
    /// The result.
    pub said: Said,
}

/// Why a server gave no answer. The same fault always has the same text, so that a lasting fault is
/// one line in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Said {
    /// NXDOMAIN: the name does not exist. No other server is asked after this.
    NoSuchName,
    /// SERVFAIL: the server could not find the answer.
    ServerFailure,
    /// REFUSED: the server does not answer us.
    Refused,
    /// Any other response code, by its name or number.
    Code(String),
    /// No answer came in time.
    Timeout,
    /// The port is closed.
    Closed,
    /// The server can't be reached, with the reason.
    Unreachable(String),
    /// The answer does not fit into UDP, with the result over TCP.
    NotOverTcp(Box<Self>),
    /// The packet is not a valid answer to the query.
    NoAnswer(Flaw),
    /// The query was not sent, because this side has no file descriptor left.
    FileLimit(FileLimit),
}

/// Why a packet is not a valid answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// It cannot be decoded.
    Malformed,
    /// It answers another question.
    OtherQuestion,
    /// It has records, but none of the requested name and type.
    OtherNames,
    /// Its aliases (CNAME) don't end within the number that we follow.
    Aliases,
    /// It refers to other servers.
    Referral,
    /// It is truncated although it came over TCP.
    CutOff,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let server = Shown(self.server);
        match &self.said {
            Said::Closed => write!(f, "nothing answers at {server}"),
            said => write!(f, "{server} {said}"),
        }
    }
}

/// A clause whose subject is the server.
impl fmt::Display for Said {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoSuchName => f.write_str("knows no such name (NXDOMAIN)"),
            Self::ServerFailure => f.write_str("failed (SERVFAIL)"),
            Self::Refused => f.write_str("refused to answer (REFUSED)"),
            Self::Code(code) => write!(f, "answered {code}"),
            Self::Timeout => f.write_str("did not answer in time"),
            Self::Closed => f.write_str("does not listen there"),
            Self::Unreachable(why) => write!(f, "cannot be reached: {why}"),
            Self::NotOverTcp(said) => {
                write!(f, "has an answer too long for UDP, and over TCP it {said}")
            }
            Self::NoAnswer(flaw) => write!(f, "{flaw}"),
            Self::FileLimit(limit) => write!(f, "was not asked: {limit}"),
        }
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Malformed => "sent an answer that cannot be read",
            Self::OtherQuestion => "sent an answer to another question",
            Self::OtherNames => "sent only records of other names or types",
            Self::Aliases => "sent aliases (CNAME) that lead nowhere",
            Self::Referral => "knows only other servers (a referral)",
            Self::CutOff => "sent an answer that is cut off",
        })
    }
}

/// Shows a server as in `nameservers`, without the port if it is 53.
pub(super) struct Shown(pub(super) SocketAddr);

impl fmt::Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.port() == PORT {
            self.0.ip().fmt(f)
        } else {
            self.0.fmt(f)
        }
    }
}
