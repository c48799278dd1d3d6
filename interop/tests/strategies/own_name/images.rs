//! The first machine of a deploy on Fly, beside two that run the old image.

use trunkline_interop::dns::Record;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::otp::{Otp, Release};
use trunkline_interop::wait;

use super::{COOKIE, Site, configure, say, start, trunkline, until_said};

const APART: &str = "runs another image and is kept apart";

#[test]
fn machines_with_another_image_are_one_line_in_the_log_status_and_doctor() {
    let mut site = Site::new("internal", Vec::new());
    let hosts = [1, 2, 3].map(|n| site.host(n));
    let records = hosts
        .iter()
        .map(|it| Record::address("hello.internal", it.fly6()));
    site.server.serve("internal", records.collect()).unwrap();
    let images = hosts.iter().zip(["01J", "01H", "01H"]);
    let nodes = images.map(|(host, image)| {
        let name = format!("hello-{image}@{}", host.fly6());
        let ipv6 = ["-proto_dist", "inet6_tcp"];
        Otp::on(host, Release::Otp25, &name, COOKIE, &ipv6).unwrap()
    });
    let nodes: Vec<_> = nodes.collect();
    let [new, old, older] = &hosts;
    let vars = [("FLY_APP_NAME", "hello"), ("RELEASE_NODE", nodes[0].name())];
    let verb = |verb| say(&mut trunkline(new, &[verb], &vars));
    let line = format!(
        "each of {}, {} {APART} · node_basename = \"learn\"",
        old.fly6(),
        older.fly6()
    );
    let has_the_line = |said: &str| said.contains(&line) && !said.contains("not_registered");
    let doctor = || {
        let said = say(&mut trunkline(new, &["doctor", "--all"], &vars));
        assert!(has_the_line(&said) && !said.contains('✗'), "{said}");
    };
    // Without an agent it asks the machines itself.
    doctor();

    let agent = start(new, &["run"], &vars);
    until_said(&agent, APART);
    wait::until("status has both machines", PATIENCE, || {
        has_the_line(&verb("status")).then_some(())
    });
    doctor();
    let counts = (agent.count(APART, "INFO"), agent.count("WARN", "hello-"));
    assert_eq!(counts, (1, 0), "{}", agent.output());

    drop(agent);
    configure(
        new,
        "[topologies.fly]\nstrategy = 'fly'\nnode_basename = 'learn'",
    );
    let agent = start(new, &["run"], &vars);
    for old in &nodes[1..] {
        until_said(&agent, &format!("connected · {}", old.name()));
    }
}
