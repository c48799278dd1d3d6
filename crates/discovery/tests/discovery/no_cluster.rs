//! The errors that say that there is no cluster, as the sources report them.

use std::fs;

use tokio::sync::watch;
use trunkline_discovery::DiscoverError::{Dns, File, NotReady};
use trunkline_discovery::config::BuildCx;
use trunkline_reconcile::evidence::Unknown;

use crate::support;
use crate::support::dns_server::{Answer, DnsServer};
use crate::support::kubernetes::pod_with_search_list;

const NXDOMAIN: Answer = Answer::Code(3);
const REFUSED: Answer = Answer::Code(5);

async fn says_no_cluster(strategy: &str, options: &str, cx: &BuildCx) -> bool {
    support::ignore_stalls();
    let options = format!("strategy = '{strategy}'\n{options}");
    let me = Some("app@10.0.0.1");
    let mut driven = support::run(&options, me, cx, |source, reports, me| {
        source.start_for_driver(reports, me, watch::channel(true).1, None)
    });
    let error = driven.next().await.answer.unwrap_err();

    // Other programs get the released variants, with the same words.
    let mut running = support::start_with(&options, me, cx);
    let released = running.next().await.answer.unwrap_err();
    assert!(
        matches!(released, Dns { .. } | File { .. } | NotReady { .. }),
        "{released:?}"
    );
    assert_eq!(Unknown::from(&error), Unknown::from(released));
    error.says_no_cluster(strategy)
}

#[tokio::test]
async fn name_is_missing_only_if_each_server_says_so() {
    let missing = DnsServer::serve(|_| NXDOMAIN).await;
    let refusing = DnsServer::serve(|_| REFUSED).await;
    let (pod, _root) = pod_with_search_list("shop.svc.k8s.example");
    for (servers, expected) in [
        (vec![&missing], true),
        (vec![&refusing], false),
        (vec![&refusing, &missing], false),
    ] {
        let servers = Vec::from_iter(servers.iter().map(|it| it.address.to_string()));
        for (strategy, key, cx) in [
            ("dns", "query", &support::cx()),
            ("dns", "query", &pod),
            ("kubernetes_dns", "service", &pod),
        ] {
            let options = format!("{key} = 'web.shop.svc.k8s.example'\nnameservers = {servers:?}");
            let said = says_no_cluster(strategy, &options, cx).await;
            assert_eq!(said, expected, "{options}");
        }
    }
}

#[tokio::test]
async fn missing_or_empty_list_is_no_cluster_and_an_unreadable_one_is_a_failure() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("hosts");
    let (options, cx) = (format!("path = {path:?}"), support::cx());
    assert!(says_no_cluster("erlang_hosts", "", &cx).await);
    assert!(says_no_cluster("erlang_hosts", &options, &cx).await);
    assert!(says_no_cluster("file", &options, &cx).await);

    fs::write(&path, "% no host").unwrap();
    assert!(says_no_cluster("erlang_hosts", &options, &cx).await);

    fs::write(&path, b"\xff").unwrap();
    assert!(!says_no_cluster("erlang_hosts", &options, &cx).await);
    assert!(!says_no_cluster("file", &options, &cx).await);
}
