//! `trunkline epmd` and `exec --epmd`, on hosts of a lab.

mod clients;
mod commands;

use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, TcpStream};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use trunkline_interop::netns::Host;
use trunkline_interop::process::{Process, run};
use trunkline_interop::{wait, workspace};
use trunkline_proto::epmd::{NodeType, Registration, Request};

const PATIENCE: Duration = Duration::from_secs(120);
const LOOPBACK: Ipv4Addr = Ipv4Addr::LOCALHOST;

/// A shell script with `trunkline` in its `PATH`.
fn shell(host: &Host, script: &str) -> Command {
    let mut command = host.command("sh");
    command
        .args(["-ec", &format!("PATH=${{0%/*}}:$PATH\n{script}")])
        .arg(workspace::trunkline());
    command
}

fn sh(host: &Host, script: &str) -> Result<String> {
    Ok(run(&mut shell(host, script))?.trim().to_owned())
}

/// Starts a command that runs a port mapper, with metrics, and waits for its answer.
fn start(host: &Host, line: &str) -> Result<Process> {
    let mut command = shell(host, &format!("exec {line}"));
    command.env("TRUNKLINE_EPMD_METRICS", "127.0.0.1:9369");
    let process = host.start(command, "epmd.log")?;
    let ready = || {
        sh(host, "epmd -names")
            .ok()
            .filter(|_| process.output().contains("epmd listens"))
    };
    wait::within(PATIENCE, ready).with_context(|| process.output())?;
    Ok(process)
}

fn send(from: &Host, ip: impl Into<IpAddr>, port: u16, bytes: &[u8]) -> Result<TcpStream> {
    let addr = (ip.into(), port);
    let mut stream = from.inside(|| TcpStream::connect(addr))??;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(bytes)?;
    Ok(stream)
}

/// Everything until the server closes the connection.
fn answer(mut stream: TcpStream) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match stream.read_to_end(&mut bytes) {
        Err(error) if error.kind() != ErrorKind::ConnectionReset => Err(error.into()),
        _ => Ok(bytes),
    }
}

fn alive(name: &str) -> Request {
    Request::Alive2(Registration::new(name, 9100, NodeType::VISIBLE))
}

fn register(host: &Host, ip: Ipv4Addr, name: &str) -> Result<TcpStream> {
    let mut stream = send(host, ip, 4369, &alive(name).encode()?)?;
    let mut answer = [0; 6];
    stream.read_exact(&mut answer)?;
    ensure!(answer.starts_with(b"v\0"), "{answer:?}");
    Ok(stream)
}

fn assert_metric(host: &Host, end: &str) -> Result<()> {
    let request = send(
        host,
        LOOPBACK,
        9369,
        b"GET /metrics HTTP/1.1\r\nHost: epmd\r\n\r\n",
    )?;
    let text = String::from_utf8(answer(request)?)?;
    ensure!(
        text.lines().any(|line| line.ends_with(end)),
        "no {end} in {text}"
    );
    Ok(())
}
