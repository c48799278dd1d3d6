//! The Debian package: installed, upgraded, removed and purged with `dpkg`, in a root folder of its
//! own.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use trunkline_interop::process::run;
use trunkline_interop::{debian, workspace};

/// An empty Debian without packages.
struct Root(tempfile::TempDir);

impl Root {
    fn new() -> Self {
        let root = Self(tempfile::tempdir().unwrap());
        let tar = debian::slim().unwrap();
        run(Command::new("tar")
            .arg("-xf")
            .arg(tar)
            .arg("-C")
            .arg(root.0.path()))
        .unwrap();
        let database = root.path("var/lib/dpkg");
        fs::remove_dir_all(&database).ok();
        for folder in ["info", "updates"] {
            fs::create_dir_all(database.join(folder)).unwrap();
        }
        fs::write(database.join("status"), "").unwrap();
        root
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn dpkg(&self, verb: &str, what: impl AsRef<std::ffi::OsStr>) -> String {
        let mut dpkg = Command::new("dpkg");
        dpkg.arg("--root").arg(self.0.path()).arg(verb).arg(what);
        run(&mut dpkg).unwrap()
    }

    fn trunkline(&self, args: &[&str]) -> String {
        let mut chroot = Command::new("chroot");
        run(chroot.arg(self.0.path()).arg("trunkline").args(args)).unwrap()
    }
}

#[test]
fn the_package_leaves_the_configuration_to_the_administrator() {
    let root = Root::new();
    let package = workspace::release_file(".deb");
    root.dpkg("--install", &package);
    assert_eq!(root.dpkg("--verify", "trunkline"), "");
    assert_eq!(fs::read_dir(root.path("etc/trunkline")).unwrap().count(), 0);
    let notices = fs::read_to_string(root.path("usr/share/doc/trunkline/copyright")).unwrap();
    assert!(notices.contains("\nring v"));
    root.trunkline(&[
        "config",
        "check",
        "/usr/share/doc/trunkline/examples/trunkline.toml",
    ]);

    let files = ["trunkline.toml", "secrets", "notes"].map(|name| format!("etc/trunkline/{name}"));
    for file in &files {
        fs::write(root.path(file), "mine").unwrap();
    }
    let there = || files.iter().filter(|file| root.path(file).exists()).count();
    root.dpkg("--install", newer(&package, root.0.path()));
    assert!(root.dpkg("--status", "trunkline").contains("Version: 99"));
    assert_eq!(there(), 3, "after the upgrade");

    root.dpkg("--remove", "trunkline");
    assert!(!root.path("usr/bin/trunkline").exists());
    assert_eq!(there(), 3, "after the removal");

    root.dpkg("--purge", "trunkline");
    // The files that the units read are gone. The administrator's own files remain.
    assert_eq!(there(), 1, "after the purge");
    assert!(root.path("etc/trunkline/notes").exists());
}

#[test]
fn a_purged_package_leaves_nothing() {
    let root = Root::new();
    let files = || {
        run(Command::new("find")
            .arg(root.path("etc"))
            .arg(root.path("usr")))
        .unwrap()
    };
    let before = files();
    root.dpkg("--install", workspace::release_file(".deb"));
    assert_ne!(files(), before);
    let enabled = root.path("etc/systemd/system/multi-user.target.wants");
    fs::create_dir_all(&enabled).unwrap();
    fs::write(enabled.join("trunkline@my_app.service"), "").unwrap();
    root.dpkg("--purge", "trunkline");
    assert_eq!(fs::read_dir(&enabled).unwrap().count(), 0);
    fs::remove_dir_all(root.path("etc/systemd")).unwrap();
    assert_eq!(files(), before);
}

/// The same package as version 99.
fn newer(package: &Path, folder: &Path) -> PathBuf {
    let (tree, newer) = (folder.join("newer"), folder.join("newer.deb"));
    run(Command::new("dpkg-deb")
        .arg("--raw-extract")
        .args([package, &tree]))
    .unwrap();
    let control = tree.join("DEBIAN/control");
    let text = fs::read_to_string(&control).unwrap();
    let version = text
        .lines()
        .find(|line| line.starts_with("Version: "))
        .unwrap();
    fs::write(&control, text.replace(version, "Version: 99")).unwrap();
    // The default, xz, takes half a minute.
    run(Command::new("dpkg-deb")
        .args(["-Znone", "--build"])
        .args([&tree, &newer]))
    .unwrap();
    newer
}
