//! The stand-ins for DigitalOcean's API and metadata service match the published specification.

use std::process::Command;
use std::slice;
use std::time::Duration;

use serde_json::Value;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::digitalocean::metadata::{Ipv6Form, Metadata};
use trunkline_interop::digitalocean::{Api, Droplet, Trouble, schema};
use trunkline_interop::netns::{API_HOST, Host, Lab};
use trunkline_interop::{wait, workspace};

/// How long an answer may take on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// How long a test waits to be sure that no answer comes.
const SILENCE: Duration = Duration::from_secs(2);

/// An account behind HTTPS, and a host to ask from.
struct World {
    api: Api,
    client: Host,
    lab: Lab,
}

impl World {
    fn new() -> Self {
        let lab = Lab::new().unwrap();
        let authority = Certificates::new("api").unwrap();
        authority.write_ca(&lab.dir().join("ca.pem")).unwrap();
        let api = Api::start(&lab.host(API_HOST).unwrap(), &authority).unwrap();
        let client = lab.host(1).unwrap();
        Self { api, client, lab }
    }

    fn curl(&self, path: &str, token: &str, limit: Duration) -> Command {
        let mut curl = self.client.command("curl");
        let limit = limit.as_secs().to_string();
        curl.args(["--silent", "--include", "--max-time", &limit, "--cacert"])
            .arg(self.lab.dir().join("ca.pem"))
            .args(["--header", &format!("Authorization: Bearer {token}")])
            .arg(format!("https://api.digitalocean.com{path}"));
        curl
    }

    /// Status, headers and body that curl sees.
    fn ask(&self, path: &str, token: &str) -> (u16, String, String) {
        self.ask_within(PATIENCE, path, token)
    }

    /// The status is 0 if no answer comes within `limit`.
    fn ask_within(&self, limit: Duration, path: &str, token: &str) -> (u16, String, String) {
        let mut curl = self.curl(path, token, limit);
        let text = trunkline_interop::process::run(&mut curl).unwrap_or_default();
        let (head, body) = text.split_once("\r\n\r\n").unwrap_or_default();
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok());
        (status.unwrap_or(0), head.to_lowercase(), body.to_owned())
    }

    fn list(&self, path: &str) -> Value {
        let (status, head, body) = self.ask(path, self.api.token());
        assert_eq!(status, 200, "{head}");
        let body = serde_json::from_str(&body).unwrap();
        assert_eq!(schema::violations(slice::from_ref(&body)), [""; 0]);
        body
    }
}

fn names(list: &Value) -> Vec<&str> {
    let droplets = list["droplets"].as_array().unwrap();
    droplets
        .iter()
        .map(|one| one["name"].as_str().unwrap())
        .collect()
}

#[test]
fn published_examples_match_the_schema() {
    for text in [
        include_str!("../../data/digitalocean/droplets_all.json"),
        include_str!("../../data/digitalocean/droplets_tagged.json"),
        r#"{"id": "unauthorized", "message": "Unable to authenticate you."}"#,
    ] {
        let body: Value = serde_json::from_str(text).unwrap();
        assert_eq!(schema::violations(slice::from_ref(&body)), [""; 0]);
    }
}

#[test]
fn schema_rejects_invalid_answers() {
    let text = include_str!("../../data/digitalocean/droplets_all.json");
    let good: Value = serde_json::from_str(text).unwrap();
    let broken: [fn(&mut Value); 6] = [
        |body| body["droplets"][0]["id"] = "3164444".into(),
        |body| body["droplets"][0]["status"] = "running".into(),
        |body| body["droplets"][0]["networks"]["v6"][0]["type"] = "private".into(),
        |body| body["droplets"][0]["networks"]["v4"][0]["ip_address"] = "10.0.0".into(),
        |body| body["meta"] = Value::Null,
        |body| body["droplets"][0]["hostname"] = "x".into(),
    ];
    for (n, break_it) in broken.iter().enumerate() {
        let mut body = good.clone();
        break_it(&mut body);
        assert!(
            !schema::violations(slice::from_ref(&body)).is_empty(),
            "case {n}"
        );
    }
}

#[test]
fn paging_filters_and_auth_match_the_api() {
    let world = World::new();
    let droplets = (1..=5).map(|n| {
        let tags = if n == 5 { ["db"] } else { ["web"] };
        Droplet::at(n, &format!("web-{n}.example.com"), [10, 20, 0, 1].into()).tagged(&tags)
    });
    world.api.set(droplets.collect());

    let first = world.list("/v2/droplets?per_page=2&tag_name=web");
    assert_eq!(names(&first), ["web-1.example.com", "web-2.example.com"]);
    assert_eq!(first["meta"]["total"], 4);
    let next = first["links"]["pages"]["next"].as_str().unwrap();
    let path = next.strip_prefix("https://api.digitalocean.com").unwrap();
    let second = world.list(path);
    assert_eq!(names(&second), ["web-3.example.com", "web-4.example.com"]);
    assert_eq!(second["links"]["pages"].get("next"), None);
    assert_eq!(names(&world.list("/v2/droplets")).len(), 5);
    let one = world.list("/v2/droplets?name=WEB-5.example.com");
    assert_eq!(names(&one), ["web-5.example.com"]);
    assert_eq!(names(&world.list("/v2/droplets?tag_name=none")).len(), 0);

    let token = world.api.token();
    assert_eq!(world.ask("/v2/droplets", "wrong").0, 401);
    assert_eq!(world.ask("/v2/droplets?per_page=201", token).0, 422);
    assert_eq!(world.ask("/v2/droplets?tag_name=a&name=b", token).0, 422);
    assert_eq!(world.ask("/v2/droplets?tagname=a", token).0, 422);
    assert_eq!(world.ask("/v2/dropletz", token).0, 404);
    let requests = world.api.requests();
    assert_eq!(requests.len(), 9);
    assert_eq!(requests[0].uri, "/v2/droplets?per_page=2&tag_name=web");
    assert_eq!(requests[5].status, Some(401));
    assert_eq!(requests[0].from, world.client.private());

    let listed = &one["droplets"][0];
    let by_id = format!("/v2/droplets/{}", listed["id"]);
    let body = || serde_json::from_str::<Value>(&world.ask(&by_id, token).2).unwrap();
    assert_eq!(body()["droplet"], *listed);
    assert_eq!(world.ask(&by_id, "wrong").0, 401);
    world.api.destroy(listed["id"].as_u64().unwrap());
    assert_eq!(world.ask(&by_id, token).0, 404);
    assert_eq!(body()["id"], "not_found");
    assert_eq!(world.api.violations(), [""; 0]);
}

#[test]
fn injected_faults_begin_and_end() {
    let world = World::new();
    let droplets = (1..=3).map(|n| Droplet::at(n, &format!("web-{n}"), [10, 20, 0, 1].into()));
    world.api.set(droplets.collect());
    let ask = |path| world.ask(path, world.api.token());

    world
        .api
        .fault(Trouble::RateLimited(Duration::from_secs(7)));
    let (status, head, _) = ask("/v2/droplets");
    assert_eq!(status, 429);
    assert!(head.contains("retry-after: 7"), "{head}");
    world.api.fault_on_page(2, Trouble::Status(500));
    assert_eq!(ask("/v2/droplets?per_page=2").0, 200);
    assert_eq!(ask("/v2/droplets?per_page=2&page=2").0, 500);
    world.api.fault(Trouble::InvalidJson);
    assert!(serde_json::from_str::<Value>(&ask("/v2/droplets").2).is_err());
    world.api.fault(Trouble::Empty);
    assert_eq!(names(&world.list("/v2/droplets")).len(), 0);
    world.api.fault(Trouble::Hang);
    let before = world.api.count();
    let curl = world.curl("/v2/droplets", world.api.token(), PATIENCE);
    let mut curl = world.client.start(curl, "curl.log").unwrap();
    wait::until("the request", PATIENCE, || {
        (world.api.count() > before).then_some(())
    });
    wait::stays("the silence", SILENCE, || match curl.ended() {
        Some(status) => Err(format!("curl ended with {status}: {}", curl.output())),
        None => Ok(()),
    });
    assert_eq!(world.api.requests().last().unwrap().status, None);
    world.api.heal();
    let (status, head, _) = ask("/v2/droplets");
    assert_eq!(status, 200);
    assert!(head.contains("ratelimit-limit: 5000"), "{head}");
    assert!(head.contains("ratelimit-remaining: 4993"), "{head}");
    world.api.use_quota(5_000);
    assert_eq!(ask("/v2/droplets").0, 429);
    world.api.reachable(false).unwrap();
    let (status, ..) = world.ask_within(SILENCE, "/v2/droplets", world.api.token());
    assert_eq!(status, 0);
}

#[test]
fn the_burst_limit_is_250_requests_a_minute() {
    let world = World::new();
    // curl makes one request for each number.
    let (_, heads, _) = world.ask("/v2/droplets?page=[1-250]", world.api.token());
    assert!(heads.starts_with("http/1.1 200"), "{heads}");
    let requests = world.api.requests();
    assert_eq!(requests.len(), 250);
    assert!(requests.iter().all(|request| request.status == Some(200)));
    let (status, head, _) = world.ask("/v2/droplets", world.api.token());
    assert_eq!(status, 429);
    assert!(head.contains("ratelimit-limit: 5000"), "{head}");
    assert!(head.contains("ratelimit-remaining: 0"), "{head}");
    let wait = head.split("retry-after: ").nth(1).unwrap();
    let wait: u64 = wait.lines().next().unwrap().parse().unwrap();
    assert!((1..=60).contains(&wait), "{head}");
    world.api.allow_bursts();
    assert_eq!(world.ask("/v2/droplets", world.api.token()).0, 200);
}

#[test]
fn each_host_has_its_own_metadata_service() {
    let lab = Lab::new().unwrap();
    let (a, b) = (lab.host(1).unwrap(), lab.host(26).unwrap());
    let (first, second) = (
        Droplet::of(&a, "web-1.example.com"),
        Droplet::of(&b, "web-26"),
    );
    let _a = Metadata::start(&a, &first, Ipv6Form::Canonical).unwrap();
    let _b = Metadata::start(&b, &second, Ipv6Form::LongUpper).unwrap();
    let read = |host: &Host, path: &str| {
        let url = format!("http://169.254.169.254/metadata/{path}");
        host.run("curl", &["--silent", "--fail", &url])
    };
    assert_eq!(read(&a, "v1/id").unwrap(), "3164001");
    assert_eq!(read(&a, "v1/hostname").unwrap(), "web-1.example.com");
    let private = "v1/interfaces/private/0/ipv4/address";
    assert_eq!(read(&b, private).unwrap(), "10.20.0.26");
    let public6 = "v1/interfaces/public/0/ipv6/address";
    assert_eq!(
        read(&b, public6).unwrap(),
        "2001:0DB8:0000:1010:0000:0000:018A:A01A"
    );
    assert_eq!(read(&a, public6).unwrap(), "2001:db8:0:1010::18a:a001");
    assert!(read(&a, "v1/interfaces/private/0/ipv6/address").is_err());
    let whole: Value = serde_json::from_str(&read(&b, "v1.json").unwrap()).unwrap();
    assert_eq!(whole["droplet_id"], 3_164_026);
}

#[test]
fn env_names_the_node_by_a_tag_of_the_metadata_service() {
    let lab = Lab::new().unwrap();
    let host = lab.host(1).unwrap();
    let droplet = Droplet::of(&host, "web-1").tagged(&["web", "role:api"]);
    let _metadata = Metadata::start(&host, &droplet, Ipv6Form::Canonical).unwrap();
    let read = |path: &str| {
        let url = format!("http://169.254.169.254/metadata/v1/{path}");
        let seen = "%{http_code} %{redirect_url}";
        host.run("curl", &["--silent", "--write-out", seen, &url])
            .unwrap()
    };
    assert_eq!(read("tags/").trim_end(), "web\nrole:api200");
    assert_eq!(read("tags"), "301 http://169.254.169.254/metadata/v1/tags/");

    let config = "[topologies.web]\nstrategy = 'digitalocean'\ntoken = 't'\ntag_name = 'web'\n\
                  node_basename = 'app-{tags.role}'\n";
    std::fs::write(host.dir().join("trunkline.toml"), config).unwrap();
    let trunkline = workspace::trunkline().to_str().unwrap();
    let env = host.run(trunkline, &["env", "--platform", "droplet"]);
    let env = env.unwrap();
    assert!(env.contains("RELEASE_NODE='app-api@10.20.0.1'"), "{env}");
}
