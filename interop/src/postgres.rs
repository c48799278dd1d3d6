//! Debian's Postgres server.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::netns::{Host, Lab};
use crate::process::{Process, run};
use crate::wait;

/// Starts a server that trusts every host of the lab, and waits until it answers.
pub fn serve(lab: &Lab, host: &Host) -> Result<Process> {
    fs::set_permissions(lab.dir(), fs::Permissions::from_mode(0o755))?;
    create(host.dir())?;
    fs::write(
        host.dir().join("data/pg_hba.conf"),
        "host all all all trust\n",
    )?;

    let mut postgres = host.command("setpriv");
    postgres.args(AS_ITS_USER).arg(program("postgres")?);
    postgres.args(["-D", "data", "-h", "*", "-k", ""]);
    let server = host.start(postgres, "postgres.log")?;
    let is_ready = || {
        host.run("pg_isready", &["-h", "127.0.0.1", "-p", "5432"])
            .ok()
    };
    wait::within(Duration::from_secs(60), is_ready).with_context(|| server.output())?;
    Ok(server)
}

/// Debian has the server's programs outside of `PATH`.
pub fn program(name: &str) -> Result<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql");
    let versions = versions.context("apt-get install -y --no-install-recommends postgresql")?;
    let found = versions
        .flatten()
        .map(|it| it.path().join("bin").join(name));
    found.max().context("/usr/lib/postgresql is empty")
}

/// The arguments of `setpriv` before a program that refuses to run as root.
pub const AS_ITS_USER: [&str; 3] = ["--reuid=postgres", "--regid=postgres", "--clear-groups"];

/// Makes the folder `data` in `dir`, unless it is there. The server trusts every user.
pub fn create(dir: &Path) -> Result<()> {
    if !dir.join("data").exists() {
        run(Command::new("chown").arg("postgres").arg(dir))?;
        let mut initdb = Command::new("setpriv");
        initdb.args(AS_ITS_USER).arg(program("initdb")?);
        let trusting = ["--no-sync", "--auth=trust", "--username=postgres", "data"];
        run(initdb.current_dir(dir).args(trusting))?;
    }
    Ok(())
}
