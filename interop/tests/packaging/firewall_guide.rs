//! The firewall guide's way to give a release's command the variables of its unit.

use anyhow::Result;
use trunkline_interop::netns::Lab;
use trunkline_interop::systemd::Systemd;

use crate::release_hello::{Project, block};

/// A shell would cut this value at the `&`, and expand `$word`.
const URL: &str = "ecto://app:pass$word@db/app?ssl=true&pool_size=2";

#[test]
fn command_of_a_release_gets_the_variables_that_runtime_exs_needs() -> Result<()> {
    let lab = Lab::new()?;
    let project = Project::new(lab.dir());
    project.remove_dns_cluster();
    project.add_package();
    let runtime = format!(
        r#"import Config
        "{URL}" = System.fetch_env!("DATABASE_URL")
        config :trunkline, start: :child, topologies: [web: [strategy: :epmd, config: [hosts: [:"hello@10.0.0.5", :"hello@10.0.0.6"]]]]"#
    );
    project.write("config/runtime.exs", &runtime);
    project.build("my_app");

    let systemd = Systemd::boot()?;
    systemd.add_address("10.0.0.5")?;
    systemd.sh("mkdir -p /opt")?;
    systemd.copy(&project.root.join("my_app"), "/opt/my_app")?;
    systemd.write("/etc/trunkline/secrets", &format!("DATABASE_URL={URL}"))?;

    let command = "trunkline firewall nftables --port 9370-9380";
    let plain = systemd.sh(&format!("/opt/my_app/bin/{command}"))?;
    assert!(!plain.out.contains("10.0.0.6"), "{plain:?}");
    let function = block("docs/guides/firewall.md", "systemd-run");
    let said = systemd.sh(&format!("{function}\n{command}"))?;
    assert!(said.code == 0 && said.out.contains("10.0.0.6"), "{said:?}");

    // The child may get other topologies.
    let said = systemd.sh(&format!("{function}\n{command} --apply 2>&1"))?;
    assert!(
        said.code != 0 && said.out.contains("the firewall is unchanged"),
        "{said:?}"
    );
    Ok(())
}
