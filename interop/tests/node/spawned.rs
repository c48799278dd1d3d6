//! Our processes and those of real OTP nodes, both ways: links, exits, monitors, aliases, names,
//! trapping, calls.

use std::net::Ipv4Addr;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tokio::time::timeout;
use trunkline_etf::{Pid, Term, atom, term};
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::process::Process as Program;
use trunkline_interop::{wait, workspace};
use trunkline_node::{AliasMode, CallError, Message, Node, NodeType, Process};
use trunkline_proto::{Cookie, NodeName};

const SOON: Duration = Duration::from_secs(60);

struct Pair {
    otp: Otp,
    node: Node,
    app: NodeName,
    _epmd: Epmd,
}

/// The nodes are not connected yet. The first message connects them.
async fn pair() -> Result<Pair> {
    let epmd = Epmd::start()?;
    let otp = Otp::start(&epmd, "app@127.0.0.1", "monster", &[])?;
    let node = Node::builder("rust@127.0.0.1".parse()?)
        .cookie(Cookie::new("monster")?)
        .epmd_port(epmd.port)
        .listen([Ipv4Addr::LOCALHOST.into()], 0)
        .connect_timeout(SOON)
        .start()
        .await?;
    Ok(Pair {
        app: otp.name().parse()?,
        otp,
        node,
        _epmd: epmd,
    })
}

async fn next(process: &mut Process) -> Message {
    let message = timeout(SOON, process.recv()).await;
    message.expect("a message").expect("the process lives")
}

fn trapping(node: &Node) -> Process {
    let process = node.process();
    process.trap_exit(true);
    process
}

/// Starts a registered process of ours that exits with the reason that it receives.
fn ours(node: &Node, name: &'static str, trap: bool) -> Pid {
    node.spawn(async move |mut process: Process| {
        // Do this before registering the name, which the test waits for.
        process.trap_exit(trap);
        process.register(&trunkline_etf::Atom::new(name).expect("an atom"));
        match process.recv().await {
            Some(Message::Term(reason)) => reason,
            Some(Message::Exit { reason, .. }) => term!({trapped, (reason)}),
            other => panic!("{other:?}"),
        }
    })
}

async fn registered(node: &Node, name: trunkline_etf::Atom) {
    let there = async {
        while node.whereis(&name).is_none() {
            tokio::task::yield_now().await;
        }
    };
    timeout(SOON, there).await.expect("it registers");
}

/// Erlang processes see our exits by link and by monitor, by pid and by name. Their exit signals
/// act on our processes.
#[tokio::test(flavor = "multi_thread")]
async fn exits_of_our_processes_as_otp_sees_them() -> Result<()> {
    let pair = pair().await?;
    let heard = |send: &str| {
        format!(
            "P = element(2, {{ok, gen_server:call({{asked, 'rust@127.0.0.1'}}, pid)}}), process_flag(trap_exit, true), link(P), \
             M = monitor(process, P), N = monitor(process, {{victim, 'rust@127.0.0.1'}}), {send}, \
             A = receive {{'EXIT', P, R1}} -> R1 after 50000 -> late end, \
             B = receive {{'DOWN', M, process, P, R2}} -> R2 after 50000 -> late end, \
             C = receive {{'DOWN', N, process, {{victim, 'rust@127.0.0.1'}}, R3}} -> R3 after 50000 -> late end, {{A, B, C}}"
        )
    };
    for (trap, send, wanted) in [
        (false, "P ! done", "{done,done,done}"),
        (false, "P ! normal", "{normal,normal,normal}"),
        (false, "exit(P, oops)", "{oops,oops,oops}"),
        (false, "exit(P, kill)", "{killed,killed,killed}"),
        (true, "exit(P, kill)", "{killed,killed,killed}"),
        (
            true,
            "exit(P, oops)",
            "{{trapped,oops},{trapped,oops},{trapped,oops}}",
        ),
        (
            true,
            "exit(P, normal)",
            "{{trapped,normal},{trapped,normal},{trapped,normal}}",
        ),
    ] {
        let victim = ours(&pair.node, "victim", trap);
        registered(&pair.node, atom!("victim")).await;
        let asked = pair.node.spawn(async move |mut process: Process| {
            process.register(&atom!("asked"));
            if let Some(Message::Term(call)) = process.recv().await {
                let from = &call.as_tuple().expect("a call")[1];
                process.reply(from, victim).await.expect("connected");
            }
        });
        registered(&pair.node, atom!("asked")).await;
        let told = tokio::task::block_in_place(|| pair.otp.eval(&heard(send)))?;
        ensure!(told == wanted, "{send}, trapping {trap}: {told}");
        wait::until("it ends when it has answered", SOON, || {
            (!pair.node.is_alive(&asked)).then_some(())
        });
    }
    Ok(())
}

/// Our processes see the exits of Erlang processes, and our exit signals act on them.
#[tokio::test(flavor = "multi_thread")]
async fn exits_of_their_processes_as_we_see_them() -> Result<()> {
    let pair = pair().await?;
    let mut me = trapping(&pair.node);
    let spawn = async |trap: bool| {
        let fun = format!(
            "spawn(fun() -> process_flag(trap_exit, {trap}), Me ! ready, receive {{'EXIT', _, R}} -> exit({{trapped, R}}); R -> exit(R) end end)"
        );
        let eval = format!(
            "Me = self(), catch unregister(theirs), register(theirs, {fun}), receive ready -> ok end"
        );
        tokio::task::block_in_place(|| pair.otp.eval(&eval))?;
        let args = vec![Term::atom("theirs")];
        let pid = pair
            .node
            .erpc(&pair.app, "erlang", "whereis", args, SOON)
            .await?;
        anyhow::Ok(pid.as_pid().context("a pid")?.clone())
    };
    for (trap, reason, ends) in [
        (false, term!(oops), term!(oops)),
        (false, term!(kill), term!(killed)),
        (true, term!(oops), term!({trapped, oops})),
        (true, term!(kill), term!(killed)),
        (true, term!(normal), term!({trapped, normal})),
    ] {
        let pid = spawn(trap).await?;
        me.link(&pid);
        let monitor = me.monitor(&pid);
        me.exit(&pid, reason.clone())?;
        let mut came = [next(&mut me).await, next(&mut me).await];
        came.sort_by_key(|message| matches!(message, Message::Down { .. }));
        let wanted = [
            Message::Exit {
                from: pid.clone(),
                reason: ends.clone(),
            },
            Message::Down {
                reference: monitor,
                node: pid.node.clone(),
                from: pid.into(),
                reason: ends,
            },
        ];
        ensure!(came == wanted, "{reason}, trapping {trap}: {came:?}");
    }
    // A process that doesn't trap exits ends with its linked process.
    let pid = spawn(false).await?;
    let (linked, monitor) = {
        let pid = pid.clone();
        me.spawn_monitor(async move |process: Process| {
            process.link(&pid);
            process.send(&pid, term!(bye)).await.expect("connected");
            std::future::pending::<()>().await;
        })
    };
    let down = Message::Down {
        reference: monitor,
        node: linked.node.clone(),
        from: linked.into(),
        reason: term!(bye),
    };
    ensure!(next(&mut me).await == down);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn aliases_work_in_both_directions() -> Result<()> {
    let pair = pair().await?;
    let mut me = pair.node.process();
    me.register(&atom!("me"));
    // OTP uses our alias: once with success, and once too late.
    let once = me.alias(AliasMode::Reply);
    let there = |to: Term, what: &'static str| {
        pair.node.erpc(
            &pair.app,
            "erlang",
            "send",
            vec![to, Term::atom(what)],
            SOON,
        )
    };
    there(Term::from(&once), "first").await?;
    there(Term::from(&once), "second").await?;
    there(Term::from(me.pid()), "last").await?;
    ensure!(next(&mut me).await == Message::Term(term!(first)));
    ensure!(next(&mut me).await == Message::Term(term!(last)));
    // We use an alias of OTP.
    let asking = "A = alias([reply]), {me, 'rust@127.0.0.1'} ! {alias, A}, receive X -> X after 50000 -> late end";
    let answering = tokio::spawn(async move {
        let Message::Term(message) = next(&mut me).await else {
            panic!("no message");
        };
        let alias = &message.as_tuple().expect("a tuple")[1];
        let alias = alias.as_reference().expect("an alias");
        me.send(alias, term!({by, alias})).await.expect("connected");
    });
    let told = tokio::task::block_in_place(|| pair.otp.eval(asking))?;
    answering.await?;
    ensure!(told == "{by,alias}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_work_in_both_directions() -> Result<()> {
    let pair = pair().await?;
    let (node, app) = (&pair.node, &pair.app);
    let limit = Duration::from_millis(50);
    // `application_controller` is a `gen_server` of every node.
    let controller = (atom!("application_controller"), app);
    let asked = node
        .call(controller, term!(which_applications), SOON)
        .await?;
    ensure!(asked.to_string().contains("kernel"), "{asked}");
    let none = node.call((atom!("none"), app), term!(hello), SOON).await;
    ensure!(none == Err(CallError::NoProcess), "{none:?}");
    pair.otp
        .eval("register(mute, spawn(fun() -> timer:sleep(infinity) end))")?;
    let mute = node.call((atom!("mute"), app), term!(hello), limit).await;
    ensure!(mute == Err(CallError::Timeout), "{mute:?}");
    pair.otp
        .eval("register(dying, spawn(fun() -> receive _ -> exit(because) end end))")?;
    let dying = node.call((atom!("dying"), app), term!(hello), SOON).await;
    ensure!(dying == Err(CallError::Exit(term!(because))), "{dying:?}");
    // The call that timed out left no monitor there.
    let watched = || pair.otp.eval("process_info(whereis(mute), monitored_by)");
    wait::until("the monitor is gone", SOON, || {
        watched()
            .is_ok_and(|by| by == "{monitored_by,[]}")
            .then_some(())
    });

    node.spawn(async |mut process: Process| {
        process.register(&atom!("doubles"));
        while let Some(Message::Term(call)) = process.recv().await {
            let [_, from, number] = call.as_tuple().expect("a call") else {
                panic!("{call}");
            };
            let double = number.as_i64().expect("a number") * 2;
            process.reply(from, double).await.expect("connected");
        }
    });
    registered(node, atom!("doubles")).await;
    let told = tokio::task::block_in_place(|| {
        pair.otp.eval("{gen_server:call({doubles, 'rust@127.0.0.1'}, 21), catch gen_server:call({doubles, 'rust@127.0.0.1'}, x)}")
    })?;
    ensure!(
        told.starts_with("{42,{'EXIT',{{panic,<<\"a number\">>,<<"),
        "{told}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_node_fires_links_and_monitors() -> Result<()> {
    let pair = pair().await?;
    let mut me = trapping(&pair.node);
    me.monitor_node(&pair.app);
    let rex = pair
        .node
        .erpc(
            &pair.app,
            "erlang",
            "whereis",
            vec![Term::atom("rex")],
            SOON,
        )
        .await?;
    let rex = rex.as_pid().context("rex is there")?.clone();
    me.link(&rex);
    me.monitor((atom!("rex"), &pair.app));
    pair.otp.eval("erlang:disconnect_node('rust@127.0.0.1')")?;
    let mut words = Vec::new();
    for _ in 0..3 {
        words.push(match next(&mut me).await {
            Message::Exit { reason, .. } => format!("exit {reason}"),
            Message::Down { reason, .. } => format!("down {reason}"),
            Message::NodeDown { node } => format!("nodedown {node}"),
            other => format!("{other:?}"),
        });
    }
    words.sort();
    ensure!(
        words
            == [
                "down noconnection",
                "exit noconnection",
                "nodedown app@127.0.0.1"
            ],
        "{words:?}"
    );
    Ok(())
}

/// The example runs, and does what its comment says, with an Erlang node that is not connected yet.
#[test]
fn example_linked_from_erlang_works() -> Result<()> {
    let epmd = Epmd::start()?;
    let otp = Otp::start(&epmd, "app@127.0.0.1", "monster", &[])?;
    let dir = trunkline_interop::folder::new("node-")?;
    let mut command = Command::new(workspace::example("linked_from_erlang"));
    command
        .arg(otp.name())
        .env("ERL_EPMD_PORT", epmd.port.to_string())
        .env("RELEASE_COOKIE", "monster");
    let mut program = Program::start(command, dir.path().join("log"))?;
    wait::until("it runs", SOON, || {
        program.output().contains("ready").then_some(())
    });
    let told = otp.eval(
        "process_flag(trap_exit, true), Worker = gen_server:call({worker, 'rust@127.0.0.1'}, whoareyou), link(Worker), \
         A = gen_server:call(Worker, {divide, 6, 3}), B = catch gen_server:call(Worker, {divide, 6, 0}), \
         receive {'EXIT', Worker, {panic, _, _}} -> {A, element(1, B)} after 50000 -> late end",
    )?;
    ensure!(told == "{2,'EXIT'}", "{told}");
    drop(otp);
    wait::until("it ends with the node", SOON, || program.ended());
    ensure!(
        program.output().contains("app@127.0.0.1 is gone"),
        "{}",
        program.output()
    );
    Ok(())
}

/// OTP treats `UNLINK_ID` and `EXIT` to a process of its former incarnation as invalid, and closes
/// the connection.
#[tokio::test(flavor = "multi_thread")]
async fn link_to_a_former_incarnation_ends_without_closing_the_connection() -> Result<()> {
    let pair = pair().await?;
    let rex = || {
        let args = vec![Term::atom("rex")];
        pair.node.erpc(&pair.app, "erlang", "whereis", args, SOON)
    };
    let now = rex().await?.as_pid().context("a pid")?.clone();
    let creation = now.creation.wrapping_add(1);
    let former = Pid { creation, ..now };
    let mut events = pair.node.monitor_nodes_of(NodeType::All);
    let mut me = trapping(&pair.node);
    me.link(&former);
    me.unlink(&former);
    me.link(&former);
    // A process that exits before it gets `noproc` would send an `EXIT` that is just as
    // invalid.
    let brief = pair.node.process();
    brief.link(&former);
    drop(brief);
    // One exit arrives for the two links: the first was undone by `unlink`.
    let exit = next(&mut me).await;
    ensure!(
        matches!(exit, Message::Exit { from, reason } if from == former && reason.is_atom("noproc"))
    );
    // OTP has read everything.
    rex().await?;
    let lost = timeout(Duration::ZERO, events.next()).await;
    ensure!(lost.is_err(), "{lost:?}");
    Ok(())
}

/// The lost connection has ended the call. A late reply over a new connection goes to the
/// deactivated alias, and never reaches the caller's mailbox.
#[tokio::test(flavor = "multi_thread")]
async fn reply_after_a_lost_connection_is_dropped() -> Result<()> {
    let pair = pair().await?;
    let mut server = pair.node.process();
    server.register(&atom!("late"));
    pair.otp.eval(
        "register(caller, spawn(fun() -> catch gen_server:call({late, 'rust@127.0.0.1'}, question, infinity), \
         receive last -> ok end, receive {tell, To} -> To ! {has, process_info(self(), messages)} end end)), ok",
    )?;
    let Message::Term(call) = next(&mut server).await else {
        panic!("no call");
    };
    pair.node.disconnect(&pair.app);
    wait::until("apart", SOON, || {
        pair.node.connection(&pair.app).is_none().then_some(())
    });
    let from = &call.as_tuple().context("a call")?[1];
    server.reply(from, term!(late)).await?;
    server
        .send((atom!("caller"), &pair.app), term!(last))
        .await?;
    let told = "caller ! {tell, self()}, receive {has, Has} -> Has after 50000 -> late end";
    let told = tokio::task::block_in_place(|| pair.otp.eval(told))?;
    ensure!(told == "{messages,[]}", "{told}");
    Ok(())
}
