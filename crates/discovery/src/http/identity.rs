//! The certificate with which a client proves who it is.

use std::fmt;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{Error, InconsistentKeys};

use crate::text::decode_pem;

/// A certificate, its chain and its key.
#[derive(Clone)]
pub struct Identity {
    chain: Vec<CertificateDer<'static>>,
    secret_key: Arc<PrivateKeyDer<'static>>,
}

impl Identity {
    /// Reads PEM texts.
    ///
    /// # Errors
    /// What is wrong, as one clause without a part of the texts.
    pub fn from_pem(certificates: &[u8], secret_key: &[u8]) -> Result<Self, String> {
        let (certificates, secret_key) = (decode_pem(certificates), decode_pem(secret_key));
        let chain: Result<Vec<_>, _> =
            CertificateDer::pem_slice_iter(certificates.as_bytes()).collect();
        let chain = chain.map_err(|_| "the client certificate can't be read")?;
        if chain.is_empty() {
            return Err("there is no client certificate in PEM form".into());
        }
        let secret_key = PrivateKeyDer::from_pem_slice(secret_key.as_bytes())
            .map_err(|_| "there is no client key in PEM form")?;
        let identity = Self {
            chain,
            secret_key: Arc::new(secret_key),
        };
        identity.certified()?;
        Ok(identity)
    }

    /// The form in which rustls presents it.
    pub(super) fn certified(&self) -> Result<CertifiedKey, String> {
        let keys = rustls::crypto::ring::default_provider().key_provider;
        let secret_key = keys.load_private_key(self.secret_key.clone_key()).map_err(
            |_| "the client key is not RSA with at least 2048 bits, P-256, P-384 or Ed25519",
        )?;
        let certified = CertifiedKey::new(self.chain.clone(), secret_key);
        match certified.keys_match() {
            Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => {
                Err("the client key is not that of the client certificate".into())
            }
            // rustls can't read a certificate of X.509 version 1, which many servers accept.
            _ => Ok(certified),
        }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}
