//! The OTP releases of the members.

use super::{describe, group_by};
use crate::doctor::cluster::Answers;
use crate::doctor::examination::Examination;
use crate::doctor::finding::{Check, Finding};

const RELEASE: Check = Check("release");

/// OTP promises that a node connects to those of two earlier and two later releases.
const COMPATIBLE: u32 = 2;

pub(super) fn compare(_: &Examination, answers: &Answers<'_>) -> Vec<Finding> {
    let groups = group_by(answers, |_, facts| Some(&facts.release));
    let text = format!("OTP {}", describe(&groups));
    let numbers = || {
        groups
            .keys()
            .filter_map(|release| release.parse::<u32>().ok())
    };
    let finding = match numbers().min().zip(numbers().max()) {
        Some((oldest, newest)) if newest - oldest > COMPATIBLE => RELEASE.warn(
            "releases_far_apart",
            text,
            "upgrade the oldest: OTP promises compatibility across two releases",
        ),
        _ => RELEASE.ok(text),
    };
    vec![finding]
}
