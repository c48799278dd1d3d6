//! The Raft library of RabbitMQ, from Debian's package: unpacked, not installed, so that no server
//! starts.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::process::run;
use crate::workspace;

/// What Ra needs beside OTP.
const LIBRARIES: [&str; 4] = ["ra-", "aten-", "gen_batch_server-", "seshat-"];

/// Folders for `erl -pa`.
///
/// # Errors When the package cannot be downloaded. Run `apt-get update` if the package lists are missing.
pub fn code_path() -> Result<Vec<PathBuf>> {
    let folder = workspace::target().join("rabbitmq");
    let stamp = workspace::target().join("interop/rabbitmq.version");
    workspace::once(&stamp, "1", || {
        std::fs::create_dir_all(&folder)?;
        // The sandbox of apt may not write here.
        run(Command::new("apt-get")
            .args(["-q", "-o", "APT::Sandbox::User=root"])
            .args(["download", "rabbitmq-server"])
            .current_dir(&folder))?;
        run(Command::new("sh")
            .args(["-c", "dpkg-deb -x rabbitmq-server_*.deb . && rm *.deb"])
            .current_dir(&folder))?;
        Ok(())
    })?;
    let servers = std::fs::read_dir(folder.join("usr/lib/rabbitmq/lib"))?;
    let server = servers.into_iter().next().context("a RabbitMQ server")??;
    let mut found = Vec::new();
    for entry in std::fs::read_dir(server.path().join("plugins"))? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if LIBRARIES.iter().any(|library| name.starts_with(library)) {
            found.push(entry.path().join("ebin"));
        }
    }
    ensure!(found.len() == LIBRARIES.len(), "only {found:?}");
    Ok(found)
}
