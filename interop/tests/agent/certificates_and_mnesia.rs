//! The alarms `certificate_expires` and `mnesia_partitioned`, from an agent and from `doctor`
//! alone.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use serde_json::Value;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::certificates::{Certificates, arguments};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, Release, epmd_on};
use trunkline_interop::wait;

const COOKIE: &str = "QWERTZUIOPASDFGHJKLYX";
const PATIENCE: Duration = Duration::from_secs(180);

fn name(n: u8) -> String {
    format!("app@10.20.0.{n}")
}

fn place(host: &Host) -> Place {
    Place::new(host, &name(host.n()), COOKIE)
}

fn start(host: &Host, release: Release, flags: &str) -> Result<Otp> {
    let flags = format!("+S 1 +sbwt none +sbwtdcpu none +sbwtdio none {flags}");
    let flags: Vec<_> = flags.split_whitespace().collect();
    Otp::of_release_on(release, host, &name(host.n()), COOKIE, &flags)
}

fn until_true(node: &Otp, expression: &str) {
    let is_true = || (node.eval(expression).ok()? == "true").then_some(());
    wait::until(expression, PATIENCE, is_true);
}

/// Waits until the agent's alarms of `code` are as many as `texts`, and contain one of them each.
fn until_alarms(place: &Place, agent: &Agent, code: &str, texts: &[&str]) {
    let mut last = Value::Null;
    let found = wait::within(PATIENCE, || {
        let status: Value = place.say(&["status", "--json"]).ok()?.out.parse().ok()?;
        last = status["health"].clone();
        let alarms = last["alarms"].as_array()?.iter();
        let alarms: Vec<_> = alarms.filter(|alarm| alarm["code"] == code).collect();
        let is_there = |text: &&str| alarms.iter().any(|it| it.to_string().contains(text));
        let is_right = alarms.len() == texts.len() && texts.iter().all(is_there);
        // Each look starts a process.
        std::thread::sleep(Duration::from_millis(if is_right { 0 } else { 500 }));
        is_right.then_some(())
    });
    assert!(found.is_some(), "{texts:?}: {last}\n{}", agent.output());
}

/// The lines of `doctor` about the cluster that have this check.
fn doctor(desk: &Place, check: &str) -> Result<Vec<String>> {
    let out = desk
        .say(&["doctor", "--all", &name(1), "--timeout", "60s"])?
        .out;
    println!("{out}");
    let cluster = out.lines().skip_while(|line| *line != "cluster");
    let lines = cluster.filter(|line| line.split_whitespace().nth(1) == Some(check));
    Ok(lines.map(|line| line.trim().to_owned()).collect())
}

#[test]
fn certificates_with_one_day_left_raise_alarms_until_they_are_renewed() -> Result<()> {
    const CODE: &str = "certificate_expires";
    let (lab, ca) = (Lab::new()?, Certificates::new("lab")?);
    let hosts = [1, 2, 3, 4, 9].map(|n| lab.host(n).unwrap());
    let tomorrow = SystemTime::now() + Duration::from_secs(24 * 60 * 60);
    for host in &hosts {
        let n = host.n().to_string();
        ca.issue_until(&n, &host.private().to_string(), tomorrow)?;
        let optfile = ca.mutual(&n, "")?;
        let mode = if n == "4" { "member" } else { "attach" };
        let config = format!(
            "[node]\nmode = '{mode}'\n[node.tls]\noptfile = {optfile:?}\n\
             [topologies.fixed]\nstrategy = 'epmd'\nhosts = ['{}']\n",
            name(1)
        );
        fs::write(host.dir().join("trunkline.toml"), config)?;
    }
    let optfile = |n| anyhow::Ok(arguments("inet_tls", &ca.mutual(n, "")?).join(" "));
    let words = ["server", "client"].map(|role| {
        let [cert, key, ca] = ["2.pem", "2.key", "ca.pem"].map(|file| ca.path(file));
        let [cert, key, ca] = [cert.display(), key.display(), ca.display()];
        format!("-ssl_dist_opt {role}_certfile {cert} {role}_keyfile {key} {role}_cacertfile {ca}")
    });
    let words = format!("-proto_dist inet_tls {}", words.join(" "));
    // The flags add `verify`, and the certificate of the file takes precedence.
    let shown = ca.shown("3");
    let file = format!("[{{server, [{shown}]}}, {{client, [{shown}]}}].");
    let both = format!(
        "{} -ssl_dist_opt server_verify verify_peer server_certfile {}",
        arguments("inet_tls", &ca.options("both.conf", &file)?).join(" "),
        ca.path("9.pem").display()
    );
    let nodes = [
        start(&hosts[0], Release::oldest(), &optfile("1")?)?,
        start(&hosts[1], Release::within(27..), &words)?,
        start(&hosts[2], Release::newest(), &both)?,
    ];
    // The peers dial, and their links are older than the agent.
    for node in &nodes[1..] {
        until_true(node, &format!("net_kernel:connect_node('{}')", name(1)));
    }
    epmd_on(&hosts[3])?;
    let _member = place(&hosts[3]).run("member.log")?;
    for node in &nodes {
        until_true(node, "length(nodes()) =:= 3");
    }
    let logs = || nodes.each_ref().map(Otp::output);
    let logged = logs();

    let texts = [1, 2, 3, 4].map(|n| {
        let file = ca.path(&format!("{n}.pem"));
        let file = file.display();
        format!("the certificate of {} ({file}) expires in 23 h", name(n))
    });
    let texts = texts.each_ref().map(String::as_str);
    let desk = place(&hosts[4]);
    let lines = doctor(&desk, "tls")?;
    let is_warned = |text| {
        lines
            .iter()
            .any(|line| line.starts_with('!') && line.contains(text))
    };
    // Without options, a client of OTP 27 verifies and a server doesn't.
    let lax = format!("a caller needs no valid certificate at {} ·", name(2));
    assert!(lines.len() == 5 && texts.into_iter().all(is_warned) && is_warned(&lax));

    let own = place(&hosts[0]);
    let agent = own.run("agent.log")?;
    until_alarms(&own, &agent, CODE, &texts);
    println!("{}", own.say(&["status"])?.out);
    let has_end = |whose: &str, end: u64| {
        let page = own.host.run("curl", &["-s", "127.0.0.1:4370/metrics"]);
        let line =
            format!("trunkline_certificate_end_timestamp_seconds{{whose=\"{whose}\"}} {end}\n");
        page.unwrap().contains(&line)
    };
    let end = tomorrow.duration_since(UNIX_EPOCH)?.as_secs();
    assert!(has_end("own", end) && has_end("peers", end));

    // OTP keeps showing the old certificate until it looks at the file, which it does every two
    // minutes.
    for node in &nodes {
        node.eval("sys:suspend(ssl_pem_cache_dist)")?;
    }
    for host in &hosts[..4] {
        ca.issue(&host.n().to_string(), &host.private().to_string())?;
    }
    until_alarms(&own, &agent, CODE, &texts[..3]);
    for node in &nodes {
        node.eval("sys:resume(ssl_pem_cache_dist)")?;
        node.eval("ssl_pem_cache_dist ! clear_pem_cache")?;
    }
    until_alarms(&own, &agent, CODE, &[]);
    assert!(has_end("own", 4_102_444_800) && has_end("peers", 4_102_444_800));
    assert_eq!(agent.count("alarm (certificate_expires)", ""), 4);
    let valid = "the chains of 4 members are valid until 2100-01-01T00:00:00Z";
    assert!(matches!(&doctor(&desk, "tls")?[..], [line, _lax] if line.ends_with(valid)));
    assert_eq!(logs(), logged);
    for node in &nodes {
        assert_eq!(node.eval("code:is_loaded(mnesia)")?, "false");
    }
    Ok(())
}

#[test]
fn mnesia_split_that_the_agent_reconnects_raises_an_alarm_until_it_is_repaired() -> Result<()> {
    const CODE: &str = "mnesia_partitioned";
    let lab = Lab::new()?;
    let hosts = [1, 2, 3, 9].map(|n| lab.host(n).unwrap());
    let mut nodes = Vec::new();
    for (host, release) in hosts.iter().zip(Release::mixed()) {
        let dir = host.dir().join("mnesia");
        // Only the agents reconnect, and `global` cuts no further link.
        let kernel = "-kernel dist_auto_connect once prevent_overlapping_partitions false";
        let flags = format!("{kernel} -mnesia dir {dir:?}");
        nodes.push(start(host, release, &flags)?);
    }
    let all = [1, 2, 3].map(name);
    nodes[0].eval(&format!("ok = mnesia:create_schema({all:?})").replace('"', "'"))?;
    for node in &nodes {
        until_true(node, "length(nodes()) =:= 2");
        node.eval("ok = mnesia:start()")?;
    }
    let is_whole = "length(mnesia:system_info(running_db_nodes)) =:= 3";
    nodes.iter().for_each(|node| until_true(node, is_whole));
    let table = "{atomic, ok} = mnesia:create_table(t, [{disc_copies, [node() | nodes()]}])";
    nodes[0].eval(table)?;

    // The third node is cut off, and both sides write.
    nodes[2].eval("[disconnect_node(N) || N <- nodes()]")?;
    for (node, running) in nodes.iter().zip([2, 2, 1]) {
        let sees = format!("length(mnesia:system_info(running_db_nodes)) =< {running}");
        until_true(node, &sees);
    }
    nodes[0].eval("mnesia:dirty_write({t, key, kept})")?;
    nodes[2].eval("mnesia:dirty_write({t, key, lost})")?;
    let (own, cut_off) = (place(&hosts[0]), place(&hosts[2]));
    let [agent, its_agent] = [&own, &cut_off].map(|place| {
        place.list(&all.each_ref().map(String::as_str)).unwrap();
        place.run("agent.log").unwrap()
    });
    for node in &nodes {
        until_true(node, "length(nodes()) =:= 2");
    }

    let sides = "partitioned into [app@10.20.0.1, app@10.20.0.2] and [app@10.20.0.3]";
    let desk = place(&hosts[3]);
    let lines = doctor(&desk, "mnesia")?;
    assert!(matches!(&lines[..], [line] if line.starts_with('✗') && line.contains(sides)));
    until_alarms(&own, &agent, CODE, &[sides]);
    until_alarms(&cut_off, &its_agent, CODE, &[sides]);
    println!("{}", own.say(&["status"])?.out);

    // The fix that the alarm names.
    nodes[2].eval("ok = mnesia:set_master_nodes(nodes())")?;
    nodes[2].eval("stopped = mnesia:stop()")?;
    until_alarms(&own, &agent, CODE, &[]);
    assert!(matches!(&doctor(&desk, "mnesia")?[..], [line] if line.starts_with('✓')));
    nodes[2].eval("ok = mnesia:start()")?;
    until_true(&nodes[2], "mnesia:wait_for_tables([t], 1000) =:= ok");
    nodes[2].eval("ok = mnesia:set_master_nodes([])")?;
    assert_eq!(
        nodes[2].eval("mnesia:dirty_read(t, key)")?,
        "[{t,key,kept}]"
    );
    let lines = doctor(&desk, "mnesia")?;
    assert!(matches!(&lines[..], [line] if line.ends_with("with all of its db_nodes")));
    until_alarms(&cut_off, &its_agent, CODE, &[]);
    for agent in [agent, its_agent] {
        assert_eq!(agent.count("alarm (mnesia_partitioned)", ""), 1);
        assert_eq!(agent.count("alarm over (mnesia_partitioned)", ""), 1);
    }
    Ok(())
}

#[test]
fn doctor_names_separate_databases_until_they_are_joined() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [1, 2, 3, 9].map(|n| lab.host(n).unwrap());
    let mut nodes = Vec::new();
    for host in &hosts[..3] {
        let node = start(host, Release::default(), "")?;
        node.eval(&format!("ok = mnesia:start(), net_adm:ping('{}')", name(1)))?;
        nodes.push(node);
    }
    for node in &nodes {
        until_true(node, "length(nodes()) =:= 2");
    }

    let desk = place(&hosts[3]);
    let says = |mark: char, text: &str| {
        wait::until(text, PATIENCE, || {
            let lines = wait::seen(doctor(&desk, "mnesia").ok()?);
            matches!(&lines[..], [it] if it.starts_with(mark) && it.contains(text)).then_some(())
        });
    };
    let join = format!(
        "{{ok, [_]}} = mnesia:change_config(extra_db_nodes, ['{}'])",
        name(1)
    );
    says('✓', "with all of its db_nodes");
    for (node, table) in nodes.iter().zip(["a", "b", "c"]) {
        node.eval(&format!(
            "{{atomic, ok}} = mnesia:create_table({table}, [])"
        ))?;
    }
    says(
        '!',
        "3 separate databases, which share no table: [app@10.20.0.1], [app@10.20.0.2], [app@10.20.0.3]",
    );
    nodes[2].eval(&join)?;
    says(
        '!',
        "2 separate databases, which share no table: [app@10.20.0.1, app@10.20.0.3], [app@10.20.0.2]",
    );
    nodes[1].eval(&join.replace("[_]", "[_ | _]"))?;
    says('✓', "with all of its db_nodes");
    Ok(())
}
