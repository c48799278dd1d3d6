//! The first machine of a deploy on Fly, beside two that run the old image. The deploy halts there.

use trunkline_interop::dns::Record;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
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
        Otp::on(host, &name, COOKIE, &ipv6).unwrap()
    });
    let nodes: Vec<_> = nodes.collect();
    let [new, old, older] = &hosts;
    let vars = [("FLY_APP_NAME", "hello"), ("RELEASE_NODE", nodes[0].name())];
    let verb = |verb| say(&mut trunkline(new, &[verb], &vars));
    let line = format!(
        "each of {}, {} {APART} · one name in RELEASE_NODE, or node_basename = \"learn\"",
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
    let agent = start(
        new,
        &["run"],
        &[&vars[..], &[("TRUNKLINE_CHILD", "true")]].concat(),
    );
    wait::until(
        "doctor has the cause and the child's option",
        PATIENCE,
        || {
            let said = Said::of(&mut trunkline(new, &["doctor", "--json"], &vars)).ok()?;
            let (_, rest) = said.out.split_once("the node has no peer: each of ")?;
            rest.find(r#"if it should have one, one name in RELEASE_NODE, or node_basename: \"learn\" in the child"#)
                .filter(|_| said.code == 0)
        },
    );

    // The deploy halts. This setting shortens the alarm's ten minutes to 3 s.
    drop(agent);
    let engine = "[engine]\nbackoff_min = '25ms'\nbackoff_max = '25ms'\n";
    configure(new, engine);
    let agent = start(new, &["run"], &vars);
    until_said(&agent, "alarm (two_images): the app is still two clusters");
    let said = Said::of(&mut trunkline(new, &["doctor", "--json"], &vars)).unwrap();
    let has_both = said.out.contains(r#""two_images""#) && said.out.contains("finish the deploy");
    assert!(said.code == 1 && has_both, "{said:?}");

    let learn = "[topologies.fly]\nstrategy = 'fly'\nnode_basename = 'learn'";
    configure(new, &format!("{engine}{learn}"));
    verb("reload");
    for old in &nodes[1..] {
        until_said(&agent, &format!("connected · {}", old.name()));
    }
    until_said(&agent, "alarm over (two_images)");
}

#[test]
fn first_machine_without_the_image_in_its_name_passes_the_check_after_a_deploy() {
    let mut site = Site::new("internal", Vec::new());
    let hosts = [1, 2].map(|n| site.host(n));
    let records = hosts
        .iter()
        .map(|it| Record::address("hello.internal", it.fly6()));
    site.server.serve("internal", records.collect()).unwrap();
    let nodes = Vec::from_iter(
        hosts
            .iter()
            .zip(["hello", "hello-01H"])
            .map(|(host, alive)| {
                let name = format!("{alive}@{}", host.fly6());
                Otp::on(host, &name, COOKIE, &["-proto_dist", "inet6_tcp"]).unwrap()
            }),
    );
    let vars = [
        ("FLY_APP_NAME", "hello"),
        ("FLY_IMAGE_REF", "registry.fly.io/hello:deployment-01J"),
        ("RELEASE_NODE", nodes[0].name()),
    ];

    let agent = start(&hosts[0], &["run"], &vars);
    until_said(&agent, APART);
    for args in [&["wait", "--first-round"][..], &["doctor"], &["status"]] {
        let said = Said::of(&mut trunkline(&hosts[0], args, &vars)).unwrap();
        let names_image = args[0] == "wait" || said.out.contains("runs another image");
        let is_wrong = said.out.contains("learn") || said.out.contains("not_registered");
        assert!(said.code == 0 && names_image && !is_wrong, "{said:?}");
    }
    assert_eq!(agent.count("WARN", "hello"), 0, "{}", agent.output());
}

/// The third machine is of a process group without a node.
#[test]
fn machine_id_in_the_name_is_a_fault_in_the_log_status_and_doctor() {
    const NAMES: &str = "is called shop-91aa, and ours shop-e784";
    let mut site = Site::new("internal", Vec::new());
    let hosts = [1, 2, 3].map(|n| site.host(n));
    let records = hosts
        .iter()
        .map(|it| Record::address("shop.internal", it.fly6()));
    site.server.serve("internal", records.collect()).unwrap();
    let nodes = Vec::from_iter(hosts.iter().zip(["e784", "91aa"]).map(|(host, id)| {
        let name = format!("shop-{id}@{}", host.fly6());
        Otp::on(host, &name, COOKIE, &["-proto_dist", "inet6_tcp"]).unwrap()
    }));
    let vars = [
        ("FLY_APP_NAME", "shop"),
        ("FLY_IMAGE_REF", "registry.fly.io/shop:deployment-01J"),
        ("FLY_MACHINE_ID", "e784"),
        ("RELEASE_NODE", nodes[0].name()),
    ];

    let has_both = |said: &str| said.contains(NAMES) && said.contains("set process_group");
    let doctor = |vars| {
        let said = Said::of(&mut trunkline(&hosts[0], &["doctor", "--all"], vars)).unwrap();
        let fails = said
            .out
            .lines()
            .any(|it| it.contains('✗') && it.contains(NAMES));
        assert!(fails && has_both(&said.out), "{said:?}");
    };
    doctor(&vars);

    let agent = start(&hosts[0], &["run"], &vars);
    until_said(&agent, NAMES);
    assert_eq!(agent.count(NAMES, "WARN"), 1, "{}", agent.output());
    wait::until("status has both causes", PATIENCE, || {
        has_both(&say(&mut trunkline(&hosts[0], &["status"], &[]))).then_some(())
    });
    doctor(&[]);
}
