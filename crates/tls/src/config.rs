//! Makes rustls' configuration from options.

use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::{CryptoProvider, ring};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ServerConfig, SupportedCipherSuite, SupportedProtocolVersion};

use crate::files;
use crate::options::{HostCheck, Role};
use crate::verify::Verifier;

/// The message of a [`TlsError`](crate::TlsError).
type Failed = String;

pub(crate) fn client(role: &Role) -> Result<ClientConfig, Failed> {
    let provider = provider(role)?;
    let by_default = || role.cacertfile.as_ref().map(|_| true);
    let Some(verify) = role.verify.or_else(by_default) else {
        return Err(
            "the client's options have neither cacertfile nor verify: OTP 25 would trust \
             every server and OTP 26 none; set cacertfile, or set {verify, verify_none}"
                .to_owned(),
        );
    };
    let verifier = Arc::new(verifier(role, verify, &provider)?);
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(versions(role))
        .map_err(said)?
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let mut config = match identity(role, &provider)? {
        Some(identity) => config.with_client_cert_resolver(identity),
        None => config.with_no_client_auth(),
    };
    config.enable_sni = role.host != HostCheck::Off;
    // A resumed session would skip the verification.
    config.resumption = Resumption::disabled();
    Ok(config)
}

pub(crate) fn server(role: &Role) -> Result<ServerConfig, Failed> {
    let provider = provider(role)?;
    let verifier: Arc<dyn ClientCertVerifier> = match role.verify {
        Some(true) => Arc::new(verifier(role, true, &provider)?),
        _ if role.fail_if_no_peer_cert => {
            return Err("fail_if_no_peer_cert needs {verify, verify_peer}".to_owned());
        }
        _ => WebPkiClientVerifier::no_client_auth(),
    };
    let identity = identity(role, &provider)?;
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(versions(role))
        .map_err(said)?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(identity.ok_or("the server's options have no certfile")?);
    config.ignore_client_order = true;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

fn said(why: impl std::fmt::Display) -> Failed {
    why.to_string()
}

fn verifier(role: &Role, verify: bool, provider: &CryptoProvider) -> Result<Verifier, Failed> {
    let trusted = match (verify, &role.cacertfile) {
        (false, _) => None,
        (true, Some(path)) => Some(files::authorities(path).map_err(said)?),
        (true, None) => return Err("verify_peer needs cacertfile".to_owned()),
    };
    Ok(Verifier {
        trusted,
        check_host: role.host != HostCheck::Off,
        mandatory: role.fail_if_no_peer_cert,
        depth: role.depth,
        algorithms: provider.signature_verification_algorithms,
    })
}

fn versions(role: &Role) -> &[&'static SupportedProtocolVersion] {
    match role.versions.as_slice() {
        [] => rustls::ALL_VERSIONS,
        versions => versions,
    }
}

/// The certificate to show. As in OTP, `keyfile` defaults to `certfile`.
fn identity(
    role: &Role,
    provider: &CryptoProvider,
) -> Result<Option<Arc<SingleCertAndKey>>, Failed> {
    let Some(certfile) = &role.certfile else {
        return match role.keyfile {
            Some(_) => Err("keyfile needs certfile".to_owned()),
            None => Ok(None),
        };
    };
    let keyfile = role.keyfile.as_ref().unwrap_or(certfile);
    let identity = files::identity(certfile, keyfile, role.cacertfile.as_deref(), provider);
    Ok(Some(Arc::new(identity.map_err(said)?.into())))
}

/// ring's suites. The order decides which common suite is used, on both ends.
fn provider(role: &Role) -> Result<Arc<CryptoProvider>, Failed> {
    let mut provider = ring::default_provider();
    // TLS 1.2 never changes a connection's keys, and rustls ends the connection after 2^24 records
    // under one key of AES-GCM, which a busy pair of nodes reaches within hours. ChaCha20 has no
    // such limit. TLS 1.3 changes keys.
    provider
        .cipher_suites
        .sort_by_key(|suite| suite.tls13().is_none() && !name(*suite).contains("CHACHA20"));
    if !role.ciphers.is_empty() {
        let wanted: Vec<_> = role.ciphers.iter().map(|cipher| openssl(cipher)).collect();
        let suites = &mut provider.cipher_suites;
        suites.retain(|suite| wanted.contains(&openssl(&name(*suite))));
        if suites.is_empty() {
            return Err(
                "none of the ciphers is supported; use ECDHE with AES-GCM or ChaCha20".to_owned(),
            );
        }
    }
    Ok(Arc::new(provider))
}

/// The name in IANA's registry.
fn name(suite: SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

/// OpenSSL's name of a suite, `ECDHE-RSA-AES256-GCM-SHA384`, from that or from IANA's. OpenSSL has
/// no other names for those of TLS 1.3, which differ here from both in their dashes.
fn openssl(name: &str) -> String {
    let name = name.replace("TLS_ECDHE", "ECDHE").replace("_WITH", "");
    let name = name.replace("AES_", "AES").replace('_', "-");
    name.replace("POLY1305-SHA256", "POLY1305")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suites(ciphers: &[&str]) -> Result<Vec<String>, Failed> {
        let ciphers = ciphers.iter().map(ToString::to_string).collect();
        let role = Role {
            ciphers,
            ..Role::default()
        };
        let provider = provider(&role)?;
        Ok(provider.cipher_suites.iter().copied().map(name).collect())
    }

    #[test]
    fn suites_in_our_order_and_by_openssl_name() {
        let all = suites(&[]).unwrap();
        assert_eq!(all.len(), 9);
        assert!(
            all[..3].iter().all(|name| !name.contains("ECDHE")),
            "{all:?}"
        );
        assert!(
            all[3..5].iter().all(|name| name.contains("CHACHA20")),
            "{all:?}"
        );
        let few = [
            "ECDHE-ECDSA-AES256-GCM-SHA384",
            "AES128-SHA",
            "TLS_AES_128_GCM_SHA256",
        ];
        assert_eq!(
            suites(&few).unwrap(),
            [
                "TLS_AES_128_GCM_SHA256",
                "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
            ]
        );
        suites(&["AES128-SHA"]).unwrap_err();
    }
}
