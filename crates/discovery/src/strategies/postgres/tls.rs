//! libpq's `sslmode`: <https://www.postgresql.org/docs/current/libpq-ssl.html>.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde::Deserialize;
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;

use super::authorities::Authorities;
use super::verifier::Verifier;
use crate::http::{self, TlsError};
use crate::text::decode_pem;

pub(super) const MODES: &str =
    r#""disable", "allow", "prefer", "require", "verify-ca" or "verify-full""#;

/// From the least strict to the strictest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Mode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

impl Mode {
    /// How to connect first, and how after that has failed.
    pub(super) fn attempts(self) -> (SslMode, Option<SslMode>) {
        match self {
            Self::Disable => (SslMode::Disable, None),
            Self::Allow => (SslMode::Disable, Some(SslMode::Require)),
            Self::Prefer => (SslMode::Prefer, Some(SslMode::Disable)),
            Self::Require | Self::VerifyCa | Self::VerifyFull => (SslMode::Require, None),
        }
    }

    /// As in libpq, every mode with TLS checks the chain if there is a file of CAs.
    pub(super) fn connector(self, ca_file: Option<&Path>) -> Result<MakeRustlsConnect, TlsError> {
        let ca_file = ca_file.filter(|_| self != Self::Disable);
        let trusts_the_web = ca_file.is_none() && self >= Self::VerifyCa;
        let mut config = http::tls_config(&http::Options {
            plain: ca_file.is_none() && !trusts_the_web,
            ca_file: ca_file.map(Into::into),
            ..http::Options::default()
        })?;
        if !trusts_the_web {
            let verifier = Verifier {
                trusted: ca_file.map(authorities).transpose()?,
                checks_host: self == Self::VerifyFull,
                algorithms: config.crypto_provider().signature_verification_algorithms,
            };
            config
                .dangerous()
                .set_certificate_verifier(Arc::new(verifier));
        }
        Ok(MakeRustlsConnect::new(config))
    }
}

/// Reads a file whose size and form [`http::tls_config`] has checked.
fn authorities(path: &Path) -> Result<Authorities, TlsError> {
    let fail = |why| TlsError::CaFile {
        path: path.into(),
        why,
    };
    let pem = fs::read(path).map_err(|error| fail(error.to_string()))?;
    let all: Result<_, _> = CertificateDer::pem_slice_iter(decode_pem(&pem).as_bytes()).collect();
    all.map(Authorities::new)
        .map_err(|error| fail(error.to_string()))
}
