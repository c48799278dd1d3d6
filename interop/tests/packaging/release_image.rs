//! Follows the install page and the Docker guide, with the Dockerfile in the package's reference: two
//! containers form a cluster.

use std::fs;

use trunkline_interop::netns::Lab;
use trunkline_interop::podman::Podman;
use trunkline_interop::turn::Turn;
use trunkline_interop::{debian, wait, workspace};

use crate::release_hello::{
    COOKIE, Elixir, INSTALL, PATIENCE, Project, REFERENCE, line, readme_names_the_copy,
};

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
    build(&podman, &lab);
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

fn build(podman: &Podman, lab: &Lab) {
    let project = Project::new(lab.dir(), Elixir::V1_14);
    project.remove_dns_cluster();
    project.add_package();
    let context = project.root.to_str().unwrap();

    project.write("Dockerfile", BASE);
    let base = [
        "build",
        "--tag",
        "docker.io/library/debian:bookworm-slim",
        context,
    ];
    podman.run(&base).unwrap();
    let from = line(REFERENCE, "FROM hexpm/");
    let builder = format!("docker.io/{}", from.split(' ').nth(1).unwrap());
    let elixir = debian::elixir().unwrap();
    let import = ["import", "--quiet", elixir.to_str().unwrap(), &builder];
    podman.run(&import).unwrap();

    let page = fs::read_to_string(workspace::root().join(REFERENCE)).unwrap();
    let (_, block) = page.split_once("```dockerfile\n").unwrap();
    let lines = block.lines().take_while(|line| *line != "```");
    let lines = lines.filter(|line| !DOWNLOADS.iter().any(|it| line.starts_with(it)));
    let mut dockerfile = Vec::from_iter(lines).join("\n");
    let copy = line(INSTALL, "COPY vendor/");
    if !readme_names_the_copy() {
        let deps = "RUN mix deps.get";
        dockerfile = dockerfile.replace(deps, &format!("{copy}\n{deps}"));
    }
    project.write("Dockerfile", &dockerfile.replace("my_app", "hello"));
    assert!(dockerfile.contains(&copy));

    let build = ["build", "--layers=false", "--tag", "my_app", context];
    podman.run(&build).unwrap();
}
