//! `trunkline-discovery`

mod config;
mod dns;
mod http;
mod own_node;
mod platform;
mod reexports;
mod source;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use trunkline_discovery::config::BuildCx;
use trunkline_discovery::port_mapper::{Learner, MapperFailure, PortMapper, Registered};
use trunkline_discovery::strategies::build;
use trunkline_discovery::{
    BuiltSource, DiscoverError, Env, Poll, PollCx, Polling, Source, SourceCx,
};
use trunkline_proto::NodeName;
use trunkline_reconcile::evidence::{Answer, Kind, Peer};

/// A strategy of the program's own: it lists the node that asks.
#[derive(Debug)]
struct Asked;

impl Poll for Asked {
    fn poll<'a>(&'a self, cx: &'a PollCx) -> BoxFuture<'a, Result<Answer, DiscoverError>> {
        let peers = cx.me().cloned().map(Peer::named).into_iter().collect();
        Box::pin(async {
            Ok(Answer {
                peers,
                ..Default::default()
            })
        })
    }
}

/// A source of the program's own: it reports an empty answer once.
#[derive(Debug)]
struct Once;

impl Source for Once {
    fn kind(&self) -> Kind {
        Kind::Authoritative
    }
    fn run(self: Box<Self>, cx: SourceCx) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            cx.report(Ok(Answer::default())).await;
            cx.cancelled().await;
        })
    }
}

/// A port mapper that knows the same two nodes on every host.
#[derive(Debug)]
struct TwoNodes;

impl PortMapper for TwoNodes {
    fn names(
        &self,
        _: IpAddr,
        port: u16,
    ) -> BoxFuture<'static, Result<Vec<Registered>, MapperFailure>> {
        let registered = ["app", "rel"].map(|alive| Registered {
            alive: alive.into(),
            port,
        });
        Box::pin(async move { Ok(registered.into()) })
    }
    fn is_hidden(
        &self,
        _: &NodeName,
        _: &NodeName,
        _: IpAddr,
        _: u16,
    ) -> BoxFuture<'static, Option<bool>> {
        Box::pin(async { Some(false) })
    }
}

/// What the source says first.
async fn first_answer(source: BuiltSource) -> Answer {
    let (sender, mut reports) = mpsc::channel(8);
    let (_me, me) = watch::channel(Some("app@10.0.0.5".parse().unwrap()));
    let running = source.start(sender, me);
    let answer = reports.recv().await.unwrap().answer.unwrap();
    running.stop(Duration::from_secs(5)).await;
    answer
}

#[tokio::test]
async fn a_built_in_strategy_lists_its_hosts() {
    let options = "strategy = 'epmd'\nhosts = ['app@10.0.0.5', 'app@10.0.0.6']";
    let cx = BuildCx::new(Env::from_iter([("LANG", "C")]));
    let topology = build("fixed", &options.parse().unwrap(), &cx).unwrap();
    for source in topology.sources {
        assert_eq!(first_answer(source).await.peers.len(), 2);
    }
}

#[tokio::test]
async fn a_strategy_of_the_program_is_polled() {
    let polling = Polling::new(Asked, Kind::Sampling, Duration::from_secs(5));
    let answer = first_answer(BuiltSource::new("own/asked", polling)).await;
    assert_eq!(answer.peers[0].node.as_str(), "app@10.0.0.5");
    assert_eq!(
        first_answer(BuiltSource::new("own/once", Once)).await,
        Answer::default()
    );
}

#[tokio::test]
async fn a_port_mapper_of_the_program_is_asked() {
    let mut cx = BuildCx::new(Env::from_iter([("LANG", "C")]));
    cx.port_mapper = Some(Arc::new(TwoNodes));
    let learner = Learner::new(&cx, "topologies.web").unwrap();
    let host = Ipv4Addr::new(10, 0, 0, 6).into();
    let learned = learner
        .learn(&PollCx::new(None), &[host], |alive| alive == "app")
        .await;
    let names: Vec<_> = learned
        .peers
        .iter()
        .map(|peer| peer.node.as_str())
        .collect();
    assert_eq!(names, ["app@10.0.0.6"]);
}

/// What an agent without a configuration looks for.
#[test]
fn variables_choose_the_strategy_as_released() {
    use trunkline_discovery::platform::{Env, StrategyChoice, default_strategy};
    let all = [
        ("FLY_APP_NAME", "hello", StrategyChoice::Fly),
        (
            "DNS_CLUSTER_QUERY",
            "app.internal",
            StrategyChoice::Dns {
                query: "app.internal".into(),
            },
        ),
        (
            "KUBERNETES_SERVICE_HOST",
            "10.0.0.1",
            StrategyChoice::Kubernetes,
        ),
        ("DIGITALOCEAN_TOKEN", "t", StrategyChoice::DigitalOcean),
    ];
    let mut env = Env::from_iter([("ECS_CONTAINER_METADATA_URI_V4", "http://127.0.0.1/v4/x")]);
    for (name, value, choice) in all.into_iter().rev() {
        env.set(name, value);
        assert_eq!(default_strategy(&env).choice, choice, "{name}");
    }
    let nothing = Env::from_iter([("", "")]);
    assert_eq!(default_strategy(&nothing).choice, StrategyChoice::LocalEpmd);
}
