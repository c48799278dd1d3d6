//! What the server does for nodes, other hosts and slow clients.

use trunkline_interop::netns::Lab;
use trunkline_interop::otp::{Otp, Release};

use super::*;

#[test]
fn otp_nodes_register_are_found_and_return_after_a_restart() -> Result<()> {
    let lab = Lab::new()?;
    let (host, other) = (lab.host(1)?, lab.host(2)?);
    let server = start(&host, "trunkline epmd serve")?;
    let args = ["-hidden", "-kernel", "net_setuptime", "100"];
    let node = |host: &Host, release, n: usize| {
        Otp::of_release_on(
            release,
            host,
            &format!("app{n}@{}", host.private()),
            "cookie",
            &args,
        )
    };
    let remote = node(&other, Release::default(), 0)?;
    let mut nodes = Vec::new();
    for release in Release::mixed() {
        let node = node(&host, release, nodes.len())?;
        assert_eq!(
            remote.eval(&format!("net_adm:ping('{}')", node.name()))?,
            "pong"
        );
        nodes.push(node);
        let names =
            nodes[nodes.len() - 1].eval("length(element(2, erl_epmd:names({127,0,0,1})))")?;
        assert_eq!(names, nodes.len().to_string());
    }
    // The other host runs OTP's epmd.
    for host in [&host, &other] {
        assert_eq!(
            sh(host, "trunkline epmd names --timeout 100s")?,
            sh(host, "epmd -names | tail -n +2")?
        );
    }
    assert!(sh(&host, "epmd -dump")?.contains("<app2>"));
    let until_names = |expected: &str| {
        wait::until(expected, PATIENCE, || {
            sh(&host, "epmd -names | grep -o 'app.' | sort | xargs")
                .ok()
                .filter(|names| names == expected)
        })
    };
    drop(server);
    let _server = start(&host, "trunkline epmd serve")?;
    until_names("app0 app1 app2");
    nodes.remove(1);
    until_names("app0 app2");
    Ok(())
}

#[test]
fn other_hosts_only_look_up_and_only_from_allowed_networks() -> Result<()> {
    let lab = Lab::new()?;
    let (host, other) = (lab.host(1)?, lab.host(2)?);
    let line = format!(
        "trunkline epmd serve -relaxed_command_check --allow {}/24,{}",
        other.private(),
        other.fly6()
    );
    let mut server = start(&host, &line)?;
    let held = register(&host, host.public(), "app")?;
    for request in [
        alive("web"),
        Request::Dump,
        Request::Kill,
        Request::Stop {
            alive: "app".into(),
        },
    ] {
        assert_eq!(
            answer(send(&other, host.private(), 4369, &request.encode()?)?)?,
            b""
        );
    }
    let lookup = |ip: IpAddr| {
        sh(
            &other,
            &format!("trunkline epmd lookup app@{ip} --timeout 100s"),
        )
    };
    assert_eq!(lookup(host.private().into())?, "9100");
    assert_eq!(lookup(host.fly6().into())?, "9100");
    assert!(lookup(host.public().into()).is_err());
    assert!(lookup(host.public6().into()).is_err());
    for metric in [
        "not_local\"} 4",
        "not_allowed\"} 2",
        "found\"} 2",
        "names 1",
    ] {
        assert_metric(&host, metric)?;
    }
    sh(&host, "trunkline epmd stop app --timeout 100s")?;
    assert_eq!(answer(held)?, b"");
    let _held = register(&host, LOOPBACK, "app")?;
    assert_eq!(sh(&host, "epmd -kill")?, "Killed");
    assert!(server.wait(PATIENCE).success());
    Ok(())
}

#[test]
fn oldest_idle_client_is_evicted_and_the_others_are_served() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let _server = start(&host, "trunkline epmd serve --packet-timeout 1000")?;
    let _held = register(&host, LOOPBACK, "app")?;
    let idle = (0..513).map(|_| send(&host, LOOPBACK, 4369, b"\0"));
    let mut idle = idle.collect::<Result<Vec<_>>>()?;
    assert_eq!(answer(idle.remove(0))?, b"");
    assert_metric(&host, "evicted\"} 1")?;
    assert!(sh(&host, "epmd -names")?.contains("name app"));
    idle[9].write_all(b"\x04zapp")?;
    assert!(answer(idle.remove(9))?.starts_with(b"w\0"));
    for malformed in [&b"\xff\xff"[..], b"\0\0", b"\0\x01?"] {
        assert_eq!(answer(send(&host, LOOPBACK, 4369, malformed)?)?, b"");
    }
    assert_metric(&host, "malformed\"} 3")
}

#[test]
fn silent_client_times_out_but_a_registration_stays() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let _server = start(&host, "trunkline epmd serve -packet_timeout 1")?;
    let _held = wait::until("registered", PATIENCE, || {
        wait::seen(register(&host, LOOPBACK, "app")).ok()
    });
    let silent = send(&host, LOOPBACK, 4369, b"")?;
    // Below the default, so that the flag is what closes it.
    silent.set_read_timeout(Some(Duration::from_secs(55)))?;
    assert_eq!(answer(silent)?, b"");
    assert_metric(&host, "names 1")
}

#[test]
fn lookups_are_served_with_one_free_file_descriptor() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let server = start(&host, "prlimit --nofile=64 trunkline epmd serve")?;
    let open = || std::fs::read_dir(format!("/proc/{}/fd", server.id())).map(Iterator::count);
    let mut held = Vec::new();
    while open()? < 63 {
        held.push(register(&host, LOOPBACK, &format!("app{}", held.len()))?);
    }
    for _ in 0..5 {
        let found = answer(send(&host, LOOPBACK, 4369, b"\0\x05zapp0")?)?;
        assert!(found.starts_with(b"w\0"), "{found:?}");
    }
    Ok(())
}
