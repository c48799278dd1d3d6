//! The error of a lookup, and what to do about it.

use std::error::Error;
use std::fmt;

use super::verdict::{Said, Verdict};

/// Why a DNS query failed. A name without records of the requested type is not a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DnsFailure {
    /// No server gave an answer.
    Servers {
        /// The servers that were asked for the most relevant name in `tried`, in the order of the
        /// configuration. That is the name as written, if it was tried first.
        verdicts: Vec<Verdict>,
        /// The name and its completions from the search list, in the order in which they were
        /// tried.
        tried: Vec<String>,
    },
    /// The text is not a domain name.
    BadName,
    /// The name exists and has neither A nor AAAA records.
    NoAddress,
    /// The lookup failed for another reason: the system's configuration can't be read.
    Other(String),
}

impl fmt::Display for DnsFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Servers { verdicts, tried } => {
                let said: Vec<_> = verdicts.iter().map(ToString::to_string).collect();
                f.write_str(&said.join(", "))?;
                if tried.len() > 1 {
                    write!(f, " (tried {})", tried.join(", "))?;
                }
                Ok(())
            }
            Self::BadName => f.write_str("not a domain name"),
            Self::NoAddress => f.write_str("the name has no address"),
            Self::Other(what) => f.write_str(what),
        }
    }
}

impl Error for DnsFailure {}

impl DnsFailure {
    /// The answers of the servers that were asked.
    pub fn said(&self) -> impl Iterator<Item = &Said> {
        let verdicts = match self {
            Self::Servers { verdicts, .. } => verdicts.as_slice(),
            _ => &[],
        };
        verdicts.iter().map(|verdict| &verdict.said)
    }

    /// Whether each server that was asked said NXDOMAIN. If one failed, the next may not know a
    /// private zone.
    pub(crate) fn is_missing_name(&self) -> bool {
        self.said().next().is_some() && self.said().all(|said| *said == Said::NoSuchName)
    }

    /// Whether a server said SERVFAIL or had its port closed, and none was waited for in vain. A
    /// later server's NXDOMAIN changes nothing, because it may not know a private zone.
    pub(crate) fn is_transient(&self) -> bool {
        let passes = |said: &Said| matches!(said, Said::ServerFailure | Said::Closed);
        self.said().any(passes) && !self.said().any(|said| *said == Said::Timeout)
    }

    /// What to do about the failure, as one clause.
    pub(crate) fn cure(&self) -> &'static str {
        let limit = self.said().find_map(|said| match said {
            Said::FileLimit(limit) => Some(limit),
            _ => None,
        });
        if let Some(limit) = limit {
            return limit.cure();
        }
        let any = |wanted: fn(&Said) -> bool| self.said().any(wanted);
        match self {
            Self::BadName => "check the spelling of the name",
            Self::NoAddress => "give the name an A or AAAA record, or correct it",
            _ if any(|said| *said == Said::NoSuchName) => {
                "check the spelling of the name, and that it has records"
            }
            _ if any(|said| matches!(said, Said::NotOverTcp(_))) => {
                "let TCP to port 53 of the name server through"
            }
            _ if any(|said| *said == Said::Refused) => {
                "ask a name server that serves this host: set nameservers"
            }
            _ => "retrying; check /etc/resolv.conf or nameservers",
        }
    }
}
