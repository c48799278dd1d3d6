//! The log lines that `trunkline remote` shows.

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::wait;

use crate::terminal::Site;
use crate::terminal::shell::{enter, leave, open};

#[test]
fn shell_shows_the_log_of_its_own_processes_and_removes_its_handler() -> Result<()> {
    let site = Site::erlang(&[])?;
    let handlers = || site.node.eval("lists:sort(logger:get_handler_ids())");
    let before = handlers()?;
    let pty = open(&site.remote(&[]))?;
    site.node.eval(r#"logger:error("~s", [foreign])"#)?;
    enter(&pty, "logger:error(\"sum ~b\", [1 + 2]).\r", "\nsum 3")?;
    pty.press("spawn(lists, nth, [0, []]).\r")?;
    pty.shows("\nError in process")?;
    let screen = enter(&pty, "6 * 7.\r", "\n42")?;
    assert!(!screen.contains("foreign"), "{screen}");
    pty.press("proc_lib:spawn(erlang, exit, [broken]).\r")?;
    pty.shows("exception exit: broken")?;
    // The group leader is held, as by a terminal that doesn't read.
    let flood = "G = group_leader(), erlang:suspend_process(G), logger:set_handler_config(default, level, none), \
                 [logger:error(\"x\") || _ <- lists:seq(1, 1500)], {_, N} = process_info(G, message_queue_len), \
                 logger:set_handler_config(default, level, all), erlang:resume_process(G), {bounded, N < 1100}.\r";
    enter(&pty, flood, "{bounded,true}")?;
    pty.shows("skipping log lines")?;
    enter(&pty, "logger:error(\"sum ~b\", [2 + 2]).\r", "\nsum 4")?;
    leave(pty)?;
    wait::until("the node's own log", PATIENCE, || {
        site.node.output().contains("sum 3").then_some(())
    });
    let is_clean = |before: &str| {
        wait::until("the handler is removed", PATIENCE, || {
            handlers().ok().filter(|now| now == before)
        });
    };
    is_clean(&before);

    // The second line kills the process that would clean up after the shell.
    for end in [
        "exit(group_leader(), kill).\r",
        "{_, P} = process_info(group_leader(), parent), exit(P, kill).\r",
        "",
    ] {
        let mut pty = open(&site.remote(&[]))?;
        assert_ne!(handlers()?, before);
        match end {
            "" => pty.signal(Signal::KILL)?,
            keys => pty.press(keys)?,
        }
        pty.wait()?;
        is_clean(&before);
    }

    let pty = open(&site.remote(&[]))?;
    let kill = "[_] = [exit(P, kill) || #{config := P} <- logger:get_handler_config(), is_pid(P)]";
    site.node.eval(kill)?;
    is_clean(&before);
    leave(pty)?;

    in_iex(Site {
        node: site.node.with_elixir()?,
        ..site
    })
}

fn in_iex(site: Site) -> Result<()> {
    let said = site.piped(&[], ":logger.error(\"no Logger yet\")\n")?;
    assert!(
        said.out == ":ok\n" && said.err.contains("no Logger yet"),
        "{said:?}"
    );

    site.node
        .eval("{ok, _} = application:ensure_all_started(logger)")?;
    let pty = open(&site.remote(&[]))?;
    enter(
        &pty,
        "require Logger; Logger.info(\"é #{1 + 2}\")\r",
        "[info] é 3",
    )?;
    enter(
        &pty,
        "Logger.warning(%{a: \"b\"})\r",
        "[warning] [a: \"b\"]",
    )?;
    pty.press("spawn(Map, :fetch!, [%{}, :k])\r")?;
    pty.shows("** (KeyError) key :k not found")?;
    pty.press("{:ok, a} = Agent.start(fn -> 1 end); Agent.cast(a, &(&1 / 0))\r")?;
    pty.shows("** (ArithmeticError)")?;
    let screen = enter(&pty, "6 * 7\r", "\n42")?;
    assert!(
        screen.contains("[error] GenServer") && !screen.contains("REPORT"),
        "{screen}"
    );
    leave(pty)
}
