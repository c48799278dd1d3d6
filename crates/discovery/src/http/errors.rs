//! Translates reqwest's errors.

use std::error::Error;
use std::io;
use std::time::Duration;

use rustls::{AlertDescription, CertificateError};
use trunkline_proto::FileLimit;
use trunkline_proto::algorithms::unsupported;

use super::Proxy;
use crate::DiscoverError;
use crate::error::{Cause, DnsFailure};

/// Finds the cause of `error`, which reqwest hides in a chain of sources.
pub(super) fn classify(error: &reqwest::Error, from: &str, timeout: Duration) -> DiscoverError {
    let from = || from.to_owned();
    if let Some(why) = find::<DnsFailure>(error) {
        return DiscoverError::Dns {
            name: host(&from()),
            why: why.clone(),
        };
    }

    let cause = cause(error);
    if let Some(why) = find_tls(error) {
        return DiscoverError::Tls {
            to: from(),
            why,
            cause,
        };
    }

    // A timeout during the connect and a later one have the same cause, so both have the same line
    // in the log.
    if error.is_timeout() {
        return DiscoverError::Timeout {
            from: from(),
            after: timeout,
        };
    }

    let code = find::<io::Error>(error).and_then(io::Error::raw_os_error);
    if let Some(limit) = FileLimit::from_os_error(code) {
        return DiscoverError::NotReady {
            what: format!("cannot connect to {}: {limit}", from()),
            cure: limit.cure().into(),
        };
    }

    if error.is_connect() {
        let why = find::<io::Error>(error).map_or_else(|| root(error), io_text);
        return DiscoverError::Connect {
            to: from(),
            why,
            cause,
        };
    }

    DiscoverError::BadBody {
        from: from(),
        why: root(error),
    }
    .transient_if(cause == Cause::Transient)
}

/// The same for a request through `proxy`.
pub(super) fn through(
    proxy: &Proxy,
    error: &reqwest::Error,
    from: &str,
    timeout: Duration,
) -> DiscoverError {
    let error = classify(error, from, timeout);
    let is_transient = error.is_transient();
    let why = match error {
        DiscoverError::Dns { why, .. } => format!("the proxy's name cannot be resolved: {why}"),
        // hyper-util doesn't export the type of these errors.
        DiscoverError::Connect { why, .. } if why.ends_with("proxy authorization required") => {
            "the proxy demands a user and password, or refuses ours (407)".into()
        }
        DiscoverError::Connect { why, .. } if why == "tunnel error: unsuccessful" => {
            "the proxy refuses this host, or doesn't reach it".into()
        }
        DiscoverError::Connect { why, .. } => why,
        other => return other,
    };
    DiscoverError::Socket {
        what: format!("cannot connect to {from}: {why}"),
        cure: proxy.cure(),
    }
    .transient_if(is_transient)
}

/// The whole chain on one line, for errors of no known kind.
pub(crate) fn chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        text = format!("{text}: {cause}");
        next = cause.source();
    }
    match rustls_error(error) {
        Some(tls) => text.replace(&tls.to_string(), &explain_tls(tls).0),
        None => text,
    }
}

/// The cause in the chain of `error`.
pub(crate) fn cause(error: &(dyn Error + 'static)) -> Cause {
    if let Some(tls) = rustls_error(error) {
        return explain_tls(tls).1;
    }
    let Some(io) = find::<io::Error>(error) else {
        return Cause::Other;
    };
    match (io.kind(), io.get_ref()) {
        (io::ErrorKind::ConnectionRefused | io::ErrorKind::ConnectionReset, _) => Cause::Transient,
        // An error in the TLS handshake is inside another one, whose `source` skips it.
        (_, Some(wrapped)) => cause(wrapped),
        (_, None) => Cause::Other,
    }
}

/// The error without numbers.
pub(crate) fn io_text(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => "connection refused".into(),
        io::ErrorKind::HostUnreachable => "no route to the host".into(),
        io::ErrorKind::NetworkUnreachable => "the network is unreachable".into(),
        io::ErrorKind::ConnectionReset => "the connection was reset".into(),
        io::ErrorKind::TimedOut => "no answer".into(),
        io::ErrorKind::NotFound => "there is no such socket".into(),
        io::ErrorKind::PermissionDenied => "permission denied".into(),
        _ => find_tls(error).unwrap_or_else(|| error.to_string()),
    }
}

fn find<'a, T: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a T> {
    let mut next = Some(error);
    while let Some(error) = next {
        if let Some(found) = error.downcast_ref::<T>() {
            return Some(found);
        }
        next = error.source();
    }
    None
}

/// What went wrong in TLS, if that is the cause.
fn find_tls(error: &(dyn Error + 'static)) -> Option<String> {
    rustls_error(error).map(|tls| explain_tls(tls).0)
}

/// rustls' errors are inside `io::Error`s, whose `source` skips them.
fn rustls_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    if let Some(tls) = error.downcast_ref::<rustls::Error>() {
        return Some(tls);
    }
    let io = error.downcast_ref::<io::Error>();
    match io.and_then(io::Error::get_ref) {
        Some(wrapped) => rustls_error(wrapped),
        None => rustls_error(error.source()?),
    }
}

/// Removes the times that rustls adds, so that the same fault always has the same text.
fn explain_tls(error: &rustls::Error) -> (String, Cause) {
    let reason = match error {
        rustls::Error::InvalidCertificate(reason) => reason,
        rustls::Error::AlertReceived(AlertDescription::CertificateRequired) => {
            return (
                "it demands a client certificate".into(),
                Cause::ClientCertificate,
            );
        }
        rustls::Error::AlertReceived(
            alert @ (AlertDescription::BadCertificate
            | AlertDescription::UnknownCA
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown
            | AlertDescription::UnsupportedCertificate),
        ) => {
            let text = format!("it has got no client certificate that it accepts ({alert:?})");
            return (text, Cause::ClientCertificate);
        }
        // The server doesn't say why, and shows no certificate.
        rustls::Error::AlertReceived(AlertDescription::HandshakeFailure) => {
            let text = "it refuses the handshake (HandshakeFailure)";
            return (text.into(), Cause::NoHandshake);
        }
        _ => return (error.to_string(), Cause::Other),
    };

    let signed_with = |name| {
        (
            format!("its certificate is signed with {name}"),
            Cause::Algorithm,
        )
    };
    let text = match reason {
        CertificateError::UnknownIssuer => {
            "its certificate is signed by a CA that is not trusted".into()
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "its certificate has expired".into()
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "its certificate is not valid yet".into()
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "its certificate is for another name".into()
        }
        CertificateError::UnsupportedSignatureAlgorithmContext {
            signature_algorithm_id: signature,
            ..
        } => return signed_with(unsupported(signature, None)),
        CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext {
            signature_algorithm_id: signature,
            public_key_algorithm_id: key,
        } => return signed_with(unsupported(signature, Some(key))),
        // These are the errors of webpki for which rustls has no variant.
        CertificateError::Other(other) => match other.to_string().as_str() {
            "UnsupportedCertVersion" => {
                "its certificate is X.509 version 1, and only version 3 with a subjectAltName is accepted".into()
            }
            "CaUsedAsEndEntity" => "its certificate is that of a CA (CA:TRUE), not of a server".into(),
            why => format!("its certificate is not accepted: {why}"),
        },
        _ => error.to_string(),
    };
    (text, Cause::Other)
}

fn root(error: &(dyn Error + 'static)) -> String {
    let mut last = error;
    while let Some(cause) = last.source() {
        last = cause;
    }
    last.to_string()
}

fn host(origin: &str) -> String {
    let authority = origin.split_once("://").map_or(origin, |(_, rest)| rest);
    authority
        .rsplit_once(':')
        .map_or(authority, |(host, _)| host)
        .to_owned()
}
