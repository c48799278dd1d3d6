//! `cargo xtask setup`: what the tests need beside Rust, from Debian's packages and conda-forge.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};

use crate::run::{find, root, shown};

/// A program that tests run, the package that has it, and what for.
struct Need {
    program: &'static str,
    package: &'static str,
    purpose: &'static str,
}

const NEEDS: &[Need] = &[
    Need {
        program: "cc",
        package: "gcc",
        purpose: "linking",
    },
    Need {
        program: "curl",
        package: "curl",
        purpose: "asking the stand-ins",
    },
    Need {
        program: "erl",
        package: "erlang-nox",
        purpose: "real OTP nodes to talk to",
    },
    Need {
        program: "elixir",
        package: "elixir",
        purpose: "real releases to connect",
    },
    Need {
        program: "ip",
        package: "iproute2",
        purpose: "hosts as network namespaces",
    },
    Need {
        program: "nft",
        package: "nftables",
        purpose: "firewalls between them",
    },
    Need {
        program: "script",
        package: "bsdutils",
        purpose: "a terminal for remote shells",
    },
    Need {
        program: "mmdebstrap",
        package: "mmdebstrap",
        purpose: "OTP 27 beside this system's",
    },
    Need {
        program: "unshare",
        package: "util-linux",
        purpose: "mount namespaces",
    },
    Need {
        program: "knotd",
        package: "knot",
        purpose: "an authoritative name server",
    },
    Need {
        program: "kdig",
        package: "knot-dnsutils",
        purpose: "asking it",
    },
    Need {
        program: "unbound",
        package: "unbound",
        purpose: "a resolver in between",
    },
    Need {
        program: "openssl",
        package: "openssl",
        purpose: "certificates for nodes over TLS",
    },
    Need {
        program: "promtool",
        package: "prometheus",
        purpose: "checking the page of metrics",
    },
    Need {
        program: "perf",
        package: "linux-perf",
        purpose: "counting the system calls of what is measured",
    },
    Need {
        program: "valgrind",
        package: "valgrind",
        purpose: "counting its instructions",
    },
    Need {
        program: "objdump",
        package: "binutils",
        purpose: "telling which of them lock the bus",
    },
    Need {
        program: "podman",
        package: "podman",
        purpose: "containers as Docker runs them",
    },
    Need {
        program: "runc",
        package: "runc",
        purpose: "starting them",
    },
    Need {
        program: "iptables",
        package: "iptables",
        purpose: "networks between them",
    },
    Need {
        program: "etcd",
        package: "etcd-server",
        purpose: "a registry of nodes",
    },
    Need {
        program: "redis-server",
        package: "redis-server",
        purpose: "another one",
    },
    Need {
        program: "avahi-daemon",
        package: "avahi-daemon",
        purpose: "multicast DNS as other programs speak it",
    },
    Need {
        program: "avahi-browse",
        package: "avahi-utils",
        purpose: "asking it",
    },
    Need {
        program: "dbus-daemon",
        package: "dbus-daemon",
        purpose: "talking to it",
    },
    Need {
        program: "faketime",
        package: "faketime",
        purpose: "a node whose clock differs",
    },
    Need {
        program: "chromium",
        package: "chromium",
        purpose: "showing the page",
    },
    Need {
        program: "chromedriver",
        package: "chromium-driver",
        purpose: "using it",
    },
    Need {
        program: "systemd-socket-activate",
        package: "systemd",
        purpose: "passing sockets to the port mapper",
    },
    Need {
        program: "ufw",
        package: "ufw",
        purpose: "applying firewall rules in a namespace",
    },
    Need {
        program: "psql",
        package: "postgresql-client",
        purpose: "talking to a database",
    },
];

/// Programs that Debian doesn't have, and their packages in conda-forge. They go to `target/conda`.
const CONDA: &[(&str, &str)] = &[
    ("consul", "consul"),
    ("kube-apiserver", "kubernetes-server"),
    ("moto_server", "moto"),
    ("nomad", "nomad"),
];

/// Packages that no program in PATH gives away, by a file that they bring.
const FILES: &[(&str, &str, &str)] = &[
    // `gcc` alone compiles and does not link.
    ("/usr/include/stdio.h", "libc6-dev", "linking"),
    ("/etc/hosts", "netbase", "hosts with names of their own"),
    ("/usr/share/perl/5*", "perl", "mmdebstrap"),
    ("/etc/ssl/certs", "ca-certificates", "HTTPS"),
    (
        "/usr/lib/podman/netavark",
        "netavark",
        "networks between containers",
    ),
    (
        "/usr/lib/podman/aardvark-dns",
        "aardvark-dns",
        "their names",
    ),
    (
        "/usr/include/ei.h",
        "erlang-dev",
        "libei, to measure beside",
    ),
    (
        "/usr/share/java/OtpErlang.jar",
        "erlang-jinterface",
        "a Java node to be called by",
    ),
    ("/usr/bin/javac", "default-jdk-headless", "compiling it"),
    (
        "/usr/lib/postgresql/*",
        "postgresql",
        "a database to find nodes by",
    ),
];

/// Installs what is missing where that is possible, else fails with the list.
pub(crate) fn run() -> Result<()> {
    packages()?;
    conda()
}

/// Only tests with these programs fail without micromamba.
fn conda() -> Result<()> {
    let folder = root().join("target/conda");
    let is_here = |program| find(program).is_some() || folder.join("bin").join(program).exists();
    if !CONDA.iter().all(|(program, _)| is_here(program)) {
        micromamba("target/conda", CONDA.iter().map(|(_, package)| *package))?;
    }
    // A node that is too old to connect. It needs an older OpenSSL than the other programs.
    if !root().join("target/otp22/bin/erl").exists() {
        micromamba("target/otp22", ["erlang=22"])?;
    }
    Ok(())
}

fn micromamba<'a>(folder: &'a str, packages: impl IntoIterator<Item = &'a str>) -> Result<()> {
    let args = ["create", "-y", "-p", folder, "-c", "conda-forge"];
    let args: Vec<_> = args.into_iter().chain(packages).collect();
    if find("micromamba").is_none() {
        println!(
            "setup: install micromamba, then run: micromamba {}",
            args.join(" ")
        );
        return Ok(());
    }
    shown(Command::new("micromamba").current_dir(root()).args(args))
}

fn packages() -> Result<()> {
    let missing: Vec<&Need> = NEEDS
        .iter()
        .filter(|need| find(need.program).is_none())
        .collect();
    let files: Vec<_> = FILES.iter().filter(|(file, ..)| !any(file)).collect();
    let mut packages: Vec<&str> = missing.iter().map(|need| need.package).collect();
    packages.extend(files.iter().map(|(_, package, _)| *package));
    if packages.is_empty() {
        println!("setup: the packages that the tests need are here");
        return Ok(());
    }
    for need in &missing {
        println!(
            "setup: missing {} ({}), for {}",
            need.program, need.package, need.purpose
        );
    }
    for (file, package, purpose) in files {
        println!("setup: missing {file} ({package}), for {purpose}");
    }
    if find("apt-get").is_none() {
        bail!(
            "install these with your system's packages: {}",
            packages.join(" ")
        );
    }
    if !rustix::process::geteuid().is_root() {
        bail!(
            "run as root: apt-get install -y --no-install-recommends {}",
            packages.join(" ")
        );
    }
    shown(Command::new("apt-get").args(["-q", "update"]))?;
    let mut install = Command::new("apt-get");
    install.env("DEBIAN_FRONTEND", "noninteractive");
    install
        .args(["-q", "-y", "--no-install-recommends", "install"])
        .args(&packages);
    shown(&mut install)?;
    match missing.iter().find(|need| find(need.program).is_none()) {
        Some(need) => bail!(
            "{} is installed and there is no {}",
            need.package,
            need.program
        ),
        None => Ok(()),
    }
}

/// Whether a file is there; a `*` at the end stands for any rest.
fn any(pattern: &str) -> bool {
    let Some(start) = pattern.strip_suffix('*') else {
        return Path::new(pattern).exists();
    };
    let path = Path::new(start);
    let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else {
        return false;
    };
    std::fs::read_dir(folder).is_ok_and(|mut entries| {
        entries.any(|entry| {
            entry.is_ok_and(|entry| {
                entry
                    .file_name()
                    .to_string_lossy()
                    .starts_with(&*name.to_string_lossy())
            })
        })
    })
}
