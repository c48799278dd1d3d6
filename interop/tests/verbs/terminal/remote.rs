//! What a user does in `trunkline remote`.

use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::otp::Release;
use trunkline_interop::pty::Pty;
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::wait;

use crate::terminal::shell::{CTRL_C, enter, leave, open};
use crate::terminal::{SLOW, Site};

#[test]
fn erlang_shell_edits_completes_and_interrupts() -> Result<()> {
    let site = Site::erlang(&[])?;
    let pty = open(&site.remote(&[]))?;
    enter(&pty, "= 6 *\x01X \r", "X = 6 *")?;
    let screen = enter(&pty, "7.\r", "\n42")?;
    let rows: Vec<_> = screen.lines().skip(1).take(4).map(str::trim_end).collect();
    assert_eq!(
        rows,
        [
            "(app@127.0.0.1)1> X = 6 *",
            "               .. 7.",
            "42",
            "(app@127.0.0.1)2>"
        ]
    );
    enter(&pty, "lists:reve\t[1, 2]).\r", "[2,1]")?;
    enter(&pty, "Y = 11.\rY * 7.\r", "\n77")?;
    pty.press("lists:keys\t")?;
    pty.shows("keystore")?;
    enter(&pty, "\x15[unfinished,\r", "[unfinished,")?;
    enter(&pty, &format!("dropped{CTRL_C}"), "dropped")?;
    pty.press("io:format(\"~s~n\", [busy]), timer:sleep(infinity).\r")?;
    pty.shows("\nbusy")?;
    enter(&pty, CTRL_C, "killed")?;
    enter(&pty, "X + 1.\r", "\n43")?;
    enter(
        &pty,
        "io:put_chars(\"your \"), io:get_line(\"word> \").\r",
        "\nyour word",
    )?;
    enter(&pty, "sésame\r", "\"sésame\\n\"")?;
    pty.screenshot("erlang")?;
    pty.resize(40, 120)?;
    enter(&pty, "{io:rows(), io:columns()}.\r", "{{ok,40},{ok,120}}")?;

    // Output arrives in the middle of an edit, and can't clear the screen.
    enter(&pty, "register(leader, group_leader()).\r", "\ntrue")?;
    pty.press("1000 +")?;
    pty.shows("1000 +")?;
    site.node.eval(r#"io:put_chars(leader, "news\e[2J\n")"#)?;
    pty.shows("\nnews\\u{1b}[2J")?;
    enter(&pty, " 1.\r", "\n1001")?;
    leave(pty)?;

    let history = site
        .desk
        .dir()
        .join(".local/state/trunkline/erlang_history");
    assert_eq!(history.metadata()?.permissions().mode() & 0o777, 0o600);
    assert!(!std::fs::read_to_string(history)?.contains("sésame"));
    let mut pty = open(&site.remote(&[]))?;
    enter(&pty, "\x1b[A\r", "\n1001")?;
    enter(&pty, "3000 + 1. \r", "\n3001")?;
    enter(&pty, "[2000 +\r", "[2000 +")?;
    enter(&pty, "  1].\r", "\n[2001]")?;
    recalls(&pty, "[2001]")?;
    assert_eq!(pty.screen().contents().matches("3001").count(), 1);
    pty.press("exit().\r")?;
    assert!(pty.wait()?.success(), "{}", pty.screen().contents());
    assert_eq!(site.node.eval("element(1, init:get_status())")?, "started");
    Ok(())
}

#[test]
fn iex_edits_completes_and_interrupts() -> Result<()> {
    let site = Site::elixir()?;
    let pty = open(&site.remote(&[]))?;
    enter(&pty, "answer = 6 *\r", "iex(app@127.0.0.1)1> answer = 6 *")?;
    enter(&pty, "7\r", "\n42")?;
    assert!(is_coloured(&pty, 3));
    enter(&pty, "Integer.to_str\t(answ\t)\r", "\n\"42\"")?;
    pty.press("Map.put\t")?;
    pty.shows("put_new_lazy/3")?;
    enter(&pty, "\x15[:unfinished,\r", "[:unfinished,")?;
    enter(&pty, CTRL_C, "interrupted")?;
    enter(
        &pty,
        "\x1b[200~a = answer\n%{ä: a +\n1}\x1b[201~\r",
        "%{ä: 43}",
    )?;
    enter(&pty, "IO.gets(\"word> \")\r", "\nword")?;
    enter(&pty, "日本\r", "\"日本\\n\"")?;
    pty.press("IO.puts(:busy); Process.sleep(:infinity)\r")?;
    pty.shows("\nbusy")?;
    enter(&pty, CTRL_C, "^C")?;
    enter(&pty, "raise \"no\"\r", "** (RuntimeError) no")?;
    enter(&pty, "misspelt\r", "CompileError")?;
    // Since Elixir 1.15 the details go to stderr, which the shell copies from OTP 27 on.
    if Release::default().number() != 26 {
        pty.shows("undefined ")?;
    }
    pty.screenshot("iex")?;

    // The second shell needs the application that the first one started.
    let second = open(site.remote(&["--no-history"]).env("NO_COLOR", "1"))?;
    enter(&second, "1000 + 1\r", "\n1001")?;
    assert!(!is_coloured(&second, 2));
    leave(pty)?;
    enter(&second, "1000 + 2\r", "\n1002")?;
    leave(second)?;
    let history = site
        .desk
        .dir()
        .join(".local/state/trunkline/elixir_history");
    assert!(!std::fs::read_to_string(history)?.contains("1000"));

    // The terminal closes during the evaluation.
    let mut pty = open(&site.remote(&[]))?;
    enter(&pty, "if true do\r", "if true do")?;
    enter(&pty, "  2000 + 1\r", "  2000 + 1")?;
    enter(&pty, "end\r", "\n2001")?;
    recalls(&pty, "2001")?;
    enter(&pty, "IO.puts(3000 +\r", "3000 +")?;
    pty.press("  1); Process.sleep(:infinity)\r")?;
    pty.shows("\n3001")?;
    pty.signal(Signal::HUP)?;
    pty.wait()?;
    let pty = open(&site.remote(&[]))?;
    pty.press("\x1b[A\r")?;
    pty.shows("\n3001")?;
    Ok(())
}

/// ↑ and Enter give the row `value` a second time.
fn recalls(pty: &Pty, value: &str) -> Result<()> {
    pty.press("\x1b[A\r")?;
    pty.until(value, |screen| {
        let rows = screen.lines().filter(|row| row.trim_end() == value);
        rows.count() == 2 && screen.trim_end().ends_with('>')
    })?;
    Ok(())
}

fn is_coloured(pty: &Pty, row: u16) -> bool {
    let screen = pty.screen();
    screen
        .cell(row, 0)
        .is_some_and(|cell| cell.fgcolor() != vt100::Color::Default)
}

#[test]
fn pipe_prints_only_values() -> Result<()> {
    let site = Site::elixir()?;
    for (flags, input, code, out) in [
        (&[][..], "Node.list()\n", 0, "[]\n"),
        (&[], "\u{feff}x = 1 +\r\n2\r\nx * 2", 0, "3\n6\n"),
        (&[], "IO.gets(\"\")\n", 0, ":eof\n"),
        (&[], "[1,\n", 1, ""),
        (&["--erlang"], "1. 2.\n\n% the end\n", 0, "1\n2\n"),
        (&["--erlang"], "halt()\n", 1, ""),
    ] {
        let said = site.piped(flags, input)?;
        assert_eq!(
            (said.code, said.out.as_str()),
            (code, out),
            "{input}: {said:?}"
        );
        assert_eq!(
            said.err.contains("middle of an expression"),
            code == 1,
            "{said:?}"
        );
    }
    assert_eq!(site.node.eval("element(1, init:get_status())")?, "started");
    Ok(())
}

#[test]
fn idle_prompt_survives_a_short_tick_time_and_reports_the_nodes_death() -> Result<()> {
    let site = Site::erlang(&["-kernel", "net_ticktime", "8"])?;
    let mut pty = open(&site.remote(&[]))?;
    // The node drops a silent peer after 10 s. With the default tick time the first tick would come
    // after 15 s.
    wait::stays("the prompt", Duration::from_secs(11), || {
        let screen = pty.screen().contents();
        if screen.contains("lost") {
            Err(screen)
        } else {
            Ok(())
        }
    });
    enter(&pty, "6 * 7.\r", "\n42")?;
    site.node.signal(Signal::KILL);
    assert_eq!(pty.wait()?.code(), Some(1));
    pty.shows("\ntrunkline: the connection was lost")?;
    assert!(pty.is_restored()?);
    Ok(())
}

#[test]
fn wrong_cookie_is_explained() -> Result<()> {
    let site = Site::erlang(&[])?;
    let desk = Desk::new(&site.epmd, "another-0123456789-abcdefghij")?;
    for verb in ["remote", "top"] {
        let Said { code, out, err } = desk.say(&[verb, site.node.name(), SLOW])?;
        assert_eq!((code, out.as_str()), (1, ""), "{err}");
        assert!(err.contains("cookie"), "{err}");
    }
    Ok(())
}
