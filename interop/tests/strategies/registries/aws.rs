mod cases;
mod chain;

use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result};
use serde_json::Value;
use trunkline_discovery::Env;
use trunkline_discovery::config::BuildCx;
use trunkline_interop::process::run;
use trunkline_interop::workspace;
use trunkline_interop::workspace::conda;

use crate::registries::PATIENCE;
use crate::registries::member::Member;
use crate::registries::server::{Server, free_ports};

/// moto checks the signature of each request, and that the policy on the strategy's page allows it.
#[test]
fn instances_and_tasks_are_found_with_the_documented_policies() -> Result<()> {
    let moto = conda("moto_server")?;
    let python = moto.with_file_name("python");
    let [port] = free_ports();
    let _server = Server::new(port, move |dir| {
        let mut command = alone(&moto);
        // The requests that create the first user.
        command.env("INITIAL_NO_AUTH_ACTION_COUNT", "3");
        command.current_dir(dir).arg("-H127.0.0.1");
        command.arg(format!("-p{port}"));
        command
    });
    let url = format!("http://127.0.0.1:{port}");
    let script = workspace::root().join("interop/tests/strategies/registries/moto.py");
    let made = run(alone(&python)
        .arg(script)
        .args([&url, &policy("ec2")?, &policy("ecs")?]))?;
    let made: Value = serde_json::from_str(&made)?;

    let (ec2, ecs) = (keys(&made["ec2"]), keys(&made["ecs"]));
    let tag =
        |value| format!("strategy = 'ec2'\nec2_tagname = 'cluster'\nec2_tagvalue = '{value}'\n");
    let shop = format!("{}tags = {{ env = 'prod' }}\n", tag("shop"));
    let group = "strategy = 'ec2'\nautoscaling_group = 'web'\n";
    let tasks = "strategy = 'ecs'\ncluster = 'shop'\n";
    for (options, keys, expected) in [
        (&*shop, &ec2, &made["shop"]),
        (&shop, &keys(&made["session"]), &made["shop"]),
        // More than a page.
        (&tag("many"), &ec2, &made["many"]),
        (group, &ec2, &made["group"]),
        (&format!("{tasks}family = 'web'\n"), &ecs, &made["tasks"]),
        (
            &format!("{tasks}service_name = 'web'\n"),
            &ecs,
            &made["tasks"],
        ),
    ] {
        let expected = expected.as_array().context("addresses")?.iter();
        let expected = expected.filter_map(Value::as_str);
        let mut expected: Vec<_> = expected.map(|ip| format!("app@{ip}")).collect();
        expected.sort();
        assert_eq!(look(options, &url, keys), Ok(expected), "{options}");
    }
    let denied = look(&shop, &url, &ecs).expect_err("it has another policy");
    assert!(
        denied.contains("do not allow ec2:DescribeInstances"),
        "{denied}"
    );
    let mut wrong = ec2;
    wrong[1].1 = "wrong".into();
    let refused = look(&shop, &url, &wrong).expect_err("the secret is wrong");
    assert!(
        refused.contains("does not accept the credentials"),
        "{refused}"
    );
    Ok(())
}

/// A program of moto that asks no metadata service and reads no settings of this machine.
fn alone(program: &std::path::Path) -> Command {
    let mut command = Command::new(program);
    command.env_clear();
    command
        .env("HOME", "/nonexistent")
        .env("AWS_EC2_METADATA_DISABLED", "true");
    command
}

/// The policy on the page of a strategy.
fn policy(strategy: &str) -> Result<String> {
    let page = workspace::root().join(format!("docs/strategies/{strategy}.md"));
    let page = fs::read_to_string(page)?;
    let block = page.split("```json\n").nth(1);
    let block = block.and_then(|rest| rest.split("```").next());
    block.map(str::to_owned).context("a policy in JSON")
}

/// The variables with a key of moto.
fn keys(made: &Value) -> Vec<(&'static str, String)> {
    let names = [
        ("AWS_ACCESS_KEY_ID", "AccessKeyId"),
        ("AWS_SECRET_ACCESS_KEY", "SecretAccessKey"),
        ("AWS_SESSION_TOKEN", "SessionToken"),
    ];
    let set = names
        .iter()
        .filter_map(|(name, key)| Some((*name, made[*key].as_str()?)));
    set.map(|(name, text)| (name, text.to_owned())).collect()
}

/// The first answer of a topology, in an environment with nothing but these variables.
fn look(options: &str, url: &str, keys: &[(&'static str, String)]) -> Result<Vec<String>, String> {
    let mut env: Env = keys.iter().cloned().collect();
    env.set("AWS_EC2_METADATA_DISABLED", "true");
    let options = format!("{options}region = 'eu-west-1'\nendpoint = '{url}'\n");
    let mut cx = BuildCx::new(env);
    // On a busy machine moto needs more than the default of 10 s for a page of 500 instances.
    cx.timeout = PATIENCE;
    Member::start_in("app@192.0.2.1", &options, &cx).first()
}
