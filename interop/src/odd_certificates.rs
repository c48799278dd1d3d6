//! Certificates that newer versions of OpenSSL don't make. Each function changes the PEM file
//! `file`, and signs it again with SHA-256 and the key in the file `issuers_key`.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use anyhow::Result;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_cert::der::asn1::BitString;
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::{Certificate, TbsCertificate, Version};

use crate::process::run;

const DAY: Duration = Duration::from_secs(86_400);

/// Makes it X.509 version 1, as OpenSSL before 3.2 does when it is given no extensions.
pub fn make_version_1(file: &Path, issuers_key: &Path) -> Result<()> {
    change(file, issuers_key, |it| {
        it.version = Version::V1;
        it.extensions = None;
    })
}

/// Makes it expire yesterday.
pub fn make_expired(file: &Path, issuers_key: &Path) -> Result<()> {
    let yesterday = SystemTime::now() - DAY;
    let (from, until) = ((yesterday - DAY).try_into()?, yesterday.try_into()?);
    change(file, issuers_key, |it| {
        it.validity.not_before = from;
        it.validity.not_after = until;
    })
}

fn change(file: &Path, issuers_key: &Path, edit: impl FnOnce(&mut TbsCertificate)) -> Result<()> {
    let mut certificate = Certificate::from_der(&CertificateDer::from_pem_file(file)?)?;
    edit(&mut certificate.tbs_certificate);

    // ring can't sign with a key of type P-521.
    let [der, signature] = ["der", "signature"].map(|it| file.with_extension(it));
    fs::write(&der, certificate.tbs_certificate.to_der()?)?;
    let mut sign = Command::new("openssl");
    sign.args(["dgst", "-sha256", "-sign"]).arg(issuers_key);
    run(sign.arg("-out").args([&signature, &der]))?;
    certificate.signature = BitString::from_bytes(&fs::read(signature)?)?;

    fs::write(&der, certificate.to_der()?)?;
    let mut to_pem = Command::new("openssl");
    let pem = run(to_pem.args(["x509", "-inform", "der", "-in"]).arg(der))?;
    Ok(fs::write(file, pem)?)
}
