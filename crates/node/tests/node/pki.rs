//! Certificate authorities for tests.

use std::path::PathBuf;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    date_time_ymd,
};
use tempfile::TempDir;

/// An authority with its folder: `ca.pem`, and `NAME.pem` with `NAME.key` for each certificate that
/// it issues.
pub(crate) struct Pki {
    dir: TempDir,
    issuer: Issuer<'static, KeyPair>,
}

impl Pki {
    pub(crate) fn new() -> Self {
        let key = KeyPair::generate().expect("a key");
        let subject = format!("authority {:?}", key.public_key_raw().get(..8));
        let params = authority(&subject);
        let root = params.self_signed(&key).expect("a certificate");
        let pki = Self::with(params, key);
        std::fs::write(pki.path("ca.pem"), root.pem()).expect("written");
        pki
    }

    /// An intermediate authority. Its certificate is `NAME.pem` in the folder of this one.
    pub(crate) fn below(&self, name: &str) -> Self {
        let key = KeyPair::generate().expect("a key");
        let params = authority(name);
        let own = params.signed_by(&key, &self.issuer).expect("a certificate");
        std::fs::write(self.path(&format!("{name}.pem")), own.pem()).expect("written");
        Self::with(params, key)
    }

    fn with(params: CertificateParams, key: KeyPair) -> Self {
        Self {
            dir: tempfile::tempdir().expect("a folder"),
            issuer: Issuer::new(params, key),
        }
    }

    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join(file)
    }

    /// Issues a certificate for `host` that is valid now.
    pub(crate) fn issue(&self, name: &str, host: &str) {
        self.issue_until(name, host, 4000);
    }

    /// Issues a certificate that expires when `year` begins.
    pub(crate) fn issue_until(&self, name: &str, host: &str, year: i32) {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::default();
        let host = host.try_into().expect("a name");
        params.subject_alt_names = vec![rcgen::SanType::DnsName(host)];
        params.not_before = date_time_ymd(2000, 1, 1);
        params.not_after = date_time_ymd(year, 1, 1);
        let leaf = params.signed_by(&key, &self.issuer).expect("a certificate");
        let written = std::fs::write(self.path(&format!("{name}.pem")), leaf.pem())
            .and_then(|()| std::fs::write(self.path(&format!("{name}.key")), key.serialize_pem()));
        written.expect("written");
    }
}

fn authority(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params.distinguished_name.push(DnType::CommonName, name);
    params
}
