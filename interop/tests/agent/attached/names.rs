//! The node names that the agent uses.

use anyhow::Result;
use trunkline_interop::otp::Epmd;
use trunkline_reconcile::Config;

use crate::attached::site::{Agent, NO_MESH, start, until_on};

/// Records every node that connects, as a hash ring does.
const RING: &str = "Me = self(), register(ring, spawn(fun() ->
    net_kernel:monitor_nodes(true, [{node_type, all}]),
    Me ! ready,
    (fun Loop(Seen) -> receive
        {nodeup, N, _} -> Loop([N | Seen]);
        {tell, To} -> To ! {ring, Seen}, Loop(Seen)
    end end)([])
end)), receive ready -> ok end";

/// The nodes that libring and Cachex would have counted.
const MEMBERS: &str = "ring ! {tell, self()}, receive {ring, Ring} ->
    lists:usort([N || N <- Ring, not lists:prefix(\"rem-\", atom_to_list(N))]) end";

#[tokio::test(flavor = "multi_thread")]
async fn hash_rings_skip_the_agent_and_its_probes() -> Result<()> {
    // The agent connects to a peer under its own name with `global`, and as a probe without.
    for flags in [&[], NO_MESH] {
        let epmd = Epmd::start()?;
        let (a, b) = (start(&epmd, 1, flags)?, start(&epmd, 2, flags)?);
        a.eval(RING)?;
        b.eval(RING)?;
        let agent = Agent::start(&epmd, 1, Config::default()).await?;
        agent.list(1..=2);
        agent.until_connected(1).await;
        until_on(&a, MEMBERS, "['app2@127.0.0.3']");
        until_on(&b, MEMBERS, "['app1@127.0.0.2']");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn allow_list_with_a_name_without_rem_gets_the_name_to_add() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    a.eval("net_kernel:allow(['trunkline-app1@127.0.0.2'])")?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.until_said("rem-trunkline-app1@127.0.0.2").await;
    assert!(agent.has_said("not_allowed"), "{:?}", agent.said());
    assert_eq!(a.eval("nodes(hidden)")?, "[]");
    Ok(())
}
