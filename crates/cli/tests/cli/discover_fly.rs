//! `trunkline discover` with the environment of a Fly Machine and a name server that answers like
//! Fly's.

use std::fs;

use crate::support::name_server::{Says, name_server};
use crate::support::{seen, trunkline};
use insta::assert_snapshot;

const TXT: u8 = 16;

/// `discover` on machine `6e82dd00f75687`, with a topology that asks this name server.
fn discover(args: &str, server: &str, options: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let text = format!("[topologies.fly]\nstrategy = 'fly'\nnameservers = ['{server}']\n{options}");
    fs::write(dir.path().join("trunkline.toml"), text).unwrap();
    let mut command = trunkline(&format!("discover {args}"));
    command.current_dir(dir.path()).envs(MACHINE);
    seen(&mut command).replace(server, "SERVER")
}

const MACHINE: [(&str, &str); 5] = [
    ("FLY_APP_NAME", "hello"),
    ("FLY_PRIVATE_IP", "fdaa:0:1da8:a7b:ac4:b204:7e29:2"),
    (
        "FLY_IMAGE_REF",
        "registry.fly.io/hello:deployment-01H9RK9EYO9",
    ),
    ("FLY_MACHINE_ID", "6e82dd00f75687"),
    ("FLY_REGION", "sea"),
];

fn two_machines(name: &str, kind: u8) -> Says {
    match (name, kind) {
        ("hello.internal", kind) if kind != TXT => Says::Addresses(&[
            "fdaa:0:1da8:a7b:ac4:b204:7e29:2",
            "fdaa:0:1da8:a7b:ab2:a8e:6666:2",
        ]),
        ("_instances.internal", TXT) => Says::Text(
            "instance=6e82dd00f75687,app=hello,ip=fdaa:0:1da8:a7b:ac4:b204:7e29:2,region=sea;\
             instance=0e2869ea63d486,app=hello,ip=fdaa:0:1da8:a7b:ab2:a8e:6666:2,region=ewr",
        ),
        _ => Says::Code(3),
    }
}

#[test]
fn machines_of_the_app_are_listed_with_labels() {
    let server = name_server(two_machines);
    assert_snapshot!(discover("--json", &server, ""), @r#"
    exit 0
    stdout: {"topologies":[{"name":"fly","strategy":"fly","error":null,"peers":[{"node":"hello-01H9RK9EYO9@fdaa:0:1da8:a7b:ab2:a8e:6666:2","address":"fdaa:0:1da8:a7b:ab2:a8e:6666:2","port":null,"health":"unchecked","reason":null,"labels":{"app":"hello","machine_id":"0e2869ea63d486","region":"ewr"},"self":false},{"node":"hello-01H9RK9EYO9@fdaa:0:1da8:a7b:ac4:b204:7e29:2","address":"fdaa:0:1da8:a7b:ac4:b204:7e29:2","port":null,"health":"unchecked","reason":null,"labels":{"app":"hello","machine_id":"6e82dd00f75687","region":"sea"},"self":true}],"notes":[]}]}
    "#);
    assert_snapshot!(discover("", &server, ""), @r"
    exit 0
    stdout: fly (fly): 2 nodes
    stdout:   hello-01H9RK9EYO9@fdaa:0:1da8:a7b:ab2:a8e:6666:2  app=hello machine_id=0e2869ea63d486 region=ewr
    stdout:   hello-01H9RK9EYO9@fdaa:0:1da8:a7b:ac4:b204:7e29:2  (this node)  app=hello machine_id=6e82dd00f75687 region=sea
    ");
}

#[test]
fn single_machine_lists_itself() {
    let server = name_server(|name, kind| match (name, kind) {
        ("hello.internal", kind) if kind != TXT => {
            Says::Addresses(&["fdaa:0:1da8:a7b:ac4:b204:7e29:2"])
        }
        _ => Says::Code(3),
    });
    assert_snapshot!(discover("--json", &server, ""), @r#"
    exit 0
    stdout: {"topologies":[{"name":"fly","strategy":"fly","error":null,"peers":[{"node":"hello-01H9RK9EYO9@fdaa:0:1da8:a7b:ac4:b204:7e29:2","address":"fdaa:0:1da8:a7b:ac4:b204:7e29:2","port":null,"health":"unchecked","reason":null,"labels":{},"self":true}],"notes":[]}]}
    "#);
}

#[test]
fn failing_name_server_is_an_error() {
    let server = name_server(|_, _| Says::Code(2));
    assert_snapshot!(discover("--json", &server, ""), @r#"
    exit 1
    stdout: {"topologies":[{"name":"fly","strategy":"fly","error":"hello.internal cannot be resolved: SERVER failed (SERVFAIL)","peers":[],"notes":[]}]}
    stderr: trunkline: hello.internal cannot be resolved: SERVER failed (SERVFAIL) · fly/hello.internal · retrying; check /etc/resolv.conf or nameservers
    "#);
    assert_snapshot!(discover("", &server, "regions = ['sea', 'ewr']"), @r"
    exit 1
    stdout: fly (fly): not known
    stdout:   error: ewr.hello.internal cannot be resolved: SERVER failed (SERVFAIL) · fly/ewr.hello.internal · retrying; check /etc/resolv.conf or nameservers
    stdout:   error: sea.hello.internal cannot be resolved: SERVER failed (SERVFAIL) · fly/sea.hello.internal · retrying; check /etc/resolv.conf or nameservers
    stderr: trunkline: ewr.hello.internal cannot be resolved: SERVER failed (SERVFAIL) (and 1 more) · fly/ewr.hello.internal · retrying; check /etc/resolv.conf or nameservers
    ");
}

#[test]
fn empty_query_switches_discovery_off() {
    let mut command = trunkline("discover");
    command.envs(MACHINE).env("DNS_CLUSTER_QUERY", "");
    assert_snapshot!(seen(&mut command), @r"
    exit 0
    stdout: fly (fly): off, DNS_CLUSTER_QUERY is empty
    ");
}

#[test]
fn another_app_needs_a_basename() {
    assert_snapshot!(discover("", "127.0.0.1:53", "app = 'db'"), @r#"
    exit 2
    stderr: trunkline: app = "db" is another app, whose nodes have other names than ours · trunkline.toml:4 [topologies.fly] · set node_basename to their name, or to "learn"
    "#);
}
