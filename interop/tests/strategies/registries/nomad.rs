use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use trunkline_interop::process::run;
use trunkline_interop::wait;
use trunkline_interop::workspace::conda;

use crate::registries::PATIENCE;
use crate::registries::member::Member;
use crate::registries::server::{Server, free_ports};
use crate::registries::silent;

/// Two jobs on one host, as if they had addresses of their own.
#[test]
fn nodes_are_found_while_their_jobs_run() -> Result<()> {
    let program = conda("nomad")?;
    let ports: [u16; 3] = free_ports();
    let [http, ..] = ports;
    let mut server = agent(ports, String::new())?;
    let nomad = |args: &[&str]| {
        let mut command = Command::new(&program);
        command.env("NOMAD_ADDR", format!("http://127.0.0.1:{http}"));
        run(command.args(args))
    };
    let jobs = tempfile::tempdir()?;
    for n in [1, 2] {
        let file = jobs.path().join(format!("{n}.hcl"));
        fs::write(&file, job(n))?;
        let file = file.to_string_lossy();
        // Nomad refuses requests until it has elected itself leader.
        wait::until("the job", PATIENCE, || {
            nomad(&["job", "run", "-detach", &file]).ok()
        });
    }
    let options = |port, interval| {
        format!(
            "strategy = 'nomad'\nbase_url = 'http://127.0.0.1:{port}'\nservice_name = 'my-app'\npolling_interval = '{interval}'\n"
        )
    };
    let [a, b] = ["app@10.0.0.1", "app@10.0.0.2"];
    let first = Member::start(a, &options(http, "500ms"));
    first.until_lists(&[a, b]);

    let before = first.answers();
    server.stop();
    first.until_fails();
    server.start();
    first.until_answers_again();
    first.until_lists(&[a, b]);
    let lists = first.lists_since(before);
    assert!(lists.iter().all(|list| list.len() == 2), "{lists:?}");

    let silenced = silent::member(http, "index=", |port| options(port, "1h"));
    nomad(&["job", "stop", "-detach", "-purge", "app2"])?;
    first.until_lists(&[a]);
    nomad(&["job", "stop", "-detach", "-purge", "app1"])?;
    first.until_lists(&[]);
    silenced.until_lists(&[]);
    Ok(())
}

/// A server and a client in one. `more` is added to their configuration.
pub(super) fn agent(ports: [u16; 3], more: String) -> Result<Server> {
    let program = conda("nomad")?;
    Ok(Server::new(ports[0], move |dir| {
        fs::write(dir.join("agent.hcl"), config(dir, ports) + &more).expect("the folder is ours");
        let mut agent = Command::new(&program);
        agent.env("CHECKPOINT_DISABLE", "1");
        agent.current_dir(dir).args(["agent", "-config=agent.hcl"]);
        agent
    }))
}

/// Turns cloud detection off, because Nomad would query the metadata services.
fn config(dir: &Path, [http, rpc, serf]: [u16; 3]) -> String {
    format!(
        r#"
data_dir = "{}/data"
bind_addr = "127.0.0.1"
disable_update_check = true
advertise {{
  http = "127.0.0.1"
  rpc = "127.0.0.1"
  serf = "127.0.0.1"
}}
ports {{
  http = {http}
  rpc = {rpc}
  serf = {serf}
}}
consul {{
  address = "127.0.0.1:{http}"
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}}
server {{
  enabled = true
  bootstrap_expect = 1
}}
client {{
  enabled = true
  network_interface = "lo"
  options = {{
    "fingerprint.allowlist" = "arch,cgroup,cpu,host,memory,network,nomad,signal,storage"
    "driver.allowlist" = "raw_exec"
  }}
}}
plugin "raw_exec" {{
  config {{
    enabled = true
  }}
}}
"#,
        dir.display()
    )
}

pub(super) fn job(n: u8) -> String {
    format!(
        r#"
job "app{n}" {{
  group "node" {{
    service {{
      name = "my-app"
      provider = "nomad"
      address = "10.0.0.{n}"
    }}
    task "node" {{
      driver = "raw_exec"
      config {{
        command = "/bin/sleep"
        args = ["600"]
      }}
      resources {{
        cpu = 10
        memory = 10
      }}
    }}
  }}
}}
"#
    )
}
