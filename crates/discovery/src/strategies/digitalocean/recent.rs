//! Remembers the Droplets that were listed lately. A list lacks a deleted Droplet and an untagged
//! one alike, so only a request for its id tells whether it still runs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::droplet::{ACTIVE, Droplet, Stop};

/// A Droplet that has left the list is remembered this long. It may drain before it is deleted.
const FOLLOWED: Duration = Duration::from_secs(5 * 60);

/// One poll asks for at most this many. With the list, that is a quarter of a token's 250 requests
/// a minute at the default interval.
const ASKED: usize = 4;

/// The Droplets that a list has shown as running, by id.
#[derive(Debug, Default)]
pub(super) struct Recent(Mutex<BTreeMap<u64, Known>>);

#[derive(Debug)]
struct Known {
    /// `None` if our filters skip it. Other agents with the same list may want it.
    address: Option<IpAddr>,
    listed: Instant,
    asked: Option<Instant>,
    stop: Option<Stop>,
}

impl Recent {
    /// Picks the Droplets to ask for among those that `listed` lacks. They take turns, so that
    /// untagged ones can't hide a deleted one.
    pub(super) fn pick(&self, listed: &[Droplet]) -> Vec<u64> {
        let mut all = self.lock();
        let open = missing(&mut all, listed).filter(|(_, it)| it.stop != Some(Stop::Deleted));
        let mut open = Vec::from_iter(open);
        open.sort_by_key(|(_, known)| known.asked);
        open.truncate(ASKED);
        for (_, known) in &mut open {
            known.asked = Some(Instant::now());
        }
        open.into_iter().map(|(id, _)| id).collect()
    }

    /// Entries for the stopped Droplets that `listed` lacks. `said` has the API's new replies, which
    /// take precedence over earlier ones.
    pub(super) fn entries(
        &self,
        listed: &[Droplet],
        said: &BTreeMap<u64, Option<Stop>>,
    ) -> Vec<Droplet> {
        let entry = |(id, known): (u64, &mut Known)| {
            let stop = said.get(&id).copied().unwrap_or(known.stop)?;
            Some(Droplet::stopped(id, stop))
        };
        missing(&mut self.lock(), listed)
            .filter_map(entry)
            .collect()
    }

    /// Takes in a list with its [entries](Self::entries), and returns the addresses at which no
    /// Droplet runs any more. To another account all our Droplets look deleted, so a stop counts
    /// only if the list `has_own` Droplet.
    pub(super) fn observe(
        &self,
        droplets: &[Droplet],
        has_own: bool,
        address: impl Fn(&Droplet) -> Option<IpAddr>,
    ) -> BTreeSet<IpAddr> {
        let mut all = self.lock();
        all.values_mut().for_each(|known| known.stop = None);
        for droplet in droplets {
            if droplet.status == ACTIVE {
                let known = Known {
                    address: address(droplet),
                    listed: Instant::now(),
                    asked: None,
                    stop: None,
                };
                all.insert(droplet.id, known);
            } else if has_own && let Some(known) = all.get_mut(&droplet.id) {
                known.stop = droplet.stop();
            }
        }

        // A new Droplet can get the address of a deleted one.
        let addresses = |is_stopped: bool| -> BTreeSet<IpAddr> {
            let chosen = all.values().filter(|it| it.stop.is_some() == is_stopped);
            chosen.filter_map(|it| it.address).collect()
        };
        &addresses(true) - &addresses(false)
    }

    /// Also forgets the Droplets that have been missing for too long.
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Known>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, known| known.listed.elapsed() < FOLLOWED);
        all
    }
}

fn missing<'a>(
    all: &'a mut BTreeMap<u64, Known>,
    listed: &[Droplet],
) -> impl Iterator<Item = (u64, &'a mut Known)> {
    let listed: BTreeSet<u64> = listed.iter().map(|droplet| droplet.id).collect();
    let all = all.iter_mut().map(|(id, known)| (*id, known));
    all.filter(move |(id, _)| !listed.contains(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn missing_droplets_take_turns_until_they_are_forgotten() {
        let running = |id| Droplet {
            id,
            status: ACTIVE.into(),
            ..Droplet::default()
        };
        let recent = Recent::default();
        recent.observe(&Vec::from_iter((1..=7).map(running)), true, |_| None);

        assert_eq!(recent.pick(&[running(1)]), [2, 3, 4, 5]);
        assert_eq!(recent.pick(&[running(1)]), [6, 7, 2, 3]);
        tokio::time::advance(FOLLOWED).await;
        assert_eq!(recent.pick(&[running(1)]), [0; 0]);
    }
}
