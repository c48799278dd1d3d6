//! The watch across regions, and on links that are busy or full. The ignored tests belong to the
//! long tier.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::reliability::{Setup, Transport, name};

use crate::dead_hosts::{UNLISTED_AND_DUE, frozen_unlisted_nodes_stay, hosts, with_dead_after};
use crate::drops::{Reason, Watched};

const DEAD_AFTER: Duration = Duration::from_secs(5);

#[test]
fn deleted_host_is_dropped_among_hosts_250_ms_apart() -> Result<()> {
    deleted_host_is_dropped(Watched::start(apart(3, 250))?)
}

#[test]
fn frozen_unlisted_nodes_250_ms_away_stay() -> Result<()> {
    frozen_unlisted_nodes_stay(far(4, &[3, 4], 250))
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn deleted_host_is_dropped_among_hosts_400_ms_apart() -> Result<()> {
    deleted_host_is_dropped(Watched::start(apart(3, 400))?)
}

/// After a burst the window is wide, and Linux repeats nothing until it is full.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn deleted_host_is_dropped_under_steady_traffic_with_bbr() -> Result<()> {
    let fleet = Watched::start(far(3, &[3], 80))?;
    for n in [1, 2] {
        let traffic = format!(
            r#"Far = '{}', {{_, Port}} = lists:keyfind(Far, 1, erlang:system_info(dist_ctrl)),
            inet:setopts(Port, [{{raw, 6, 13, <<"bbr">>}}]),
            {{ok, [{{_, _, _, <<"bbr">>}}]}} = inet:getopts(Port, [{{raw, 6, 13, 3}}]),
            erpc:call(Far, erlang, size, [<<0:64000000>>]),
            spawn(fun Send() -> erlang:send({{recorder, Far}}, hello, [noconnect]), timer:sleep(20), Send() end)"#,
            name(3)
        );
        fleet.mesh.eval(n, &traffic)?;
    }
    deleted_host_is_dropped(fleet)
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn deleted_host_is_dropped_beside_a_rust_node_that_relays_no_calls() -> Result<()> {
    let mut fleet = Watched::start(Setup {
        rust_member: Some(4),
        ..hosts(3)
    })?;
    fleet.mesh.arrive_without_agent(4)?;
    fleet.until_whole();
    fleet.mesh.sleep_until_between_polls();
    fleet.mesh.lose_host(3)?;
    fleet.until_dropped(3, Reason::Unlisted, &[1, 2]);
    Ok(())
}

/// Only host 1 lacks the dead one in its list, and the Rust member is its only witness.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn far_rust_member_is_a_witness() -> Result<()> {
    let mut fleet = Watched::start(Setup {
        rust_member: Some(2),
        ..apart(3, 400)
    })?;
    fleet.mesh.crash_host(3)?;
    fleet.mesh.omit(&[(1, 3)])?;
    fleet.until_dropped(3, Reason::Unlisted, &[1, 2]);
    fleet.assert_no_link_lost_among(&[1, 2]);
    Ok(())
}

/// Only host 5, which watches host 1, gets its paths back. So the Rust member can learn of the drop
/// from no other node.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn far_rust_member_leaves_with_its_side() -> Result<()> {
    let setup = Setup {
        rust_member: Some(4),
        ..far(5, &[4], 250)
    };
    let mut fleet = Watched::start(with_dead_after(setup, DEAD_AFTER))?;
    fleet.mesh.cut(&[(1, 4), (2, 4), (3, 4)])?;
    let fifth = fleet.mesh.host(5);
    fifth.firewall(&["ip saddr 10.20.0.1-10.20.0.3 drop"])?;
    fleet.until_lost(4, &[1, 2, 3]);
    fleet.until_lost(5, &[1, 2, 3]);

    keep_old_links_silent(&fleet, 5)?;
    fifth.open_firewall()?;
    fleet.until_has_left(4);
    fleet.take_back(5)?;
    fleet.assert_no_link_lost_among(&[1, 2, 3]);
    Ok(())
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn dead_after_holds_when_only_the_watching_host_is_far() -> Result<()> {
    let mut fleet = Watched::start(with_dead_after(far(4, &[3], 250), DEAD_AFTER))?;
    fleet.mesh.crash_host(4)?;
    let silence = fleet.until_dropped(4, Reason::DeadAfter, &[1, 2, 3]);
    assert!(silence >= DEAD_AFTER, "{silence:?}");
    Ok(())
}

/// Each new link would renew the rest of the watch.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn dead_after_holds_during_a_scale_up_with_peers_that_have_no_node() -> Result<()> {
    let mut fleet = Watched::start(with_dead_after(hosts(3), DEAD_AFTER))?;
    (21..=28).try_for_each(|n| fleet.mesh.list_dead_host(n))?;
    fleet.until("the list", || {
        fleet.mesh.status(2).ok()?.find("of 10 peers")
    });
    fleet.mesh.arrive(4)?;
    fleet.until("the newcomer", || {
        fleet.mesh.eval(2, "nodes()").ok()?.find(&name(4))
    });

    fleet.mesh.crash_host(3)?;
    for n in 5..=8 {
        fleet.mesh.arrive(n)?;
        std::thread::sleep(DEAD_AFTER / 2);
    }
    assert!(!fleet.mesh.eval(2, "nodes()")?.contains(&name(3)));
    fleet.until_dropped(3, Reason::DeadAfter, &[1, 2]);
    Ok(())
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn host_that_shares_mnesia_only_with_a_far_node_stays() -> Result<()> {
    let mut fleet = Watched::start(far(4, &[3], 380))?;
    fleet.mesh.start_mnesia(&[3, 4])?;
    fleet.mesh.lose_host(4)?;
    fleet.keeps_all_links(UNLISTED_AND_DUE * 2);
    Ok(())
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn unlisted_far_host_stays_when_one_of_its_paths_breaks() -> Result<()> {
    let mut fleet = Watched::start(apart(3, 300))?;
    fleet.mesh.cut(&[(1, 3)])?;
    fleet.mesh.omit(&[(1, 3), (2, 3)])?;
    fleet.keeps_all_links(UNLISTED_AND_DUE * 2);
    Ok(())
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn unlisted_host_stays_when_its_round_trip_has_grown_to_three_seconds() -> Result<()> {
    let mut fleet = Watched::start(far(3, &[3], 250))?;
    for millis in (500..=3000).step_by(250) {
        fleet
            .mesh
            .set_round_trip(3, Duration::from_millis(millis))?;
        fleet.keeps_all_links(Duration::from_secs(2));
    }
    fleet.mesh.omit(&[(1, 3), (2, 3)])?;
    fleet.keeps_all_links(UNLISTED_AND_DUE * 2);
    Ok(())
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn dropped_host_with_full_tls_links_returns() -> Result<()> {
    let setup = Setup {
        transport: Transport::Tls,
        ..hosts(4)
    };
    let mut fleet = Watched::start(with_dead_after(setup, DEAD_AFTER))?;
    fleet.cut_off(4)?;
    (1..=3).try_for_each(|to| fill_link(&fleet, 4, to))?;
    fleet.until_dropped(4, Reason::DeadAfter, &[1, 2, 3]);

    keep_old_links_silent(&fleet, 4)?;
    fleet.take_back(4)?;
    fleet.assert_no_link_lost_among(&[1, 2, 3]);
    Ok(())
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn drop_of_a_full_tls_link_with_inet_backend_socket_leaves_net_kernel_running() -> Result<()> {
    let mut fleet = Watched::start(Setup {
        transport: Transport::Tls,
        flags: &["-kernel", "inet_backend", "socket"],
        ..hosts(3)
    })?;
    fleet.mesh.crash_host(3)?;
    (1..=2).try_for_each(|from| fill_link(&fleet, from, 3))?;
    fleet.mesh.omit(&[(1, 3), (2, 3)])?;
    fleet.until_dropped(3, Reason::Unlisted, &[1, 2]);
    for n in [1, 2] {
        fleet.mesh.eval(n, "sys:get_state(net_kernel, 10000), ok")?;
    }
    Ok(())
}

fn deleted_host_is_dropped(mut fleet: Watched) -> Result<()> {
    fleet.mesh.sleep_until_between_polls();
    fleet.mesh.lose_host(3)?;
    fleet.until_dropped(3, Reason::Unlisted, &[1, 2]);
    fleet.assert_no_link_lost_among(&[1, 2]);
    Ok(())
}

/// Host `n` gets no packet on its present links to the hosts 1 to 3, so only a leave can end them.
fn keep_old_links_silent(fleet: &Watched, n: u8) -> Result<()> {
    let ports = r#"lists:flatten([io_lib:format("~b . ~b, ", [From, To]) || S <- erlang:ports(),
        {ok, {{10, _, _, N}, From}} <- [catch inet:peername(S)], N < 4, {ok, {_, To}} <- [inet:sockname(S)]])"#;
    let ports = fleet.mesh.eval(n, ports)?.replace('"', "");
    let rule = format!(
        "add table inet old; add chain inet old input {{ type filter hook input priority 0; }}; \
         add rule inet old input tcp sport . tcp dport {{ {ports} }} drop"
    );
    fleet.mesh.host(n).run("nft", &[&rule]).map(drop)
}

fn fill_link(fleet: &Watched, from: u8, to: u8) -> Result<()> {
    let send = format!(
        "erlang:send({{recorder, '{}'}}, <<0:8000000>>, [noconnect])",
        name(to)
    );
    let flood = format!("spawn(fun() -> [{send} || _ <- lists:seq(1, 20)] end)");
    fleet.mesh.eval(from, &flood).map(drop)
}

/// All hosts have this round trip to each other.
fn apart(nodes: u8, millis: u64) -> Setup {
    far(nodes, &Vec::from_iter(2..=nodes), millis)
}

fn far(nodes: u8, far: &[u8], millis: u64) -> Setup {
    let far = far.iter().map(|n| (*n, millis)).collect();
    Setup {
        far,
        ..hosts(nodes)
    }
}
