//! A refusal at the start may pass: a new role is not valid yet, or a metadata service is busy.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use futures_util::future::join_all;
use trunkline_discovery::strategies::TABLE;

use super::stand_ins::{Mode, stand_in};
use crate::support::http_server::{HttpServer, ok, status};
use crate::support::{self, fixture};

/// A report must come within `support::DEADLINE`, which is less than a minute.
#[tokio::test]
async fn one_4xx_before_the_first_answer_does_not_cost_a_minute() {
    let refusing = HttpServer::start(|_| status(403, "{}")).await;
    let rows = TABLE.iter().map(async |row| {
        let (mut options, server) = stand_in(row.name, Mode::Broken).await?;
        // These stand-ins fail with a 500.
        if ["digitalocean", "http"].contains(&row.name) {
            let own = server.downcast_ref::<HttpServer>().unwrap();
            options = options.replace(&own.url(), &refusing.url());
        }
        let options = format!("strategy = '{}'\n{options}", row.name);
        let mut running = support::start(&options, Some("app@10.0.0.9"));
        if !running
            .next()
            .await
            .answer
            .expect_err(row.name)
            .is_lasting()
        {
            return None;
        }
        running.next().await.answer.expect_err(row.name);
        Some(row.name)
    });
    let refused = join_all(rows).await;
    for name in [
        "azure",
        "consul",
        "digitalocean",
        "ec2",
        "gce",
        "hetzner",
        "http",
        "nomad",
    ] {
        assert!(refused.contains(&Some(name)), "{name}: {refused:?}");
    }
}

/// The statuses are in "Errors and debugging" of Azure's Instance Metadata Service.
#[tokio::test]
async fn busy_metadata_service_is_asked_again_within_the_poll() {
    // `digitalocean` waits only one second for the id.
    support::ignore_stalls();
    let token = r#"{"access_token":"it","expires_in":3599}"#;
    for (options, said, list) in [
        (
            "strategy = 'azure'\nsubscription_id = 'sub'",
            token,
            "azure/interfaces.json",
        ),
        (
            "strategy = 'digitalocean'\ntoken = 'it'",
            "3164444",
            "digitalocean/droplets_tagged.json",
        ),
        (
            "strategy = 'gce'\nproject = 'shop'",
            token,
            "gce/instances.json",
        ),
    ] {
        for code in [410, 429] {
            let is_busy = AtomicBool::new(true);
            let metadata = HttpServer::start(move |_| match is_busy.swap(false, SeqCst) {
                true => status(code, ""),
                false => ok(said),
            })
            .await;
            let api = HttpServer::start(move |_| ok(fixture(list))).await;
            let (url, api_url) = (metadata.url(), api.url());
            let options = format!("{options}\nmetadata_url = '{url}'\napi_url = '{api_url}'");
            let report = support::first(&options, Some("app@10.0.0.9")).await;
            report.answer.expect(&options);
            assert_eq!(metadata.requests().len(), 2, "{code}: {options}");
        }
    }
}

#[tokio::test]
async fn one_500_at_the_start_of_an_agent_is_not_reported() {
    let fails = AtomicBool::new(true);
    let api = HttpServer::start(move |_| match fails.swap(false, SeqCst) {
        true => status(500, "{}"),
        false => ok(fixture("digitalocean/droplets_tagged.json")),
    })
    .await;
    let metadata = HttpServer::start(|_| ok("3164444")).await;
    let (url, api_url) = (metadata.url(), api.url());
    let options = format!(
        "strategy = 'digitalocean'\ntoken = 'it'\nmetadata_url = '{url}'\napi_url = '{api_url}'"
    );
    support::ignore_stalls();
    let mut running = support::start_announcing(&options, "app@10.0.0.9", &support::cx());
    running.next().await.answer.unwrap();
}
