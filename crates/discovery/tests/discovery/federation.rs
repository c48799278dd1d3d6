//! Tokens of another identity provider in a file: Azure's workload identity, and Google's
//! `external_account`.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::NamedTempFile;
use trunkline_discovery::Report;

use crate::support::http_server::{HttpServer, Reply, Request, ok, status};
use crate::support::{self, fixture, line, nodes};

/// Both clouds. Their tokens end at once, so each poll needs a new one.
async fn cloud() -> HttpServer {
    HttpServer::start(|request| match request.path() {
        "/tenant/oauth2/v2.0/token" => entra(request),
        "/v1/token" => sts(request),
        "/identity/oauth2/token" => issue("machine"),
        path if path.ends_with(":generateAccessToken") => impersonate(request),
        path if path.starts_with("/subscriptions/") => ok(fixture("azure/interfaces.json")),
        path if path.starts_with("/projects/") => ok(fixture("gce/instances.json")),
        _ => status(404, ""),
    })
    .await
}

fn issue(to: &str) -> Reply {
    ok(json!({"access_token": format!("for-{to}"), "expires_in": 0}).to_string())
}

/// An answer of OAuth 2.0 (RFC 6749 section 5.2) that quotes a refused token.
fn exchange(token: &str) -> Reply {
    if token != "stale-token" {
        return issue(token);
    }
    let why = format!("{token} has expired\r\nTrace ID: 1");
    status(
        400,
        &json!({"error": "invalid_grant", "error_description": why}).to_string(),
    )
}

fn has_fields(request: &Request, fields: &[(&str, &str)]) {
    for (name, value) in fields {
        assert_eq!(request.field(name).as_deref(), Some(*value), "{name}");
    }
}

/// "Access token request with a federated credential" in the client credentials flow of the
/// Microsoft identity platform.
fn entra(request: &Request) -> Reply {
    has_fields(
        request,
        &[("grant_type", "client_credentials"), ("client_id", "app")],
    );
    if let Some(secret) = request.field("client_secret") {
        return issue(&secret);
    }
    let kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
    has_fields(request, &[("client_assertion_type", kind)]);
    exchange(&request.field("client_assertion").unwrap())
}

const AUDIENCE: &str =
    "//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/a/providers/b";
const JWT: &str = "urn:ietf:params:oauth:token-type:jwt";

/// "Expected Behavior" in <https://google.aip.dev/auth/4117>.
fn sts(request: &Request) -> Reply {
    let fields = [
        (
            "grant_type",
            "urn:ietf:params:oauth:grant-type:token-exchange",
        ),
        (
            "requested_token_type",
            "urn:ietf:params:oauth:token-type:access_token",
        ),
        ("scope", "https://www.googleapis.com/auth/cloud-platform"),
        ("audience", AUDIENCE),
        ("subject_token_type", JWT),
    ];
    has_fields(request, &fields);
    exchange(&request.field("subject_token").unwrap())
}

/// `google/internal/externalaccount/impersonate.go` in golang/oauth2.
fn impersonate(request: &Request) -> Reply {
    let scope = ["https://www.googleapis.com/auth/compute.readonly"];
    let body: Value = serde_json::from_str(&request.body).unwrap();
    assert_eq!(body, json!({"scope": scope, "lifetime": "3600s"}));
    match request.header("authorization") {
        Some("Bearer for-first") => {
            ok(r#"{"accessToken":"for-account","expireTime":"2026-01-01T00:00:00Z"}"#)
        }
        _ => status(
            403,
            r#"{"error":{"code":403,"message":"Permission denied"}}"#,
        ),
    }
}

fn file(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    file
}

fn start(server: &HttpServer, options: &str, vars: &[(&str, &str)]) -> support::Running {
    let mut cx = support::cx();
    for (name, value) in vars {
        cx.env.set(name, value);
    }
    let url = server.url();
    let options =
        format!("{options}\napi_url = '{url}'\nmetadata_url = '{url}'\npolling_interval = 100");
    support::start_with(&options, Some("app@10.0.0.9"), &cx)
}

/// With the variables that the webhook sets (`sdk/azidentity/workload_identity.go` in
/// Azure/azure-sdk-for-go).
fn azure(server: &HttpServer, token: &Path, options: &str) -> support::Running {
    let vars = [
        ("AZURE_FEDERATED_TOKEN_FILE", token.to_str().unwrap()),
        ("AZURE_TENANT_ID", "tenant"),
        ("AZURE_CLIENT_ID", "app"),
        ("AZURE_AUTHORITY_HOST", &format!("{}/", server.url())),
    ];
    let options = format!("strategy = 'azure'\nsubscription_id = 'sub'\n{options}");
    start(server, &options, &vars)
}

/// An external account, in which `changes` replace keys. The second part is its file.
fn google(server: &HttpServer, token: &Path, changes: &Value) -> (support::Running, NamedTempFile) {
    let mut account = json!({
        "type": "external_account",
        "audience": AUDIENCE,
        "subject_token_type": JWT,
        "token_url": format!("{}/v1/token", server.url()),
        "credential_source": {"file": token},
    });
    for (key, value) in changes.as_object().unwrap() {
        account[key] = value.clone();
    }
    let account = file(&format!("\u{feff}{account}"));
    let vars = [(
        "GOOGLE_APPLICATION_CREDENTIALS",
        account.path().to_str().unwrap(),
    )];
    (
        start(server, "strategy = 'gce'\nproject = 'shop'", &vars),
        account,
    )
}

/// The token with which the API was last asked.
fn bearer(server: &HttpServer) -> String {
    let requests = server.requests();
    let mut lists = requests.iter().rev().filter(|it| it.method == "GET");
    let header = lists.find_map(|it| it.header("authorization"));
    header.unwrap().replace("Bearer ", "")
}

fn assert_says(report: &Report, said: &str) {
    assert!(line(report).contains(said), "{}", line(report));
}

#[tokio::test]
async fn token_file_is_read_for_each_exchange() {
    for is_azure in [true, false] {
        let (server, token) = (cloud().await, file("\u{feff}first\r\n"));
        let (mut running, _account) = match is_azure {
            true => (azure(&server, token.path(), ""), file("")),
            false => google(&server, token.path(), &json!({})),
        };
        assert_eq!(nodes(&running.next().await).len(), 2);
        assert_eq!(bearer(&server), "for-first");
        fs::write(&token, "second").unwrap();
        let renewed = async {
            while bearer(&server) != "for-second" {
                running.next().await;
            }
        };
        tokio::time::timeout(support::DEADLINE, renewed)
            .await
            .unwrap();
    }
}

#[tokio::test]
async fn refused_or_missing_token_names_the_cause_and_not_the_token() {
    let (server, stale, empty) = (cloud().await, file("stale-token"), file("\n"));
    for (token, said) in [
        (
            stale.path(),
            "gives no token (400: (hidden) has expired) · check",
        ),
        (
            empty.path(),
            "it is empty · check that the identity provider",
        ),
        (Path::new("/nowhere/token"), "/nowhere/token: No such file"),
    ] {
        assert_says(&azure(&server, token, "").next().await, said);
        let (mut running, _account) = google(&server, token, &json!({}));
        assert_says(&running.next().await, said);
    }
}

#[tokio::test]
async fn options_take_precedence_over_the_variables_of_a_workload_identity() {
    let (token, other) = (file("first"), file("other"));
    let own_file = format!("federated_token_file = '{}'", other.path().display());
    for (options, expected) in [
        (own_file.as_str(), "for-other"),
        ("federated_token_file = ''", "for-machine"),
        (
            "secret_access_key = 'secret'\ntenant_id = 'tenant'\nclient_id = 'app'",
            "for-secret",
        ),
    ] {
        let server = cloud().await;
        let options = format!("{options}\nlogin_url = '{}'", server.url());
        let report = azure(&server, token.path(), &options).next().await;
        report.answer.expect(&options);
        assert_eq!(bearer(&server), expected);
    }
}

#[tokio::test]
async fn external_account_impersonates_a_service_account() {
    let (server, token) = (cloud().await, file(r#"{"id_token": "first"}"#));
    let path = "v1/projects/-/serviceAccounts/app@shop.iam.gserviceaccount.com:generateAccessToken";
    let format = json!({"type": "json", "subject_token_field_name": "id_token"});
    let changes = json!({
        "service_account_impersonation_url": format!("{}/{path}", server.url()),
        "credential_source": {"file": token.path(), "format": format},
    });
    let look = async || {
        let (mut running, _account) = google(&server, token.path(), &changes);
        running.next().await
    };
    assert_eq!(nodes(&look().await).len(), 2);
    assert_eq!(bearer(&server), "for-account");
    for (text, said) in [
        (
            r#"{"id_token": "other"}"#,
            "(403: Permission denied) · give the external identity the role",
        ),
        ("first", r#"it is not JSON with a token in "id_token""#),
    ] {
        fs::write(&token, text).unwrap();
        assert_says(&look().await, said);
    }
}

#[tokio::test]
async fn other_credentials_of_google_are_refused_by_name() {
    let (server, token) = (cloud().await, file("first"));
    let source = |source: Value| json!({ "credential_source": source });
    let url = server.url();
    for (changes, said) in [
        (
            source(json!({ "url": url })),
            "credential_source.url is not supported",
        ),
        (
            source(json!({"environment_id": "aws1", "url": url})),
            "credential_source.environment_id is not",
        ),
        (
            source(json!({"executable": {"command": "true"}})),
            "credential_source.executable is not",
        ),
        (
            source(json!({"certificate": {}})),
            "credential_source.certificate is not",
        ),
        (source(json!(7)), "it has no credential_source.file"),
        (
            source(json!({"file": token.path(), "format": {"type": "json"}})),
            "credential_source.format is neither",
        ),
        (json!({"audience": null}), "it has no audience"),
        (
            json!({"token_url": "sts"}),
            "its token_url is not an address",
        ),
        (
            json!({"type": "authorized_user"}),
            r#"its type "authorized_user" is not supported"#,
        ),
        (
            json!({"type": "service_account"}),
            "it is not a key of a service account",
        ),
    ] {
        let (mut running, _account) = google(&server, token.path(), &changes);
        assert_says(&running.next().await, said);
    }
    assert_eq!(server.requests().len(), 0);
}
