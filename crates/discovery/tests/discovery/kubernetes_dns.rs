//! `kubernetes_dns`, and `dns` in a pod, with the records of `docs/specification.md` in
//! kubernetes/dns.

use trunkline_discovery::Report;
use trunkline_discovery::config::BuildCx;
use trunkline_reconcile::note::NoteKind;

use crate::support::dns_server::{A, Answer, Asked, DnsServer, Rr, SRV, encode};
use crate::support::kubernetes::pod_with_search_list;
use crate::support::{self, line, nodes};

const ME: &str = "app@10.244.1.30";
const PTR: u16 = 12;
const SEARCH: &str = "shop.svc.k8s.example svc.k8s.example k8s.example";
const FRONT: &str = "front.shop.svc.k8s.example";
const POD: &str = "web-0.web.shop.svc.k8s.example";

/// `front` has a cluster IP (2.3). `web` is headless and has one ready pod (2.4).
fn cluster(asked: &Asked) -> Answer {
    let name = &*asked.name;
    let record = match (name, asked.kind) {
        (FRONT, A) => Rr::address(name, "10.96.0.7"),
        (FRONT, SRV) => Rr::srv(name, 80, FRONT),
        ("7.0.96.10.in-addr.arpa", PTR) => Rr::new(name, PTR, encode(FRONT)),
        ("web.shop.svc.k8s.example", A) => Rr::address(name, "10.244.1.5"),
        ("web.shop.svc.k8s.example", SRV) => Rr::srv(name, 80, POD),
        ("5.1.244.10.in-addr.arpa", PTR) => Rr::new(name, PTR, encode(POD)),
        _ => return Answer::Code(3),
    };
    vec![record].into()
}

/// Each way to ask for a service.
fn topologies(service: &str, server: &DnsServer) -> [String; 3] {
    let name = format!("{service}.shop.svc.k8s.example");
    [
        format!("strategy = 'kubernetes_dns'\nservice = '{name}'"),
        format!("strategy = 'kubernetes_dns'\nservice = '{service}'\nnamespace = 'shop'"),
        format!("strategy = 'dns'\nquery = '{name}'\nresource_types = ['a']"),
    ]
    .map(|options| format!("{options}\nnameservers = ['{}']", server.address))
}

async fn first(options: &str, cx: &BuildCx) -> Report {
    support::ignore_stalls();
    support::start_with(options, Some(ME), cx).next().await
}

#[tokio::test]
async fn service_that_is_not_headless_is_named() {
    let server = DnsServer::serve(cluster).await;
    let (cx, _root) = pod_with_search_list(SEARCH);
    for options in topologies("front", &server) {
        let answer = first(&options, &cx).await.answer.unwrap();
        assert_eq!(answer.peers[0].labels["not_headless"], FRONT);
        let [note] = &answer.notes[..] else {
            panic!("{answer:?}");
        };
        let NoteKind::Fault { what, fix } = &note.kind else {
            panic!("{note:?}");
        };
        assert!(what.contains(FRONT) && fix.ends_with("clusterIP: None"));
    }
}

#[tokio::test]
async fn single_pod_is_no_fault_and_is_looked_up_once() {
    let server = DnsServer::serve(cluster).await;
    let (cx, _root) = pod_with_search_list(SEARCH);
    support::ignore_stalls();
    let hosts = ["10.244.1.5", POD, "10.244.1.5"];
    for (options, host) in topologies("web", &server).iter().zip(hosts) {
        let options = format!("{options}\npolling_interval = '100ms'");
        let mut running = support::start_with(&options, Some(ME), &cx);
        running.next().await;
        let report = running.next().await;
        assert_eq!(nodes(&report), [format!("app@{host}")]);
        assert_eq!(report.answer.unwrap().notes, [""; 0]);
    }
    let asked = server.asked();
    assert_eq!(asked.iter().filter(|it| it.kind == PTR).count(), 2);
}

#[tokio::test]
async fn service_without_ready_pods_names_the_option_that_publishes_them() {
    let server = DnsServer::serve(cluster).await;
    let (cx, _root) = pod_with_search_list(SEARCH);
    for options in topologies("db", &server) {
        let said = line(&first(&options, &cx).await);
        assert!(said.contains("NXDOMAIN"), "{said}");
        assert!(said.contains("min_nodes"), "{said}");
        assert!(said.contains("publishNotReadyAddresses"), "{said}");
    }
}

#[tokio::test]
async fn dns_outside_of_a_pod_asks_for_no_ptr_record() {
    let server = DnsServer::serve(cluster).await;
    let [.., dns] = topologies("front", &server);
    let report = first(&dns, &support::cx()).await;
    assert_eq!(nodes(&report), ["app@10.96.0.7"]);
    assert!(server.asked().iter().all(|it| it.kind == A));
}
