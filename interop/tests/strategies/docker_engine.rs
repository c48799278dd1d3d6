//! The strategy `docker` against Podman, which answers Docker's API: containers that start, pause
//! and stop, and one that finds its own address.

use std::time::Duration;

use serde_json::Value;
use tokio::sync::mpsc::{Receiver, channel};
use tokio::sync::watch;
use tokio::time::timeout;
use trunkline_discovery::config::BuildCx;
use trunkline_discovery::{Report, Role, strategies};
use trunkline_interop::netns::Lab;
use trunkline_interop::podman::Podman;
use trunkline_interop::{wait, workspace};

const PATIENCE: Duration = Duration::from_secs(60);
const IMAGE: [&str; 3] = [
    "docker.io/library/debian:bookworm-slim",
    "sleep",
    "infinity",
];

fn start(podman: &Podman, name: &str, more: &[&str]) {
    let common = [
        "--name",
        name,
        "--label",
        "cluster=hello",
        "--network",
        "web",
    ];
    let started = podman.start(&[&common, more, &IMAGE].concat());
    started.expect("the container starts");
}

/// The address of a container in the network `web`.
fn node(podman: &Podman, name: &str) -> String {
    let format = "hello@{{.NetworkSettings.Networks.web.IPAddress}}";
    let found = podman.run(&["inspect", "--format", format, name]);
    found.expect("it runs").trim().to_owned()
}

async fn until_lists(reports: &mut Receiver<Report>, nodes: &[&str]) {
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    let mut heard = Vec::new();
    let listed = timeout(PATIENCE, async {
        while let Some(report) = reports.recv().await {
            if let Ok(answer) = &report.answer
                && answer
                    .peers
                    .iter()
                    .map(|peer| peer.node.as_str())
                    .eq(nodes.iter().copied())
            {
                return;
            }
            heard.push(report.answer);
        }
    });
    assert!(listed.await.is_ok(), "not {nodes:?}, but {heard:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn containers_that_start_pause_and_stop_are_seen_by_their_events() {
    let lab = Lab::new().expect("a lab");
    let podman = Podman::new(&lab).expect("Podman starts");
    podman
        .run(&["network", "create", "web"])
        .expect("a network");
    let (_service, socket) = podman.serve().expect("it answers");
    start(&podman, "one", &[]);
    let one = node(&podman, "one");

    // Only events can bring a change in time.
    let options = format!(
        "strategy = 'docker'\nlabels = 'cluster=hello'\npolling_interval = '1h'\ndocker_host = 'unix://{}'\n",
        socket.display()
    );
    let cx = BuildCx::from_process();
    let topology = strategies::build("web", &options.parse().expect("TOML"), &cx);
    let (sender, mut reports) = channel(8);
    let (_me, me) = watch::channel(one.parse().ok());
    let sources = topology.expect("the options are good").sources.into_iter();
    let running: Vec<_> = sources
        .map(|it| it.start(sender.clone(), me.clone(), Role::Look))
        .collect();
    until_lists(&mut reports, &[&one]).await;

    start(&podman, "two", &[]);
    let two = node(&podman, "two");
    until_lists(&mut reports, &[&one, &two]).await;
    podman.run(&["pause", "two"]).expect("it pauses");
    until_lists(&mut reports, &[&one]).await;
    podman.run(&["unpause", "two"]).expect("it goes on");
    until_lists(&mut reports, &[&one, &two]).await;
    podman
        .run(&["stop", "--time", "0", "two"])
        .expect("it stops");
    until_lists(&mut reports, &[&one]).await;

    // The first process of a container ignores SIGTERM. This one ends when the file exists.
    let volume = format!("{}:/lab", lab.dir().display());
    let script = "until [ -e /lab/end ]; do sleep 0.2; done";
    let labelled = ["--label", "cluster=hello", "--network", "web"];
    let rest = [
        "--name", "three", "-v", &volume, IMAGE[0], "sh", "-c", script,
    ];
    podman
        .start(&[&labelled[..], &rest].concat())
        .expect("it starts");
    let three = node(&podman, "three");
    let stopping = std::thread::scope(|scope| {
        scope.spawn(|| podman.run(&["stop", "--time", "120", "three"]));
        let stopping = wait::within(PATIENCE, || {
            running[0].poke();
            let peers = reports.try_recv().ok()?.answer.ok()?.peers;
            let mut peer = peers.into_iter().find(|it| it.node.as_str() == three)?;
            peer.labels.remove("not_dialled")
        });
        std::fs::write(lab.dir().join("end"), "").expect("a file");
        stopping
    });
    assert_eq!(stopping.as_deref(), Some("terminating"));
    until_lists(&mut reports, &[&one]).await;
}

#[test]
fn a_container_is_named_after_its_address_in_the_network_of_the_topology() {
    let lab = Lab::new().expect("a lab");
    let podman = Podman::new(&lab).expect("Podman starts");
    for network in ["web", "front"] {
        podman
            .run(&["network", "create", network])
            .expect("a network");
    }
    let (_service, socket) = podman.serve().expect("it answers");
    let config = lab.dir().join("trunkline.toml");
    let text =
        "[topologies.web]\nstrategy = 'docker'\nnetwork_name = 'web'\nnode_basename = 'hello'\n";
    std::fs::write(&config, text).expect("a file");
    let mount = |from: &std::path::Path, to| format!("{}:{to}", from.display());
    let mounts = [
        mount(workspace::trunkline(), "/bin/trunkline"),
        mount(&socket, "/var/run/docker.sock"),
        mount(&config, "/etc/trunkline.toml"),
    ];
    let mounts = mounts.iter().flat_map(|mount| ["--volume", mount]);
    let more = ["--network", "front"];
    start(
        &podman,
        "one",
        &more.into_iter().chain(mounts).collect::<Vec<_>>(),
    );
    start(&podman, "two", &[]);

    let inside = |command: &str| {
        let said = podman.run(&["exec", "one", "sh", "-c", command]);
        said.expect("it answers")
    };
    let own = inside("trunkline env --format json");
    let own: Value = serde_json::from_str(&own).expect("JSON");
    assert_eq!(own["RELEASE_NODE"], node(&podman, "one"), "{own}");
    let found = inside("trunkline discover --json");
    assert!(found.contains(&node(&podman, "two")), "{found}");
}
