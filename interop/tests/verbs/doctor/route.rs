//! Faults between this host and a node.

use anyhow::{Result, ensure};
use rustix::process::Signal;
use trunkline_interop::agent::Place;
use trunkline_interop::certificates::{Certificates, arguments};
use trunkline_interop::otp::epmd_on;
use trunkline_interop::{wait, workspace};

use crate::doctor::agent::until_status;
use crate::doctor::site::{COOKIE, PATIENCE, Site, node_on};

const APP: &[&str] = &["app@10.20.0.1"];

#[test]
fn each_fault_on_the_route_fails_its_check() -> Result<()> {
    let mut site = Site::new()?;
    site.fails(APP, &["epmd/epmd_unreachable"])?;
    let node = site.node("app", "-kernel inet_dist_listen_min 9100")?;
    site.finds(
        APP,
        &[],
        &[
            "paths/alone",
            "exposure/public_epmd",
            "exposure/public_port",
        ],
    )?
    .says("exposure", "203.0.113.1:4369")
    .says("exposure", "app@10.20.0.1 on 203.0.113.1:9100");

    site.fails(&["app@"], &["name/bad_name"])?;
    site.fails(&["app@host-1"], &["name/name_form"])?
        .says("resolver", "10.20.0.1 (/etc/hosts)");
    site.fails(&["app@203.0.113.1"], &["name/name_mismatch"])?;
    site.fails(&["web@10.20.0.1"], &["epmd/not_registered"])?;
    site.fails(
        &[&format!("app@{}", site.server.fly6())],
        &["family/family_mismatch"],
    )?;
    site.fails(
        &[APP[0], "--via", "127.0.0.1:9100"],
        &["port/port_unreachable"],
    )?
    .says("port", "start the tunnel");

    for (port, check, failure) in [
        (4369, "epmd", "epmd/epmd_unreachable"),
        (9100, "port", "port/port_unreachable"),
    ] {
        site.server
            .firewall(&[&format!("ip saddr 10.20.0.9 tcp dport {port} drop")])?;
        site.fails(APP, &[failure])?.says(check, "in the firewall");
        site.server.open_firewall()?;
    }

    let web_server = [APP[0], "--port", "9102"];
    node.eval(
        r#"spawn(fun() -> {ok, L} = gen_tcp:listen(9102, []), (fun Serve() -> {ok, S} = gen_tcp:accept(L),
           gen_tcp:send(S, "HTTP/1.1 400 Bad Request\r\n"), Serve() end)() end)"#,
    )?;
    site.fails(&web_server, &["port/not_dist"])?;

    // `ssh -L` does this when the far end refuses.
    node.eval(
        "spawn(fun() -> {ok, L} = gen_tcp:listen(9103, []), (fun Serve() -> {ok, S} = gen_tcp:accept(L),
           gen_tcp:close(S), Serve() end)() end)",
    )?;
    site.fails(&[APP[0], "--via", "10.20.0.1:9103"], &["handshake/closed"])?
        .says("handshake", "the tunnel ends at");

    // An ALIVE2_REQ for the name `old` and port 9101, on which nothing listens.
    node.eval(
        r#"spawn(fun() -> {ok, S} = gen_tcp:connect({127,0,0,1}, 4369, []),
           gen_tcp:send(S, <<16:16, 120, 9101:16, 77, 0, 6:16, 6:16, 3:16, "old", 0:16>>), timer:sleep(infinity) end)"#,
    )?;
    site.finds(
        &["old@10.20.0.1"],
        &["port/port_unreachable"],
        &["epmd/stale_entry"],
    )?
    .says("epmd", "connections: old at port 9101\"");

    site.env = vec![("RELEASE_COOKIE", "MNBVCXYLKJHGFDSAPOIUZ".into())];
    site.fails(APP, &["cookie/cookie_mismatch"])?
        .says("cookie", "RELEASE_COOKIE, fingerprint ");
    site.env = vec![("RELEASE_COOKIE", "secret".into())];
    site.finds(APP, &["cookie/cookie_mismatch"], &["cookie/weak_cookie"])?;
    site.env = vec![("RELEASE_COOKIE", String::new())];
    site.fails(APP, &["cookie/no_cookie"])?;
    site.env = vec![
        ("FLY_APP_NAME", "app".into()),
        ("ERL_AFLAGS", "-proto_dist inet_tcp".into()),
    ];
    // The lab has no name server of Fly.
    site.fails(APP, &["platform/family_mismatch", "source/source_failed"])?;
    site.env.clear();

    node.eval("net_kernel:allow(['other@10.20.0.1'])")?;
    site.fails(APP, &["handshake/not_allowed"])?;
    node.eval("net_kernel:allow(['rem-trunkline-cli-1@10.20.0.9'])")?;
    site.fails(APP, &[])?;
    node.signal(Signal::STOP);
    site.fails(APP, &["handshake/timeout"])?;
    site.desk = site.server.clone();
    site.fails(&[], &["name/timeout", "name/no_node"])?;
    Ok(())
}

#[test]
fn node_of_otp_22_is_incompatible() -> Result<()> {
    let erl = workspace::root().join("target/otp22/bin/erl");
    ensure!(erl.exists(), "OTP 22 is missing: run cargo xtask setup");
    let site = Site::new()?;
    epmd_on(&site.server)?;
    let mut command = site.server.command(erl);
    command.args(["-name", APP[0], "-noinput", "-eval", "io:put_chars(\"up\")"]);
    let node = site.server.start(command, "erl.log")?;
    wait::until("the node runs", PATIENCE, || {
        node.output().ends_with("up").then_some(())
    });
    site.fails(APP, &["handshake/incompatible"])?
        .says("handshake", "OTP 22");

    let local = node_on(&site.desk, "app", "")?;
    let place = Place::new(&site.desk, local.name(), COOKIE);
    assert_eq!(place.ping(APP[0])?.code, "incompatible");
    let rpc = place.say(&["rpc", APP[0], "node()", "--timeout=60s"])?;
    assert!(rpc.code == 1 && rpc.err.contains("incompatible"), "{rpc:?}");
    place.list(APP)?;
    let mut agent = place.run("agent.log")?;
    until_status(&site.desk, agent.process(), "incompatible");
    Ok(())
}

#[test]
fn certificates_show_names_and_expiry() -> Result<()> {
    let mut site = Site::new()?;
    let ca = Certificates::new("lab")?;
    let flags = |name| anyhow::Ok(arguments("inet_tls", &ca.mutual(name, "")?).join(" "));
    // Valid for two days.
    ca.issue_rsa("app", "10.20.0.1")?;
    ca.issue_expired("old", "10.20.0.1")?;
    ca.issue("desk", "10.20.0.9")?;
    let _app = site.node("app", &flags("app")?)?;
    let old = site.node("old", &flags("old")?)?;
    site.fails(APP, &["tls/tls_required"])?;

    site.env.push(("ERL_FLAGS", flags("desk")?));
    let mutual = site.finds(
        APP,
        &[],
        &["tls/certificate_expires", "exposure/public_port"],
    )?;
    assert!(
        !mutual
            .with_status("warning")
            .contains(&"tls/not_mutual".into())
    );
    mutual
        .says("tls", "its certificate is for 10.20.0.1")
        .says("tls", "10.20.0.9, valid until 2100-01-01T00:00:00Z");
    let none = format!("[{}, {{verify, verify_none}}]", ca.shown("app"));
    let none = ca.options(
        "none.conf",
        &format!("[{{server, {none}}}, {{client, {none}}}]."),
    )?;
    let lax = site.node("lax", &arguments("inet_tls", &none).join(" "))?;
    site.finds(&[lax.name()], &[], &["tls/not_mutual"])?
        .says("tls", "needs no valid certificate at lax@")
        .says("tls", "is not verified by lax@");
    let plain = site.node("plain", "")?;
    site.fails(&[plain.name()], &["tls/tls_not_spoken"])?;
    site.fails(&[old.name()], &["tls/tls_failed"])?
        .says("tls", "expired");
    site.fails(&["app@203.0.113.1"], &["tls/tls_failed"])?
        .says("tls", "10.20.0.1");
    Ok(())
}

#[test]
fn fingerprint_is_computed_only_for_a_refused_cookie_or_on_request() -> Result<()> {
    let mut site = Site::new()?;
    // Without a warning, the text has every check.
    site.server
        .run("epmd", &["-daemon", "-address", "10.20.0.1"])?;
    let flags = "-kernel inet_dist_use_interface {10,20,0,1} inet_dist_listen_min 9100 inet_dist_listen_max 9101";
    let (node, _peer) = (site.node("app", flags)?, site.node("peer", flags)?);
    node.eval("true = net_kernel:connect_node('peer@10.20.0.1'), global:sync()")?;
    let has_fingerprint = |site: &Site, more: &[&str]| {
        let args = [APP, &["--timeout=60s"], more].concat();
        // A busy machine can cause a warning.
        let said = wait::until("the line of the cookie", PATIENCE, || {
            let said = site.plain_doctor(&args).ok();
            said.filter(|it| it.out.contains("the one in RELEASE_COOKIE"))
        });
        said.out.contains("RELEASE_COOKIE, fingerprint ")
    };

    assert!(!has_fingerprint(&site, &[]));
    for flag in ["--all", "--json", "--report=report.txt"] {
        assert!(has_fingerprint(&site, &[flag]), "{flag}");
    }
    site.env = vec![("RELEASE_COOKIE", "MNBVCXYLKJHGFDSAPOIUZ".into())];
    assert!(has_fingerprint(&site, &[]));
    Ok(())
}
