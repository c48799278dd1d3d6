//! `trunkline firewall kubernetes`. The server validates and stores the policies; no network plugin
//! enforces them.

use std::fs;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use trunkline_interop::kubernetes::Cluster;
use trunkline_interop::netns::Lab;
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

use crate::kubernetes::{PATIENCE, SERVER};

const POLICIES: &str = "/apis/networking.k8s.io/v1/namespaces/shop/networkpolicies";

#[test]
fn network_policy_is_applied_only_beside_a_covering_one() -> Result<()> {
    let lab = Lab::new()?;
    let cluster = Cluster::start(lab.host(SERVER)?, "secret-token")?;
    cluster.allow_pods()?;
    let host = lab.host(1)?;
    let configure = |text: String| fs::write(host.dir().join("trunkline.toml"), text);
    let firewall = |code, flags: &[&str]| -> Result<Value> {
        let mut command = host.command(workspace::trunkline());
        let said = Said::of(
            command
                .args(["firewall", "kubernetes", "--port", "9100-9110", "--json"])
                .args(flags),
        )?;
        ensure!(said.code == code, "{said:?}");
        Ok(serde_json::from_str(&said.out)?)
    };
    let create = |path, object: Value| cluster.ask("POST", path, Some(&object));
    let stored = || -> Result<Value> {
        Ok(serde_json::from_str::<Value>(&cluster.ask("GET", POLICIES, None)?)?["items"].take())
    };
    let policy = |name, app, direction| {
        let spec =
            json!({"podSelector": {"matchLabels": {"app": app}}, "policyTypes": [direction]});
        create(POLICIES, json!({"metadata": {"name": name}, "spec": spec}))
    };
    let metadata = json!({"name": "web", "labels": {"app": "web"}});
    let container = json!({"name": "web", "image": "web", "ports": [{"containerPort": 4000}, {"containerPort": 4369}]});
    create(
        "/api/v1/namespaces/shop/pods",
        json!({"metadata": metadata, "spec": {"containers": [container]}}),
    )?;
    configure(cluster.options())?;
    assert!(
        firewall(1, &["--apply"])?["refusal"]
            .to_string()
            .contains("403")
    );

    // The rights that the guide names.
    let role = json!({"rules": [
        {"apiGroups": [""], "resources": ["pods", "services"], "verbs": ["list"]},
        {"apiGroups": ["networking.k8s.io"], "resources": ["networkpolicies"], "verbs": ["list", "create", "patch"]},
    ]});
    cluster.ask(
        "PATCH",
        "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles/agent",
        Some(&role),
    )?;
    policy("db", "db", "Ingress")?;
    policy("egress", "web", "Egress")?;
    wait::until("the refusal lists the port", PATIENCE, || {
        (firewall(1, &["--apply"]).ok()?["would_close"] == json!(["4000/tcp"])).then_some(())
    });

    policy("ingress", "web", "Ingress")?;
    let printed = firewall(0, &[])?;
    assert!(stored()?[3].is_null());
    assert_eq!(firewall(0, &["--apply"])?["changed"], true);
    let applied = stored()?;
    let spec = &applied[3]["spec"];
    assert_eq!(*spec, printed["rules"]["items"][0]["spec"]);
    assert_eq!(
        spec["ingress"][0]["ports"],
        json!([{"protocol": "TCP", "port": 4369}, {"protocol": "TCP", "port": 9100, "endPort": 9110}])
    );
    assert_eq!(
        spec["ingress"][0]["from"][0]["podSelector"]["matchExpressions"],
        json!([{"key": "app", "operator": "In", "values": ["web"]}])
    );

    // A service with labels of its own gives the same policy.
    let service = json!({"metadata": {"name": "web", "labels": {"role": "dist"}}, "spec": {"clusterIP": "None", "selector": {"app": "web"}}});
    create("/api/v1/namespaces/shop/services", service)?;
    configure(
        cluster
            .options()
            .replace("'pods'", "'endpoints'")
            .replace("app=web", "role=dist"),
    )?;
    assert_eq!(firewall(0, &["--apply"])?["changed"], false);
    assert_eq!(stored()?, applied);

    configure(
        cluster
            .options()
            .replace("app=web", "app in (web, api),tier!=db,!canary,app"),
    )?;
    for changed in [true, false] {
        assert_eq!(
            firewall(0, &["--apply", "--allow", "fd00::/64"])?["changed"],
            changed
        );
    }
    Ok(())
}
