//! The real nft and ufw, with real nodes.

use std::fs;
use std::net::{IpAddr, Ipv6Addr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::process::{installed, run};
use trunkline_interop::wait;

use crate::firewall::{configure, firewall, guide};

const COOKIE: &str = "firewall-0123456789-abcdefghij";
const PATIENCE: Duration = Duration::from_secs(60);
/// EPMD, and a port of the guide's range.
const CLUSTER: [u16; 2] = [4369, 9375];
const REBOOT: &str = "these rules end at the next reboot";

#[test]
fn nftables_admits_members_only() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    host.firewall(&["tcp dport 25 drop"])?;
    admits_members_only(&lab, &host, "nftables", || {
        host.run("nft", &["list", "ruleset"])
    })
}

#[test]
fn ufw_admits_members_only() -> Result<()> {
    installed("ufw", "ufw")?;
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    // `ip netns exec` mounts this folder over /etc/ufw.
    let etc = Path::new("/etc/netns").join(host.namespace()).join("ufw");
    run(Command::new("cp").args(["-a", "/etc/ufw"]).arg(&etc))?;
    fs::write(etc.join("ufw.conf"), "ENABLED=no\nLOGLEVEL=off\n")?;
    fs::write(etc.join("sysctl.conf"), "# private")?;
    ensure!(host.run("cat", &["/etc/ufw/sysctl.conf"])?.trim() == "# private");

    let fixed = "ufw --port 9370 --no-discovery --allow 10.20.0.0/24 --apply";
    assert!(firewall(&host, 1, fixed)?.err.contains("inactive"));
    host.run("ufw", &["allow", "1:65535/tcp"])?;
    host.run("ufw", &["allow", "4369,9370/tcp"])?;
    host.run("ufw", &["--force", "enable"])?;
    assert!(firewall(&host, 1, fixed)?.err.contains("another rule"));
    admits_members_only(&lab, &host, "ufw", || host.run("ufw", &["status"]))
}

#[test]
fn mistakes_in_flags_change_nothing() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    list(&host, &host)?;
    for flags in [
        "--port 0",
        "--port 9-1",
        "--port 10-9380",
        "--port 1 --allow 10.0.0.1/8",
        "--port 1 --allow ::/0",
        "--port 1 --no-discovery",
        "--json",
    ] {
        firewall(&host, 2, &format!("nftables --apply {flags}"))?;
    }
    assert!(!host.run("nft", &["list", "ruleset"])?.contains("trunkline"));
    Ok(())
}

#[test]
fn port_of_another_node_is_not_covered() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let fixed = ["-kernel", "inet_dist_listen_min", "25672"];
    let _other = Otp::on(&host, "rabbit@10.20.0.1", COOKIE, &fixed)?;
    list(&host, &lab.host(2)?)?;
    let off = "\n[topologies.off]\nstrategy = 'local_epmd'\nenabled = false";
    let file = host.dir().join("trunkline.toml");
    fs::write(&file, fs::read_to_string(&file)? + off)?;
    let said = firewall(&host, 0, "nftables --port 9370")?;
    assert!(
        !said.out.contains("25672") && said.err.contains("port 25672 of rabbit"),
        "{said:?}"
    );
    Ok(())
}

fn admits_members_only(
    lab: &Lab,
    host: &Host,
    backend: &str,
    rules: impl Fn() -> Result<String>,
) -> Result<()> {
    let (member, outsider) = (lab.host(2)?, lab.host(3)?);
    let node = |host: &Host| Otp::on(host, &format!("a@{}", host.private()), COOKIE, &[]);
    let (own, peer) = (node(host)?, node(&member)?);
    let _listeners = [22, 80, 9375, 9385]
        .into_iter()
        .map(|port| host.listen((Ipv6Addr::UNSPECIFIED, port)))
        .collect::<Result<Vec<_>>>()?;
    let live: u16 = own
        .eval("element(2, erl_epmd:port_please(a, {127,0,0,1}))")?
        .parse()?;
    let (dry_run, apply) = guide(backend)?;
    list(host, &member)?;
    let original = rules()?;
    let said = firewall(host, 0, &dry_run)?;
    assert!(
        said.out.contains(&live.to_string()) && !said.err.contains(REBOOT),
        "{said:?}"
    );
    assert_eq!(rules()?, original);
    expect(&outsider, host, &CLUSTER, true)?;

    let said = firewall(host, 0, &apply)?;
    assert!(said.out.starts_with("changed"), "{said:?}");
    // ufw saves its rules.
    assert_eq!(said.err.contains(REBOOT), backend == "nftables", "{said:?}");
    let ping = || {
        Some(peer.eval(&format!("net_adm:ping('{}')", own.name())).ok()? == "pong")
            .filter(|pong| *pong)
    };
    wait::until("the member connects", PATIENCE, ping);
    expect(&member, host, &CLUSTER, true)?;
    expect(host, host, &CLUSTER, true)?;
    expect(&outsider, host, &[22, 80], true)?;
    expect(&outsider, host, &[4369, 9375, live], false)?;

    let applied = rules()?;
    assert!(firewall(host, 0, &apply)?.out.starts_with("unchanged"));
    for (topology, why) in [
        (
            "strategy = 'exec'\ncommand = ['/bin/false']",
            "discovery failed",
        ),
        (
            "strategy = 'exec'\ncommand = ['/bin/echo', '[]']",
            "no node",
        ),
        (
            "strategy = 'epmd'\nhosts = ['a@10.20.0.1']",
            "no other host",
        ),
        ("strategy = 'dns'\nquery = { env = 'UNSET' }", "is off here"),
    ] {
        configure(host, topology)?;
        let said = firewall(host, 1, &apply)?;
        ensure!(said.err.contains(why), "{said:?}");
    }
    assert_eq!(rules()?, applied);

    // A second release has other peers. The first one's ports keep theirs.
    list(host, &outsider)?;
    let second = format!("{backend} --port 9381-9390 --apply");
    firewall(host, 0, &second)?;
    let keeps_both_apart = || {
        expect(&member, host, &CLUSTER, true)?;
        expect(&member, host, &[9385], false)?;
        expect(&outsider, host, &[4369, 9385], true)?;
        expect(&outsider, host, &[9375], false)
    };
    keeps_both_apart()?;
    assert!(firewall(host, 0, &second)?.out.starts_with("unchanged"));
    list(host, &member)?;
    firewall(host, 0, &apply)?;
    keeps_both_apart()?;

    // The node restarts with another random port. The next run covers both.
    drop(own);
    let own = wait::until("the node restarts", PATIENCE, || {
        Otp::on(host, "a@10.20.0.1", COOKIE, &[]).ok()
    });
    let ping = || {
        peer.eval(&format!("pong = net_adm:ping('{}')", own.name()))
            .ok()
    };
    let port = own.eval("element(2, erl_epmd:port_please(a, {127,0,0,1}))")?;
    let _earlier = host.listen((Ipv6Addr::UNSPECIFIED, live))?;
    firewall(host, 0, &apply)?;
    expect(&outsider, host, &[port.parse()?, live], false)?;
    wait::until("the member connects again", PATIENCE, ping);

    // The members change. The existing link stays.
    list(host, &outsider)?;
    let more = "--allow 10.21.0.0/24,10.21.0.7";
    firewall(host, 0, &format!("{apply} {more}"))?;
    expect(&outsider, host, &CLUSTER, true)?;
    expect(&member, host, &[9375], false)?;
    assert!(ping().is_some());
    firewall(host, 0, &second)?;
    assert!(firewall(host, 0, &second)?.out.starts_with("unchanged"));

    let said = firewall(host, 0, &format!("{backend} --remove --apply"))?;
    assert!(!said.err.contains(REBOOT), "{said:?}");
    assert_eq!(rules()?, original);
    Ok(())
}

/// Makes `member` the only peer of `host`.
fn list(host: &Host, member: &Host) -> Result<()> {
    configure(
        host,
        &format!(
            "strategy = 'epmd'\nhosts = ['a@{}', 'a@{}']",
            member.private(),
            member.fly6()
        ),
    )
}

/// Checks over IPv4 and IPv6 whether the ports answer.
fn expect(from: &Host, to: &Host, ports: &[u16], open: bool) -> Result<()> {
    let limit = if open {
        PATIENCE
    } else {
        Duration::from_millis(200)
    };
    for ip in [IpAddr::from(to.private()), to.fly6().into()] {
        for port in ports {
            let result = from.inside(|| TcpStream::connect_timeout(&(ip, *port).into(), limit))?;
            ensure!(
                result.is_ok() == open,
                "host {} to {ip} port {port}: {result:?}",
                from.n()
            );
        }
    }
    Ok(())
}
