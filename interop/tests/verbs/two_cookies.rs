//! The verbs half-way through a change of the cookie, and at its end.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use anyhow::{Context as _, Result};
use serde_json::json;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::pty::Pty;
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::wait;

const NEW: &str = "QWERTZUIOPASDFGHJKLYX";
const OLD: &str = "old-0123456789-abcdefghij";
const THIRD: &str = "third-0123456789-abcdefghij";

const A: &str = "a@127.0.0.1";
const B: &str = "b@127.0.0.1";
const C: &str = "c@127.0.0.1";

/// For a machine that is overloaded.
const SLOW: &str = "--timeout=120s";
const BOTH: [&str; 3] = ["--cookie-file=new", "--old-cookie-file=old", SLOW];

/// A machine with the files `new` and `old`, and no other cookie.
fn desk(epmd: &Epmd) -> Result<Desk> {
    let desk = Desk::new(epmd, "")?.without_cookie();
    for (name, cookie) in [("new", NEW), ("old", OLD)] {
        let file = desk.dir().join(name);
        fs::write(&file, cookie)?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o400))?;
    }
    Ok(desk)
}

/// Writes a configuration with both cookies that lists `hosts`.
fn configure(desk: &Desk, hosts: &[&str]) -> Result<()> {
    let text = format!(
        "[node]\nname = {A:?}\ncookie = [{{ file = 'new' }}, {{ file = 'old' }}]\n\
         [topologies.fixed]\nstrategy = 'epmd'\nhosts = {hosts:?}\n"
    );
    Ok(fs::write(desk.dir().join("trunkline.toml"), text)?)
}

/// Runs a verb, which must print no cookie.
fn say(desk: &Desk, verb: &[&str], flags: &[&str]) -> Result<Said> {
    let said = desk.say(&[verb, flags].concat())?;
    let shows = |cookie| said.out.contains(cookie) || said.err.contains(cookie);
    assert!(![NEW, OLD, THIRD].into_iter().any(shows), "{said:?}");
    Ok(said)
}

fn passes(desk: &Desk, verb: &[&str], flags: &[&str]) -> Result<String> {
    let said = say(desk, verb, flags)?;
    assert_eq!(said.code, 0, "{verb:?}: {}{}", said.out, said.err);
    Ok(said.out)
}

/// `a` has the new cookie, and uses the old one for `b` and `c`.
fn half_way(epmd: &Epmd) -> Result<[Otp; 3]> {
    let a = Otp::start(epmd, A, NEW, &[])?;
    let (b, c) = (
        Otp::start(epmd, B, OLD, &[])?,
        Otp::start(epmd, C, OLD, &[])?,
    );
    b.eval(&format!(
        "true = net_kernel:connect_node('{C}'), global:sync()"
    ))?;
    a.eval(&format!(
        "Old = ['{B}', '{C}'], [erlang:set_cookie(N, '{OLD}') || N <- Old], \
         [true = net_kernel:connect_node(N) || N <- Old], global:sync()"
    ))?;
    Ok([a, b, c])
}

#[test]
fn verbs_try_both_cookies_and_doctor_follows_the_change() -> Result<()> {
    let epmd = Epmd::start()?;
    let [a, b, c] = half_way(&epmd)?;
    let laptop = desk(&epmd)?;

    // `rpc --all` connects to `b` twice, and `c` is offered the cookie that has just worked.
    let all = passes(&laptop, &["rpc", B, "--all", "node()"], &BOTH)?;
    assert_eq!(all.lines().count(), 3, "{all}");
    let refusals = |node: &Otp| node.output().matches("Invalid challenge reply").count();
    wait::until("b logs a refusal", PATIENCE, || {
        (refusals(&b) > 0).then_some(())
    });
    assert_eq!((refusals(&b), refusals(&c)), (1, 0), "{}", b.output());

    assert!(passes(&laptop, &["ping", A], &BOTH)?.ends_with("it has the new cookie\n"));
    assert!(passes(&laptop, &["ping", B], &BOTH)?.ends_with("it has the old cookie\n"));
    for verb in [
        &["nodes", B, "--matrix"][..],
        &["rpc", A, C, "node()"],
        &["top", B],
        &["wait", B, "--min-peers=2"],
        &["drain", B],
        &["join", B],
    ] {
        passes(&laptop, verb, &BOTH)?;
    }
    // These find neither an agent nor topologies, but they get in.
    for verb in [&["events", B][..], &["config", "import", B]] {
        let said = say(&laptop, verb, &BOTH)?;
        assert!(said.code != 2 && !said.err.contains("cookie"), "{said:?}");
    }
    Pty::start(&laptop.command(&[&["remote", B][..], &BOTH].concat()))?.shows(&format!("({B})"))?;

    let count = "io:format(\"~w connected~n\", [length(nodes(connected))]), halt().";
    for entry in [A, B] {
        let verb = [&["connect", entry][..], &BOTH].concat();
        let out = passes(&laptop, &verb, &["--", "erl", "-noshell", "-eval", count])?;
        assert!(out.contains("3 connected"), "{entry}: {out}");
    }

    let checked = laptop
        .json(&["cookie", "check", "--json", BOTH[0], BOTH[1]])?
        .1;
    assert_eq!(checked["fingerprint"], "04728d50");
    let old = checked["old"]["fingerprint"]
        .as_str()
        .context("no fingerprint")?;
    let report = passes(&laptop, &["doctor", A, "--json"], &BOTH)?;
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&report)?["cookies"],
        json!({"new": [A], "old": [B, C], "neither": [], "unknown": [], "old_can_go": false,
               "new_fingerprint": "04728d50", "old_fingerprint": old})
    );
    let report = passes(&laptop, &["doctor", B, "--cookie-file=old"], &[SLOW])?;
    assert!(report.contains("each pair of members agrees"), "{report}");

    let host = desk(&epmd)?;
    configure(&host, &[A, B, C])?;
    passes(&host, &["nodes", B], &[SLOW])?;
    let only_new = say(&host, &["ping", B, "--cookie-file=new"], &[SLOW])?;
    assert!(
        only_new.code == 1 && !only_new.out.contains("both were"),
        "{only_new:?}"
    );

    c.eval(&format!("erlang:set_cookie('{THIRD}')"))?;
    for verb in ["ping", "nodes"] {
        let Said { code, out, err } = say(&host, &[verb, C], &[SLOW])?;
        assert!(
            code == 1 && [out, err].concat().contains("both were tried"),
            "{verb}"
        );
    }
    let third = say(&host, &["doctor", A], &[SLOW])?;
    let named = format!("neither the new cookie nor the old one on {C}");
    assert!(third.code == 1 && third.out.contains(&named), "{third:?}");

    for node in [&a, &b, &c] {
        node.eval(&format!(
            "[erlang:set_cookie(N, '{NEW}') || N <- [node() | nodes()]]"
        ))?;
    }
    let can_go = |desk, flags: &[&str]| -> Result<bool> {
        let report = passes(desk, &["doctor", A], flags)?;
        assert!(
            report.contains(&format!("old, fingerprint {old}: none")),
            "{report}"
        );
        Ok(report.contains("the old cookie can go"))
    };
    assert!(can_go(&host, &[SLOW])?);
    assert!(!can_go(&laptop, &BOTH)?, "it has no list");
    configure(&host, &[A, B, C, "away@127.0.0.1"])?;
    assert!(!can_go(&host, &[SLOW])?);
    Ok(())
}

#[test]
fn agent_of_a_namesake_at_another_epmd_does_not_keep_the_old_cookie() -> Result<()> {
    let (epmd, other_epmd) = (Epmd::start()?, Epmd::start()?);
    let (host, other) = (desk(&epmd)?, desk(&other_epmd)?);
    configure(&other, &[A])?;
    let agent = other.start(&["run"], "run.log")?;
    wait::until("the other agent runs", PATIENCE, || {
        wait::seen(agent.output()).find("serving")
    });

    let _a = Otp::start(&epmd, A, NEW, &[])?;
    configure(&host, &[A])?;
    let report = passes(&host, &["doctor", A], &[SLOW])?;
    assert!(!report.contains("the agent of"), "{report}");
    assert!(report.contains("the old cookie can go"), "{report}");
    Ok(())
}

#[test]
fn status_shows_who_has_which_cookie_and_verbs_get_both_from_the_agent() -> Result<()> {
    let epmd = Epmd::start()?;
    let [_a, b, c] = half_way(&epmd)?;
    let host = desk(&epmd)?;
    configure(&host, &[A, B, C])?;
    let agent = host.start(&["run"], "run.log")?;
    let until_status = |text: &str| {
        let status = || say(&host, &["status"], &[]).unwrap().out;
        let found = wait::within(PATIENCE, || Some(status()).filter(|it| it.contains(text)));
        found.unwrap_or_else(|| panic!("no {text:?} in {}\n{}", status(), agent.output()))
    };
    let status = until_status(&format!("  {B}, {C}\n  keep the old cookie"));
    assert!(
        status.contains(&format!("new, fingerprint 04728d50  {A}\n")),
        "{status}"
    );

    fs::remove_file(host.dir().join("trunkline.toml"))?;
    assert!(passes(&host, &["ping", B], &[SLOW])?.contains("it has the old cookie"));
    let checked = host.json(&["cookie", "check", "--json"])?.1;
    let change = &host.json(&["status", "--json"])?.1["health"]["cookies"];
    assert!(change["old_fingerprint"].is_string(), "{change}");
    assert_eq!(change["old_fingerprint"], checked["old"]["fingerprint"]);
    assert!(passes(&host, &["doctor"], &[SLOW])?.contains("keep the old cookie until"));

    drop((b, c));
    let status = until_status("  unknown  ");
    assert!(status.contains("keep the old cookie"), "{status}");
    let _restarted = (
        Otp::start(&epmd, B, NEW, &[])?,
        Otp::start(&epmd, C, NEW, &[])?,
    );
    until_status("the old cookie can go");

    // A source that fails may list further nodes.
    configure(&host, &[A, B, C])?;
    let file = host.dir().join("trunkline.toml");
    let failing = "[topologies.more]\nstrategy = 'file'\npath = '/nonexistent/nodes'\n";
    fs::write(&file, fs::read_to_string(&file)? + failing)?;
    passes(&host, &["reload"], &[])?;
    until_status("keep the old cookie");
    Ok(())
}

#[test]
fn direct_dial_joins_a_mesh_with_the_old_cookie() -> Result<()> {
    let epmd = Epmd::start()?;
    let start = |name, cookie| Otp::start(&epmd, name, cookie, &[]);
    let (a, b, c) = (start(A, NEW)?, start(B, OLD)?, start(C, OLD)?);
    b.eval(&format!(
        "true = net_kernel:connect_node('{C}'), global:sync()"
    ))?;
    let host = desk(&epmd)?;
    // `global` dials `c`, which no source lists.
    configure(&host, &[A, B])?;
    let file = host.dir().join("trunkline.toml");
    fs::write(
        &file,
        fs::read_to_string(&file)? + "[engine]\njoins = 'direct'\n",
    )?;
    let agent = host.start(&["run"], "run.log")?;
    for node in [&a, &b, &c] {
        let is_whole = || (node.eval("length(nodes())").ok()? == "2").then_some(());
        let whole = wait::within(PATIENCE, is_whole);
        assert!(whole.is_some(), "{}: {}", node.name(), agent.output());
    }
    Ok(())
}

#[test]
fn old_cookie_ends_with_the_agent_although_its_process_was_killed() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = Otp::start(&epmd, A, NEW, &[])?;
    let _b = Otp::start(&epmd, B, OLD, &[])?;
    let host = desk(&epmd)?;
    configure(&host, &[A, B])?;
    let agent = host.start(&["run"], "run.log")?;
    let uses = |cookie| {
        let look = format!("[B] = nodes(), '{cookie}' = erlang:get_cookie(B)");
        wait::until(&look, PATIENCE, || a.eval(&look).ok());
    };
    uses(OLD);

    a.eval("exit(whereis(trunkline_cookies), kill)")?;
    drop(agent);
    uses(NEW);
    Ok(())
}
