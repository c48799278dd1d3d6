//! Two Droplets form a cluster behind the guide's firewall: after the README's move from
//! `libcluster_droplet`, and after the guide for a team without a cluster.

use std::fs;

use anyhow::Result;
use trunkline_interop::fleet::{Fleet, Naming, Settings};
use trunkline_interop::process::{Process, run};
use trunkline_interop::{wait, workspace};

use crate::release_hello::{Built, COOKIE, PATIENCE, Project, block};

const GUIDE: &str = "docs/guides/droplets.md";

#[test]
fn readmes_move_from_libcluster_droplet_gives_a_cluster() -> Result<()> {
    let fleet = droplets()?;
    let project = Project::new(fleet.lab().dir());
    project.move_to_child();
    project.replace_child(after("lib/my_app/application.ex").trim_end_matches(','));
    project.append("config/runtime.exs", &after("config/runtime.exs"));
    assert_eq!(
        after("config/config.exs"),
        block(GUIDE, "start: :child").lines().last().unwrap()
    );
    project.write("rel/vm.args.eex", &after("rel/vm.args.eex"));
    // The library's README names the nodes with this script.
    let script = fleet.member(1).release.root().join("releases/0.1.0/env.sh");
    project.write("rel/env.sh.eex", &fs::read_to_string(script)?);

    form_a_cluster(&fleet, &project.build("built"));
    Ok(())
}

#[test]
fn guide_gives_a_cluster_with_the_release_step() -> Result<()> {
    let fleet = droplets()?;
    let project = Project::new(fleet.lab().dir());
    project.move_to_child();
    project.add_step();
    project.replace_child(&block(GUIDE, "{Trunkline, topologies:"));
    project.append("config/runtime.exs", &block(GUIDE, "# config/runtime.exs"));
    project.write("rel/vm.args.eex", &block(GUIDE, "-kernel "));
    project.write("rel/env.sh.eex", &block(GUIDE, "ERL_EPMD_ADDRESS="));

    let _nodes = form_a_cluster(&fleet, &project.build("built"));
    let mut doctor = fleet.member(1).host.command(workspace::trunkline());
    doctor.args(["doctor", "--all", "--timeout=60s"]);
    let said = run(doctor.envs([COOKIE]))?;
    assert!(
        said.contains("no EPMD or member listens on a public address"),
        "{said}"
    );
    Ok(())
}

/// The lines that the README's diff leaves in `file`.
fn after(file: &str) -> String {
    let diff = block("README.md", "-{:libcluster_droplet, ");
    let (_, rest) = diff.split_once(&format!(" # {file}\n")).unwrap();
    let lines = rest.lines().take_while(|it| !it.is_empty());
    Vec::from_iter(lines.filter_map(|it| it.strip_prefix(['+', ' ']))).join("\n")
}

fn droplets() -> Result<Fleet> {
    let mut fleet = Fleet::new(Settings::default())?;
    for n in [1, 2] {
        fleet.create(n, Naming::Seed)?;
        fleet.api.put(fleet.droplet(n).clone().tagged(&["web"]));
        let host = &fleet.member(n).host;
        fs::remove_file(host.dir().join("trunkline.toml"))?;
        host.firewall(&["iifname != lo ct state new tcp dport != { 4369, 9370 } drop"])?;
    }
    Ok(fleet)
}

fn form_a_cluster(fleet: &Fleet, built: &Built) -> [Process; 2] {
    let mut nodes = [1, 2].map(|n| {
        let app = built.install(&fleet.member(n).host);
        let command = |script| {
            let mut command = app.bin(script);
            command.envs([COOKIE, ("DIGITALOCEAN_TOKEN", fleet.api.token())]);
            command.env("SSL_CERT_FILE", fleet.lab().dir().join("ca.pem"));
            command
        };
        (app.start(command("server")), command("hello"))
    });

    // The pinned port must not keep `rpc` from starting its own node.
    for ((process, hello), peer) in nodes.iter_mut().zip([2, 1]) {
        hello.args(["rpc", "IO.write(Enum.join(Node.list()))"]);
        let has_peer = || run(hello).ok().filter(|it| *it == fleet.member(peer).node);
        assert!(
            wait::within(PATIENCE, has_peer).is_some(),
            "{}",
            process.output()
        );
    }
    nodes.map(|(process, _)| process)
}
