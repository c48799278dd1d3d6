//! Pods with IPv6 only, and pods with topologies of two applications.

use trunkline_interop::dns::Record;
use trunkline_interop::netns::Host;
use trunkline_interop::otp::Otp;

use super::{COOKIE, Site, configure, ip, say, start, trunkline, until_said};

const SERVICE: &str = "web.shop.svc.cluster.local";

/// No API server listens there. These tests only need the names that `kubernetes` gives.
const POD: [(&str, &str); 2] = [
    ("KUBERNETES_SERVICE_HOST", "::1"),
    ("POD_NAMESPACE", "shop"),
];

fn kubernetes(name: &str) -> String {
    format!(
        "[topologies.{name}]\nstrategy = 'kubernetes'\nkubernetes_selector = 'app={name}'\n\
         kubernetes_node_basename = '{name}'\n"
    )
}

/// As on EKS, its only IPv4 address is a link-local one for outgoing traffic.
fn ipv6_pod(site: &mut Site, n: u8) -> Host {
    let host = site.host(n);
    let own = host.fly6();
    ip(&host, "-4 addr flush dev eth0");
    ip(&host, &format!("addr del {}/64 dev eth0", host.public6()));
    ip(&host, "-6 route add default via fe80::1 dev eth0");
    ip(&host, &format!("addr add 169.254.172.{n}/22 dev eth0"));
    ip(&host, "route add default via 169.254.172.254");
    let name = format!("web-{n}.{SERVICE}");
    let records = [
        Record::address(SERVICE, own),
        Record::address(&name, own),
        Record::srv(SERVICE, 4369, &name),
    ];
    let add = |all: &mut Vec<Record>| all.extend(records);
    site.server.edit("cluster.local", add).unwrap();
    host
}

/// Runs a node under `exec` in each of two pods, until they are connected under these names.
fn connect(config: &str, name: impl Fn(&Host) -> String) {
    let mut site = Site::new("cluster.local", Vec::new());
    let pods = [1, 2].map(|n| ipv6_pod(&mut site, n));
    let agents = pods.each_ref().map(|pod| {
        configure(pod, config);
        let own = format!("web-{}", pod.n());
        let vars = [POD[0], POD[1], ("POD_NAME", &*own)];
        let erl = ["erl", "-noinput", "-setcookie", COOKIE];
        let exec = [&["exec", "--for", "erl", "--"][..], &erl].concat();
        start(pod, &exec, &vars)
    });
    for (agent, other) in agents.iter().zip(pods.iter().rev()) {
        until_said(agent, &format!("connected · {}", name(other)));
    }
}

#[test]
fn kubernetes_dns_connects_pods_with_ipv6_only() {
    let config = format!(
        "[topologies.web]\nstrategy = 'kubernetes_dns'\nservice = '{SERVICE}'\napplication_name = 'app'"
    );
    connect(&config, |pod| format!("app@{}", pod.fly6()));
}

#[test]
fn pods_with_ipv6_only_connect_under_their_host_names() {
    let config = format!(
        "{}mode = 'hostname'\nkubernetes_service_name = 'web'\n\
         [topologies.srv]\nstrategy = 'kubernetes_dns'\nservice = 'web'\nnamespace = 'shop'\napplication_name = 'app'",
        kubernetes("app")
    );
    connect(&config, |pod| format!("app@web-{}.{SERVICE}", pod.n()));
}

#[test]
fn release_and_sidecar_agree_on_the_name_among_two_applications() {
    let site = Site::new("cluster.local", Vec::new());
    let pod = site.host(1);
    configure(&pod, &(kubernetes("one") + &kubernetes("two")));
    let vars = [POD[0], POD[1], ("POD_IP", "10.20.0.1")];
    let said = say(trunkline(&pod, &["env"], &vars).env("RELEASE_NAME", "two"));
    assert!(said.contains("RELEASE_NODE='two@10.20.0.1'"), "{said}");

    // The sidecar starts first, and doesn't know the release's name.
    let agent = start(&pod, &["run"], &vars);
    until_said(&agent, "no node is registered yet");
    let _node = Otp::on(&pod, "two@10.20.0.1", COOKIE, &[]).unwrap();
    until_said(&agent, "attached · two@10.20.0.1");
}
