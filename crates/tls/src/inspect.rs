//! Checks of the options and their files without a peer.

use std::io;
use std::path::Path;

use rustls::Connection;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use trunkline_proto::Reason;

use crate::handshake::setup;
use crate::options::Role;
use crate::{Names, Side, Tls, called, calling, explain};

impl Tls {
    /// The files with private keys, the server's first.
    #[must_use]
    pub fn keyfiles(&self) -> Vec<&Path> {
        self.files(|role| role.keyfile.as_deref().or(role.certfile.as_deref()))
    }

    /// The files with this node's certificates, the server's first.
    #[must_use]
    pub fn certfiles(&self) -> Vec<&Path> {
        self.files(|role| role.certfile.as_deref())
    }

    /// The files with trusted authorities, the server's first.
    #[must_use]
    pub fn cacertfiles(&self) -> Vec<&Path> {
        self.files(|role| role.cacertfile.as_deref())
    }

    /// The option file, if it begins with a byte order mark. We skip the mark, but OTP doesn't.
    #[doc(hidden)]
    #[must_use]
    pub fn marked_optfile(&self) -> Option<&str> {
        self.0.roles.has_mark.then_some(&self.0.origin)
    }

    fn files(&self, pick: fn(&Role) -> Option<&Path>) -> Vec<&Path> {
        let roles = self.0.roles.server.iter().chain(&self.0.roles.client);
        let mut files: Vec<_> = roles.filter_map(pick).collect();
        files.dedup();
        files
    }

    /// Whether both ends verify in every release of OTP, and callers must show a certificate.
    #[must_use]
    pub fn is_mutual(&self) -> bool {
        let both = self
            .0
            .roles
            .server
            .as_ref()
            .zip(self.0.roles.client.as_ref());
        both.is_some_and(|(server, client)| {
            server.fail_if_no_peer_cert
                && server.verify == Some(true)
                && client.verify == Some(true)
        })
    }

    /// Runs a handshake in memory between two nodes with these options. The called one is on
    /// `host`.
    ///
    /// # Errors
    /// When one of them refuses the other.
    pub fn self_test(&self, host: &str) -> Result<(), Reason> {
        let (client, side) = calling(self, host)?;
        let mut client = client.into();
        let mut server = called(self)?.into();
        loop {
            transfer(&mut client, &mut server, Side::Called)?;
            transfer(&mut server, &mut client, side)?;
            if !client.wants_write() {
                return Ok(());
            }
        }
    }
}

fn transfer(from: &mut Connection, to: &mut Connection, side: Side) -> Result<(), Reason> {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).map_err(setup)?;
    }
    let mut rest = bytes.as_slice();
    while to.wants_read() && !rest.is_empty() {
        to.read_tls(&mut rest).map_err(setup)?;
        let processed = to.process_new_packets().map_err(io::Error::other);
        processed.map_err(|error| explain(&error, side).unwrap_or_else(|| setup(error)))?;
    }
    Ok(())
}

impl Names {
    /// The well-formed certificates in a PEM text.
    #[must_use]
    pub fn of_pem(pem: &[u8]) -> Vec<Self> {
        let all = CertificateDer::pem_slice_iter(pem).map_while(Result::ok);
        all.filter_map(|der| Self::of(&der)).collect()
    }
}
