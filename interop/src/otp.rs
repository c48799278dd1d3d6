//! Real OTP nodes and port mappers. They run on a lab host, or on this host's loopback with a
//! separate EPMD port for each test.

mod calls;
mod libei;
mod release;

use std::fs::Permissions;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::net::TcpSocket;

use crate::netns::{Host, is_zombie};
use crate::process::{Process, run};
use crate::turn::Turn;
use crate::{folder, wait};

pub use self::calls::Evaluator;
pub use self::libei::compile_with_libei;
pub use self::release::Release;

/// How long an Erlang VM may take to start while others compile.
const START: Duration = Duration::from_secs(180);

/// Where `epmd` listens on a host of a lab.
const EPMD_PORT: u16 = 4369;

/// How long an expression may take.
const EVAL: Duration = Duration::from_secs(120);

/// Evaluates one expression per connection, outside the distribution, so that a test's questions
/// don't disturb what it measures.
///
/// Another test may connect by accident, to check that a port it has just released is closed. That
/// must not cause an error report.
const CONTROL: &str = r#"spawn(fun() ->
    {ok, L} = gen_tcp:listen(0, [{ip, {127,0,0,1}}, binary, {packet, line}, {active, false}, {recbuf, 65536}]),
    {ok, P} = inet:port(L),
    io:format("control ~b ~s~n", [P, erlang:system_info(otp_release)]),
    Serve = fun(S) ->
        Answer = try
            {ok, Line} = gen_tcp:recv(S, 0),
            {ok, T, _} = erl_scan:string(unicode:characters_to_list(Line)),
            {ok, E} = erl_parse:parse_exprs(T),
            {value, V, _} = erl_eval:exprs(E, []),
            io_lib:format("ok ~0tp~n", [V])
        catch C:X -> io_lib:format("error ~0tp~n", [{C, X}]) end,
        gen_tcp:send(S, unicode:characters_to_binary(Answer)), gen_tcp:close(S) end,
    (fun Accept() ->
        {ok, S} = gen_tcp:accept(L),
        Pid = spawn(fun() -> receive go -> Serve(S) end end),
        gen_tcp:controlling_process(S, Pid), Pid ! go, Accept() end)() end)."#;

/// Writes each `nodeup` and `nodedown` with its time to the file that [`Process::start`] names. The
/// first line loads the modules, so that no later one adds atoms.
const LINKS: &str = r#"os:getenv("INTEROP_LINKS") =:= false orelse begin
    Write = fun(Event) ->
        Time = calendar:system_time_to_rfc3339(os:system_time(microsecond), [{unit, microsecond}, {offset, "Z"}]),
        file:write_file(os:getenv("INTEROP_LINKS"), io_lib:format("~s ~w~n", [Time, Event]), [append, raw]) end,
    Write({start, node()}),
    spawn(fun() ->
        net_kernel:monitor_nodes(true, [nodedown_reason]),
        (fun Record() -> receive Event -> Write(Event), Record() end end)() end) end."#;

/// OTP's port mapper.
#[derive(Debug)]
pub struct Epmd {
    /// Where it listens.
    pub port: u16,
    process: Option<Process>,
    dir: TempDir,
}

impl Epmd {
    /// Starts one on a free port of all addresses.
    ///
    /// # Errors When there is no `epmd`. The message says what to install.
    pub fn start() -> Result<Self> {
        let mut epmd = Self {
            port: free_port()?,
            process: None,
            dir: folder::new("epmd-")?,
        };
        epmd.restart()?;
        Ok(epmd)
    }

    /// Stops it, which drops every registration.
    pub fn stop(&mut self) {
        self.process = None;
    }

    /// Starts it again on the same port.
    ///
    /// # Errors
    /// When there is no `epmd`.
    pub fn restart(&mut self) -> Result<()> {
        self.stop();
        let mut command = Command::new("epmd");
        command.args(["-port", &self.port.to_string()]);
        let log = self.dir.path().join("epmd.log");
        self.process = Some(start(command, "epmd", &log)?);
        let addr = SocketAddr::from((Ipv4Addr::LOCALHOST, self.port));
        wait::until("epmd listens", START, || TcpStream::connect(addr).ok());
        Ok(())
    }
}

/// A real node.
#[derive(Debug)]
pub struct Otp {
    name: String,
    release: Release,
    control: SocketAddr,
    host: Option<Host>,
    process: Process,
    dir: TempDir,
}

impl Otp {
    /// Starts `erl -name NAME -setcookie COOKIE ARGS…` (`-sname` for a host without a dot or
    /// colon), registered with `epmd`.
    ///
    /// # Errors When there is no `erl`, or the node does not come up. The message includes its output.
    pub fn start(epmd: &Epmd, name: &str, cookie: &str, args: &[&str]) -> Result<Self> {
        Self::of_release(Release::default(), epmd, name, cookie, args)
    }

    /// Like [`Otp::start`], with a given release of OTP.
    ///
    /// # Errors
    /// As [`Otp::start`].
    pub fn of_release(
        release: Release,
        epmd: &Epmd,
        name: &str,
        cookie: &str,
        args: &[&str],
    ) -> Result<Self> {
        let mut command = release.command("erl");
        command.args(args).args(["-eval", LINKS, "-eval", CONTROL]);
        Self::on_loopback(release, command, epmd, name, cookie, folder::new("node-")?)
    }

    fn on_loopback(
        release: Release,
        mut command: Command,
        epmd: &Epmd,
        name: &str,
        cookie: &str,
        dir: TempDir,
    ) -> Result<Self> {
        command
            .args([form(name), name, "-setcookie", cookie, "-noinput"])
            .args(["-start_epmd", "false"])
            .env("ERL_EPMD_PORT", epmd.port.to_string())
            .env("ERL_CRASH_DUMP_BYTES", "0")
            .env("LC_ALL", "C.UTF-8")
            .env("HOME", "/")
            .current_dir("/");
        let _turn = Turn::of_erl()?;
        let mut process = start(command, "erl", &dir.path().join("erl.log"))?;
        Ok(Self {
            name: name.to_owned(),
            release,
            control: control(release, name, &mut process)?,
            host: None,
            process,
            dir,
        })
    }

    /// Starts `erl -name NAME ARGS…` on a host of a lab, where an `epmd` on the usual port is
    /// started with the first node, unless `args` has `-start_epmd false`. The cookie is in the
    /// file of its home, where OTP looks for it. The arguments from a `--` on may block the boot:
    /// they run when the node answers [`Otp::eval`].
    ///
    /// # Errors
    /// As [`Otp::start`].
    pub fn on(host: &Host, name: &str, cookie: &str, args: &[&str]) -> Result<Self> {
        Self::of_release_on(Release::default(), host, name, cookie, args)
    }

    /// As [`Otp::on`], with a given release of OTP.
    ///
    /// # Errors
    /// As [`Otp::start`].
    pub fn of_release_on(
        release: Release,
        host: &Host,
        name: &str,
        cookie: &str,
        args: &[&str],
    ) -> Result<Self> {
        Self::on_host(host, release, name, cookie, args, true)
    }

    /// As [`Otp::on`], but it doesn't wait for a [`Turn`]: for a node that must start at a given
    /// time.
    ///
    /// # Errors
    /// As [`Otp::start`].
    pub fn at_once_on(
        release: Release,
        host: &Host,
        name: &str,
        cookie: &str,
        args: &[&str],
    ) -> Result<Self> {
        Self::on_host(host, release, name, cookie, args, false)
    }

    fn on_host(
        host: &Host,
        release: Release,
        name: &str,
        cookie: &str,
        args: &[&str],
        in_turn: bool,
    ) -> Result<Self> {
        let mut dir = TempDir::with_prefix_in("node-", host.dir())?;
        // It goes with the host's folder.
        dir.disable_cleanup(true);
        let file = dir.path().join(".erlang.cookie");
        std::fs::write(&file, cookie)?;
        // OTP refuses a cookie file that others can read.
        std::fs::set_permissions(&file, Permissions::from_mode(0o400))?;
        let (args, last) = args.split_at(args.iter().take_while(|it| **it != "--").count());
        let mut command = release.command_on(host, "erl");
        command
            .args([form(name), name, "-noinput", "-start_epmd", "false"])
            .args(args)
            .args(["-eval", LINKS, "-eval", CONTROL])
            .args(last)
            .env("ERL_CRASH_DUMP_BYTES", "0")
            .env("HOME", dir.path());
        if !args.windows(2).any(|it| it == ["-start_epmd", "false"]) {
            epmd_on(host)?;
        }
        let _turn = in_turn.then(Turn::of_erl).transpose()?;
        let mut process = start(command, "erl", &dir.path().join("erl.log"))?;
        Ok(Self {
            name: name.to_owned(),
            release,
            control: control(release, name, &mut process)?,
            host: Some(host.clone()),
            process,
            dir,
        })
    }

    /// Adds the Elixir of its release to the code path, with IEx and Logger, and starts it.
    ///
    /// # Errors
    /// When Elixir is not installed.
    pub fn with_elixir(self) -> Result<Self> {
        let folder = self.release.elixir_libraries()?;
        self.eval(&format!(
            r#"code:add_pathsa(filelib:wildcard({folder:?} "/{{elixir,iex,logger}}/ebin")),
               {{ok, _}} = application:ensure_all_started(elixir)"#
        ))?;
        Ok(self)
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The value of an Erlang expression there, printed.
    ///
    /// # Errors When the expression raises, or the node does not answer.
    pub fn eval(&self, expression: &str) -> Result<String> {
        let value = self.ask(expression);
        wait::saw(format_args!("{expression} on {}: {value:?}", self.name));
        value
    }

    fn ask(&self, expression: &str) -> Result<String> {
        let mut stream = match &self.host {
            Some(host) => host.inside(|| TcpStream::connect(self.control))??,
            None => TcpStream::connect(self.control)?,
        };
        stream.set_read_timeout(Some(EVAL))?;
        let line = expression.trim().trim_end_matches('.').replace('\n', " ");
        stream.write_all(format!("{line}.\n").as_bytes())?;
        let mut answer = String::new();
        BufReader::new(stream)
            .read_line(&mut answer)
            .with_context(|| format!("{line} on {}", self.name))?;
        match answer.trim_end().split_once(' ') {
            Some(("ok", value)) => Ok(value.to_owned()),
            _ => bail!("{line} on {}: {answer}", self.name),
        }
    }

    /// Everything that it has printed, error reports included.
    pub fn output(&self) -> String {
        self.process.output()
    }

    /// Whether its process has ended.
    pub(crate) fn has_ended(&self) -> bool {
        is_zombie(self.process.id().cast_signed())
    }

    /// Sends it a signal: STOP and CONT to make it silent, KILL to end it at once.
    pub fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }
}

/// Starts the port mapper of a host, unless it runs.
///
/// # Errors
/// When there is no `epmd`.
pub fn epmd_on(host: &Host) -> Result<()> {
    let listens = || {
        let connect = || TcpStream::connect((Ipv4Addr::LOCALHOST, EPMD_PORT));
        host.inside(connect).ok()?.ok()
    };
    if listens().is_none() {
        run(host.command("epmd").arg("-daemon"))?;
        wait::until("epmd listens", START, listens);
    }
    Ok(())
}

/// A free port below the kernel's ephemeral range, so that no other socket gets it by chance before
/// the test uses it.
///
/// # Errors
/// When there is none.
pub fn free_port() -> Result<u16> {
    const EACH: u32 = 100;
    const BLOCKS: u32 = 89;
    static NEXT: AtomicU32 = AtomicU32::new(0);
    static BLOCK: OnceLock<Option<(u32, UdpSocket)>> = OnceLock::new();
    // Test programs run side by side. Each claims a block of TCP ports by holding the UDP port with
    // the block's first number.
    let block = BLOCK.get_or_init(|| {
        (0..BLOCKS).find_map(|n| {
            let first = 12_000 + (std::process::id() + n) % BLOCKS * EACH;
            let claim = UdpSocket::bind((Ipv4Addr::LOCALHOST, u16::try_from(first).ok()?));
            Some((first, claim.ok()?))
        })
    });
    let (first, _) = block.as_ref().context("all blocks of ports are taken")?;
    for _ in 0..EACH {
        let port = first + NEXT.fetch_add(1, Ordering::Relaxed) % EACH;
        let port = u16::try_from(port)?;
        // The probe must not listen: a child that another thread starts keeps a copy of it until
        // its `exec`.
        let probe = TcpSocket::new_v4()?;
        probe.set_reuseaddr(true)?;
        if probe.bind((Ipv4Addr::UNSPECIFIED, port).into()).is_ok() {
            return Ok(port);
        }
    }
    bail!("all ports from {first} on are taken")
}

fn start(command: Command, program: &str, log: &Path) -> Result<Process> {
    Process::start(command, log).with_context(|| {
        // Fails in the same way, with a message that says what to install.
        run(&mut Command::new(program))
            .err()
            .map_or_else(String::new, |why| format!("{why:#}"))
    })
}

/// A short name has a host without a dot or colon.
fn form(name: &str) -> &'static str {
    match name.split_once('@') {
        Some((_, host)) if host.contains(['.', ':']) => "-name",
        _ => "-sname",
    }
}

/// The control port of a node that has just been started, if it runs `release`.
fn control(release: Release, name: &str, process: &mut Process) -> Result<SocketAddr> {
    let said = wait::within(START, || match port_and_release(&process.output()) {
        Some(said) => Some(Some(said)),
        None => process.ended().map(|_| None),
    });
    let Some(Some((port, reported))) = said else {
        bail!("{name} does not come up: {}", process.output());
    };
    release.check(&reported)?;
    Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
}

fn port_and_release(output: &str) -> Option<(u16, String)> {
    let line = output.lines().find_map(|l| l.strip_prefix("control "))?;
    let (port, release) = line.split_once(' ')?;
    Some((port.parse().ok()?, release.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stray_connection_to_control_port_logs_no_error() {
        let epmd = Epmd::start().expect("an epmd");
        let node = Otp::start(&epmd, "quiet@127.0.0.1", "monster", &[]).expect("a node");
        let processes = || node.eval("length(processes())").ok();
        let before = processes();
        for said in [
            &b""[..],
            b"GET / HTTP/1.1\r\n",
            &[0, 5, b'n'],
            &[255, b'\n'],
        ] {
            let mut stranger = TcpStream::connect(node.control).expect("it listens");
            stranger.write_all(said).expect("it reads");
        }
        wait::until("all were served", START, || {
            (processes() == before).then_some(())
        });
        let written = node.eval("logger_std_h:filesync(default)");
        assert_eq!(written.expect("an answer"), "ok");
        assert!(!node.output().contains("REPORT"), "{}", node.output());
    }
}
