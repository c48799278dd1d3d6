//! The verbs in a cluster with a Rust node, as a member and as the node that they connect to.

use std::sync::{Mutex, mpsc};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use trunkline::{Node, Term};
use trunkline_interop::member::PATIENCE;
use trunkline_interop::otp::{Epmd, Evaluator, Otp, Release};
use trunkline_interop::pty::Pty;
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::wait;

const COOKIE: &str = "Zx81hQpLm20dkKs93jfUUw7aPq0Rt5Yb6Nc4Ve";
const A: &str = "a@127.0.0.1";
const B: &str = "b@127.0.0.1";
const BARE: &str = "bare@127.0.0.1";
const HIDDEN: &str = "hidden@127.0.0.1";
const RUST: &str = "rust@127.0.0.1";

/// For a machine that is overloaded.
const SLOW: &str = "--timeout=120s";

#[test]
fn rust_node_is_shown_as_one_and_fails_only_when_it_is_silent() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, COOKIE)?;
    // The frozen node must stay connected.
    let flags = &["-kernel", "net_ticktime", "600"];
    let beams = [
        Otp::start(&epmd, A, COOKIE, flags)?,
        Otp::start(&epmd, B, COOKIE, flags)?,
    ];
    let runtime = Runtime::new()?;
    let builder = Node::builder(RUST).cookie(COOKIE).epmd_port(epmd.port);
    let rust = runtime.block_on(builder.start())?;
    rust.export("lists", "sum", async |(all,): (Vec<i64>,)| {
        all.iter().sum::<i64>()
    });
    let none_ran = desk.say(&["rpc", RUST, "--all", "node()", SLOW])?;
    assert_eq!(none_ran.code, 1, "{none_ran:?}");
    assert!(
        none_ran.err.contains("no node could run the expression"),
        "{none_ran:?}"
    );
    lone_node_is_marked_in_the_matrix(&desk)?;

    for (from, to) in [(0, B), (0, RUST), (1, RUST)] {
        beams[from].eval(&format!("true = net_kernel:connect_node('{to}')"))?;
    }
    for beam in &beams {
        beam.eval("ok = global:sync()")?;
    }
    wait::until("a full mesh", PATIENCE, || {
        (wait::seen(rust.list()).len() == 2).then_some(())
    });
    for entry in [A, RUST] {
        top_shows_it_up(&desk, entry)?;
        doctor_passes(&desk, entry)?;
        rpc_skips_only_what_it_cannot_run(&desk, entry)?;
    }
    others_are_read_although_it_relays_no_calls(&desk)?;
    hidden_node_has_no_missing_link(&desk, &epmd, &runtime)?;
    top_shows_a_failed_dial_and_does_not_retry_a_wrong_cookie(&desk, &beams[1])?;
    verbs_for_a_beam_name_the_cause(&desk)?;
    beam_without_an_evaluator_is_no_rust_node(&desk, &epmd)?;
    command_decodes_no_more_than_64_mib(&desk, &rust)?;

    // The functions of this module run on the node's own thread, so one that blocks freezes it.
    let ((_thaw, thawed), (freezes, frozen)) = (mpsc::channel::<()>(), mpsc::channel());
    let thawed = Mutex::new(thawed);
    rust.export("trunkline", "freeze", move |()| {
        freezes.send(()).ok();
        thawed.lock().map(|thawed| thawed.recv()).ok();
        async {}
    });
    beams[0].eval(&format!("erpc:cast('{RUST}', trunkline, freeze, [])"))?;
    frozen.recv_timeout(PATIENCE)?;
    silence_is_a_failure(&desk)
}

fn member<'a>(snapshot: &'a Value, node: &str) -> &'a Value {
    let mut members = snapshot["members"].as_array().into_iter().flatten();
    let found = members.find(|member| member["node"] == node);
    found.unwrap_or(&Value::Null)
}

fn top_shows_it_up(desk: &Desk, entry: &str) -> Result<()> {
    let (_, snapshot) = desk.json(&["top", entry, "--json", SLOW])?;
    assert_eq!(
        *member(&snapshot, RUST),
        json!({"node": RUST, "state": "up", "rust": true, "links": [A, B], "link_health": null})
    );
    assert_eq!(member(&snapshot, B)["links"], json!([A, RUST]));
    assert_eq!(member(&snapshot, B)["otp"], Release::default().to_string());

    let pty = Pty::start(&desk.command(&["top", entry, SLOW]))?;
    pty.shows("3 of 3 members up · no link missing")?;
    pty.shows("Rust")?;
    pty.screenshot("top-rust")?;
    pty.press("/b@\rp")?;
    pty.shows("processes · scanned")?;
    Ok(())
}

fn doctor_passes(desk: &Desk, entry: &str) -> Result<()> {
    let said = desk.say(&["doctor", "--all", entry, SLOW])?;
    let members = said.out.lines().filter(|line| line.contains(" members   "));
    assert_eq!(
        Vec::from_iter(members.map(str::trim)),
        [
            format!("✓ members   {A}, {B}"),
            format!("✓ members   Rust, so only connections are checked: {RUST}"),
        ],
        "{said:?}"
    );
    assert!(said.code == 0 && said.out.contains("✓ paths"), "{said:?}");
    Ok(())
}

fn rpc_skips_only_what_it_cannot_run(desk: &Desk, entry: &str) -> Result<()> {
    let all = |words: &[&str]| desk.say(&[&["rpc", entry, "--all", SLOW], words].concat());
    let result = |said: &Said| (said.code, said.out.lines().count());
    for (words, why) in [
        (&["node()"][..], "a Rust node cannot evaluate code"),
        (
            &["--direct", "lists:max([1])"],
            "this Rust node doesn't export lists:max/1",
        ),
    ] {
        let said = all(words)?;
        assert_eq!(result(&said), (0, 2), "{said:?}");
        let line = format!("{RUST}  skipped: {why}");
        assert!(said.err.starts_with(&line), "{said:?}");
    }
    let said = all(&["--direct", "lists:sum([1, 2])"])?;
    assert_eq!(result(&said), (0, 3), "{said:?}");
    assert!(said.out.contains(&format!("{RUST}  3\n")), "{said:?}");

    let said = all(&["--json", "node()"])?;
    let mut lines = said.out.lines().flat_map(serde_json::from_str::<Value>);
    let line = lines.find(|line| line["node"] == RUST).context("no line")?;
    assert!(
        line["skipped"].is_string() && line["error"].is_null(),
        "{line}"
    );
    Ok(())
}

fn others_are_read_although_it_relays_no_calls(desk: &Desk) -> Result<()> {
    let (_, matrix) = desk.json(&["nodes", RUST, "--matrix", "--json", SLOW])?;
    assert_eq!(
        [&matrix["rust"], &matrix["unasked"]],
        [&json!([RUST]), &json!([])]
    );
    Ok(())
}

fn lone_node_is_marked_in_the_matrix(desk: &Desk) -> Result<()> {
    let (_, matrix) = desk.json(&["nodes", RUST, "--matrix", "--json", SLOW])?;
    assert_eq!(matrix["rust"], json!([RUST]));
    Ok(())
}

fn hidden_node_has_no_missing_link(desk: &Desk, epmd: &Epmd, runtime: &Runtime) -> Result<()> {
    let builder = Node::builder(HIDDEN).cookie(COOKIE).epmd_port(epmd.port);
    let hidden = runtime.block_on(builder.hidden().start())?;
    runtime.block_on(hidden.connect(&A.parse()?))?;

    let said = desk.say(&["doctor", "--all", HIDDEN, SLOW])?;
    assert!(said.code == 0 && said.out.contains("✓ paths"), "{said:?}");
    assert!(
        said.out.contains(&format!("✓ members   {A}, {B}")),
        "{said:?}"
    );

    let (_, snapshot) = desk.json(&["top", HIDDEN, "--json", SLOW])?;
    assert_eq!(snapshot["missing"], json!([]));
    assert_eq!(member(&snapshot, HIDDEN)["links"], json!([A]));
    assert_eq!(member(&snapshot, B)["state"], "up");

    let (_, matrix) = desk.json(&["nodes", HIDDEN, "--matrix", "--json", SLOW])?;
    assert_eq!(matrix["missing"], json!([]));
    let edges = json!([[A, B], [A, HIDDEN], [A, RUST], [B, RUST]]);
    assert_eq!(matrix["edges"], edges);
    let said = desk.say(&["nodes", HIDDEN, "--matrix", SLOW])?;
    let row = format!("○ – · –  {HIDDEN} (Rust, hidden)");
    assert!(said.out.contains(&row), "{said:?}");
    Ok(())
}

fn top_shows_a_failed_dial_and_does_not_retry_a_wrong_cookie(desk: &Desk, b: &Otp) -> Result<()> {
    let pty = Pty::start(&desk.command(&["top", RUST, "--interval=200ms", SLOW]))?;
    pty.shows("3 of 3 members up")?;
    b.eval("erlang:set_cookie(other), [erlang:disconnect_node(N) || N <- nodes(hidden)]")?;
    // This takes two rounds without a connection.
    pty.shows("2 of 3 members up")?;
    pty.shows("can't dial it: the cookies differ")?;
    b.eval(r#"logger:error("end of the dials")"#)?;
    let log = wait::until("the node's log", PATIENCE, || {
        Some(b.output()).filter(|it| it.contains("end of the dials") && it.contains("rejected"))
    });
    assert_eq!(log.matches("rejected").count(), 1, "{log}");
    b.eval(&format!("erlang:set_cookie('{COOKIE}')"))?;
    Ok(())
}

fn verbs_for_a_beam_name_the_cause(desk: &Desk) -> Result<()> {
    for words in [
        &["rpc", RUST, "node()"][..],
        &["remote", RUST],
        &["leave", RUST],
        &["config", "import", RUST],
    ] {
        let said = desk.say(&[words, &[SLOW]].concat())?;
        assert!(
            said.code == 1 && said.err.contains("a Rust node"),
            "{said:?}"
        );
    }
    Ok(())
}

fn beam_without_an_evaluator_is_no_rust_node(desk: &Desk, epmd: &Epmd) -> Result<()> {
    let _bare = Otp::of_calls(Evaluator::Absent, epmd, BARE, COOKIE, &[])?;
    let said = desk.say(&["rpc", BARE, "--all", "node()", SLOW])?;
    assert!(
        said.code == 1 && said.err.contains("the node cannot evaluate code"),
        "{said:?}"
    );
    let said = desk.say(&["doctor", "--all", BARE, SLOW])?;
    assert!(
        said.out.contains("! members   cannot evaluate Erlang"),
        "{said:?}"
    );
    Ok(())
}

fn command_decodes_no_more_than_64_mib(desk: &Desk, rust: &Node) -> Result<()> {
    // 3 MB on the wire, and 75 MB as lists of characters.
    rust.core().export("texts", "all", async |_, _| {
        Ok(Term::list(vec![Term::string(&"x".repeat(60_000)); 50]))
    });
    let said = desk.say(&["rpc", RUST, "--direct", "texts:all()", SLOW])?;
    assert!(
        said.code == 1 && said.err.contains("67108864"),
        "{}",
        said.err
    );
    Ok(())
}

/// The timeout is short, because it is under test. A verb is repeated if a healthy node misses it
/// too.
fn silence_is_a_failure(desk: &Desk) -> Result<()> {
    let until = |words: &[&str], code, wanted: &str| {
        let mut last = None;
        let found = wait::within(PATIENCE, || {
            let said = last.insert(desk.say(&[words, &["--timeout=2s"]].concat()).ok()?);
            let text = format!("{}{}", said.out, said.err);
            (said.code == code && text.contains(wanted)).then_some(())
        });
        found.with_context(|| format!("{words:?} lacks {wanted:?}: {last:?}"))
    };
    until(&["top", A], 0, &format!("{RUST}  silent"))?;
    until(
        &["doctor", "--all", A],
        1,
        &format!("no answer from {RUST}"),
    )?;
    until(&["rpc", A, "--all", "node()"], 1, &format!(" · {RUST} · "))
}
