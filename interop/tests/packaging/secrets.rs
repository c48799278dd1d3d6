//! Plants a marked secret in each place where users write one, and searches all output for its parts.

use std::fs;
use std::process::Command;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
use trunkline_interop::{hex, release, wait, workspace};

use self::Place::{Elixir, Optfile, Toml, Topology, Variable, VmArgs};
use crate::release_hello::{COOKIE, PATIENCE};

/// Each part begins with [`MARK`]. The second secret passes where a space is refused, and in a URL
/// it looks like a port and a path. The third passes in a URL.
const SECRETS: [&str; 3] = [
    "zq7xa/zq7xb$zq7xc zq7xd'zq7xe",
    "1/zq7xb$zq7xc'zq7xe",
    "zq7xa%2Fzq7xb%24zq7xc%20zq7xd%27zq7xe",
];
const MARK: &str = "zq7x";

#[derive(Clone, Copy, Debug)]
enum Place {
    Variable(&'static str),
    Optfile,
    Toml,
    /// The options of this strategy in TOML.
    Topology(&'static str),
    VmArgs,
    /// A topology in `config :trunkline`.
    Elixir,
}

#[rustfmt::skip]
const ROWS: &[(Place, &str)] = &[
    (Variable("RELEASE_COOKIE"), "SECRET"),
    (Variable("ERL_FLAGS"), r#"-setcookie "SECRET""#),
    (Variable("ERL_FLAGS"), r#"-proto_dist inet_tls -ssl_dist_opt client_password "SECRET""#),
    (Variable("ERL_FLAGS"), r#"-proto_dist inet_tls -ssl_dist_opt client_pasword "SECRET""#),
    (Optfile, r#"{password, "SECRET"}"#),
    (Optfile, r#"{certs_keys, #{password => "SECRET"}}"#),
    (Optfile, "{password, SECRET}"),
    (Toml, r#"node.cookie = "SECRET""#),
    (Toml, "admin.token = 'SECRET'"),
    (Toml, r#"admin.token = { env = "SECRET" }"#),
    (Toml, r#"hooks.webhook = "http://me:SECRET@127.0.0.1:1/SECRET""#),
    (Topology("digitalocean"), r#"token = "SECRET", tag_name = "web", api_url = "http://127.0.0.1:1", metadata_url = "http://127.0.0.1:1""#),
    (Topology("consul"), r#"service_name = "web", access_token = "SECRET""#),
    (Topology("consul"), r#"service_name = "web", base_url = "http://me:SECRET@127.0.0.1:1""#),
    (Topology("etcd"), r#"directory = "web", etcd_nodes = ["http://me:SECRET@127.0.0.1:1"]"#),
    (Topology("http"), r#"url = "http://me:SECRET@127.0.0.1:1/""#),
    (Topology("http"), r#"url = "http://127.0.0.1:1/?key=SECRET", headers = { X-Key = "SECRET" }"#),
    (Topology("http"), r#"url = "https://127.0.0.1:1/", proxy = "http://me:SECRET@127.0.0.1:1""#),
    (Topology("postgres"), r#"channel_name = "web", url = "ecto://me:SECRET@127.0.0.1:1/shop""#),
    (Topology("redis"), r#"key = "web", redis = "redis://me:SECRET@127.0.0.1:1""#),
    (Topology("gossip"), r#"secret = "SECRET""#),
    (VmArgs, r#"-proto_dist inet_tls -ssl_dist_opt server_password "SECRET""#),
    (Elixir, r#"strategy: LibclusterPostgres.Strategy, config: [channel_name: "web", url: "ecto://me:SECRET@127.0.0.1:1/shop"]"#),
    (Elixir, r#"strategy: LibclusterPostgres.Strategy, config: [channel_name: "web", password: "SECRET", ssl: [password: ~c"SECRET"]]"#),
    (Elixir, r#"strategy: :http, config: [url: "http://127.0.0.1:1/", token: "SECRET"]"#),
];

#[test]
fn no_part_of_a_secret_reaches_the_debug_log_or_the_output_of_a_command() -> Result<()> {
    let lab = Lab::new()?;
    let (plain, packaged) = (lab.host(1)?, lab.host(2)?);
    let _node = Otp::on(&plain, "app@10.20.0.1", COOKIE.1, &[])?;
    release::copy(&hex::release("singleton_app")?, &packaged.dir().join("app"))?;

    let mut leaks = Vec::new();
    for (place, template) in ROWS {
        let host = if matches!(place, VmArgs | Elixir) {
            &packaged
        } else {
            &plain
        };
        let mut has_run = false;
        for text in SECRETS.map(|it| template.replace("SECRET", it)) {
            let said = output(host, *place, &text)?;
            has_run |= said.contains("serving");
            println!("== {place:?} {text}\n{said}");
            assert!(!matches!(place, VmArgs | Optfile) || said.contains("[node.tls]"));
            let lines = said.lines().filter(|it| it.to_lowercase().contains(MARK));
            leaks.extend(lines.map(|line| format!("{template}: {line}")));
        }
        assert!(
            has_run || !matches!(place, Topology(_) | Elixir),
            "always refused: {template}"
        );
    }
    assert!(leaks.is_empty(), "{leaks:#?}");
    Ok(())
}

/// The output of the commands, and the log of an agent that runs meanwhile or refuses to start.
fn output(host: &Host, place: Place, text: &str) -> Result<String> {
    let variable = plant(host, place, text)?;
    let bin = host.dir().join("app/bin");
    let (program, start) = match place {
        VmArgs | Elixir => (bin.join("trunkline"), (bin.join("app"), "start")),
        _ => (
            workspace::trunkline().into(),
            (workspace::trunkline().into(), "run"),
        ),
    };
    let command = |program, args: &str| -> Command {
        let mut command = host.command(program);
        command
            .args(args.split(' '))
            .env("RELEASE_NODE", format!("app@{}", host.private()));
        command
            .envs([COOKIE, ("TRUNKLINE_LOG", "debug")])
            .envs(variable.clone());
        command
    };

    fs::write(host.dir().join("agent.log"), "")?;
    let mut agent = host.start(command(&start.0, start.1), "agent.log")?;
    wait::until("the agent's start or end", PATIENCE, || {
        (agent.ended().is_some() || agent.output().contains("serving")).then_some(())
    });
    let mut all = String::new();
    for verb in ["config check", "discover", "status", "doctor --report"] {
        let Said { out, err, .. } = Said::of(&mut command(&program, verb))?;
        all.extend([out, err]);
    }
    if agent.ended().is_none() {
        agent.signal(Signal::TERM);
        agent.wait(PATIENCE);
    }
    Ok(all + &agent.output())
}

/// Writes the host's files, and returns the variable to set.
fn plant(host: &Host, place: Place, text: &str) -> Result<Option<(&'static str, String)>> {
    let write = |name, text: &str| fs::write(host.dir().join(name), text);
    let vm_args = "app/releases/0.1.0/vm.args";
    write("trunkline.toml", "")?;
    match place {
        Variable(name) => return Ok(Some((name, text.to_owned()))),
        Optfile => {
            write("tls.conf", &format!("[{{client, [{text}]}}]."))?;
            return Ok(Some((
                "ERL_FLAGS",
                "-proto_dist inet_tls -ssl_dist_optfile tls.conf".to_owned(),
            )));
        }
        Toml => write("trunkline.toml", text)?,
        Topology(strategy) => write(
            "trunkline.toml",
            &format!("topologies.web = {{ strategy = '{strategy}', {text} }}"),
        )?,
        VmArgs => write(vm_args, text)?,
        Elixir => {
            write(vm_args, "")?;
            return Ok(Some(("TOPOLOGIES", format!("[web: [{text}]]"))));
        }
    }
    Ok(None)
}
