//! `trunkline leave`, `drain` and `join`.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use trunkline_interop::otp::{Epmd, Otp, Release, free_port};
use trunkline_interop::process::{Process, run};
use trunkline_interop::verb::Desk;
use trunkline_interop::wait;

use crate::on_call::{COOKIE, PATIENCE};

const NAMES: [&str; 3] = ["a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"];

/// A node and its agent, which lists all of [`NAMES`].
struct Member {
    node: Otp,
    desk: Desk,
    agent: Process,
    admin_port: u16,
}

impl Member {
    fn start(epmd: &Epmd, n: usize, args: &[&str]) -> Result<Self> {
        let name = NAMES[n];
        let node = Otp::of_release(Release::mixed()[n], epmd, name, COOKIE, args)?;
        let (desk, admin_port) = (Desk::new(epmd, COOKIE)?, free_port()?);
        let config = format!(
            "[node]\nname = '{name}'\n[admin]\nlisten = '127.0.0.1:{admin_port}'\n\
             [topologies.all]\nstrategy = 'epmd'\nhosts = {NAMES:?}\n"
        );
        fs::write(desk.dir().join("trunkline.toml"), config)?;
        let agent = desk.start(&["run"], "run.log")?;
        Ok(Self {
            node,
            desk,
            agent,
            admin_port,
        })
    }

    fn order(&self, words: &[&str]) -> Result<String> {
        let said = self
            .desk
            .say(&[words, &[self.node.name(), "--timeout", "120s"]].concat())?;
        ensure!(
            said.code == 0,
            "{words:?}: {said:?}\n{}",
            self.agent.output()
        );
        Ok(said.out)
    }

    fn until_logged(&self, text: &str) {
        let logged = wait::within(PATIENCE, || self.agent.output().find(text));
        assert!(logged.is_some(), "no {text:?} in {}", self.agent.output());
    }

    fn readyz(&self) -> Result<String> {
        let url = format!("127.0.0.1:{}/readyz", self.admin_port);
        run(Command::new("curl").args(["-s", "--noproxy", "*", "-w", "%{http_code}", &url]))
    }
}

#[test]
fn no_agent_dials_a_node_that_left_a_whole_mesh() -> Result<()> {
    leave_and_join(&[])
}

#[test]
fn no_agent_dials_a_node_that_left_a_partial_mesh() -> Result<()> {
    leave_and_join(&["-kernel", "connect_all", "false"])
}

#[test]
fn node_whose_stop_hangs_leaves_on_each_release() -> Result<()> {
    // The application controller waits for the application's master, which is suspended.
    const HANG: &str = "ok = application:start(sasl), Self = self(),
        spawn(fun() ->
            erlang:suspend_process(application_controller:get_master(sasl)), init:stop(),
            Self ! stops, timer:sleep(infinity) end),
        receive stops -> ok end";
    let epmd = Epmd::start()?;
    let members = [0, 1, 2].map(|n| Member::start(&epmd, n, &[]).unwrap());
    for member in &members {
        member.order(&["wait", "--min-peers", "2"])?;
        member.node.eval("ok = global:sync()")?;
    }

    for (n, member) in members.iter().enumerate() {
        member.node.eval(HANG)?;
        let out = member.order(&["leave"])?;
        assert!(out.contains("has left"), "{out}");
        member.until_logged("was taken out by trunkline leave");
        let state = member
            .node
            .eval("{nodes(), application:get_env(trunkline, membership)}")?;
        assert_eq!(state, "{[],{ok,left}}");
        if let Some(next) = members.get(n + 1) {
            next.until_logged("cannot connect (left)");
        }
    }
    Ok(())
}

fn leave_and_join(args: &[&str]) -> Result<()> {
    let epmd = Epmd::start()?;
    let (mut a, b) = (
        Member::start(&epmd, 0, args)?,
        Member::start(&epmd, 1, args)?,
    );
    a.order(&["wait", "--min-peers", "1"])?;
    a.until_logged("connected · b@");
    let out = a.order(&["leave", "--json"])?;
    assert_eq!(
        out.trim(),
        r#"{"node":"a@127.0.0.1","membership":"left","peers":["b@127.0.0.1"]}"#
    );
    b.until_logged("cannot connect (left)");
    assert!(
        a.order(&["drain"])
            .is_err_and(|why| why.to_string().contains("it has left"))
    );
    let checks = a
        .desk
        .say(&["doctor", NAMES[0], NAMES[1], "--json", "--timeout", "120s"])?
        .out;
    assert!(
        checks.contains(r#""code":"left""#) && !checks.contains("partitioned"),
        "{checks}"
    );

    // Agents that start later also respect the leave, including the node's own agent.
    a.agent.signal(rustix::process::Signal::TERM);
    a.agent.wait(PATIENCE);
    a.agent = a.desk.start(&["run"], "again.log")?;
    a.until_logged("was taken out by trunkline leave");
    let c = Member::start(&epmd, 2, args)?;
    c.order(&["wait", "--min-peers", "1"])?;
    c.until_logged("cannot connect (left)");
    assert_eq!(a.node.eval("nodes()")?, "[]");
    assert_eq!(a.readyz()?, "left, until trunkline join\n503");

    b.node.eval("{application, 'a@127.0.0.1'} ! hello")?;
    a.until_logged("a message or a dial connected it again · b@");
    a.order(&["join"])?;
    a.order(&["wait", "--min-peers", "2"])?;
    a.until_logged("is a member again");
    assert!(a.readyz()?.ends_with("200"));
    assert_eq!(a.agent.output().matches("connected it again").count(), 1);
    Ok(())
}

#[test]
fn the_others_keep_their_link_when_a_node_leaves() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let start = |(release, name)| Otp::of_release(release, &epmd, name, COOKIE, &[]);
    let nodes = Release::mixed().into_iter().zip(NAMES).map(start);
    let mut nodes = nodes.collect::<Result<Vec<_>>>()?;
    for _ in Release::mixed() {
        for node in &nodes {
            node.eval(&format!(
                "[net_kernel:connect_node(list_to_atom(N)) || N <- {NAMES:?}], global:sync()"
            ))?;
        }
        let said = desk.say(&["leave", nodes[0].name(), "--timeout", "120s"])?;
        assert_eq!(said.code, 0, "{said:?}");
        assert_eq!(nodes[0].eval("nodes()")?, "[]");
        for (one, other) in [(&nodes[1], &nodes[2]), (&nodes[2], &nodes[1])] {
            let only = format!("['{}']", other.name());
            wait::until(&only, PATIENCE, || {
                one.eval("nodes()").ok().filter(|seen| *seen == only)
            });
        }
        // `global` has handled the loss when it answers.
        let kept = nodes[1].eval("global:sync(), nodes()")?;
        assert_eq!(kept, format!("['{}']", nodes[2].name()));
        nodes.rotate_left(1);
    }
    Ok(())
}

/// `global` dials again if a link ends during its exchange of names. That is a race, so a process
/// dials in its place.
#[test]
fn leave_ends_a_link_three_times_and_names_one_that_remains() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let args = ["-kernel", "connect_all", "false"];
    let a = Otp::start(&epmd, NAMES[0], COOKIE, &args)?;
    let _b = Otp::start(&epmd, NAMES[1], COOKIE, &args)?;

    let leave = |redials: usize, flags: &[&str]| -> Result<String> {
        a.eval(&format!(
            "Dial = fun Again() -> net_kernel:connect_node('b@127.0.0.1') orelse Again() end,
             Dial(),
             Test = self(),
             spawn(fun() ->
                 Test ! net_kernel:monitor_nodes(true),
                 [receive {{nodedown, _}} -> Dial() end || _ <- lists:seq(1, {redials})]
             end),
             receive ok -> ok end"
        ))?;
        let said = desk.say(&[&["leave", a.name(), "--timeout", "120s"], flags].concat())?;
        ensure!(said.code == 0, "{said:?}");
        Ok(said.out)
    };

    let out = leave(2, &[])?;
    assert!(out.contains("has left · no agent dials it"), "{out}");
    assert_eq!(a.eval("nodes()")?, "[]");

    let out = leave(3, &[])?;
    assert!(out.contains("connected it again · b@127.0.0.1 ·"), "{out}");
    let out = leave(3, &["--json"])?;
    assert!(
        out.contains(r#""still_connected":["b@127.0.0.1"]"#),
        "{out}"
    );

    // This stores what `join` stores, between two disconnects.
    a.eval(
        "Caller = self(),
         spawn(fun() ->
             Caller ! net_kernel:monitor_nodes(true),
             receive {nodedown, _} -> application:set_env(trunkline, membership, joined) end
         end),
         receive ok -> ok end",
    )?;
    leave(1, &[])?;
    wait::until("the new link stays", PATIENCE, || {
        a.eval("nodes()").ok()?.find(NAMES[1])
    });

    // The node ends between the disconnect and the look at its links.
    a.eval(
        "Waiting = self(),
         spawn(fun() ->
             Waiting ! net_kernel:monitor_nodes(true),
             receive {nodedown, _} -> timer:sleep(400), halt() end
         end),
         receive ok -> ok end",
    )?;
    let out = leave(0, &[])?;
    assert!(out.contains("has left · no agent dials it"), "{out}");
    Ok(())
}

#[test]
fn nodes_that_leave_together_just_after_a_join_stay_out() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let names = [NAMES[0], NAMES[1], NAMES[2], "d@127.0.0.1"];
    let nodes = names
        .iter()
        .map(|name| Otp::start(&epmd, name, COOKIE, &[]));
    let nodes = nodes.collect::<Result<Vec<_>>>()?;
    let join = format!("[net_kernel:connect_node(list_to_atom(N)) || N <- {names:?}]");

    for (round, count) in [1, 2, 2].into_iter().enumerate() {
        for node in nodes.iter().rev() {
            node.eval(&join)?;
        }

        let mut commands = Vec::new();
        for &name in &names[..count] {
            let log = format!("{round}-{name}.log");
            commands.push(desk.start(&["leave", name, "--timeout", "120s"], &log)?);
        }
        for mut command in commands {
            command.wait(PATIENCE);
            let out = command.output();
            assert!(out.contains("has left"), "{out}");
        }

        for node in &nodes[..count] {
            assert_eq!(node.eval("nodes()")?, "[]", "round {round}");
        }
    }
    Ok(())
}

#[test]
fn draining_node_keeps_its_links_and_dials_no_peer() -> Result<()> {
    let epmd = Epmd::start()?;
    let _a = Otp::start(&epmd, NAMES[0], COOKIE, &[])?;
    let c = Member::start(&epmd, 2, &[])?;
    c.order(&["wait", "--min-peers", "1"])?;
    c.order(&["drain"])?;
    c.until_logged("is draining");
    assert_eq!(c.readyz()?, "draining, until trunkline join\n503");
    wait::until("no attempt is planned", PATIENCE, || {
        c.desk
            .say(&["status", NAMES[2], "--json"])
            .ok()?
            .out
            .find(r#""state":"discovered""#)
    });
    let _b = Otp::start(&epmd, NAMES[1], COOKIE, &[])?;
    let status = c.desk.say(&["status", NAMES[2]])?.out;
    assert!(
        status.contains("1 of 2 peers connected · draining"),
        "{status}"
    );
    c.order(&["join"])?;
    c.order(&["wait", "--min-peers", "2"])?;
    Ok(())
}

#[test]
fn node_with_a_database_leaves_only_by_force() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let (a, b) = (
        Otp::start(&epmd, NAMES[0], COOKIE, &[])?,
        Otp::start(&epmd, NAMES[1], COOKIE, &[])?,
    );
    a.eval("ok = mnesia:start()")?;
    b.eval(
        "ok = mnesia:start(), {ok, [_]} = mnesia:change_config(extra_db_nodes, ['a@127.0.0.1'])",
    )?;
    let said = desk.say(&["leave", b.name(), "--timeout", "120s"])?;
    assert_eq!(said.code, 1, "{said:?}");
    assert!(
        said.err
            .contains("Mnesia on b@127.0.0.1 has other running members"),
        "{said:?}"
    );
    assert_eq!(
        b.eval("{nodes(), application:get_all_env(trunkline)}")?,
        "{['a@127.0.0.1'],[]}"
    );
    let said = desk.say(&["leave", b.name(), "--force", "--timeout", "120s"])?;
    assert_eq!(said.code, 0, "{said:?}");
    Ok(())
}
