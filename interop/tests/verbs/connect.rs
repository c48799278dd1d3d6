//! `connect`, from a host that reaches one port of one member and nothing else.

use std::cell::Cell;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};
use rustix::process::{Pid, Signal, kill_process};
use trunkline_interop::member::PATIENCE;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, Release};
use trunkline_interop::process::read_lossy;
use trunkline_interop::pty::Pty;
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

const COOKIE: &str = "QWERTZUIOPASDFGHJKLYXCVB";

/// Keeps the first `nodedown` of a visible node.
const RECORD: &str = "spawn(fun() -> net_kernel:monitor_nodes(true), \
    receive {nodedown, N} -> persistent_term:put(down, N) end end), ok";

/// The processes that run a program of the command.
const RELAYS: &str = "[P || P <- processes(), {monitors, Ms} <- [process_info(P, monitors)], \
    {process, M} <- Ms, is_pid(M), lists:prefix(\"rem-\", atom_to_list(node(M)))] ++ nodes(hidden)";

/// How many members answer a call.
const ANSWERS: &str =
    "Enum.count(:erpc.multicall(Node.list(:connected), :erlang, :node, []), &match?({:ok, _}, &1))";

#[derive(Clone, Copy, PartialEq)]
enum Names {
    Ipv4,
    Fly,
    Short,
}

struct World {
    nodes: Vec<Otp>,
    hosts: Vec<Host>,
    laptop: Host,
    names: Names,
    lab: Lab,
}

impl World {
    fn new(names: Names, count: u8) -> Result<Self> {
        let lab = Lab::new()?;
        let laptop = lab.host(9)?;
        fs::create_dir(laptop.dir().join("tmp"))?;
        fs::write(laptop.dir().join("cookie"), COOKIE)?;
        let mut world = Self {
            nodes: Vec::new(),
            hosts: Vec::new(),
            laptop,
            names,
            lab,
        };
        (1..=count).try_for_each(|n| world.add(n))?;
        Ok(world)
    }

    /// Starts a member, and waits until the mesh is whole. Those with short names have no EPMD to
    /// ask.
    fn add(&mut self, n: u8) -> Result<()> {
        let host = self.lab.host(n)?;
        let fixed = "-kernel inet_dist_listen_min 9100";
        let (name, flags) = match self.names {
            Names::Ipv4 => (format!("app@{}", host.private()), fixed.to_owned()),
            Names::Fly => (
                format!("app-01HX@{}", host.fly6()),
                format!("{fixed} -proto_dist inet6_tcp"),
            ),
            Names::Short => (format!("app@host-{n}"), "-erl_epmd_port 9100".to_owned()),
        };
        let release = [Release::default(), Release::oldest()][usize::from(n % 2)];
        let node = Otp::of_release_on(
            release,
            &host,
            &name,
            COOKIE,
            &Vec::from_iter(flags.split(' ')),
        )?;
        node.eval(RECORD)?;
        for other in &self.nodes {
            node.eval(&format!(
                "true = net_kernel:connect_node('{}'), global:sync()",
                other.name()
            ))?;
        }
        self.filter(&host, if n == 1 { "accept" } else { "drop" })?;
        self.nodes.push(node);
        self.hosts.push(host);
        Ok(())
    }

    /// `verdict` is for the laptop's packets to port 9100. Its others are dropped.
    fn filter(&self, host: &Host, verdict: &str) -> Result<()> {
        let v4 = format!("ip saddr {}", self.laptop.private());
        let v6 = format!("ip6 saddr {}", self.laptop.fly6());
        host.open_firewall()?;
        for from in [v4, v6] {
            host.firewall(&[
                &format!("{from} tcp dport 9100 {verdict}"),
                &format!("{from} meta l4proto tcp drop"),
            ])?;
        }
        Ok(())
    }

    fn connect(&self, cmd: &[&str]) -> Result<Command> {
        let program = workspace::trunkline();
        let mut command = self.laptop.command(program);
        let via = match self.names {
            Names::Fly => format!("[{}]:9100", self.hosts[0].fly6()),
            _ => format!("{}:9100", self.hosts[0].private()),
        };
        command
            .args(["connect", self.nodes[0].name(), "--via", &via])
            .args(["--cookie-file=cookie", "--timeout=60s", "--"])
            .args(cmd)
            .env("TMPDIR", self.laptop.dir().join("tmp"));
        Ok(command)
    }

    /// The laptop's process whose name begins so.
    fn pid(&self, name: &str) -> Result<i32> {
        let is_it = |pid: &i32| proc_file(*pid, "comm").starts_with(name);
        self.laptop
            .pids()
            .into_iter()
            .find(is_it)
            .context("no such process")
    }

    fn until_no_relay(&self) {
        for node in &self.nodes {
            let is_clean = || node.eval(RELAYS).ok().filter(|left| left == "[]");
            wait::until("no relay and no hidden link", PATIENCE, is_clean);
        }
    }

    fn assert_undisturbed(&self) -> Result<()> {
        for node in &self.nodes {
            let seen = node.eval("{length(nodes()), persistent_term:get(down, none), code:is_loaded(trunkline_connect)}")?;
            assert_eq!(seen, format!("{{{},none,false}}", self.nodes.len() - 1));
            assert_eq!(node.output().lines().count(), 1, "{}", node.output());
        }
        assert!(!self.laptop.dir().join(".erlang.cookie").exists());
        Ok(())
    }

    /// The command's private folder. Mix leaves folders of its own.
    fn folder(&self) -> Option<PathBuf> {
        let mut entries = fs::read_dir(self.laptop.dir().join("tmp"))
            .unwrap()
            .flatten();
        let ours = entries.find(|it| it.file_name().to_string_lossy().starts_with("trunkline-"));
        ours.map(|it| it.path())
    }

    fn until_no_folder(&self) {
        wait::until("the folder is removed", PATIENCE, || {
            self.folder().is_none().then_some(())
        });
    }

    /// The memory of the command and of the entry node, in bytes.
    fn memory(&self) -> Result<[u64; 2]> {
        let status = proc_file(self.pid("trunkline")?, "status");
        let mut words = status.split_whitespace().skip_while(|it| *it != "RssAnon:");
        let kib: u64 = words.nth(1).context("no RssAnon")?.parse()?;
        Ok([
            kib << 10,
            self.nodes[0].eval("erlang:memory(total)")?.parse()?,
        ])
    }

    fn stays_near(&self, before: [u64; 2]) {
        wait::stays("bounded memory", Duration::from_secs(3), || {
            let now = self.memory().unwrap();
            match now
                .iter()
                .zip(before)
                .all(|(now, before)| *now < before + (20 << 20))
            {
                true => Ok(()),
                false => Err(format!("{before:?} became {now:?}")),
            }
        });
    }
}

fn proc_file(pid: i32, name: &str) -> String {
    read_lossy(format!("/proc/{pid}/{name}").as_ref())
}

fn signal(pid: i32, signal: Signal) -> Result<()> {
    Ok(kill_process(Pid::from_raw(pid).unwrap(), signal)?)
}

struct Iex(Pty, Cell<u32>);

impl Iex {
    fn start(command: &Command) -> Result<Self> {
        let pty = Pty::start(command)?;
        pty.resize(60, 240)?;
        pty.shows(")1>")?;
        Ok(Self(pty, Cell::new(0)))
    }

    fn eval(&self, code: &str) -> Result<String> {
        let n = self.1.replace(self.1.get() + 1);
        self.0.press(&format!(
            "IO.puts([\"answer {n}\", \"=\", inspect(({code})), \"=end\"])\r"
        ))?;
        let mark = format!("answer {n}=");
        let value =
            |screen: &str| Some(screen.split_once(&mark)?.1.split_once("=end")?.0.to_owned());
        let screen = self.0.until(&mark, |screen| value(screen).is_some())?;
        Ok(value(&screen).unwrap())
    }

    fn until(&self, code: &str, value: &str) {
        wait::until(code, PATIENCE, || {
            (self.eval(code).unwrap() == value).then_some(())
        });
    }
}

/// Starts `iex`, and calls all four members as a person and as Observer do.
fn call_all(world: &World, command: &Command) -> Result<Iex> {
    let iex = Iex::start(command)?;
    let names = Vec::from_iter(world.nodes.iter().map(Otp::name));
    iex.0.shows(&names.join(", "))?;
    iex.until(ANSWERS, "4");
    let on_path = "Enum.filter(:code.get_path(), &(Path.basename(&1) =~ ~r/^trunkline-/))";
    assert_eq!(iex.eval(on_path)?, "[]");
    assert_eq!(iex.eval("Node.list()")?, "[]");
    for call in [
        "sys_info, []",
        "get_port_list, []",
        "get_table_list, [:ets, []]",
    ] {
        let code = format!(
            "Enum.count(Node.list(:connected), &is_list(:erpc.call(&1, :observer_backend, :{call})))"
        );
        assert_eq!(iex.eval(&code)?, "4");
    }
    for pid in world.laptop.pids() {
        assert!(!proc_file(pid, "cmdline").contains(COOKIE));
    }
    world.assert_undisturbed()?;
    Ok(iex)
}

#[test]
fn iex_reaches_all_members_and_slow_readers_slow_only_their_senders() -> Result<()> {
    let world = World::new(Names::Ipv4, 4)?;
    let mut iex = call_all(&world, &world.connect(&[])?)?;
    iex.0.shows(match Release::default().number() {
        25 => "To begin: :erpc.call(",
        _ => "To begin: :observer.start(:\"app@10.20.0.1\")",
    })?;
    let slow = &world.nodes[2];
    let count = "(fun Count(100) -> ok; Count(N) -> receive <<_:1000000/binary>> -> Count(N + 1) end end)(0)";
    slow.eval(&format!("register(sink, spawn(fun() -> {count} end))"))?;
    let before = world.memory()?;

    slow.signal(Signal::STOP);
    iex.eval("spawn(fn -> for _ <- 1..100, do: send({:sink, :\"app@10.20.0.3\"}, :binary.copy(\"x\", 1_000_000)) end)")?;
    world.stays_near(before);
    let other = iex.eval(":erpc.call(:\"app@10.20.0.2\", :erlang, :abs, [-7])")?;
    slow.signal(Signal::CONT);
    assert_eq!(other, "7");
    wait::until("100 MB arrive", PATIENCE, || {
        slow.eval("undefined = whereis(sink)").ok()
    });

    iex.eval("Process.register(self(), :me)")?;
    let beam = world.pid("beam")?;
    signal(beam, Signal::STOP)?;
    slow.eval("spawn(fun() -> [{me, hd(nodes(hidden))} ! binary:copy(<<N>>, 1000000) || N <- lists:seq(1, 100)] end)")?;
    world.stays_near(before);
    signal(beam, Signal::CONT)?;
    let all = "Enum.all?(1..100, fn n -> receive do: (it when is_binary(it) -> it == :binary.copy(<<n>>, 1_000_000)) end)";
    assert_eq!(iex.eval(all)?, "true");

    iex.0.press("\x03")?;
    iex.0.shows("BREAK")?;
    iex.0.press("a\r")?;
    assert!(iex.0.wait()?.success());
    world.until_no_relay();
    world.until_no_folder();
    world.assert_undisturbed()
}

#[test]
fn fly_names_return_after_a_broken_tunnel_and_a_killed_command_leaves_an_empty_folder() -> Result<()>
{
    let world = World::new(Names::Fly, 4)?;
    // The shell outlives the command, so the terminal doesn't hang up on the local node.
    let connect = world.connect(&["iex", "--erl", "-proto_dist inet6_tcp"])?;
    let mut command = Command::new("sh");
    command
        .args(["-c", "\"$@\"; sleep 600", "sh"])
        .arg(connect.get_program())
        .args(connect.get_args())
        .envs(
            connect
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        )
        .current_dir(world.laptop.dir());
    let iex = call_all(&world, &command)?;
    iex.eval(":net_kernel.monitor_nodes(true, node_type: :all)")?;
    for (verdict, message) in [("reject with tcp reset", "was lost"), ("drop", "is silent")] {
        world.filter(&world.hosts[0], verdict)?;
        iex.0
            .shows(&format!("\ntrunkline: the connection {message}"))?;
        iex.eval("for _ <- 1..4, do: (receive do: ({:nodedown, _, _} -> :ok))")?;
        if verdict == "drop" {
            world.until_no_relay();
        }
        world.filter(&world.hosts[0], "accept")?;
        iex.until(ANSWERS, "4");
    }
    signal(world.pid("trunkline")?, Signal::KILL)?;
    world.until_no_relay();
    let folder = world.folder().context("the folder is gone")?;
    wait::until("the folder is empty", PATIENCE, || {
        fs::read_dir(&folder)
            .unwrap()
            .next()
            .is_none()
            .then_some(())
    });
    world.assert_undisturbed()
}

#[test]
fn scripts_and_mix_reach_short_names_and_flags_of_the_user_are_checked() -> Result<()> {
    let mut world = World::new(Names::Short, 2)?;
    let project =
        "defmodule P do\n use Mix.Project\n def project, do: [app: :p, version: \"0.1.0\"]\nend\n";
    fs::write(world.laptop.dir().join("mix.exs"), project)?;
    let iex = Iex::start(&world.connect(&["iex", "-S", "mix"])?)?;
    let screen = iex.0.shows("To begin: ")?;
    let first = screen.lines().find_map(|it| it.strip_prefix("To begin: "));
    assert_eq!(
        iex.eval(&format!("{}[:total] > 0", first.unwrap().trim()))?,
        "true"
    );
    let child = "System.cmd(\"erl\", ~w[-noinput -eval io:write(node()),halt().])";
    assert_eq!(iex.eval(child)?, "{\"nonode@nohost\", 0}");
    world.add(3)?;
    iex.until(ANSWERS, "3");

    let code = format!("IO.inspect({ANSWERS}); System.halt(7)");
    let mut mix = world.connect(&["mix", "run", "--no-compile", "--no-start", "-e", &code])?;
    let said = Said::of(mix.env("ERL_AFLAGS", "-setcookie wrong -hidden"))?;
    assert!(said.code == 7 && said.out.ends_with("3\n"), "{said:?}");
    assert!(said.err.contains("ignoring --cookie"), "{said:?}");
    for (flags, text) in [
        (["-sname", "me"], "--sname are not supported"),
        (["-dist_listen", "true"], "the local node only dials"),
    ] {
        let cmd = [&["erl", "-noinput"][..], &flags, &["-s", "erlang", "halt"]].concat();
        let said = Said::of(&mut world.connect(&cmd)?)?;
        assert!(said.code == 2 && said.err.contains(text), "{said:?}");
    }
    // The other sessions had names of their own.
    assert_eq!(iex.eval(ANSWERS)?, "3");
    iex.0.signal(Signal::TERM)?;
    world.until_no_relay();
    world.until_no_folder();
    world.assert_undisturbed()
}
