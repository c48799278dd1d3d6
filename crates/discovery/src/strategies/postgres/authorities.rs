//! Decides as OpenSSL does whether the CAs in the user's file vouch for a certificate.
//!
//! rustls takes only the name and the key of a trusted certificate. OpenSSL also checks its dates,
//! and that it is a CA.

use std::sync::Arc;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, OtherError, RootCertStore};
use x509_cert::der::oid::AssociatedOid as _;
use x509_cert::der::{AnyRef, Decode as _, EncodeValue, Reader as _, SliceReader};
use x509_cert::ext::pkix::{BasicConstraints, KeyUsage, NameConstraints};
use x509_cert::{Certificate, TbsCertificate, Version};

use crate::clip::clip;

type Algorithms<'a> = &'a [&'a dyn SignatureVerificationAlgorithm];

/// The certificates of a file.
#[derive(Debug)]
pub(super) struct Authorities(Vec<Authority>);

#[derive(Debug)]
struct Authority {
    der: CertificateDer<'static>,
    /// `None` if only rustls can read it.
    fields: Option<TbsCertificate>,
}

/// Why a certificate in the file vouches for no other.
#[derive(Debug, thiserror::Error)]
#[error("the CA {name} {why}")]
struct Unfit {
    name: String,
    why: &'static str,
}

impl Authorities {
    pub(super) fn new(certificates: Vec<CertificateDer<'static>>) -> Self {
        let authority = |der: CertificateDer<'static>| Authority {
            fields: read(&der).ok().map(|it| it.tbs_certificate),
            der,
        };
        Self(certificates.into_iter().map(authority).collect())
    }

    pub(super) fn certificates<'a>(&'a self) -> impl Iterator<Item = &'a CertificateDer<'a>> {
        self.0.iter().map(|it| -> &CertificateDer<'a> { &it.der })
    }

    /// Checks the server's certificate `der`, which came with `others`.
    pub(super) fn verify(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
        algorithms: Algorithms<'_>,
    ) -> Result<(), Error> {
        let by = |signers: &[&Authority]| {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(signers.iter().map(|it| it.der.clone()));
            ParsedCertificate::try_from(der)
                .and_then(|it| {
                    verify_server_cert_signed_by_trust_anchor(&it, &roots, others, now, algorithms)
                })
                .or_else(|refusal| self.reconsider(der, signers, refusal, now, algorithms))
        };

        let (mut fit, mut unfit) = (Vec::new(), Vec::new());
        for ca in &self.0 {
            match ca
                .fields
                .as_ref()
                .map(|it| self.check(it, now, LONGEST_CHAIN))
            {
                Some(Err(why)) => unfit.push((ca, why)),
                _ => fit.push(ca),
            }
        }

        // An unfit CA is tried only for the error: if it has signed, its flaw is the cause.
        by(&fit).map_err(
            |refusal| match unfit.into_iter().find(|(ca, _)| by(&[ca]).is_ok()) {
                Some((_, why)) => CertificateError::Other(OtherError(Arc::new(why))).into(),
                None => refusal,
            },
        )
    }

    /// Checks `ca`, and up to `depth` of the CAs above it that the file has.
    fn check(&self, ca: &TbsCertificate, now: UnixTime, depth: u8) -> Result<(), Unfit> {
        let why = match check_dates(ca, now) {
            Err(CertificateError::Expired) => "has expired",
            Err(_) => "is not valid yet",
            Ok(()) if !is_ca(ca) => "may not sign certificates: it lacks CA:TRUE or keyCertSign",
            Ok(()) if ca.issuer == ca.subject || depth == 0 => return Ok(()),
            Ok(()) => {
                let all = self.0.iter().filter_map(|it| it.fields.as_ref());
                let issuers = all.filter(|it| it.subject == ca.issuer);
                let results = issuers.map(|it| self.check(it, now, depth - 1));
                return results.reduce(Result::or).unwrap_or(Ok(()));
            }
        };
        let name = clip(&ca.subject.to_string());
        Err(Unfit { name, why })
    }

    /// Checks a certificate that rustls has refused with `refusal`.
    fn reconsider(
        &self,
        der: &CertificateDer<'_>,
        signers: &[&Authority],
        refusal: Error,
        now: UnixTime,
        algorithms: Algorithms<'_>,
    ) -> Result<(), Error> {
        let certificate = read(der)?;
        let own = &certificate.tbs_certificate;
        if own.issuer == own.subject {
            if self.0.iter().all(|known| known.der[..] != der[..]) {
                return Err(CertificateError::UnknownIssuer.into());
            }
        } else if own.version == Version::V1 {
            let signed = signed_part(der).ok_or(CertificateError::BadEncoding)?;
            let signature = certificate.signature.raw_bytes();
            let all = signers.iter().filter_map(|it| it.fields.as_ref());
            let mut issuers = all.filter(|ca| ca.subject == own.issuer && !limits_names(ca));
            if !(issuers.clone()).any(|ca| has_signed(ca, signed, signature, algorithms)) {
                let lacking = issuers.find_map(|ca| lacking_algorithm(own, ca, algorithms));
                return Err(lacking.unwrap_or(CertificateError::UnknownIssuer).into());
            }
        } else {
            return Err(refusal);
        }
        Ok(check_dates(own, now)?)
    }
}

/// Ends the walk through CAs that have signed each other.
const LONGEST_CHAIN: u8 = 4;

fn check_dates(certificate: &TbsCertificate, now: UnixTime) -> Result<(), CertificateError> {
    let validity = &certificate.validity;
    match now.as_secs() {
        now if now < validity.not_before.to_unix_duration().as_secs() => {
            Err(CertificateError::NotValidYet)
        }
        now if now > validity.not_after.to_unix_duration().as_secs() => {
            Err(CertificateError::Expired)
        }
        _ => Ok(()),
    }
}

/// The rule of OpenSSL's `X509_check_ca`. Only a root may lack the basic constraints.
fn is_ca(ca: &TbsCertificate) -> bool {
    let may_sign = match ca.get::<KeyUsage>() {
        Ok(Some((_, usage))) => Some(usage.key_cert_sign()),
        _ => None,
    };
    match ca.get::<BasicConstraints>() {
        Ok(Some((_, constraints))) => constraints.ca && may_sign != Some(false),
        Ok(None) => ca.issuer == ca.subject && may_sign.unwrap_or(ca.version == Version::V1),
        // x509-cert reads no path length above 255, which OpenSSL accepts.
        Err(_) => may_sign != Some(false),
    }
}

/// The error if no algorithm checks the signature of `ca` on `own`.
fn lacking_algorithm(
    own: &TbsCertificate,
    ca: &TbsCertificate,
    algorithms: Algorithms<'_>,
) -> Option<CertificateError> {
    let signature = contents(&own.signature)?;
    let key = contents(&ca.subject_public_key_info.algorithm)?;
    let mut known = algorithms.iter();
    let is_known =
        known.any(|it| *it.signature_alg_id() == *signature && *it.public_key_alg_id() == *key);
    (!is_known).then_some(
        CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext {
            signature_algorithm_id: signature,
            public_key_algorithm_id: key,
        },
    )
}

/// The encoding without tag and length.
fn contents(value: &impl EncodeValue) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    value.encode_value(&mut bytes).ok().map(|()| bytes)
}

pub(super) fn read(der: &[u8]) -> Result<Certificate, CertificateError> {
    Certificate::from_der(der).map_err(|_| CertificateError::BadEncoding)
}

/// The first field of a certificate, as its issuer encoded it.
fn signed_part(der: &[u8]) -> Option<&[u8]> {
    let fields = AnyRef::from_der(der).ok()?.value();
    SliceReader::new(fields).ok()?.tlv_bytes().ok()
}

pub(super) fn has_signed(
    signer: &TbsCertificate,
    message: &[u8],
    signature: &[u8],
    algorithms: Algorithms<'_>,
) -> bool {
    let key = signer
        .subject_public_key_info
        .subject_public_key
        .raw_bytes();
    let mut algorithms = algorithms.iter();
    algorithms.any(|it| it.verify_signature(key, message, signature).is_ok())
}

pub(super) fn limits_names(ca: &TbsCertificate) -> bool {
    let mut extensions = ca.extensions.iter().flatten();
    extensions.any(|extension| extension.extn_id == NameConstraints::OID)
}
