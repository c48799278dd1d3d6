//! Where `ec2` and `ecs` get their credentials, their region and their own tags.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

use crate::support::aws::{SECRET, TAGS, check, fault, first, instances, names, parameter};
use crate::support::http_server::{HttpServer, Reply, Request, ok, status};
use crate::support::{cx, fixture, line, start_with};
use serde_json::json;
use trunkline_discovery::config::BuildCx;
use trunkline_discovery::{Env, strategies};

/// The credentials of a container, which expire after this time.
fn credentials(id: &str, after: Duration) -> Reply {
    let expires = humantime::format_rfc3339_seconds(SystemTime::now() + after).to_string();
    ok(json!({
        "AccessKeyId": id,
        "SecretAccessKey": SECRET,
        "Token": "session",
        "Expiration": expires,
    })
    .to_string())
}

#[tokio::test]
async fn credentials_are_renewed_before_they_expire() {
    for (after, renewed) in [(60, true), (3_600, false)] {
        let server = HttpServer::start(move |request| match request.target.as_str() {
            "/credentials" => {
                assert_eq!(request.header("authorization"), Some("pod"));
                credentials("ASIAEXAMPLE", Duration::from_secs(after))
            }
            _ => {
                check(request);
                assert_eq!(request.header("x-amz-security-token"), Some("session"));
                ok(instances(&[], ""))
            }
        })
        .await;
        let url = format!("{}/credentials", server.url());
        let cx = BuildCx {
            env: Env::from_iter([
                ("AWS_EC2_METADATA_DISABLED", "true"),
                ("AWS_CONTAINER_CREDENTIALS_FULL_URI", url.as_str()),
                ("AWS_CONTAINER_AUTHORIZATION_TOKEN", "pod"),
                ("AWS_REGION", "eu-west-1"),
                ("AWS_ENDPOINT_URL_EC2", &server.url()),
            ]),
            ..cx()
        };
        let options = format!("{TAGS}polling_interval = 100\n");
        let mut running = start_with(&options, None, &cx);
        for _ in 0..3 {
            running.next().await.answer.unwrap();
        }
        let requests = server.requests();
        let asked = requests
            .iter()
            .filter(|it| it.target == "/credentials")
            .count();
        assert_eq!(asked > 1, renewed, "{asked}");
    }
}

#[tokio::test]
async fn refused_credentials_are_looked_for_again() {
    let asked = AtomicUsize::new(0);
    let server = HttpServer::start(move |request| match request.target.as_str() {
        "/credentials" => {
            let id = format!("ASIA{}", asked.fetch_add(1, Ordering::Relaxed));
            credentials(&id, Duration::from_secs(3_600))
        }
        _ if request.header("authorization").unwrap().contains("ASIA0") => {
            status(400, &fault("RequestExpired", "Request has expired."))
        }
        _ => ok(instances(&[("i-1", "10.0.0.1")], "")),
    })
    .await;
    let url = format!("{}/credentials", server.url());
    let options = format!(
        "{TAGS}region = 'eu-west-1'\nendpoint = '{}'\n",
        server.url()
    );
    let report = first(&options, &[("AWS_CONTAINER_CREDENTIALS_FULL_URI", &url)]).await;
    assert_eq!(names(report), ["app@10.0.0.1"]);
}

#[tokio::test]
async fn pod_takes_the_role_of_its_web_identity() {
    let server = HttpServer::start(|request| {
        if parameter(request, "Action").as_deref() != Some("AssumeRoleWithWebIdentity") {
            check(request);
            return ok(instances(&[("i-1", "10.0.0.1")], ""));
        }
        let parameter = |name| parameter(request, name).unwrap();
        assert_eq!(parameter("Version"), "2011-06-15");
        assert_eq!(parameter("WebIdentityToken"), "header.payload");
        assert_eq!(parameter("RoleArn"), "arn:aws:iam::123456789012:role/web");
        assert!(request.header("authorization").is_none());
        ok(fixture(match request.header("accept") {
            Some("application/json") => "aws/web_identity.json",
            _ => "aws/web_identity.xml",
        }))
    })
    .await;
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&token, "header.payload\n").unwrap();
    let vars = [
        (
            "AWS_WEB_IDENTITY_TOKEN_FILE",
            token.path().to_str().unwrap(),
        ),
        ("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/web"),
        ("AWS_DEFAULT_REGION", "eu-west-1"),
        ("AWS_ENDPOINT_URL", &server.url()),
    ];
    assert_eq!(names(first(TAGS, &vars).await), ["app@10.0.0.1"]);
}

/// The metadata service of an instance, version 2.
fn metadata(request: &Request) -> Option<Reply> {
    let path = request.target.strip_prefix("/latest/")?;
    assert_eq!(request.header("accept"), Some("*/*"));
    if path == "api/token" {
        assert_eq!(request.method, "PUT");
        assert!(
            request
                .header("x-aws-ec2-metadata-token-ttl-seconds")
                .is_some()
        );
        return Some(ok("token"));
    }
    assert_eq!(request.header("x-aws-ec2-metadata-token"), Some("token"));
    Some(match path {
        "meta-data/placement/region" => ok("eu-west-1"),
        "meta-data/instance-id" => ok("i-1"),
        "meta-data/iam/security-credentials/" => ok("web"),
        "meta-data/iam/security-credentials/web" => {
            credentials("ASIAEXAMPLE", Duration::from_secs(3_600))
        }
        _ => status(404, ""),
    })
}

#[tokio::test]
async fn instance_finds_those_like_itself() {
    for (options, filter, value) in [
        ("ec2_tagname = 'cluster'", "tag:cluster", "shop & co"),
        ("", "tag:aws:autoscaling:groupName", "web"),
    ] {
        let server = HttpServer::start(|request| {
            metadata(request).unwrap_or_else(|| {
                check(request);
                ok(instances(&[("i-1", "10.0.0.1")], ""))
            })
        })
        .await;
        let vars = [
            ("AWS_EC2_METADATA_DISABLED", "false"),
            ("AWS_EC2_METADATA_SERVICE_ENDPOINT", &*server.url()),
            ("AWS_ENDPOINT_URL", &server.url()),
        ];
        let options = format!("strategy = 'ec2'\n{options}\n");
        assert_eq!(names(first(&options, &vars).await), ["app@10.0.0.1"]);
        let requests = server.requests();
        let calls: Vec<_> = requests.iter().filter(|it| it.target == "/").collect();
        let parameter = |n: usize, name| parameter(calls[n], name).unwrap();
        assert_eq!(parameter(0, "Filter.1.Name"), "instance-id");
        assert_eq!(parameter(1, "Filter.1.Name"), filter);
        assert_eq!(parameter(1, "Filter.1.Value.1"), value);
    }
}

/// The service throttles ("Query throttling" in the EC2 user guide). Here each path fails once.
#[tokio::test]
async fn busy_metadata_and_container_services_are_asked_again() {
    let look = async |busy: u16, in_container: bool| {
        let asked = Mutex::new(BTreeSet::new());
        let server = HttpServer::start(move |request| {
            let target = request.target.as_str();
            let is_first = asked.lock().unwrap().insert(target.to_owned());
            match target {
                "/" => ok(instances(&[("i-1", "10.0.0.1")], "")),
                _ if is_first => status(busy, ""),
                "/credentials" => credentials("ASIAEXAMPLE", Duration::from_secs(3_600)),
                "/v4/task" => {
                    let arn = "arn:aws:ecs:eu-west-1:123456789012:task/shop/own";
                    ok(json!({ "Cluster": "shop", "TaskARN": arn }).to_string())
                }
                _ => metadata(request).unwrap(),
            }
        })
        .await;
        let url = server.url();
        let (role, task) = (format!("{url}/credentials"), format!("{url}/v4"));
        let mut vars = vec![("AWS_ENDPOINT_URL", url.as_str())];
        vars.extend(match in_container {
            true => [
                ("AWS_CONTAINER_CREDENTIALS_FULL_URI", role.as_str()),
                ("ECS_CONTAINER_METADATA_URI_V4", task.as_str()),
            ],
            false => [
                ("AWS_EC2_METADATA_DISABLED", "false"),
                ("AWS_EC2_METADATA_SERVICE_ENDPOINT", url.as_str()),
            ],
        });
        assert_eq!(names(first(TAGS, &vars).await), ["app@10.0.0.1"], "{busy}");
    };
    tokio::join!(
        look(429, false),
        look(410, false),
        look(429, true),
        look(410, true)
    );
}

#[tokio::test]
async fn skipped_file_is_named_when_nothing_else_has_credentials() {
    let home = tempfile::tempdir().unwrap();
    // Root can't read a directory either.
    std::fs::create_dir_all(home.path().join(".aws/credentials")).unwrap();
    let home = home.path().to_str().unwrap();
    let skipped = format!("; skipped {home}/.aws/credentials: it is a directory");
    for more in [("AWS_REGION", "eu-west-1"), ("AWS_PROFILE", "web")] {
        let error = line(&first(TAGS, &[("HOME", home), more]).await);
        assert!(error.contains(&skipped), "{error}");
    }
}

#[test]
fn wrong_ca_bundle_is_named_unless_the_option_replaces_it() {
    let ca = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&ca, crate::support::tls::signed().ca).unwrap();
    let cx = BuildCx::new(Env::from_iter([("AWS_CA_BUNDLE", "/nonexistent.pem")]));
    let build = |options: &str| strategies::build("web", &options.parse().unwrap(), &cx);
    let error = build(TAGS).unwrap_err().to_string();
    assert!(error.contains("AWS_CA_BUNDLE: /nonexistent.pem"), "{error}");
    build(&format!("{TAGS}api_ca_file = '{}'", ca.path().display())).unwrap();
}

#[tokio::test]
async fn instance_without_a_token_gets_a_hint() {
    let hung = HttpServer::start(|_| Reply::Hang).await;
    let off = HttpServer::start(|_| status(403, "")).await;
    for (server, why) in [
        (hung, "set the instance's hop limit to 2"),
        (off, "answers 403"),
    ] {
        let vars = [
            ("AWS_EC2_METADATA_DISABLED", "false"),
            ("AWS_EC2_METADATA_SERVICE_ENDPOINT", &*server.url()),
            ("AWS_ENDPOINT_URL", &server.url()),
        ];
        let error = line(&first(TAGS, &vars).await);
        assert!(error.contains(why), "{error}");
        let asked = server.requests();
        assert!(asked.iter().all(|it| it.method == "PUT"), "no version 1");
    }
    let error = line(&first(TAGS, &[]).await);
    assert!(
        error.contains("AWS_EC2_METADATA_DISABLED is set"),
        "{error}"
    );
}
