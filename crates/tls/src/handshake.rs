//! The two ends of a handshake, before its first byte, and the check of a caller after the last.

use std::net::IpAddr;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, ServerConnection};
use trunkline_proto::{Reason, TlsFault};

use crate::options::HostCheck;
use crate::{Names, Side, Tls};

/// Begins a call to the node on `host`, the part of its name after the `@`.
/// [`explain`](crate::explain) needs the side.
///
/// # Errors
/// When the options or their files are unusable.
pub fn calling(tls: &Tls, host: &str) -> Result<(ClientConnection, Side), Reason> {
    let config = tls.client().map_err(setup)?;
    let shows = config.client_auth_cert_resolver.has_certs();
    let host = match tls.0.roles.client.as_ref().map(|role| &role.host) {
        Some(HostCheck::Name(name)) => name,
        _ => host,
    };
    let name = ServerName::try_from(host.to_owned());
    let name = name.map_err(|_| setup(format!("{host} is not a valid name for a certificate")))?;
    let connection = ClientConnection::new(config, name).map_err(setup)?;
    Ok((connection, Side::Caller { shows }))
}

/// Begins the answer to a caller.
///
/// # Errors
/// When the options or their files are unusable.
pub fn called(tls: &Tls) -> Result<ServerConnection, Reason> {
    let config = tls.server().map_err(setup)?;
    ServerConnection::new(config).map_err(setup)
}

/// `inet_tls_dist:verify_client/3`: the certificate of a caller must contain its address or a host
/// of the allow-list. Without that option, without a certificate and without an allow-list every
/// caller passes.
///
/// # Errors
/// When the certificate is for other hosts.
pub fn may_call(
    tls: &Tls,
    shown: Option<&Names>,
    from: IpAddr,
    allowed: &[String],
) -> Result<(), Reason> {
    let server = tls.0.roles.server.as_ref();
    let checked = server.is_some_and(|role| role.verify_client) && !allowed.is_empty();
    let Some(names) = shown.filter(|_| checked) else {
        return Ok(());
    };
    if names.include_address(from) || allowed.iter().any(|host| names.include(host)) {
        return Ok(());
    }
    Err(Reason::TlsFailed {
        fault: TlsFault::TheirHost,
        detail: format!(
            "the caller's certificate is for {}, which is neither its address {from} nor an allowed host",
            names.shown()
        ),
    })
}

pub(crate) fn setup(why: impl ToString) -> Reason {
    Reason::TlsFailed {
        fault: TlsFault::Setup,
        detail: why.to_string(),
    }
}
