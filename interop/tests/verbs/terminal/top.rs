//! `trunkline top`, live and as a snapshot.

use std::time::Duration;

use anyhow::{Context as _, Result};
use rustix::process::Signal;
use serde_json::json;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::otp::{Otp, Release};
use trunkline_interop::pty::Pty;
use trunkline_interop::wait;

use crate::terminal::{COOKIE, SLOW, Site};

/// Nodes have only the links that a test makes.
const NO_MESH: &[&str] = &["-connect_all", "false"];

const FULL_MAILBOX: &str =
    "register(slow, spawn(timer, sleep, [infinity])), [slow ! N || N <- lists:seq(1, 1234)], ok";

/// A busy process with a label, a mailbox that grows, a large process without a name, two tables,
/// and a trace of each scan.
const LOAD: &str = r#"
    register(busy, spawn(fun() ->
        put('$process_label', <<"busy\e[2J\n">>),
        (fun Work() -> lists:seq(1, 100000), timer:sleep(20), Work() end)()
    end)),
    register(sink, spawn(timer, sleep, [infinity])),
    [sink ! private_message || _ <- lists:seq(1, 2000)],
    spawn(fun Feed() -> catch sink ! private_message, timer:sleep(50), Feed() end),
    {ok, _} = gen_event:start([{spawn_opt, [{min_heap_size, 4000000}]}]),
    register(keeper, spawn(fun() ->
        ets:insert(ets:new(many, []), [{N} || N <- lists:seq(1, 20000)]),
        ets:insert(ets:new(heavy, [private]), {key, lists:seq(1, 300000)}),
        garbage_collect(),
        timer:sleep(infinity)
    end)),
    register(scans, spawn(timer, sleep, [infinity])),
    erlang:trace_pattern({erlang, processes, 0}, true, [{meta, whereis(scans)}])"#;

/// The times of the scans, in milliseconds.
const SCANS: &str = "[timer:now_diff(At, {0, 0, 0}) div 1000 || {_, _, call, _, At} <- element(2, process_info(whereis(scans), messages))]";

/// How many processes of `top` the node has, and whether it measures its schedulers.
const TRACES: &str = "{length([P || P <- processes(), {_, D} <- [process_info(P, dictionary)], lists:member({'$process_label', trunkline_top}, D)]), \
    statistics(scheduler_wall_time) =/= undefined}";

impl Site {
    fn member(&self, release: Release, name: &str, linked_to: &Otp) -> Result<Otp> {
        let node = Otp::of_release(release, &self.epmd, name, COOKIE, NO_MESH)?;
        connect(&node, linked_to)?;
        Ok(node)
    }

    fn top(&self, flags: &[&str]) -> Result<Pty> {
        let args = ["top", self.node.name(), "--interval", "300ms"];
        Pty::start(&self.desk.command(&[&args, flags].concat()))
    }
}

fn connect(from: &Otp, to: &Otp) -> Result<String> {
    from.eval(&format!("true = net_kernel:connect_node('{}')", to.name()))
}

/// Waits for these rows of members, as name, state and links.
fn lists(pty: &Pty, wanted: &[&str]) -> Result<String> {
    pty.until(&wanted.join(", "), |screen| {
        let rows = screen
            .lines()
            .skip(4)
            .take_while(|row| !row.trim().is_empty());
        let rows = rows.map(|row| row.split_whitespace().take(3).collect::<Vec<_>>().join(" "));
        rows.map(|row| row.replace("@127.0.0.1", ""))
            .collect::<Vec<_>>()
            == wanted
    })
}

/// Waits until the first row below the heading that begins with `title` has all `words`.
fn first_row(pty: &Pty, title: &str, words: &[&str]) -> Result<String> {
    pty.until(&words.join(" and "), |screen| {
        let mut rows = screen.lines().skip_while(|row| !row.starts_with(title));
        rows.nth(1)
            .is_some_and(|row| words.iter().all(|word| row.contains(word)))
    })
}

fn becomes(node: &Otp, expression: &str, wanted: &str) {
    wait::until(format!("{wanted} on {}", node.name()), PATIENCE, || {
        (node.eval(expression).ok()? == wanted).then_some(())
    });
}

fn has_colours(pty: &Pty) -> bool {
    let screen = pty.screen();
    let mut cells = (0..24).flat_map(|row| (0..80).map(move |column| (row, column)));
    cells.any(|(row, column)| {
        screen
            .cell(row, column)
            .is_some_and(|it| it.fgcolor() != vt100::Color::Default)
    })
}

fn scans(node: &Otp) -> Result<Vec<u64>> {
    Ok(serde_json::from_str(&node.eval(SCANS)?)?)
}

#[test]
fn processes_are_scanned_only_while_shown_and_nothing_stays() -> Result<()> {
    let site = Site::erlang(NO_MESH)?;
    let (app, web) = (
        &site.node,
        site.member(Release::newest(), "web@127.0.0.1", &site.node)?,
    );
    app.eval(LOAD)?;
    web.eval(LOAD)?;
    let mut pty = site.top(&[SLOW])?;
    pty.resize(24, 80)?;
    first_row(&pty, "NODE", &["app@", "✓"])?;
    pty.screenshot("top-members")?;
    pty.press("jl")?;
    first_row(&pty, "PEER", &["app@", "✓ good", "ms"])?;
    pty.screenshot("top-links")?;
    pty.press("e")?;
    first_row(&pty, "TABLE", &["heavy", "4.6 MiB", "keeper"])?;
    pty.screenshot("top-ets")?;
    pty.press("s")?;
    first_row(&pty, "TABLE", &["many", "20000"])?;
    pty.press("?")?;
    pty.shows("its ETS tables")?;
    pty.screenshot("top-keys")?;
    assert_eq!(scans(&web)?, [0; 0]);

    pty.press("?p")?;
    pty.shows("rates over")?;
    first_row(&pty, "PROCESS", &[r"busy\u{1b}[2J\n"])?;
    pty.shows("% of ")?;
    assert!(has_colours(&pty));
    pty.screenshot("top-processes")?;
    pty.press("s")?;
    first_row(&pty, "PROCESS", &["gen_event:init_it/6", "MiB"])?;
    pty.press("ss")?;
    pty.shows("by mailbox growth")?;
    first_row(&pty, "PROCESS", &["sink", "!+"])?;
    pty.press("\r")?;
    assert!(!pty.shows("timer:sleep/1  timer.erl:")?.contains("private"));
    pty.screenshot("top-process")?;
    web.eval("exit(whereis(sink), kill)")?;
    pty.shows("the process has ended")?;
    pty.screenshot("top-ended")?;
    pty.press("\r")?;
    pty.until("a scan without it", |screen| {
        screen.contains("GROWTH") && !screen.contains("sink")
    })?;
    let times = scans(&web)?;
    assert!(
        times.len() >= 3 && times.windows(2).all(|two| two[1] - two[0] >= 5000),
        "{times:?}"
    );
    pty.press("l")?;
    becomes(&web, TRACES, "{0,false}");
    let before = scans(&web)?;
    wait::stays(
        "no scan while the view is closed",
        Duration::from_secs(6),
        || match scans(&web) {
            Ok(now) if now == before => Ok(()),
            now => Err(format!("{now:?} after {before:?}")),
        },
    );
    assert_eq!(scans(app)?, [0; 0]);

    // The command has no link to `web`, so only `app` notices its end.
    pty.press("p")?;
    becomes(&web, TRACES, "{1,true}");
    assert_eq!(web.eval("nodes(hidden)")?, "[]");
    pty.signal(Signal::KILL)?;
    pty.wait()?;
    becomes(&web, TRACES, "{0,false}");
    becomes(app, TRACES, "{0,false}");

    // The application's own setting stays. OTP 25 reads the dictionary in another way.
    app.eval(
        "spawn(fun() -> erlang:system_flag(scheduler_wall_time, true), timer:sleep(infinity) end)",
    )?;
    let mut command = site.desk.command(&["top", app.name(), SLOW]);
    let mut pty = Pty::start(command.env("NO_COLOR", "1"))?;
    pty.shows("Members by name")?;
    pty.press("p")?;
    pty.shows(r"busy\u{1b}[2J\n")?;
    pty.press("s")?;
    first_row(&pty, "PROCESS", &["gen_event:init_it/6"])?;
    pty.press("s")?;
    first_row(&pty, "PROCESS", &["sink", " !"])?;
    pty.screenshot("top-no-colour")?;
    assert!(!has_colours(&pty));
    pty.press("q")?;
    assert!(pty.wait()?.success());
    becomes(app, TRACES, "{0,true}");
    Ok(())
}

#[test]
fn chain_of_three_releases_is_read_without_a_new_link() -> Result<()> {
    let site = Site::erlang(NO_MESH)?;
    let middle = site
        .member(Release::oldest(), "db@127.0.0.1", &site.node)?
        .with_elixir()?;
    let last = site
        .member(Release::newest(), "web@127.0.0.1", &middle)?
        .with_elixir()?;
    last.eval(FULL_MAILBOX)?;

    // With `--via` and no EPMD, only the first node can be dialled.
    let port = site
        .node
        .eval(r#"element(2, erl_epmd:port_please("app", {127,0,0,1}))"#)?;
    let via = format!("--via=127.0.0.1:{port}");
    let mut command = site.desk.command(&[
        "top",
        site.node.name(),
        &via,
        SLOW,
        "--interval=300ms",
        "--mailboxes",
    ]);
    let mut pty = Pty::start(command.env(
        "ERL_EPMD_PORT",
        trunkline_interop::otp::free_port()?.to_string(),
    ))?;
    lists(&pty, &["app up 1/2", "db up 2/2", "web up 1/2"])?;
    pty.shows("3 of 3 members up · 1 link missing")?;
    pty.shows("timer:sleep/1")?;
    pty.screenshot("top")?;
    pty.press("r")?;
    lists(&pty, &["web up 1/2", "db up 2/2", "app up 1/2"])?;
    pty.press("r/DB\r")?;
    lists(&pty, &["db up 2/2"])?;
    pty.press("/\x7f\x7f\rjj\r")?;
    pty.shows("missing    app@127.0.0.1")?;
    pty.shows("connected  db@127.0.0.1")?;
    pty.screenshot("top-detail")?;
    pty.press("\x1b")?;
    pty.shows("Members by name")?;
    pty.press("ssss")?;
    pty.until("web first", |screen| {
        screen
            .lines()
            .nth(4)
            .is_some_and(|row| row.starts_with("web"))
    })?;
    pty.resize(4, 12)?;
    pty.shows("q quit")?;
    pty.resize(24, 80)?;
    pty.shows("Members by mailbox")?;
    assert_eq!(middle.eval("nodes(hidden)")?, "[]");

    for first in [&site.node, &middle, &last] {
        let (code, all) =
            site.desk
                .json(&["top", first.name(), SLOW, "--json", "--sort=mailbox"])?;
        assert_eq!(
            (code, &all["missing"]),
            (0, &json!([[site.node.name(), last.name()]])),
            "{all}"
        );
        let fullest = &all["members"][0];
        assert_eq!(fullest["links"], json!([middle.name()]));
        assert!(
            fullest["link_health"][middle.name()]["rtt_us"].is_u64(),
            "{all}"
        );
        assert_eq!(fullest["mailboxes"][0]["name"], "slow");
        assert_eq!(fullest["mailboxes"][0]["messages"], 1234);
        assert_eq!(
            fullest["processes"]["limit"].to_string(),
            last.eval("erlang:system_info(process_limit)")?
        );
    }
    let piped = site.desk.say(&["top", site.node.name(), SLOW])?.out;
    assert!(
        piped.starts_with("NODE") && piped.contains("\nmissing: app@127.0.0.1 - web@127.0.0.1\n"),
        "{piped}"
    );
    assert_eq!(site.node.eval("nodes()")?, "['db@127.0.0.1']");

    connect(&site.node, &last)?;
    pty.shows("link up: app@127.0.0.1 - web@127.0.0.1")?;
    middle.eval("disconnect_node('web@127.0.0.1')")?;
    pty.shows("link down: db@127.0.0.1 - web@127.0.0.1")?;
    pty.press("q")?;
    assert!(pty.wait()?.success() && pty.is_restored()?);
    pty.until("the normal screen", |screen| screen.trim().is_empty())?;
    Ok(())
}

#[test]
fn members_and_the_first_node_die_and_come_back() -> Result<()> {
    let mut site = Site::erlang(NO_MESH)?;
    let pty = site.top(&["--timeout=8s"])?;
    lists(&pty, &["app up 0/0"])?;
    let both = ["app up 1/1", "web up 1/1"];
    let web = site.member(Release::default(), "web@127.0.0.1", &site.node)?;
    pty.shows("web@127.0.0.1 joined")?;
    lists(&pty, &both)?;

    web.signal(Signal::STOP);
    lists(&pty, &["app up 1/1", "web silent"])?;
    web.signal(Signal::CONT);
    lists(&pty, &both)?;
    drop(web);
    lists(&pty, &["app up 0/0", "web gone"])?;
    pty.shows("web@127.0.0.1 is gone")?;
    let web = site.member(Release::default(), "web@127.0.0.1", &site.node)?;
    lists(&pty, &both)?;

    drop(site.node);
    lists(&pty, &["app silent", "web unknown"])?;
    pty.shows("reconnecting to app@127.0.0.1")?;
    pty.screenshot("top-lost")?;
    site.node = Otp::start(&site.epmd, "app@127.0.0.1", COOKIE, NO_MESH)?;
    connect(&site.node, &web)?;
    lists(&pty, &both)?;
    Ok(())
}

#[test]
fn mailboxes_of_over_100_000_processes_are_read_only_on_request() -> Result<()> {
    let site = Site::erlang(&[])?;
    site.node.eval(FULL_MAILBOX)?;
    site.node
        .eval("[spawn(timer, sleep, [infinity]) || _ <- lists:seq(1, 100000)], ok")?;
    let pty = site.top(&[SLOW, "--sort=mailbox"])?;
    assert!(
        !pty.shows("not read, over 100,000 processes")?
            .contains("slow")
    );
    pty.press("m")?;
    pty.shows("~1234")?;
    for (flags, is_read) in [(&[][..], false), (&["--mailboxes"], true)] {
        let (_, all) = site
            .desk
            .json(&[&["top", site.node.name(), SLOW, "--json"], flags].concat())?;
        let mailboxes = all["members"][0].get("mailboxes").context("mailboxes")?;
        assert_eq!(mailboxes.is_array(), is_read, "{all}");
    }
    Ok(())
}
