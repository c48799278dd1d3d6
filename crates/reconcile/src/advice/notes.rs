//! The notes that code reads back. The released `Answer` and `Event` hold a note only as text, so
//! each has its writer and its reader here.

use alloc::format;
use alloc::string::String;
use core::fmt::Display;
use core::time::Duration;

use trunkline_proto::NodeName;

use super::OWN_ENTRY_UNWRITTEN;
use crate::evidence::OWN_ENTRY_UNSEEN;

const AWAITED_EPMD: &str = ": its EPMD has not answered yet";
const EMPTY_EPMD: &str = "its EPMD knows no node; start a node there";
const OTHER_APP: &str = "this machine is of the app";
const POLLS_INSTEAD: &str = "changes are seen every";
const BEFORE_FIX: &str = " · ";

/// For an unlisted node that answers in another incarnation than the listed one.
pub(crate) fn replaced(node: &NodeName, has_answered_before: bool) -> String {
    let why = if has_answered_before {
        "has since restarted or been replaced"
    } else {
        "did not answer while it was listed"
    };
    format!(
        "{node} is no longer listed and {why}, so it may belong to another cluster; it is not \
         dialled until it is listed again"
    )
}

/// The node that a note is about, such as one that was replaced.
pub fn subject(note: &str) -> Option<NodeName> {
    note.split(' ').next()?.parse().ok()
}

/// For a host that has not answered, but may still be starting.
pub fn awaited_epmd(host: &str) -> String {
    format!("{host}{AWAITED_EPMD}")
}

/// The host in a note of [`awaited_epmd`].
pub fn awaited_host(note: &str) -> Option<&str> {
    note.strip_suffix(AWAITED_EPMD)
}

/// For a host whose EPMD has outlived its node.
pub fn empty_epmd(host: &str) -> String {
    format!("{host}: {EMPTY_EPMD}")
}

/// For a Fly Machine of the app `here` whose source lists another `app`.
pub fn other_app(here: &str, app: &str) -> String {
    format!("{OTHER_APP} {here}, not of {app}: it connects to the others, they need not know it")
}

/// For a source that polls because it may not watch.
pub fn polls_instead(interval: Duration, why: impl Display, fix: &str) -> String {
    let every = interval.as_secs_f32();
    format!("{POLLS_INSTEAD} {every} s, not at once, because {why}: {fix}")
}

/// Whether only the status shows the note. A new entry or host may take a moment, polling and
/// joining another app are no faults, and the log has told how the node of an empty EPMD went.
pub(crate) fn is_only_for_status(note: &str) -> bool {
    note == OWN_ENTRY_UNSEEN
        || note == OWN_ENTRY_UNWRITTEN
        || note.starts_with(POLLS_INSTEAD)
        || note.starts_with(OTHER_APP)
        || note.ends_with(EMPTY_EPMD)
        || awaited_host(note).is_some()
}

/// A note that `doctor` shows as a finding of its own.
pub fn with_fix(what: &str, fix: &str) -> String {
    format!("{what}{BEFORE_FIX}{fix}")
}

/// The two parts of a note of [`with_fix`].
pub fn split_fix(note: &str) -> Option<(&str, &str)> {
    note.split_once(BEFORE_FIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaced_node_is_the_subject_of_its_note() {
        let node: NodeName = "app@fdaa::2".parse().unwrap();
        for note in [replaced(&node, true), replaced(&node, false)] {
            assert_eq!(subject(&note).as_ref(), Some(&node));
            assert!(!is_only_for_status(&note));
        }
    }

    #[test]
    fn notes_without_a_fault_are_only_for_the_status() {
        let polls = polls_instead(Duration::from_secs(5), "it is forbidden", "allow it");
        for (note, awaited) in [
            (awaited_epmd("fdaa::2"), Some("fdaa::2")),
            (empty_epmd("fdaa::2"), None),
            (polls, None),
            (other_app("prices", "shop"), None),
        ] {
            assert!(is_only_for_status(&note), "{note}");
            assert_eq!(awaited_host(&note), awaited);
            assert_eq!((subject(&note), split_fix(&note)), (None, None));
        }
    }

    #[test]
    fn fix_is_read_back() {
        assert_eq!(split_fix(&with_fix("a: b", "c; d")), Some(("a: b", "c; d")));
    }
}
