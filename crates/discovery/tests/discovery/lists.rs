//! Lists that people keep: `file`, `exec`, `http`, and several together.

use std::collections::BTreeMap;
use std::fs;

use crate::support::http_server::{HttpServer, ok};
use crate::support::{build, first, hosts, line, start};
use serde_json::json;
use trunkline_discovery::Report;

const ME: Option<&str> = Some("app@10.0.0.5");

fn nodes(report: &Report) -> Vec<String> {
    let answer = report.answer.as_ref().unwrap();
    let names = answer.peers.iter().map(|peer| peer.node.to_string());
    names.collect()
}

#[tokio::test]
async fn a_file_is_read_again_when_it_changes() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("nodes");
    let options = format!(
        "strategy = 'file'\npath = '{}'\npolling_interval = '100ms'",
        path.display()
    );
    fs::write(&path, "10.0.0.5\nweb@10.0.0.6\n").unwrap();
    let mut running = start(&options, ME);
    assert_eq!(
        nodes(&running.next().await),
        ["app@10.0.0.5", "web@10.0.0.6"]
    );
    fs::write(folder.path().join("new"), "app@10.0.0.7\n").unwrap();
    fs::rename(folder.path().join("new"), &path).unwrap();
    while nodes(&running.next().await) != ["app@10.0.0.7"] {}

    fs::write(&path, "app@10.0.0.7\napp@@10.0.0.8\n").unwrap();
    let wrong = loop {
        let report = running.next().await;
        if report.answer.is_err() {
            break line(&report);
        }
    };
    assert!(
        wrong.contains("\"app@@10.0.0.8\" is not a node name"),
        "{wrong}"
    );
}

#[tokio::test]
async fn a_failed_program_is_named_without_its_error_output() {
    for (command, expected) in [
        (
            "['sh', '-c', 'echo first >&2; echo no access >&2; echo app@10.0.0.5; exit 3']",
            "sh: it ended with exit status: 3 · run it by hand as the user of this agent; \
             trunkline discover shows its last error line",
        ),
        (
            "['/nonexistent/list']",
            "/nonexistent/list: it can't be started: No such file or directory (os error 2) · \
             run it by hand, as the user of this agent",
        ),
        (
            "['head', '-c', '2000000', '/dev/zero']",
            "head: it has more than 1048576 bytes · run it by hand, as the user of this agent",
        ),
    ] {
        let options = format!("strategy = 'exec'\ncommand = {command}");
        assert_eq!(line(&first(&options, ME).await), expected);
    }
}

#[tokio::test]
async fn wrong_output_of_a_program_is_not_quoted() {
    for (printed, expected) in [
        (r"\r\n# web\r\n10.0.0.6\r\nBearer hush", "line 4 is not"),
        ("app@@hush", "line 1 is not"),
        (r#"["10.0.0.6", "Bearer hush"]"#, "entry 2 is not"),
        (r#"["hush\\n"]"#, "it is not a JSON list"),
    ] {
        let options = format!("strategy = 'exec'\ncommand = ['printf', '{printed}']");
        let said = line(&first(&options, ME).await);
        assert!(said.contains(expected) && !said.contains("hush"), "{said}");
    }
}

#[tokio::test]
async fn wrong_host_of_a_program_is_skipped_when_names_are_learned() {
    hosts().list("10.0.0.6", &["web"]);
    let options = |printed: &str| {
        format!("strategy = 'exec'\nnode_basename = 'learn'\ncommand = ['printf', '{printed}']")
    };
    let fault = "printf: line 1 is not a node name or host";

    let report = first(&options(r"Bearer hush\n10.0.0.6"), ME).await;
    assert_eq!(nodes(&report), ["web@10.0.0.6"]);
    assert_eq!(report.answer.unwrap().notes, [fault]);

    for printed in ["Bearer hush", r"app@@hush\n10.0.0.6"] {
        let said = line(&first(&options(printed), ME).await);
        assert!(said.starts_with(fault) && !said.contains("hush"), "{said}");
    }
}

#[tokio::test]
async fn a_program_gets_its_arguments_as_they_are() {
    let options = r#"
        strategy = "exec"
        command = ["printf", "%s\n", "10.0.0.6 # $HOME", "10.0.0.7"]
        node_basename = "web"
    "#;
    let found = first(options, ME).await;
    assert_eq!(nodes(&found), ["web@10.0.0.6", "web@10.0.0.7"]);
}

/// The topologies on the page of `http`, as their clouds answer. Each has the own node on a second
/// page, and a machine that is switched off.
#[tokio::test]
async fn clouds_on_the_page_are_read_to_the_last_page() {
    let answers = |cloud: &'static str, page: usize| {
        let linode = |ip, status| json!({ "ipv4": ["203.0.113.1", ip], "status": status });
        let vultr = |ip, status| json!({ "internal_ip": ip, "power_status": status });
        let scaleway = |ip, state| json!({ "private_ip": ip, "state": state });
        let openstack = |ip, role| json!({ "addresses": { "private": [{ "addr": ip }] }, "metadata": { "role": role } });
        match (cloud, page) {
            ("linode", 1) => json!({ "pages": 2, "data":
                [linode("10.0.0.6", "running"), linode("10.0.0.7", "offline")] }),
            ("linode", 2) => json!({ "pages": 2, "data": [linode("10.0.0.5", "running")] }),
            ("vultr", 1) => json!({ "meta": { "links": { "next": "2", "prev": "" } }, "instances":
                [vultr("10.0.0.6", "running"), vultr("10.0.0.7", "stopped")] }),
            ("vultr", 2) => json!({ "meta": { "links": { "next": "" } }, "instances":
                [vultr("10.0.0.5", "running")] }),
            ("scaleway", 1) => json!({ "servers":
                [scaleway("10.0.0.6", "running"), scaleway("10.0.0.7", "stopped")] }),
            ("scaleway", 2) => json!({ "servers": [scaleway("10.0.0.5", "running")] }),
            ("scaleway", 3) => json!({ "servers": [] }),
            ("openstack", 1) => json!({ "servers":
                [openstack("10.0.0.6", "web"), openstack("10.0.0.7", "db")],
                "servers_links": [{ "rel": "next", "href": "?status=ACTIVE&marker=2" }] }),
            ("openstack", 2) => json!({ "servers": [openstack("10.0.0.5", "web")] }),
            asked => panic!("{asked:?} was asked for"),
        }
    };
    let page = include_str!("../../../../docs/strategies/http.md");
    let tables = page.split("```toml\n").skip(2);
    let mut clouds = 0;
    for text in tables {
        let file: toml::Table = text.split("```").next().unwrap().parse().unwrap();
        let (cloud, options) = file["topologies"]
            .as_table()
            .unwrap()
            .iter()
            .next()
            .unwrap();
        let cloud: &'static str = cloud.clone().leak();
        let server = HttpServer::start(move |request| {
            let headers = ["authorization", "x-auth-token"];
            let token = headers.iter().find_map(|name| request.header(name));
            assert!(token.unwrap().ends_with("sesame-0123456789"), "{cloud}");
            let url = reqwest::Url::parse(&format!("http://host{}", request.target)).unwrap();
            let marks = ["page", "cursor", "marker"];
            let number = url.query_pairs().find(|(name, _)| marks.contains(&&**name));
            let number = number.map_or(1, |(_, number)| number.parse().unwrap());
            ok(answers(cloud, number).to_string())
        })
        .await;
        let mut options = options.as_table().unwrap().clone();
        let secret =
            toml::Value::try_from([("env", "TOKEN")].into_iter().collect::<BTreeMap<_, _>>());
        let secret = secret.unwrap();
        if options.contains_key("token") {
            options.insert("token".into(), secret);
        } else {
            options["headers"]["X-Auth-Token"] = secret;
        }
        let old = options["url"].as_str().unwrap().to_owned();
        let (_, query) = old.split_once('?').unwrap();
        options.insert(
            "url".into(),
            format!("{}/list?{query}", server.url()).into(),
        );
        let found = first(&options.to_string(), ME).await;
        assert_eq!(nodes(&found), ["app@10.0.0.5", "app@10.0.0.6"], "{cloud}");
        clouds += 1;
    }
    assert_eq!(clouds, 4);
}

#[tokio::test]
async fn names_are_made_of_what_the_list_says() {
    let list = json!([
        { "address": "10.0.0.6", "labels": { "role": "web" } },
        { "address": null, "name": "new" },
        { "address": "admin@10.0.0.7" },
    ]);
    let server = HttpServer::start(move |_| ok(list.to_string())).await;
    let options = format!(
        "strategy = 'http'\nurl = '{}'\naddress = 'address'\nnode_basename = '{{labels.role}}'",
        server.url()
    );
    let found = first(&options, ME).await;
    assert_eq!(nodes(&found), ["admin@10.0.0.7", "web@10.0.0.6"]);
    let notes = found.answer.unwrap().notes;
    assert_eq!(notes, ["new is skipped, it has no address at \"address\""]);
}

#[tokio::test]
async fn the_next_source_counts_while_the_first_fails() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("nodes");
    let options = format!(
        "combine = 'fallback'\n\
         [[sources]]\nstrategy = 'file'\npath = '{}'\npolling_interval = '100ms'\n\
         [[sources]]\nstrategy = 'epmd'\nhosts = ['app@10.0.0.7']\n",
        path.display()
    );
    let mut running = start(&options, ME);
    assert_eq!(
        nodes(&running.next().await),
        ["app@10.0.0.7", "app@10.0.0.5"]
    );
    fs::write(&path, "app@10.0.0.5\napp@10.0.0.6\n").unwrap();
    while nodes(&running.next().await) != ["app@10.0.0.5", "app@10.0.0.6"] {}
}

/// The engine counts the answers that lack a node.
#[tokio::test(start_paused = true)]
async fn fixed_list_answers_again_also_as_one_of_several_sources() {
    let fixed = "strategy = 'epmd'\nhosts = ['app@10.0.0.7']\n";
    for options in [
        fixed.to_owned(),
        format!("[[sources]]\n{fixed}[[sources]]\n{fixed}"),
    ] {
        let mut running = start(&options, ME);
        let first = nodes(&running.next().await);
        for _ in 0..3 {
            assert_eq!(nodes(&running.next().await), first);
        }
    }
}

#[test]
fn a_mistake_in_one_of_several_sources_names_it() {
    for (source, expected) in [
        ("strategy = 'dns'", "number 2: query is missing"),
        (
            "strategy = 'dsn'",
            "number 2: strategy = \"dsn\" is not allowed",
        ),
        (
            "strategy = 'local_epmd', health_check = { type = 'tcp', port = 80 }",
            "number 2: health_check applies to the whole topology",
        ),
    ] {
        let options = format!("sources = [{{ strategy = 'local_epmd' }}, {{ {source} }}]");
        let error = build(&options).unwrap_err();
        assert_eq!(error.to_string(), format!("topologies.web: {expected}"));
    }
}
