//! `hetzner` against a server that follows the specification of Hetzner's API.

use crate::support;
use crate::support::http_server::{HttpServer, Reply, Request, ok, status};
use crate::support::{fixture, line, nodes, start};
use serde_json::{Value, json};
use trunkline_discovery::Report;

const TOKEN: &str = "sesame-0123456789";

/// The project with the servers of the fixture and `more` of them on further pages.
fn project(request: &Request, more: usize) -> Reply {
    assert_eq!(request.method, "GET");
    assert_eq!(request.header("accept"), Some("application/json"));
    if request.header("authorization") != Some(&format!("Bearer {TOKEN}")) {
        return fault(401, "unauthorized", "unable to authenticate");
    }
    if request.path() == "/v1/networks" {
        let known = request.query("name").as_deref() == Some("backend");
        let networks = if known {
            json!([{"id": 4711, "name": "backend"}])
        } else {
            json!([])
        };
        return ok(
            json!({"networks": networks, "meta": {"pagination": {"next_page": null}}}).to_string(),
        );
    }
    assert_eq!(request.path(), "/v1/servers");
    if request.query("label_selector").as_deref() != Some("role in (web,api)") {
        return fault(
            400,
            "invalid_input",
            "invalid input in field 'label_selector'",
        );
    }
    assert_eq!(request.query("per_page").as_deref(), Some("50"));
    let page: usize = request.query("page").unwrap().parse().unwrap();
    let mut answer: Value = serde_json::from_str(&fixture("hetzner/servers.json")).unwrap();
    if page > 1 {
        let servers = (0..50).map(|n| {
            let mut server = answer["servers"][1].clone();
            server["id"] = json!(page * 1000 + n);
            server["private_net"][1]["ip"] = json!(format!("10.0.{page}.{n}"));
            server
        });
        let servers: Vec<Value> = servers.collect();
        answer["servers"] = json!(servers);
    }
    let next = (page <= more).then_some(page + 1);
    answer["meta"]["pagination"]["next_page"] = json!(next);
    ok(answer.to_string())
}

fn fault(code: u16, name: &str, message: &str) -> Reply {
    status(
        code,
        &json!({"error": {"code": name, "message": message, "details": {}}}).to_string(),
    )
}

async fn look(options: &str, script: impl Fn(&Request) -> Reply + Send + Sync + 'static) -> Report {
    let server = HttpServer::start(script).await;
    let options = format!(
        "strategy = 'hetzner'\napi_url = '{}/v1'\n{options}",
        server.url()
    );
    start(&options, Some("app@10.0.0.2")).next().await
}

const WEB: &str = "label_selector = 'role in (web,api)'\ntoken = 'sesame-0123456789'\n";

#[tokio::test]
async fn running_servers_have_the_address_in_the_wanted_network() {
    let report = look(WEB, |request| project(request, 0)).await;
    assert_eq!(nodes(&report), ["app@203.0.113.10"]);
    let answer = report.answer.unwrap();
    assert_eq!(
        answer.notes,
        ["server web-2 (43) has no public IPv4 address and is skipped"]
    );
    assert_eq!(answer.peers[0].labels["labels.role"], "web");

    let report = look(&format!("{WEB}ipv6 = true\n"), |request| {
        project(request, 0)
    })
    .await;
    assert_eq!(nodes(&report), ["app@2001:db8:1::1"]);

    let private = format!("{WEB}private_network_name = 'backend'\napp_prefix = 'shop'\n");
    let report = look(&private, |request| project(request, 0)).await;
    assert_eq!(nodes(&report), ["shop@10.0.0.2", "shop@10.0.0.3"]);
}

#[tokio::test]
async fn nulls_in_unused_fields_fail_no_listing() {
    let mut page: Value = serde_json::from_str(&fixture("hetzner/servers.json")).unwrap();
    page["servers"][0]["labels"]["owner"] = Value::Null;
    page["servers"][0]["private_net"][0]["ip"] = Value::Null;
    page["servers"][2] = json!({"id": 44, "status": "off", "private_net": null});
    let report = look(WEB, move |_| ok(page.to_string())).await;
    assert_eq!(nodes(&report), ["app@203.0.113.10"]);
}

#[tokio::test]
async fn all_pages_are_read_or_none_counts() {
    let private = format!("{WEB}private_network_name = 'backend'\n");
    let report = look(&private, |request| project(request, 2)).await;
    assert_eq!(nodes(&report).len(), 102);
    let report = look(&private, |request| {
        match request.target.ends_with("page=3") {
            true => fault(503, "unavailable", "later"),
            false => project(request, 2),
        }
    })
    .await;
    assert!(
        line(&report).contains("has a server error (503: later)"),
        "{}",
        line(&report)
    );
    let circle = |request: &Request| {
        let Reply::Say(code, headers, body) = project(request, 5) else {
            panic!()
        };
        Reply::Say(
            code,
            headers,
            body.replace("\"next_page\":3", "\"next_page\":1"),
        )
    };
    let report = look(&private, circle).await;
    assert!(
        line(&report).contains("the list has no end"),
        "{}",
        line(&report)
    );
}

#[tokio::test]
async fn refusals_name_the_setting() {
    for (options, said) in [
        (
            "label_selector = 'role in (web,api)'\nhcloud_api_access_token = 'other'\n",
            "does not accept the token (401: unable to authenticate) · make a token in the Hetzner Console",
        ),
        (
            "label_selector = 'role in web'\ntoken = 'sesame-0123456789'\n",
            "does not accept the request (400: invalid input in field 'label_selector') · correct label_selector",
        ),
        (
            &format!("{WEB}private_network_name = 'back'\n"),
            "has no network \"back\" · correct private_network_name",
        ),
    ] {
        let report = look(options, |request| project(request, 0)).await;
        assert!(line(&report).contains(said), "{}", line(&report));
    }
}

#[tokio::test]
async fn a_used_up_quota_is_waited_for() {
    let headers = vec![
        ("ratelimit-limit", "3600".to_owned()),
        ("ratelimit-remaining", "0".to_owned()),
        ("ratelimit-reset", "99999999999".to_owned()),
    ];
    let body = r#"{"error":{"code":"rate_limit_exceeded","message":"limit of 3600 requests per hour reached"}}"#;
    let report = look(WEB, move |_| Reply::Say(429, headers.clone(), body.into())).await;
    let error = report.answer.unwrap_err();
    assert!(
        error.to_string().contains("request quota is used up"),
        "{error}"
    );
    assert_eq!(error.retry_after().map(|wait| wait.as_secs()), Some(60));
    assert!(!error.is_lasting());
}

#[test]
fn mistakes_are_found_before_anything_is_sent() {
    for (more, said) in [
        (
            "hcloud_api_access_token = 't'\n",
            "hcloud_api_access_token and token are both set",
        ),
        (
            "ipv6 = true\nprivate_network_name = 'backend'\n",
            "private networks have no IPv6 addresses",
        ),
        (
            "api_url = 'http://api.example'\n",
            "api_url = \"http://api.example\" is not allowed",
        ),
        ("show_debug = false\n", "show_debug is not supported"),
    ] {
        let error = support::build(&format!("strategy = 'hetzner'\n{WEB}{more}")).unwrap_err();
        assert!(error.to_string().contains(said), "{error}");
    }
}
