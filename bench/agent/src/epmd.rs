//! `trunkline epmd serve` beside OTP's epmd: lookups a second and resident memory.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Resource, getrlimit, setrlimit};
use serde::Serialize;
use trunkline_interop::memory::Memory;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::Process;
use trunkline_interop::{wait, workspace};
use trunkline_proto::epmd::{NodeType, Registration, Request};

/// OTP's epmd uses select(2), which limits it to about 1,000 names.
const CASES: [(Program, usize); 5] = [
    (Program::Trunkline, 1),
    (Program::Otp, 1),
    (Program::Trunkline, 500),
    (Program::Otp, 500),
    (Program::Trunkline, 10_000),
];
/// Many short rounds, so that a change in the load of the machine affects all cases alike.
const ROUNDS: usize = 401;
const LOOKUPS: usize = 250;

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Program {
    Trunkline,
    Otp,
}

#[derive(Debug, Serialize)]
pub(crate) struct Case {
    program: Program,
    names: usize,
    /// Of each round. One client asks for one name after the other, each on a new connection.
    lookups_per_second: Vec<f64>,
    resident_kib: u64,
}

pub(crate) fn measure() -> Result<Vec<Case>> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit)?;
    // It may have to be built, which needs the machine's own network.
    workspace::trunkline();
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let mappers = CASES
        .into_iter()
        .zip(4370..)
        .map(|((program, names), port)| Mapper::start(&host, program, names, port));
    let mut mappers = mappers.collect::<Result<Vec<_>>>()?;
    for round in 0..ROUNDS {
        // The order changes, so that each case follows each other one. The number of cases is
        // prime.
        let step = 1 + round % (CASES.len() - 1);
        let mut order = (0..CASES.len()).map(|n| (round + n * step) % CASES.len());
        host.inside(|| order.try_for_each(|case| mappers[case].round()))??;
    }
    mappers.into_iter().map(Mapper::finish).collect()
}

struct Mapper {
    program: Program,
    process: Process,
    addr: SocketAddr,
    held: Vec<TcpStream>,
    rates: Vec<f64>,
}

impl Mapper {
    fn start(host: &Host, program: Program, names: usize, port: u16) -> Result<Self> {
        let mut command = host.command("epmd");
        if program == Program::Trunkline {
            command = host.command(workspace::trunkline());
            command.args(["epmd", "serve"]);
        }
        command.env("ERL_EPMD_PORT", port.to_string());
        let process = host.start(command, &format!("{port}.log"))?;
        let addr = (Ipv4Addr::LOCALHOST, port).into();
        let held = host
            .inside(|| {
                wait::until("epmd listens", Duration::from_secs(60), || {
                    TcpStream::connect(addr).ok()
                });
                (0..names).map(|n| register(addr, n)).collect::<Result<_>>()
            })?
            .context("cannot register the names; ulimit -Hn must be at least 12000")?;
        Ok(Self {
            program,
            process,
            addr,
            held,
            rates: Vec::new(),
        })
    }

    fn round(&mut self) -> Result<()> {
        let first = self.rates.len() * LOOKUPS;
        // A prime step spreads the lookups over the table.
        let requests = (first..first + LOOKUPS).map(|n| {
            Request::PortPlease2 {
                alive: name(n * 7919 % self.held.len()),
            }
            .encode()
        });
        let requests = requests.collect::<Result<Vec<_>, _>>()?;
        let begun = Instant::now();
        for request in &requests {
            let mut stream = TcpStream::connect(self.addr)?;
            stream.write_all(request)?;
            let mut answer = Vec::with_capacity(64);
            stream.read_to_end(&mut answer)?;
            ensure!(answer.starts_with(b"w\0"), "a lookup failed: {answer:?}");
        }
        self.rates
            .push(LOOKUPS as f64 / begun.elapsed().as_secs_f64());
        Ok(())
    }

    fn finish(self) -> Result<Case> {
        Ok(Case {
            program: self.program,
            names: self.held.len(),
            lookups_per_second: self.rates,
            resident_kib: Memory::of(self.process.id())?.resident_kib,
        })
    }
}

fn name(n: usize) -> String {
    format!("node_{n}")
}

fn register(addr: SocketAddr, n: usize) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(addr)?;
    let node = Registration::new(name(n), 9100, NodeType::VISIBLE);
    stream.write_all(&Request::Alive2(node).encode()?)?;
    let mut answer = [0; 6];
    stream.read_exact(&mut answer)?;
    ensure!(answer.starts_with(b"v\0"), "refused: {answer:?}");
    Ok(stream)
}
