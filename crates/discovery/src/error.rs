//! The errors of sources.

use std::error::Error;
use std::fmt;
use std::process::ExitStatus;
use std::time::Duration;

use trunkline_reconcile::evidence::{Answer, Unknown};

use crate::clip::clip;
use crate::config::SecretText;
use crate::dns::{Said, Verdict};
use crate::port_mapper::MapperFailure;

/// Why a source could not answer. `Display` is one clause that says what failed and where.
/// [`cure`](Self::cure) says what to do. Neither contains a secret. The source's last good answer
/// stands.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DiscoverError {
    /// A name could not be resolved, because of the network or the DNS.
    #[error("{name} cannot be resolved: {why}")]
    Dns {
        /// The requested name.
        name: String,
        /// The resolver's error.
        why: DnsFailure,
    },
    /// No connection could be made, because of the network.
    #[error("cannot connect to {to}: {why}")]
    Connect {
        /// Host and port.
        to: String,
        /// Refused, unreachable, …
        why: String,
    },
    /// The TLS handshake failed, because of the peer or our trust in it.
    #[error("TLS with {to} failed: {why}")]
    Tls {
        /// Host and port.
        to: String,
        /// The error of rustls.
        why: String,
    },
    /// No answer came in time, because of the network or the peer.
    #[error("no answer from {from} in time")]
    Timeout {
        /// The peer.
        from: String,
        /// The time limit.
        after: Duration,
    },
    /// The peer refused: it answered with an error status.
    #[error("{what}")]
    Status {
        /// The HTTP status.
        status: u16,
        /// The peer and its message, as one clause.
        what: String,
        /// What to do about it.
        cure: String,
        /// The time until it allows the next request.
        retry_after: Option<Duration>,
    },
    /// The peer sent more bytes than a valid answer has.
    #[error("the answer of {from} is larger than {limit} bytes")]
    BodyTooLarge {
        /// The peer.
        from: String,
        /// The limit in bytes.
        limit: usize,
    },
    /// The peer's answer does not match its documentation.
    #[error("the answer of {from} cannot be read: {why}")]
    BadBody {
        /// The peer.
        from: String,
        /// The position in the answer, and what is wrong.
        why: String,
    },
    /// The peer refers to another origin, which must not get our token.
    #[error("{from} names {next} as its next page, which is another origin")]
    OtherOrigin {
        /// The peer.
        from: String,
        /// The origin of the next page.
        next: String,
    },
    /// The port mapper of a host gave no list, because of the network or the host.
    #[error("{host}: {why}")]
    PortMapper {
        /// The host.
        host: String,
        /// The cause.
        why: MapperFailure,
    },
    /// A configured file on this host can't be used.
    #[error("{path}: {why}")]
    File {
        /// The file.
        path: String,
        /// What is wrong and where in it, as one clause.
        why: String,
        /// What to do about it.
        cure: String,
    },
    /// A configured program has failed.
    #[error("{program}: it ended with {status}")]
    #[non_exhaustive]
    Program {
        /// The program.
        program: String,
        /// How it ended.
        status: ExitStatus,
        /// The last line of its standard error, which may hold a token. Empty if there is none.
        secret_line: SecretText,
    },
    /// A socket of this host can't be used, or gets no packets.
    #[error("{what}")]
    Socket {
        /// What is wrong, as one clause.
        what: String,
        /// What to do about it.
        cure: String,
    },
    /// A registry accepts our own entry and doesn't show it, because of a permission or a pooler.
    #[error("{what}")]
    #[non_exhaustive]
    OwnEntryHidden {
        /// The registry and the entry, as one clause.
        what: String,
        /// What to do about it.
        cure: String,
        /// The entries that it does show. Their nodes are still dialled.
        shown: Box<Answer>,
    },
    /// Something is not known yet, or not configured.
    #[error("{what}")]
    NotReady {
        /// What is missing, as one clause.
        what: String,
        /// What to do about it.
        cure: String,
    },
}

/// Is in the `why` of [`DiscoverError::Tls`] when the server refuses us, not we the server.
pub(crate) const CLIENT_CERTIFICATE: &str = "client certificate";

/// Is in the text of a TLS error that names an algorithm which we lack.
pub(crate) const SIGNED_WITH: &str = "its certificate is signed with";

/// Is in the text of a TLS error when the server accepts nothing of what we offer.
pub(crate) const NO_HANDSHAKE: &str = "it refuses the handshake (HandshakeFailure)";

/// The fix for a TLS error with this text, if algorithms are or may be its cause.
pub(crate) fn algorithm_cure(text: &str) -> Option<&'static str> {
    if text.contains(NO_HANDSHAKE) {
        return Some(
            "the server's log says why: it may demand a client certificate, or have a P-521, RSA-PSS or Ed448 key, which is not supported",
        );
    }
    text.contains(SIGNED_WITH).then_some(
        "sign it with SHA-256 or SHA-384, by a CA whose key is RSA, P-256, P-384 or Ed25519",
    )
}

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
    /// Another cause: the system's configuration can't be read.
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

impl DiscoverError {
    /// What to do about it, as one clause.
    pub fn cure(&self) -> String {
        match self {
            Self::Dns { why, .. } => why.cure().into(),
            Self::Connect { .. } => {
                "check that the address is right and that no firewall is between".into()
            }
            Self::Tls { why, .. } if why.contains(CLIENT_CERTIFICATE) => {
                "use a certificate from a CA that the server trusts, as with client_cert_file"
                    .into()
            }
            Self::Tls { why, .. } => algorithm_cure(why)
                .unwrap_or("check the clock and the certificates of this host, or name the CA with api_ca_file")
                .into(),
            Self::Timeout { .. } => "retrying; check that no firewall drops the packets".into(),
            Self::PortMapper { why, .. } => why.cure().into(),
            Self::Program { .. } => {
                "run it by hand as the user of this agent; trunkline discover shows its last error line".into()
            }
            Self::Status { cure, .. }
            | Self::File { cure, .. }
            | Self::Socket { cure, .. }
            | Self::OwnEntryHidden { cure, .. }
            | Self::NotReady { cure, .. } => cure.clone(),
            Self::BodyTooLarge { .. } | Self::BadBody { .. } => {
                "check that the address is that of the API and not of a proxy or portal".into()
            }
            Self::OtherOrigin { .. } => {
                "set api_url to the origin that the API itself uses in its links".into()
            }
        }
    }

    /// The failure of a program that printed `errors`.
    pub(crate) fn of_program(program: String, status: ExitStatus, errors: &[u8]) -> Self {
        let errors = String::from_utf8_lossy(errors);
        let mut lines = errors.split(['\n', '\r']).map(str::trim);
        let last = lines.rfind(|line| !line.is_empty()).unwrap_or_default();
        Self::Program {
            program,
            status,
            secret_line: SecretText::new(clip(last)),
        }
    }

    /// Says what to do when a server of this host can't be connected to.
    pub(crate) fn or_connect(self, cure: &str) -> Self {
        match self {
            Self::Connect { .. } => Self::Socket {
                what: self.to_string(),
                cure: cure.into(),
            },
            other => other,
        }
    }

    /// The nodes that a source lists although it fails. See [`OwnEntryHidden`](Self::OwnEntryHidden).
    pub fn shown(&self) -> Option<&Answer> {
        match self {
            Self::OwnEntryHidden { shown, .. } => Some(shown),
            _ => None,
        }
    }

    /// The time until the peer allows the next request.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Status { retry_after, .. } => *retry_after,
            _ => None,
        }
    }

    /// Whether only a change by a person helps (a token, a configuration), so that an early retry
    /// is useless.
    pub fn is_lasting(&self) -> bool {
        match self {
            Self::Status { status, .. } => {
                (400..500).contains(status) && !matches!(status, 408 | 425 | 429)
            }
            Self::OtherOrigin { .. } => true,
            _ => false,
        }
    }
}

impl DnsFailure {
    /// The answers of the servers that were asked.
    pub fn said(&self) -> impl Iterator<Item = &Said> {
        let verdicts = match self {
            Self::Servers { verdicts, .. } => verdicts.as_slice(),
            _ => &[],
        };
        verdicts.iter().map(|verdict| &verdict.said)
    }

    fn cure(&self) -> &'static str {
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

impl From<&DiscoverError> for Unknown {
    fn from(error: &DiscoverError) -> Self {
        Self {
            what: error.to_string(),
            cure: error.cure(),
        }
    }
}

impl From<DiscoverError> for Unknown {
    fn from(error: DiscoverError) -> Self {
        Self::from(&error)
    }
}
