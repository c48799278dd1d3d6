//! The reason for a failed TLS handshake, for an operator.

use std::io;

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};
use trunkline_proto::{Reason, TlsFault};

use crate::verify::Refused;

/// This node's end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// This node called.
    Caller {
        /// Whether it has a certificate to show.
        shows: bool,
    },
    /// This node was called.
    Called,
}

/// The reason in the error of a read or write that rustls refused; `None` for an error of the
/// socket.
///
/// With TLS 1.3 a caller learns only after its handshake that the other node refuses it.
#[must_use]
pub fn explain(why: &io::Error, side: Side) -> Option<Reason> {
    let error = why.get_ref()?.downcast_ref()?;
    Some(of_error(error, side))
}

fn of_error(error: &Error, side: Side) -> Reason {
    let (fault, detail) = match error {
        Error::InvalidCertificate(why) => {
            let (fault, what) = of_certificate(why);
            (fault, format!("the other node's certificate {what}"))
        }
        Error::NoCertificatesPresented => {
            let detail = "the caller sent no certificate".to_owned();
            (TlsFault::TheirNone, detail)
        }
        Error::AlertReceived(alert) => {
            let (fault, what) = of_alert(*alert, side);
            (fault, format!("the other node {what} ({})", name(*alert)))
        }
        Error::PeerIncompatible(why) => {
            let why = format!("{why:?}");
            let (fault, what) = if why.contains("Tls12") || why.contains("Version") {
                (TlsFault::Version, "TLS version")
            } else {
                (TlsFault::Ciphers, "cipher suite, curve or signature")
            };
            (fault, format!("no {what} in common ({why})"))
        }
        Error::InvalidMessage(InvalidMessage::UnknownProtocolVersion) => {
            let detail = "the other end does not support TLS 1.2 or newer".to_owned();
            (TlsFault::Version, detail)
        }
        other => (TlsFault::Other, other.to_string()),
    };
    Reason::TlsFailed { fault, detail }
}

/// This node refuses the peer's certificate.
fn of_certificate(why: &CertificateError) -> (TlsFault, String) {
    match why {
        CertificateError::ExpiredContext { time, not_after } => {
            let what = format!("expired {} ago", age(*not_after, *time));
            (TlsFault::TheirExpired, what)
        }
        CertificateError::NotValidYetContext { time, not_before } => {
            let what = format!("is not valid for another {}", age(*time, *not_before));
            (TlsFault::TheirExpired, what)
        }
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            let what = "is not signed by a trusted authority".to_owned();
            (TlsFault::TheirAuthority, what)
        }
        CertificateError::Other(other) => match other.0.downcast_ref() {
            Some(why @ Refused::Host { .. }) => {
                (TlsFault::TheirHost, format!("is for another host: {why}"))
            }
            _ => (TlsFault::TheirCertificate, format!("is refused: {other}")),
        },
        other => (TlsFault::TheirCertificate, format!("is refused: {other}")),
    }
}

/// The peer refuses this node.
fn of_alert(alert: AlertDescription, side: Side) -> (TlsFault, &'static str) {
    use AlertDescription as A;
    use TlsFault as F;

    match (alert, side) {
        (A::CertificateExpired, _) => (
            F::OurExpired,
            "refuses this node's certificate: it has expired",
        ),
        (A::UnknownCA, _) => (
            F::OurAuthority,
            "refuses this node's certificate: it does not trust the authority that signed it",
        ),
        (
            A::BadCertificate
            | A::CertificateUnknown
            | A::UnsupportedCertificate
            | A::CertificateRevoked,
            _,
        ) => (F::OurCertificate, "refuses this node's certificate"),
        (A::CertificateRequired, _) => (F::OurNone, "requires a certificate, and none was sent"),
        (A::ProtocolVersion, _) => (F::Version, "has no TLS version in common"),
        (A::InsufficientSecurity, _) => (F::Ciphers, "has no cipher suite in common"),
        // OTP sends it for many causes: see `docs/guides/tls.md`.
        (A::HandshakeFailure, Side::Called) => (
            F::OurCertificate,
            "refuses this node's certificate, as OTP does when a certificate is for another host",
        ),
        (A::HandshakeFailure, Side::Caller { shows: false }) => (
            F::OurNone,
            "aborted the handshake; it may require a certificate, and none is configured here",
        ),
        (A::HandshakeFailure, Side::Caller { shows: true }) => (
            F::OurCertificate,
            "refuses this node's certificate, or has no cipher suite in common",
        ),
        _ => (F::Other, "aborted the handshake"),
    }
}

/// The name in the specification: `BadCertificate` is `bad_certificate`.
fn name(alert: AlertDescription) -> String {
    let mut name = String::new();
    let mut after_small = false;
    for c in format!("{alert:?}").chars() {
        if c.is_uppercase() && after_small {
            name.push('_');
        }
        after_small = c.is_lowercase();
        name.push(c.to_ascii_lowercase());
    }
    name
}

fn age(from: UnixTime, to: UnixTime) -> String {
    let seconds = to.as_secs().saturating_sub(from.as_secs());
    let (count, unit) = match seconds {
        0..120 => (seconds, "second"),
        120..7_200 => (seconds / 60, "minute"),
        7_200..172_800 => (seconds / 3_600, "hour"),
        _ => (seconds / 86_400, "day"),
    };
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} {unit}{plural}")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn fault(reason: &Reason) -> TlsFault {
        match reason {
            Reason::TlsFailed { fault, .. } => *fault,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn alerts_as_the_end_hears_them() {
        let alert = |alert, side| fault(&of_error(&Error::AlertReceived(alert), side));
        let bare = Side::Caller { shows: false };
        let shown = Side::Caller { shows: true };
        use AlertDescription as A;
        assert_eq!(alert(A::HandshakeFailure, bare), TlsFault::OurNone);
        assert_eq!(alert(A::HandshakeFailure, shown), TlsFault::OurCertificate);
        assert_eq!(
            alert(A::HandshakeFailure, Side::Called),
            TlsFault::OurCertificate
        );
        assert_eq!(alert(A::CertificateExpired, shown), TlsFault::OurExpired);
        assert_eq!(alert(A::UnknownCA, Side::Called), TlsFault::OurAuthority);
        assert_eq!(alert(A::ProtocolVersion, bare), TlsFault::Version);
        assert_eq!(name(A::UnknownCA), "unknown_ca");
        let odd = of_error(&Error::AlertReceived(A::InternalError), bare);
        assert_eq!(
            odd.to_string(),
            "TLS failed: the other node aborted the handshake (internal_error)"
        );
    }

    #[test]
    fn how_long_ago() {
        let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        assert_eq!(age(at(0), at(1)), "1 second");
        assert_eq!(age(at(0), at(86_400)), "24 hours");
        assert_eq!(age(at(0), at(200_000)), "2 days");
        assert_eq!(age(at(5), at(0)), "0 seconds");
    }
}
