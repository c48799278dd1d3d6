//! `gce` against a server that follows the reference of the Compute Engine API and of the metadata
//! service.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use crate::support;
use crate::support::dns_server::{Answer, DnsServer};
use crate::support::http_server::{HttpServer, Reply, Request, ok, status};
use crate::support::{fixture, line, nodes, start};
use serde_json::{Value, json};
use trunkline_discovery::config::BuildCx;
use trunkline_discovery::dns::Resolver;
use trunkline_discovery::{Report, strategies};

/// A Google whose tokens have numbers. Tokens before `valid` have ended.
#[derive(Default)]
struct Google {
    tokens: AtomicUsize,
    valid: AtomicUsize,
}

impl Google {
    fn answer(&self, request: &Request) -> Reply {
        if let Some(path) = request.path().strip_prefix("/computeMetadata/v1/") {
            assert_eq!(request.header("metadata-flavor"), Some("Google"));
            return match path {
                "project/project-id" => ok("shop"),
                "instance/service-accounts/default/token" => ok(self.token()),
                _ => status(404, ""),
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
            return fault(401, "authError", "Invalid Credentials");
        }
        let Some(path) = request.path().strip_prefix("/compute/v1/projects/shop/") else {
            return fault(
                404,
                "notFound",
                "The resource 'projects/other' was not found",
            );
        };
        if path == "zones" {
            let all = json!({"items": [{"name": "us-west1-b"}]});
            let known = request.query("filter").as_deref() == Some("name eq us-west1-.*");
            return ok(if known { all } else { json!({}) }.to_string());
        }
        assert_eq!(path, "aggregated/instances");
        assert_eq!(request.query("maxResults").as_deref(), Some("500"));
        assert_eq!(
            request.query("returnPartialSuccess").as_deref(),
            Some("true")
        );
        assert_eq!(
            request.query("filter").as_deref(),
            Some("(status != \"TERMINATED\") (labels.env = \"prod\")")
        );
        let mut page: Value = serde_json::from_str(&fixture("gce/instances.json")).unwrap();
        match request.query("pageToken").as_deref() {
            // The first page has the first zone.
            None => {
                page["items"]
                    .as_object_mut()
                    .unwrap()
                    .remove("zones/us-west1-b");
                page["nextPageToken"] = json!("CjA=");
                // The token ends between the pages.
                self.valid.store(2, SeqCst);
            }
            Some("CjA=") => {
                page["items"]
                    .as_object_mut()
                    .unwrap()
                    .remove("zones/us-central1-a");
            }
            other => panic!("{other:?}"),
        }
        ok(page.to_string())
    }

    fn token(&self) -> String {
        let number = self.tokens.fetch_add(1, SeqCst) + 1;
        json!({"access_token": format!("token-{number}"), "expires_in": 3599, "token_type": "Bearer"}).to_string()
    }
}

fn fault(code: u16, reason: &str, message: &str) -> Reply {
    let errors = json!([{"message": message, "domain": "global", "reason": reason}]);
    status(
        code,
        &json!({"error": {"code": code, "message": message, "errors": errors}}).to_string(),
    )
}

async fn look(
    options: &str,
    script: impl Fn(&Request) -> Reply + Send + Sync + 'static,
) -> (Report, HttpServer) {
    let server = HttpServer::start(script).await;
    let url = server.url();
    let options = format!(
        "strategy = 'gce'\napi_url = '{url}/compute/v1'\nmetadata_url = '{url}/computeMetadata/v1'\n\
         labels = {{ env = 'prod' }}\n{options}"
    );
    (start(&options, Some("app@10.128.0.2")).next().await, server)
}

fn google() -> impl Fn(&Request) -> Reply + Send + Sync + 'static {
    let google = Google::default();
    move |request| google.answer(request)
}

#[tokio::test]
async fn a_token_that_ends_between_pages_is_renewed() {
    let (report, server) = look("", google()).await;
    assert_eq!(nodes(&report), ["app@10.128.0.2", "app@10.138.0.2"]);
    let peers = report.answer.unwrap().peers;
    assert!(peers[0].is_self);
    assert_eq!(
        (&*peers[1].labels["zone"], &*peers[1].labels["labels.env"]),
        ("us-west1-b", "prod")
    );
    let asked = server.requests();
    let asked = |what: &str| asked.iter().filter(|it| it.target.contains(what)).count();
    assert_eq!((asked("/token"), asked("/aggregated/")), (2, 3));
}

#[tokio::test]
async fn tag_zone_and_kind_of_host_are_chosen() {
    for (options, expected) in [
        ("tag_value = 'web'\n", &["app@10.128.0.2"][..]),
        ("zone_pattern = 'us-west1-.*'\n", &["app@10.138.0.2"]),
        ("network = 'public'\n", &["app@203.0.113.20"]),
        ("ipv6 = true\nproject = 'shop'\n", &["app@fd20:0:0:1::"]),
        (
            "mode = 'dns'\nnode_basename = 'web'\n",
            &[
                "web@web-1.us-central1-a.c.shop.internal",
                "web@web-2.us-west1-b.c.shop.internal",
            ],
        ),
    ] {
        let (report, _server) = look(options, google()).await;
        assert_eq!(nodes(&report), expected, "{options}");
    }
}

#[tokio::test]
async fn nulls_in_unused_fields_fail_no_listing() {
    let mut page: Value = serde_json::from_str(&fixture("gce/instances.json")).unwrap();
    let instance = &mut page["items"]["zones/us-west1-b"]["instances"][0];
    instance["labels"]["owner"] = Value::Null;
    instance["tags"] = Value::Null;
    instance["networkInterfaces"][0]["accessConfigs"] = Value::Null;
    let google = google();
    let report = look("", move |request| {
        match request.target.contains("/aggregated/") {
            true => ok(page.to_string()),
            false => google(request),
        }
    });
    assert_eq!(nodes(&report.await.0), ["app@10.128.0.2", "app@10.138.0.2"]);
}

#[tokio::test]
async fn a_partial_answer_is_an_error_unless_the_missing_zone_is_not_wanted() {
    let partial = || {
        let google = google();
        move |request: &Request| match google(request) {
            Reply::Say(200, headers, body) if body.contains("compute#instance") => {
                let mut page: Value = serde_json::from_str(&body).unwrap();
                page["unreachables"] = json!(["zones/us-east1-b"]);
                Reply::Say(200, headers, page.to_string())
            }
            other => other,
        }
    };
    let (report, _server) = look("", partial()).await;
    assert!(
        line(&report).contains("cannot reach zones/us-east1-b, so its list is not complete"),
        "{}",
        line(&report)
    );
    let (report, _server) = look("zone_pattern = 'us-west1-.*'\n", partial()).await;
    assert_eq!(nodes(&report), ["app@10.138.0.2"]);
}

#[tokio::test]
async fn plain_body_that_may_quote_the_token_is_not_shown() {
    for (code, fix) in [(401, "check that the service account"), (408, "retrying")] {
        let google = google();
        let (report, _server) = look("", move |request| {
            match request.target.contains("/aggregated/") {
                true => status(code, request.header("authorization").unwrap()),
                false => google(request),
            }
        })
        .await;
        let line = line(&report);
        assert!(line.contains(fix) && !line.contains("token-"), "{line}");
    }
}

#[tokio::test]
async fn refusals_name_the_missing_permission() {
    for (code, reason, said) in [
        (401, "authError", "does not accept the token"),
        (
            403,
            "forbidden",
            "give the service account the role Compute Viewer",
        ),
        (
            403,
            "insufficientPermissions",
            "give this machine the access scope compute-ro",
        ),
        (403, "accessNotConfigured", "enable the Compute Engine API"),
        (404, "notFound", "correct project, which is \"shop\""),
    ] {
        let google = google();
        let (report, _server) = look("", move |request| {
            match request.target.contains("/aggregated/") {
                true => fault(code, reason, "Required 'compute.instances.list' permission"),
                false => google(request),
            }
        })
        .await;
        assert!(line(&report).contains(said), "{}", line(&report));
        assert!(report.answer.unwrap_err().is_lasting());
    }
    let google = google();
    let (report, _server) = look("", move |request| {
        match request.target.contains("/aggregated/") {
            true => fault(403, "rateLimitExceeded", "Quota exceeded"),
            false => google(request),
        }
    })
    .await;
    let error = report.answer.unwrap_err();
    assert!(
        !error.is_lasting() && error.retry_after().is_some(),
        "{error}"
    );

    let (report, _server) = look("project = 'shop'\n", |_| status(404, "")).await;
    assert!(
        line(&report).contains("this machine has no service account"),
        "{}",
        line(&report)
    );
}

#[tokio::test]
async fn learned_name_spells_an_ipv6_address_as_the_local_node_does() {
    support::hosts().list("fd20:0:0:1::", &["web"]);
    let server = HttpServer::start(google()).await;
    let url = server.url();
    let options = format!(
        "strategy = 'gce'\napi_url = '{url}/compute/v1'\nmetadata_url = '{url}/computeMetadata/v1'\n\
         labels = {{ env = 'prod' }}\nipv6 = true\nnode_basename = 'learn'\n"
    );
    for (me, peer) in [
        ("app@fd20:0:0:2::", "web@fd20:0:0:1::"),
        ("app@fd20:0:0:2:0:0:0:0", "web@fd20:0:0:1:0:0:0:0"),
    ] {
        let report = start(&options, Some(me)).next().await;
        assert_eq!(nodes(&report), [peer]);
        assert_eq!(report.answer.unwrap().peers[0].labels["name"], "web-1");
    }
}

/// libcluster_gce has a basename for each instance.
#[tokio::test]
async fn zonal_names_are_learned_from_epmd() {
    let dns = DnsServer::start(|name, is_ipv6| match (name, is_ipv6) {
        ("web-1.us-central1-a.c.shop.internal", false) => {
            Answer::Records(vec!["10.128.0.2".parse().unwrap()])
        }
        ("web-2.us-west1-b.c.shop.internal", false) => {
            Answer::Records(vec!["10.138.0.2".parse().unwrap()])
        }
        _ => Answer::Records(Vec::new()),
    })
    .await;
    support::hosts().list("10.128.0.2", &["web_1"]);
    support::hosts().list("10.138.0.2", &["web_2"]);
    let server = HttpServer::start(google()).await;
    let url = server.url();
    let options = format!(
        "strategy = 'gce'\napi_url = '{url}/compute/v1'\nmetadata_url = '{url}/computeMetadata/v1'\n\
         labels = {{ env = 'prod' }}\nmode = 'dns'\nnode_basename = 'learn'\n"
    );
    let cx = BuildCx {
        resolver: Some(Resolver::with_servers(vec![dns.address])),
        ..support::cx()
    };
    let me = "web_1@web-1.us-central1-a.c.shop.internal";
    let report = support::start_with(&options, Some(me), &cx).next().await;
    assert_eq!(
        nodes(&report),
        [me, "web_2@web-2.us-west1-b.c.shop.internal"]
    );
}

#[test]
fn options_that_find_too_many_or_no_nodes_are_warned_of() {
    let whole = "every instance of the project is taken for a node";
    let names =
        "ClusterGCE.Strategy.Labels has nodes like web_1@web-1.us-central1-a.c.shop.internal";
    let module = "strategy = 'ClusterGCE.Strategy.Labels'\nlabels = { env = 'prod' }\n";
    let learned = format!("{module}mode = 'dns'\nnode_basename = 'learn'\n");
    for (options, said) in [
        ("labels = {}\n", Some(whole)),
        ("labels = { env = 'prod' }\n", None),
        (module, Some(names)),
        (&learned, None),
    ] {
        let row = strategies::find("gce").unwrap();
        let found = (row.suspicious)("", &options.parse().unwrap(), None);
        let found: Vec<_> = found.iter().map(|it| it.what()).collect();
        assert_eq!(found.len(), said.iter().len(), "{options}: {found:?}");
        assert!(
            found
                .iter()
                .zip(said)
                .all(|(it, said)| it.starts_with(said)),
            "{found:?}"
        );
    }
}

#[test]
fn a_label_cannot_change_the_filter() {
    let error =
        support::build("strategy = 'gce'\nlabels = { env = 'a\") OR (name = \"b' }\n").unwrap_err();
    assert!(error.to_string().contains("labels = "), "{error}");
}

mod system {
    use std::process::Command;

    use base64::Engine as _;
    use base64::prelude::BASE64_URL_SAFE_NO_PAD;
    use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RsaKeyPair, UnparsedPublicKey};
    use rustls::pki_types::PrivatePkcs8KeyDer;
    use rustls::pki_types::pem::PemObject as _;

    use super::*;

    #[tokio::test]
    #[ignore = "needs openssl: cargo xtask test system"]
    async fn the_key_of_a_service_account_signs_a_request_for_a_token() {
        let made = Command::new("openssl")
            .args([
                "genpkey",
                "-algorithm",
                "RSA",
                "-pkeyopt",
                "rsa_keygen_bits:2048",
            ])
            .output()
            .expect("openssl is missing: apt-get install openssl");
        let pem = String::from_utf8(made.stdout).unwrap();
        let der = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).unwrap();
        let pair = RsaKeyPair::from_pkcs8(der.secret_pkcs8_der()).unwrap();
        let google = Google::default();
        let server = HttpServer::start(move |request| {
            if request.target != "/token" {
                return google.answer(request);
            }
            assert_eq!(request.method, "POST");
            let grant = request.field("grant_type");
            assert_eq!(
                grant.unwrap(),
                "urn:ietf:params:oauth:grant-type:jwt-bearer"
            );
            let assertion = request.field("assertion").unwrap();
            let (signed, signature) = assertion.rsplit_once('.').unwrap();
            let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).unwrap();
            let public = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, pair.public());
            public.verify(signed.as_bytes(), &signature).unwrap();
            let claims = BASE64_URL_SAFE_NO_PAD
                .decode(signed.split_once('.').unwrap().1)
                .unwrap();
            let claims: Value = serde_json::from_slice(&claims).unwrap();
            assert_eq!(claims["iss"], "trunkline@shop.iam.gserviceaccount.com");
            assert_eq!(
                claims["scope"],
                "https://www.googleapis.com/auth/compute.readonly"
            );
            assert_eq!(
                claims["exp"].as_u64().unwrap() - claims["iat"].as_u64().unwrap(),
                3600
            );
            ok(google.token())
        })
        .await;
        let url = server.url();
        let file = tempfile::NamedTempFile::new().unwrap();
        let key = json!({
            "type": "service_account", "project_id": "shop", "private_key": pem,
            "client_email": "trunkline@shop.iam.gserviceaccount.com", "token_uri": format!("{url}/token"),
        });
        std::fs::write(&file, key.to_string()).unwrap();
        let options = |path: &str| {
            format!(
                "strategy = 'gce'\napi_url = '{url}/compute/v1'\nmetadata_url = '{url}/none'\n\
             labels = {{ env = 'prod' }}\ncredentials_file = '{path}'\n"
            )
        };
        let report = start(
            &options(file.path().to_str().unwrap()),
            Some("app@10.128.0.2"),
        )
        .next()
        .await;
        assert_eq!(nodes(&report).len(), 2);
        std::fs::write(
            &file,
            r#"{"type": "authorized_user", "refresh_token": "hush"}"#,
        )
        .unwrap();
        let report = start(
            &options(file.path().to_str().unwrap()),
            Some("app@10.128.0.2"),
        )
        .next()
        .await;
        assert!(
            line(&report).contains("its type \"authorized_user\" is not supported"),
            "{}",
            line(&report)
        );
    }
}
