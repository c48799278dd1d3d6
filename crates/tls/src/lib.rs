//! Distribution over TLS as `-proto_dist inet_tls` speaks it, without the connection.
//!
//! This crate is internal and has no stable API. Programs use the crate `trunkline`.
//!
//! [`Tls`] holds the certificates that a node shows and those that it trusts. [`calling`] and
//! [`called`] begin a handshake with it, which the caller carries out over a socket; [`explain`]
//! names the reason when that fails. Ciphers, versions and the check of host names are OTP's: see
//! `docs/guides/tls.md`.

#[doc(hidden)]
pub mod chain;
mod config;
mod fault;
mod files;
mod handshake;
mod inspect;
mod names;
mod options;
mod reload;
mod verify;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::{ClientConfig, ServerConfig};
use thiserror::Error;

pub use self::fault::{Side, explain};
pub use self::handshake::{called, calling, may_call};
pub use self::names::Names;
use self::options::{Beside, HostCheck, Refusal, Role, Roles};
use self::reload::Reloaded;

/// The certificates that a node shows and the authorities that it trusts, for both directions.
///
/// The files are read for each connection: one made after a renewal shows the new certificate.
/// While new files are unusable, the last good ones stay in use.
#[derive(Clone)]
pub struct Tls(Arc<Inner>);

struct Inner {
    /// The file or the option that `roles` come from, for errors.
    origin: String,
    roles: Roles,
    client: Reloaded<ClientConfig>,
    server: Reloaded<ServerConfig>,
}

/// The options, not the keys.
impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tls").field(&self.0.roles).finish()
    }
}

/// Why TLS can't be used: the file and what is wrong with it.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{file}: {what}")]
pub struct TlsError {
    file: String,
    what: String,
    way_out: Option<&'static str>,
}

impl TlsError {
    /// What an agent's operator can do, if OTP may accept the options, and they can't be followed
    /// here. `None` for a fault of a file, such as a missing certificate.
    #[must_use]
    pub const fn way_out(&self) -> Option<&'static str> {
        self.way_out
    }

    fn new(file: &Path, what: impl Into<String>) -> Self {
        Self {
            file: file.display().to_string(),
            what: what.into(),
            way_out: None,
        }
    }

    fn refused(file: &Path, Refusal { what, way_out }: Refusal) -> Self {
        Self {
            way_out: Some(way_out),
            ..Self::new(file, what)
        }
    }
}

/// Options for [`Tls`], with one certificate for both directions. Relative paths start at the
/// current directory. For further options of OTP use [`Tls::from_optfile`].
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct TlsBuilder {
    role: Role,
    mutual: bool,
}

impl TlsBuilder {
    /// The authorities (PEM) that sign the peers' certificates. Required unless
    /// [`verify`](Self::verify) is `false`.
    pub fn cacertfile(mut self, path: impl Into<PathBuf>) -> Self {
        self.role.cacertfile = Some(path.into());
        self
    }

    /// The certificate (PEM) that this node shows, with its chain. Required to accept calls, and to
    /// call nodes that demand a certificate.
    pub fn certfile(mut self, path: impl Into<PathBuf>) -> Self {
        self.role.certfile = Some(path.into());
        self
    }

    /// Its key (PEM: PKCS#8, PKCS#1 or SEC1, without a password). Default: in `certfile`.
    pub fn keyfile(mut self, path: impl Into<PathBuf>) -> Self {
        self.role.keyfile = Some(path.into());
        self
    }

    /// Whether a called node must show a certificate of the authorities that contains the host part
    /// of its name. Default: yes.
    pub fn verify(mut self, verify: bool) -> Self {
        self.role.verify = Some(verify);
        self
    }

    /// Whether callers must show a certificate of the authorities. Default: no, as in OTP, where
    /// the cookie admits them.
    pub fn mutual(mut self, mutual: bool) -> Self {
        self.mutual = mutual;
        self
    }

    /// The name that certificates of called nodes must contain, also sent as SNI. Default: the host
    /// part of the called node's name. `None`: any name.
    pub fn server_name(mut self, name: Option<&str>) -> Self {
        self.role.host = match name {
            Some(name) => HostCheck::Name(name.to_owned()),
            None => HostCheck::Off,
        };
        self
    }

    /// Reads the files.
    ///
    /// # Errors
    /// When they are unusable.
    pub fn build(self) -> Result<Tls, TlsError> {
        let server = Role {
            verify: Some(self.mutual),
            fail_if_no_peer_cert: self.mutual,
            ..self.role.clone()
        };
        let roles = Roles {
            server: server.certfile.is_some().then_some(server),
            client: Some(Role {
                verify: Some(self.role.verify.unwrap_or(true)),
                ..self.role
            }),
            unused: Vec::new(),
            has_mark: false,
        };
        Tls::new("the TLS options".to_owned(), roles)
    }
}

impl Tls {
    /// Sets options one by one.
    pub fn builder() -> TlsBuilder {
        TlsBuilder::default()
    }

    /// OTP's own options, from the file that `-ssl_dist_optfile` names:
    /// `[{server, […]}, {client, […]}].` It is read once; the files that it names are read for each
    /// connection.
    ///
    /// # Errors
    /// When the file has another form, names unusable files, or contains an option that is unknown
    /// or whose absence would weaken a check.
    pub fn from_optfile(path: impl AsRef<Path>) -> Result<Self, TlsError> {
        let path = path.as_ref();
        Self::of_roles(path.display().to_string(), options::read(path)?)
    }

    /// OTP's own options, from the words after `-ssl_dist_opt`:
    /// `server_certfile /path client_verify verify_peer`. `origin` names their place in errors.
    ///
    /// # Errors
    /// As [`Tls::from_optfile`].
    pub fn from_dist_opt(words: &[&str], origin: &str) -> Result<Self, TlsError> {
        let roles = options::of_words(words);
        let roles = roles.map_err(|why| TlsError::refused(Path::new(origin), why))?;
        Self::of_roles(origin.to_owned(), roles)
    }

    /// The options of a node that has both flags. `is_before_26` is about its release of OTP.
    ///
    /// # Errors
    /// As [`Tls::from_optfile`].
    #[doc(hidden)]
    pub fn from_both(optfile: &Path, words: &[&str], is_before_26: bool) -> Result<Self, TlsError> {
        let beside = if is_before_26 {
            Beside::MissingSections
        } else {
            Beside::MissingOptions
        };
        let origin = format!("{} with -ssl_dist_opt", optfile.display());
        let roles = options::of_both(&options::text_of(optfile)?, words, beside);
        let roles = roles.map_err(|why| TlsError::refused(Path::new(&origin), why))?;
        Self::of_roles(origin, roles)
    }

    fn of_roles(origin: String, roles: Roles) -> Result<Self, TlsError> {
        for option in &roles.unused {
            tracing::info!("ignoring {option} in {origin}: it has no effect here");
        }
        Self::new(origin, roles)
    }

    /// Reads the files of both roles. A role without options fails only when it is used.
    fn new(origin: String, roles: Roles) -> Result<Self, TlsError> {
        let tls = Self(Arc::new(Inner {
            origin,
            roles,
            client: Reloaded::default(),
            server: Reloaded::default(),
        }));
        if tls.0.roles.client.is_some() {
            tls.client()?;
        }
        if tls.0.roles.server.is_some() {
            tls.server()?;
        }
        Ok(tls)
    }

    /// Checks that other nodes can call a node with these options.
    ///
    /// # Errors
    /// When there is no usable certificate.
    pub fn usable_for_callers(&self) -> Result<(), TlsError> {
        self.server().map(drop)
    }

    /// The certificate that this node shows when it calls, if it has one.
    #[must_use]
    pub fn client_certificate(&self) -> Option<Names> {
        let config = self.client().ok()?;
        let shown = config.client_auth_cert_resolver.resolve(&[], &[])?;
        Names::of(shown.cert.first()?)
    }

    fn client(&self) -> Result<Arc<ClientConfig>, TlsError> {
        let missing = "has no client section: this node can't dial other nodes";
        let role = self.0.roles.client.as_ref();
        let role = role.ok_or_else(|| self.error(missing))?;
        let make = || config::client(role).map_err(|what| self.error(what));
        self.0.client.get(make)
    }

    fn server(&self) -> Result<Arc<ServerConfig>, TlsError> {
        let missing = "has no server certificate: other nodes can't dial this node";
        let role = self.0.roles.server.as_ref();
        let role = role.ok_or_else(|| self.error(missing))?;
        let make = || config::server(role).map_err(|what| self.error(what));
        self.0.server.get(make)
    }

    fn error(&self, what: impl Into<String>) -> TlsError {
        TlsError::new(Path::new(&self.0.origin), what)
    }
}
