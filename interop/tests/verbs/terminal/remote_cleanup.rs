//! What `trunkline remote` leaves on a `mix release`. A release loads all code at its start, so
//! each new atom is the shell's.
//!
//! `REMOTE_SECONDS=600` keeps the first shell busy for ten minutes.

use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::pty::Pty;
use trunkline_interop::release::Release;
use trunkline_interop::turn::Turn;
use trunkline_interop::{otp, wait, workspace};

use crate::terminal::shell::{CTRL_C, enter, leave, open};
use crate::terminal::{COOKIE, SLOW};

const NODE: &str = "app@127.0.0.1";

/// Evaluations that own a port and a process, ignore exit signals, and never end.
const STUCK_ELIXIR: &str = "Process.flag(:trap_exit, true); Port.open({:spawn, \"cat\"}, []); \
    spawn_link(:timer, :sleep, [:infinity]); IO.puts(1000 + 1); Process.sleep(:infinity)\r";
const STUCK_ERLANG: &str = "process_flag(trap_exit, true), open_port({spawn, \"cat\"}, []), \
    spawn_link(timer, sleep, [infinity]), io:write(1000 + 1), timer:sleep(infinity).\r";

#[test]
fn release_keeps_only_the_typed_atoms() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let app = Release::install(&host, "")?;
    let mut start = app.command(app.script())?;
    start.arg("start").env("RELEASE_DISTRIBUTION", "name");
    start
        .env("RELEASE_NODE", NODE)
        .env("RELEASE_COOKIE", COOKIE);
    // A module that loads later adds its atoms.
    start.env("RELEASE_MODE", "embedded");
    let turn = Turn::of(1)?;
    let _running = host.start(start, "app.log")?;
    wait::until("the application", PATIENCE, || app.eval("1").ok());
    drop(turn);

    let all = "(Process.list() ++ Port.list())";
    // The console's own process and socket are new at each question.
    let left = format!(
        "for it <- {all} -- :persistent_term.get(:before), it != self(), \
         is_pid(it) or Port.info(it, :connected) != {{:connected, self()}}, do: it"
    );
    let is_clean = || becomes_empty(|| app.eval(&left));
    let count = || app.eval(":erlang.system_info(:atom_count)");
    // The tag 75 of the external term format is an index into the atom table. OTP makes
    // `Argument__N` when a process of `proc_lib` exits, here when the application `iex` stops.
    let atoms_since = |first: &str| {
        app.eval(&format!(
            "for it <- {first}..(:erlang.system_info(:atom_count) - 1)//1, \
             atom = :erlang.binary_to_term(<<131, 75, it::24>>), not (to_string(atom) =~ \"Argument__\"), do: atom"
        ))
    };
    app.eval(&format!(":persistent_term.put(:before, {all})"))?;
    is_clean()?;
    atoms_since(&count()?)?;

    let seconds = std::env::var("REMOTE_SECONDS").map_or(Ok(0), |text| text.parse())?;
    let first_atoms = r#"[:"rem-trunkline-cli-1@127.0.0.1", :typed_word, :Integer]"#;
    for (seconds, atoms) in [(seconds, first_atoms), (0, "[]")] {
        let before = count()?;
        let pty = remote(&host, &[])?;
        work(&pty, Duration::from_secs(seconds))?;
        kill_during(pty, STUCK_ELIXIR)?;
        is_clean()?;
        kill_during(remote(&host, &["--erlang"])?, STUCK_ERLANG)?;
        is_clean()?;
        leave(remote(&host, &[])?)?;
        is_clean()?;
        assert_eq!(atoms_since(&before)?, atoms);
        assert_eq!(count()? == before, atoms == "[]");
    }
    assert_eq!(app.eval("Application.get_env(:iex, :colors)")?, "[]");
    Ok(())
}

/// Evaluates, completes and interrupts, at least once.
fn work(pty: &Pty, span: Duration) -> Result<()> {
    let start = Instant::now();
    for round in 0.. {
        enter(
            pty,
            &format!("{{:typed_word, Integer.to_str\t({round})}}\r"),
            &format!("\"{round}\"}}"),
        )?;
        pty.press(&format!(
            "IO.puts(\"busy {round}\"); Process.sleep(:infinity)\r"
        ))?;
        let busy = format!("\nbusy {round}");
        pty.shows(&busy)?;
        enter(pty, CTRL_C, &busy)?;
        if start.elapsed() >= span {
            break;
        }
        // The pace of a person.
        std::thread::sleep(Duration::from_secs(1));
    }
    Ok(())
}

#[test]
fn plain_node_keeps_no_process_or_port() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let node = otp::Otp::on(&host, NODE, COOKIE, &[])?;
    let all = "(processes() ++ erlang:ports())";
    node.eval(&format!("persistent_term:put(before, {all})"))?;
    let left = format!(
        "{all} -- [self() | element(2, process_info(self(), links)) ++ persistent_term:get(before)]"
    );
    let mut atoms = Vec::new();
    for signal in [Signal::TERM, Signal::HUP] {
        kill_during(remote(&host, &[])?, STUCK_ERLANG)?;
        becomes_empty(|| node.eval(&left))?;
        let mut idle = remote(&host, &[])?;
        idle.signal(signal)?;
        idle.wait()?;
        becomes_empty(|| node.eval(&left))?;
        atoms.push(node.eval("erlang:system_info(atom_count)")?);
    }
    assert_eq!(atoms[0], atoms[1]);
    if otp::Release::default().number() >= 27 {
        becomes_empty(|| node.eval("[Name || {Name, _} <- trace:session_info(all)] -- [legacy]"))?;
    }
    assert!(!node.output().contains("REPORT"), "{}", node.output());
    Ok(())
}

/// Two users behind tunnels both have the host 127.0.0.1 in their names.
#[test]
fn connection_of_another_user_with_the_same_name_is_kept() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let start = |name| otp::Otp::on(&host, name, COOKIE, &[]);
    let (_node, other) = (start(NODE)?, start("rem-trunkline-cli-1@127.0.0.1")?);
    other.eval(&format!("true = net_kernel:hidden_connect_node('{NODE}')"))?;
    // Until the node has finished its handshake, a second caller with the same name replaces the
    // first.
    other.eval(&format!("pong = net_adm:ping('{NODE}')"))?;
    let both = "{2,'rem-trunkline-cli-2@127.0.0.1'}";
    let typed = "{length(nodes(hidden)), lists:max(nodes(hidden))}.\r";
    enter(&remote(&host, &[])?, typed, both)?;
    Ok(())
}

/// On a host of its own the command always gets the first name.
fn remote(host: &Host, flags: &[&str]) -> Result<Pty> {
    let mut command = host.command(workspace::trunkline());
    open(
        command
            .args(["remote", NODE, SLOW])
            .args(flags)
            .env("RELEASE_COOKIE", COOKIE),
    )
}

fn kill_during(mut pty: Pty, evaluation: &str) -> Result<()> {
    pty.press(evaluation)?;
    pty.shows("\n1001")?;
    pty.signal(Signal::KILL)?;
    pty.wait().map(drop)
}

fn becomes_empty(list: impl Fn() -> Result<String>) -> Result<()> {
    if wait::within(PATIENCE, || list().ok().filter(|list| list == "[]")).is_none() {
        anyhow::bail!("left on the node: {}", list()?);
    }
    Ok(())
}
