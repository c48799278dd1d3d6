//! A cluster without a fault.

use anyhow::Result;
use trunkline_interop::otp::Release;
use trunkline_interop::wait;

use crate::doctor::site::{COOKIE, PATIENCE, Site, connect, node_of};

#[test]
fn cluster_of_three_releases_passes_and_stays_unchanged() -> Result<()> {
    let mut site = Site::new()?;
    let hosts = [site.server.clone(), site.lab.host(2)?, site.lab.host(3)?];
    let mut nodes = Vec::new();
    for (host, release) in hosts.iter().zip(Release::mixed()) {
        host.run(
            "epmd",
            &["-daemon", "-address", &host.private().to_string()],
        )?;
        wait::until("epmd listens", PATIENCE, || {
            host.run("epmd", &["-names"]).ok()
        });
        let flags = format!(
            "-kernel inet_dist_use_interface {{10,20,0,{}}} inet_dist_listen_min 9100",
            host.n()
        );
        nodes.push(node_of(release, host, "app", &flags)?);
    }
    for (from, to) in [(0, 1), (0, 2), (1, 2)] {
        connect(&nodes[from], &nodes[to]);
        nodes[from].eval("global:sync()")?;
    }

    let [oldest, middle, _] = Release::mixed();
    let releases =
        format!("! release   OTP {oldest} on app@10.20.0.1; {middle} on app@10.20.0.2; ");
    let ask_each = || {
        for node in &nodes {
            let said = site.doctor(&[node.name(), "--timeout", "60s", "--report", "report.txt"])?;
            // The warning is about the distance from OTP 25 to 29.
            assert!(
                said.out.ends_with("\n0 failed, 1 warning, 18 passed\n"),
                "{said:?}"
            );
            assert!(said.out.contains(&releases));
            let report = std::fs::read_to_string(site.desk.dir().join("report.txt"))?;
            assert!(report.starts_with("trunkline doctor ") && report.ends_with(&said.out));
            assert!(report.contains("fingerprint 04728d50") && !report.contains(COOKIE));
            wait::until("the command has left", PATIENCE, || {
                node.eval("[] = nodes(hidden)").ok()
            });
        }
        let counts = "{[erlang:system_info(K) || K <- [atom_count, process_count, port_count]], nodes(connected)}";
        nodes
            .iter()
            .map(|node| node.eval(counts))
            .collect::<Result<Vec<_>>>()
    };
    // A leak would show in every round. A process that is just ending shows in few.
    let mut before = ask_each()?;
    wait::until("a round adds nothing", PATIENCE, || {
        let now = ask_each().expect("the nodes answer");
        (std::mem::replace(&mut before, now) == before).then_some(())
    });
    for node in &nodes {
        assert!(!node.output().contains("trunkline"), "{}", node.output());
    }

    let all = "app@10.20.0.1, app@10.20.0.2, app@10.20.0.3";
    for host in &hosts {
        host.firewall(&["ip saddr 10.20.0.9 tcp dport 4369 drop"])?;
    }
    site.fails(&["app@10.20.0.2", "--via", "10.20.0.2:9100"], &[])?
        .says("members", all);

    site.fails(&[], &["name/no_node"])?;
    site.desk = site.server.clone();
    site.fails(&[], &[])?
        .says("name", "registered with EPMD: app@10.20.0.1")
        .says("members", all);
    site.env.push(("RELEASE_NODE", "app@10.20.0.3".into()));
    site.fails(&[], &[])?
        .says("name", "RELEASE_NODE: app@10.20.0.3");

    // The check reads the state of `global`, whose form OTP does not promise.
    let stuck = site.node("stuck", "")?;
    stuck.eval("sys:suspend(global_name_server)")?;
    nodes.iter().for_each(|node| connect(node, &stuck));
    nodes[2].eval(
        "spawn(fun() -> global:set_lock({leader, self()}, [node()]), timer:sleep(infinity) end)",
    )?;
    let checks = site.finds(
        &[],
        &["global/no_answer", "global/sync_pending"],
        &["global/lock_held"],
    )?;
    for node in &nodes {
        checks.says(
            "global",
            &format!("{} waits for stuck@10.20.0.1", node.name()),
        );
    }
    Ok(())
}

#[test]
fn mistakes_in_flags_exit_with_2() -> Result<()> {
    let site = Site::new()?;
    for args in [
        &["--via", "127.0.0.1:1"][..],
        &["--report", "no/such/folder"],
        &["a@127.0.0.1", "--cookie-file", "missing"],
    ] {
        assert_eq!(site.doctor(args)?.code, 2, "{args:?}");
    }
    Ok(())
}
