//! The hex package in `elixir/`: its own tests, and releases that have it as a dependency.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use trunkline_interop::iex::remote;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Release;
use trunkline_interop::process::run;
use trunkline_interop::{wait, workspace};

const PATIENCE: Duration = Duration::from_secs(120);

#[test]
fn its_tests_pass() {
    check(Release::default());
}

#[test]
fn its_tests_pass_on_the_oldest_elixir() {
    check(Release::oldest());
}

/// Checks the package's formatting, warnings and tests.
fn check(release: Release) {
    let build = tempfile::tempdir().unwrap();
    for task in [
        ["format", "--check-formatted"].as_slice(),
        &["compile", "--force", "--warnings-as-errors"],
        &["test"],
    ] {
        let mut mix = release.command("mix");
        mix.args(task).current_dir(package());
        mix.envs([("MIX_ENV", "test"), ("LANG", "C.UTF-8")]);
        run(mix.env("MIX_BUILD_PATH", build.path().join("test"))).unwrap();
    }
}

#[test]
fn its_version_is_that_of_the_command() {
    let project = fs::read_to_string(package().join("mix.exs")).unwrap();
    let version = format!("@version \"{}\"", env!("CARGO_PKG_VERSION"));
    assert!(project.contains(&version), "mix.exs has no {version}");
}

/// Nothing is set on the hosts, and `env.sh` is the one that Mix makes.
#[test]
fn releases_with_the_package_form_a_cluster() {
    let dist = workspace::dist();
    let lab = Lab::new().unwrap();
    // The package takes the release files of the clone that contains it.
    let (clone, project) = (lab.dir().join("trunkline"), "interop/fixtures/my_app");
    fs::create_dir(&clone).unwrap();
    let mut copy = Command::new("cp");
    copy.args(["-r", "--parents", "elixir", project])
        .arg(&clone);
    run(copy.current_dir(workspace::root())).unwrap();
    symlink(dist.parent().unwrap(), clone.join("dist")).unwrap();
    let built = lab.dir().join("built");
    let mut mix = Command::new("mix");
    mix.args(["release", "--path"]).arg(&built);
    mix.current_dir(clone.join(project));
    mix.env_remove("TRUNKLINE_RELEASE");
    run(mix.env("MIX_ENV", "prod").env("LANG", "C.UTF-8")).unwrap();

    let [a, b] = [1, 2].map(|n| App::install(lab.host(n).unwrap(), &built));
    let mut start = a.host.start(a.command(&["start"]), "app.log").unwrap();
    a.say(&["eval", "IO.puts(\"no node\")"]);
    b.say(&["daemon"]);
    for (app, other) in [(&a, &b), (&b, &a)] {
        wait::until("the other node", PATIENCE, || {
            let nodes = run(&mut app.command(&["rpc", "IO.inspect(Node.list())"])).ok()?;
            nodes.contains(&other.node()).then_some(())
        });
    }

    let answers = remote(&a.command(&["remote"]), &["Node.list()"]).unwrap();
    assert!(answers[0].contains(&b.node()), "{answers:?}");

    // The next agent can only start when the one before has ended.
    b.say(&["restart"]);
    let agent = b.root.join("bin/trunkline");
    wait::until("the cluster after a restart", PATIENCE, || {
        let status = run(b.host.command(&agent).arg("status")).ok()?;
        (status.contains("connected") && status.contains(&a.node())).then_some(())
    });

    // The agent ends with its node, whether that is stopped or killed.
    a.say(&["stop"]);
    let status = start.wait(PATIENCE);
    assert!(status.success(), "{status}: {}", start.output());
    // `restart` returns before the node restarts, so the node may still be down.
    let pid = wait::until("the restarted node", PATIENCE, || {
        run(&mut b.command(&["pid"])).ok()
    });
    run(Command::new("kill").args(["-KILL", pid.trim()])).unwrap();
    for app in [&a, &b] {
        wait::until("the end of the agent", PATIENCE, || {
            let status = run(app.host.command(&agent).arg("status"));
            status.is_err().then_some(())
        });
    }
}

/// A host with the release.
struct App {
    host: Host,
    root: PathBuf,
}

impl App {
    fn install(host: Host, built: &Path) -> Self {
        let root = host.dir().join("my_app");
        run(Command::new("cp").arg("-r").arg(built).arg(&root)).unwrap();
        Self { host, root }
    }

    fn node(&self) -> String {
        format!("my_app@{}", self.host.private())
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = self.host.command(self.root.join("bin/my_app"));
        command.args(args);
        command
    }

    fn say(&self, args: &[&str]) -> String {
        run(&mut self.command(args)).unwrap()
    }
}

fn package() -> PathBuf {
    workspace::root().join("elixir")
}
