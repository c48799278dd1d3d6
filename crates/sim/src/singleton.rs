//! A singleton on each node of a fleet in which one path breaks: made from a seed, and played.
//!
//! A node sees the copies of the nodes that it is linked to. `global`'s lock and its exchange of names
//! take no time here.

use std::time::Duration;

use trunkline_reconcile::Config;
use trunkline_reconcile::standing::{Claims, Singleton};

use crate::chance::Generator;
use crate::check::{START, WHOLE};
use crate::fault::{Cluster as _, Fault};
use crate::otp::{Otp, OtpConfig};
use crate::source::Source;
use crate::world::{Rule, World};

/// How long the path is broken. OTP notices that after about a minute.
const BROKEN: Duration = Duration::from_secs(150);

/// How often the singletons take a step.
const STEP: Duration = Duration::from_millis(20);

/// What the application has felt.
#[derive(Clone, Copy, Debug, Default)]
pub struct Copies {
    /// The time with two copies or more.
    pub two: Duration,
    /// The time without a copy.
    pub none: Duration,
    /// The nodes that are not ready just before the repair.
    pub unready: usize,
    /// The number of copies when all is over.
    pub left: usize,
}

/// The name of the singleton.
pub(crate) fn name() -> Singleton {
    Singleton(b"singleton".into())
}

/// Plays the fleet of this seed. Unless the singletons `obey` their standing, each name that looks
/// free is claimed.
pub fn beside_broken_path(seed: u64, rule: Rule, obey: bool) -> Copies {
    let mut random = Generator::new(seed);
    let nodes = random.from(3, 8);
    let otp = Otp::new(OtpConfig::new(nodes), seed);
    let mut world = World::beside(otp, Config::default(), rule, Source::Dns, seed);
    world.track_standings();
    world.run(world.now() + START);
    world.copies().insert(random.from(0, nodes - 1));

    let mut copies = Copies::default();
    let fault = Fault::Broken(vec![random.pair(nodes)]);
    world.begin(&fault);
    play(&mut world, BROKEN, obey, &mut copies);
    let standings = (0..nodes).filter_map(|node| world.standing(node));
    copies.unready = standings.filter(|it| it.is_unready).count();
    world.end(&fault);
    play(&mut world, WHOLE, obey, &mut copies);
    copies.left = world.copies().len();
    copies
}

fn play(world: &mut World, time: Duration, obey: bool, copies: &mut Copies) {
    let end = world.now() + time;
    while world.now() < end {
        world.run(world.now() + STEP);
        for node in 0..world.otp().len() {
            let claims = world.standing(node).filter(|_| obey).map(|it| it.claims);
            step(world, node, &claims.unwrap_or_default());
        }
        match world.copies().len() {
            0 => copies.none += STEP,
            1 => {}
            _ => copies.two += STEP,
        }
    }
}

/// Of two linked copies, that on the lower node stays. A claim needs an answer of each linked node.
fn step(world: &mut World, node: usize, claims: &Claims) {
    let links = Vec::from_iter(world.otp().links(node));
    let answers = Vec::from_iter(links.iter().filter(|it| world.otp().answers(node, **it)));
    let copies = world.copies();
    if claims.end(&name()) || answers.iter().any(|it| **it < node && copies.contains(it)) {
        copies.remove(&node);
    } else if claims.allow(&name())
        && answers.len() == links.len()
        && !links.iter().any(|it| copies.contains(it))
    {
        copies.insert(node);
    }
}
