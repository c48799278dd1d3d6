//! Makes the steps of a day from its seed. A step has one event, or two that overlap.

use std::ops::RangeInclusive;

use super::Day;
use crate::terms::Random;

/// The size of the cluster between two steps.
pub(super) const SIZE: RangeInclusive<usize> = 3..=6;

/// By this many milliseconds a record is late or stale.
pub(super) const LATE: u64 = 5000;

/// A scale-up follows this many milliseconds after an outage: one heartbeat of a registry.
const AFTER_OUTAGE: u64 = 5000;

/// This share of the steps tries a second event, in percent.
const OVERLAPS: usize = 50;

/// An ordinary event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "interop/RESULTS.md describes them")]
pub enum Event {
    DeployThatStops,
    DeployThatVanishes,
    ScaleUp,
    ScaleDown,
    Restart,
    Kill,
    Deletion,
    AgentRestart,
    Servfail,
    LostAnswer,
    LateRecord,
    StaleRecord,
    Blip,
    Shell,
    Doctor,
    Ping,
    DeployInPlace,
    DeployTogether,
    Outage,
    LongDrain,
    Block,
}

/// An event that doesn't fit the cluster or the step is drawn again.
const WEIGHTS: [(Event, usize); 21] = [
    (Event::DeployThatStops, 2),
    (Event::DeployThatVanishes, 2),
    (Event::ScaleUp, 3),
    (Event::ScaleDown, 4),
    (Event::Restart, 3),
    (Event::Kill, 2),
    (Event::Deletion, 3),
    (Event::AgentRestart, 2),
    (Event::Servfail, 2),
    (Event::LostAnswer, 2),
    (Event::LateRecord, 6),
    (Event::StaleRecord, 6),
    (Event::Blip, 3),
    (Event::Shell, 1),
    (Event::Doctor, 1),
    (Event::Ping, 1),
    (Event::DeployInPlace, 4),
    (Event::DeployTogether, 2),
    (Event::Outage, 3),
    (Event::LongDrain, 3),
    (Event::Block, 6),
];

/// What is done to one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Its node starts, after an earlier one has ended.
    Boot,
    List,
    Unlist,
    /// Its node begins to stop in order.
    Stop,
    /// The same, but its application goes on until [`Action::Stop`].
    Drain,
    /// The host goes, after its node has stopped.
    Remove,
    /// The host of a drained node goes, and closes no connection.
    Vanish,
    /// The same for a node that was listed until now.
    Delete,
    Kill,
    KillAgent,
    Servfail,
    LoseAnswer,
    /// It has no network for this many milliseconds.
    Blip(u64),
    /// A handler of its Rust service blocks for this many milliseconds.
    Block(u64),
    /// The source fails for all hosts.
    BeginOutage,
    EndOutage,
    Shell,
    Command(&'static str),
}

/// An action and its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cue {
    /// The time counts from the start of this host's application, or else from that of the step.
    pub(super) after: Option<u8>,
    pub(super) millis: u64,
    pub(super) host: u8,
    pub(super) action: Action,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) events: Vec<Event>,
    pub(super) cues: Vec<Cue>,
    /// The change of a record that comes [`LATE`].
    pub(super) late: Option<Cue>,
}

/// The steps of a day. It begins with the hosts 1 to 3, and no number is
/// used twice. Unless `only` is empty, each step has exactly those events.
pub(super) fn steps(day: &Day) -> Vec<Step> {
    let (mut events, only) = (day.events, day.only);
    let mut script = Script {
        day,
        random: Random::new(day.seed),
        hosts: vec![1, 2, 3],
        last_host: 3,
        step: Step::default(),
    };
    let mut steps = Vec::new();
    while events > 0 {
        if only.is_empty() {
            while script.draw_event(0).is_none() {}
            if events > 1 && script.random.below(100) < OVERLAPS {
                let at = script.overlap();
                while script.draw_event(at).is_none() {}
            }
        }
        for event in only {
            let at = script.overlap();
            script.add_event(*event, at).expect("the chosen events fit");
        }
        events = events.saturating_sub(script.step.events.len());
        steps.push(std::mem::take(&mut script.step));
    }
    steps
}

struct Script<'a> {
    day: &'a Day,
    random: Random,
    /// The hosts that run at the end of the step.
    hosts: Vec<u8>,
    last_host: u8,
    step: Step,
}

impl Script<'_> {
    /// When a second event begins. After an outage it overlaps the scale-up.
    fn overlap(&mut self) -> u64 {
        let end = self
            .step
            .cues
            .iter()
            .find(|it| it.action == Action::EndOutage);
        end.map_or(0, |it| it.millis + AFTER_OUTAGE) + self.between(0, 3000)
    }

    fn draw_event(&mut self, at: u64) -> Option<()> {
        let all = WEIGHTS.iter().filter(|(event, _)| self.day.has(*event));
        let all = all.flat_map(|(event, weight)| vec![*event; *weight]);
        let event = self.choose(all.collect())?;
        self.add_event(event, at)
    }

    /// Adds an event that begins at this millisecond. `None` if it doesn't fit.
    fn add_event(&mut self, event: Event, at: u64) -> Option<()> {
        if self.step.events.contains(&event) {
            return None;
        }

        match event {
            Event::DeployThatStops => self.deploy(Action::Stop),
            Event::DeployThatVanishes => self.deploy(Action::Vanish),
            Event::ScaleUp => self.scale_up(at),
            Event::ScaleDown => self.scale_down(at),
            Event::Restart => self.restart(at, Action::Stop),
            Event::Kill => self.restart(at, Action::Kill),
            Event::Deletion => self.delete(at),
            Event::AgentRestart => self.disturb(at, Action::KillAgent),
            Event::Servfail => self.spoil_answer(at, Action::Servfail),
            Event::LostAnswer => self.spoil_answer(at, Action::LoseAnswer),
            Event::LateRecord => self.delay(Action::List),
            Event::StaleRecord => self.delay(Action::Unlist),
            Event::Blip => {
                let lasts = self.between(1000, 3000);
                self.disturb(at, Action::Blip(lasts))
            }
            Event::Block => {
                let lasts = self.between(3000, 20_000);
                self.disturb(at, Action::Block(lasts))
            }
            Event::Shell => self.disturb(at, Action::Shell),
            Event::Doctor => self.disturb(at, Action::Command("doctor")),
            Event::Ping => self.disturb(at, Action::Command("ping")),
            Event::DeployInPlace => self.deploy_in_place(),
            Event::DeployTogether => self.deploy_together(),
            Event::Outage => self.outage(),
            Event::LongDrain => self.long_drain(),
        }?;
        self.step.events.push(event);
        Some(())
    }

    /// When a new pod is ready, it is listed, an old one begins to drain, and the next one boots.
    fn deploy(&mut self, end: Action) -> Option<()> {
        self.step.cues.is_empty().then_some(())?;
        let drains = self.between(5000, 12_000);
        let (mut after, mut ready) = (None, 0);
        for old in std::mem::take(&mut self.hosts) {
            let new = self.new_host();
            self.cue(after, ready, new, &[Action::Boot]);
            (after, ready) = (Some(new), self.between(1000, 3000));
            self.cue(after, ready, new, &[Action::List]);
            self.cue(after, ready, old, &[Action::Unlist]);
            self.cue(after, ready + drains, old, &[end]);
            if end == Action::Stop {
                self.cue(after, ready + drains, old, &[Action::Remove]);
            }
        }
        Some(())
    }

    /// The next host restarts when the port of the last one has opened.
    fn deploy_in_place(&mut self) -> Option<()> {
        self.step.cues.is_empty().then_some(())?;
        let (mut after, mut ready) = (None, 0);
        for host in self.hosts.clone() {
            self.cue(after, ready, host, &[Action::Stop, Action::Boot]);
            (after, ready) = (Some(host), self.between(3500, 5000));
        }
        Some(())
    }

    fn deploy_together(&mut self) -> Option<()> {
        self.step.cues.is_empty().then_some(())?;
        for (at, action) in [(0, Action::Stop), (1000, Action::Boot)] {
            for host in self.hosts.clone() {
                self.cue(None, at, host, &[action]);
            }
        }
        Some(())
    }

    fn outage(&mut self) -> Option<()> {
        self.step.cues.is_empty().then_some(())?;
        let lasts = self.between(20_000, 45_000);
        self.scale_up(lasts + AFTER_OUTAGE)?;
        self.cue(None, 0, self.last_host, &[Action::BeginOutage]);
        self.cue(None, lasts, self.last_host, &[Action::EndOutage]);
        Some(())
    }

    /// An evicted pod drains for 50 s, and a new one boots meanwhile.
    fn long_drain(&mut self) -> Option<()> {
        self.step.cues.is_empty().then_some(())?;
        let old = self.choose(self.untouched())?;
        self.hosts.retain(|it| *it != old);
        self.cue(None, 0, old, &[Action::Unlist, Action::Drain]);
        self.cue(None, 50_000, old, &[Action::Stop, Action::Remove]);

        let new = self.new_host();
        self.cue(None, 0, new, &[Action::Boot]);
        self.cue(Some(new), 3000, new, &[Action::List]);
        Some(())
    }

    fn scale_up(&mut self, at: u64) -> Option<()> {
        let more = 1 + self.random.below(2);
        SIZE.contains(&(self.hosts.len() + more)).then_some(())?;
        for _ in 0..more {
            let new = self.new_host();
            self.cue(None, at, new, &[Action::Boot, Action::List]);
        }
        Some(())
    }

    fn scale_down(&mut self, at: u64) -> Option<()> {
        let fewer = 1 + self.random.below(2);
        let fits = SIZE.contains(&(self.hosts.len() - fewer)) && self.untouched().len() > fewer;
        fits.then_some(())?;
        for _ in 0..fewer {
            let host = self.choose(self.untouched())?;
            self.hosts.retain(|it| *it != host);
            self.cue(
                None,
                at,
                host,
                &[Action::Stop, Action::Unlist, Action::Remove],
            );
        }
        Some(())
    }

    fn restart(&mut self, at: u64, end: Action) -> Option<()> {
        let host = self.choose(self.untouched())?;
        let pause = self.between(1000, 4000);
        self.cue(None, at, host, &[end]);
        self.cue(None, at + pause, host, &[Action::Boot]);
        Some(())
    }

    /// The smallest cluster gets a new host for it.
    fn delete(&mut self, at: u64) -> Option<()> {
        let host = self.choose(self.untouched())?;
        self.hosts.retain(|it| *it != host);
        self.cue(None, at, host, &[Action::Delete, Action::Unlist]);
        if !SIZE.contains(&self.hosts.len()) {
            let (new, pause) = (self.new_host(), self.between(1000, 8000));
            self.cue(None, at + pause, new, &[Action::Boot, Action::List]);
        }
        Some(())
    }

    /// Acts on a node that runs on. In a deploy that is a new one, once it has started.
    fn disturb(&mut self, at: u64, action: Action) -> Option<()> {
        match self.choose(self.untouched()) {
            Some(host) => self.cue(None, at, host, &[action]),
            None => {
                let host = self.choose(self.hosts.clone())?;
                self.cue(Some(host), at, host, &[action]);
            }
        }
        Some(())
    }

    /// Spoils the first answer of a node that boots, if there is one.
    fn spoil_answer(&mut self, at: u64, action: Action) -> Option<()> {
        let Some(index) = self.choose(self.cues_of(Action::Boot)) else {
            return self.disturb(at, action);
        };
        let boot = self.step.cues[index];
        self.step.cues.insert(index, Cue { action, ..boot });
        Some(())
    }

    fn delay(&mut self, action: Action) -> Option<()> {
        let index = self.choose(self.cues_of(action))?;
        self.step.cues[index].millis += LATE;
        self.step.late = Some(self.step.cues[index]);
        Some(())
    }

    fn cue(&mut self, after: Option<u8>, millis: u64, host: u8, actions: &[Action]) {
        let cues = actions.iter().map(|&action| Cue {
            after,
            millis,
            host,
            action,
        });
        self.step.cues.extend(cues);
    }

    fn cues_of(&self, action: Action) -> Vec<usize> {
        let cues = &self.step.cues;
        Vec::from_iter((0..cues.len()).filter(|index| cues[*index].action == action))
    }

    /// The hosts to which this step does nothing so far.
    fn untouched(&self) -> Vec<u8> {
        let is_untouched = |host: &u8| self.step.cues.iter().all(|cue| cue.host != *host);
        self.hosts.iter().copied().filter(is_untouched).collect()
    }

    fn new_host(&mut self) -> u8 {
        self.last_host = self.last_host.saturating_add(1);
        self.hosts.push(self.last_host);
        self.last_host
    }

    fn choose<T: Copy>(&mut self, among: Vec<T>) -> Option<T> {
        (!among.is_empty()).then(|| among[self.random.below(among.len())])
    }

    fn between(&mut self, least: u64, most: u64) -> u64 {
        least + self.random.number() % (most - least + 1)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::reliability::Source;
    use crate::reliability::day::Network;

    #[test]
    fn seed_repeats_the_day_and_the_cluster_keeps_its_size() {
        Source::OF_DAYS.into_iter().for_each(check_days);
    }

    fn check_days(source: Source) {
        let day = |seed, events| Day {
            source,
            service: (source == Source::Api).then(Default::default),
            ..Day::new(seed, events, Network::Lan)
        };
        let steps = |seed, events| steps(&day(seed, events));
        assert_eq!(steps(7, 100), steps(7, 100));
        assert_ne!(steps(7, 100), steps(8, 100));

        let mut events = Vec::new();
        for seed in 0..50 {
            let mut hosts = BTreeSet::from([1, 2, 3]);
            for step in steps(seed, 100) {
                for cue in &step.cues {
                    match cue.action {
                        Action::List => assert!(hosts.insert(cue.host), "{step:?}"),
                        Action::Unlist => assert!(hosts.remove(&cue.host), "{step:?}"),
                        _ => {}
                    }
                }
                assert!(SIZE.contains(&hosts.len()), "{step:?}");
                events.extend(step.events);
            }
        }
        assert_eq!(events.len(), 5000);
        let kinds = WEIGHTS
            .iter()
            .map(|it| it.0)
            .filter(|it| day(0, 0).has(*it));
        assert_eq!(BTreeSet::from_iter(events), kinds.collect());
    }
}
