//! Splits a line of the log into `what · where · what to do`, so that an incident can show its fix
//! only while it lasts.

use super::Seen;
use super::faults::Fault;
use crate::events::fact::Fact;

#[derive(Clone, Copy)]
pub(super) struct Parts<'a> {
    pub(super) what: &'a str,
    pub(super) place: &'a str,
    pub(super) fix: &'a str,
}

pub(super) fn what(seen: Seen<'_>) -> &str {
    seen.record.text.split(" · ").next().unwrap_or_default()
}

/// A line that reports no fault has no fix, and all its other parts in `place`.
pub(super) fn of(seen: Seen<'_>) -> Parts<'_> {
    let text = &*seen.record.text;
    // A note has its fix before the source.
    if *seen.fact() == Fact::SourceNote {
        let (note, place) = text.rsplit_once(" · ").unwrap_or((text, ""));
        let parts = note.split_once(" · ").or_else(|| note.split_once("; "));
        let (what, fix) = parts.unwrap_or((note, ""));
        return Parts { what, place, fix };
    }
    let count = if Fault::of(seen).is_empty() { 2 } else { 3 };
    let mut parts = text.splitn(count, " · ");
    let mut next = || parts.next().unwrap_or_default();
    let (what, place, fix) = (next(), next(), next());
    Parts { what, place, fix }
}
