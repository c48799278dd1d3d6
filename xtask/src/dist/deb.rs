//! The Debian package: the binary with its manual, systemd's units, an example configuration, and
//! an empty `/etc/trunkline`.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::{date, place};
use crate::run::{output, root};

/// Files of the repository, where they are installed, and their modes.
const FILES: &[(&str, &str, &str)] = &[
    ("packaging/deb/postinst", "DEBIAN/postinst", "0755"),
    ("packaging/deb/prerm", "DEBIAN/prerm", "0755"),
    ("packaging/deb/postrm", "DEBIAN/postrm", "0755"),
    (
        "packaging/deb/lintian-overrides",
        "usr/share/lintian/overrides/trunkline",
        "0644",
    ),
    (
        "packaging/systemd/trunkline.service",
        "usr/lib/systemd/system/trunkline.service",
        "0644",
    ),
    (
        "packaging/systemd/trunkline@.service",
        "usr/lib/systemd/system/trunkline@.service",
        "0644",
    ),
    (
        "packaging/systemd/trunkline-epmd.service",
        "usr/lib/systemd/system/trunkline-epmd.service",
        "0644",
    ),
    (
        "packaging/systemd/trunkline-epmd.socket",
        "usr/lib/systemd/system/trunkline-epmd.socket",
        "0644",
    ),
];

/// Writes the package to `to`.
pub(super) fn make(binary: &Path, notices: &Path, processor: &str, to: &Path) -> Result<()> {
    let work = tempfile::tempdir()?;
    let tree = work.path().join("trunkline");
    for (from, path, mode) in FILES {
        place(&root().join(from), &tree.join(path), mode)?;
    }
    place(binary, &tree.join("usr/bin/trunkline"), "0755")?;
    let copyright = tree.join("usr/share/doc/trunkline/copyright");
    place(notices, &copyright, "0644")?;
    output(
        Command::new("sh")
            .args(["-ec", GENERATED])
            .current_dir(&tree),
    )?;
    let size = output(Command::new("du").args(["-sk", "usr"]).current_dir(&tree))?;
    let control = fs::read_to_string(root().join("packaging/deb/control"))?
        // Debian sorts 1.0.0~rc.1 before 1.0.0, as Cargo does 1.0.0-rc.1.
        .replace("@VERSION@", &env!("CARGO_PKG_VERSION").replace('-', "~"))
        .replace("@ARCHITECTURE@", processor)
        .replace("@SIZE@", size.split_whitespace().next().unwrap_or_default());
    fs::write(tree.join("DEBIAN/control"), control)?;
    let mut build = Command::new("dpkg-deb");
    // Debian 11 can't read zstd, which is Ubuntu's default, and xz takes twenty seconds. Level 9
    // would take two seconds to save 3%.
    build.args(["--root-owner-group", "-Zgzip", "-z4", "--build"]);
    build.env("SOURCE_DATE_EPOCH", date());
    output(build.args([&tree, to])).map(drop)
}

/// What the binary prints, and the checksums for `dpkg --verify`; run in the package's tree.
const GENERATED: &str = "
    umask 022
    mkdir -p etc/trunkline usr/share/man/man1 usr/share/doc/trunkline/examples usr/share/bash-completion/completions
    usr/bin/trunkline man --dir usr/share/man/man1
    gzip -9n usr/share/man/man1/*
    usr/bin/trunkline completions bash > usr/share/bash-completion/completions/trunkline
    usr/bin/trunkline config example > usr/share/doc/trunkline/examples/trunkline.toml
    find usr -type f | sort | xargs md5sum > DEBIAN/md5sums
";
