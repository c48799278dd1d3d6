//! What a source or the engine says about an answer: a sentence for people, and its kind for code.

use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};
use core::time::Duration;

use trunkline_proto::NodeName;

/// One sentence about an answer. Notes are sorted by their text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Note {
    /// The sentence.
    pub text: String,
    /// The facts that code needs.
    pub kind: NoteKind,
}

/// What a [`Note`] is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NoteKind {
    /// Something is skipped, and only the text says what.
    Skipped,
    /// This node is no longer listed. A planned stop excuses that.
    Unlisted(NodeName),
    /// A registry doesn't show the local node's entry yet. Such an answer neither raises nor ends an
    /// alarm: the source reports the cause if the entry stays absent.
    OwnEntryPending,
    /// This host has not answered, but may still be starting.
    AwaitedHost(String),
    /// The EPMD of a host has outlived its node.
    EmptyHost(LeftOut),
    /// The EPMD of a host gives no list, and no names of that host are known.
    FailedHost(LeftOut),
    /// Nothing is wrong.
    NoFault,
    /// A fault that `doctor` shows as a finding of its own.
    Fault {
        /// What is wrong.
        what: String,
        /// What to do about it.
        fix: String,
    },
}

/// A listed host on which no node is known.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LeftOut {
    /// Its address or name.
    pub host: String,
    /// What was seen there.
    pub text: String,
    /// What to do if it should have a node.
    pub cure: String,
    /// Whether it answers nothing. A refusal is an answer.
    pub is_silent: bool,
}

impl Note {
    /// A note of this kind.
    pub fn new(kind: NoteKind, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { text, kind }
    }

    /// For an unlisted node that answers in another incarnation than the listed one.
    pub(crate) fn replaced(node: &NodeName, has_answered_before: bool) -> Self {
        let why = if has_answered_before {
            "has since restarted or been replaced"
        } else {
            "did not answer while it was listed"
        };
        let text = format!(
            "{node} is no longer listed and {why}, so it may belong to another cluster; it is not \
             dialled until it is listed again"
        );
        Self::new(NoteKind::Unlisted(node.clone()), text)
    }

    /// For a registry that doesn't show the entry which the local node wrote.
    pub fn own_entry_unseen() -> Self {
        let text = "the entry of our own node is written, but not listed";
        Self::new(NoteKind::OwnEntryPending, text)
    }

    /// For a registry's empty answer before the local node runs. A cluster's first node gets it.
    pub fn own_entry_unwritten() -> Self {
        let text = "the entry of our own node is not written yet";
        Self::new(NoteKind::OwnEntryPending, text)
    }

    /// For a host that has not answered, but may still be starting.
    pub fn awaited_epmd(host: &str) -> Self {
        let text = format!("{host}: its EPMD has not answered yet");
        Self::new(NoteKind::AwaitedHost(host.into()), text)
    }

    /// For a host whose EPMD has outlived its node.
    pub fn empty_epmd(host: &str) -> Self {
        let host = LeftOut {
            host: host.into(),
            text: "its EPMD knows no node".into(),
            cure: "start a node there".into(),
            is_silent: false,
        };
        let text = format!("{host}");
        Self::new(NoteKind::EmptyHost(host), text)
    }

    /// For a Fly Machine of the app `here` whose source lists another `app`.
    pub fn other_app(here: &str, app: &str) -> Self {
        let text = format!(
            "this machine is of the app {here}, not of {app}: it connects to the others, they need \
             not know it"
        );
        Self::new(NoteKind::NoFault, text)
    }

    /// For a source that polls because it may not watch.
    pub fn polls_instead(interval: Duration, why: impl Display, fix: &str) -> Self {
        let every = interval.as_secs_f32();
        let text = format!("changes are seen every {every} s, not at once, because {why}: {fix}");
        Self::new(NoteKind::NoFault, text)
    }

    /// A note that `doctor` shows as a finding of its own.
    pub fn with_fix(what: &str, fix: &str) -> Self {
        let text = format!("{what} · {fix}");
        let (what, fix) = (what.into(), fix.into());
        Self::new(NoteKind::Fault { what, fix }, text)
    }

    /// The part of its text that says what to do, if that is known.
    pub(crate) fn fix(&self) -> &str {
        match &self.kind {
            NoteKind::Fault { fix, .. } => fix,
            NoteKind::EmptyHost(host) | NoteKind::FailedHost(host) => &host.cure,
            _ => "",
        }
    }

    /// Whether only the status shows the note. A new entry or host may take a moment, and the log
    /// has told how the node of an empty EPMD went.
    pub(crate) const fn is_only_for_status(&self) -> bool {
        use NoteKind::{AwaitedHost, EmptyHost, NoFault, OwnEntryPending};
        matches!(
            self.kind,
            OwnEntryPending | AwaitedHost(_) | EmptyHost(_) | NoFault
        )
    }
}

impl From<String> for Note {
    fn from(text: String) -> Self {
        Self::new(NoteKind::Skipped, text)
    }
}

/// Compares the text.
impl<T: AsRef<str>> PartialEq<T> for Note {
    fn eq(&self, text: &T) -> bool {
        self.text == text.as_ref()
    }
}

impl Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.text)
    }
}

impl Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}; {}", self.host, self.text, self.cure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_notes_without_a_fault_stay_out_of_the_log() {
        let polls = Note::polls_instead(Duration::from_secs(5), "it is forbidden", "allow it");
        for (note, is_only_for_status) in [
            (Note::awaited_epmd("fdaa::2"), true),
            (Note::empty_epmd("fdaa::2"), true),
            (polls, true),
            (Note::other_app("prices", "shop"), true),
            (Note::replaced(&"app@fdaa::2".parse().unwrap(), true), false),
            (Note::with_fix("a", "b"), false),
        ] {
            assert_eq!(note.is_only_for_status(), is_only_for_status, "{note}");
        }
    }
}
