//! Servers and files that stand in for what each strategy asks.

use std::net::UdpSocket;
use std::time::Duration;

use crate::support::dns_server::{Answer, DnsServer};
use crate::support::docker::{self, Engine};
use crate::support::epmd::Mapper;
use crate::support::http_server::{HttpServer, Reply, ok, status};
use crate::support::kubernetes::{self, recorded};
use crate::support::postgres::{Postgres, PostgresServer};
use crate::support::redis::{Redis, RedisServer};
use crate::support::{aws, fixture, hosts, tailscale};

pub(crate) const SECRET: &str = "sesame-0123456789";

/// The behaviour of the test server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Good,
    Empty,
    Broken,
    Hung,
}

/// Options that lead to a test server, which lives as long as the second part.
pub(crate) type StandIn = (String, Box<dyn std::any::Any>);

/// `None` if the strategy can't get into this state, because it sends no requests.
pub(crate) async fn stand_in(strategy: &str, mode: Mode) -> Option<StandIn> {
    match strategy {
        "azure" => {
            let reply = match mode {
                Mode::Good => ok(fixture("azure/interfaces.json")),
                Mode::Empty => ok(r#"{"value":[]}"#),
                Mode::Broken => status(
                    403,
                    r#"{"error":{"code":"AuthorizationFailed","message":"no"}}"#,
                ),
                Mode::Hung => Reply::Hang,
            };
            let server = HttpServer::start(move |request| {
                let token = r#"{"access_token":"it","expires_in":3599,"token_type":"Bearer"}"#;
                match request.target.starts_with("/tenant/oauth2/") {
                    true => ok(token),
                    false => reply.clone(),
                }
            })
            .await;
            let url = server.url();
            let options = format!(
                "subscription_id = 'sub'\ntenant_id = 'tenant'\nclient_id = 'app'\nsecret_access_key = '{SECRET}'\n\
                 tag_name = 'role'\ntag_value = 'web'\nnode_basename = 'app'\n\
                 api_url = '{url}'\nlogin_url = '{url}'\nmetadata_url = '{url}'\n"
            );
            Some((options, Box::new(server)))
        }
        "consul" | "nomad" => {
            let list = match strategy {
                "consul" => "consul/health.json",
                _ => "nomad/service.json",
            };
            let reply = match mode {
                Mode::Good => ok(fixture(list)),
                Mode::Empty => ok("[]"),
                Mode::Broken => status(403, "Permission denied"),
                Mode::Hung => Reply::Hang,
            };
            let server = HttpServer::start(move |_| reply.clone()).await;
            let options = format!(
                "service_name = 'my-app'\nbase_url = '{}'\naccess_token = '{SECRET}'\n",
                server.url()
            );
            Some((options, Box::new(server)))
        }
        "digitalocean" => {
            let reply = match mode {
                Mode::Good => ok(fixture("digitalocean/droplets_tagged.json")),
                Mode::Empty => ok(fixture("digitalocean/empty.json")),
                Mode::Broken => status(500, &fixture("digitalocean/error_500.json")),
                Mode::Hung => Reply::Hang,
            };
            let server = HttpServer::start(move |_| reply.clone()).await;
            let url = server.url();
            let options =
                format!("token = '{SECRET}'\napi_url = '{url}'\nmetadata_url = '{url}'\n");
            Some((options, Box::new(server)))
        }
        "dns" => {
            let answer = match mode {
                Mode::Good => Answer::Records(vec!["10.0.0.1".parse().unwrap()]),
                Mode::Empty => Answer::Records(Vec::new()),
                Mode::Broken => Answer::Code(2),
                Mode::Hung => Answer::Silence,
            };
            let server = DnsServer::start(move |_, _| answer.clone()).await;
            let options = format!(
                "query = 'app.internal'\nresource_types = ['a']\nnameservers = ['{}']\n",
                server.address
            );
            Some((options, Box::new(server)))
        }
        "docker" | "docker_swarm" => {
            let list = match (mode, strategy) {
                (Mode::Empty, _) => "[]".to_owned(),
                (_, "docker") => fixture("docker/containers.json"),
                _ => fixture("docker/tasks.json"),
            };
            let engine = Engine::new(&list);
            let server = HttpServer::start(move |request| match (mode, request.target.as_str()) {
                (Mode::Good | Mode::Empty, _) | (_, "/_ping") => engine.answer(request),
                (Mode::Broken, _) => docker::fault(500, "the store is corrupt"),
                (Mode::Hung, _) => Reply::Hang,
            })
            .await;
            let filter = match strategy {
                "docker" => "compose_service = 'web'",
                _ => "service_name = 'web'",
            };
            let host = format!("docker_host = 'tcp://127.0.0.1:{}'", server.port);
            let options = format!("{host}\n{filter}\n");
            Some((options, Box::new(server)))
        }
        "ec2" | "ecs" => {
            let reply = match mode {
                Mode::Good => None,
                Mode::Empty => Some(ok(match strategy {
                    "ec2" => aws::instances(&[], ""),
                    _ => r#"{"taskArns":[]}"#.into(),
                })),
                Mode::Broken => Some(status(403, &aws::fault("AuthFailure", SECRET))),
                Mode::Hung => Some(Reply::Hang),
            };
            let server = HttpServer::start(move |request| {
                reply.clone().unwrap_or_else(|| ok(aws::good(request)))
            })
            .await;
            let options = match strategy {
                "ec2" => "ec2_tagname = 'cluster'\nec2_tagvalue = 'shop'\n",
                _ => "cluster = 'shop'\nservice_name = 'web'\n",
            };
            let access = aws::access(&server.url(), SECRET);
            Some((format!("{options}{access}"), Box::new(server)))
        }
        "epmd" => (mode == Mode::Good)
            .then(|| ("hosts = ['app@10.0.0.1']\n".to_owned(), Box::new(()) as _)),
        "etcd" => {
            let reply = match mode {
                Mode::Good => ok(fixture("etcd/range.json")),
                Mode::Empty => ok(fixture("etcd/range_empty.json")),
                Mode::Broken => status(403, r#"{"message":"etcdserver: permission denied"}"#),
                Mode::Hung => Reply::Hang,
            };
            let server = HttpServer::start(move |request| match request.target.as_str() {
                "/v3/auth/authenticate" if mode != Mode::Hung => ok(r#"{"token":"it"}"#),
                // https://etcd.io/docs/v3.5/learning/api/#lease-api
                "/v3/lease/grant" => ok(r#"{"ID":"7","TTL":"20"}"#),
                "/v3/lease/keepalive" => ok(r#"{"result":{"ID":"7","TTL":"20"}}"#),
                _ => reply.clone(),
            })
            .await;
            let options = format!(
                "etcd_nodes = ['{}']\ndirectory = 'my_app'\nusername = 'app'\npassword = '{SECRET}'\n",
                server.url()
            );
            Some((options, Box::new(server)))
        }
        "fly" => {
            let answer = match mode {
                Mode::Good => Answer::Records(vec!["fdaa::1".parse().unwrap()]),
                Mode::Empty => Answer::Records(Vec::new()),
                Mode::Broken => Answer::Code(2),
                Mode::Hung => Answer::Silence,
            };
            let server = DnsServer::start(move |_, _| answer.clone()).await;
            let options = format!("app = 'hello'\nnameservers = ['{}']\n", server.address);
            Some((options, Box::new(server)))
        }
        "gce" => {
            let reply = match mode {
                Mode::Good => ok(fixture("gce/instances.json")),
                Mode::Empty => ok(
                    r#"{"items":{"zones/us-west1-a":{"warning":{"code":"NO_RESULTS_ON_PAGE"}}}}"#,
                ),
                Mode::Broken => status(403, r#"{"error":{"code":403,"message":"no"}}"#),
                Mode::Hung => Reply::Hang,
            };
            let server = HttpServer::start(move |request| {
                let token = format!(r#"{{"access_token":"{SECRET}","expires_in":3599}}"#);
                match request.target.starts_with("/instance/service-accounts/") {
                    true => ok(token),
                    false => reply.clone(),
                }
            })
            .await;
            let url = server.url();
            let options = format!(
                "project = 'shop'\napi_url = '{url}'\nmetadata_url = '{url}'\nnode_basename = 'app'\n"
            );
            Some((options, Box::new(server)))
        }
        "gossip" => gossip(mode).await,
        "hetzner" => {
            let reply = match mode {
                Mode::Good => ok(fixture("hetzner/servers.json")),
                Mode::Empty => ok(r#"{"servers":[],"meta":{"pagination":{"next_page":null}}}"#),
                Mode::Broken => status(401, r#"{"error":{"code":"unauthorized","message":"no"}}"#),
                Mode::Hung => Reply::Hang,
            };
            let server = HttpServer::start(move |_| reply.clone()).await;
            let options = format!(
                "label_selector = 'role=web'\ntoken = '{SECRET}'\napi_url = '{}'\n",
                server.url()
            );
            Some((options, Box::new(server)))
        }
        "kubernetes" => {
            let reply = match mode {
                Mode::Good => recorded("pods-list"),
                Mode::Empty => recorded("pods-list-empty"),
                Mode::Broken => recorded("504-etcd-down"),
                Mode::Hung => Reply::Hang,
            };
            Some(kubernetes::stand_in(SECRET, reply).await)
        }
        "kubernetes_dns" => {
            let answer = match mode {
                Mode::Good => Answer::Records(vec!["10.0.0.1".parse().unwrap()]),
                Mode::Empty => Answer::Records(Vec::new()),
                Mode::Broken => Answer::Code(2),
                Mode::Hung => Answer::Silence,
            };
            let server = DnsServer::start(move |_, _| answer.clone()).await;
            let options = format!(
                "service = 'web'\napplication_name = 'app'\nnameservers = ['{}']\n",
                server.address
            );
            Some((options, Box::new(server)))
        }
        "exec" => {
            let command = match mode {
                Mode::Good => "['printf', '10.0.0.1\\n']",
                Mode::Empty => "['true']",
                Mode::Broken => "['sh', '-c', 'echo no list >&2; exit 3']",
                Mode::Hung => "['sleep', '60']",
            };
            let options = format!("command = {command}\n");
            Some((options, Box::new(())))
        }
        "http" => {
            let reply = match mode {
                Mode::Good => ok(r#"["10.0.0.1"]"#),
                Mode::Empty => ok("[]"),
                Mode::Broken => status(500, &format!("no list for Bearer {SECRET}")),
                Mode::Hung => Reply::Hang,
            };
            let server = HttpServer::start(move |_| reply.clone()).await;
            let options = format!("url = '{}'\ntoken = '{SECRET}'\n", server.url());
            Some((options, Box::new(server)))
        }
        "sources" => {
            let command = match mode {
                Mode::Good => "['printf', '10.0.0.1\\n']",
                Mode::Empty => "['true']",
                Mode::Broken => "['false']",
                Mode::Hung => "['sleep', '60']",
            };
            let source = format!("{{ strategy = 'exec', command = {command} }}");
            let options = format!("sources = [{source}, {source}]\ncombine = 'intersection'\n");
            Some((options, Box::new(())))
        }
        "file" => {
            let file = tempfile::NamedTempFile::new().unwrap();
            let text = match mode {
                Mode::Good => "10.0.0.1\n",
                Mode::Empty => "# nobody\n",
                Mode::Broken => "no list\n",
                Mode::Hung => return None,
            };
            std::fs::write(&file, text).unwrap();
            let options = format!("path = '{}'\n", file.path().display());
            Some((options, Box::new(file)))
        }
        "erlang_hosts" => {
            port_mapper("10.0.0.1", mode);
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, "'10.0.0.1'.\n").unwrap();
            let options = format!("path = '{}'\n", file.path().display());
            Some((options, Box::new(file)))
        }
        "local_epmd" => {
            port_mapper("127.0.0.1", mode);
            Some((String::new(), Box::new(())))
        }
        "postgres" => {
            let kind = match mode {
                Mode::Good => Postgres::Tells(vec!["app@10.0.0.1"]),
                Mode::Empty => Postgres::Tells(Vec::new()),
                Mode::Broken => Postgres::Refuses,
                Mode::Hung => Postgres::Hangs,
            };
            let server = PostgresServer::start("my_app", kind).await;
            let options = format!(
                "channel_name = 'my_app'\nhostname = '127.0.0.1'\nport = {}\npassword = '{SECRET}'\nheartbeat_interval = 200\n",
                server.port
            );
            Some((options, Box::new(server)))
        }
        "redis" => {
            let kind = match mode {
                Mode::Good => Redis::Lists(vec!["app@10.0.0.1"]),
                Mode::Empty => Redis::Lists(Vec::new()),
                Mode::Broken => Redis::Refuses,
                Mode::Hung => Redis::Hangs,
            };
            let server = RedisServer::start(kind).await;
            let port = server.port;
            let options = format!("key = 'my_app'\nredis = 'redis://:{SECRET}@127.0.0.1:{port}'\n");
            Some((options, Box::new(server)))
        }
        // It would join groups on every interface. `interop/tests/strategies/mdns.rs` runs it on
        // hosts of its own.
        "mdns" => None,
        "tailscale" => {
            let dir = tempfile::tempdir().unwrap();
            let socket = dir.path().join("tailscaled.sock");
            let server = HttpServer::on_socket(&socket, move |request| match mode {
                Mode::Hung => Reply::Hang,
                _ => tailscale::daemon(request, "Running"),
            });
            let filter = match mode {
                Mode::Empty => "hostname = 'nobody'",
                _ => "hostname = 'my-app'",
            };
            let options = format!("socket = '{}'\n{filter}\n", socket.display());
            if mode != Mode::Broken {
                return Some((options, Box::new((server, dir))));
            }
            let api = HttpServer::start(|request| tailscale::api(request, "-", "it", "")).await;
            let options = format!("{options}authkey = '{SECRET}'\napi_url = '{}'\n", api.url());
            Some((options, Box::new(api)))
        }
        other => panic!("{other} has no stand-in: give it one"),
    }
}

/// Another node on loopback, with its own port. Its packets are in clear text.
async fn gossip(mode: Mode) -> Option<StandIn> {
    let taken = UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap();
    let options = format!(
        "if_addr = '127.0.0.1'\nmulticast_if = '127.0.0.1'\nport = {}\n",
        address.port()
    );
    match mode {
        Mode::Good => {
            drop(taken);
            let sender = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
            let task = tokio::spawn(async move {
                loop {
                    // Nothing listens there before the source does.
                    sender.send_to(HEARTBEAT, address).await.ok();
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            });
            Some((options, Box::new(AbortOnDrop(task))))
        }
        // The port is not shared.
        Mode::Broken => Some((format!("{options}secret = '{SECRET}'\n"), Box::new(taken))),
        // Our own node is always there, and others may be silent.
        Mode::Empty | Mode::Hung => None,
    }
}

/// `#{node => 'app@10.0.0.1'}`
const HEARTBEAT: &[u8] = b"heartbeat::\x83t\0\0\0\x01w\x04nodew\x0capp@10.0.0.1";

struct AbortOnDrop(tokio::task::JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The EPMD at this address.
fn port_mapper(ip: &str, mode: Mode) {
    let names = |names: &[&str]| {
        names
            .iter()
            .map(|name| ((*name).to_owned(), 9000))
            .collect()
    };
    let mapper = match mode {
        Mode::Good => Mapper::Lists(names(&["app", "web", "-tool", "rem-1a2b-app"])),
        Mode::Empty => Mapper::Lists(Vec::new()),
        Mode::Broken => Mapper::Babbles,
        Mode::Hung => Mapper::Hangs,
    };
    hosts().set(ip, mapper);
}
