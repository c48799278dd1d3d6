//! The soak test: one node of ours among real nodes of several releases.
//!
//! Their processes talk in pairs, with small and large messages by pid, name and alias, and with
//! links, monitors, exit signals and calls. Meanwhile nodes are killed, restarted, suspended and
//! disconnected. Each half of a pair checks what it receives against Erlang's guarantees (see
//! [`half`]). At the end all processes, memory and file descriptors must be released.
//!
//! `SOAK_SECONDS` (15) sets how long faults are injected, and `SOAK_SEED` or `TEST_SEED` (1) which
//! ones. A failed run prints its seed. The same seed gives the same plan, but not the same timing.

mod acts;
mod faults;
mod half;
mod memory;
mod rng;
mod world;

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, Release, epmd_on};
use trunkline_interop::process::run;
use trunkline_interop::{wait, workspace};

use self::faults::Slot;
use self::world::{Phase, World};

/// A deadline for things that take milliseconds, with room for a busy machine.
const SOON: Duration = Duration::from_secs(60);

/// The host of our node. The OTP nodes have the following numbers.
const OURS: u8 = 1;

const NODES: usize = 4;

const COOKIE: &str = "soak-0123456789";

/// Pairs that each side begins on each node.
const PAIRS: usize = 3;

/// Seconds of silence after which a connection is given up.
const TICK_TIME: u64 = 4;

/// How much more a run may leave allocated than the idle node had.
const LEFT: usize = 4 << 20;

#[test]
fn erlangs_guarantees_hold_under_faults() {
    let seconds = number("SOAK_SECONDS").unwrap_or(15);
    let seed = number("SOAK_SEED").or_else(|| number("TEST_SEED"));
    let seed = seed.unwrap_or(1);
    println!("again with SOAK_SEED={seed} SOAK_SECONDS={seconds}");
    let scenario = scenario(seed, Duration::from_secs(seconds));
    scenario.unwrap_or_else(|why| panic!("SOAK_SEED={seed} SOAK_SECONDS={seconds}: {why:#}"));
}

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name} is a number")),
    )
}

fn scenario(seed: u64, long: Duration) -> Result<()> {
    // Before there is a thread that cannot fetch it.
    let lab = Lab::new()?;
    let ours = lab.host(OURS)?;
    let hosts: Vec<Host> = (OURS + 1..)
        .take(NODES)
        .map(|n| lab.host(n))
        .collect::<Result<_>>()?;
    let module = lab.dir().join("soak");
    compile(&module)?;
    epmd_on(&ours)?;
    let runtime = ours.inside(|| {
        // The runtime's threads inherit this thread's network namespace.
        tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
    })??;
    // On that host, too.
    ours.inside(|| {
        let _entered = runtime.enter();
        let world = runtime.block_on(World::start(&ours, &hosts, seed))?;
        let before = Held::now();
        let troubled = trouble(&world, &hosts, &module, seed, long);
        let said = world.said();
        println!("{said}");
        let slots = troubled.with_context(|| said.clone())?;
        end(&world, slots).with_context(|| said.clone())?;
        before.is_back(&world).with_context(|| said)?;
        runtime.block_on(world.stop())
    })?
}

/// Injects faults, and then checks that every node returns and every pair continues.
fn trouble(
    world: &Arc<World>,
    hosts: &[Host],
    module: &Path,
    seed: u64,
    long: Duration,
) -> Result<Vec<Otp>> {
    let end = Instant::now() + long;
    let slots: Vec<Otp> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..hosts.len())
            .map(|at| {
                let slot = Slot::new(
                    world,
                    at,
                    &hosts[at],
                    Release::mixed()[at % 3],
                    module,
                    seed,
                );
                scope.spawn(move || slot.run(end))
            })
            .collect();
        let ended = threads.into_iter().map(|thread| thread.join());
        ended
            .map(|one| one.expect("it does not panic"))
            .collect::<Result<_>>()
    })?;
    let begun = world.progress();
    let mut late = Vec::new();
    let all = wait::within(SOON, || {
        let now = world.progress();
        let count = |at: &usize| now[*at] < begun[*at] + 100;
        late = (0..hosts.len()).filter(count).collect();
        (late.is_empty() || !world.broken().is_empty()).then_some(())
    });
    ensure!(all.is_some(), "nothing comes from {late:?} any more");
    heard(world, &slots)?;
    Ok(slots)
}

/// Checks that neither side saw a broken guarantee.
fn heard(world: &World, slots: &[Otp]) -> Result<()> {
    let broken = world.broken();
    ensure!(broken.is_empty(), "{}", broken.join("\n"));
    for otp in slots {
        faults::check(otp)?;
    }
    Ok(())
}

/// The other nodes are gone for good: each monitor and link that is left fires, and all processes
/// end.
fn end(world: &Arc<World>, slots: Vec<Otp>) -> Result<()> {
    world.enter(Phase::Ending);
    drop(slots);
    wait::within(SOON, || (world.halves() == 0).then_some(()));
    let broken = world.broken();
    ensure!(broken.is_empty(), "{}", broken.join("\n"));
    let left = world.left();
    ensure!(left.is_empty(), "these processes did not end: {left:#?}");
    world.saw_all_go(SOON)
}

/// What this process holds.
struct Held {
    memory: usize,
    files: usize,
}

impl Held {
    fn now() -> Self {
        let files = std::fs::read_dir("/proc/self/fd").map_or(0, Iterator::count);
        Self {
            memory: memory::held(),
            files,
        }
    }

    /// Waits until the process holds no more than it did at this snapshot.
    fn is_back(&self, world: &World) -> Result<()> {
        let mut now = Self::now();
        let back = wait::within(SOON, || {
            now = Self::now();
            (now.files <= self.files && now.memory < self.memory + LEFT).then_some(())
        });
        println!(
            "held: {} to {} files, {} to {} KiB, at most {} KiB",
            self.files,
            now.files,
            self.memory >> 10,
            now.memory >> 10,
            memory::most() >> 10
        );
        ensure!(
            back.is_some(),
            "{} files of {}, {} bytes of {} are left; connected: {:?}",
            now.files,
            self.files,
            now.memory,
            self.memory,
            world.node().connected()
        );
        Ok(())
    }
}

/// Compiles OTP's side with the older release. The newer one runs it too.
fn compile(dir: &Path) -> Result<()> {
    std::fs::create_dir(dir)?;
    let source = workspace::root().join("interop/fixtures/erlang/soak.erl");
    run(Release::oldest()
        .command("erlc")
        .args(["-Wall", "-Werror", "-o"])
        .arg(dir)
        .arg(source))?;
    Ok(())
}
