//! Follows the install page and the Docker guide, with the Dockerfile in the package's reference: two
//! containers form a cluster, and a stage provides the binary.

use std::fs;
use std::process::Command;

use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Release;
use trunkline_interop::podman::Podman;
use trunkline_interop::process::run;
use trunkline_interop::turn::Turn;
use trunkline_interop::{debian, wait, workspace};

use crate::release_hello::{BUILDING, COOKIE, INSTALL, PATIENCE, Project, block, line};

const STAGE: &str = "packaging/README.md";

/// What the real base image has and the lab's lacks.
const BASE: &str = "FROM debian:bookworm-slim\n\
                    RUN mkdir -p /tmp && chmod 1777 /tmp && echo nobody:x:65534:65534::/nonexistent:/bin/sh >> /etc/passwd\n";

/// A lab reaches no mirror. The project has no dependency from Hex, and needs none of these
/// packages.
const DOWNLOADS: [&str; 2] = ["RUN apt-get ", "RUN mix local.hex "];

#[test]
fn dockerfile_of_the_package_builds_containers_that_form_a_cluster() {
    let lab = Lab::new().unwrap();
    let podman = Podman::new(&lab).unwrap();
    let project = Project::new(lab.dir());
    project.remove_dns_cluster();
    project.add_package();
    build(&podman, &project, &dockerfile());

    podman.run(&["network", "create", "app"]).unwrap();
    let cookie = format!("{}={}", COOKIE.0, COOKIE.1);
    let containers = ["one", "two"];
    let _turn = Turn::of(containers.len()).unwrap();
    for name in containers {
        let network = ["--network", "app", "--network-alias", "hello"];
        let env = ["--env", &cookie, "--env", "DNS_CLUSTER_QUERY=hello"];
        let image = ["--name", name, "my_app"];
        podman
            .start(&[&network[..], &env, &image].concat())
            .unwrap();
    }
    for name in containers {
        let peers = ["exec", name, "bin/hello", "rpc", "IO.inspect(Node.list())"];
        let status = ["exec", name, "bin/trunkline", "wait", "--min-peers", "1"];
        let found = wait::within(PATIENCE, || {
            podman.run(&status).ok()?;
            podman
                .run(&peers)
                .ok()
                .filter(|it| it.contains("hello@10."))
        });
        assert!(
            found.is_some(),
            "{:?}\n{:?}",
            podman.run(&status),
            podman.run(&["logs", name])
        );
        // The guide's health check, and its last step.
        let ping = ["exec", name, "/app/bin/trunkline", "ping"];
        podman.run(&ping).unwrap();
        wait::until("a whole cluster", PATIENCE, || {
            let said = podman.run(&["exec", name, "bin/trunkline", "status"]);
            said.ok().filter(|it| it.contains("1 of 1 peers connected"))
        });
    }
}

/// The binary under test takes the place of the stage's build, which would take many minutes.
#[test]
#[ignore = "a second build of an image: cargo xtask test --all repeats"]
fn stage_of_the_reference_gives_the_binary_to_a_release_without_the_step() {
    let lab = Lab::new().unwrap();
    let podman = Podman::new(&lab).unwrap();
    let project = Project::new(lab.dir());
    project.move_to_child();
    let files = project.root.join("vendor/trunkline/dist/release");
    fs::rename(&files, project.root.join("prebuilt")).unwrap();

    let copy = block(STAGE, "git -C ../trunkline archive").replace("../trunkline", "\"$0\"");
    let mut sh = Command::new("sh");
    sh.args(["-ec", &copy]).arg(workspace::root());
    run(sh.current_dir(&project.root)).unwrap();
    assert!(!files.exists(), "only the stage has the binary");

    let rust = format!("docker.io/library/{}", image(STAGE, "FROM rust:"));
    podman.run(&["tag", "debian:bookworm-slim", &rust]).unwrap();
    let stage = block(STAGE, "FROM rust:");
    let stage = stage.replace("RUN cargo xtask dist", "COPY prebuilt dist/release");
    let lines = block(STAGE, "ENV TRUNKLINE_RELEASE=");
    let rest = dockerfile().replace(&line(INSTALL, "COPY vendor/"), &lines);
    build(&podman, &project, &format!("{stage}\n{rest}"));

    podman.run(&["network", "create", "app"]).unwrap();
    let env = [
        "--env=HOST_IP=127.0.0.1",
        "--env=DNS_CLUSTER_QUERY=localhost",
    ];
    let container = ["--network", "app", "--name", "one", "my_app"];
    let _turn = Turn::of(1).unwrap();
    podman.start(&[&env[..], &container].concat()).unwrap();
    let command = concat!(
        "lib/trunkline-",
        env!("CARGO_PKG_VERSION"),
        "/priv/trunkline"
    );
    let found = wait::within(PATIENCE, || {
        let said = podman.run(&["exec", "one", command, "status"]);
        said.ok().filter(|it| it.contains("hello@127.0.0.1"))
    });
    assert!(found.is_some(), "{:?}", podman.run(&["logs", "one"]));
}

/// The Dockerfile of the package's reference, without its downloads.
fn dockerfile() -> String {
    let whole = block(BUILDING, "FROM hexpm/");
    let lines = whole.lines();
    let lines = lines.filter(|line| !DOWNLOADS.iter().any(|it| line.starts_with(it)));
    let dockerfile = Vec::from_iter(lines).join("\n");

    let copy = line(INSTALL, "COPY vendor/");
    assert!(dockerfile.contains(&copy));
    dockerfile.replace("my_app", "hello")
}

/// Builds the image `my_app`.
fn build(podman: &Podman, project: &Project, dockerfile: &str) {
    let context = project.root.to_str().unwrap();

    project.write("Dockerfile", BASE);
    let base = [
        "build",
        "--tag",
        "docker.io/library/debian:bookworm-slim",
        context,
    ];
    podman.run(&base).unwrap();
    let builder = format!("docker.io/{}", image(BUILDING, "FROM hexpm/"));
    let elixir = debian::elixir().unwrap();
    // The builder gets the release of this run, in front of Debian's.
    let otp = Release::default();
    let path = format!("--change=ENV=PATH={}:/usr/bin", otp.programs().display());
    let volume = format!("--volume={0}:{0}:ro", otp.folder().display());
    let import = [
        "import",
        "--quiet",
        &path,
        elixir.to_str().unwrap(),
        &builder,
    ];
    podman.run(&import).unwrap();

    project.write("Dockerfile", dockerfile);
    let build = [
        "build",
        "--layers=false",
        &volume,
        "--tag",
        "my_app",
        context,
    ];
    podman.run(&build).unwrap();

    let find = [
        "run",
        "--rm",
        "--network=none",
        "--entrypoint=sh",
        "my_app",
        "-c",
        "cat /app/releases/start_erl.data",
    ];
    let erts: u8 = podman.run(&find).unwrap()[..2].parse().unwrap();
    // OTP 25 has ERTS 13.
    otp.check(&(erts + 12).to_string()).unwrap();
}

/// The image in the line of `document` that begins with `from`.
fn image(document: &str, from: &str) -> String {
    line(document, from).split(' ').nth(1).unwrap().to_owned()
}
