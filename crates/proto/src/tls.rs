//! The causes of failed TLS handshakes between two nodes.

/// The cause of a failed TLS handshake, as far as the reporting side knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum TlsFault {
    /// Our own option file, certificate or key can't be used.
    Setup,
    /// The peer's certificate is not valid now.
    TheirExpired,
    /// No authority that we trust has signed the peer's certificate.
    TheirAuthority,
    /// The peer's certificate does not name its host.
    TheirHost,
    /// The peer's certificate has another fault.
    TheirCertificate,
    /// The peer sent no certificate, but one is required.
    TheirNone,
    /// The peer reports that our certificate is not valid now.
    OurExpired,
    /// The peer trusts no authority that has signed our certificate.
    OurAuthority,
    /// The peer refuses our certificate for another reason.
    OurCertificate,
    /// The peer requires a certificate and we sent none.
    OurNone,
    /// The two sides have no TLS version in common.
    Version,
    /// The two sides have no cipher suite, curve or signature scheme in common.
    Ciphers,
    /// Anything else.
    Other,
}

impl TlsFault {
    /// The stable code.
    pub const fn code(self) -> &'static str {
        match self {
            Self::Setup => "setup",
            Self::TheirExpired => "their_certificate_expired",
            Self::TheirAuthority => "their_authority_unknown",
            Self::TheirHost => "their_host_mismatch",
            Self::TheirCertificate => "their_certificate_refused",
            Self::TheirNone => "their_certificate_missing",
            Self::OurExpired => "our_certificate_expired",
            Self::OurAuthority => "our_authority_unknown",
            Self::OurCertificate => "our_certificate_refused",
            Self::OurNone => "our_certificate_missing",
            Self::Version => "version",
            Self::Ciphers => "ciphers",
            Self::Other => "other",
        }
    }

    /// What to do about it, as one clause in the imperative.
    pub const fn cure(self) -> &'static str {
        match self {
            Self::Setup => "correct the files that [node.tls] or the option file names here",
            Self::TheirExpired => "renew that node's certificate, or correct the clocks",
            Self::TheirAuthority => {
                "put the CA that signed that node's certificate into cacertfile here"
            }
            Self::TheirHost => {
                "issue that node's certificate with the host part of its name as a DNS name"
            }
            Self::TheirCertificate => {
                "issue that node a new certificate of X.509 version 3, signed by the common CA"
            }
            Self::TheirNone => {
                "give that node certfile and keyfile in the client section of its option file"
            }
            Self::OurExpired => "renew this node's certificate, or correct the clocks",
            Self::OurAuthority => {
                "put the CA that signed this node's certificate into cacertfile on that node"
            }
            Self::OurCertificate => {
                "check that node's log, and issue this node a new certificate, signed by the common CA"
            }
            Self::OurNone => {
                "set certfile and keyfile here: that node requires a client certificate"
            }
            Self::Version => "allow a common TLS version in the option `versions` on both sides",
            Self::Ciphers => "allow common ciphers in the option `ciphers` on both sides",
            Self::Other => "check certificates, CA and host names on both sides",
        }
    }
}
