//! Verifies a server's certificate as libpq does.
//!
//! rustls follows the rules of the web. It refuses what the recipes in Postgres' manual make: a
//! self-signed certificate, one of X.509 version 1, and one that has its host only in the common
//! name. These are accepted here, but only from the CAs of the user's own file.

use std::net::IpAddr;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use x509_cert::TbsCertificate;
use x509_cert::der::Encode as _;
use x509_cert::der::oid::db::rfc4519::COMMON_NAME;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use super::authorities::{Authorities, has_signed, limits_names, read};

#[derive(Debug)]
pub(super) struct Verifier {
    /// `None` accepts every certificate.
    pub(super) trusted: Option<Authorities>,
    pub(super) checks_host: bool,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(trusted) = &self.trusted else {
            return Ok(ServerCertVerified::assertion());
        };
        trusted.verify(der, others, now, self.algorithms.all)?;
        let by_name =
            || ParsedCertificate::try_from(der).and_then(|it| verify_server_name(&it, host));
        if self.checks_host && by_name().is_err() {
            // rustls applies a CA's limits only to the alternative names.
            let mut chain = trusted.certificates().chain(others);
            let is_limited =
                chain.any(|ca| read(ca).is_ok_and(|ca| limits_names(&ca.tbs_certificate)));
            if is_limited || !is_for(&read(der)?.tbs_certificate, &host.to_str()) {
                return Err(CertificateError::NotValidForName.into());
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    // The server must have the key of its certificate in every mode: channel binding relies on it.
    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if ParsedCertificate::try_from(der).is_ok() {
            return verify_tls12_signature(message, der, signed, &self.algorithms);
        }
        let own = read(der)?.tbs_certificate;
        let mut schemes = self.algorithms.mapping.iter();
        let is_valid = schemes.any(|(scheme, algorithms)| {
            *scheme == signed.scheme && has_signed(&own, message, signed.signature(), algorithms)
        });
        match is_valid {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if ParsedCertificate::try_from(der).is_ok() {
            return verify_tls13_signature(message, der, signed, &self.algorithms);
        }
        let key = read(der)?.tbs_certificate.subject_public_key_info.to_der();
        let key = key.map_err(|_| CertificateError::BadEncoding)?;
        verify_tls13_signature_with_raw_key(message, &key.into(), signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The rule of libpq's `fe-secure-openssl.c`: an address may be written as a DNS name, and the
/// common name is used if no alternative name is of the host's kind.
fn is_for(certificate: &TbsCertificate, host: &str) -> bool {
    let Ok(alternatives) = certificate.get::<SubjectAltName>() else {
        return false;
    };
    let is_address = host.parse::<IpAddr>().is_ok();
    let mut uses_common_name = true;
    for name in alternatives.iter().flat_map(|(_, names)| &names.0) {
        match name {
            GeneralName::DnsName(name) if covers(name.as_str(), host) => return true,
            GeneralName::DnsName(_) => uses_common_name &= is_address,
            GeneralName::IpAddress(_) => uses_common_name &= !is_address,
            _ => {}
        }
    }
    let mut subject = certificate.subject.0.iter().flat_map(|set| set.0.iter());
    let common = subject.find(|part| part.oid == COMMON_NAME);
    let common = common.and_then(|part| str::from_utf8(part.value.value()).ok());
    uses_common_name && common.is_some_and(|name| covers(name, host))
}

/// A `*` stands for the first label.
fn covers(name: &str, host: &str) -> bool {
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, rest))) => domain.eq_ignore_ascii_case(rest),
        _ => name.eq_ignore_ascii_case(host),
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{
        BasicConstraints, CertificateParams, DnType, GeneralSubtree, IsCa, Issuer, KeyPair,
        date_time_ymd,
    };

    use super::*;

    fn params(common: &str, alternatives: &[&str]) -> CertificateParams {
        let names: Vec<_> = alternatives.iter().map(ToString::to_string).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.distinguished_name.push(DnType::CommonName, common);
        params
    }

    fn authority(common: &str) -> CertificateParams {
        let mut params = params(common, &[]);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
    }

    fn verify(
        ca: &rcgen::Certificate,
        shown: &rcgen::Certificate,
        host: &str,
    ) -> Result<(), Error> {
        let verifier = Verifier {
            trusted: Some(Authorities::new(vec![ca.der().clone()])),
            checks_host: true,
            algorithms: rustls::crypto::ring::default_provider().signature_verification_algorithms,
        };
        let host = host.try_into().unwrap();
        let verified = verifier.verify_server_cert(shown.der(), &[], &host, &[], UnixTime::now());
        verified.map(drop)
    }

    /// Whether a certificate that `ca` has issued is accepted for `host`.
    fn accepts(ca: CertificateParams, server: &CertificateParams, host: &str) -> bool {
        let key = KeyPair::generate().unwrap();
        let root = ca.self_signed(&key).unwrap();
        let shown = server.signed_by(&KeyPair::generate().unwrap(), &Issuer::new(ca, key));
        verify(&root, &shown.unwrap(), host).is_ok()
    }

    #[test]
    fn common_name_is_used_without_an_alternative_name_of_the_same_kind() {
        for (common, alternatives, host, expected) in [
            ("DB.corp", &[][..], "db.corp", true),
            ("db.corp", &[], "other.corp", false),
            ("*.corp", &[], "db.corp", true),
            ("*.corp", &[], "a.db.corp", false),
            ("db.corp", &["other.corp"], "db.corp", false),
            ("db.corp", &["10.0.0.9"], "db.corp", true),
            ("10.0.0.9", &["db.corp"], "10.0.0.9", true),
            ("10.0.0.9", &["10.0.0.8"], "10.0.0.9", false),
        ] {
            let accepted = accepts(authority("ca"), &params(common, alternatives), host);
            assert_eq!(accepted, expected, "{common} {alternatives:?} {host}");
        }
    }

    #[test]
    fn common_name_does_not_escape_the_limits_of_a_ca() {
        let mut ca = authority("ca");
        ca.name_constraints = Some(rcgen::NameConstraints {
            permitted_subtrees: vec![GeneralSubtree::DnsName("lab".into())],
            excluded_subtrees: Vec::new(),
        });
        assert!(accepts(ca.clone(), &params("x", &["db.lab"]), "db.lab"));
        assert!(!accepts(ca, &params("db.corp", &[]), "db.corp"));
    }

    #[test]
    fn expired_root_is_refused_also_behind_a_valid_ca_unless_it_is_renewed() {
        let (root_key, key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
        let mut root = authority("root");
        let renewed = root.self_signed(&root_key).unwrap();
        root.not_after = date_time_ymd(2020, 1, 1);
        let expired = root.self_signed(&root_key).unwrap();
        let middle = authority("middle").signed_by(&key, &Issuer::new(root, root_key));
        let middle = middle.unwrap();
        let issuer = Issuer::new(authority("middle"), key);
        let shown = params("db", &[]).signed_by(&KeyPair::generate().unwrap(), &issuer);
        let shown = shown.unwrap();
        let provider = rustls::crypto::ring::default_provider();
        let verify = |file: &[&rcgen::Certificate]| {
            let file = Authorities::new(file.iter().map(|it| it.der().clone()).collect());
            let all = provider.signature_verification_algorithms.all;
            file.verify(shown.der(), &[], UnixTime::now(), all)
        };
        let error = crate::http::chain(&verify(&[&middle, &expired]).unwrap_err());
        assert!(error.ends_with("the CA CN=root has expired"), "{error}");
        assert_eq!(verify(&[&middle, &expired, &renewed]), Ok(()));
        assert_eq!(verify(&[&middle]), Ok(()));
    }

    #[test]
    fn self_signed_certificate_must_be_in_the_file_and_valid() {
        let sign = |it: &CertificateParams| it.self_signed(&KeyPair::generate().unwrap()).unwrap();
        let mut params = authority("db");
        let (own, twin) = (sign(&params), sign(&params));
        params.not_after = date_time_ymd(2020, 1, 1);
        let old = sign(&params);
        assert_eq!(verify(&own, &own, "db"), Ok(()));
        for (ca, shown, fault) in [
            (&own, &twin, CertificateError::UnknownIssuer),
            (&old, &old, CertificateError::Expired),
        ] {
            assert_eq!(verify(ca, shown, "db"), Err(fault.into()));
        }
    }
}
