//! Servers that know their clients by certificates.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{RootCertStore, ServerConfig};
use tokio_rustls::TlsAcceptor;

/// A certificate for 127.0.0.1 and `api.test` with its key, and the CA that signed it.
pub struct Signed {
    pub ca: String,
    pub certificate: String,
    pub secret_key: String,
    pub acceptor: TlsAcceptor,
    /// Asks for no client certificate.
    pub for_anyone: TlsAcceptor,
}

impl Signed {
    /// A folder with `ca.pem`, `cert.pem` and `key.pem`.
    pub fn files(&self) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        let texts = [&self.ca, &self.certificate, &self.secret_key];
        for (name, text) in ["ca.pem", "cert.pem", "key.pem"].into_iter().zip(texts) {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        folder
    }

    /// The certificate with the number of X.509 version 1 (RFC 5280, section 4.1), and a server
    /// that has it. Its signature is void.
    pub fn as_version_1(&self) -> (String, TlsAcceptor) {
        let der = CertificateDer::from_pem_slice(self.certificate.as_bytes());
        let mut der = der.unwrap().to_vec();
        let version = der.windows(5).position(|it| it == [0xa0, 3, 2, 1, 2]);
        der[version.unwrap() + 4] = 0;
        let base64 = STANDARD.encode(&der);
        let pem = format!("-----BEGIN CERTIFICATE-----\n{base64}\n-----END CERTIFICATE-----\n");
        (pem, for_anyone(der.into(), &self.secret_key))
    }
}

fn for_anyone(certificate: CertificateDer<'static>, secret_key: &str) -> TlsAcceptor {
    let provider = rustls::crypto::ring::default_provider();
    let secret_key = PrivateKeyDer::from_pem_slice(secret_key.as_bytes()).unwrap();
    let secret_key = provider.key_provider.load_private_key(secret_key).unwrap();
    let own = SingleCertAndKey::from(CertifiedKey::new(vec![certificate], secret_key));
    let config = ServerConfig::builder_with_provider(Arc::new(provider));
    let config = config.with_safe_default_protocol_versions().unwrap();
    let config = config
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(own));
    TlsAcceptor::from(Arc::new(config))
}

/// The server accepts only clients with a certificate of the same CA.
pub fn signed() -> Signed {
    let ca_key = KeyPair::generate().unwrap();
    let mut ca = CertificateParams::new(Vec::new()).unwrap();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca_cert = ca.self_signed(&ca_key).unwrap();
    let key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new(vec!["127.0.0.1".into(), "api.test".into()]).unwrap();
    let leaf = leaf.signed_by(&key, &Issuer::new(ca, ca_key)).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(ca_cert.der().clone()).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(verifier.build().unwrap())
        .with_single_cert(
            vec![leaf.der().clone()],
            PrivateKeyDer::try_from(key.serialize_der()).unwrap(),
        )
        .unwrap();
    Signed {
        ca: ca_cert.pem(),
        certificate: leaf.pem(),
        secret_key: key.serialize_pem(),
        acceptor: TlsAcceptor::from(Arc::new(config)),
        for_anyone: for_anyone(leaf.der().clone(), &key.serialize_pem()),
    }
}
