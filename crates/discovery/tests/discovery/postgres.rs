//! `postgres` with a silent connection, and behind a pooler.

use std::time::Duration;

use tokio::time::timeout;

use crate::support::postgres::{Postgres, PostgresServer};
use crate::support::{self, cx, line, nodes, start_announcing};

const ME: &str = "app@10.0.0.9";
const OTHER: &str = "app@10.0.0.1";

async fn start(kind: Postgres, more: &str) -> (PostgresServer, String) {
    let server = PostgresServer::start("My-App", kind).await;
    let url = format!("ecto://me@127.0.0.1:{}/shop?sslmode=disable", server.port);
    let options = format!("strategy = 'postgres'\nchannel_name = 'My-App'\nurl = '{url}'\n{more}");
    (server, options)
}

fn count(server: &PostgresServer, begin: &str) -> usize {
    let queries = server.queries.lock().unwrap();
    queries.iter().filter(|it| it.starts_with(begin)).count()
}

#[tokio::test]
async fn silent_connection_is_replaced_within_a_minute_and_is_no_answer() {
    support::fast_clock();
    for more in [
        "",
        "register = false",
        "heartbeat_interval = '1h'\nttl = '2h'",
    ] {
        let (server, options) = start(Postgres::Tells(vec![OTHER]), more).await;
        let mut running = start_announcing(&options, ME, &cx());
        let mut next = async || {
            let report = timeout(Duration::from_secs(60), running.reports.recv()).await;
            report.expect(more).unwrap().answer.expect(more)
        };
        next().await;
        server.stall();
        let answer = next().await;
        assert_eq!(count(&server, "LISTEN"), 2, "{more}");
        assert_eq!(answer.peers[0].node.as_str(), OTHER);
    }
}

#[tokio::test]
async fn look_behind_a_pooler_is_an_error_with_the_nodes_that_were_heard() {
    let (_server, options) = start(Postgres::Pooled(vec![OTHER]), "heartbeat_interval = 200").await;
    let report = support::first(&options, Some(ME)).await;
    assert!(line(&report).contains("PgBouncer"), "{report:?}");
    let error = report.answer.unwrap_err();
    assert_eq!(error.shown().unwrap().peers[0].node.as_str(), OTHER);
}

#[tokio::test]
async fn agent_that_does_not_register_never_tells_its_name() {
    let more = "heartbeat_interval = 200\nregister = false";
    let (server, options) = start(Postgres::Tells(vec![OTHER]), more).await;
    let mut running = start_announcing(&options, ME, &cx());
    assert_eq!(nodes(&running.next().await), [OTHER]);
    for handle in running.handles.drain(..) {
        handle.stop(support::DEADLINE).await;
    }
    let queries = server.queries.lock().unwrap();
    assert!(queries.iter().all(|it| !it.contains(ME)), "{queries:?}");
}

#[tokio::test]
async fn failed_login_names_the_options_that_override_the_url() {
    let server = PostgresServer::start("app", Postgres::Refuses).await;
    let port = server.port;
    for (place, expected) in [
        ("127.0.0.1:1", Some("; port takes")),
        ("localhost", Some("; hostname takes")),
        ("localhost:1", Some("; hostname and port take")),
        ("127.0.0.1", None),
    ] {
        let options = format!(
            "strategy = 'postgres'\nchannel_name = 'app'\nurl = 'ecto://{place}/shop?ssl=false'\nhostname = '127.0.0.1'\nport = {port}"
        );
        let report = support::first(&options, Some(ME)).await;
        let error = report.answer.unwrap_err().to_string();
        let end = expected.map_or_else(String::new, |it| format!("{it} precedence over url"));
        assert!(error.ends_with(&format!("\"postgres\"{end}")), "{error}");
    }
}
