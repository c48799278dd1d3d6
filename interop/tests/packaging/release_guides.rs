//! Follows the guides for rebar3 and for Gleam with their own code blocks: a new project becomes a
//! cluster of two hosts.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::{Process, installed, run};
use trunkline_interop::turn::Turn;
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

use crate::release_hello::block;

const PATIENCE: Duration = Duration::from_secs(180);

const STARTS: &str = "the counter starts";

#[test]
fn relx_release_becomes_a_cluster_and_obeys_other_shells() -> Result<()> {
    installed("rebar3", "rebar3")?;
    let site = Site::new("relx")?;
    let [first, second] = &site.hosts;
    site.sh(&site.desk, &site.block("rebar3 new")?)?;
    let project = site.desk.dir().join("my_app");
    let config = fs::read_to_string(project.join("rebar.config"))?;
    let generated = r#"{vm_args, "./config/vm.args"}"#;
    ensure!(config.contains(generated) && site.guide.contains(generated));
    let config = config.replace(generated, &site.block("{overlay,")?);
    fs::write(project.join("rebar.config"), config)?;
    add_boot_step(&site, &project.join("apps/my_app/src"))?;
    for step in ["> config/vm.args.src", "> config/start.sh", "as prod"] {
        site.sh(&site.desk, &format!("cd my_app\n{}", site.block(step)?))?;
    }
    site.ship(&project.join("_build/prod/rel/my_app"))?;

    let start = site.block("trunkline exec --")?.replace('…', &site.cookie);
    let old = site.start(first, &start)?;
    until_printed(&old, STARTS);
    let mut nodes = [old, site.start(second, &start)?];
    let eval = |host, code: &str| site.sh(host, &format!("my_app/bin/my_app eval '{code}.'"));
    let next = |host| Some(eval(host, "my_app_counter:next()").ok()?.out);
    wait::until("the second application", PATIENCE, || {
        eval(second, "[_, _] = supervisor:which_children(my_app_sup)").ok()
    });
    assert_eq!(next(second).as_deref(), Some("1\n"));
    assert!(!nodes[1].output().contains(STARTS));

    let seen = site.sh(first, &site.block("my_app ping")?)?;
    assert!(
        seen.out.ends_with("2\npong\n['my_app@10.20.0.2']\n"),
        "{seen:?}"
    );
    assert_eq!(seen.err, "");
    let name = site.sh(second, "my_app/bin/my_app eval 'node().'")?;
    assert_eq!(name.out, "'my_app@10.20.0.2'\n");
    has_no_warning(&nodes[0]);

    // Only the user's own file has the cookie.
    for pid in first.pids() {
        let arguments = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        // The test's own shell has the typed line.
        let arguments = String::from_utf8_lossy(&arguments).replace(start.trim(), "");
        assert!(!arguments.contains(&site.cookie), "{arguments}");
    }
    let mode =
        "grep -rlF \"$(head -1 ~/.erlang.cookie)\" my_app ~/.erlang.cookie | xargs stat -c %a";
    assert_eq!(site.sh(first, mode)?.out, "600\n");

    let stop = site.block("my_app stop")?;
    site.sh(first, &stop)?;
    assert!(nodes[0].wait(PATIENCE).success(), "{}", nodes[0].output());
    until_printed(&nodes[1], STARTS);
    assert_eq!(next(second).as_deref(), Some("1\n"));

    // The counter can't start while another process has its name. The node outlasts more failures
    // than its supervisor allows.
    let take_name = "Old = global:whereis_name(my_app_counter), \
        global:re_register_name(my_app_counter, whereis(init)), exit(Old, kill)";
    eval(second, take_name)?;
    wait::until("three failed starts", PATIENCE, || {
        let output = wait::seen(nodes[1].output());
        output.matches("already_started").nth(2).map(drop)
    });
    for step in [
        "global:unregister_name(my_app_counter)",
        "gen_server:stop({global, my_app_counter})",
    ] {
        eval(second, step)?;
        wait::until(step, PATIENCE, || next(second).filter(|it| it == "1\n"));
    }

    // Without `exec` the step runs no command, which would say that it has given up.
    let alone = "erl -noshell -pa my_app/lib/my_app-*/ebin -eval 'ignore = my_app_cluster:await_peers(), halt()'";
    assert_eq!(site.sh(first, alone)?.out, "");
    // Without an agent and without the configuration nothing gives a name.
    let down = Said::of(&mut site.shell(first, "cd my_app; bin/my_app ping"))?;
    assert_eq!((down.code, &*down.out), (1, "Node is not running!\n"));

    // With IPv6 and a fixed port, which the script's own node must not take.
    let name = format!("my_app@{}", first.fly6());
    let flags = format!("exec --name {name} --dist-port 9100");
    let mut node = site.start(first, &start.replace("exec", &flags))?;
    let seen = site.sh(first, "my_app/bin/my_app rpc erlang node")?;
    assert_eq!(seen.out, format!("'{name}'\n"));
    let ports = first.run("epmd", &["-names"])?;
    assert!(ports.contains("name my_app at port 9100"), "{ports}");
    site.sh(first, &stop)?;
    assert!(node.wait(PATIENCE).success(), "{}", node.output());
    Ok(())
}

/// Adds the guide's modules and its supervisor.
fn add_boot_step(site: &Site, source: &Path) -> Result<()> {
    for module in ["my_app_cluster", "my_app_counter"] {
        let code = site.block(&format!("-module({module})"))?;
        fs::write(source.join(format!("{module}.erl")), code)?;
    }
    let init = site.block("one_for_one")?;
    let supervisor = fs::read_to_string(source.join("my_app_sup.erl"))?;
    let (head, _) = supervisor.split_once("init([]) ->").context("init")?;
    Ok(fs::write(
        source.join("my_app_sup.erl"),
        format!("{head}{init}"),
    )?)
}

#[test]
fn gleam_shipment_becomes_a_cluster() -> Result<()> {
    let gleam = workspace::root().join("target/gleam/bin/gleam");
    ensure!(gleam.is_file(), "gleam is missing: run cargo xtask setup");
    let site = Site::new("gleam")?;
    let [first, second] = &site.hosts;
    symlink(gleam, site.lab.dir().join("bin/gleam"))?;
    site.sh(&site.desk, &site.block("gleam new")?)?;
    let project = site.desk.dir().join("my_app");
    // The lab can't reach hex.pm, and the guide's program imports nothing.
    fs::remove_dir_all(project.join("test"))?;
    let manifest = fs::read_to_string(project.join("gleam.toml"))?;
    let (manifest, _) = manifest
        .split_once("[dependencies]")
        .context("gleam.toml")?;
    fs::write(project.join("gleam.toml"), manifest)?;
    fs::write(project.join("src/my_app.gleam"), site.block("fn main")?)?;
    let module = block("docs/guides/relx.md", "-module(my_app_cluster)");
    fs::write(project.join("src/my_app_cluster.erl"), module)?;
    assert!(site.guide.matches("@external").count() <= 5);
    let build = site.block("gleam export")?;
    site.sh(&site.desk, &format!("cd my_app\n{build}"))?;
    site.ship(&project.join("build/erlang-shipment"))?;

    // The first host has only the variable. On the second a file takes precedence over it.
    let start = site.block("trunkline exec --")?;
    let start = format!("{}exec {start}", site.block("export RELEASE_COOKIE")?);
    let file = format!(
        "echo {} | install -m 0400 /dev/stdin ~/.erlang.cookie",
        site.cookie
    );
    site.sh(second, &file)?;
    let old = site.start(first, &start.replace('…', &site.cookie))?;
    until_printed(&old, "tick");
    let other = start.replace('…', "another-QWERTZUIOPASDF");
    let mut nodes = [old, site.start(second, &other)?];

    let look = site.block("trunkline status")?;
    for (host, node, peer) in [(first, &nodes[0], second), (second, &nodes[1], first)] {
        let peer = format!("my_app@{}", peer.private());
        let seen = site.sh(host, &look)?;
        assert!(seen.out.ends_with(&format!("['{peer}']\n")), "{seen:?}");
        wait::until("the program prints its peer", PATIENCE, || {
            let output = node.output();
            let mut lines = output.lines();
            lines
                .any(|it| it.starts_with('[') && it.contains(&peer))
                .then_some(())
        });
    }
    has_no_warning(&nodes[0]);
    let unused = ".erlang.cookie, not the other one in RELEASE_COOKIE";
    assert!(nodes[1].output().contains(unused));
    assert!(site.sh(second, "trunkline status")?.out.contains(unused));
    // On a busy machine it may also find a node overloaded.
    let doctor = site
        .sh(first, "trunkline doctor --json --timeout 60s || true")?
        .out;
    assert_eq!(doctor.matches(unused).count(), 1, "{doctor}");

    // The new node has had its peer from its first line on, and starts no copy until that one stops.
    let output = nodes[1].output();
    assert!(
        !output.contains("\n[]") && !output.contains("tick"),
        "{output}"
    );
    assert_eq!(nodes[0].output().matches("the clock starts").count(), 1);
    nodes[0].signal(Signal::TERM);
    assert!(nodes[0].wait(PATIENCE).success(), "{}", nodes[0].output());
    until_printed(&nodes[1], "tick");

    // It restarts in the same home, as the guide for a new cookie says.
    let new = "theNewCookie-QWERTZUIOPASDF";
    let config = first.dir().join("trunkline.toml");
    let one_cookie = fs::read_to_string(&config)?;
    let both = block("docs/guides/new-cookie.md", "OLD_COOKIE");
    fs::write(&config, format!("{one_cookie}{both}\n"))?;
    let renewed = format!(
        "export OLD_COOKIE={}\n{}",
        site.cookie,
        start.replace('…', new)
    );
    let mut node = site.start(first, &renewed)?;
    let call = "trunkline wait --min-peers 1 --timeout 3m; trunkline rpc 'erlang:get_cookie()'";
    assert!(site.sh(first, call)?.out.contains(new));
    node.signal(Signal::TERM);
    assert!(node.wait(PATIENCE).success(), "{}", node.output());
    fs::write(&config, one_cookie)?;

    // The first node restarts with its cookie in a flag, and the singleton stays where it is.
    fs::remove_file(first.dir().join("node.log"))?;
    let flag = format!("export ERL_FLAGS='-setcookie {}'", site.cookie);
    let restarted = site.start(first, &format!("{flag}\n{other}"))?;
    wait::until("two rounds of its loop", PATIENCE, || {
        restarted.output().matches("\n[").nth(1).map(drop)
    });
    assert!(!restarted.output().contains("tick"));
    let doctor = site
        .sh(first, "trunkline doctor --json --timeout 60s || true")?
        .out;
    assert!(doctor.contains("-setcookie, not the other one"), "{doctor}");

    // Without `exec` the step runs no command, which would say that it has given up.
    let run = site.shell(&site.desk, "cd my_app; exec gleam run");
    let alone = site.desk.start(run, "run.log")?;
    until_printed(&alone, "tick");
    assert!(!alone.output().contains("trunkline"), "{}", alone.output());
    Ok(())
}

/// Real start scripts set the cookie from a variable of their own, and make the certificates.
#[test]
fn start_script_with_its_own_cookie_and_certificates_is_told_a_way_that_works() -> Result<()> {
    let site = Site::new("gleam")?;
    let authority = site.desk.dir().display().to_string();
    site.sh(&site.desk, "trunkline tls init")?;
    let config = site.block("[topologies.")? + "node_basename = 'my_app'\n";
    let start = site.block("$APP_COOKIE")?;
    let mut nodes = Vec::new();

    for host in &site.hosts {
        let (address, tls) = (host.private(), host.dir().join("tls"));
        let tls = tls.display();
        let certificates = format!(
            "cd {authority}; trunkline tls add {address} --install-dir {tls}; mv tls/{address} {tls}"
        );
        let node = "exec erl -noshell +S 1 -setcookie \"$APP_COOKIE\"";
        for (name, text) in [("make-certificates.sh", &*certificates), ("start.sh", node)] {
            fs::write(host.dir().join(name), format!("#!/bin/sh -e\n{text}\n"))?;
        }
        fs::write(host.dir().join("trunkline.toml"), &config)?;
        let variables = format!(
            "chmod +x *.sh; export APP_COOKIE={} ERL_FLAGS='-proto_dist inet_tls -ssl_dist_optfile {tls}/ssl_dist.conf'",
            site.cookie
        );

        for (cookie, fix) in [
            ("", "give RELEASE_COOKIE the same value"),
            (
                "RELEASE_COOKIE=$APP_COOKIE",
                "create it before you run trunkline exec",
            ),
        ] {
            let script = format!("{variables}\n{cookie} trunkline exec --for erl -- ./start.sh");
            let said = Said::of(&mut site.shell(host, &script))?;
            assert!(said.code != 0 && said.err.contains(fix), "{said:?}");
        }
        nodes.push(site.start(host, &format!("{variables}\n{start}"))?);
    }

    let joined = site.sh(&site.hosts[0], "trunkline wait --min-peers 1 --timeout 3m");
    joined.map(drop).with_context(|| nodes[0].output())
}

fn until_printed(node: &Process, text: &str) {
    wait::until(text, PATIENCE, || wait::seen(node.output()).find(text));
}

/// Asserts that `exec` had nothing to warn of before it started the node. Later warnings are about
/// the peer that isn't up yet.
fn has_no_warning(exec: &Process) {
    let output = exec.output();
    let (before, _) = output.split_once("started ").expect(&output);
    assert!(!before.contains("WARN"), "{output}");
}

/// A developer's machine, two hosts, and the name server that lists these two.
struct Site {
    guide: String,
    cookie: String,
    desk: Host,
    hosts: [Host; 2],
    _dns: NameServer,
    // Declared last, so that the network is dropped after everything on it.
    lab: Lab,
}

impl Site {
    fn new(guide: &str) -> Result<Self> {
        let lab = Lab::new()?;
        fs::create_dir(lab.dir().join("bin"))?;
        symlink(workspace::trunkline(), lab.dir().join("bin/trunkline"))?;
        let hosts = [lab.host(1)?, lab.host(2)?];
        let mut dns = NameServer::start(&lab.host(53)?, 0)?;
        let listed = |host: &Host| Record::address("my-app.internal", host.private());
        dns.serve("internal", hosts.iter().map(listed).collect())?;
        for host in &hosts {
            host.resolve_with(&[dns.host().private().into()], &[])?;
        }
        let cookie = run(Command::new(workspace::trunkline()).args(["cookie", "generate"]))?;
        Ok(Self {
            guide: fs::read_to_string(workspace::root().join(format!("docs/guides/{guide}.md")))?,
            cookie: cookie.trim().to_owned(),
            desk: lab.host(3)?,
            hosts,
            _dns: dns,
            lab,
        })
    }

    /// The guide's first block of code with this text.
    fn block(&self, text: &str) -> Result<String> {
        let mut blocks = self.guide.split("\n```").skip(1).step_by(2);
        let block = blocks.find(|block| block.contains(text));
        let block = block.and_then(|block| block.split_once('\n'));
        Ok(format!("{}\n", block.context(text.to_owned())?.1))
    }

    /// Copies the folder and the guide's configuration to both hosts.
    fn ship(&self, folder: &Path) -> Result<()> {
        let config = self.block("[topologies.")?;
        for host in &self.hosts {
            run(Command::new("cp").arg("-a").arg(folder).arg(host.dir()))?;
            fs::write(host.dir().join("trunkline.toml"), &config)?;
        }
        Ok(())
    }

    /// Runs a script that starts a node, and waits until the node is up.
    fn start(&self, host: &Host, script: &str) -> Result<Process> {
        let _turn = Turn::of_erl()?;
        let node = host.start(self.shell(host, script), "node.log")?;
        let up = self.sh(host, "trunkline wait --min-peers 0 --timeout 3m");
        up.with_context(|| node.output())?;
        Ok(node)
    }

    /// Runs a script in a new shell, which has no `RELEASE_*` variable.
    fn sh(&self, host: &Host, script: &str) -> Result<Said> {
        let said = Said::of(&mut self.shell(host, script))?;
        ensure!(said.code == 0, "{script}: {said:?}");
        Ok(said)
    }

    fn shell(&self, host: &Host, script: &str) -> Command {
        let mut path = self.lab.dir().join("bin:").into_os_string();
        path.push(std::env::var_os("PATH").unwrap_or_default());
        let mut command = host.command("sh");
        command.args(["-ec", script]).env("PATH", path);
        command
    }
}
