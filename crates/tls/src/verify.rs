//! Verifies a peer's certificate by OTP's rules.

use std::error::Error as StdError;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, OtherError, RootCertStore,
    SignatureScheme,
};
use thiserror::Error;
use trunkline_proto::algorithms::unsupported;
use webpki::{EndEntityCert, KeyUsage};

use crate::names::Names;

/// Reasons to refuse a certificate that rustls has no error for.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub(crate) enum Refused {
    /// OTP refuses self-signed certificates, even trusted ones.
    #[error("it is self-signed")]
    SelfSigned,
    #[error("it is for {names}, not for {host}")]
    Host { host: String, names: String },
    #[error(
        "it cannot be read: it is corrupt, or X.509 version 1, which openssl writes when given no extensions"
    )]
    Unreadable,
    #[error(
        "its chain has more than {depth} intermediate authorities, the limit that the TLS option depth sets"
    )]
    Deep { depth: usize },
    #[error("it is signed with {0}")]
    Algorithm(String),
}

impl From<Refused> for rustls::Error {
    fn from(why: Refused) -> Self {
        other(why)
    }
}

fn other(why: impl StdError + Send + Sync + 'static) -> rustls::Error {
    CertificateError::Other(OtherError(Arc::new(why))).into()
}

/// Verifies called nodes and callers.
#[derive(Debug)]
pub(crate) struct Verifier {
    /// `None`: every certificate is accepted.
    pub(crate) trusted: Option<RootCertStore>,
    /// Whether a called node's certificate must contain its host.
    pub(crate) check_host: bool,
    /// Whether a caller must show a certificate.
    pub(crate) mandatory: bool,
    pub(crate) depth: Option<usize>,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    /// The names of an accepted certificate; `None` when every certificate is accepted.
    fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
    ) -> Result<Option<Names>, rustls::Error> {
        let Some(trusted) = &self.trusted else {
            return Ok(None);
        };
        let names = Names::of(certificate).ok_or(Refused::Unreadable)?;
        if names.self_issued {
            return Err(Refused::SelfSigned.into());
        }
        let parsed = EndEntityCert::try_from(certificate).map_err(|_| Refused::Unreadable)?;
        let known = self.algorithms.all;
        let roots = &trusted.roots;
        let path = parsed.verify_for_usage(known, roots, others, now, usage, None, None);
        let path = path.map_err(refusal)?;
        // As in OTP, self-signed authorities don't count.
        let authorities = path.intermediate_certificates();
        let count = authorities
            .filter(|one| one.issuer() != one.subject())
            .count();
        match self.depth {
            Some(depth) if count > depth => Err(Refused::Deep { depth }.into()),
            _ => Ok(Some(names)),
        }
    }
}

fn refusal(why: webpki::Error) -> rustls::Error {
    use webpki::Error as E;

    match why {
        E::CertExpired { time, not_after } => {
            CertificateError::ExpiredContext { time, not_after }.into()
        }
        E::CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }.into()
        }
        E::UnknownIssuer => CertificateError::UnknownIssuer.into(),
        E::InvalidSignatureForPublicKey => CertificateError::BadSignature.into(),
        E::UnsupportedSignatureAlgorithmContext(it) => {
            Refused::Algorithm(unsupported(&it.signature_algorithm_id, None)).into()
        }
        E::UnsupportedSignatureAlgorithmForPublicKeyContext(it) => {
            let key = Some(&it.public_key_algorithm_id[..]);
            Refused::Algorithm(unsupported(&it.signature_algorithm_id, key)).into()
        }
        _ => other(why),
    }
}

/// The methods that both traits have. The signature of a certificate that wasn't verified proves
/// nothing.
macro_rules! signatures {
    ($($name:ident)*) => {
        $(fn $name(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            match self.trusted {
                None => Ok(HandshakeSignatureValid::assertion()),
                Some(_) => $name(message, certificate, signed, &self.algorithms),
            }
        })*

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let names = self.verify(certificate, others, now, KeyUsage::server_auth())?;
        let host = host.to_str();
        match names.filter(|names| self.check_host && !names.include(&host)) {
            None => Ok(ServerCertVerified::assertion()),
            Some(names) => {
                let host = host.into_owned();
                let names = names.shown();
                Err(Refused::Host { host, names }.into())
            }
        }
    }

    signatures!(verify_tls12_signature verify_tls13_signature);
}

impl ClientCertVerifier for Verifier {
    fn client_auth_mandatory(&self) -> bool {
        self.mandatory
    }

    /// Empty, so that the caller shows its certificate whichever authority signed it.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.verify(certificate, others, now, KeyUsage::client_auth())?;
        Ok(ClientCertVerified::assertion())
    }

    signatures!(verify_tls12_signature verify_tls13_signature);
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

    use super::*;

    #[test]
    fn unsupported_signature_algorithm_is_named() {
        let mut ca = CertificateParams::default();
        let key = KeyPair::generate().unwrap();
        ca.distinguished_name.push(DnType::CommonName, "root");
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let mut roots = RootCertStore::empty();
        roots.add(ca.self_signed(&key).unwrap().into()).unwrap();

        let own = CertificateParams::new(["db".into()]).unwrap();
        let own = own.signed_by(&KeyPair::generate().unwrap(), &Issuer::new(ca, key));
        let mut der = own.unwrap().der().to_vec();
        // rcgen lacks SHA-224, whose identifier differs from this one in the last byte.
        let sha256 = b"\x2a\x86\x48\xce\x3d\x04\x03\x02";
        while let Some(at) = der.windows(8).position(|it| it == sha256) {
            der[at + 7] = 1;
        }

        let verifier = Verifier {
            trusted: Some(roots),
            check_host: false,
            mandatory: true,
            depth: None,
            algorithms: rustls::crypto::ring::default_provider().signature_verification_algorithms,
        };

        let refused = verifier.verify_client_cert(&der.into(), &[], UnixTime::now());
        let Err(rustls::Error::InvalidCertificate(CertificateError::Other(why))) = refused else {
            panic!("{refused:?}");
        };
        assert_eq!(
            why.to_string(),
            "it is signed with ECDSA with SHA-224, which is not supported"
        );
    }
}
