//! A project with nothing but the dependency on a clone's package: its release, and its nodes in
//! development.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::{Process, run};
use trunkline_interop::{hex, wait, workspace};

use crate::release_hello::PATIENCE;
use crate::release_with_package::{NO_LIMIT, TOPOLOGIES, assert_refused, line};

/// The parts share one build.
#[test]
fn dependency_alone_starts_the_agent_where_peers_are_named() -> Result<()> {
    let lab = Lab::new()?;
    let project = project(lab.dir())?;
    run(mix(Command::new("mix"), &project).arg("release"))?;
    let root = project.join("_build/prod/rel/app");
    let release = Release { lab: &lab, root };
    assert!(!release.root.join("bin/trunkline").exists());

    // One node is the release, and the other runs from the sources, with the cookie in its
    // arguments.
    let (other, host) = (lab.host(1)?, lab.host(2)?);
    let first = release.start(&other, &[TOPOLOGIES])?;
    line(&first, "init: peers []");
    let mut elixir = mix(host.command("elixir"), &project);
    elixir.args(["--name", "app@10.20.0.2", "--cookie", COOKIE]);
    elixir.args(["-S", "mix", "run", "--no-halt"]);
    elixir.envs([NO_LIMIT, TOPOLOGIES]);
    let second = host.start(elixir, "app.log")?;
    line(&second, "init: peers [app@10.20.0.1]");
    line(&second, "trunkline: attached");
    drop((first, second));

    let misspelt = TOPOLOGIES.1.replace("hosts:", "host:");
    let vars = [(TOPOLOGIES.0, misspelt.as_str()), ("AWAIT", "0")];
    let host = lab.host(3)?;
    assert_refused(release.start(&host, &vars)?, "did you mean hosts?");
    let without_query = "[web: [strategy: Cluster.Strategy.DNSPoll, config: [query: nil]]]";
    let vars = [(TOPOLOGIES.0, without_query)];
    assert_refused(release.start(&lab.host(10)?, &vars)?, "query");
    mix_task_checks_the_projects_topologies(&project, &misspelt)?;
    boots_without_a_cluster(&release)?;
    starts_no_agent_that_is_not_wanted(&release)
}

fn mix_task_checks_the_projects_topologies(project: &Path, misspelt: &str) -> Result<()> {
    let mut check = mix(Command::new("mix"), project);
    check.args(["trunkline", "config", "check"]);
    let output = check.env(TOPOLOGIES.0, misspelt).output()?;
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        said.contains("hosts") && said.contains("MIX_ENV=prod"),
        "{said}"
    );
    Ok(())
}

/// What doesn't stop CMD under `exec` doesn't stop the boot.
fn boots_without_a_cluster(release: &Release<'_>) -> Result<()> {
    let empty_query = r#"[web: [strategy: Cluster.Strategy.DNSPoll, config: [query: ""]]]"#;
    release.log_of_boot(11, &[(TOPOLOGIES.0, empty_query)])?;
    let unknown = (TOPOLOGIES.0, "[web: [strategy: Mine]]");
    release.log_of_boot(12, &[unknown, ("RELEASE_DISTRIBUTION", "none")])?;
    let log = release.log_of_boot(13, &[(TOPOLOGIES.0, "%{}"), TOKEN])?;
    assert!(!log.contains("digitalocean"), "{log}");

    let config = release.root.join("trunkline.toml");
    let text = "[admin]\nlisten = '192.0.2.1:4370'\ntoken = { env = 'ADMIN_TOKEN' }\n[hooks]\nwebhook = { env = 'UNSET' }\n";
    fs::write(&config, text)?;
    let log = release.log_of_boot(14, &[TOPOLOGIES, ("ADMIN_TOKEN", "tr7nkl1neTestToken9")])?;
    assert!(log.contains("UNSET"), "{log}");
    Ok(fs::remove_file(config)?)
}

fn starts_no_agent_that_is_not_wanted(release: &Release<'_>) -> Result<()> {
    for (n, vars) in [(4, &[TOKEN][..]), (5, &[TOPOLOGIES, ("NO_AGENT", "1")])] {
        let log = release.log_of_boot(n, vars)?;
        assert!(!log.contains("trunkline: "), "{log}");
    }

    let host = release.lab.host(6)?;
    let mut exec = host.command(workspace::trunkline());
    exec.args(["exec", "--name", "app@10.20.0.6", "--"]);
    exec.arg(release.root.join("bin/app")).arg("start");
    exec.envs([TOPOLOGIES]);
    line(
        &host.start(exec, "app.log")?,
        "trunkline exec serves this node",
    );

    // The service has a variable that the node lacks.
    let config = release.root.join("trunkline.toml");
    fs::write(
        &config,
        "[topologies.web]\nstrategy = 'epmd'\nhosts = { env = 'HOSTS' }\n",
    )?;
    let host = release.lab.host(7)?;
    let mut service = host.command(workspace::trunkline());
    service
        .arg("run")
        .env("TRUNKLINE_CONFIG", &config)
        .env("RELEASE_COOKIE", COOKIE);
    service.envs(["HOSTS", "RELEASE_NODE"].map(|name| (name, "app@10.20.0.7")));
    let service = host.start(service, "service.log")?;
    wait::until("the service's socket", PATIENCE, || {
        let status = host
            .command(workspace::trunkline())
            .arg("status")
            .output()
            .ok()?;
        String::from_utf8_lossy(&status.stdout)
            .contains("app@10.20.0.7")
            .then_some(())
    });
    let node = release.start(&host, &[])?;
    line(&node, "another agent serves this node");
    line(&node, "init: peers []");
    drop((node, service));

    fs::write(&config, "[engine]\n")?;
    let log = release.log_of_boot(8, &[TOKEN])?;
    assert!(log.contains("the agent looks for no peers"), "{log}");
    assert!(!log.contains("digitalocean"), "{log}");

    fs::remove_file(release.binary())?;
    let log = release.log_of_boot(9, &[])?;
    assert_eq!(log.matches("trunkline: ").count(), 1, "{log}");
    assert!(log.contains("there is no binary"), "{log}");
    Ok(())
}

/// A clone with its release files, and in it a project without the step.
pub(crate) fn project(folder: &Path) -> Result<PathBuf> {
    let (clone, fixture) = (folder.join("trunkline"), "interop/fixtures/singleton_app");
    fs::create_dir_all(clone.join("dist"))?;
    let mut copy = Command::new("cp");
    copy.args(["-r", "--parents", "elixir", fixture])
        .arg(&clone);
    run(copy.current_dir(workspace::root()))?;
    symlink(hex::release_files()?, clone.join("dist/release"))?;
    let file = clone.join(fixture).join("mix.exs");
    let text = fs::read_to_string(&file)?;
    fs::write(file, text.replace(", &Trunkline.release/1", ""))?;
    Ok(clone.join(fixture))
}

pub(crate) fn mix(mut command: Command, project: &Path) -> Command {
    command.current_dir(project).env_remove("TRUNKLINE_RELEASE");
    command.envs([("MIX_ENV", "prod"), ("LANG", "C.UTF-8")]);
    command
}

pub(crate) struct Release<'a> {
    pub(crate) lab: &'a Lab,
    pub(crate) root: PathBuf,
}

impl Release<'_> {
    pub(crate) fn binary(&self) -> PathBuf {
        let version = env!("CARGO_PKG_VERSION");
        self.root
            .join(format!("lib/trunkline-{version}/priv/trunkline"))
    }

    pub(crate) fn script(&self, host: &Host) -> Command {
        let mut script = host.command(self.root.join("bin/app"));
        script.env("RELEASE_NODE", format!("app@{}", host.private()));
        script.envs([
            ("RELEASE_DISTRIBUTION", "name"),
            ("RELEASE_COOKIE", COOKIE),
            NO_LIMIT,
        ]);
        script
    }

    pub(crate) fn start(&self, host: &Host, vars: &[(&str, &str)]) -> Result<Process> {
        let mut script = self.script(host);
        script.arg("start").envs(vars.iter().copied());
        host.start(script, "app.log")
    }

    /// The log of a node on host `n` that is stopped when its application has started.
    pub(crate) fn log_of_boot(&self, n: u8, vars: &[(&str, &str)]) -> Result<String> {
        let host = self.lab.host(n)?;
        let node = self.start(&host, vars)?;
        line(&node, "init: peers []");
        // Logger keeps the order, so all lines of the boot come before the one for this signal.
        node.signal(Signal::TERM);
        line(&node, "SIGTERM received");
        Ok(node.output())
    }
}

const TOKEN: (&str, &str) = ("DIGITALOCEAN_TOKEN", "tr7nkl1neTestToken9");

const COOKIE: &str = "tr7nkl1neTestCookie9";
