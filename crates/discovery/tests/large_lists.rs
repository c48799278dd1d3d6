//! 10,000 nodes in one list: every strategy answers with all of them, or refuses the list with the
//! limit that it exceeds, in bounded time and memory.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used)] // a test may panic

#[path = "discovery/support/mod.rs"]
mod support;

use std::any::Any;

use serde_json::{Map, Value, json};
use support::docker::Engine;
use support::epmd::Mapper;
use support::http_server::{HttpServer, Reply, Request, ok};
use support::postgres::{Postgres, PostgresServer};
use support::redis::{Redis, RedisServer};
use support::{aws, fixture, hosts, kubernetes, start};
use trunkline_discovery::strategies::TABLE;

const NODES: u32 = 10_000;

/// The most that a strategy and its stand-in may need. Ten thousand pods are 46 MiB of JSON.
const MEMORY: u64 = 256 << 20;

/// The strategies whose limit is lower, and how they say so.
const REFUSED: [(&str, &str); 3] = [
    ("consul", "is larger than 8388608 bytes"),
    ("erlang_hosts", "it lists 10000 nodes"),
    ("local_epmd", "it lists 10000 nodes"),
];

fn address(n: u32) -> String {
    let [_, b, c, d] = n.to_be_bytes();
    format!("10.{b}.{c}.{d}")
}

fn addresses() -> impl Iterator<Item = String> {
    (1..=NODES).map(address)
}

/// Options that lead to the list.
type Prepared = (String, Box<dyn Any>);

async fn http(
    options: &str,
    script: impl Fn(&Request) -> Reply + Send + Sync + 'static,
) -> Prepared {
    let server = HttpServer::start(script).await;
    (options.replace("URL", &server.url()), Box::new(server))
}

/// The first entry of a recorded list with each address.
fn repeated(recorded: &str, old: &str) -> String {
    let list: Vec<Value> = serde_json::from_str(&fixture(recorded)).unwrap();
    let entry = list[0].to_string();
    let entries: Vec<_> = addresses().map(|ip| entry.replace(old, &ip)).collect();
    format!("[{}]", entries.join(","))
}

/// The entry with each address instead of the text `old`, and a number of its own instead of `id`.
fn copies(entry: &Value, old: &str, id: &str) -> Vec<Value> {
    let entry = entry.to_string();
    assert!(entry.contains(old) && entry.contains(id), "{entry}");
    let copy = |n: u32| entry.replace(old, &address(n)).replace(id, &format!("{n}"));
    let copies = (1..=NODES).map(|n| serde_json::from_str(&copy(n)).unwrap());
    copies.collect()
}

fn recorded(path: &str) -> Value {
    serde_json::from_str(&fixture(path)).unwrap()
}

/// `None` where a list can't be as long, with the reason beside it.
async fn prepare(strategy: &str) -> Option<Prepared> {
    Some(match strategy {
        "azure" => {
            let options = "subscription_id = 's'\napi_url = 'URL'\nmetadata_url = 'URL'";
            http(options, interfaces).await
        }
        "gce" => {
            let options = "project = 'shop'\napi_url = 'URL'\nmetadata_url = 'URL'";
            http(options, machines).await
        }
        "hetzner" => {
            let options = "token = 't'\nlabel_selector = 'web'\napi_url = 'URL'";
            http(options, servers).await
        }
        "consul" | "nomad" => {
            let body = match strategy {
                "consul" => repeated("consul/health.json", "10.0.0.1"),
                _ => repeated("nomad/service.json", "10.0.0.2"),
            };
            let options = "service_name = 'my-app'\nbase_url = 'URL'";
            http(options, move |_| ok(body.clone())).await
        }
        "digitalocean" => {
            let options = "token = 't'\napi_url = 'URL'\nmetadata_url = 'URL'";
            http(options, droplets).await
        }
        "docker" | "docker_swarm" => {
            let (list, filter) = match strategy {
                "docker" => {
                    let recorded = recorded("docker/containers.json");
                    let id = recorded[0]["Id"].as_str().unwrap();
                    let list = copies(&recorded[0], "172.18.0.2", id);
                    (list, "compose_service = 'web'")
                }
                _ => {
                    let recorded = recorded("docker/tasks.json");
                    let id = recorded[0]["ID"].as_str().unwrap();
                    let list = copies(&recorded[0], "10.0.1.7", id);
                    (list, "service_name = 'web'")
                }
            };
            let engine = Engine::new(&Value::Array(list).to_string());
            let server = HttpServer::start(move |request| engine.answer(request)).await;
            let options = format!("docker_host = 'tcp://127.0.0.1:{}'\n{filter}", server.port);
            (options, Box::new(server))
        }
        "ec2" => {
            let options = format!(
                "{}{}",
                "ec2_tagname = 'a'\nec2_tagvalue = 'b'\n",
                aws::access("URL", "s")
            );
            http(&options, instances).await
        }
        "ecs" => {
            let options = format!(
                "{}{}",
                "cluster = 'shop'\nservice_name = 'web'\n",
                aws::access("URL", "s")
            );
            http(&options, tasks).await
        }
        "epmd" => {
            let nodes: Vec<_> = addresses().map(|ip| format!("app@{ip}")).collect();
            (format!("hosts = {nodes:?}"), Box::new(()))
        }
        "erlang_hosts" | "local_epmd" => {
            let names = (1..=NODES).map(|n| (format!("app{n}"), 9000)).collect();
            hosts().set("127.0.0.1", Mapper::Lists(names));
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, "'127.0.0.1'.\n").unwrap();
            let options = match strategy {
                "erlang_hosts" => format!("path = '{}'", file.path().display()),
                _ => String::new(),
            };
            (options, Box::new(file))
        }
        "etcd" => {
            let entry = |ip| json!({ "key": base64(&format!("my_app/app@{ip}")), "lease": "1" });
            let kvs: Vec<_> = addresses().map(entry).collect();
            let body = json!({ "header": { "revision": "5" }, "kvs": kvs, "count": "10000" });
            let options = "etcd_nodes = ['URL']\ndirectory = 'my_app'";
            http(options, move |_| ok(body.to_string())).await
        }
        "exec" | "file" | "sources" => {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, addresses().collect::<Vec<_>>().join("\n")).unwrap();
            let path = file.path().display();
            let options = match strategy {
                "exec" => format!("command = ['cat', '{path}']"),
                "file" => format!("path = '{path}'"),
                _ => format!("sources = [{{ strategy = 'file', path = '{path}' }}]"),
            };
            (options, Box::new(file))
        }
        "http" => {
            let body = json!(addresses().collect::<Vec<_>>());
            http("url = 'URL'", move |_| ok(body.to_string())).await
        }
        "kubernetes" => {
            let mut list = kubernetes::body("pods-list");
            let pod = list["items"][0].clone();
            let ip = pod["status"]["podIP"].as_str().unwrap().to_owned();
            let name = pod["metadata"]["name"].as_str().unwrap().to_owned();
            let uid = pod["metadata"]["uid"].as_str().unwrap().to_owned();
            let pod = pod.to_string();
            let pods = addresses().map(|own| {
                pod.replace(&ip, &own)
                    .replace(&name, &own)
                    .replace(&uid, &own)
            });
            list["items"] = json!(["PODS"]);
            let list = list
                .to_string()
                .replace("\"PODS\"", &Vec::from_iter(pods).join(","));
            kubernetes::stand_in("t", ok(list)).await
        }
        "postgres" => {
            let server = PostgresServer::start("my_app", Postgres::Tells(names())).await;
            let port = server.port;
            let options = format!(
                "channel_name = 'my_app'\nhostname = '127.0.0.1'\nport = {port}\nheartbeat_interval = 200"
            );
            (options, Box::new(server))
        }
        "redis" => {
            let server = RedisServer::start(Redis::Lists(names())).await;
            let options = format!(
                "key = 'my_app'\nredis = 'redis://127.0.0.1:{}'",
                server.port
            );
            (options, Box::new(server))
        }
        "tailscale" => {
            let mut status = recorded("tailscale/status.json");
            let peer = &status["Peer"]["nodekey:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"];
            let mut peers = copies(peer, "100.64.0.3", "n3CNTRL");
            // Our own machine is in the list, too.
            peers.pop();
            let keys = peers
                .iter()
                .map(|peer| peer["ID"].as_str().unwrap().to_owned());
            status["Peer"] = keys
                .zip(peers.iter().cloned())
                .collect::<Map<_, _>>()
                .into();
            let dir = tempfile::tempdir().unwrap();
            let socket = dir.path().join("tailscaled.sock");
            let body = status.to_string();
            let server = HttpServer::on_socket(&socket, move |_| ok(body.clone()));
            let options = format!("socket = '{}'\nhostname = 'my-app'", socket.display());
            (options, Box::new((server, dir)))
        }
        // An answer of the DNS holds at most 4,000 addresses.
        "dns" | "fly" | "kubernetes_dns" => return None,
        // They hold 1,024 nodes, which their own tests check.
        "gossip" | "mdns" => return None,
        other => panic!("{other} has no large list: give it one"),
    })
}

fn names() -> Vec<&'static str> {
    let names = addresses().map(|ip| &*format!("app@{ip}").leak());
    names.collect()
}

fn base64(text: &str) -> String {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD.encode(text)
}

/// Pages of 200, as the API has them.
fn droplets(request: &Request) -> Reply {
    let Some((_, query)) = request.target.split_once("/v2/droplets?") else {
        return support::http_server::status(404, "");
    };
    let page = query.split('&').find_map(|part| part.strip_prefix("page="));
    let page: u32 = page.map_or(1, |page| page.parse().unwrap());
    let first = (page - 1) * 200 + 1;
    let recorded: Value =
        serde_json::from_str(&fixture("digitalocean/droplets_tagged.json")).unwrap();
    let droplets = (first..first + 200).map(|n| {
        let mut droplet = recorded["droplets"][0].clone();
        droplet["id"] = n.into();
        droplet["name"] = "app".into();
        droplet["networks"]["v4"][0]["ip_address"] = address(n).into();
        droplet
    });
    let host = request.header("host").unwrap();
    let next = format!("http://{host}/v2/droplets?per_page=200&page={}", page + 1);
    let pages = match first + 200 > NODES {
        true => json!({}),
        false => json!({ "next": next }),
    };
    let droplets: Vec<_> = droplets.collect();
    let body =
        json!({ "droplets": droplets, "links": { "pages": pages }, "meta": { "total": NODES } });
    ok(body.to_string())
}

/// Pages of 1,000.
fn instances(request: &Request) -> Reply {
    let first = aws::parameter(request, "NextToken").map_or(1, |token| token.parse().unwrap());
    let all: Vec<_> = (first..first + 1_000)
        .map(|n: u32| (format!("i-{n}"), address(n)))
        .collect();
    let all: Vec<_> = all
        .iter()
        .map(|(id, ip)| (id.as_str(), ip.as_str()))
        .collect();
    let next = match first + 1_000 > NODES {
        true => String::new(),
        false => (first + 1_000).to_string(),
    };
    ok(aws::instances(&all, &next))
}

/// Pages of 100.
fn tasks(request: &Request) -> Reply {
    let body: Value = serde_json::from_str(&request.body).unwrap();
    if let Some(arns) = body["tasks"].as_array() {
        let id = |arn: &Value| arn.as_str().unwrap().rsplit('/').next().unwrap().to_owned();
        let task = |arn: &Value| aws::task(&id(arn), Some(&address(id(arn).parse().unwrap())));
        let tasks: Vec<_> = arns.iter().map(task).collect();
        return ok(json!({ "tasks": tasks, "failures": [] }).to_string());
    }
    let first = body["nextToken"]
        .as_str()
        .map_or(1, |token| token.parse().unwrap());
    let arns: Vec<_> = (first..first + 100)
        .map(|n: u32| format!("arn:aws:ecs:eu-west-1:1:task/{n}"))
        .collect();
    let next = (first + 100 <= NODES).then(|| (first + 100).to_string());
    ok(json!({ "taskArns": arns, "nextToken": next }).to_string())
}

const TOKEN: &str = r#"{"access_token":"t","expires_in":3599}"#;

/// The addresses from `first`, and the number after them if there are more.
fn part(first: Option<String>, size: u32) -> (Vec<String>, Option<u32>) {
    let first = first.map_or(1, |first| first.parse().unwrap());
    let next = first + size;
    let next_page = (next <= NODES).then_some(next);
    ((first..next).map(address).collect(), next_page)
}

/// Pages of 1,000.
fn interfaces(request: &Request) -> Reply {
    if request.path() == "/identity/oauth2/token" {
        return ok(TOKEN);
    }
    let (all, next) = part(request.query("$skiptoken"), 1_000);
    let recorded: Value = serde_json::from_str(&fixture("azure/interfaces.json")).unwrap();
    let own = |ip: &String| {
        let mut interface = recorded["value"][0].clone();
        let address = &mut interface["properties"]["ipConfigurations"][0]["properties"];
        address["privateIPAddress"] = json!(ip);
        interface
    };
    let host = request.header("host").unwrap();
    let next = next.map(|next| format!("http://{host}/next?$skiptoken={next}"));
    let all: Vec<_> = all.iter().map(own).collect();
    ok(json!({ "value": all, "nextLink": next }).to_string())
}

/// Pages of 500.
fn machines(request: &Request) -> Reply {
    if request.path().ends_with("/token") {
        return ok(TOKEN);
    }
    let (all, next) = part(request.query("pageToken"), 500);
    let mut page: Value = serde_json::from_str(&fixture("gce/instances.json")).unwrap();
    let instances = &mut page["items"]["zones/us-central1-a"]["instances"];
    let recorded = instances[0].clone();
    let own = |ip: &String| {
        let mut instance = recorded.clone();
        instance["networkInterfaces"][0]["networkIP"] = json!(ip);
        instance
    };
    *instances = all.iter().map(own).collect();
    page["items"]["zones/us-west1-b"] = json!({});
    page["nextPageToken"] = json!(next.map(|next| next.to_string()));
    ok(page.to_string())
}

/// Pages of 50, which have numbers.
fn servers(request: &Request) -> Reply {
    let page: u32 = request.query("page").unwrap().parse().unwrap();
    let (all, next) = part(Some(((page - 1) * 50 + 1).to_string()), 50);
    let mut list: Value = serde_json::from_str(&fixture("hetzner/servers.json")).unwrap();
    let recorded = list["servers"][0].clone();
    let own = |ip: &String| {
        let mut server = recorded.clone();
        server["public_net"]["ipv4"]["ip"] = json!(ip);
        server
    };
    list["servers"] = all.iter().map(own).collect();
    list["meta"]["pagination"]["next_page"] = json!(next.map(|_| page + 1));
    ok(list.to_string())
}

/// The most memory that this process had since the last [`forget_peak`], in bytes.
fn peak() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib: u64 = line
        .unwrap()
        .trim()
        .trim_end_matches(" kB")
        .parse()
        .unwrap();
    kib * 1024
}

fn forget_peak() {
    std::fs::write("/proc/self/clear_refs", "5").unwrap();
}

#[tokio::test]
async fn ten_thousand_nodes_are_listed_or_refused() {
    for row in TABLE {
        let Some((options, _server)) = prepare(row.name).await else {
            continue;
        };
        forget_peak();
        let before = peak();
        let options = format!("strategy = '{}'\n{options}\n", row.name);
        let answer = start(&options, Some("app@10.0.0.1")).next().await.answer;
        match REFUSED.iter().find(|(name, _)| *name == row.name) {
            Some((name, why)) => {
                let error = answer.expect_err(name).to_string();
                assert!(error.contains(why), "{name}: {error}");
            }
            None => assert_eq!(answer.unwrap().peers.len(), NODES as usize, "{}", row.name),
        }
        let more = peak().saturating_sub(before);
        assert!(more < MEMORY, "{} takes {} MiB", row.name, more >> 20);
    }
}
