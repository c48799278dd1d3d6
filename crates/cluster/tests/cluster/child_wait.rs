//! A child whose source has failed waits for a peer's dial.

use std::cell::RefCell;
use std::time::Duration;

use tokio::time::timeout;
use trunkline_cluster::{Change, MemberEvent};
use trunkline_discovery::config::Millis;
use trunkline_discovery::dns::{Said, Verdict};
use trunkline_discovery::error::DnsFailure;
use trunkline_discovery::health::CheckKind;
use trunkline_discovery::port_mapper::MapperFailure;
use trunkline_discovery::{DiscoverError, HealthCheck};
use trunkline_node::SystemResolver;

use crate::pretend::{Stage, name, topology};
use crate::wait::until;

const LIMIT: Duration = Duration::from_secs(60);

/// A node whose first round has ended with `error` from a source that has a health check.
async fn after_round(strategy: &'static str, error: DiscoverError) -> Stage {
    let stage = Stage::new();
    let (mut web, answers) = topology("web");
    web.strategy = strategy;
    web.health_check = Some(HealthCheck {
        kind: CheckKind::Tcp,
        port: 80.try_into().unwrap(),
        timeout: Millis::new(500),
        rise: 1.try_into().unwrap(),
        fall: 1.try_into().unwrap(),
    });
    let change = Change {
        set: vec![web],
        ..Change::default()
    };
    stage.cluster.change(change).await;
    stage.attach();
    tokio::time::sleep(Duration::from_secs(1)).await;
    answers.send(Err(error)).await.unwrap();
    let round = stage.cluster.first_round(4369, &SystemResolver);
    timeout(LIMIT, round).await.unwrap();
    stage
}

fn dns(said: Said) -> DiscoverError {
    let server = "127.0.0.1:53".parse().unwrap();
    DiscoverError::Dns {
        name: "web.test".into(),
        why: DnsFailure::Servers {
            verdicts: vec![Verdict { server, said }],
            tried: Vec::new(),
        },
    }
}

#[tokio::test(start_paused = true)]
async fn child_does_not_wait_when_its_source_says_that_there_is_no_cluster() {
    let epmd = |why| DiscoverError::PortMapper {
        host: "h".into(),
        why,
    };
    for (strategy, error, waits) in [
        ("dns", dns(Said::NoSuchName), false),
        ("fly", dns(Said::NoSuchName), false),
        ("erlang_hosts", dns(Said::NoSuchName), true),
        ("erlang_hosts", epmd(MapperFailure::Refused(4369)), true),
        ("dns", dns(Said::ServerFailure), true),
        // A container loses its name while it is down.
        ("postgres", dns(Said::NoSuchName), true),
    ] {
        let stage = after_round(strategy, error.clone()).await;
        let said = RefCell::new(Vec::new());
        let report = |waits| said.borrow_mut().push(waits);
        let wait = stage.cluster.answer_or_link(4369, &SystemResolver, report);
        let waited = timeout(LIMIT, wait).await.is_err();
        assert_eq!(waited, waits, "{strategy}: {error}");
        assert_eq!(said.take(), Vec::from_iter(waits.then_some(true)));
    }
}

#[tokio::test(start_paused = true)]
async fn dial_of_a_peer_is_reported_as_the_end_of_the_wait() {
    let stage = after_round("postgres", dns(Said::Timeout)).await;
    let said = RefCell::new(Vec::new());
    let report = |waits| said.borrow_mut().push(waits);
    let wait = stage.cluster.answer_or_link(4369, &SystemResolver, report);
    let dial = async {
        until(|| *said.borrow() == [true]).await;
        stage.tell(MemberEvent::LinkUp(name("a@h")));
    };
    tokio::join!(timeout(LIMIT, wait), dial).0.unwrap();
    assert_eq!(said.take(), [true, false]);
}
