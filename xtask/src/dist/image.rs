//! The container image: the binary and its notices, as an archive for `docker load` and
//! `podman load`.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::{date, place};
use crate::run::output;

/// Writes the archive to `to`. Its form is that of `docker save`: a manifest, a configuration, and
/// one layer.
pub(super) fn make(binary: &Path, notices: &Path, processor: &str, to: &Path) -> Result<()> {
    let work = tempfile::tempdir()?;
    let file = |name: &str| work.path().join(name);
    place(binary, &file("trunkline"), "0755")?;
    place(notices, &file("NOTICES.txt"), "0644")?;
    pack(
        work.path(),
        &["trunkline", "NOTICES.txt"],
        &file("layer.tar"),
    )?;
    let sum = output(Command::new("sha256sum").arg(file("layer.tar")))?;
    let sum = sum.split(' ').next().unwrap_or_default();
    // Podman 4 doesn't load an archive that is compressed as a whole.
    output(Command::new("gzip").arg("-4n").arg(file("layer.tar")))?;
    let version = env!("CARGO_PKG_VERSION");
    fs::write(
        file("config.json"),
        format!(
            r#"{{"os": "linux", "architecture": "{processor}", "config": {{"Entrypoint": ["/trunkline"]}},
                "rootfs": {{"type": "layers", "diff_ids": ["sha256:{sum}"]}}}}"#
        ),
    )?;
    fs::write(
        file("manifest.json"),
        format!(
            r#"[{{"Config": "config.json", "Layers": ["layer.tar.gz"], "RepoTags": ["trunkline:latest", "trunkline:{version}"]}}]"#
        ),
    )?;
    let parts = ["manifest.json", "config.json", "layer.tar.gz"];
    pack(work.path(), &parts, to)
}

fn pack(folder: &Path, files: &[&str], to: &Path) -> Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--numeric-owner"]);
    tar.arg(format!("--mtime=@{}", date()));
    tar.arg("--directory").arg(folder);
    output(tar.arg("--create").arg("--file").arg(to).args(files)).map(drop)
}
