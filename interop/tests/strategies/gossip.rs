//! `gossip` on hosts of one network: by multicast, by seeds where that is blocked, and with a node
//! that speaks libcluster's format.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::wait;

const COOKIE: &str = "gossip-0123456789-abcdefghij";
const PATIENCE: Duration = Duration::from_secs(120);

/// libcluster's format in a few lines. `heard` answers with the names that arrived. A heartbeat is
/// sent when nothing arrives for half a second.
const LIBCLUSTER: &str = r#"register(gossip, spawn(fun() ->
    Group = {233,252,1,32}, Own = {10,20,0,OWN}, Secret = SECRET, Key = crypto:hash(sha256, Secret),
    {ok, S} = gen_udp:open(45892, [binary, {reuseaddr, true}, {multicast_if, Own}, {add_membership, {Group, Own}}]),
    Crypt = fun(Iv, Data, Encrypt) ->
        crypto:crypto_one_time(aes_256_cbc, Key, Iv, Data, [{encrypt, Encrypt}, {padding, pkcs_padding}]) end,
    Wrap = fun(Clear) when Secret =:= <<>> -> Clear;
              (Clear) -> Iv = crypto:strong_rand_bytes(16), [Iv, Crypt(Iv, Clear, true)] end,
    Unwrap = fun(Clear) when Secret =:= <<>> -> Clear;
                (<<Iv:16/binary, Data/binary>>) -> Crypt(Iv, Data, false) end,
    (fun Loop(Heard) -> receive
        {udp, S, _, _, Packet} ->
            <<"heartbeat::", Term/binary>> = Unwrap(Packet),
            #{node := Node} = binary_to_term(Term),
            Loop(lists:usort([Node | Heard]));
        {heard, From} -> From ! {heard, Heard}, Loop(Heard)
    after 500 ->
        ok = gen_udp:send(S, Group, 45892, Wrap(iolist_to_binary(["heartbeat::", term_to_binary(#{node => node()})]))),
        Loop(Heard)
    end end)([]) end))."#;

const HEARD: &str = "gossip ! {heard, self()}, receive {heard, Names} -> Names end";

/// A node that connects only to those that its agent finds.
fn node(host: &Host) -> Result<Otp> {
    let name = format!("app@{}", host.private());
    let alone = ["-kernel", "connect_all", "false"];
    Otp::on(host, &name, COOKIE, &alone)
}

/// The agent of a node. There is no route for multicast, so the interface is configured.
fn agent(host: &Host, node: &Otp, options: &str) -> Result<Agent> {
    let interface = host.private();
    let config =
        format!("[topologies.lan]\nstrategy = 'gossip'\nmulticast_if = '{interface}'\n{options}\n");
    fs::write(host.dir().join("trunkline.toml"), config)?;
    Place::new(host, node.name(), COOKIE).run("run.log")
}

fn agents(hosts: &[Host], nodes: &[Otp], options: &str) -> Result<Vec<Agent>> {
    let both = hosts.iter().zip(nodes);
    both.map(|(host, node)| agent(host, node, options))
        .collect()
}

fn until_sees(node: &Otp, expected: &str) {
    wait::until(format!("{} sees {expected}", node.name()), PATIENCE, || {
        let sees = node.eval("lists:sort(nodes())").ok();
        sees.filter(|seen| seen == expected)
    });
}

fn until_said(agent: &Agent, what: &str) {
    wait::until(format!("{what:?}"), PATIENCE, || {
        (agent.count(what, "") > 0).then_some(())
    });
}

fn until_meshed(nodes: &[Otp]) {
    for node in nodes {
        let others = nodes.iter().filter(|other| other.name() != node.name());
        let others: Vec<_> = others.map(|other| format!("'{}'", other.name())).collect();
        until_sees(node, &format!("[{}]", others.join(",")));
    }
}

#[test]
fn agents_find_each_other_by_multicast() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
    let nodes = [node(&hosts[0])?, node(&hosts[1])?, node(&hosts[2])?];
    let agents = agents(&hosts, &nodes, "secret = 'sesame'")?;
    until_meshed(&nodes);
    for agent in &agents {
        assert_eq!(agent.count("WARN", ""), 0, "{}", agent.output());
    }
    Ok(())
}

#[test]
fn blocked_multicast_is_reported_and_one_seed_replaces_it() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
    let nodes = [node(&hosts[0])?, node(&hosts[1])?, node(&hosts[2])?];
    for host in &hosts {
        host.firewall(&["ip daddr 233.252.1.32 drop"])?;
    }
    let deaf = agents(&hosts, &nodes, "secret = 'sesame'")?;
    for agent in &deaf {
        until_said(
            agent,
            "multicast is blocked on this host: its own packets to 233.252.1.32:45892 do not come back",
        );
        until_said(agent, "or set seeds to the addresses of other hosts");
    }
    assert_eq!(nodes[0].eval("nodes()")?, "[]");
    drop(deaf);

    let options = "secret = 'sesame'\nformat = 'authenticated'\nseeds = ['10.20.0.1']";
    let _agents = agents(&hosts, &nodes, options)?;
    until_meshed(&nodes);
    Ok(())
}

#[test]
fn network_without_multicast_is_named_as_a_cause() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?];
    let nodes = [node(&hosts[0])?, node(&hosts[1])?];
    for host in &hosts {
        // A host's own packets come back to it before they reach the network.
        let own = host.private();
        host.firewall(&[&format!("ip daddr 233.252.1.32 ip saddr != {own} drop")])?;
    }
    let agents = agents(&hosts, &nodes, "")?;
    for agent in &agents {
        until_said(
            agent,
            "no other node is heard: none runs, or the network does not carry multicast",
        );
    }
    Ok(())
}

#[test]
fn heartbeats_are_exchanged_with_libclusters_format() -> Result<()> {
    for (secret, option) in [("<<>>", ""), ("<<\"sesame\">>", "secret = 'sesame'")] {
        let lab = Lab::new()?;
        let (one, two) = (lab.host(1)?, lab.host(2)?);
        let (libcluster, app) = (node(&one)?, node(&two)?);
        let program = LIBCLUSTER.replace("OWN", "1").replace("SECRET", secret);
        libcluster.eval(program.replace('\n', " ").trim_end_matches('.'))?;
        let agent = agent(&two, &app, option)?;
        until_sees(&app, "['app@10.20.0.1']");
        wait::until("libcluster's side hears both names", PATIENCE, || {
            let heard = libcluster.eval(HEARD).ok();
            heard.filter(|names| names == "['app@10.20.0.1','app@10.20.0.2']")
        });
        assert_eq!(agent.count("ignores packets", ""), 0, "{}", agent.output());
    }
    Ok(())
}
