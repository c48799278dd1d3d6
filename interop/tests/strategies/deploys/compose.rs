//! `docker compose up` starts the containers of a service together, and later replaces them.

use std::env::consts::ARCH;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::netns::Lab;
use trunkline_interop::podman::Podman;
use trunkline_interop::turn::Turn;

use super::{COOKIE, Reports, built, links};

const START: &str = "exec /app/bin/app start";

#[test]
fn containers_that_start_together_and_are_replaced_raise_nothing() -> Result<()> {
    deploy().map(drop)
}

#[test]
#[ignore = "waits for minutes: cargo xtask test --all repeats"]
fn container_whose_node_never_starts_is_reported() -> Result<()> {
    let mut service = deploy()?;
    service.reports.stay_quiet_afterwards();
    service.start("stuck", "exec sleep infinity")?;
    service
        .reports
        .until_said("cannot connect (epmd_unreachable)");
    Ok(())
}

fn deploy() -> Result<Service> {
    let mut service = Service::new()?;
    let turn = Turn::of(2)?;
    // The first container is listed while it still runs the migrations.
    let migrates = format!("until [ -e migrated ]; do sleep 0.2; done; {START}");
    let folder = service.start("old-1", &migrates)?;
    service.pin_bridge()?;
    service.start("old-2", START)?;
    service.reports.until("the status has the reason", || {
        service.status("old-2").contains("epmd_unreachable")
    });
    fs::write(folder.join("migrated"), "")?;
    service.until_linked(["old-1", "old-2"]);
    drop(turn);

    for (old, new, other) in [("old-1", "new-1", "old-2"), ("old-2", "new-2", "new-1")] {
        let _turn = Turn::of(1)?;
        service.podman.run(&["stop", "--time", "60", old])?;
        service.start(new, START)?;
        service.until_linked([new, other]);
    }
    service.reports.stay_quiet(Duration::ZERO);
    Ok(service)
}

struct Service {
    reports: Reports,
    built: PathBuf,
    podman: Podman,
    _lab: Lab,
}

impl Service {
    fn new() -> Result<Self> {
        let lab = Lab::new()?;
        let podman = Podman::new(&lab)?;
        podman.run(&["network", "create", "--subnet=10.89.0.0/24", "compose"])?;
        Ok(Self {
            reports: Reports::default(),
            built: built()?,
            podman,
            _lab: lab,
        })
    }

    /// Starts a container with the variables of the Docker guide. Returns its working folder.
    fn start(&mut self, name: &str, script: &str) -> Result<PathBuf> {
        let folder = self.podman.host().dir().join(name);
        fs::create_dir(&folder)?;
        self.reports.watch(&folder)?;
        // Mounts save the build of an image. The base image lacks the library of `:crypto`.
        let library = format!("/usr/lib/{ARCH}-linux-gnu/libcrypto.so.3");
        let args = [
            format!("--name={name}"),
            "--network=compose".to_owned(),
            "--network-alias=hello".to_owned(),
            "--dns=10.89.0.1".to_owned(),
            format!("--volume={}:/app:ro", self.built.display()),
            format!("--volume={library}:{library}:ro"),
            format!("--volume={}:/home", folder.display()),
            "--workdir=/home".to_owned(),
            "--env=HOME=/home".to_owned(),
            "--env=LANG=C.UTF-8".to_owned(),
            "--env=RELEASE_TMP=/home/tmp".to_owned(),
            "--env=ERL_ZFLAGS".to_owned(),
            "--env=DNS_CLUSTER_QUERY=hello".to_owned(),
            format!("--env=RELEASE_COOKIE={COOKIE}"),
        ];
        let script = format!("exec >>app.log 2>&1; {script}");
        let command = [
            "docker.io/library/debian:bookworm-slim",
            "sh",
            "-c",
            &script,
        ];
        let args = Vec::from_iter(args.iter().map(String::as_str).chain(command));
        self.podman.start(&args)?;
        Ok(folder)
    }

    /// A bridge without a MAC address of its own changes it when containers come and go. The others
    /// then lose the name server until their ARP entries expire. The first container makes the
    /// bridge.
    fn pin_bridge(&self) -> Result<()> {
        let pin = ["link", "set", "podman1", "address", "02:42:00:00:00:01"];
        self.podman.host().run("ip", &pin)?;
        Ok(())
    }

    fn status(&self, name: &str) -> String {
        let status = ["exec", name, "/app/bin/trunkline", "status", "--json"];
        self.podman.run(&status).unwrap_or_default()
    }

    fn until_linked(&self, pair: [&str; 2]) {
        for name in pair {
            let what = format!("{name} has one link");
            self.reports
                .until(&what, || links(&self.status(name)) == Some(1));
        }
    }
}
