//! Nodes with the package whose own settings the agent has to follow, or to name as the cause.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::{Process, run};
use trunkline_interop::verb::Said;
use trunkline_interop::{hex, otp, release, wait, workspace};

use crate::release_hello::{COOKIE, PATIENCE, block};
use crate::release_with_package::{NO_LIMIT, TOPOLOGIES, assert_refused, line};
use crate::release_without_step::{mix, project};

#[test]
fn port_and_tls_in_the_arguments_of_elixir_are_followed() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let project = project(folder.path())?;
    run(mix(Command::new("mix"), &project).arg("compile"))?;

    for has_tls in [false, true] {
        Site::new()?.clusters(|site, host| {
            let flags = match has_tls {
                true => site.tls(host, "")?,
                false => "-start_epmd false -erl_epmd_port 9370".to_owned(),
            };
            let mut elixir = mix(host.command("elixir"), &project);
            elixir.args(["--name", &name(host), "--cookie", COOKIE.1, "--erl", &flags]);
            elixir.args(["-S", "mix", "run", "--no-halt", "--no-compile"]);
            elixir.envs([NO_LIMIT, TOPOLOGIES]);
            Ok(elixir)
        })?;
    }
    Ok(())
}

#[test]
fn nested_args_file_with_socket_options_is_followed_and_hooks_get_no_flags() -> Result<()> {
    let site = Site::new()?;
    let _nodes = site.clusters(|site, host| {
        let options = ", {send_timeout, 5000}, {sndbuf, 65536}, {raw, 6, 1, <<1:32>>}";
        nest(host, &site.tls(host, options)?)?;
        configure(
            host,
            "[hooks]\nevents = ['join']\non_change = 'env >new; mv new env'",
        )?;
        Ok(start(host))
    })?;

    let file = site.hosts[0].dir().join("env");
    let env = wait::until("the hook", PATIENCE, || fs::read_to_string(&file).ok());
    assert!(
        env.contains("TRUNKLINE_TEXT") && !env.contains("ssl_dist"),
        "{env}"
    );
    Ok(())
}

#[test]
fn port_in_a_configuration_file_is_followed() -> Result<()> {
    let set_up = |_: &Site, host: &Host| {
        // Older releases have only the flag.
        if otp::Release::default().number() < 27 {
            nest(host, "-start_epmd false -erl_epmd_port 9370")?;
        } else {
            nest(host, "-start_epmd false")?;
            let file = settings(host).join("sys.config");
            let port = "[{kernel, [{erl_epmd_node_listen_port, 9370}]}, {";
            fs::write(&file, fs::read_to_string(&file)?.replacen("[{", port, 1))?;
        }
        Ok(start(host))
    };
    Site::new()?.clusters(set_up).map(drop)
}

#[test]
fn name_servers_of_an_inetrc_and_the_flag_for_the_port_of_epmd_are_followed() -> Result<()> {
    let site = Site::new()?;
    let mut dns = NameServer::start(&site.lab.host(53)?, 1)?;
    let record = Record::address("app.service.consul", site.hosts[0].private());
    dns.serve("consul", vec![record])?;
    let epmd = |host: &Host| {
        let mut epmd = host.command("epmd");
        epmd.args(["-port", "4400"]);
        let process = host.start(epmd, "epmd.log").unwrap();
        let names = || run(host.command("epmd").args(["-port", "4400", "-names"])).ok();
        wait::until("EPMD", PATIENCE, names);
        process
    };
    let _epmds = site.hosts.each_ref().map(epmd);

    let with_inetrc = |_: &Site, host: &Host| {
        let file = host.dir().join("inetrc");
        let entries = [
            r#"{resolv_conf, ""}."#,
            "{nameserver, {10,20,0,53}, 53}.",
            r#"{search, ["service.consul"]}."#,
        ];
        fs::write(&file, entries.join("\n") + "\n")?;
        nest(host, "-start_epmd false -epmd_port 4400")?;
        let mut command = start(host);
        command.env("ERL_INETRC", file).env_remove(TOPOLOGIES.0);
        command.env(CHILDREN, r#"[{Trunkline, query: "app"}]"#);
        Ok(command)
    };
    site.clusters(with_inetrc).map(drop)
}

/// OTP takes the host's domain in the same way.
#[test]
fn wildcard_in_the_nodes_domain_is_not_listed_while_the_querys_zone_fails() -> Result<()> {
    let site = Site::new()?;
    let mut dns = NameServer::start(&site.lab.host(53)?, 1)?;
    let listed = |host: &Host| Record::address("app.internal", host.private());
    dns.serve("internal", site.hosts.iter().map(listed).collect())?;
    let wildcard = Record::address("*.example.com", [10, 20, 0, 99]);
    dns.serve("example.com", vec![wildcard])?;
    let server = dns.host().private().into();
    let with_domain = |_: &Site, host: &Host| {
        host.resolve_with(&[server], &[])?;
        let file = host.dir().join("inetrc");
        fs::write(&file, "{domain, \"example.com\"}.\n")?;
        let mut command = start(host);
        command.env("ERL_INETRC", file).env_remove(TOPOLOGIES.0);
        command.env(CHILDREN, r#"[{Trunkline, query: "app.internal"}]"#);
        Ok(command)
    };
    let mut nodes = site.clusters(with_domain)?;

    dns.fail("internal")?;
    let status = || run(site.hosts[0].command(workspace::trunkline()).arg("status"));
    let until_shown = |text| {
        wait::until(text, PATIENCE, || {
            let said = wait::seen(status().unwrap_or_else(|why| why.to_string()));
            said.contains(text).then_some(said)
        })
    };
    assert!(line(&nodes[0], "SERVFAIL").contains("app.internal"));
    let said = until_shown("SERVFAIL");
    assert!(said.contains("1 of 1 peers connected"), "{said}");

    // A node that restarts meanwhile has no list, so its peer must dial it.
    nodes[1].signal(Signal::TERM);
    nodes[1].wait(PATIENCE);
    until_shown("1 more away as planned");
    let other = &site.hosts[1];
    nodes[1] = other.start(with_domain(&site, other)?, "restarted.log")?;
    assert!(line(&nodes[1], "SERVFAIL").contains("app.internal"));
    until_shown("1 of 1 peers connected");

    // A name that is gone is still completed.
    dns.repair("internal")?;
    dns.serve("internal", Vec::new())?;
    until_shown("10.20.0.99");
    Ok(())
}

/// Debian maps the host's name to 127.0.1.1, and `doctor` advises both settings.
#[test]
fn node_on_the_private_address_is_found_although_its_name_leads_to_loopback() -> Result<()> {
    let site = Site::new()?;
    let [one, two] = &site.hosts;
    one.add_to_hosts("127.0.1.1 web1.lan.test\n10.20.0.2 web2.lan.test\n")?;
    two.add_to_hosts("127.0.1.1 web2.lan.test\n10.20.0.1 web1.lan.test\n")?;
    nest(two, "-kernel inet_dist_use_interface {10,20,0,2}")?;
    let hosts = r#"[:"app@web1.lan.test", :"app@web2.lan.test"]"#;
    let list = format!("[web: [strategy: :epmd, config: [hosts: {hosts}]]]");
    let list = (TOPOLOGIES.0, &*list);

    let name = ("RELEASE_NODE", "app@web1.lan.test");
    let first = boot(one, &[name, list, ("ERL_EPMD_ADDRESS", "10.20.0.1")])?;
    line(&first, "trunkline: attached");
    line(&first, "init: peers");
    let second = boot(two, &[("RELEASE_NODE", "app@web2.lan.test"), list])?;
    line(&second, "trunkline: attached");
    assert!(line(&second, "init: peers").contains("[app@web1.lan.test]"));
    for host in &site.hosts {
        run(host
            .command(workspace::trunkline())
            .args(["doctor", "--timeout=60s"]))?;
    }
    Ok(())
}

#[test]
fn firewall_without_an_exception_for_loopback_costs_only_a_warning() -> Result<()> {
    let site = Site::new()?;
    let nodes = site.clusters(|_, host| {
        host.firewall(&["tcp dport != { 4369, 9370 } tcp flags & (syn | ack) == syn drop"])?;
        nest(
            host,
            "-kernel inet_dist_listen_min 9370 inet_dist_listen_max 9370",
        )?;
        Ok(start(host))
    })?;
    for node in &nodes {
        line(node, "the agent uses the node's own port");
    }
    Ok(())
}

#[test]
fn cookie_beyond_ascii_is_followed_with_a_utf_8_locale() -> Result<()> {
    let site = Site::new()?;
    let nodes = site.clusters(|_, host| {
        let mut command = start(host);
        command
            .env(COOKIE.0, "tQ4§mZ8£pL2xW7vB9nC3kD6ä")
            .env("LC_ALL", "C.UTF-8");
        Ok(command)
    })?;
    let log = nodes[0].output();
    assert!(
        !log.contains("has changed") && !log.contains("tQ4"),
        "{log}"
    );
    assert!(!log.contains("Invalid challenge reply"), "{log}");

    // Without the variable, the release's script gets the cookie from the agent.
    let mut rpc = site.hosts[0].command(site.hosts[0].dir().join("app/bin/app"));
    run(rpc.args(["rpc", ":ok"]).env("LC_ALL", "C.UTF-8"))?;
    Ok(())
}

#[test]
fn cookie_with_a_dash_is_named_unless_the_application_sets_its_own() -> Result<()> {
    let site = Site::new()?;
    let cause = "not RELEASE_COOKIE: it begins with -";
    let own = format!("Node.set_cookie(:{:?}); {}", COOKIE.1, child());
    let mut nodes = Vec::new();
    for (host, children) in site.hosts.iter().zip([own, child()]) {
        let variables = [
            (COOKIE.0, "-Jx3Qm8vT0aLw5_eRk2ZpB7y"),
            ("HOME", host.dir().to_str().unwrap()),
            (CHILDREN, &children),
        ];
        let node = boot(host, &variables)?;
        line(&node, "init: peers []");
        nodes.push(node);
    }

    line(&nodes[1], cause);
    assert!(line(&nodes[1], "trunkline: the cookie is").contains(".erlang.cookie"));
    for ((host, node), is_named) in site.hosts.iter().zip(&nodes).zip([false, true]) {
        let mut doctor = host.command(workspace::trunkline());
        let said = Said::of(doctor.args(["doctor", "--timeout=60s"]))?;
        for text in [said.out, node.output()] {
            assert_eq!(text.contains(cause), is_named, "{text}");
            assert_eq!(text.contains("begins with -"), is_named, "{text}");
            assert!(!text.contains("Jx3Q"), "{text}");
        }
    }
    Ok(())
}

#[test]
fn cookie_with_a_dash_is_named_when_distribution_starts_after_the_boot() -> Result<()> {
    let site = Site::new()?;
    let host = &site.hosts[0];
    otp::epmd_on(host)?;
    // The pause lets the package's check at the end of the boot finish first.
    let children = format!(
        r#"[{{Task, fn ->
             SingletonApp.Hold.until(fn -> :init.get_status() == {{:started, :started}} end)
             Process.sleep(1000)
             {{:ok, _}} = Node.start(:"{}")
             {{:ok, _}} = Supervisor.start_link({}, strategy: :one_for_one)
             Process.sleep(:infinity)
           end}}]"#,
        name(host),
        child()
    );
    let variables = [
        ("RELEASE_DISTRIBUTION", "none"),
        (COOKIE.0, "-Jx3Qm8vT0aLw5_eRk2ZpB7y"),
        ("HOME", host.dir().to_str().unwrap()),
        (CHILDREN, &children),
    ];
    let node = boot(host, &variables)?;
    assert!(line(&node, "not RELEASE_COOKIE").contains("it begins with -"));
    Ok(())
}

/// OTP ignores a second `-setcookie`, and a variable for EPMD's port that `-env` sets.
#[test]
fn cookie_of_the_application_and_default_port_of_epmd_win_over_the_flags() -> Result<()> {
    let nodes = Site::new()?.clusters(|_, host| {
        otp::epmd_on(host)?;
        let flags = "-setcookie outdated -start_epmd false -env ERL_EPMD_PORT 4400\n";
        fs::write(settings(host).join("vm.args"), flags)?;
        let own = format!("Node.set_cookie(:ofTheApplication7Qm8vT0); {}", child());
        let mut command = start(host);
        command.env("HOME", host.dir()).env(CHILDREN, own);
        command.env_remove(TOPOLOGIES.0);
        Ok(command)
    })?;
    let log = nodes[1].output();
    // Only the release step warns, which runs before the application.
    assert_eq!(log.matches(".erlang.cookie").count(), 1, "{log}");
    Ok(())
}

#[test]
fn nocookie_is_followed_and_named_only_where_it_takes_effect() -> Result<()> {
    let site = Site::new()?;
    nest(&site.hosts[0], "-nocookie")?;
    let with_cookie = boot(&site.hosts[0], &[("NO_AGENT", "1")])?;
    line(&with_cookie, "init: peers");

    // OTP uses the flag only without a `-setcookie` that it can read.
    let without = Site::new()?;
    let nodes = without.clusters(|_, host| {
        nest(host, "-nocookie")?;
        let mut command = start(host);
        command.env(COOKIE.0, "-Jx3Qm8vT0aLw5_eRk2ZpB7y");
        Ok(command)
    })?;
    assert!(line(&nodes[1], "has no secret cookie").contains("-nocookie"));
    assert!(!with_cookie.output().contains("-nocookie"));
    Ok(())
}

#[test]
fn global_groups_are_named_and_the_nodes_of_a_group_cluster() -> Result<()> {
    let site = Site::new()?;
    let nodes = site.clusters(|_, host| {
        let groups = "[{web, ['app@10.20.0.1', 'app@10.20.0.2']}]";
        nest(host, &format!("-kernel global_groups \"{groups}\""))?;
        Ok(start(host))
    })?;
    assert!(line(&nodes[1], "init: peers").contains("singleton on app@10.20.0.1"));
    assert!(line(&nodes[1], "global_groups").contains(r#"joins = "direct""#));
    Ok(())
}

#[test]
fn settings_that_the_agent_cannot_follow_are_named_at_the_boot() -> Result<()> {
    let site = Site::new()?;
    let [host, unreachable] = &site.hosts;
    let inetrc = host.dir().join("inetrc");
    fs::write(&inetrc, "{usevc, true}.\n")?;
    let option = "-kernel inet_dist_connect_options \"[{ip, {10,20,0,1}}]\"";
    nest(host, option)?;
    let node = boot(host, &[("ERL_INETRC", inetrc.to_str().unwrap())])?;
    nest(unreachable, "-dist_listen false")?;
    let other = boot(unreachable, &[("AWAIT", "0")])?;

    assert!(line(&node, "usevc").contains("over UDP"));
    assert!(line(&node, "inet_dist_connect_options").contains("option ip"));
    assert!(line(&other, "-dist_listen false").contains("can't attach"));
    Ok(())
}

#[test]
fn option_that_the_agent_cannot_follow_is_named_and_its_own_files_help() -> Result<()> {
    let site = Site::new()?;
    let host = &site.hosts[0];
    let flags = site.tls(host, ", {password, \"hush\"}")?;
    let advice = "can't follow this option, so give it files of its own in [node.tls]";
    assert_refused(boot(host, &[("ERL_FLAGS", &flags)])?, advice);

    // Such a node has always booted.
    nest(host, &flags)?;
    let node = boot(host, &[("AWAIT", "0")])?;
    assert!(line(&node, "[error] trunkline").contains(advice));
    line(&node, "init: peers []");
    assert!(!node.output().contains("hush"));
    drop(node);

    let with_own_files = |site: &Site, host: &Host| {
        let options = ", {password, \"hush\"}, \
            {verify_fun, {fun(_, {bad_cert, _} = Why, _) -> {fail, Why}; (_, _, State) -> {valid, State} end, []}}";
        let mut command = start(host);
        command.env("ERL_FLAGS", site.tls(host, options)?);
        let file = site.authority.mutual(&name(host), options)?;
        let client = "{client, [{customize_hostname_check, [{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]}, ";
        fs::write(
            &file,
            fs::read_to_string(&file)?.replace("{client, [", client),
        )?;

        site.authority.issue("agent", "agent")?;
        let [ca, cert, key] =
            ["ca.pem", "agent.pem", "agent.key"].map(|it| site.authority.path(it));
        configure(
            host,
            &format!("[node.tls]\ncacertfile = {ca:?}\ncertfile = {cert:?}\nkeyfile = {key:?}"),
        )?;
        Ok(command)
    };
    Site::new()?.clusters(with_own_files).map(drop)
}

#[test]
fn allow_list_without_the_probes_clusters_and_gets_one_warning_whose_advice_helps() -> Result<()> {
    let allow = |more: &str| {
        let peers = r#":"app@10.20.0.1", :"app@10.20.0.2""#;
        format!(":net_kernel.allow([{peers}{more}]); {}", child())
    };
    let site = Site::new()?;
    let mut nodes = Vec::new();
    for (host, peers) in site.hosts.iter().zip(["[]", "[app@10.20.0.1]"]) {
        let node = boot(host, &[(CHILDREN, &allow(""))])?;
        assert!(line(&node, "init: peers").contains(peers));
        nodes.push(node);
    }

    let advice = "add the host part of each node's name to that list";
    assert!(line(&nodes[0], "alarm (probes_refused)").contains(advice));
    for verb in [&["status"][..], &["doctor", "--timeout=60s"]] {
        let said = Said::of(site.hosts[0].command(workspace::trunkline()).args(verb))?;
        assert_eq!(said.out.matches(advice).count(), 1, "{said:?}");
    }
    let log = nodes[0].output();
    assert_eq!(log.matches(advice).count(), 1, "{log}");
    assert!(!log.contains("[error] trunkline"), "{log}");
    drop(nodes);

    let with_hosts = |_: &Site, host: &Host| {
        let mut command = start(host);
        command.env(CHILDREN, allow(r#", :"10.20.0.1", :"10.20.0.2""#));
        Ok(command)
    };
    for node in Site::new()?.clusters(with_hosts)? {
        assert!(!node.output().contains("allowed"), "{}", node.output());
    }
    Ok(())
}

#[test]
fn certificate_of_version_1_is_an_error_whose_advice_helps() -> Result<()> {
    let site = Site::new()?;
    let host = &site.hosts[0];
    let flags = site.tls(host, "")?;
    site.authority.issue_version_1(&name(host))?;
    let node = boot(host, &[("AWAIT", "0"), ("ERL_FLAGS", &flags)])?;
    site.all_advise(&node, "certificate of X.509 version 3")?;
    drop(node);

    let renewed = |site: &Site, host: &Host| {
        let mut command = start(host);
        command.env("ERL_FLAGS", site.tls(host, "")?);
        Ok(command)
    };
    Site::new()?.clusters(renewed).map(drop)
}

#[test]
fn distribution_that_starts_after_the_child_is_named() -> Result<()> {
    let site = Site::new()?;
    let host = &site.hosts[0];
    otp::epmd_on(host)?;
    let children = format!(
        r#"{} ++ [{{Task, fn -> Node.start(:"{}") end}}]"#,
        child(),
        name(host)
    );
    let node = boot(
        host,
        &[("RELEASE_DISTRIBUTION", "none"), (CHILDREN, &children)],
    )?;

    let advice = "start distribution before the child";
    assert!(line(&node, "distribution started after").contains(advice));
    let mut doctor = host.command(workspace::trunkline());
    let said = Said::of(doctor.args(["doctor", "--timeout=60s"]).envs([COOKIE]))?;
    assert!(
        said.out.contains(advice) && !said.out.contains(":ignore"),
        "{said:?}"
    );
    Ok(())
}

#[test]
fn renamed_node_is_logged_and_joins_under_its_new_name() -> Result<()> {
    let site = Site::new()?;
    let [host, other] = &site.hosts;
    let peer = boot(other, &[("NO_AGENT", "1")])?;
    line(&peer, "init: peers");
    let children = format!(
        r#"{{:ok, _}} = Node.start(:"old@10.20.0.1")
           {} ++ [{{Task, fn ->
             SingletonApp.Hold.until(fn -> :init.get_status() == {{:started, :started}} end)
             Node.stop()
             SingletonApp.Hold.until(fn -> not Node.alive?() end)
             Node.start(:"{}")
           end}}]"#,
        child(),
        name(host)
    );
    otp::epmd_on(host)?;
    let node = boot(
        host,
        &[("RELEASE_DISTRIBUTION", "none"), (CHILDREN, &children)],
    )?;

    line(
        &node,
        "this node was renamed from old@10.20.0.1 to app@10.20.0.1",
    );
    let wait = ["wait", "app@10.20.0.1", "--min-peers=1", "--timeout=60s"];
    run(host
        .command(workspace::trunkline())
        .args(wait)
        .envs([COOKIE]))?;
    assert!(!node.output().contains("DNS"), "{}", node.output());
    Ok(())
}

#[test]
fn dashboard_of_the_recipe_for_fly_answers_at_the_private_address_with_its_token() -> Result<()> {
    let site = Site::new()?;
    let [host, proxy] = &site.hosts;
    configure(host, &block("docs/page.md", "[::]"))?;
    let node = boot(host, &[("TRUNKLINE_ADMIN_TOKEN", "0123456789abcdef")])?;
    line(&node, "init: peers");

    let url = format!("http://[{}]:4370/api/v1/status", host.fly6());
    for (token, status) in [("0123456789abcdef", "200"), ("wrong", "401")] {
        let mut curl = proxy.command("curl");
        curl.args([
            "-si",
            "-H",
            "Host: 127.0.0.1:4370",
            "--oauth2-bearer",
            token,
            &url,
        ]);
        assert_eq!(run(&mut curl)?.split(' ').nth(1), Some(status));
    }
    Ok(())
}

#[test]
fn log_without_a_locale_is_valid_utf_8() -> Result<()> {
    let site = Site::new()?;
    // Elixir advises this flag, and it leaves the output in Latin-1.
    for (host, flags) in site.hosts.iter().zip(["", "+fnu"]) {
        let node = boot(
            host,
            &[("LANG", ""), ("ERL_FLAGS", flags), (CHILDREN, &child())],
        )?;
        line(&node, "trunkline: attached");
        let log = String::from_utf8(fs::read(host.dir().join("app.log"))?)?;
        assert!(
            log.contains("waiting for the child") && !log.contains("\\x{"),
            "{log}"
        );
    }
    Ok(())
}

/// Two hosts, each with a copy of the release.
pub(crate) struct Site {
    pub(crate) hosts: [Host; 2],
    authority: Certificates,
    lab: Lab,
}

impl Site {
    pub(crate) fn new() -> Result<Self> {
        let lab = Lab::new()?;
        let hosts = [lab.host(1)?, lab.host(2)?];
        for host in &hosts {
            release::copy(&hex::release("singleton_app")?, &host.dir().join("app"))?;
        }
        Ok(Self {
            hosts,
            authority: Certificates::new("cluster")?,
            lab,
        })
    }

    /// The flags for mutual TLS, with `more` options.
    fn tls(&self, host: &Host, more: &str) -> Result<String> {
        self.authority
            .issue(&name(host), &host.private().to_string())?;
        let file = self.authority.mutual(&name(host), more)?;
        Ok(format!(
            "-proto_dist inet_tls -ssl_dist_optfile {}",
            file.display()
        ))
    }

    /// The second node boots with its peer, and passes the gate of a deploy.
    pub(crate) fn clusters(
        &self,
        command: impl Fn(&Self, &Host) -> Result<Command>,
    ) -> Result<Vec<Process>> {
        let mut nodes = Vec::new();
        for (host, peers) in self.hosts.iter().zip(["[]", "[app@10.20.0.1]"]) {
            let node = host.start(command(self, host)?, "app.log")?;
            assert!(
                line(&node, "init: peers").contains(peers),
                "{}",
                node.output()
            );
            nodes.push(node);
        }
        for verb in [&["wait", "--min-peers=1"], &["doctor", "--timeout=60s"]] {
            run(self.hosts[1].command(workspace::trunkline()).args(verb))?;
        }
        Ok(nodes)
    }

    /// The first host's node boots alone. One error, `status` and `doctor` have this advice.
    fn all_advise(&self, node: &Process, advice: &str) -> Result<()> {
        let error = line(node, "[error] trunkline");
        assert!(
            error.contains("this node will dial no peer") && error.contains(advice),
            "{error}"
        );
        line(node, "init: peers []");
        for verb in [&["status"][..], &["doctor", "--timeout=60s"]] {
            let said = Said::of(self.hosts[0].command(workspace::trunkline()).args(verb))?;
            assert!(
                said.out.contains(advice) && !said.out.contains("allow/1 there"),
                "{said:?}"
            );
        }
        assert_eq!(node.output().matches("[error] trunkline").count(), 1);
        Ok(())
    }
}

pub(crate) fn start(host: &Host) -> Command {
    let mut script = host.command(host.dir().join("app/bin/app"));
    script.arg("start").env("RELEASE_NODE", name(host));
    script.envs([COOKIE, NO_LIMIT, TOPOLOGIES]);
    script
}

pub(crate) fn boot(host: &Host, variables: &[(&str, &str)]) -> Result<Process> {
    let mut script = start(host);
    script.envs(variables.iter().copied());
    host.start(script, "app.log")
}

/// Puts `flags` into a file that `vm.args` names.
fn nest(host: &Host, flags: &str) -> Result<()> {
    let file = host.dir().join("more.args");
    fs::write(&file, flags)?;
    let line = format!("-args_file {}\n", file.display());
    Ok(fs::write(settings(host).join("vm.args"), line)?)
}

fn settings(host: &Host) -> PathBuf {
    host.dir().join("app/releases/0.1.0")
}

pub(crate) fn configure(host: &Host, text: &str) -> Result<()> {
    Ok(fs::write(host.dir().join("trunkline.toml"), text)?)
}

pub(crate) fn name(host: &Host) -> String {
    format!("app@{}", host.private())
}

pub(crate) fn child() -> String {
    format!("[{{Trunkline, topologies: {}}}]", TOPOLOGIES.1)
}

/// The code for the children before the singleton.
pub(crate) const CHILDREN: &str = "CHILDREN";
