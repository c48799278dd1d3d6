//! Containers as Docker runs them: images, networks with DNS, signals, `exec`.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use crate::netns::{Host, Lab};
use crate::process::{Process, installed, run};
use crate::{debian, wait};

/// Podman with storage and networks of its own, on one host of a lab.
#[derive(Debug)]
pub struct Podman {
    host: Host,
    /// Keeps the mount and process namespaces. All containers end with it.
    _keeper: Process,
    /// The first process in those namespaces.
    first: String,
}

impl Podman {
    /// Starts with only the image `debian:bookworm-slim`, because a lab can't reach a registry.
    ///
    /// # Errors
    /// When Podman is missing, with the line that installs it.
    pub fn new(lab: &Lab) -> Result<Self> {
        let packages = "podman runc netavark aardvark-dns iptables";
        installed("podman", packages)?;
        let host = lab.host(1)?;
        // `ip netns exec` would hide the control groups, which containers need.
        let mut keeper = Command::new("nsenter");
        keeper
            .arg(format!("--net=/run/netns/{}", host.namespace()))
            .args([
                "unshare",
                "--mount",
                "--pid",
                "--fork",
                "--kill-child",
                "--mount-proc",
            ])
            .args([
                "sh",
                "-c",
                "mount --bind \"$0\" /run && exec sleep infinity",
            ])
            .arg(host.dir().join("run"));
        let keeper = Process::start(keeper, host.dir().join("keeper.log"))?;
        let children = format!("/proc/{0}/task/{0}/children", keeper.id());
        let first = wait::until("Podman's namespaces", Duration::from_secs(10), || {
            let first = std::fs::read_to_string(&children).ok()?.trim().to_owned();
            let program = std::fs::read_to_string(format!("/proc/{first}/comm")).ok()?;
            (program.trim() == "sleep").then_some(first)
        });
        let podman = Self {
            host,
            _keeper: keeper,
            first,
        };
        podman.run(&[
            "import",
            "--quiet",
            &debian::slim()?.display().to_string(),
            "docker.io/library/debian:bookworm-slim",
        ])?;
        Ok(podman)
    }

    /// Runs `podman ARGS…` and returns its output.
    ///
    /// # Errors
    /// When it fails.
    pub fn run(&self, args: &[&str]) -> Result<String> {
        run(&mut self.command(args))
    }

    /// `podman run --detach` with these arguments.
    ///
    /// # Errors
    /// When the container does not start.
    pub fn start(&self, args: &[&str]) -> Result<()> {
        // Podman's own limits are higher than what a process without all privileges may set.
        let limits = [
            "--ulimit",
            "nofile=1024:1024",
            "--ulimit",
            "nproc=1000:1000",
        ];
        let logs = [
            "--env=TRUNKLINE_LOG=debug",
            "--env=INTEROP_LINKS=/dev/stderr",
        ];
        self.run(&[&["run", "--detach"], &limits[..], &logs, args].concat())?;
        Ok(())
    }

    /// Answers Docker's API, as `podman system service` does, on the socket whose path is returned.
    ///
    /// # Errors
    /// When it does not start.
    pub fn serve(&self) -> Result<(Process, PathBuf)> {
        let socket = self.host.dir().join("podman.sock");
        let address = format!("unix://{}", socket.display());
        let command = self.command(&["system", "service", "--time=0", &address]);
        let service = Process::start(command, self.host.dir().join("service.log"))?;
        wait::until("Podman's socket", Duration::from_secs(10), || {
            socket.exists().then_some(())
        });
        Ok((service, socket))
    }

    /// The host whose network the containers' networks are in.
    pub fn host(&self) -> &Host {
        &self.host
    }

    fn command(&self, args: &[&str]) -> Command {
        let dir = self.host.dir();
        let mut command = Command::new("nsenter");
        command
            .args(["--target", &self.first, "--net", "--mount", "--pid"])
            .args(["podman", "--events-backend", "file", "--root"])
            .arg(dir.join("storage"))
            .arg("--network-config-dir")
            .arg(dir.join("networks"))
            .args(args)
            .env("HOME", dir);
        command
    }
}

impl Drop for Podman {
    fn drop(&mut self) {
        let names = self.run(&["ps", "--all", "--format", "{{.Names}}"]);
        for name in names.unwrap_or_default().lines() {
            if let Ok(log) = self.command(&["logs", name]).output() {
                let file = self.host.dir().join(format!("container-{name}.log"));
                std::fs::write(file, [log.stdout, log.stderr].concat()).ok();
            }
        }

        // Containers end with the namespaces, but only this removes their control groups. Failures
        // don't matter to the test.
        self.run(&["rm", "--all", "--force", "--time", "0"]).ok();
    }
}
