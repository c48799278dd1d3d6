//! `doctor` and `global` beside a Rust node that a BEAM node floods.

use std::sync::Mutex;
use std::time::Duration;

use anyhow::Result;
use tokio::runtime::Runtime;
use trunkline::{Bytes, Node, atom};
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::wait;

const COOKIE: &str = "monster-of-the-test";
const PATIENCE: Duration = Duration::from_secs(120);

const FLOOD: &str =
    "spawn(fun F() -> {unread, 'img@127.0.0.1'} ! binary:copy(<<7>>, 100000), F() end), ok";

#[test]
fn doctor_names_the_full_rust_node_and_a_restarted_sender_is_not_throttled() -> Result<()> {
    let (epmd, runtime) = (Epmd::start()?, Runtime::new()?);
    let desk = Desk::new(&epmd, COOKIE)?;
    let rust = Node::builder("img@127.0.0.1")
        .cookie(COOKIE)
        .epmd_port(epmd.port);
    let rust = runtime.block_on(rust.max_mailboxes(1 << 20).start())?;
    let unread = rust.process();
    assert!(unread.register(&atom!("unread")));
    let start = |name| -> Result<Otp> {
        let node = Otp::start(&epmd, name, COOKIE, &[])?;
        node.eval("true = net_kernel:connect_node('img@127.0.0.1'), global:sync()")?;
        Ok(node)
    };
    let (other, sender) = (start("a@127.0.0.1")?, start("b@127.0.0.1")?);

    sender.eval(FLOOD)?;
    wait::until("a long pause", PATIENCE, || {
        (unread.waiting() > 24).then_some(())
    });
    other.eval("spawn(fun() -> global:register_name(early, self()) end), ok")?;
    sender.eval("spawn(fun() -> global:register_name(late, self()) end), ok")?;
    for entry in ["a@127.0.0.1", "b@127.0.0.1"] {
        let said = desk.say(&["doctor", entry])?;
        let is_named = said
            .out
            .contains("img@127.0.0.1: its mailboxes are full, so it throttles b@127.0.0.1");
        assert!(said.code == 1 && is_named, "{}", said.out);
        assert!(!said.out.contains("restart that node"), "{}", said.out);
        println!("{}", said.out);
    }

    drop(sender);
    let sender = wait::until("the name is free", PATIENCE, || start("b@127.0.0.1").ok());
    assert_eq!(sender.eval("global:register_name(again, self())")?, "yes");
    Ok(())
}

#[test]
fn doctor_names_a_rust_node_that_drops_casts_until_they_have_run() -> Result<()> {
    static GATE: Mutex<()> = Mutex::new(());
    let (epmd, runtime) = (Epmd::start()?, Runtime::new()?);
    let desk = Desk::new(&epmd, COOKIE)?;
    let rust = Node::builder("img@127.0.0.1")
        .cookie(COOKIE)
        .epmd_port(epmd.port);
    let rust = runtime.block_on(rust.max_mailboxes(4 << 20).start())?;
    rust.export_blocking("img", "slow", 1, |_: Bytes| GATE.lock().is_ok());
    let closed = GATE.lock();
    let sender = Otp::start(&epmd, "b@127.0.0.1", COOKIE, &[])?;
    sender.eval("true = net_kernel:connect_node('img@127.0.0.1'), global:sync()")?;
    // Each cast counts with about 6 KB.
    let cast = |count: u32| {
        sender.eval(&format!(
            "[erpc:cast('img@127.0.0.1', img, slow, [<<0:5500/unit:8>>]) || _ <- lists:seq(1, {count})], \
             erpc:call('img@127.0.0.1', erlang, is_alive, [])"
        ))
    };
    let doctor = || desk.say(&["doctor", "b@127.0.0.1"]);

    // More than half of the limit waits, and all of it will run.
    cast(400)?;
    let said = doctor()?;
    assert_eq!(said.code, 0, "{}", said.out);

    // The function is stuck once it has finished none for 5 s.
    let is_named = |said: Said| {
        let named = "casts of b@127.0.0.1, because max_mailboxes was used up and img:slow/1";
        (said.code == 1 && wait::seen(said.out).contains(named)).then_some(())
    };
    wait::until("casts are dropped", PATIENCE, || {
        cast(100).ok()?;
        is_named(doctor().ok()?)
    });
    sender.eval("erlang:disconnect_node('img@127.0.0.1')")?;
    assert!(is_named(desk.say(&["doctor", "img@127.0.0.1"])?).is_some());

    // The call waits behind the casts.
    drop(closed);
    sender.eval("erpc:call('img@127.0.0.1', img, slow, [<<>>])")?;
    let said = doctor()?;
    assert_eq!(said.code, 0, "{}", said.out);

    // A later backlog is no flood.
    let _closed = GATE.lock();
    cast(400)?;
    let said = doctor()?;
    assert_eq!(said.code, 0, "{}", said.out);
    Ok(())
}
