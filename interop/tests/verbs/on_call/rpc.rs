//! `trunkline rpc` against real nodes.

use std::process::Command;

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::verb::Desk;
use trunkline_interop::wait;

use crate::on_call::{COOKIE, PATIENCE};

#[test]
fn expressions_are_evaluated_and_mistakes_explained() -> Result<()> {
    let epmd = Epmd::start()?;
    let otp = Otp::start(&epmd, "app@127.0.0.1", COOKIE, &[])?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let say = |words: &[&str]| desk.say(&[&["rpc", otp.name()], words].concat());
    for (text, out) in [
        ("lists:sum([1, 2])", "3\n"),
        ("timer:sleep(50)", "ok\n"),
        ("ok % a comment", "ok\n"),
        ("X = 20, X * 2 + 2.", "42\n"),
        ("io:format(\"two~nlines~n\")", "two\nlines\nok\n"),
        ("[\"ä\", <<\"ö\"/utf8>>]", "[\"ä\",<<\"ö\"/utf8>>]\n"),
    ] {
        let said = say(&[text, "--timeout", "60s"])?;
        assert_eq!((said.code, said.out.as_str()), (0, out), "{text}: {said:?}");
    }
    for (text, why) in [
        ("1 +", "syntax error before: "),
        ("\"open", "unterminated string"),
        ("lists:sum(a)", "no function clause matching lists:sum(a"),
        ("io:format(\"never\"), Unbound", "Unbound"),
        ("exit(bye)", "exception exit: bye"),
        ("exit(self(), kill)", "killed"),
    ] {
        let said = say(&[text, "--timeout", "60s"])?;
        assert_eq!((said.code, said.out.as_str()), (1, ""), "{text}: {said:?}");
        assert!(said.err.contains(why), "{text}: {said:?}");
    }
    for (text, code, expected) in [
        (
            "erlang:hd([{-1.5, $a, #{'A' => [a | b]}}]).",
            0,
            "{-1.5,97,#{'A' => [a|b]}}\n",
        ),
        ("io:format(\"printed there\")", 0, "ok\n"),
        ("logger:error(\"logged there\")", 0, "ok\n"),
        (
            "lists:sum(a)",
            1,
            "exception error: function_clause\n  in lists:sum with [a,0]",
        ),
        ("erlang:throw(up)", 1, "exception throw: up\n"),
        (
            "lists:sum([1 + 1])",
            2,
            "trunkline: --direct takes one call",
        ),
    ] {
        let said = say(&["--direct", text, "--timeout", "60s"])?;
        let shown = if code == 0 { &said.out } else { &said.err };
        assert!(
            said.code == code && shown.starts_with(expected),
            "{text}: {said:?}"
        );
    }
    for text in ["printed there", "logged there"] {
        wait::until(text, PATIENCE, || otp.output().find(text));
    }
    let late = say(&[
        "--timeout",
        "8s",
        "register(slow, self()), io:put_chars(\"begun\"), timer:sleep(infinity)",
    ])?;
    assert_eq!((late.code, late.out.as_str()), (1, "begun\n"), "{late:?}");
    assert!(late.err.contains("no value after 8s"), "{late:?}");
    // The node answers when it has sent the kill signal, which takes effect later.
    wait::until("the late evaluation ends", PATIENCE / 4, || {
        (otp.eval("whereis(slow)").ok()? == "undefined").then_some(())
    });

    say(&[
        "register(linked, spawn_link(timer, sleep, [infinity]))",
        "--timeout",
        "60s",
    ])?;
    let large = say(&["binary:copy(<<1>>, 100000)", "--timeout", "60s"])?.out;
    assert_eq!(
        (large.lines().count(), large.matches('1').count()),
        (1, 100_000)
    );
    assert_eq!(otp.eval("is_pid(whereis(linked))")?, "true");
    assert_eq!(say(&[])?.code, 2);

    let endless = "register(endless, self()), timer:sleep(infinity)";
    let words = ["rpc", otp.name(), endless, "--timeout", "60s"];
    let command = desk.start(&words, "rpc.log")?;
    let runs = |wanted| {
        otp.eval("is_pid(whereis(endless))")
            .ok()
            .filter(|runs| runs == wanted)
    };
    wait::until("it runs", PATIENCE, || runs("true"));
    drop(command);
    // Well before its timeout.
    wait::until("it ends with the command", PATIENCE / 4, || runs("false"));

    let _command = desk.start(&words, "rpc.log")?;
    wait::until("it runs again", PATIENCE, || runs("true"));
    otp.eval("{_, Pid} = process_info(whereis(endless), group_leader), exit(Pid, kill)")?;
    wait::until("it ends with its supervisor", PATIENCE / 4, || {
        runs("false")
    });
    Ok(())
}

#[test]
fn value_above_a_limit_is_explained() -> Result<()> {
    let epmd = Epmd::start()?;
    let otp = Otp::start(&epmd, "app@127.0.0.1", COOKIE, &[])?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let direct = desk.say(&[
        "rpc",
        otp.name(),
        "--direct",
        "lists:seq(1, 3000000)",
        "--timeout",
        "60s",
    ])?;
    assert!(direct.err.contains("the value is too large"), "{direct:?}");
    let deep = "lists:foldl(fun(_, Inner) -> [Inner] end, [], lists:seq(1, 40000))";
    for text in ["<<0:(129 bsl 23)>>", deep] {
        let said = desk.say(&["rpc", otp.name(), text, "--timeout", "60s"])?;
        assert!(
            said.err.contains("the value is too large"),
            "{text}: {said:?}"
        );
    }
    Ok(())
}

#[test]
fn elixir_is_evaluated_where_the_node_has_it() -> Result<()> {
    let epmd = Epmd::start()?;
    let otp = Otp::start(&epmd, "app@127.0.0.1", COOKIE, &[])?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let say = |text| desk.say(&["rpc", "app@127.0.0.1", "--timeout", "60s", "--elixir", text]);
    let without = say("1 + 1")?;
    assert_eq!(without.code, 1, "{without:?}");
    assert!(
        without.err.contains("this node has no Elixir"),
        "{without:?}"
    );

    let otp = otp.with_elixir()?;
    let said = say("IO.puts(\"hello\"); {:ok, ~D[2026-12-24], :a}")?;
    assert_eq!(
        (said.code, said.out.as_str()),
        (0, "hello\n{:ok, ~D[2026-12-24], :a}\n"),
        "{said:?}"
    );
    let failed = say("raise \"no\"")?;
    assert_eq!(failed.code, 1, "{failed:?}");
    assert!(failed.err.contains("** (RuntimeError) no"), "{failed:?}");

    let logged = otp.output();
    for typo in ["lenght([])", "defmodule A, do: def(f, do: lenght([]))"] {
        let said = say(typo)?;
        assert!(
            said.code == 1 && said.err.contains("undefined function lenght/1"),
            "{said:?}"
        );
        assert!(!said.err.contains("logged"), "{said:?}");
    }
    assert_eq!(otp.output(), logged);
    Ok(())
}

#[test]
fn large_argument_in_a_stack_trace_is_not_copied() -> Result<()> {
    let epmd = Epmd::start()?;
    // The list shares its elements. A copy takes 40 million words, and the node kills a process
    // with 20 million.
    let otp = Otp::start(&epmd, "app@127.0.0.1", COOKIE, &["+hmax", "20000000"])?;
    let text = "maps:get(k, lists:duplicate(1000, lists:seq(1, 20000)))";
    let said = Desk::new(&epmd, COOKIE)?.say(&["rpc", otp.name(), text, "--timeout", "60s"])?;
    assert!(said.err.contains("bad map"), "{said:?}");
    Ok(())
}

#[test]
fn closed_stdout_is_no_failure() -> Result<()> {
    let epmd = Epmd::start()?;
    let otp = Otp::start(&epmd, "app@127.0.0.1", COOKIE, &[])?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let (_, closed) = std::io::pipe()?;
    let mut command = desk.command(&["rpc", otp.name(), "1", "--timeout", "60s"]);
    assert_eq!(command.stdout(closed).status()?.code(), Some(0));

    let mut shell = Command::new("sh");
    shell
        .args(["-c", r#""$@" >&-"#, "sh"])
        .arg(command.get_program())
        .args(command.get_args());
    shell.envs(
        command
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    assert_eq!(shell.status()?.code(), Some(0));
    Ok(())
}

#[test]
fn all_nodes_of_a_cluster_answer_side_by_side() -> Result<()> {
    let epmd = Epmd::start()?;
    let (first, second) = ("app1@127.0.0.1", "second@127.0.0.1");
    let one = Otp::start(&epmd, first, COOKIE, &[])?;
    let two = Otp::start(&epmd, second, COOKIE, &[])?;
    one.eval("net_kernel:connect_node('second@127.0.0.1')")?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let rpc = |words: &[&'static str]| [&["rpc", "--timeout", "60s"], words].concat();
    let said = desk.say(&rpc(&["--all", first, "atom_to_list(node())"]))?;
    let expected = "app1@127.0.0.1    \"app1@127.0.0.1\"\nsecond@127.0.0.1  \"second@127.0.0.1\"\n";
    assert_eq!((said.code, said.out.as_str()), (0, expected), "{said:?}");

    let (code, said) = desk.json(&rpc(&[second, "--json", "{ok, #{n => 1}}"]))?;
    assert_eq!(code, 0, "{said}");
    assert_eq!(said["node"], two.name());
    assert_eq!(said["result"]["erlang"], "{ok,#{n => 1}}");
    assert_eq!(said["result"]["elixir"], "{:ok, %{n: 1}}");
    assert_eq!(said["result"]["json"]["tuple"][1]["n"], 1);

    let gone = "gone@127.0.0.1";
    let (code, said) = desk.json(&rpc(&[gone, "--json", "1"]))?;
    assert!(
        code == 1 && said["error"].to_string().contains("not_registered"),
        "{said}"
    );
    let said = desk.say(&rpc(&[first, gone, "1"]))?;
    assert_eq!(said.code, 1, "{said:?}");
    assert!(
        said.out.contains("app1@127.0.0.1  1\n") && said.err.contains(gone),
        "{said:?}"
    );
    Ok(())
}
