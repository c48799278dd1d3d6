//! The requests to the API: pages, failures and the quota.

use std::time::Duration;

use serde_json::json;
use trunkline_discovery::DiscoverError;
use trunkline_discovery::config::BuildCx;

use super::{TOKEN, answer, api, droplet, look, look_with, nodes, options, page};
use crate::support;
use crate::support::http_server::{Reply, Request, ok, status};
use crate::support::{line, start};

#[tokio::test]
async fn the_request_is_what_the_api_documents() {
    let server = api(|_| ok(page(&[], None))).await;
    for (more, target) in [
        ("", "/v2/droplets?per_page=200"),
        (
            "tag_name = 'env:prod & more'\n",
            "/v2/droplets?per_page=200&tag_name=env%3Aprod+%26+more",
        ),
        ("name = 'web-1'\n", "/v2/droplets?per_page=200&name=web-1"),
        ("type = 'gpus'\n", "/v2/droplets?per_page=200&type=gpus"),
        (
            "type = 'droplets'\ntag_name = 'web'\n",
            "/v2/droplets?per_page=200&tag_name=web",
        ),
    ] {
        let before = server.requests().len();
        let found = answer(start(&options(&server, more), None).next().await);
        assert_eq!(found.peers, [], "an empty list is an answer");
        let requests = server.requests();
        let mut listings = requests[before..]
            .iter()
            .filter(|request| request.target.starts_with("/v2"));
        let listing = listings.next().unwrap();
        assert_eq!(listing.target, target);
        assert_eq!(
            listing.header("authorization"),
            Some(&*format!("Bearer {TOKEN}"))
        );
        let agent = listing.header("user-agent").unwrap();
        assert!(agent.starts_with("trunkline/0."), "{agent}");
    }
}

#[tokio::test]
async fn pages_are_followed_to_the_end() {
    let server = api(|request| {
        let port = request
            .header("host")
            .unwrap()
            .rsplit_once(':')
            .unwrap()
            .1
            .to_owned();
        let next = |page| {
            Some(format!(
                "http://127.0.0.1:{port}/v2/droplets?page={page}&per_page=200"
            ))
        };
        let one = |id: u64| droplet(id, "web", &[("private", &format!("10.0.0.{id}"))], &[]);
        match request.target.as_str() {
            "/v2/droplets?per_page=200" => ok(page(&[one(1), one(2)], next(2))),
            "/v2/droplets?page=2&per_page=200" => ok(page(&[one(2), one(3)], next(3))),
            "/v2/droplets?page=3&per_page=200" => ok(page(&[one(4)], None)),
            other => status(404, other),
        }
    })
    .await;
    let found = answer(
        start(&options(&server, "node_basename = 'w'\n"), None)
            .next()
            .await,
    );
    assert_eq!(
        nodes(&found),
        ["w@10.0.0.1", "w@10.0.0.2", "w@10.0.0.3", "w@10.0.0.4"]
    );
}

#[tokio::test]
async fn a_page_that_fails_fails_the_answer() {
    let broken = |request: &Request| match request.target.contains("page=2") {
        false => ok(page(&[], Some("?per_page=200&page=2".into()))),
        true => status(
            500,
            r#"{"id":"server_error","message":"Unexpected server-side error"}"#,
        ),
    };
    let report = look(broken, "").await;
    assert!(
        line(&report).contains("has a server error (500: Unexpected server-side error)"),
        "{}",
        line(&report)
    );

    let itself = look(|_| ok(page(&[], Some("?per_page=200".into()))), "").await;
    assert!(
        line(&itself).contains("its pages point in a circle"),
        "{}",
        line(&itself)
    );

    let away = look(
        |_| {
            ok(page(
                &[],
                Some("http://localhost:1/v2/droplets?page=2".into()),
            ))
        },
        "",
    )
    .await;
    assert!(
        matches!(away.answer, Err(DiscoverError::OtherOrigin { .. })),
        "{away:?}"
    );
}

#[tokio::test]
async fn each_status_has_its_own_message_and_cure() {
    let said = |id: &str, message: &str| json!({"id": id, "message": message}).to_string();
    for (reply, what, cure) in [
        (
            status(401, &said("unauthorized", "Unable to authenticate you")),
            "does not accept the token (401: Unable to authenticate you)",
            "make a token",
        ),
        (
            status(403, &said("forbidden", "You are not authorized")),
            "denies access (403: You are not authorized)",
            "scope droplet:read, with tag_name also tag:read, with vpc_uuid also vpc:read",
        ),
        (
            status(404, ""),
            "has no such resource (404)",
            "check api_url",
        ),
        (
            status(422, &said("unprocessable_entity", "bad tag")),
            "does not accept the request (422: bad tag)",
            "check tag_name",
        ),
        (
            status(500, "<html>"),
            "has a server error (500)",
            "status.digitalocean.com",
        ),
        (status(503, ""), "has a server error (503)", "retrying"),
        (
            Reply::Say(
                302,
                vec![("location", "https://login.example/".into())],
                String::new(),
            ),
            "redirects to https://login.example/ (302)",
            "set api_url",
        ),
        (
            status(418, ""),
            "gives an unexpected answer (418)",
            "check api_url",
        ),
        (
            ok("{\"droplets\": [{\"id\": 1}]}"),
            "cannot be read: missing field `name` at line 1",
            "proxy or portal",
        ),
        (
            ok("<html>Welcome</html>"),
            "cannot be read: expected value at line 1 column 1",
            "proxy or portal",
        ),
        (
            Reply::Close,
            "cannot be read: connection closed before message completed",
            "proxy",
        ),
        (Reply::Hang, "no answer from http://127.0.0.1:", "retrying"),
        (
            Reply::Endless,
            "is larger than 8388608 bytes",
            "proxy or portal",
        ),
    ] {
        let cx = match reply {
            Reply::Hang => support::hasty(support::cx()),
            _ => support::cx(),
        };
        let report = look_with(&cx, move |_| reply.clone(), "tag_name = 'web'\n").await;
        let line = line(&report);
        assert!(
            line.contains(what) && line.contains(cure),
            "{line}\nwanted: {what} … {cure}"
        );
        assert!(line.contains("http://127.0.0.1:"), "it says where: {line}");
    }
}

#[tokio::test]
async fn exhausted_quota_is_waited_for() {
    let limits = || {
        vec![
            ("retry-after", "37".into()),
            ("ratelimit-limit", "5000".into()),
            ("ratelimit-remaining", "0".into()),
            ("ratelimit-reset", "0".into()),
        ]
    };
    let body = r#"{"id":"too_many_requests","message":"API Rate limit exceeded."}"#;
    let server = api(move |_| Reply::Say(429, limits(), body.into())).await;
    let mut running = start(&options(&server, "polling_interval = '100ms'\n"), None);
    let report = running.next().await;
    let error = report.answer.as_ref().unwrap_err();
    assert_eq!(error.retry_after(), Some(Duration::from_secs(37)));
    let line = line(&report);
    assert!(line.contains("request quota is used up"), "{line}");
    assert!(
        line.contains("(429: API Rate limit exceeded.) · retrying when the API allows"),
        "{line}"
    );
    running.handles[0].poke();
    let early = tokio::time::timeout(Duration::from_millis(700), running.reports.recv()).await;
    assert!(
        early.is_err(),
        "asked again before it was allowed: {early:?}"
    );
}

#[tokio::test]
async fn a_quota_that_nears_its_end_slows_polling_down() {
    let limits = || {
        vec![
            ("ratelimit-limit", "5000".into()),
            ("ratelimit-remaining", "5".into()),
            ("ratelimit-reset", "4102444800".into()),
        ]
    };
    let body = page(&[], None);
    let server = api(move |_| Reply::Say(200, limits(), body.clone())).await;
    let mut running = start(&options(&server, "polling_interval = '100ms'\n"), None);
    assert!(running.next().await.answer.is_ok());
    let early = tokio::time::timeout(Duration::from_millis(700), running.reports.recv()).await;
    assert!(early.is_err(), "250 times slower than asked for: {early:?}");
}

#[tokio::test]
async fn a_list_without_an_end_is_given_up() {
    let one =
        json!({"id": 1, "name": "w", "status": "off", "networks": {}, "region": {"slug": "x"}});
    let many = vec![one; 25_000];
    let body = page(&many, Some("?page=NEXT".into()));
    let server = api(move |request| {
        let page = request.target.len();
        ok(body.replace("NEXT", &"9".repeat(page)))
    })
    .await;
    let patient = BuildCx {
        timeout: support::DEADLINE,
        ..support::cx()
    };
    let report = support::start_with(&options(&server, ""), None, &patient)
        .next()
        .await;
    let error = report.answer.expect_err("no list is that long");
    assert!(error.to_string().contains("the list has no end"), "{error}");
    let listings = server
        .requests()
        .into_iter()
        .filter(|r| r.target.starts_with("/v2"));
    assert!(listings.count() < 10);
}

#[tokio::test]
async fn requests_and_quota_are_counted() {
    let reset = std::time::SystemTime::now() + Duration::from_secs(600);
    let reset = reset.duration_since(std::time::UNIX_EPOCH).unwrap();
    let left = move |remaining: u64| {
        vec![
            ("ratelimit-limit", "5000".to_owned()),
            ("ratelimit-remaining", remaining.to_string()),
            ("ratelimit-reset", reset.as_secs().to_string()),
        ]
    };
    let server = api(move |request| {
        if request.target.contains("?page=2") {
            let mut burst = left(0);
            burst.push(("retry-after", "29".into()));
            Reply::Say(429, burst, String::new())
        } else {
            Reply::Say(200, left(4_321), page(&[], Some("?page=2".into())))
        }
    })
    .await;
    let mut running = start(&options(&server, ""), None);
    assert!(running.next().await.answer.is_err());
    let usage = running.handles[0].meter().usage();
    // One request for the Droplet's id, and two pages.
    assert_eq!(usage.requests, 3);
    let quota = usage.quota.expect("the API said it");
    assert_eq!((quota.limit, quota.remaining), (5_000, 4_321));
    assert!(quota.reset <= Duration::from_secs(600) && quota.reset > Duration::from_secs(500));
}

#[tokio::test]
async fn pages_in_a_circle_end_the_poll_with_an_error() {
    let server = api(|request| {
        let after = |page| (format!("?page={page}"), format!("?page={}", page % 3 + 1));
        let mut pages = (1..=3).map(after);
        let next = pages.find(|(page, _)| request.target.contains(page));
        ok(page(
            &[],
            Some(next.map_or_else(|| "?page=1".into(), |(_, next)| next)),
        ))
    })
    .await;
    let report = start(&options(&server, ""), None).next().await;
    let error = line(&report);
    assert!(error.contains("its pages point in a circle ·"), "{error}");
    let requests = server.requests().into_iter();
    let listings = requests.filter(|request| request.target.starts_with("/v2"));
    assert_eq!(listings.count(), 4);
}

#[tokio::test]
async fn long_texts_of_the_api_are_cut_in_notes_and_errors() {
    let endless = "x".repeat(1 << 20);
    let homeless = page(&[droplet(1, &endless, &[], &[])], None);
    let note = answer(look(move |_| ok(homeless.clone()), "").await).notes;
    assert_eq!(note.len(), 1);
    assert!(note[0].text.len() < 300, "{} bytes", note[0].text.len());
    assert!(
        note[0]
            .text
            .ends_with("… (1) has no private IPv4 address and is skipped")
    );

    let texts = [
        json!({"droplets": endless}).to_string(),
        page(&[], Some(format!("https://{endless}/"))),
    ];
    for body in texts {
        let error = line(&look(move |_| ok(body.clone()), "").await);
        assert!(error.len() < 600, "{} bytes", error.len());
    }
}

#[tokio::test]
async fn api_outage_is_reported() {
    let server = api(|_| ok("")).await;
    let options = options(&server, "");
    drop(server);
    let line = line(&support::first(&options, None).await);
    assert!(
        line.contains("cannot connect to http://127.0.0.1:") && line.contains("connection refused"),
        "{line}"
    );
}

#[tokio::test]
async fn token_in_an_api_message_is_hidden() {
    let message = json!({"message": format!("bad token {TOKEN}\nforged line")}).to_string();
    let report = look(move |_| status(401, &message), "").await;
    let text = format!("{} {report:?}", line(&report));
    assert!(!text.contains(TOKEN) && !text.contains('\n'), "{text}");
    assert!(text.contains("bad token (hidden) forged line"), "{text}");
}
