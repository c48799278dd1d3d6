//! The checksums of all release files, and the install script that holds them.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::run::{find, output, root};

/// The URL or folder from which users will get the release files.
pub(crate) const SETTING: &str = "TRUNKLINE_RELEASE";

/// Writes `SHA256SUMS` and `install.sh` into `to`, for the files in `release`.
///
/// Without [`SETTING`] the script takes the files beside it.
pub(super) fn write(release: &Path, to: &Path) -> Result<()> {
    let mut names = Vec::new();
    for entry in fs::read_dir(release)? {
        names.push(entry?.file_name());
    }
    names.retain(|name| name.to_string_lossy().starts_with("trunkline-"));
    names.sort();
    let (program, flags) = match find("sha256sum") {
        Some(_) => ("sha256sum", [].as_slice()),
        None => ("shasum", ["-a", "256"].as_slice()),
    };
    let mut sum = Command::new(program);
    let sums = output(sum.args(flags).args(names).current_dir(release))?;
    let from = std::env::var(SETTING).unwrap_or_else(|_| "$(dirname \"$0\")".to_owned());
    let template = root().join("packaging/install.sh");
    let script = fs::read_to_string(&template)
        .with_context(|| template.display().to_string())?
        .replace("@RELEASE@", &from)
        .replace("@SHA256SUMS@", sums.trim_end());
    fs::write(to.join("SHA256SUMS"), sums)?;
    fs::write(to.join("install.sh"), script)?;
    Ok(())
}
