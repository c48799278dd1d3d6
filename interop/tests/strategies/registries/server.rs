//! A real server on a free port of loopback, with a folder of its own.

use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use tempfile::TempDir;
use trunkline_interop::otp::free_port;
use trunkline_interop::process::Process;
use trunkline_interop::wait;

use crate::registries::PATIENCE;

/// How a server is started in its folder.
type Start = Box<dyn Fn(&Path) -> Command>;

pub(crate) struct Server {
    /// After a restart it may answer before it has read all its entries.
    pub(crate) answers_during_replay: bool,
    dir: TempDir,
    port: u16,
    command: Start,
    process: Option<Process>,
}

impl Server {
    /// Starts a server that will listen at `port`.
    pub(crate) fn new(port: u16, command: impl Fn(&Path) -> Command + 'static) -> Self {
        let mut server = Self {
            answers_during_replay: false,
            dir: trunkline_interop::folder::new("server-").expect("a folder"),
            port,
            command: Box::new(command),
            process: None,
        };
        server.start();
        server
    }

    pub(crate) fn start(&mut self) {
        let log = self.dir.path().join("log");
        let process = Process::start((self.command)(self.dir.path()), log);
        let process = process.expect("the server starts");
        let listens = wait::within(PATIENCE, || {
            TcpStream::connect(("127.0.0.1", self.port)).ok()
        });
        assert!(listens.is_some(), "{}", process.output());
        self.process = Some(process);
    }

    /// Stops it gracefully, so that it keeps its data.
    pub(crate) fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.signal(Signal::INT);
            process.wait(PATIENCE);
        }
    }
}

/// Ports on which nothing listens. The kernel gives none of them to another socket while a server
/// starts or restarts.
pub(crate) fn free_ports<const N: usize>() -> [u16; N] {
    [(); N].map(|()| free_port().expect("a free port"))
}
