//! Follows the Docker guide without the package: its files build an image, and three containers of
//! that image form a cluster.

use std::fs;
use std::time::Duration;

use serde_json::Value;
use trunkline_interop::netns::Lab;
use trunkline_interop::podman::Podman;
use trunkline_interop::process::run;
use trunkline_interop::release::Release;
use trunkline_interop::turn::Turn;
use trunkline_interop::{wait, workspace};

use crate::release_hello::{BUILDING, line};

const LIMIT: Duration = Duration::from_secs(120);

#[test]
fn three_containers_of_the_docker_guide_are_one_cluster() {
    let lab = Lab::new().unwrap();
    let podman = Podman::new(&lab).unwrap();
    build(&podman);
    podman.run(&["network", "create", "compose"]).unwrap();
    let containers = ["one", "two", "three"];
    let turn = Turn::of(containers.len()).unwrap();
    for name in containers {
        let service = ["--network", "compose", "--network-alias", "hello"];
        let cookie = ["--env", "RELEASE_COOKIE=tr7nkl1neTestCookie9"];
        let image = ["--name", name, "hello"];
        podman
            .start(&[&service[..], &cookie, &image].concat())
            .unwrap();
    }
    for name in containers {
        until_connected(&podman, name, 2);
        // The request of the guide's health check.
        podman.run(&["exec", name, "trunkline", "ping"]).unwrap();
        let first = podman.run(&["exec", name, "cat", "/proc/1/comm"]);
        assert_eq!(first.unwrap().trim(), "trunkline");
    }
    drop(turn);
    let list = ["exec", "one", "bin/hello", "rpc", "IO.inspect(Node.list())"];
    let list = podman.run(&list).unwrap();
    // The name is the release's, although its script is called as in the guide.
    assert_eq!(list.matches("fleet_app@10.").count(), 2, "{list}");

    podman.run(&["stop", "--time", "30", "three"]).unwrap();
    let code = ["inspect", "--format", "{{.State.ExitCode}}", "three"];
    assert_eq!(
        podman.run(&code).unwrap().trim(),
        "0",
        "{}",
        log(&podman, "three")
    );
    until_connected(&podman, "one", 1);
}

/// Builds the image `hello` from the guide's files.
fn build(podman: &Podman) {
    let guide = fs::read_to_string(workspace::root().join("docs/guides/docker.md")).unwrap();
    // The block of code that begins with this.
    let file = |start: &str| {
        let blocks = guide.split("\n```").skip(1).step_by(2);
        let mut texts = blocks.filter_map(|block| Some(block.split_once('\n')?.1));
        let text = texts.find(|text| text.starts_with(start));
        format!(
            "{}\n",
            text.unwrap_or_else(|| panic!("{start} in the guide"))
        )
    };
    let host = podman.host();
    let env_sh = file("eval ");
    let release = Release::install(host, &env_sh).unwrap();
    let context = host.dir().join("context");
    fs::create_dir(&context).unwrap();
    // A lab host's copy of the release has symbolic links to the shared files.
    let copied = context.join("hello");
    run(host
        .command("cp")
        .arg("-rL")
        .args([release.root(), &copied]))
    .unwrap();
    fs::rename(copied.join("bin/fleet_app"), copied.join("bin/hello")).unwrap();

    // The second `COPY` fails if our image lacks the notices of its libraries.
    let builder = "FROM scratch AS builder\nCOPY hello /app/_build/prod/rel/hello\nCOPY --from=trunkline /NOTICES.txt /\n";
    // A lab reaches no mirror, and this release has no `:crypto`.
    let (stage, install) = (file("FROM debian"), line(BUILDING, "RUN apt-get "));
    assert!(stage.contains(&install), "{stage}");
    let dockerfile = format!("{builder}{}", stage.replace(&install, ""));
    fs::write(context.join("Dockerfile"), dockerfile).unwrap();
    fs::write(context.join("trunkline.toml"), file("[topologies.compose]")).unwrap();

    let image = workspace::release_file(".image.tar");
    podman
        .run(&["load", "--input", &image.display().to_string()])
        .unwrap();
    let context = context.display().to_string();
    podman.run(&["build", "--tag", "hello", &context]).unwrap();
}

fn until_connected(podman: &Podman, name: &str, others: usize) {
    let said = wait::within(LIMIT, || {
        let said = podman
            .run(&["exec", name, "trunkline", "nodes", "--json"])
            .ok()?;
        let nodes: Value = serde_json::from_str(&said).ok()?;
        (nodes["visible"].as_array()?.len() == others).then_some(())
    });
    assert!(
        said.is_some(),
        "{name} has not {others} others:\n{}",
        log(podman, name)
    );
}

fn log(podman: &Podman, name: &str) -> String {
    podman
        .run(&["logs", name])
        .unwrap_or_else(|error| error.to_string())
}
