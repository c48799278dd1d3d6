//! `azure` against a server that follows the specification of Azure Resource Manager, and the
//! documentation of its tokens.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use crate::support;
use crate::support::http_server::{HttpServer, Reply, Request, ok, status};
use crate::support::{fixture, line, nodes, start};
use serde_json::{Value, json};
use trunkline_discovery::Report;

/// An Azure whose tokens have numbers. The first one ends between two pages.
#[derive(Default)]
struct Azure {
    tokens: AtomicUsize,
    valid: AtomicUsize,
}

impl Azure {
    fn answer(&self, request: &Request) -> Reply {
        if let Some(path) = request.path().strip_prefix("/metadata/") {
            assert_eq!(request.header("metadata"), Some("true"));
            return match path {
                "instance/compute/subscriptionId" => ok("sub"),
                "instance/compute/resourceGroupName" => ok("shop"),
                "identity/oauth2/token" => {
                    assert_eq!(request.query("api-version").as_deref(), Some("2018-02-01"));
                    assert!(
                        request
                            .query("resource")
                            .unwrap()
                            .starts_with("http://127.0.0.1:")
                    );
                    // The metadata service writes the time as a text.
                    ok(self.token(&json!("3599")))
                }
                _ => status(404, ""),
            };
        }
        if request.path() == "/tenant/oauth2/v2.0/token" {
            assert_eq!(request.method, "POST");
            assert_eq!(
                request.field("grant_type").as_deref(),
                Some("client_credentials")
            );
            assert!(request.field("scope").unwrap().ends_with("/.default"));
            return match request.field("client_secret").as_deref() {
                Some("a+b/c=") => ok(self.token(&json!(3599))),
                _ => status(
                    401,
                    r#"{"error":"invalid_client","error_description":"AADSTS7000215: Invalid client secret provided.\r\nTrace ID: 1"}"#,
                ),
            };
        }
        assert_eq!(request.method, "GET");
        let token = request.header("authorization").unwrap();
        let number: usize = token
            .strip_prefix("Bearer token-")
            .unwrap()
            .parse()
            .unwrap();
        if number < self.valid.load(SeqCst) {
            return fault(
                401,
                "ExpiredAuthenticationToken",
                "The access token expiry time is in the past",
            );
        }
        let Some(path) = request.path().strip_prefix("/subscriptions/sub/") else {
            return fault(
                404,
                "SubscriptionNotFound",
                "The subscription 'other' could not be found.",
            );
        };
        let version = request.query("api-version").unwrap();
        let mut page: Value = serde_json::from_str(&fixture("azure/interfaces.json")).unwrap();
        match (path, version.as_str()) {
            ("providers/Microsoft.Network/networkInterfaces", "2024-05-01") => {
                if request.query("$skiptoken").is_none() {
                    self.valid.store(2, SeqCst);
                    let host = request.header("host").unwrap();
                    page["nextLink"] =
                        json!(format!("http://{host}{}&$skiptoken=2", request.target));
                    page["value"].as_array_mut().unwrap().pop();
                } else {
                    page["value"].as_array_mut().unwrap().drain(..2);
                }
                ok(page.to_string())
            }
            ("resourceGroups/shop/providers/Microsoft.Network/networkInterfaces", "2024-05-01") => {
                ok(page.to_string())
            }
            // The scale set `Flex` has flexible orchestration. Its own list of interfaces is a 404
            // (issue 27341 of Azure/azure-cli), and its machines refer to it
            // (`VirtualMachines_List`).
            ("resourceGroups/shop/providers/Microsoft.Compute/virtualMachines", "2024-07-01") => {
                let compute = "/subscriptions/sub/resourceGroups/shop/providers/Microsoft.Compute";
                let machine = |name: &str, set: &str| {
                    let set = json!({"id": format!("{compute}/virtualMachineScaleSets/{set}")});
                    let id = format!("{compute}/virtualMachines/{name}");
                    json!({"id": id, "properties": {"virtualMachineScaleSet": set}})
                };
                let all = [
                    machine("web-1", "Flex"),
                    machine("web-2", "Flex"),
                    machine("db-1", "db"),
                ];
                ok(json!({ "value": all }).to_string())
            }
            ("providers/Microsoft.Compute/virtualMachines", "2024-07-01") => {
                let id = "/subscriptions/sub/resourceGroups/shop/providers/Microsoft.Compute/virtualMachines/db-1";
                ok(json!({"value": [{"id": id, "name": "db-1", "tags": {"role": "db"}, "properties": {}}]}).to_string())
            }
            (
                "resourceGroups/shop/providers/Microsoft.Compute/virtualMachineScaleSets/web/networkInterfaces",
                "2018-10-01",
            ) => ok(page.to_string()),
            _ => fault(404, "ResourceNotFound", "The Resource was not found."),
        }
    }

    fn token(&self, expires_in: &Value) -> String {
        let number = self.tokens.fetch_add(1, SeqCst) + 1;
        json!({"access_token": format!("token-{number}"), "expires_in": expires_in, "token_type": "Bearer"}).to_string()
    }
}

fn fault(code: u16, name: &str, message: &str) -> Reply {
    status(
        code,
        &json!({"error": {"code": name, "message": message}}).to_string(),
    )
}

async fn look(options: &str, script: impl Fn(&Request) -> Reply + Send + Sync + 'static) -> Report {
    let server = HttpServer::start(script).await;
    let url = server.url();
    let options = format!(
        "strategy = 'azure'\napi_url = '{url}'\nlogin_url = '{url}'\nmetadata_url = '{url}/metadata'\n{options}"
    );
    start(&options, Some("app@10.1.0.4")).next().await
}

fn azure() -> impl Fn(&Request) -> Reply + Send + Sync + 'static {
    let azure = Azure::default();
    move |request| azure.answer(request)
}

const WEB: &str = "tag_name = 'role'\ntag_value = 'web'\n";
const APPLICATION: &str = "tenant_id = 'tenant'\nclient_id = 'app'\nsecret_access_key = 'a+b/c='\n";

#[tokio::test]
async fn tags_and_scale_sets_select_machines() {
    for (options, expected) in [
        (WEB.to_owned(), &["app@10.1.0.4"][..]),
        (format!("{WEB}{APPLICATION}"), &["app@10.1.0.4"]),
        (format!("{WEB}ipv6 = true\n"), &["app@fd00:1::4"]),
        (
            "tag_name = 'role'\ntag_value = 'db'\ntags_of = 'machines'\n".to_owned(),
            &["app@10.1.0.5"],
        ),
        ("tag_name = 'ROLE'\n".to_owned(), &["app@10.1.0.4"]),
        (
            "resource_group = 'shop'\n".to_owned(),
            &["app@10.1.0.4", "app@10.1.0.5"],
        ),
        (
            "vm_scale_set = 'web'\n".to_owned(),
            &["app@10.1.0.4", "app@10.1.0.5"],
        ),
    ] {
        let report = look(&options, azure()).await;
        assert_eq!(nodes(&report), expected, "{options}");
    }
}

#[tokio::test]
async fn nulls_in_unrelated_interfaces_fail_no_listing() {
    let mut page: Value = serde_json::from_str(&fixture("azure/interfaces.json")).unwrap();
    page["value"][1]["properties"]["ipConfigurations"] = json!([{}]);
    page["value"][2] = json!({"name": null, "tags": null, "properties": null});
    page["value"][3]["tags"] = json!({"owner": null});
    let azure = azure();
    let report = look(WEB, move |request| {
        match request.target.starts_with("/subscriptions/") {
            true => ok(page.to_string()),
            false => azure(request),
        }
    });
    assert_eq!(nodes(&report.await), ["app@10.1.0.4"]);
}

#[tokio::test]
async fn flexible_scale_set_is_listed_or_named_as_the_cause() {
    const FLEX: &str = "vm_scale_set = 'flex'\n";
    let report = look(FLEX, azure()).await;
    assert_eq!(nodes(&report), ["app@10.1.0.4"]);
    assert_eq!(
        report.answer.unwrap().notes,
        ["no network interface of web-2 is listed, so it is skipped"]
    );
    let azure = azure();
    let report = look(FLEX, move |request| {
        match request.path().ends_with("/virtualMachines") {
            true => fault(403, "AuthorizationFailed", "no"),
            false => azure(request),
        }
    });
    let line = line(&report.await);
    assert!(
        line.contains("for a scale set in Flexible mode give the account"),
        "{line}"
    );
}

#[tokio::test]
async fn a_token_of_a_managed_identity_may_take_seconds() {
    let azure = azure();
    let report = look(WEB, move |request| match azure(request) {
        Reply::Say(200, _, body) if request.path().ends_with("/oauth2/token") => Reply::Late(body),
        reply => reply,
    });
    assert_eq!(nodes(&report.await), ["app@10.1.0.4"]);
}

#[tokio::test]
async fn refusals_name_the_missing_permission_or_setting() {
    let wrong = APPLICATION.replace("a+b", "x");
    for (options, said) in [
        (
            format!("{WEB}{wrong}"),
            "gives no token (401: AADSTS7000215: Invalid client secret provided.) · check tenant_id",
        ),
        (
            format!("{WEB}subscription_id = 'other'\n"),
            "correct subscription_id",
        ),
        (
            "resource_group = 'shop'\nvm_scale_set = 'api'\n".to_owned(),
            "correct subscription_id, resource_group and vm_scale_set",
        ),
    ] {
        let report = look(&options, azure()).await;
        assert!(line(&report).contains(said), "{}", line(&report));
    }
    let azure = azure();
    let report = look(WEB, move |request| {
        match request.target.starts_with("/subscriptions/") {
            true => fault(
                403,
                "AuthorizationFailed",
                "The client does not have authorization",
            ),
            false => azure(request),
        }
    })
    .await;
    assert!(
        line(&report).contains("give the account the role Reader"),
        "{}",
        line(&report)
    );
    let report = look(&format!("{WEB}subscription_id = 'sub'\n"), |_| {
        status(400, "{}")
    })
    .await;
    assert!(
        line(&report).contains("give this machine a managed identity"),
        "{}",
        line(&report)
    );
}

#[tokio::test]
async fn throttling_is_obeyed_and_pages_elsewhere_are_not_followed() {
    for (headers, body, said) in [
        (
            vec![("retry-after", "17".to_owned())],
            json!({}),
            "request quota is used up",
        ),
        (
            Vec::new(),
            json!({"value": [], "nextLink": "https://evil.example/next"}),
            "which is another origin",
        ),
    ] {
        let azure = azure();
        let code = if headers.is_empty() { 200 } else { 429 };
        let report = look(WEB, move |request| {
            match request.target.starts_with("/subscriptions/") {
                true => Reply::Say(code, headers.clone(), body.to_string()),
                false => azure(request),
            }
        })
        .await;
        assert!(line(&report).contains(said), "{}", line(&report));
        let wait = report.answer.unwrap_err().retry_after();
        assert_eq!(wait.map(|wait| wait.as_secs()), (code == 429).then_some(17));
    }
}

#[test]
fn mistakes_are_found_before_anything_is_sent() {
    for (options, said) in [
        (
            "tag_name = 'role'\nvm_scale_set = 'web'\n",
            "tag_name and vm_scale_set are both set",
        ),
        (
            "tag_name = 'role'\ntag_value = 'web'\nsecret_access_key = 's'\n",
            "tenant_id is missing",
        ),
        ("federated_token_file = '/token'\n", "tenant_id is missing"),
        (
            "federated_token_file = '/token'\nsecret_access_key = 's'\n",
            "secret_access_key and federated_token_file are both set",
        ),
        (
            "tag_name = 'role'\ntag_value = 'web'\nclient_id = 'a&b'\n",
            "client_id = \"a&b\" is not allowed",
        ),
    ] {
        let error = support::build(&format!("strategy = 'azure'\n{options}")).unwrap_err();
        assert!(error.to_string().contains(said), "{error}");
    }
}

#[tokio::test]
async fn login_of_app_service_is_named_as_not_supported_if_the_machine_has_no_identity() {
    let mut cx = support::cx();
    cx.env
        .set("IDENTITY_ENDPOINT", "http://127.0.0.1:1/msi/token");
    cx.env.set("IDENTITY_HEADER", "hush");
    let first = async |server: &HttpServer, more: &str| {
        let url = server.url();
        let options =
            format!("strategy = 'azure'\napi_url = '{url}'\nmetadata_url = '{url}'\n{more}");
        support::start_with(&options, Some("app@10.0.0.9"), &cx)
            .next()
            .await
    };
    let without = HttpServer::start(|_| status(404, "")).await;
    for more in ["", "subscription_id = 'sub'"] {
        let said = line(&first(&without, more).await);
        assert!(
            said.contains("$IDENTITY_ENDPOINT is not supported"),
            "{said}"
        );
        assert!(
            said.contains("federated_token_file") && !said.contains("hush"),
            "{said}"
        );
    }
    let with =
        HttpServer::start(|_| ok(r#"{"access_token":"it","expires_in":3599,"value":[]}"#)).await;
    first(&with, "subscription_id = 'sub'")
        .await
        .answer
        .unwrap();
}
