//! Cloud Firewalls, with stand-ins for the API and the metadata service.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};
use serde_json::json;
use trunkline_interop::digitalocean::metadata::{Ipv6Form, Metadata};
use trunkline_interop::digitalocean::{Droplet, Firewalls};
use trunkline_interop::netns::Lab;

use crate::firewall::{configure, firewall, guide};

#[test]
fn rules_are_added_only_to_a_covering_firewall() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let droplet = Droplet::of(&host, "web-1").tagged(&["web"]);
    let _metadata = Metadata::start(&host, &droplet, Ipv6Form::LongUpper)?;
    let api = Firewalls::start(host.listen((Ipv4Addr::LOCALHOST, 8000))?, &droplet)?;
    let _ssh = host.listen((Ipv4Addr::UNSPECIFIED, 22))?;
    let topology = "strategy = 'digitalocean'\ntag_name = 'web'\napi_url = 'http://127.0.0.1:8000'";
    let (dry_run, apply) = guide("digitalocean")?;
    configure(&host, &format!("{topology}\ntoken = 'wrong'"))?;
    assert!(firewall(&host, 1, &apply)?.err.contains("401"));
    configure(
        &host,
        &format!("{topology}\ntoken = '{}'", Firewalls::TOKEN),
    )?;

    // They fill the first page.
    let others: Vec<_> = (0..200)
        .map(|n| json!({"id": format!("db-{n}"), "tags": ["db"]}))
        .collect();
    api.all().clone_from(&others);
    let said = firewall(&host, 1, &apply)?;
    ensure!(
        said.err.contains("would close: 22/tcp") && !said.err.contains("8000"),
        "{said:?}"
    );

    let rule = |ports| json!({"protocol": "tcp", "ports": ports, "sources": {"tags": ["web"]}});
    // The API writes "all ports" as 0, and Terraform as a range.
    for (key, value, all_ports) in [
        ("tags", json!("web"), "0"),
        ("droplet_ids", json!(droplet.id), "1-65535"),
    ] {
        let wide =
            json!({"protocol": "tcp", "ports": all_ports, "sources": {"addresses": ["0.0.0.0/0"]}});
        let covering = json!({"id": "f-1", "name": "web", key: [value], "inbound_rules": [wide], "outbound_rules": null});
        api.all().push(covering.clone());
        let said = firewall(&host, 0, &dry_run)?;
        ensure!(
            said.out
                .contains("add-rules f-1 --inbound-rules 'protocol:tcp,ports:4369,tag:web "),
            "{said:?}"
        );
        ensure!(said.err.contains("also opens TCP 1-65535"), "{said:?}");
        assert_eq!(api.all()[200], covering);
        for word in ["changed", "unchanged"] {
            assert!(firewall(&host, 0, &apply)?.out.starts_with(word));
        }
        let after = api.all().remove(200);
        assert_eq!(
            after["inbound_rules"],
            json!([wide, rule("4369"), rule("9370-9380")])
        );
        assert_eq!(
            after["outbound_rules"][1]["destinations"],
            json!({"tags": ["web"]})
        );
    }
    assert_eq!(*api.all(), others);
    Ok(())
}
