//! How tests follow a drop through the nodes' links, the agents' logs and `trunkline events`.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use trunkline_interop::reliability::{Event, Kind, Mesh, Setup};
use trunkline_interop::wait;

/// Less than the 45 s after which OTP's tick may end a link.
const PATIENCE: Duration = Duration::from_secs(40);

/// A whole mesh. The links that it lost while it formed don't count.
pub(crate) struct Watched {
    pub(crate) mesh: Mesh,
    /// The number of events until it was whole.
    formed: usize,
    began: Instant,
}

/// Why a host is dropped.
#[derive(Clone, Copy)]
pub(crate) enum Reason {
    Unlisted,
    DeadAfter,
}

impl Watched {
    pub(crate) fn start(setup: Setup) -> Result<Self> {
        let mesh = Mesh::start(setup)?;
        let formed = mesh.events().len();
        Ok(Self {
            mesh,
            formed,
            began: Instant::now(),
        })
    }

    /// Breaks all paths of this host.
    pub(crate) fn cut_off(&mut self, n: u8) -> Result<()> {
        let others = (1..=self.mesh.size()).filter(|other| *other != n);
        self.mesh.cut(&Vec::from_iter(others.map(|it| (it, n))))
    }

    /// Repairs the paths, and waits until this host has learned of its drop and has joined again.
    pub(crate) fn take_back(&mut self, n: u8) -> Result<()> {
        self.mesh.repair()?;
        self.until_has_left(n);
        self.until_whole();
        Ok(())
    }

    /// Waits until this host has learned of its drop.
    pub(crate) fn until_has_left(&self, n: u8) {
        self.until("the dropped node says so", || {
            self.mesh.log_of(n).find("the others had dropped this node")
        });
    }

    /// Waits until each of `members` has lost its link to `dead` and has logged why. Returns the
    /// shortest silence that they state.
    pub(crate) fn until_dropped(&self, dead: u8, reason: Reason, members: &[u8]) -> Duration {
        self.until_lost(dead, members);

        let note = format!(
            "INFO disconnected {}: {}",
            self.mesh.name(dead),
            reason.in_log()
        );
        self.until_logged(&note, members)
    }

    /// Waits until each of `members` has the reason in its warning. A member warns of a lost link
    /// only while it still expects that node.
    pub(crate) fn until_warned(&self, dead: u8, reason: Reason, members: &[u8]) {
        let (name, why) = (self.mesh.name(dead), reason.in_log());
        self.until_logged(&format!(" · {name} · dropped: {why}"), members);
    }

    /// Waits until each of `members` has lost its link to `dead`, and not by OTP's tick.
    pub(crate) fn until_lost(&self, dead: u8, members: &[u8]) {
        for n in members {
            let lost = self.until(&format!("host {n} loses host {dead}"), || {
                self.losses(&[*n], &[dead]).pop()
            });
            let by_tick = Kind::Down(dead, "net_tick_timeout".to_owned());
            assert_ne!(lost.kind, by_tick, "{}", self.report());
            let died = self
                .events()
                .find(|it| it.on == dead && it.kind == Kind::Responds(false));
            if let Some(died) = died {
                let after = lost.at.saturating_sub(died.at);
                println!("host {n} lost host {dead} after {after} ms");
            }
        }
    }

    /// Waits until `events` on the host `on` tells of the drop with this `outcome`, and asserts
    /// that it tells of no other lost link.
    pub(crate) fn until_told_once(&self, on: u8, dead: u8, reason: Reason, outcome: &str) {
        let incident = format!("{} {}", self.mesh.name(dead), reason.in_events());
        let told = self.until(&format!("events on host {on} tells {incident:?}"), || {
            let told = self.mesh.incidents(on, self.began.elapsed()).ok()?;
            // Shown if the test fails.
            println!("{told}");
            let line = told.lines().find(|line| line.contains(outcome))?;
            seconds_after(&incident, line).map(|_| told.clone())
        });

        // An incident's line begins with its time. An overloaded machine can cause a pause.
        let is_incident = |line: &&str| line.get(2..3) == Some(":");
        let harmless = [" nodes listed", " did not answer for ", " was paused for "];
        let is_loss = |line: &&str| !harmless.iter().any(|words| line.contains(words));
        assert_eq!(
            told.lines().filter(is_incident).filter(is_loss).count(),
            1,
            "{told}"
        );
    }

    /// Asserts that no node has lost a link, or loses one in this time.
    pub(crate) fn keeps_all_links(&self, span: Duration) {
        let all = Vec::from_iter(1..=self.mesh.size());
        wait::stays("the whole mesh", span, || {
            thread::sleep(STEP);
            match self.losses(&all, &all)[..] {
                [] => Ok(()),
                _ => Err(self.report()),
            }
        });
    }

    /// Waits until the mesh is whole, and asserts that these hosts have never lost each other.
    pub(crate) fn assert_no_link_lost_among(&self, hosts: &[u8]) {
        self.until_whole();
        assert_eq!(self.losses(hosts, hosts), [], "{}", self.report());
    }

    /// Waits until each of `members` has logged these words. Returns the least of the seconds that
    /// follow them.
    fn until_logged(&self, words: &str, members: &[u8]) -> Duration {
        let seconds = members.iter().map(|n| {
            let what = format!("host {n} logs {words:?}");
            self.until(&what, || seconds_after(words, &self.mesh.log_of(*n)))
        });
        seconds.min().unwrap()
    }

    pub(crate) fn until_whole(&self) {
        let whole = self.mesh.until_whole(PATIENCE);
        assert!(whole.is_some(), "no whole mesh:\n{}", self.report());
    }

    /// The `nodedown`s on the hosts `on` for the hosts `of`.
    fn losses(&self, on: &[u8], of: &[u8]) -> Vec<Event> {
        let is_loss = |it: &Event| matches!(&it.kind, Kind::Down(n, _) if on.contains(&it.on) && of.contains(n));
        self.events().filter(is_loss).collect()
    }

    fn events(&self) -> impl Iterator<Item = Event> {
        self.mesh.events().into_iter().skip(self.formed)
    }

    pub(crate) fn until<T>(&self, what: &str, mut look: impl FnMut() -> Option<T>) -> T {
        let found = wait::within(PATIENCE, || {
            look().or_else(|| {
                thread::sleep(STEP);
                None
            })
        });
        found.unwrap_or_else(|| panic!("waited in vain until {what}:\n{}", self.report()))
    }

    fn report(&self) -> String {
        format!(
            "{:?}\n{}",
            Vec::from_iter(self.events()),
            self.mesh.report()
        )
    }
}

impl Reason {
    /// The words of a log line, up to the seconds of silence.
    fn in_log(self) -> String {
        let cause = match self {
            Self::Unlisted => "it has left the list",
            Self::DeadAfter => "dead_after has passed",
        };
        format!(
            "{cause}, and neither it nor its host answers any member; the host has been silent for "
        )
    }

    /// The words of an incident, from after the node's name up to the seconds of silence.
    fn in_events(self) -> String {
        let cause = match self {
            Self::Unlisted => "left the list and didn't answer",
            Self::DeadAfter => "didn't answer for longer than dead_after",
        };
        format!("{cause}, so the agents ended its links; its host had been silent for ")
    }
}

/// The seconds that follow `words` in `text`.
fn seconds_after(words: &str, text: &str) -> Option<Duration> {
    let (seconds, _) = text.split_once(words)?.1.split_once(" s")?;
    seconds.parse().ok().map(Duration::from_secs)
}

/// Reading the records takes processor time from the nodes.
const STEP: Duration = Duration::from_millis(200);
