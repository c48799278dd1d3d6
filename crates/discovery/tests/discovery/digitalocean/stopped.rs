//! Which Droplets count as deleted or off. Droplet N has the address 10.0.0.N, and ours is 1.

use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};
use trunkline_discovery::sharing::Offer;
use trunkline_discovery::{Report, SourceHandle};
use trunkline_proto::NodeName;

use super::{answer, api, droplet, options, page};
use crate::support;
use crate::support::agents::{Site, until};
use crate::support::http_server::{HttpServer, ok, status};

const NOT_FOUND: &str = r#"{"id": "not_found", "message": "not found"}"#;
const RUNS: &str = r#"{"droplet": {"status": "active"}}"#;
const IS_OFF: &str = r#"{"droplet": {"status": "off"}}"#;
const NONE: [IpAddr; 0] = [];

/// The list, and the reply to a request for any single Droplet.
type Replies = (Vec<Value>, u16, &'static str);

struct Account {
    server: HttpServer,
    /// The next list makes these current, so that a poll never sees two states.
    next: Arc<Mutex<Replies>>,
    site: Site,
}

struct Agent {
    reports: mpsc::Receiver<Report>,
    source: SourceHandle,
    _me: watch::Sender<Option<NodeName>>,
}

impl Account {
    async fn start() -> Self {
        support::ignore_stalls();
        let first: Replies = (vec![web(1), web(2), web(3)], 500, "");
        let (next, current) = (Arc::new(Mutex::new(first.clone())), Mutex::new(first));
        let planned = Arc::clone(&next);
        let server = api(move |request| {
            let mut current = current.lock().unwrap();
            if request.path() != "/v2/droplets" {
                return status(current.1, current.2);
            }
            current.clone_from(&planned.lock().unwrap());
            ok(page(&current.0, None))
        });
        Self {
            server: server.await,
            next,
            site: Site::default(),
        }
    }

    /// An agent on Droplet `n` that has had its first answer.
    async fn agent(&self, n: u8, more: &str) -> Agent {
        let more = format!("tag_name = 'web'\npolling_interval = '100ms'\n{more}");
        let topology = support::build(&options(&self.server, &more)).unwrap();
        let source = topology.sources.into_iter().next().unwrap();
        let name = format!("web@10.0.0.{n}");
        let (report, reports) = mpsc::channel(1024);
        let (me, seen) = watch::channel(Some(name.parse().unwrap()));
        let mut agent = Agent {
            reports,
            source: source.start(
                report,
                seen,
                support::member(Some(self.site.as_seen_by(&name))),
            ),
            _me: me,
        };
        agent.stopped_at(3).await;
        agent
    }

    fn set(&self, list: &[Value], status: u16, body: &'static str) {
        *self.next.lock().unwrap() = (list.to_vec(), status, body);
    }

    fn requests_for(&self, id: u8) -> usize {
        let (all, target) = (self.server.requests(), format!("/v2/droplets/{id}"));
        all.iter().filter(|it| it.target == target).count()
    }
}

impl Agent {
    /// The stopped machines in the next answer with this many peers.
    async fn stopped_at(&mut self, peers: usize) -> Vec<IpAddr> {
        let look = async {
            loop {
                let found = answer(self.reports.recv().await.unwrap());
                if found.peers.len() == peers {
                    return Vec::from_iter(found.stopped);
                }
            }
        };
        tokio::time::timeout(support::DEADLINE, look).await.unwrap()
    }
}

fn address(n: u8) -> IpAddr {
    IpAddr::from([10, 0, 0, n])
}

fn web(n: u8) -> Value {
    let private = address(n).to_string();
    droplet(n.into(), "web", &[("private", &private)], &[])
}

fn with(mut droplet: Value, key: &str, value: Value) -> Value {
    droplet[key] = value;
    droplet
}

#[tokio::test]
async fn missing_droplet_is_stopped_only_if_the_api_says_404_or_off() {
    for (status, body, is_stopped) in [
        (404, NOT_FOUND, true),
        (200, IS_OFF, true),
        (200, RUNS, false),
        (200, "[]", false),
        (404, "<h1>Not Found</h1>", false),
        (404, r#"{"message": "no route"}"#, false),
        (500, NOT_FOUND, false),
    ] {
        let account = Account::start().await;
        let mut agent = account.agent(1, "").await;
        account.set(&[web(1), web(2)], status, body);
        let expected = Vec::from_iter(is_stopped.then_some(address(3)));
        assert_eq!(agent.stopped_at(2).await, expected, "{status} {body}");
    }
}

#[tokio::test]
async fn listed_droplet_that_is_off_is_stopped_without_a_request() {
    let account = Account::start().await;
    let mut agent = account.agent(1, "").await;
    let off = with(web(3), "status", json!("off"));
    account.set(&[web(1), web(2), off], 500, "");
    assert_eq!(agent.stopped_at(2).await, [address(3)]);
    assert_eq!(account.requests_for(3), 0);
}

#[tokio::test]
async fn deleted_droplet_is_asked_for_once_and_its_404_does_not_count_for_a_new_one() {
    let account = Account::start().await;
    let mut agent = account.agent(1, "").await;
    account.set(&[web(1), web(2)], 404, NOT_FOUND);
    for _ in 0..2 {
        assert_eq!(agent.stopped_at(2).await, [address(3)]);
    }
    account.set(&[web(1), web(2), with(web(3), "id", json!(9))], 500, "");
    assert_eq!(agent.stopped_at(3).await, NONE);
    account.set(&[web(1), web(2)], 200, RUNS);
    assert_eq!(agent.stopped_at(2).await, NONE);
    assert_eq!(account.requests_for(3), 1);
}

#[tokio::test]
async fn another_account_stops_no_droplet_also_after_the_right_token_is_back() {
    let account = Account::start().await;
    let mut agent = account.agent(1, "").await;
    account.set(&[web(7)], 404, NOT_FOUND);
    assert_eq!(agent.stopped_at(1).await, NONE);
    account.set(&[web(1), web(2)], 500, "");
    assert_eq!(agent.stopped_at(2).await, NONE);
}

#[tokio::test]
async fn droplet_in_another_region_says_nothing_about_its_address() {
    let account = Account::start().await;
    let far = with(web(4), "region", json!({"slug": "ams3"}));
    account.set(&[web(1), web(2), web(3), far], 500, "");
    let mut agent = account.agent(1, "region = 'nyc3'").await;
    account.set(&[web(1), web(2)], 404, NOT_FOUND);
    assert_eq!(agent.stopped_at(2).await, [address(3)]);
}

#[tokio::test]
async fn deletion_is_shared_as_an_entry_that_is_not_active() {
    let account = Account::start().await;
    let offers = || account.site.offers("web@10.0.0.1");
    let mut first = account.agent(1, "").await;
    until(|| matches!(offers()[..], [Offer::Answer(_)])).await;
    let mut second = account.agent(2, "").await;
    account.set(&[web(1), web(2)], 404, NOT_FOUND);
    assert_eq!(first.stopped_at(2).await, [address(3)]);
    assert_eq!(second.stopped_at(2).await, [address(3)]);
    let requests = second.source.meter().usage().requests;
    assert_eq!(requests, 1, "the metadata service's");

    // Released agents need these keys in each entry.
    let [Offer::Answer(shared)] = &offers()[..] else {
        panic!("no answer is offered");
    };
    let shared: Value = serde_json::from_slice(&shared.text).unwrap();
    let entry = json!({
        "id": 3, "name": "", "status": "deleted", "networks": {"v4": [], "v6": []},
        "region": {"slug": ""}, "tags": [], "vpc_uuid": null, "size_slug": null,
    });
    assert_eq!(shared[2], entry);
}
