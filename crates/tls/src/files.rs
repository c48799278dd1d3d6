//! Certificates and keys from PEM files.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use rustls::RootCertStore;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use zeroize::Zeroizing;

use crate::TlsError;
use crate::names::issuer_and_subject;

/// Many times the size of a file with all public authorities. A wrong path (`/dev/zero`) must not
/// fill memory.
const MAX_FILE: u64 = 4 << 20;

/// Certificates in the chain that this node shows.
pub(crate) const MAX_CHAIN: usize = 10;

/// The whole file, of at most `max` bytes.
pub(crate) fn read(path: &Path, max: u64) -> Result<Zeroizing<Vec<u8>>, TlsError> {
    let mut bytes = Zeroizing::new(Vec::new());
    File::open(path)
        .and_then(|file| file.take(max + 1).read_to_end(&mut bytes))
        .map_err(|why| TlsError::new(path, why.to_string()))?;
    if bytes.len() as u64 > max {
        return Err(TlsError::new(path, "is too large"));
    }
    Ok(bytes)
}

/// Every certificate in a file, at least one.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let pem = read(path, MAX_FILE)?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&pem).collect();
    let found = found.map_err(|why| TlsError::new(path, why.to_string()))?;
    if found.is_empty() {
        return Err(TlsError::new(path, "holds no certificate in PEM form"));
    }
    Ok(found)
}

/// The trusted authorities.
pub(crate) fn authorities(path: &Path) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    let (_, refused) = roots.add_parsable_certificates(certificates(path)?);
    if roots.is_empty() {
        let why = format!("holds no certificate that can be used ({refused} cannot be read)");
        return Err(TlsError::new(path, why));
    }
    Ok(roots)
}

/// The certificate that this node shows, with its chain, and its key. As in OTP, `cacertfile`
/// completes the chain.
pub(crate) fn identity(
    certfile: &Path,
    keyfile: &Path,
    cacertfile: Option<&Path>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, TlsError> {
    let mut chain = certificates(certfile)?;
    if let Some(path) = cacertfile {
        complete(&mut chain, certificates(path)?);
    }
    let key = private_key(keyfile)?;
    let key = provider
        .key_provider
        .load_private_key(key)
        .map_err(|_| TlsError::new(keyfile, "holds an unsupported kind of key: use RSA with at least 2048 bits, P-256, P-384 or Ed25519"))?;
    let identity = CertifiedKey::new(chain, key);
    match identity.keys_match() {
        Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::KeyMismatch)) => {
            let why = format!(
                "is not the key of the certificate in {}",
                certfile.display()
            );
            Err(TlsError::new(keyfile, why))
        }
        // rustls can't read the key of a certificate of X.509 version 1. The peer decides about it.
        _ => Ok(identity),
    }
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    let pem = read(path, MAX_FILE)?;
    PrivateKeyDer::from_pem_slice(&pem).map_err(|_| {
        let text = String::from_utf8_lossy(&pem);
        let sealed = text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains(",ENCRYPTED");
        TlsError::new(
            path,
            if sealed {
                "holds a key with a password: remove the password (openssl pkey -in … -out …) and \
                 protect the file with chmod 600"
            } else {
                "holds no private key in PEM form (PKCS#8, PKCS#1 or SEC1)"
            },
        )
    })
}

/// Appends the issuers below the self-signed one.
fn complete(chain: &mut Vec<CertificateDer<'static>>, known: Vec<CertificateDer<'static>>) {
    while chain.len() < MAX_CHAIN {
        let Some((issuer, subject)) = chain.last().and_then(|last| issuer_and_subject(last)) else {
            return;
        };
        if issuer == subject {
            return;
        }
        let next = known.iter().find(|candidate| {
            issuer_and_subject(candidate)
                .is_some_and(|(above, name)| name == issuer && above != name)
        });
        match next.cloned() {
            Some(next) => chain.push(next),
            None => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rcgen::{CertificateParams, DnType, IsCa, Issuer, KeyPair};

    use super::*;

    fn named(name: &str) -> CertificateParams {
        let mut params = CertificateParams::new([]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params
    }

    #[test]
    fn authorities_between_ours_and_the_root_are_shown_too() {
        let folder = tempfile::tempdir().unwrap();
        let [root_key, between_key, key] = [(); 3].map(|()| KeyPair::generate().unwrap());
        let root = named("root").self_signed(&root_key).unwrap();
        let issuer = Issuer::new(named("root"), root_key);
        let between = named("between").signed_by(&between_key, &issuer).unwrap();
        let issuer = Issuer::new(named("between"), between_key);
        let own = named("app").signed_by(&key, &issuer).unwrap();

        let [certfile, keyfile, cacertfile] =
            ["cert.pem", "key.pem", "ca.pem"].map(|name| folder.path().join(name));
        fs::write(&certfile, own.pem()).unwrap();
        fs::write(&keyfile, key.serialize_pem()).unwrap();
        fs::write(&cacertfile, root.pem() + &between.pem()).unwrap();

        let provider = rustls::crypto::ring::default_provider();
        let shown = identity(&certfile, &keyfile, Some(&cacertfile), &provider).unwrap();
        assert_eq!(shown.cert, [own.der().clone(), between.der().clone()]);
    }
}
