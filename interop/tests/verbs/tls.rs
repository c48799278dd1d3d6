//! Follows the TLS guide with its certificates, option file and flags, and runs the command beside
//! real nodes.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Epmd, Otp, Release};
use trunkline_interop::process::Process;
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::{wait, workspace};

const COOKIE: &str = "tls-guide-0123456789-abcdefghij";
const SOON: Duration = Duration::from_secs(120);

/// The guide's code block with this fence.
fn block(fence: &str) -> Result<String> {
    let guide = std::fs::read_to_string(workspace::root().join("docs/guides/tls.md"))?;
    let (_, rest) = guide
        .split_once(&format!("```{fence}\n"))
        .context("the fence")?;
    let (text, _) = rest.split_once("```").context("its end")?;
    // The hosts of a lab share /etc, and each has its own /run.
    Ok(text.replace("/etc/trunkline", "/run/etc-trunkline"))
}

/// Runs a script with the command in its `PATH`.
fn shell(mut sh: Command, script: &str) -> Result<Said> {
    let bin = workspace::trunkline().parent().context("its folder")?;
    sh.env(
        "PATH",
        format!("{}:{}", bin.display(), std::env::var("PATH")?),
    );
    Said::of(sh.env("RELEASE_COOKIE", COOKIE).args(["-ec", script]))
}

/// Runs a script in `dir`, which must exit with `code`. Returns all that it prints.
fn exits(dir: &Path, code: i32, script: &str) -> Result<String> {
    let mut sh = Command::new("sh");
    sh.env_clear().current_dir(dir);
    let said = shell(sh, script)?;
    ensure!(said.code == code, "{script}: {said:?}");
    Ok(said.out + &said.err)
}

/// Makes the files for 127.0.0.1 in `dir`, and returns the flags.
fn issue(dir: &Path) -> Result<String> {
    exits(dir, 0, "umask 0; trunkline tls init")?;
    let add =
        "umask 0; trunkline tls add a@127.0.0.1 --install-dir $PWD --json; cp -p tls/127.0.0.1/* .";
    let added: Value = serde_json::from_str(&exits(dir, 0, add)?)?;
    Ok(added["hosts"][0]["flags"].as_str().context("flags")?.into())
}

/// Types a block of the guide on a host.
fn type_on(host: &Host, script: &str) -> Result<String> {
    let mut sh = host.command("sh");
    sh.env("HOST", host.private().to_string())
        .env("OWNER", "root");
    let said = shell(sh, script)?;
    ensure!(said.code == 0, "{script}: {said:?}");
    Ok(said.out)
}

#[test]
fn mixed_cluster_forms_by_the_guide_and_renews_without_restart() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = (5..=8).map(|n| lab.host(n)).collect::<Result<Vec<_>>>()?;
    let name = |host: &Host| format!("my_app@{}", host.private());
    let folder = format!("{}/tls/$HOST", lab.dir().display());
    exits(lab.dir(), 0, &block("sh issue")?)?;
    for host in &hosts {
        type_on(
            host,
            &format!("cp -rp {folder} .\n{}", block("sh install")?),
        )?;
    }
    if Release::mixed().iter().any(|it| it.number() == 26) {
        let option = block("erlang signatures")?;
        let edit = format!(
            r"sed -i 's/{{client, \[/&{}/' /run/etc-trunkline/tls/ssl_dist.conf",
            option.trim()
        );
        for host in &hosts {
            type_on(host, &edit)?;
        }
    }
    let export = block("sh flags")?;
    let flags = type_on(&hosts[0], &format!("{export}echo $ERL_FLAGS"))?;
    let arguments: Vec<_> = flags.split_whitespace().collect();
    let mut nodes = Vec::new();
    for (host, release) in hosts.iter().zip(Release::mixed()) {
        nodes.push(Otp::of_release_on(
            release,
            host,
            &name(host),
            COOKIE,
            &arguments,
        )?);
    }
    let rust = &hosts[3];
    std::fs::write(rust.dir().join("trunkline.toml"), block("toml member")?)?;
    let mut member = rust.command(workspace::trunkline());
    member
        .arg("run")
        .env("ERL_FLAGS", &flags)
        .env("RELEASE_COOKIE", COOKIE);
    let _member = rust.start(member, "run.log")?;
    wait::until("a full mesh", SOON, || {
        nodes
            .iter()
            .all(|node| node.eval("length(nodes())").is_ok_and(|n| n == "3"))
            .then_some(())
    });
    for host in &hosts {
        let check = export.clone() + &block("sh check")?;
        wait::until("the guide's check passes", SOON, || {
            type_on(host, &check)
                .inspect_err(|why| eprintln!("{why}"))
                .ok()
        });
    }
    connect_reaches_the_nodes(&lab, &hosts[0])?;

    let links = || -> Result<Vec<_>> {
        let ask = "lists:sort([L || {N, _} = L <- erlang:system_info(dist_ctrl), lists:member(N, nodes())])";
        nodes.iter().map(|node| node.eval(ask)).collect()
    };
    let before = links()?;
    let renewed = exits(lab.dir(), 0, &block("sh renew")?)?;
    for host in &hosts {
        type_on(
            host,
            &format!("cp {folder}/cert.pem .\n{}", block("sh replace")?),
        )?;
    }
    // OTP's timer sends this message every two minutes. It makes the cache compare modification
    // times.
    for node in &nodes {
        node.eval("ssl_pem_cache_dist ! clear_pem_cache")?;
    }
    for host in &hosts {
        let prefix = format!("{}: ", host.private());
        let end = renewed
            .lines()
            .find_map(|line| line.strip_prefix(&prefix))
            .context("the new date")?;
        wait::until(
            format!("{} shows the new certificate", name(host)),
            SOON,
            || {
                let said =
                    type_on(rust, &format!("{export}trunkline tls check {}", name(host))).ok()?;
                said.lines()
                    .any(|line| line.contains("that it presents") && line.ends_with(end))
                    .then_some(())
            },
        );
    }
    assert_eq!(links()?, before);
    Ok(())
}

/// Runs `connect` with the guide's certificate for a laptop.
fn connect_reaches_the_nodes(lab: &Lab, host: &Host) -> Result<()> {
    let setup = block("sh laptop")? + "echo \"$ERL_FLAGS\" > laptop.flags";
    exits(lab.dir(), 0, &setup)?;
    let flags = std::fs::read_to_string(lab.dir().join("laptop.flags"))?;
    let connect = |variable: &str| {
        let mut sh = host.command("sh");
        sh.env(variable, flags.trim());
        let script = r#"trunkline connect my_app@10.20.0.6 --timeout 120s -- erl -noinput -eval '
            Call = fun Call(Node) -> try erpc:call(Node, erlang, node, []) catch _:_ -> timer:sleep(500), Call(Node) end end,
            timer:apply_after(120000, erlang, halt, [1]),
            [io:format("~s~n", [Call(list_to_atom("my_app@10.20.0." ++ [N]))]) || N <- "567"],
            halt().'"#;
        shell(sh, script)
    };
    let said = connect("ERL_FLAGS")?;
    let all = "my_app@10.20.0.5\nmy_app@10.20.0.6\nmy_app@10.20.0.7\n";
    ensure!(said.code == 0 && said.out.ends_with(all), "{said:?}");
    // The command reads this variable, and `erl` doesn't.
    let said = connect("ELIXIR_ERL_OPTIONS")?;
    let refused = said.err.contains("the cluster speaks TLS");
    ensure!(said.code == 2 && refused, "{said:?}");
    Ok(())
}

#[test]
fn keys_are_private_and_never_overwritten() -> Result<()> {
    let dir = trunkline_interop::folder::new("tls-")?;
    let sh = |code, script: &str| exits(dir.path(), code, script);
    sh(2, "trunkline tls add a.example")?;
    issue(dir.path())?;
    assert_eq!(
        sh(0, "stat -c %a tls tls/ca.key tls/*/key.pem")?,
        "700\n600\n600\n"
    );
    sh(0, "openssl verify -x509_strict -CAfile ca.pem cert.pem")?;
    let keys = || sh(0, "sha256sum tls/ca.key tls/*/key.pem");
    let before = keys()?;
    for words in [
        "init",
        "add 127.0.0.0 127.0.0.1",
        "add --renew new",
        "add ../x",
        "add '*.x'",
        "add x --days 0",
        "add x --install-dir here",
    ] {
        sh(2, &format!("trunkline tls {words}"))?;
    }
    sh(0, "trunkline tls add --renew 127.0.0.1")?;
    assert_eq!(keys()?, before);
    sh(
        2,
        "trunkline tls init --dir other; cp other/ca.pem tls; trunkline tls add x",
    )?;
    sh(
        2,
        "cp other/ca.key tls; trunkline tls add --renew 127.0.0.1",
    )?;
    Ok(())
}

#[test]
fn check_names_each_fault() -> Result<()> {
    let old = Certificates::new("old")?;
    old.issue_expired("a", "127.0.0.1")?;
    let expired = format!("cp {} ssl_dist.conf", old.mutual("a", "")?.display());
    for (fault, found) in [
        ("chmod 644 key.pem", "key_permissions"),
        ("rm cert.pem", "unusable_file"),
        ("cp tls/ca.key key.pem", "unusable_file"),
        ("trunkline tls add x; cp tls/x/*.pem .", "wrong_host"),
        (
            "trunkline tls init --dir x; cp x/ca.pem .",
            "not signed by a trusted authority",
        ),
        (
            "trunkline tls add --renew --days 3 127.0.0.1; cp tls/*/cert.pem .",
            "certificate_expires",
        ),
        ("sed -i s/true/false/ ssl_dist.conf", "not_mutual"),
        ("sed -i '1s/^/\u{feff}/' ssl_dist.conf", "byte order mark"),
        (&expired, "certificate_expired"),
    ] {
        let dir = trunkline_interop::folder::new("tls-")?;
        issue(dir.path())?;
        let check = "trunkline tls check --optfile ssl_dist.conf --host 127.0.0.1 --strict --json";
        exits(dir.path(), 0, &format!("{check}; {fault}"))?;
        let said = exits(dir.path(), 1, check)?;
        ensure!(said.contains(found), "{fault}: {said}");
    }
    Ok(())
}

#[test]
fn verbs_find_the_tls_options() -> Result<()> {
    let dir = trunkline_interop::folder::new("tls-")?;
    let flags = issue(dir.path())?;
    let arguments: Vec<&str> = flags.split(' ').collect();
    let epmd = Epmd::start()?;
    let node = |name: &str| Otp::start(&epmd, name, COOKIE, &arguments);
    let (one, two) = (node("one@127.0.0.1")?, node("two@127.0.0.1")?);
    let desk = Desk::new(&epmd, COOKIE)?;

    // A node loads its TLS modules during its first connections, which can take longer than the
    // default timeout.
    let slow = "--timeout=120s";

    // Nothing configures TLS.
    let (code, said) = desk.json(&["ping", one.name(), "--json", slow])?;
    assert_eq!(
        (code, said["reason"]["code"].as_str()),
        (1, Some("tls_required"))
    );
    // The flags in the environment do.
    let mut ping = desk.command(&["ping", one.name(), slow]);
    let said = Said::of(ping.env("ELIXIR_ERL_OPTIONS", &flags))?;
    ensure!(said.out.starts_with("pong ("), "{said:?}");
    // So do the same options one by one.
    let here = dir.path().display();
    let options = format!(
        "-proto_dist inet_tls -ssl_dist_opt client_cacertfile {here}/ca.pem client_verify verify_peer \
         -ssl_dist_opt client_certfile {here}/cert.pem client_keyfile {here}/key.pem"
    );
    let mut ping = desk.command(&["ping", one.name()]);
    let said = Said::of(ping.env("ERL_FLAGS", &options))?;
    ensure!(said.out.starts_with("pong ("), "{said:?}");
    // So does the configuration.
    let section = format!(
        "[node]\nname = \"one@127.0.0.1\"\n\n[node.tls]\noptfile = \"{}/ssl_dist.conf\"\n\n\
         [topologies.pair]\nstrategy = \"epmd\"\nhosts = [\"one@127.0.0.1\", \"two@127.0.0.1\"]\n\n\
         [admin]\nlisten = \"127.0.0.1:0\"\n",
        dir.path().display()
    );
    let config = desk.dir().join("trunkline.toml");
    std::fs::write(&config, section)?;
    let said = desk.say(&["ping", one.name()])?;
    ensure!(said.out.starts_with("pong ("), "{said:?}");
    let said = desk.say(&["config", "check"])?;
    ensure!(said.code == 0 && said.err.is_empty(), "{said:?}");

    let log = desk.dir().join("agent.log");
    let agent = Process::start(desk.command(&["run"]), &log)?;
    wait::until("the agent connects the two", SOON, || {
        let nodes = one.eval("nodes()").ok()?;
        (nodes == "['two@127.0.0.1']").then_some(())
    });
    let said = desk.say(&["nodes", one.name()])?;
    ensure!(said.out.contains("visible  two@127.0.0.1"), "{said:?}");
    // The node that dials is ready first.
    wait::until("two lists one", SOON, || {
        (two.eval("nodes()").ok()? == "['one@127.0.0.1']").then_some(())
    });
    // A shell that has neither the flags nor the configuration gets the files from the agent.
    std::fs::remove_file(&config)?;
    let said = desk.say(&["ping", two.name()])?;
    ensure!(said.out.starts_with("pong ("), "{said:?}");
    let said = desk.say(&["tls", "check", "--strict"])?;
    ensure!(said.code == 0 && said.out.contains("127.0.0.1"), "{said:?}");
    agents_cookie_comes_before_a_stray_file(&desk, one.name(), two.name())?;
    drop(agent);
    Ok(())
}

#[test]
fn agent_combines_single_options_with_the_file_as_its_node_does() -> Result<()> {
    let dir = trunkline_interop::folder::new("tls-")?;
    issue(dir.path())?;
    let here = dir.path().display();
    let ca = format!("{{cacertfile, \"{here}/ca.pem\"}}");
    let server = format!(
        "{{server, [{ca}, {{certfile, \"{here}/cert.pem\"}}, {{keyfile, \"{here}/key.pem\"}}, \
         {{verify, verify_peer}}, {{fail_if_no_peer_cert, true}}]}}"
    );
    for (release, sections, authority) in [
        (Release::oldest(), server.clone(), "ca.pem"),
        (
            Release::within(26..),
            format!("{server}, {{client, [{ca}]}}"),
            "overridden.pem",
        ),
    ] {
        std::fs::write(dir.path().join("part.conf"), format!("[{sections}]."))?;
        let flags = format!(
            "-proto_dist inet_tls -ssl_dist_optfile {here}/part.conf -ssl_dist_opt client_verify verify_peer \
             client_certfile {here}/cert.pem client_keyfile {here}/key.pem client_cacertfile {here}/{authority}"
        );
        let (epmd, arguments) = (Epmd::start()?, Vec::from_iter(flags.split(' ')));
        let node = |name: &str| Otp::of_release(release, &epmd, name, COOKIE, &arguments);
        let (one, two) = (node("one@127.0.0.1")?, node("two@127.0.0.1")?);
        let desk = Desk::new(&epmd, COOKIE)?;
        let config = "[node]\nname = 'one@127.0.0.1'\n[admin]\nlisten = '127.0.0.1:0'\n\
                      [topologies.pair]\nstrategy = 'epmd'\nhosts = ['one@127.0.0.1', 'two@127.0.0.1']\n";
        std::fs::write(desk.dir().join("trunkline.toml"), config)?;
        let mut run = desk.command(&["run"]);
        run.env("ERL_FLAGS", &flags);
        let _agent = Process::start(run, desk.dir().join("agent.log"))?;
        wait::until("the agent connects the two", SOON, || {
            (two.eval("nodes()").ok()? == "['one@127.0.0.1']").then_some(())
        });
        // A shell without the flags gets both from the agent.
        let said = desk.say(&["ping", one.name(), "--timeout=120s"])?;
        ensure!(said.out.starts_with("pong ("), "{said:?}");
    }
    Ok(())
}

/// The shell has no cookie but that which `erl -sname` has left. The agent serves `own`, which is
/// connected to `peer`.
fn agents_cookie_comes_before_a_stray_file(desk: &Desk, own: &str, peer: &str) -> Result<()> {
    std::fs::write(desk.dir().join(".erlang.cookie"), "STRAYCOOKIEOFANERLSHELL")?;
    let say = |args: &[&str]| Said::of(desk.command(args).env_remove("RELEASE_COOKIE"));
    wait::until("the agent knows the link", SOON, || {
        let (_, status) = desk.json(&["status", "--json"]).ok()?;
        (status["links"][0] == peer).then_some(())
    });
    for (args, expected) in [
        (&["ping", own][..], "pong ("),
        (&["ping", peer], "pong ("),
        (&["rpc", peer, "node()"], peer),
        (
            &["doctor", "--all", peer],
            "it accepts the one in RELEASE_COOKIE",
        ),
        (&["tls", "check", peer], "connected to"),
        (&["cookie", "check"], "as the agent of"),
    ] {
        let said = say(args)?;
        ensure!(said.out.contains(expected), "{args:?}: {said:?}");
    }
    let mut ping = desk.command(&["ping", own]);
    let said = Said::of(ping.env("RELEASE_COOKIE", "another"))?;
    ensure!(said.out.contains("cookie_mismatch"), "{said:?}");
    Ok(())
}
