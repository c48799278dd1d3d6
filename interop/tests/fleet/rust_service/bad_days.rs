//! A service whose database is away, whose host returns from a drop, or that is deployed under load.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use trunkline_interop::fleet::{Fleet, Naming, Settings};
use trunkline_interop::fly::Fly;
use trunkline_interop::netns::Host;
use trunkline_interop::{wait, workspace};

use super::{ALL, LOG, PATIENCE, Platform, Service, on_fly, visit};

/// Three nodes of `interop/src/bin/ledger.rs`, and their database. The singleton is on host 2.
fn ledger() -> (Service<Fly>, PathBuf) {
    let mut service = on_fly(env!("CARGO_BIN_EXE_ledger").into());
    let host = &service.platform.member(1).host;
    let database = host.dir().with_file_name("database");
    fs::write(&database, "100").unwrap();
    for n in [2, 1, 3] {
        service.start(n);
    }
    assert_eq!(service.visit(1, "Ada").unwrap(), "101");
    (service, database)
}

#[test]
fn service_outlasts_its_database_and_callers_get_the_text_of_an_error() {
    let (mut service, database) = ledger();
    let away = database.with_extension("away");
    fs::rename(&database, &away).unwrap();
    service.running[&2].signal(Fly::STOP);
    service.until_stopped(2);
    service.until("each node fails twice", || {
        let [one, _, three] = service.starts();
        (one.min(three) >= 2).then_some(())
    });

    fs::rename(&away, &database).unwrap();
    // Only a call that a failing `init` has left in the mailbox may fail.
    let count = service.until("a visit", || {
        let answer = service.visit(1, "Bob").map_err(|why| why.to_string());
        let is_expected = |why: &String| assert!(why.contains("the database is away"), "{why}");
        answer.inspect_err(is_expected).ok()
    });
    assert_eq!(count, "101");

    for n in [1, 3] {
        let error = service.visit(n, "").unwrap_err().to_string();
        assert!(error.ends_with("error: the account is closed"), "{error}");
    }
}

/// Host 1 has the lowest name, so its singleton would win the conflict.
#[test]
fn host_that_returns_from_a_drop_starts_no_second_singleton() {
    let (service, _) = ledger();
    for n in ALL {
        service.until("a whole list", || service.log(n).find("3 nodes listed"));
    }

    let hosts = ALL.map(|n| &service.platform.member(n).host);
    service.until("host 1 knows the incarnations of its peers", || {
        let log = fs::read_to_string(hosts[0].dir().join(LOG)).ok()?;
        log.matches("Creation(Some(").nth(1).map(drop)
    });
    hosts[0].firewall(&["iifname eth0 drop"]).unwrap();
    for other in &hosts[1..] {
        other
            .firewall(&[&format!("ip6 saddr {} drop", hosts[0].fly6())])
            .unwrap();
    }
    for n in [2, 3] {
        service.until("the drop", || {
            service.peers(n).ok().filter(|it| it.len() == 1)
        });
    }

    // At first only new connections of host 1 get through. If a peer's dial came before its leave,
    // `global` would tear the mesh.
    let ports = "echo 20000 21000 >/proc/sys/net/ipv4/ip_local_port_range";
    hosts[0].run("sh", &["-c", ports]).unwrap();
    let others = &hosts[1..];
    let rule = "insert rule inet lab input th dport 20000-21000 accept";
    hosts[0].run("nft", &[rule]).unwrap();
    hosts[0]
        .run(
            "nft",
            &["insert rule inet lab input meta l4proto ipv6-icmp accept"],
        )
        .unwrap();
    others.iter().for_each(|it| it.open_firewall().unwrap());
    service.until("the leave", || service.log(1).find("ends its old links"));

    hosts[0].open_firewall().unwrap();
    service.until_whole();
    let count = service.until("a visit", || service.visit(1, "Bob").ok());
    let seen = (count.as_str(), service.starts());
    assert_eq!(seen, ("102", [0, 1, 0]), "{}", service.logs());
}

#[test]
fn endless_request_does_not_keep_the_example_from_stopping() {
    let mut service = on_fly(workspace::example("service"));
    service.start(1);
    let _endless = service.open_request(1);
    service.running[&1].signal(Fly::STOP);
    service.until_stopped(1);
}

#[test]
fn rolling_deploy_under_load_fails_no_request_for_lack_of_a_singleton() {
    let mut service = on_fly(workspace::example("service"));
    ALL.into_iter().for_each(|n| service.start(n));
    let hosts = ALL.map(|n| service.platform.member(n).host.clone());

    let (running, ended) = mpsc::channel();
    let load = thread::spawn(move || send_load(&hosts, &ended));
    for n in ALL.repeat(3) {
        service.running[&n].signal(Fly::STOP);
        service.until_stopped(n);
        Platform::update(&mut service.platform, n);
        service.start(n);
    }
    drop(running);
    let answered = load.join().unwrap();

    let logs = service.logs();
    let mut errors = BTreeMap::<_, usize>::new();
    for (_, error) in logs
        .lines()
        .filter_map(|it| it.split_once("a visit has failed: "))
    {
        *errors.entry(error).or_default() += 1;
    }
    let moves = service.starts().iter().sum::<usize>() - 1;
    eprintln!("{moves} moves, {answered} answers, errors: {errors:?}");
    assert!(moves >= 3 && answered > 0, "{logs}");
    assert!(errors.keys().all(|it| !it.contains("noproc")), "{errors:?}");
}

/// The Droplet's metadata has an address that the host lacks, as a container sees it.
#[test]
fn node_without_its_droplets_address_warns_once() {
    let mut fleet = Fleet::new(Settings::default()).unwrap();
    fleet.create(1, Naming::Trunkline).unwrap();
    let host = &fleet.member(1).host;
    let address = host.private().to_string();
    host.run("ip", &["address", "flush", "to", &address])
        .unwrap();

    let command = fleet.program(1, &workspace::example("service"));
    let service = host.start(command, LOG).unwrap();
    wait::until("the start", PATIENCE, || {
        service.output().find("a singleton starts")
    });
    let log = service.output();
    assert_eq!(log.matches("set RELEASE_NODE").count(), 1, "{log}");
}

/// Sends 100 requests a second, as a balancer does, and returns how many were answered.
fn send_load(hosts: &[Host; 3], ended: &Receiver<()>) -> usize {
    let connect = |host: &Host| {
        host.inside(|| TcpStream::connect("127.0.0.1:8080"))
            .ok()?
            .ok()
    };
    let mut hosts = hosts.iter().cycle();
    let mut due = Instant::now();
    let mut requests = Vec::new();
    while ended.recv_timeout(due - Instant::now()) == Err(RecvTimeoutError::Timeout) {
        due += Duration::from_millis(10);
        let open = hosts.by_ref().take(3).find_map(connect);
        requests.extend(open.map(|it| thread::spawn(|| visit(it, "guest"))));
    }
    requests
        .into_iter()
        .flat_map(|it| it.join().unwrap())
        .count()
}
