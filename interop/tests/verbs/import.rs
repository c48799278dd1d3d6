//! `trunkline config import` against real nodes, whose processes have the shapes of libcluster's
//! and `dns_cluster`'s.

use std::time::Instant;

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::verb::Desk;

const COOKIE: &str = "verbs-0123456789-abcdefghij";

/// Compiles a module in the node from its forms.
pub(crate) fn load(node: &Otp, forms: &[&str]) -> Result<()> {
    let forms: Vec<_> = forms.iter().map(|form| format!("{form:?}")).collect();
    let forms = forms.join(",");
    node.eval(&format!(
        "Forms = [begin {{ok, Tokens, _}} = erl_scan:string(Text), {{ok, Form}} = erl_parse:parse_form(Tokens), Form end
            || Text <- [{forms}]],
        {{ok, Module, Code}} = compile:forms(Forms),
        {{module, _}} = code:load_binary(Module, \"none\", Code)"
    ))?;
    Ok(())
}

/// Loads a supervisor with the shape of libcluster's. It takes `[{Name, Strategy, Config}]`.
pub(crate) fn load_supervisor(node: &Otp) -> Result<()> {
    load(
        node,
        &[
            "-module('Elixir.Cluster.Supervisor').",
            "-export([init/1]).",
            "init(hang) -> timer:sleep(infinity);
             init(All) -> {ok, {#{intensity => 1000000}, [#{id => Name, start => {Strategy, start_link, [[#{
                '__struct__' => 'Elixir.Cluster.Strategy.State', topology => Name, config => Config, meta => nil,
                connect => {net_kernel, connect_node, []}, disconnect => {erlang, disconnect_node, []},
                list_nodes => {erlang, nodes, [connected]}}]]}} || {Name, Strategy, Config} <- All]}}.",
        ],
    )
}

/// A node with the supervisor of libcluster, and a strategy that does what its option `does` says.
fn start(epmd: &Epmd, name: &str) -> Result<Otp> {
    let node = Otp::start(epmd, name, COOKIE, &[])?;
    load_supervisor(&node)?;
    load(
        &node,
        &[
            "-module('Elixir.Cluster.Strategy.Gossip').",
            "-export([start_link/1, init/1, handle_continue/2]).",
            "start_link([#{config := Config, topology := Name}]) ->
                case {proplists:get_value(does, Config), get(Name)} of
                    {ignore, _} -> ignore;
                    {restart, undefined} -> put(Name, started), {ok, spawn_link(fun() -> exit(broken) end)};
                    {restart, started} -> timer:sleep(50), {error, broken};
                    {Does, _} -> gen_server:start_link('Elixir.Cluster.Strategy.Gossip', Does, [])
                end.",
            "init(Does) -> {ok, Does, {continue, Does}}.",
            "handle_continue(hang, _) -> timer:sleep(infinity); handle_continue(_, State) -> {noreply, State}.",
        ],
    )?;
    load(
        &node,
        &[
            "-module('Elixir.DNSCluster').",
            "-export([init/1]).",
            "init(Query) -> {ok, #{query => [Query], interval => 7000, basename => <<\"app\">>, poll_timer => make_ref(),
                resource_types => [a, aaaa], connect_timeout => 10000, log => false, resolver => 'Elixir.DNSCluster.Resolver'}}.",
        ],
    )?;
    Ok(node)
}

/// Starts a process that outlives the evaluation.
pub(crate) fn run(node: &Otp, start: &str) -> Result<()> {
    node.eval(&format!(
        "Me = self(), spawn(fun() -> {start}, Me ! up, timer:sleep(infinity) end), receive up -> ok end"
    ))?;
    Ok(())
}

#[test]
fn busy_ignored_and_restarting_strategies_are_imported() -> Result<()> {
    let epmd = Epmd::start()?;
    let node = start(&epmd, "app@127.0.0.1")?;
    let topology = |name: &str, port: u16, does: &str| {
        format!(
            "{{{name}, 'Elixir.Cluster.Strategy.Gossip', [{{port, {port}}}, {{secret, <<\"hush-{name}\">>}}, {{does, {does}}}]}}"
        )
    };
    let all = [
        topology("busy", 1001, "hang"),
        topology("ignored", 1002, "ignore"),
        topology("broken", 1003, "restart"),
    ];
    run(
        &node,
        &format!(
            "{{ok, _}} = supervisor:start_link('Elixir.Cluster.Supervisor', [{}])",
            all.join(",")
        ),
    )?;
    run(
        &node,
        "{ok, _} = gen_server:start_link('Elixir.DNSCluster', <<\"app.internal\">>, [])",
    )?;
    node.eval("application:set_env(libcluster, topologies, [{busy, []}, {later, [{strategy, 'Elixir.Cluster.Strategy.LocalEpmd'}]}])")?;

    let desk = Desk::new(&epmd, COOKIE)?;
    let said = desk.say(&["config", "import", "app@127.0.0.1"])?;
    assert_eq!(said.code, 0, "{said:?}");
    assert!(!said.out.contains("hush"), "{}", said.out);
    for part in [
        "[topologies.busy]\nstrategy = \"gossip\"\nport = 1001\n",
        "[topologies.ignored]\nstrategy = \"gossip\"\nport = 1002\n",
        "[topologies.broken]\nstrategy = \"gossip\"\nport = 1003\n",
        "# set GOSSIP_SECRET_3 to the secret that is used now\nsecret = { env = \"GOSSIP_SECRET_3\" }\n",
        "[topologies.dns_cluster]\nstrategy = \"dns\"\nquery = \"app.internal\"\ninterval = \"7s\"\n\n",
        "[topologies.later]\nstrategy = \"local_epmd\"\nenabled = false\n",
    ] {
        assert!(said.out.contains(part), "{part}\n{}", said.out);
    }

    let written = desk.say(&["config", "import", "app@127.0.0.1", "--output", "new.toml"])?;
    assert_eq!((written.code, written.out.as_str()), (0, ""), "{written:?}");
    let checked = desk.say(&["config", "check", "new.toml"])?;
    assert_eq!(checked.code, 0, "{checked:?}");
    let again = desk.say(&["config", "import", "app@127.0.0.1", "--output", "new.toml"])?;
    assert_eq!(again.code, 2, "{again:?}");
    assert!(
        again.err.contains("new.toml · name a new file"),
        "{again:?}"
    );

    let (code, json) = desk.json(&["config", "import", "app@127.0.0.1", "--json"])?;
    assert_eq!(code, 0);
    assert_eq!(json["topologies"][0]["options"]["port"], 1001);
    assert_eq!(
        json["topologies"][0]["variables"][0]["name"],
        "GOSSIP_SECRET"
    );
    assert!(
        !node.output().contains("Error in process"),
        "{}",
        node.output()
    );
    Ok(())
}

#[test]
fn node_without_topologies_and_a_silent_one_fail_with_the_reason() -> Result<()> {
    let epmd = Epmd::start()?;
    let node = start(&epmd, "app@127.0.0.1")?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let nothing = desk.say(&["config", "import", "app@127.0.0.1"])?;
    assert_eq!(nothing.code, 1, "{nothing:?}");
    assert!(
        nothing.err.contains("found no libcluster topology"),
        "{nothing:?}"
    );

    node.eval("spawn(fun() -> supervisor:start_link('Elixir.Cluster.Supervisor', hang) end)")?;
    let before = Instant::now();
    let silent = desk.say(&["config", "import", "app@127.0.0.1", "--timeout", "3s"])?;
    println!("{:?}", before.elapsed());
    assert_eq!(silent.code, 1, "{silent:?}");
    assert!(silent.err.contains("longer --timeout"), "{silent:?}");
    Ok(())
}
