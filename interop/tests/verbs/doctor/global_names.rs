//! The comparison of `global` names, above all where tables differ for a good reason.

use anyhow::Result;
use trunkline_interop::otp::{Otp, Release};

use crate::doctor::site::{Site, connect, node_of};

const REGISTER: &str = "yes = global:register_name(leader, spawn(timer, sleep, [infinity]))";

#[test]
fn names_that_come_and_go_pass_and_one_that_a_node_lacks_fails_on_each_release() -> Result<()> {
    let site = Site::new()?;
    let start = |(release, alive)| node_of(release, &site.server, alive, "");
    let nodes = Release::mixed().into_iter().zip(["a", "b", "c"]).map(start);
    let nodes: Vec<Otp> = nodes.collect::<Result<_>>()?;
    for (from, to) in [(0, 1), (0, 2), (1, 2)] {
        connect(&nodes[from], &nodes[to]);
        nodes[from].eval("global:sync()")?;
    }
    nodes[0].eval(REGISTER)?;
    nodes[1].eval(
        "spawn(fun Again() -> global:register_name(make_ref(), spawn(timer, sleep, [20])), timer:sleep(20), Again() end)",
    )?;

    let all = "a@10.20.0.1, b@10.20.0.1, c@10.20.0.1";
    site.fails(&[nodes[0].name()], &[])?
        .says("global", &format!("each name has one owner on {all}"));
    nodes[2].eval("gen_server:call(global_name_server, {unregister, leader})")?;
    site.fails(&[nodes[0].name()], &["global/global_disagrees"])?
        .says(
            "global",
            "for a@10.20.0.1, b@10.20.0.1, but unknown to c@10.20.0.1",
        )
        .says("global", "restart c@10.20.0.1");
    Ok(())
}

#[test]
fn nodes_that_share_no_names_may_each_have_an_owner() -> Result<()> {
    let groups = r#"-kernel global_groups [{x,['a@10.20.0.1']},{y,['b@10.20.0.1']}]"#;
    for flags in ["-kernel connect_all false", "-hidden", groups] {
        let site = Site::new()?;
        let (a, b) = (site.node("a", flags)?, site.node("b", flags)?);
        a.eval(REGISTER)?;
        b.eval(REGISTER)?;
        connect(&a, &b);
        let said = site.doctor(&[a.name(), b.name(), "--timeout", "60s"])?;
        assert!(
            said.out.contains("no two members' names were compared\n"),
            "{flags}: {said:?}"
        );
    }
    Ok(())
}

#[test]
fn names_are_compared_up_to_the_limit_and_not_on_a_node_that_has_left() -> Result<()> {
    let site = Site::new()?;
    let (a, b) = (site.node("a", "")?, site.node("b", "")?);
    connect(&a, &b);
    a.eval("global:sync()")?;
    a.eval(
        "[gen_server:call(global_name_server, {register, {job, N}, spawn(timer, sleep, [infinity]), fun global:random_exit_name/3})
          || N <- lists:seq(1, 10000)], ok",
    )?;
    site.fails(&[a.name()], &["global/global_disagrees"])?
        .says("global", "more names differ");

    b.eval("application:set_env(trunkline, membership, left)")?;
    let said = site.doctor(&[a.name(), "--timeout", "60s"])?;
    assert!(said.out.contains("no two members' names"), "{said:?}");

    b.eval("application:unset_env(trunkline, membership)")?;
    a.eval(REGISTER)?;
    site.finds(&[a.name()], &[], &["global/not_checked"])?
        .says("global", "they exceed 10000 names");
    Ok(())
}
