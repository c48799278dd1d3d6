use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result};
use serde_json::Value;
use trunkline_interop::process::run;
use trunkline_interop::wait;
use trunkline_interop::workspace::conda;

use crate::registries::hardened::{NODE, certificates, member, server_files};
use crate::registries::server::free_ports;
use crate::registries::{PATIENCE, nomad};

#[test]
fn nomad_answers_with_a_client_certificate_and_on_the_task_api() -> Result<()> {
    let program = conda("nomad")?;
    let (folder, mut variables) = certificates("NOMAD")?;
    let ports: [u16; 3] = free_ports();
    let hardening = format!(
        "acl {{\nenabled = true\n}}\ntls {{\nhttp = true\nverify_https_client = true\n{}\n}}\n",
        server_files(folder.path())
    );
    let _server = nomad::agent(ports, hardening)?;
    variables.push((
        "NOMAD_ADDR".into(),
        format!("https://127.0.0.1:{}", ports[0]),
    ));
    let nomad = |args: &[&str], variables: &[(String, String)]| {
        run(Command::new(&program)
            .args(args)
            .envs(variables.iter().cloned()))
    };
    let made = wait::until("the first token", PATIENCE, || {
        nomad(&["acl", "bootstrap", "-json"], &variables).ok()
    });
    let made: Value = serde_json::from_str(&made)?;
    let token = made["SecretID"].as_str().context("a token")?;
    variables.push(("NOMAD_TOKEN".into(), token.into()));

    // The task hands its variables over, and a short path to its socket.
    let at = folder.path().display();
    let script = format!(
        "ln -s $NOMAD_SECRETS_DIR {at}/secrets; env > {at}/new; mv {at}/new {at}/env; exec sleep 600"
    );
    let task = format!("args = [\"-c\", \"{script}\"]\n}}\nidentity {{\nenv = true");
    let job = nomad::job(1).replace("/bin/sleep", "/bin/sh");
    fs::write(
        folder.path().join("job.hcl"),
        job.replace(r#"args = ["600"]"#, &task),
    )?;
    nomad(
        &["job", "run", "-detach", &format!("{at}/job.hcl")],
        &variables,
    )?;
    member("nomad", "", &variables).until_lists(&[NODE]);

    let of_task = wait::until("the task", PATIENCE, || {
        wait::seen(fs::read_to_string(format!("{at}/env"))).ok()
    });
    let of_task = of_task.lines().filter_map(|line| line.split_once('='));
    let of_task: Vec<_> = of_task
        .map(|(name, value)| (name.into(), value.into()))
        .collect();
    let socket = format!("base_url = 'unix://{at}/secrets/api.sock'");
    let in_task = member("nomad", &socket, &of_task);
    in_task.until_lists(&[NODE]);
    nomad(&["job", "stop", "-detach", "-purge", "app1"], &variables)?;
    member("nomad", "", &variables).until_lists(&[]);
    Ok(())
}
