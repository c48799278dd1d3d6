//! `kubernetes` with a kubeconfig: how the API is found, and how it knows us.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::support::http_server::{HttpServer, Reply, Request};
use crate::support::kubernetes::recorded;
use crate::support::proxy::Between;
use crate::support::tls::signed;
use crate::support::{cx, line, start, start_with};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use trunkline_discovery::Report;
use trunkline_discovery::config::BuildCx;

const ME: &str = "app@10.244.1.11";

/// A kubeconfig with one context. `cluster` and `user` are YAML in braces.
fn write(path: &Path, cluster: &str, user: &str) {
    let text = format!(
        "apiVersion: v1\nkind: Config\ncurrent-context: here\n\
         contexts:\n- name: here\n  context: {{cluster: c, user: u, namespace: shop}}\n\
         clusters:\n- name: c\n  cluster: {{{cluster}}}\n\
         users:\n- name: u\n  user: {{{user}}}\n"
    );
    fs::write(path, text).unwrap();
}

fn options(path: &Path) -> String {
    format!(
        "strategy = 'kubernetes'\nkubernetes_selector = 'app=web'\n\
         kubernetes_ip_lookup_mode = 'pods'\nkubeconfig = '{}'\n",
        path.display()
    )
}

fn found(report: &Report) -> usize {
    report.answer.as_ref().unwrap().peers.len()
}

/// Lists pods for this token only.
async fn only_for(token: &'static str) -> HttpServer {
    HttpServer::start(move |request: &Request| {
        if request.header("authorization") != Some(&format!("Bearer {token}")) {
            return recorded("401-expired-token");
        }
        assert!(request.target.starts_with("/api/v1/namespaces/shop/pods?"));
        match request.target.contains("watch=1") {
            true => Reply::Hang,
            false => recorded("pods-list"),
        }
    })
    .await
}

#[tokio::test]
async fn client_certificate_is_shown() {
    let signed = signed();
    let list = |_: &Request| recorded("pods-list");
    let server = HttpServer::serve(list, Some(signed.acceptor)).await;
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("config");
    let cluster = format!(
        "server: 'https://127.0.0.1:{}', certificate-authority-data: {}",
        server.port,
        STANDARD.encode(&signed.ca)
    );
    // Data in the file itself, or files beside it.
    fs::write(folder.path().join("client.crt"), &signed.certificate).unwrap();
    fs::write(folder.path().join("client.key"), &signed.secret_key).unwrap();
    let data = format!(
        "client-certificate-data: {}, client-key-data: {}",
        STANDARD.encode(&signed.certificate),
        STANDARD.encode(&signed.secret_key)
    );
    for user in [
        &*data,
        "client-certificate: client.crt, client-key: client.key",
    ] {
        write(&config, &cluster, user);
        let report = start(&options(&config), Some(ME)).next().await;
        assert_eq!(found(&report), 10);
    }
    write(&config, &cluster, "token: hush");
    let report = start(&options(&config), Some(ME)).next().await;
    assert!(line(&report).starts_with(&format!(
        "TLS with https://127.0.0.1:{} failed",
        server.port
    )));
}

#[tokio::test]
async fn token_comes_from_text_file_or_program() {
    let server = only_for("sesame").await;
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("config");
    fs::write(folder.path().join("token"), "\u{feff}sesame\r\n").unwrap();
    let program = folder.path().join("login");
    let script = "#!/bin/sh\n\
        case \"$KUBERNETES_EXEC_INFO\" in *client.authentication.k8s.io/v1*) ;; *) exit 3;; esac\n\
        echo \"{\\\"kind\\\": \\\"ExecCredential\\\", \\\"status\\\": {\\\"token\\\": \\\"$1$WORD\\\"}}\"\n";
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    let exec = "exec: {apiVersion: client.authentication.k8s.io/v1, command: ./login, args: [ses], \
                env: [{name: WORD, value: ame}]}";
    let cluster = format!("server: '{}'", server.url());
    for user in ["token: sesame", "tokenFile: token", exec] {
        write(&config, &cluster, user);
        let report = start(&options(&config), Some(ME)).next().await;
        assert_eq!(found(&report), 10, "{user}");
    }
    let missing = "exec: {apiVersion: v1, command: ./logout, installHint: install it}";
    write(&config, &cluster, missing);
    let said = line(&start(&options(&config), Some(ME)).next().await);
    assert!(
        said.contains("logout: No such file or directory (os error 2) install it"),
        "{said}"
    );
    let traced = "exec: {apiVersion: v1, command: sh, args: [-xc, 'false hush']}";
    write(&config, &cluster, traced);
    let report = start(&options(&config), Some(ME)).next().await;
    let said = format!("{} {report:?}", line(&report));
    assert!(
        said.starts_with("sh: it ended with exit status: 1 · ") && !said.contains("hush"),
        "{said}"
    );
}

/// `ExecCredential` in "Client Authentication (v1)" of the reference of Kubernetes.
#[tokio::test]
async fn program_is_told_the_cluster_only_if_it_asks() {
    let signed = signed();
    let files = signed.files();
    let (config, told) = (files.path().join("config"), files.path().join("told"));
    let all = "certificate-authority: ca.pem, tls-server-name: api.test, disable-compression: true, \
               proxy-url: 'http://127.0.0.1:1', extensions: [{name: other, extension: 1}, \
               {name: client.authentication.k8s.io/exec, extension: {port: 8443, id: '7', 1: on-1}}]";
    let server = "https://127.0.0.1:1";
    let bare = json!({"server": server, "config": null});
    let whole = json!({
        "server": server,
        "tls-server-name": "api.test",
        "certificate-authority-data": STANDARD.encode(&signed.ca),
        "proxy-url": "http://127.0.0.1:1",
        "disable-compression": true,
        "config": {"port": 8443, "id": "7", "1": "on-1"},
    });

    for (more, asks, cluster) in [
        (all, "True", Some(whole)),
        ("proxy-url: ''", "true", Some(bare)),
        (all, "no", None),
    ] {
        // It gives no credentials, so the server is never asked.
        let user = format!(
            "exec: {{apiVersion: v1, provideClusterInfo: {asks}, command: sh, \
             args: [-c, 'printenv KUBERNETES_EXEC_INFO > \"$0\"', '{}']}}",
            told.display()
        );
        write(&config, &format!("server: '{server}', {more}"), &user);
        let said = line(&start(&options(&config), Some(ME)).next().await);
        assert!(said.contains("printed no ExecCredential"), "{said}");

        let info: Value = serde_json::from_slice(&fs::read(&told).unwrap()).unwrap();
        assert_eq!(info["spec"].get("cluster"), cluster.as_ref());
    }
}

#[tokio::test]
async fn server_name_is_verified_directly_and_through_proxy_url() {
    let (signed, server) = (signed(), only_for("sesame").await);
    let files = signed.files();
    let config = files.path().join("config");
    let proxy = Between::proxy(signed.for_anyone.clone()).await;
    let front = Between::front(signed.for_anyone, server.port).await;
    let direct = format!("server: 'https://localhost:{}'", front.port);
    let (port, login) = (server.port, proxy.with_login());
    let proxied = format!("server: 'https://far.test:{port}', proxy-url: '{login}'");
    let look = async |cluster: &str, name: &str, more: &str| {
        let cluster =
            format!("{cluster}, certificate-authority: ca.pem, tls-server-name: '{name}'");
        write(&config, &cluster, "token: sesame");
        start(&(options(&config) + more), Some(ME)).next().await
    };
    for cluster in [&direct, &proxied] {
        for name in ["api.test", "127.0.0.1"] {
            assert_eq!(found(&look(cluster, name, "").await), 10);
        }
        for name in ["other.test", ""] {
            let said = line(&look(cluster, name, "").await);
            assert!(said.contains("is for another name"), "{said}");
        }
    }
    assert_eq!(front.log()[0], "api.test");
    assert_eq!(proxy.log()[0], format!("far.test:{port}"));
    let refusing = format!("{direct}, proxy-url: 'http://127.0.0.1:{}'", proxy.port);
    assert!(line(&look(&refusing, "api.test", "").await).contains("check proxy-url"));
    assert_eq!(
        found(&look(&refusing, "api.test", "proxy = false").await),
        10
    );
}

/// The headers are those of "User impersonation" in the documentation of Kubernetes.
#[tokio::test]
async fn lists_and_watches_act_as_the_impersonated_user() {
    let server = only_for("sesame").await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let user = "token: sesame, as: jane, as-uid: '7', as-groups: [dev, ops], \
                as-user-extra: {acme.com/project: [shop]}";
    write(file.path(), &format!("server: '{}'", server.url()), user);
    let mut running = start(&options(file.path()), Some(ME));
    assert_eq!(found(&running.next().await), 10);
    server.seen(2).await;
    for request in server.requests() {
        let sent = request.headers.iter().filter_map(|(name, value)| {
            Some(format!("{}={value}", name.strip_prefix("impersonate-")?))
        });
        let expected = "user=jane uid=7 group=dev group=ops extra-acme.com%2fproject=shop";
        assert_eq!(sent.collect::<Vec<_>>().join(" "), expected);
    }
}

/// As `kubectl` does outside of a pod.
#[tokio::test]
async fn files_of_kubectl_are_merged() {
    let server = only_for("sesame").await;
    let folder = tempfile::tempdir().unwrap();
    let (first, second) = (folder.path().join("first"), folder.path().join("second"));
    let unused = "clusters:\n- name: unused\n  cluster: {}\n";
    let users = "users:\n- name: u\n  user: {token: sesame}\n";
    fs::write(&first, format!("{unused}{users}")).unwrap();
    write(
        &second,
        &format!("server: '{}'", server.url()),
        "token: other",
    );
    let mut cx: BuildCx = cx();
    let list = format!("{}:/nowhere:{}", first.display(), second.display());
    cx.env.set("KUBECONFIG", list);
    let options = "strategy = 'kubernetes'\nkubernetes_selector = 'app=web'\n\
                   kubernetes_ip_lookup_mode = 'pods'";
    let report = start_with(options, Some(ME), &cx).next().await;
    assert_eq!(found(&report), 10);
    assert_eq!(report.source.0, "web/pods");
}

#[tokio::test]
async fn odd_files_are_refused_without_their_secrets() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let with = |cluster: &str, user: &str| {
        write(file.path(), cluster, user);
        fs::read_to_string(file.path()).unwrap()
    };
    let server = "server: 'https://127.0.0.1'";
    for (text, why) in [
        (String::new(), "it has no current-context"),
        ("hush".into(), "it has not the fields of a kubeconfig"),
        ("a: [hush".into(), "is not YAML"),
        ("current-context: a".into(), "it has no context \"a\""),
        (
            "current-context: a\ncontexts: [{name: a, context: {cluster: b}}]".into(),
            "it has no cluster \"b\"",
        ),
        (with("server: nowhere", "token: hush"), "server: "),
        (
            with(
                &format!("{server}, insecure-skip-tls-verify: true"),
                "token: hush",
            ),
            "insecure-skip-tls-verify is not supported here",
        ),
        (
            with(
                server,
                "client-key-data: 'hush!', client-certificate-data: aaaa",
            ),
            "client-key-data is not Base64",
        ),
        (
            with(
                server,
                "client-key-data: aaaa, client-certificate-data: aaaa",
            ),
            "there is no client certificate in PEM form",
        ),
        (
            with(
                server,
                r#"client-key-data: "aa\naa\r\n", client-certificate-data: aaaa"#,
            ),
            "there is no client certificate in PEM form",
        ),
        (with("", "token: hush"), "server: "),
        ("a: &a hush\nb: *a".into(), "kubectl config view --raw"),
        (with(server, "as-groups: [dev]"), "need as"),
        (
            with(&format!("{server}, proxy-url: 'ftp://me:hush@p'"), ""),
            "proxy-url can't be used: its scheme",
        ),
        (
            with(server, "username: hush, password: hush"),
            "username and auth-provider",
        ),
    ] {
        fs::write(file.path(), text).unwrap();
        let error = line(&start(&options(file.path()), Some(ME)).next().await);
        assert!(error.contains(why) && !error.contains("hush"), "{error}");
    }
    let missing = start(&options(Path::new("/nowhere/config")), Some(ME));
    let error = line(&{ missing }.next().await);
    assert!(error.contains("/nowhere/config: No such file"), "{error}");
}
