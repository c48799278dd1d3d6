//! The own node's name on clouds that a topology or a flag names.

use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use crate::support::http_server::{HttpServer, Reply, Request, ok, status};
use trunkline_discovery::Env;
use trunkline_discovery::dns::Family;
use trunkline_discovery::naming::Naming;
use trunkline_discovery::platform::{self, CloudHost, NameOptions, Network, Platform};
use trunkline_discovery::strategies::{Names, own_name};

/// The metadata services of the clouds, as they document them.
async fn server() -> HttpServer {
    HttpServer::start(service).await
}

fn service(request: &Request) -> Reply {
    assert_eq!(request.header("accept"), Some("*/*"));
    if let Some(path) = request.target.strip_prefix("/latest/") {
        return aws(request, path);
    }
    let flavor = request.header("metadata-flavor") == Some("Google");
    let metadata = request.header("metadata") == Some("true");
    let version = "?api-version=2021-02-01&format=text";
    let target = request.target.trim_start_matches('/');
    let azure = target.strip_prefix("instance/network/interface/0/");
    let azure = azure.and_then(|path| path.strip_suffix(version));
    let google = target.strip_prefix("instance/network-interfaces/0/");
    match (target, azure, google) {
        ("", ..) => ok(HETZNER),
        ("public-ipv4", ..) => ok("203.0.113.7"),
        ("private-networks", ..) => ok(NETWORKS),
        ("instance/name", ..) if flavor => ok("web-1"),
        ("instance/zone", ..) if flavor => ok("projects/123/zones/us-central1-a"),
        ("project/project-id", ..) if flavor => ok("example.com:shop"),
        (_, Some("ipv4/ipAddress/0/privateIpAddress"), _) if metadata => ok("10.1.0.4"),
        (_, Some("ipv4/ipAddress/0/publicIpAddress"), _) if metadata => ok(""),
        (.., Some("ip")) if flavor => ok("10.128.0.2"),
        (.., Some("access-configs/0/external-ip")) if flavor => ok("203.0.113.8"),
        (.., Some("ipv6s")) if flavor => ok("2600:1900:4000:318:0:0:0:0\n"),
        _ if azure.or(google).is_some() => status(403, ""),
        _ => status(404, ""),
    }
}

/// An instance of EC2, and a container of ECS.
fn aws(request: &Request, path: &str) -> Reply {
    let token = request.header("x-aws-ec2-metadata-token");
    let ttl = request.header("x-aws-ec2-metadata-token-ttl-seconds");
    match (request.method.as_str(), path) {
        ("PUT", "api/token") if ttl.is_some() => ok("token"),
        (_, "task") => ok(TASK),
        (_, "bridge") => ok(TASK.replace("awsvpc", "bridge")),
        _ if token != Some("token") => status(401, ""),
        (_, "meta-data/local-ipv4") => ok("10.0.0.5"),
        (_, "meta-data/public-ipv4") => ok("203.0.113.9"),
        (_, "meta-data/ipv6") => ok("2001:db8::5"),
        _ => status(404, ""),
    }
}

const TASK: &str =
    r#"{"Name": "app", "Networks": [{"NetworkMode": "awsvpc", "IPv4Addresses": ["10.0.2.106"]}]}"#;

const NETWORKS: &str = "- ip: 10.0.0.2\n  alias_ips: [10.0.0.3, 10.0.0.4]\n  network_id: 1234\n  network_name: web\n\
                        - ip: 192.168.0.2\n  alias_ips: []\n  network_id: 4321\n  network_name: db\n";

const HETZNER: &str = "hostname: web-1\ninstance-id: 42\nnetwork-config:\n  config:\n  - name: eth0\n    subnets:\n\
                       \x20   - ipv4: true\n      type: dhcp\n    - address: 2001:db8:beef::1/64\n      ipv6: true\n\
                       \x20   type: physical\n  version: 1\npublic-ipv4: 203.0.113.7\n";

fn env(vars: &[(&str, &str)]) -> Env {
    vars.iter().copied().collect::<Env>().with_root("/nowhere")
}

async fn named(host: CloudHost, env: &Env) -> String {
    let options = NameOptions {
        platform: Some(host.platform),
        clouds: vec![host],
        ..NameOptions::default()
    };
    match platform::name(env, &options, Family::V4).await {
        Ok(named) => format!("{} from {}", named.node, named.source),
        Err(error) => format!("{error} · {}", error.cure()),
    }
}

#[tokio::test]
async fn each_cloud_gives_the_wanted_address() {
    let server = server().await;
    let (private, public) = (Network::Private, Network::Public);
    for (platform, network, ipv6, expected) in [
        (Platform::Azure, private, false, "app@10.1.0.4 from azure"),
        (Platform::Gce, private, false, "app@10.128.0.2 from gce"),
        (Platform::Gce, public, false, "app@203.0.113.8 from gce"),
        (
            Platform::Gce,
            private,
            true,
            "app@2600:1900:4000:318:: from gce",
        ),
        (
            Platform::Hetzner,
            private,
            false,
            "app@10.0.0.2 from hetzner",
        ),
        (
            Platform::Hetzner,
            public,
            false,
            "app@203.0.113.7 from hetzner",
        ),
        (
            Platform::Hetzner,
            public,
            true,
            "app@2001:db8:beef::1 from hetzner",
        ),
    ] {
        let mut host = CloudHost::new(platform);
        (host.network, host.ipv6) = (network, ipv6);
        host.metadata_url = Some(server.url());
        let seen = named(host, &env(&[("RELEASE_NAME", "app")])).await;
        assert_eq!(seen, expected);
    }
}

/// The statuses are in "Errors and debugging" of Azure's Instance Metadata Service.
#[tokio::test]
async fn busy_service_delays_the_name_on_every_cloud() {
    let clouds = [
        (Platform::Azure, "", "app@10.1.0.4"),
        (Platform::Ec2, "/latest", "app@10.0.0.5"),
        (Platform::Ecs, "/latest/task", "app@10.0.2.106"),
        (Platform::Gce, "", "app@10.128.0.2"),
        (Platform::Hetzner, "", "app@10.0.0.2"),
    ];
    let cases = [410, 429].map(|code| clouds.map(|cloud| (code, cloud)));
    let cases = cases.into_iter().flatten();
    let cases = cases.map(async |(code, (platform, path, expected))| {
        let asked = AtomicUsize::new(0);
        // More than the three tries of one request.
        let server = HttpServer::start(move |request| match asked.fetch_add(1, SeqCst) {
            0..4 => status(code, ""),
            _ => service(request),
        })
        .await;
        let mut host = CloudHost::new(platform);
        host.metadata_url = Some(server.url() + path);
        let seen = named(host, &env(&[("RELEASE_NAME", "app")])).await;
        assert_eq!(seen, format!("{expected} from {platform}"), "{code}");
    });
    futures_util::future::join_all(cases).await;
}

#[tokio::test]
async fn the_internal_dns_of_gce_can_name_a_machine() {
    let server = server().await;
    let mut host = CloudHost::new(Platform::Gce);
    host.dns = true;
    host.metadata_url = Some(server.url());
    assert_eq!(
        named(host, &env(&[("RELEASE_NAME", "app")])).await,
        "app@web-1.us-central1-a.c.shop.example.com.internal from gce"
    );
}

#[tokio::test]
async fn missing_addresses_and_basenames_are_explained() {
    let server = server().await;
    let host = |platform, basename: Option<&str>| {
        let mut host = CloudHost::new(platform);
        host.basename = basename.map(|text| Naming::parse(text, &["name"]).unwrap());
        host.metadata_url = Some(server.url());
        host
    };
    let mut db = host(Platform::Hetzner, Some("app"));
    db.network_name = Some("db".into());
    assert_eq!(
        named(db.clone(), &env(&[])).await,
        "app@192.168.0.2 from hetzner"
    );
    db.network_name = Some("mail".into());
    assert_eq!(
        named(db, &env(&[])).await,
        "this machine has no private IPv4 address in the network \"mail\" · \
         give the machine that address, choose another, or set RELEASE_NODE=name@host"
    );
    let mut azure = host(Platform::Azure, Some("app"));
    azure.network = Network::Public;
    let seen = named(azure, &env(&[])).await;
    assert!(
        seen.starts_with("this machine has no public IPv4 address"),
        "{seen}"
    );
    let mut ecs = host(Platform::Ecs, Some("app"));
    ecs.metadata_url = Some(format!("{}/latest/bridge", server.url()));
    assert_eq!(
        named(ecs, &env(&[])).await,
        "this task has no address of its own · \
         set networkMode = awsvpc in the task definition, or set RELEASE_NODE=name@host"
    );
    for (basename, vars) in [
        (None, &[][..]),
        (Some("{name}"), &[("RELEASE_NAME", "app")]),
    ] {
        let seen = named(host(Platform::Gce, basename), &env(vars)).await;
        assert!(
            seen.starts_with("cannot name this node: nothing says what is before"),
            "{seen}"
        );
    }
}

#[tokio::test]
async fn only_a_machine_of_the_topologys_cloud_asks_for_its_address() {
    let root = tempfile::tempdir().unwrap();
    let dmi = root.path().join("sys/class/dmi/id");
    fs::create_dir_all(&dmi).unwrap();
    let env = env(&[]).with_root(root.path());
    let mut options = NameOptions {
        clouds: [
            Platform::Ec2,
            Platform::Azure,
            Platform::Gce,
            Platform::Hetzner,
        ]
        .map(CloudHost::new)
        .into(),
        ..NameOptions::default()
    };
    assert_eq!(options.platform_here(&env), None);
    for (file, text, platform) in [
        ("sys_vendor", "Hetzner\n", Platform::Hetzner),
        ("product_name", "Google Compute Engine\n", Platform::Gce),
        ("product_name", "Google\n", Platform::Gce),
        (
            "chassis_asset_tag",
            "7783-7084-3265-9085-8269-3286-77\n",
            Platform::Azure,
        ),
        ("bios_version", "4.11.amazon\n", Platform::Ec2),
        ("sys_vendor", "DigitalOcean\n", Platform::Droplet),
    ] {
        fs::write(dmi.join(file), text).unwrap();
        assert_eq!(options.platform_here(&env), Some(platform));
        let mut with_token = env.clone();
        with_token.set("DIGITALOCEAN_TOKEN", "t");
        assert_eq!(options.platform_here(&with_token), Some(platform));
        let without = NameOptions::default().platform_here(&env);
        assert_eq!(without, (platform == Platform::Droplet).then_some(platform));
    }
    fs::remove_dir_all(&dmi).unwrap();
    // A topology that says where the service answers means this machine.
    options.clouds[2].metadata_url = Some("http://127.0.0.1:1".into());
    assert_eq!(options.platform_here(&env), Some(Platform::Gce));
}

#[tokio::test]
async fn machines_of_aws_have_the_address_of_their_topology() {
    let server = server().await;
    let (private, public) = (Network::Private, Network::Public);
    for (platform, path, network, ipv6, expected) in [
        (
            Platform::Ec2,
            "latest",
            private,
            false,
            "app@10.0.0.5 from ec2",
        ),
        (
            Platform::Ec2,
            "latest",
            public,
            false,
            "app@203.0.113.9 from ec2",
        ),
        (
            Platform::Ec2,
            "latest",
            public,
            true,
            "app@2001:db8::5 from ec2",
        ),
        (
            Platform::Ecs,
            "latest/task",
            private,
            false,
            "app@10.0.2.106 from ecs",
        ),
    ] {
        let mut host = CloudHost::new(platform);
        (host.network, host.ipv6) = (network, ipv6);
        host.metadata_url = Some(format!("{}/{path}", server.url()));
        let seen = named(host, &env(&[("RELEASE_NAME", "app")])).await;
        assert_eq!(seen, expected);
    }
    // The variable that ECS sets is enough.
    let uri = format!("{}/latest/task", server.url());
    let options = "strategy = 'ecs'\nservice_name = 'web'\n".parse().unwrap();
    let env = env(&[("ECS_CONTAINER_METADATA_URI_V4", &uri)]);
    let options = own_name(vec![Names::of(&options, &env)], None);
    let named = platform::name(&env, &options, Family::V4).await.unwrap();
    assert_eq!(named.node.as_str(), "app@10.0.2.106");
}

#[test]
fn several_sources_name_the_node_like_several_topologies() {
    let ecs = "strategy = 'ecs', service_name = 'web'";
    let hetzner = "strategy = 'hetzner', label_selector = 'web', private_network_name = 'db'";
    let names = |sources: &[&str]| {
        let text = format!("sources = [{{ {} }}]", sources.join(" }, { "));
        Names::of(&text.parse().unwrap(), &env(&[]))
    };
    let one = own_name(vec![names(&[ecs, hetzner])], None);
    let two = own_name(vec![names(&[ecs]), names(&[hetzner])], None);
    let clouds: Vec<_> = one.clouds.iter().map(|host| host.platform).collect();
    assert_eq!(clouds, [Platform::Ecs, Platform::Hetzner]);
    assert_eq!(format!("{one:?}"), format!("{two:?}"));
}
