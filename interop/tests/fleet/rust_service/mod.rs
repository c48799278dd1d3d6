//! The example of `docs/guides/rust-services.md` on both platforms, without `RELEASE_NODE`: a
//! rolling deploy of three, and then the loss of the singleton's host.

mod bad_days;
mod far_peers;
mod first_day;
mod joint_return;
mod on_fly;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use trunkline_interop::fleet::{self, COOKIE, Fleet, Members, Naming};
use trunkline_interop::fly::machine::App;
use trunkline_interop::fly::{self, Fly, zone};
use trunkline_interop::process::{Process, read_lossy, run};
use trunkline_interop::wait::{self, Took};
use trunkline_interop::workspace;

#[test]
fn singleton_runs_once_in_a_deploy_and_leaves_a_deleted_fly_machine() {
    deploy_and_delete(on_fly(workspace::example("service")));
}

#[test]
fn singleton_runs_once_in_a_deploy_and_leaves_a_deleted_droplet() {
    deploy_and_delete(on_droplets(workspace::example("service")));
}

#[test]
fn guide_shows_the_examples() {
    let read = |path: &str| std::fs::read_to_string(workspace::root().join(path)).unwrap();
    for name in ["counter", "service"] {
        let example = read(&format!("crates/trunkline/examples/{name}.rs"));
        let (_, code) = example.split_once("\n\n").unwrap();
        let block = format!("```rust,no_run\n{code}```\n");
        assert!(read("docs/guides/rust-services.md").contains(&block));
    }
}

fn on_droplets(program: PathBuf) -> Service<Fleet> {
    let mut fleet = Fleet::new(fleet::Settings::default()).unwrap();
    for n in ALL {
        fleet.create(n, Naming::Trunkline).unwrap();
    }
    Service::new(fleet, program)
}

fn on_fly(program: PathBuf) -> Service<Fly> {
    let mut fly = Fly::new(fly::Settings::default()).unwrap();
    for n in ALL {
        fly.create(n, &App::hello()).unwrap();
    }
    Service::new(fly, program)
}

fn deploy_and_delete(mut service: Service<impl Platform>) {
    for n in ALL {
        service.start(n);
    }
    assert_eq!(service.starts(), [1, 0, 0], "{}", service.logs());
    service.visit_each();
    for n in ALL {
        answer(service.connect(n).unwrap(), "GET /health HTTP/1.0\r\n\r\n").unwrap();
    }
    for n in [service.owner, 2] {
        assert_eq!(service.run_line_of_guide(n), service.count.to_string());
    }

    // The singleton is on another host at the first step, and on the stopping one at the second.
    for n in [2, 1, 3] {
        let mut starts = service.starts();
        service.stop_with_an_open_request(n);
        if n == service.owner {
            service.until_moved("a stop", &mut starts);
        }

        service.platform.update(n);
        service.start(n);
        service.visit_each();
        assert_eq!(service.starts(), starts, "{}", service.logs());
    }
    // The first Droplet starts its singleton while the others are listed, and their ports closed.
    let logs = service.logs().replacen(
        " WARN trunkline::server::claim: a singleton may start twice: web-2",
        "",
        1,
    );
    for unwanted in ["lost its name", " WARN ", " ERROR "] {
        assert!(!logs.contains(unwanted), "{unwanted}:\n{logs}");
    }

    let mut starts = service.starts();
    service.delete(service.owner);
    service.until_moved("a deletion", &mut starts);
    service.until_whole();
    service.visit_each();
    assert_eq!(service.starts(), starts, "{}", service.logs());
}

/// What differs between Fly and DigitalOcean.
trait Platform: std::ops::Deref<Target = Members> {
    const STOP: Signal;

    /// A command with what the platform and the guide put into its environment.
    fn program(&self, n: u8, program: &Path) -> Command;

    /// Tells the platform which hosts run the service now.
    fn runs_on(&mut self, _hosts: &[u8]) {}

    /// Installs the next version.
    fn update(&mut self, _n: u8) {}

    /// Takes a host off the list for good.
    fn delete(&mut self, _n: u8) {}
}

impl Platform for Fly {
    const STOP: Signal = Signal::INT;

    fn program(&self, n: u8, program: &Path) -> Command {
        let mut command = self.command(n, program).unwrap();
        command.env_remove("DNS_CLUSTER_QUERY");
        command
    }

    fn runs_on(&mut self, hosts: &[u8]) {
        let records = self.zone_of(hosts);
        self.server.serve(zone::ORIGIN, records).unwrap();
    }

    fn update(&mut self, n: u8) {
        Self::update(self, n, &App::hello().with_release("01J7Q5W8XC"));
    }
}

impl Platform for Fleet {
    const STOP: Signal = Signal::TERM;

    fn program(&self, n: u8, program: &Path) -> Command {
        // Each command on a host has its own mounts.
        let firmware = "mount -t tmpfs none /sys/class && mkdir -p /sys/class/dmi/id && \
                        echo DigitalOcean >/sys/class/dmi/id/sys_vendor && exec \"$0\" \"$@\"";
        let mut command = self.member(n).release.command("sh").unwrap();
        command.args(["-c", firmware]).arg(program);
        command.env("RELEASE_COOKIE", COOKIE);
        command.env("DIGITALOCEAN_TOKEN", self.api.token());
        command.env("SSL_CERT_FILE", self.lab().dir().join("ca.pem"));
        command
    }

    fn delete(&mut self, n: u8) {
        self.api.destroy(self.droplet(n).id);
    }
}

/// The example on the hosts of a platform.
struct Service<P> {
    running: BTreeMap<u8, Process>,
    /// The name that `trunkline env` gave on each host at its last start.
    names: BTreeMap<u8, String>,
    /// The host of the singleton.
    owner: u8,
    /// The singleton's state.
    count: u64,
    /// The visits since the test began. Each visitor has another name.
    visitors: u64,
    example: PathBuf,
    platform: P,
}

impl<P: Platform> Service<P> {
    const fn new(platform: P, example: PathBuf) -> Self {
        Self {
            running: BTreeMap::new(),
            names: BTreeMap::new(),
            owner: 1,
            count: 0,
            visitors: 0,
            example,
            platform,
        }
    }

    /// Starts the example, and checks that its first answer already has all peers.
    fn start(&mut self, n: u8) {
        let env = run(self.platform.program(n, workspace::trunkline()).arg("env")).unwrap();
        let (_, name) = env.split_once("RELEASE_NODE='").unwrap();
        let (name, _) = name.split_once('\'').unwrap();
        self.names.insert(n, name.to_owned());

        self.platform.runs_on(&[self.hosts(), vec![n]].concat());
        let mut command = self.platform.program(n, &self.example);
        command.env("NO_COLOR", "1");
        let process = self.platform.member(n).host.start(command, LOG).unwrap();
        self.running.insert(n, process);

        let peers = self.until("the port opens", || self.peers(n).ok());
        assert_eq!(peers, self.others(n), "{}", self.logs());
        self.until_whole();
    }

    /// A visit whose body of four bytes the server waits for.
    fn open_request(&self, n: u8) -> TcpStream {
        let mut request = self.connect(n).unwrap();
        let head = "POST /visits HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 4\r\n\r\n";
        request.write_all(head.as_bytes()).unwrap();
        let mut interim = *b"HTTP/1.1 100 Continue\r\n\r\n";
        request.read_exact(&mut interim).unwrap();
        assert!(interim.starts_with(b"HTTP/1.1 100"));
        request
    }

    /// The request reaches the singleton only after the port has closed.
    fn stop_with_an_open_request(&mut self, n: u8) {
        let request = self.open_request(n);
        self.running[&n].signal(P::STOP);
        self.until("the port closes", || self.connect(n).err());
        // A node that stops meanwhile would have said so to its peers.
        wait::stays("the node runs", Duration::from_millis(300), || {
            let is_whole = self.is_whole_without(n);
            is_whole.then_some(()).ok_or_else(|| self.logs())
        });
        self.count += 1;
        let count = answer(request, "last").unwrap();
        assert_eq!(count, self.count.to_string(), "{}", self.logs());
        self.until_stopped(n);
    }

    fn until_stopped(&mut self, n: u8) {
        let status = self.running.remove(&n).unwrap().wait(PATIENCE);
        assert!(status.success(), "{status}:\n{}", self.logs());
        self.platform.runs_on(&self.hosts());
    }

    /// The host sends no more packets, and leaves the list.
    fn delete(&mut self, n: u8) {
        self.platform.member(n).host.pull_the_plug().unwrap();
        self.running.remove(&n);
        self.platform.delete(n);
        self.platform.runs_on(&self.hosts());
    }

    /// Waits until the singleton has started again, and adds that start to `starts`.
    fn until_moved(&mut self, cause: &str, starts: &mut [usize; 3]) {
        let _took = Took::new(format!("the singleton moves after {cause}"));
        let new = self.until("the singleton moves", || {
            let mut counts = self.starts().into_iter().zip(*starts);
            counts.position(|(now, before)| now > before)
        });
        starts[new] += 1;
        (self.owner, self.count) = (ALL[new], 0);
    }

    /// Each node counts a visit at the same singleton, and all nodes get its broadcast.
    fn visit_each(&mut self) {
        for n in self.hosts() {
            self.count += 1;
            self.visitors += 1;
            let name = format!("guest {}", self.visitors);
            let count = self.until("a visit", || self.visit(n, &name).ok());
            assert_eq!(count, self.count.to_string(), "{}", self.logs());

            let line = format!("{name:?} is visitor {count}");
            for hearer in self.hosts() {
                self.until(&line, || self.log(hearer).find(&line));
            }
        }
    }

    fn visit(&self, n: u8, name: &str) -> io::Result<String> {
        visit(self.connect(n)?, name)
    }

    /// Runs the guide's call of the counter on a host, where port 9370 needs no tunnel.
    fn run_line_of_guide(&self, n: u8) -> String {
        let guide = read_lossy(&workspace::root().join("docs/guides/rust-services.md"));
        let line = guide.lines().find(|it| it.starts_with("trunkline rpc "));
        let script = format!("trunkline() {{ \"$BINARY\" \"$@\"; }}; {}", line.unwrap());
        let mut shell = self.platform.program(n, "sh".as_ref());
        shell.args(["-c", &script]).env("NODE", &self.names[&n]);
        let output = run(shell.env("BINARY", workspace::trunkline())).unwrap();
        output.trim_end().to_owned()
    }

    fn until_whole(&self) {
        for n in self.hosts() {
            let is_whole = || self.peers(n).is_ok_and(|peers| peers == self.others(n));
            self.until("a whole mesh", || is_whole().then_some(()));
        }
    }

    /// Whether all nodes but `unasked` list all others.
    fn is_whole_without(&self, unasked: u8) -> bool {
        let mut asked = self.hosts().into_iter().filter(|n| *n != unasked);
        asked.all(|n| self.peers(n).is_ok_and(|peers| peers == self.others(n)))
    }

    fn until<T>(&self, what: &str, look: impl FnMut() -> Option<T>) -> T {
        wait::within(PATIENCE, look)
            .unwrap_or_else(|| panic!("waited in vain for: {what}\n{}", self.logs()))
    }

    /// How often the singleton has started on each host.
    fn starts(&self) -> [usize; 3] {
        ALL.map(|n| self.log(n).matches("a singleton starts").count())
    }

    fn peers(&self, n: u8) -> io::Result<Vec<String>> {
        let json = answer(self.connect(n)?, "GET /peers HTTP/1.0\r\n\r\n")?;
        let mut peers: Vec<String> = serde_json::from_str(&json)?;
        peers.sort();
        Ok(peers)
    }

    /// The sorted names of the running nodes, except that of `n`.
    fn others(&self, n: u8) -> Vec<String> {
        let others = self.running.keys().filter(|other| **other != n);
        let mut names = Vec::from_iter(others.map(|other| self.names[other].clone()));
        names.sort();
        names
    }

    fn hosts(&self) -> Vec<u8> {
        self.running.keys().copied().collect()
    }

    fn connect(&self, n: u8) -> io::Result<TcpStream> {
        let host = &self.platform.member(n).host;
        let stream = host.inside(|| TcpStream::connect("127.0.0.1:8080"));
        let stream = stream.unwrap()?;
        stream.set_read_timeout(Some(PATIENCE))?;
        Ok(stream)
    }

    fn log(&self, n: u8) -> String {
        read_lossy(&self.platform.member(n).host.dir().join(LOG))
    }

    fn logs(&self) -> String {
        let mut text = String::new();
        for n in ALL {
            writeln!(text, "--- host {n}\n{}", self.log(n)).unwrap();
        }
        text
    }
}

fn visit(stream: TcpStream, name: &str) -> io::Result<String> {
    let length = name.len();
    let request = format!("POST /visits HTTP/1.0\r\nContent-Length: {length}\r\n\r\n{name}");
    answer(stream, &request)
}

/// Sends a request, or its rest, and returns the body of a 200.
fn answer(mut stream: TcpStream, request: &str) -> io::Result<String> {
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    match response.split_once("\r\n\r\n") {
        Some((head, body)) if head.contains(" 200 OK") => Ok(body.to_owned()),
        _ => Err(io::Error::other(response)),
    }
}

const ALL: [u8; 3] = [1, 2, 3];

/// All runs on a host append to this file.
const LOG: &str = "service.log";

/// Less than the 45 s after which a tick may end a link.
const PATIENCE: Duration = Duration::from_secs(40);
