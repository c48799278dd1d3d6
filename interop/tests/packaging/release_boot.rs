//! A release with the hex package: it starts where no cluster is wanted, and its commands work in a
//! new shell.

use std::fs;

use trunkline_interop::iex::remote;
use trunkline_interop::netns::Lab;
use trunkline_interop::process::run;
use trunkline_interop::wait;

use crate::release_hello::{App, Built, COOKIE, PATIENCE, Project};

/// The admin token is set only for the service.
const CONFIG: &str = "[topologies.web]\nstrategy = 'epmd'\nhosts = ['hello@10.20.0.1', 'jobs@10.20.0.9']\n\
                      [admin]\ntoken = { env = 'ADMIN_TOKEN' }\n";

/// The parts share one build.
#[test]
fn release_with_the_package_starts_alone_and_obeys_a_new_shell() {
    let lab = Lab::new().unwrap();
    let project = Project::new(lab.dir());
    project.remove_dns_cluster();
    project.add_package();
    project.write("rel/overlays/trunkline.toml", CONFIG);
    let built = project.build("built");
    let checked = project.mix(&["trunkline", "config", "check", "--json"]);
    assert!(checked.contains("rel/overlays/trunkline.toml"), "{checked}");

    commands_work_in_a_new_shell(&built.install(&lab.host(1).unwrap()));
    starts_where_no_cluster_is_wanted(&built, &lab);
}

fn commands_work_in_a_new_shell(app: &App) {
    let mut server = app.bin("server");
    server.envs([
        COOKIE,
        ("ADMIN_TOKEN", "tr7nkl1neTestToken9"),
        ("TRUNKLINE_LOG", "warning"),
    ]);
    let mut process = app.start(server);
    let hello = |args: &[&str]| run(app.bin("hello").args(args));
    let until_it_answers = |question: &str, answer: &str| {
        let is_it = || {
            hello(&["rpc", question])
                .ok()
                .filter(|it| it.trim() == answer)
        };
        let answered = wait::within(PATIENCE, is_it);
        assert!(
            answered.is_some(),
            "{:?}\n{}",
            hello(&["rpc", question]),
            process.output()
        );
    };
    until_it_answers("IO.puts(node())", "hello@10.20.0.1");
    assert_eq!(hello(&["pid"]).unwrap().trim(), process.id().to_string());
    assert!(run(&mut app.bin("migrate")).unwrap().contains("migrated"));
    let answers = remote(app.bin("hello").arg("remote"), &["6 * 7"]).unwrap();
    assert!(answers[0].contains("42"), "{answers:?}");

    let checked = run(app
        .bin("trunkline")
        .args(["config", "check"])
        .env("ADMIN_TOKEN", "tr7nkl1neTestToken9"));
    let file = app.root.join("trunkline.toml");
    assert!(
        checked
            .unwrap()
            .starts_with(&format!("{}: no mistakes", file.display()))
    );

    hello(&["rpc", ":persistent_term.put(:run, :first)"]).unwrap();
    hello(&["restart"]).unwrap();
    // The endpoint starts after the agent.
    let question = "IO.puts(:persistent_term.get(:run, List.keymember?(Application.started_applications(), :hello, 0)))";
    until_it_answers(question, "true");
    hello(&["stop"]).unwrap();
    assert!(process.wait(PATIENCE).success(), "{}", process.output());
}

fn starts_where_no_cluster_is_wanted(built: &Built, lab: &Lab) {
    let app = built.install(&lab.host(2).unwrap());
    let start = |vars: &[(&str, &str)]| {
        let mut server = app.bin("server");
        server.envs(vars.iter().copied());
        let mut process = app.start(server);
        let node = app.page().unwrap().node;
        process.signal(rustix::process::Signal::TERM);
        assert!(process.wait(PATIENCE).success(), "{}", process.output());
        (node, process.output())
    };
    // The file doesn't list this host.
    assert_eq!(
        start(&[("RELEASE_DISTRIBUTION", "none")]).0,
        "nonode@nohost"
    );

    // The step has seen the file, so `env.sh` names it.
    let file = app.root.join("trunkline.toml");
    fs::remove_file(&file).unwrap();
    fs::write(&file, "").unwrap();
    let (node, log) = start(&[("DNS_CLUSTER_QUERY", ""), ("TRUNKLINE_LOG", "loud")]);
    assert!(node.starts_with("hello@"), "{node}");
    assert!(!log.contains("no topology is configured"), "{log}");
    let (node, log) = start(&[]);
    let warning = format!("no topology is configured: starting as {node}");
    assert!(log.contains(&warning), "{log}");
}
