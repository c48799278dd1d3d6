//! A DNS name has 300 addresses, of which 295 are dead. The five live nodes connect without delay,
//! and the dead addresses are retried every few seconds.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::net::{Ipv6Addr, TcpListener};
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::process::Signal;
use trunkline_interop::agent::Place;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::memory::Memory;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::process::Process;
use trunkline_interop::wait;

const COOKIE: &str = "crowd-0123456789-abcdefghij";
const NAME: &str = "crowd.internal";

/// The member with the agent; the others only run their node.
const ME: u8 = 1;
const LIVE: std::ops::RangeInclusive<u8> = 2..=6;

/// The last groups of the dead addresses. As strings they sort before the live ones.
const DEAD: std::ops::Range<u16> = 0x1000..0x1000 + 295;

/// The delay that 295 dead hosts may cause. OTP's `net_kernel` would take seven seconds for each,
/// one after the other.
const COST: Duration = Duration::from_millis(250);

/// The test takes the best of this many rounds, because other load on the machine only adds time.
const ROUNDS: usize = 3;

const PATIENCE: Duration = Duration::from_secs(60);

/// How long the dead addresses are watched, from the agent's start.
const WATCHED: Duration = Duration::from_secs(60);

/// The most attempts at one address in that time. The delays are 1, 2, 4 and then 5 s, and jitter
/// shortens them by at most half. So the 26th attempt is due after 58.5 s at the earliest, and the
/// 27th after 61 s.
const ATTEMPTS: u64 = 26;

/// The most packets to an address that never answers. Each attempt lasts 5 s, so the tenth is due
/// after 63.5 s. During an attempt the kernel repeats the SYN every second (before Linux 6.5 at 0,
/// 1 and 3 s). The sixth SYN is due just as the attempt ends, and a busy machine still sends it.
const SILENT_PACKETS: u64 = 9 * 6;

/// Turns OTP's own mesh off, so that the agent has to make every link.
const ARGS: [&str; 7] = [
    "-proto_dist",
    "inet6_tcp",
    "-kernel",
    "connect_all",
    "false",
    "prevent_overlapping_partitions",
    "false",
];

/// Writes down when each node comes up.
const RECORDER: &str = "register(ups, spawn(fun() -> net_kernel:monitor_nodes(true), \
    (fun F(L) -> receive {nodeup, N} -> F([{N, erlang:system_time(millisecond)} | L]); {get, P} -> P ! {ups, L}, F(L); \
    clear -> F([]); _ -> F(L) end end)([]) end)), ok";

#[test]
fn dead_addresses_delay_no_link() {
    in_a_crowd(|time_with, _| {
        let (mut without, mut with) = (Duration::MAX, Duration::MAX);
        for _ in 0..ROUNDS {
            without = without.min(time_with(0, None));
            with = with.min(time_with(DEAD.len(), None));
        }
        println!("five live nodes after {without:?}, among 295 dead ones after {with:?}");
        assert!(
            with < without + COST,
            "{without:?} without the dead, {with:?} with them"
        );
    });
}

#[test]
fn dead_addresses_are_retried_with_backoff() {
    in_a_crowd(|time_with, graveyard| {
        time_with(DEAD.len(), Some(graveyard));
    });
}

/// Lists this many dead addresses, and then does what [`run`] does.
type Round<'a> = &'a mut dyn FnMut(usize, Option<&Host>) -> Duration;

/// `test` also gets the host of the dead addresses.
fn in_a_crowd(test: impl FnOnce(Round<'_>, &Host)) {
    let lab = Lab::new().unwrap();
    let mut dns = NameServer::start(&lab.host(53).unwrap(), 1).unwrap();
    dns.host().firewall(&["tcp dport 53 counter"]).unwrap();
    let graveyard = lab.host(90).unwrap();
    let _silent = bury(&graveyard);
    let hosts: Vec<Host> = (ME..=*LIVE.end()).map(|n| lab.host(n).unwrap()).collect();
    let nodes: Vec<Otp> = hosts.iter().map(node).collect();
    let me = &nodes[0];
    assert_eq!(me.eval(RECORDER).unwrap(), "ok");
    configure(&hosts[0], dns.host());

    let mut round = |dead: usize, watched: Option<&Host>| {
        dns.serve("internal", records(&hosts, dead)).unwrap();
        run(&hosts[0], me, watched)
    };
    test(&mut round, &graveyard);

    let over_tcp = dns.host().run("nft", &["list", "table", "inet", "lab"]);
    let over_tcp = over_tcp.unwrap();
    assert!(
        !over_tcp.contains("packets 0 "),
        "not cut short: {over_tcp}"
    );
    assert!(!me.output().contains("REPORT"), "{}", me.output());
}

fn node(host: &Host) -> Otp {
    let name = format!("app@{}", host.fly6());
    Otp::on(host, &name, COOKIE, &ARGS).unwrap()
}

fn configure(host: &Host, dns: &Host) {
    let text = format!(
        "[topologies.crowd]\nstrategy = 'dns'\nquery = '{NAME}'\nresource_types = ['aaaa']\nnameservers = ['{}']\n",
        dns.private()
    );
    fs::write(host.dir().join("trunkline.toml"), text).unwrap();
}

/// Starts a new agent beside a node without links, and measures the time until the last live link.
/// If the host of the dead addresses is given, also checks the traffic to them against the limits.
fn run(host: &Host, me: &Otp, graveyard: Option<&Host>) -> Duration {
    me.eval("[erlang:disconnect_node(N) || N <- nodes(connected)]")
        .unwrap();
    wait::until("no links", PATIENCE, || {
        (me.eval("nodes(connected)").unwrap() == "[]").then_some(())
    });
    me.eval("ups ! clear").unwrap();
    if let Some(graveyard) = graveyard {
        count(graveyard);
    }
    let begun = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let command = Place::new(host, me.name(), COOKIE).command(&["run"]);
    let mut agent = host.start(command, "agent.log").unwrap();
    let Some(last) = wait::within(PATIENCE, || last_edge(me)) else {
        let links = me.eval("nodes()");
        panic!("not all live edges: {links:?}\n{}", agent.output());
    };
    let took = last.saturating_sub(begun);
    println!("all live edges after {took:?}");
    if let Some(graveyard) = graveyard {
        watch(graveyard, &agent, begun + WATCHED);
    }
    agent.signal(Signal::TERM);
    agent.wait(PATIENCE);
    took
}

/// When the last live node connected, or `None` while one is missing.
fn last_edge(me: &Otp) -> Option<Duration> {
    let list = "ups ! {get, self()}, receive {ups, L} -> {length(L), lists:max([0 | [T || {_, T} <- L]])} end";
    let said = me.eval(list).ok()?;
    let (number, at) = said.trim_matches(['{', '}']).split_once(',')?;
    let all = number == LIVE.count().to_string();
    all.then(|| Duration::from_millis(at.parse().unwrap()))
}

/// Checks until `end`, a time since the epoch, that every dead address is retried, and no more
/// often than its backoff allows.
fn watch(graveyard: &Host, agent: &Process, end: Duration) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    thread::sleep(end.saturating_sub(now));
    let counts = packets(graveyard);
    let all: u64 = counts.values().sum();
    let (cpu, memory) = (cpu_time(agent.id()), Memory::of(agent.id()).unwrap());
    println!(
        "{all} packets to {} dead addresses in {WATCHED:?}, processor {cpu:?}, memory {memory}",
        counts.len()
    );
    for n in DEAD {
        let address = dead(n);
        let count = counts.get(&address).copied().unwrap_or_default();
        let most = match Kind::of(n) {
            Kind::Dropped => SILENT_PACKETS,
            Kind::Refused | Kind::Mute => ATTEMPTS,
        };
        assert!(
            (2..=most).contains(&count),
            "{count} packets to {address}, at most {most}"
        );
    }
}

/// How a dead address behaves.
enum Kind {
    /// Nothing comes back.
    Dropped,
    /// A reset comes back.
    Refused,
    /// It accepts the connection and sends nothing.
    Mute,
}

impl Kind {
    /// Each kind gets a contiguous third of the addresses, because firewall rules take ranges.
    fn of(n: u16) -> Self {
        match (n - DEAD.start) / 100 {
            0 => Self::Dropped,
            1 => Self::Refused,
            _ => Self::Mute,
        }
    }
}

/// One of [`DEAD`].
fn dead(n: u16) -> Ipv6Addr {
    Ipv6Addr::new(0xfdaa, 0, 0x1da8, 0xa7b, 0xac2, 0, 0, n)
}

/// Puts all dead addresses on one host.
fn bury(host: &Host) -> thread::JoinHandle<()> {
    let mut lines = String::new();
    for n in DEAD {
        writeln!(lines, "addr add {}/64 dev eth0 nodad", dead(n)).unwrap();
    }
    let file = host.dir().join("addresses");
    fs::write(&file, lines).unwrap();
    host.run("ip", &["-batch", file.to_str().unwrap()]).unwrap();
    let range = |from: u16, to: u16| format!("ip6 daddr {}-{}", dead(from), dead(to));
    let dropped = range(DEAD.start, DEAD.start + 99);
    let refused = range(DEAD.start + 100, DEAD.start + 199);
    host.firewall(&[
        &format!("{dropped} tcp dport 4369 drop"),
        &format!("{refused} tcp dport 4369 reject with tcp reset"),
    ])
    .unwrap();
    let listener: TcpListener = host.listen((Ipv6Addr::UNSPECIFIED, 4369)).unwrap();
    thread::spawn(move || {
        // Kept, and never read.
        let _streams: Vec<_> = listener.incoming().collect();
    })
}

/// Counts the first packets of connections to each address, from now on.
fn count(host: &Host) {
    let script = "add table inet watch\n\
        add set inet watch asked { type ipv6_addr; flags dynamic; size 1024; counter; }\n\
        add chain inet watch input { type filter hook input priority -10; }\n\
        add rule inet watch input tcp dport 4369 tcp flags & (syn | ack) == syn add @asked { ip6 daddr counter }\n";
    let file = host.dir().join("watch.nft");
    fs::write(&file, script).unwrap();
    host.run("nft", &["-f", file.to_str().unwrap()]).unwrap();
}

/// The packet counts. nft prints `fdaa::1 counter packets 3 bytes 240, …`.
fn packets(host: &Host) -> BTreeMap<Ipv6Addr, u64> {
    let text = host.run("nft", &["list", "set", "inet", "watch", "asked"]);
    let text = text.unwrap();
    let elements = text.split("elements = {").nth(1).unwrap_or_default();
    let words = |element: &str| {
        let words: Vec<_> = element.split_whitespace().map(str::to_owned).collect();
        Some((words.first()?.parse().ok()?, words.get(3)?.parse().ok()?))
    };
    elements.split(',').filter_map(words).collect()
}

/// The records of the name: our own address, the five live ones, and this many dead ones.
fn records(hosts: &[Host], dead_ones: usize) -> Vec<Record> {
    let live = hosts.iter().map(Host::fly6);
    let all = live.chain(DEAD.take(dead_ones).map(dead));
    all.map(|address| Record::address(NAME, address)).collect()
}

/// Processor time so far.
fn cpu_time(pid: u32) -> Duration {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    let (_, fields) = stat.rsplit_once(')').unwrap();
    let ticks = fields.split_whitespace().skip(11).take(2);
    let ticks: u64 = ticks.map(|field| field.parse::<u64>().unwrap()).sum();
    let hertz = rustix::param::clock_ticks_per_second();
    Duration::from_millis(ticks * 1000 / hertz)
}
