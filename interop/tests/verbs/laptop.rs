//! `docs/guides/laptop.md`: two nodes of one user, with no configuration and no cookie but OTP's
//! own.

use std::process::Command;

use anyhow::Result;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::process::run;
use trunkline_interop::pty::Pty;
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::wait;

/// For a machine that is overloaded.
const SLOW: &str = "--timeout=120s";

#[test]
fn run_connects_two_iex_sessions_and_verbs_take_their_short_names() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, "")?.without_cookie();
    let say = |args: &[&str]| -> Result<String> {
        let Said { code, out, err } = desk.say(args)?;
        assert_eq!(code, 0, "{args:?}: {out}{err}");
        Ok(out)
    };
    let mut waiting = desk.start(&["wait", "a", "--min-peers=1", SLOW], "wait.log")?;
    let iex = |name| -> Result<Pty> {
        let mut command = Command::new("iex");
        command.args(["--sname", name, "--erl", "-start_epmd false"]);
        let like = desk.command(&[]);
        command.envs(
            like.get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        let pty = Pty::start(&command)?;
        pty.shows(")1>")?;
        Ok(pty)
    };
    let (_b, _a) = (iex("b")?, iex("a")?);
    let host = run(Command::new("uname").arg("-n"))?;
    let host = host.trim().split('.').next().unwrap_or_default();

    assert!(say(&["ping", "a", SLOW])?.starts_with("pong"));
    let absent = desk.say(&["ping", "c", SLOW])?;
    assert!(
        absent.code == 2 && absent.err.contains("has only a, b"),
        "{absent:?}"
    );

    let agent = desk.start(&["run"], "run.log")?;
    assert!(
        waiting.wait(PATIENCE).success(),
        "{}{}",
        waiting.output(),
        agent.output()
    );
    say(&["wait", "b", "--min-peers=1", SLOW])?;
    let peers = say(&[
        "rpc",
        "b",
        "--elixir",
        "hd(Node.list()) |> to_string()",
        SLOW,
    ])?;
    assert_eq!(peers, format!("\"a@{host}\"\n"));
    wait::until("the agent answers", PATIENCE, || {
        desk.say(&["status", "a"])
            .ok()
            .filter(|said| said.code == 0)
    });
    say(&["reload", "a"])?;
    for verb in ["nodes", "top", "drain", "join"] {
        assert!(
            say(&[verb, "b", SLOW])?.contains(&format!("b@{host}")),
            "{verb}"
        );
    }
    assert!(
        desk.say(&["doctor", "--all", "b", SLOW])?
            .out
            .contains(&format!("\nb@{host}\n"))
    );
    Pty::start(&desk.command(&["remote", "b", SLOW]))?.shows(&format!("iex(b@{host})1>"))?;

    for (words, cure) in [
        (&["Node.list()"][..], "looks like Elixir: give --elixir"),
        (
            &["--elixir", "erlang:node()"],
            "looks like Erlang: leave --elixir out",
        ),
        (
            &["--elixir", "nodes()."],
            "looks like Erlang: leave --elixir out",
        ),
    ] {
        let said = desk.say(&[&["rpc", "a", SLOW], words].concat())?;
        assert!(said.code == 1 && said.err.contains(cure), "{said:?}");
    }

    // A long name has a host that only the node knows.
    let cookie = std::fs::read_to_string(desk.dir().join(".erlang.cookie"))?;
    let _long = Otp::start(&epmd, "long@127.0.0.1", &cookie, &["-hidden"])?;
    assert_eq!(say(&["rpc", "long", "node()", SLOW])?, "'long@127.0.0.1'\n");
    Ok(())
}
