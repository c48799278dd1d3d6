//! Certificate authorities for tests, their certificates, and OTP option files that name them.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::SystemTime;

use anyhow::Result;
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, DnType, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType, date_time_ymd,
};
use rustls::pki_types::PrivateKeyDer;
use tempfile::TempDir;
use tokio_rustls::TlsAcceptor;

use crate::odd_certificates::make_version_1;
use crate::process::run;

/// An expiry year far in the future.
const NEVER: i32 = 2100;

/// A folder with `ca.pem`, with `NAME.pem` and `NAME.key` for each certificate that is issued, and
/// with option files.
#[derive(Debug)]
pub struct Certificates {
    dir: TempDir,
    issuer: Issuer<'static, KeyPair>,
}

impl Certificates {
    /// A new authority called `name`.
    pub fn new(name: &str) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        params.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate()?;
        std::fs::write(dir.path().join("ca.pem"), params.self_signed(&key)?.pem())?;
        let issuer = Issuer::new(params, key);
        Ok(Self { dir, issuer })
    }

    /// A file in the folder.
    pub fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join(file)
    }

    /// Copies the authority's certificate to `file`, which outlives the folder.
    pub fn write_ca(&self, file: &Path) -> Result<()> {
        std::fs::copy(self.path("ca.pem"), file)?;
        Ok(())
    }

    /// A certificate for the host.
    pub fn issue(&self, name: &str, host: &str) -> Result<()> {
        self.issue_until(name, host, date_time_ymd(NEVER, 1, 1).into())
    }

    /// A certificate that expired long ago.
    pub fn issue_expired(&self, name: &str, host: &str) -> Result<()> {
        self.issue_until(name, host, date_time_ymd(2020, 1, 1).into())
    }

    /// A certificate for the host that expires at `until`. It replaces an earlier one of that name.
    pub fn issue_until(&self, name: &str, host: &str, until: SystemTime) -> Result<()> {
        let (leaf, key) = self.sign(&[host], until)?;
        std::fs::write(self.path(&format!("{name}.pem")), leaf.pem())?;
        std::fs::write(self.path(&format!("{name}.key")), key.serialize_pem())?;
        Ok(())
    }

    /// The TLS side of a server in this process, with a certificate for these hosts.
    pub(crate) fn acceptor(&self, hosts: &[&str]) -> Result<TlsAcceptor> {
        let (leaf, key) = self.sign(hosts, date_time_ymd(NEVER, 1, 1).into())?;
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![leaf.der().clone()], key)?;
        Ok(TlsAcceptor::from(Arc::new(config)))
    }

    fn sign(&self, hosts: &[&str], until: SystemTime) -> Result<(Certificate, KeyPair)> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, "a node");
        for host in hosts {
            params.subject_alt_names.extend(names(host)?);
        }
        params.not_before = date_time_ymd(2000, 1, 1);
        params.not_after = until.into();
        Ok((params.signed_by(&key, &self.issuer)?, key))
    }

    /// Copies a certificate of another authority into this folder.
    pub fn take(&self, name: &str, from: &Self) -> Result<()> {
        for kind in ["pem", "key"] {
            let file = format!("{name}.{kind}");
            std::fs::copy(from.path(&file), self.path(&file))?;
        }
        Ok(())
    }

    /// An RSA key in the old form (PKCS#1) and a certificate for the address, by openssl.
    pub fn issue_rsa(&self, name: &str, host: &str) -> Result<()> {
        let extensions = self.path("extensions");
        std::fs::write(
            &extensions,
            format!("subjectAltName=DNS:{host},IP:{host}\n"),
        )?;
        self.issue_by_openssl(name, &[Path::new("-extfile"), &extensions])
    }

    /// A certificate of X.509 version 1.
    pub fn issue_version_1(&self, name: &str) -> Result<()> {
        self.issue_by_openssl(name, &[])?;
        make_version_1(&self.path(&format!("{name}.pem")), &self.path("ca.key"))
    }

    fn issue_by_openssl(&self, name: &str, more: &[&Path]) -> Result<()> {
        let (key, request) = (self.path(&format!("{name}.key")), self.path("request.pem"));
        run(Command::new("openssl")
            .args(["genrsa", "-traditional", "-out"])
            .arg(&key)
            .arg("2048"))?;
        run(Command::new("openssl")
            .args(["req", "-new", "-subj", "/CN=rsa", "-key"])
            .arg(&key)
            .arg("-out")
            .arg(&request))?;
        let ca_key = self.path("ca.key");
        std::fs::write(&ca_key, self.issuer.key().serialize_pem())?;
        run(Command::new("openssl")
            .args(["x509", "-req", "-days", "2", "-in"])
            .arg(&request)
            .arg("-CA")
            .arg(self.path("ca.pem"))
            .arg("-CAkey")
            .arg(&ca_key)
            .arg("-CAcreateserial")
            .args(more)
            .arg("-out")
            .arg(self.path(&format!("{name}.pem"))))?;
        Ok(())
    }

    /// An OTP option file for mutual TLS: both ends present the certificate `name` and require one
    /// from the peer. `more` adds options to both ends.
    pub fn mutual(&self, name: &str, more: &str) -> Result<PathBuf> {
        let shown = self.shown(name);
        let text = format!(
            "[{{server, [{shown}, {{verify, verify_peer}}, {{fail_if_no_peer_cert, true}}{more}]}},\n \
             {{client, [{shown}, {{verify, verify_peer}}{more}]}}].\n"
        );
        self.options(&format!("{name}.mutual.conf"), &text)
    }

    /// An option file for the common one-sided setup: the client verifies the server and presents
    /// no certificate.
    pub fn one_sided(&self, name: &str) -> Result<PathBuf> {
        let (shown, ca) = (self.shown(name), self.ca());
        let text = format!(
            "[{{server, [{shown}, {{secure_renegotiate, true}}]}},\n {{client, [{ca}, {{verify, verify_peer}}]}}].\n"
        );
        self.options(&format!("{name}.conf"), &text)
    }

    /// An option file with this text.
    pub fn options(&self, file: &str, text: &str) -> Result<PathBuf> {
        let path = self.path(file);
        std::fs::write(&path, text)?;
        Ok(path)
    }

    /// The options that present the certificate `name`.
    pub fn shown(&self, name: &str) -> String {
        let file = |kind: &str| self.path(&format!("{name}.{kind}")).display().to_string();
        format!(
            "{}, {{certfile, {:?}}}, {{keyfile, {:?}}}",
            self.ca(),
            file("pem"),
            file("key")
        )
    }

    /// The option that trusts this authority.
    pub fn ca(&self) -> String {
        format!(
            "{{cacertfile, {:?}}}",
            self.path("ca.pem").display().to_string()
        )
    }
}

/// The alternative names for a host. An address appears twice: OTP 25 compares it with DNS names,
/// OTP 27 with addresses.
fn names(host: &str) -> Result<Vec<SanType>> {
    let mut names = vec![SanType::DnsName(host.try_into()?)];
    if let Ok(address) = host.parse() {
        names.push(SanType::IpAddress(address));
    }
    Ok(names)
}

/// The flags that make an OTP node on `host` require TLS, and the authority whose folder holds the
/// files.
pub fn requiring_tls(host: &str) -> Result<(Certificates, Vec<String>)> {
    let authority = Certificates::new("fleet")?;
    authority.issue("node", host)?;
    let flags = arguments("inet_tls", &authority.one_sided("node")?);
    Ok((authority, flags))
}

/// The flags that make an OTP node use TLS with this option file.
pub fn arguments(protocol: &str, optfile: &Path) -> Vec<String> {
    let file = optfile.display().to_string();
    ["-proto_dist", protocol, "-ssl_dist_optfile", &file]
        .map(String::from)
        .into()
}
