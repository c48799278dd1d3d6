//! Reports what the sources have answered.

use crate::doctor::examination::Examination;
use crate::doctor::finding::Finding;
use crate::doctor::sources::SOURCE;

/// The findings on each source, and one for all listed nodes whose machines run another image.
pub(super) fn check(exam: &Examination) -> Vec<Finding> {
    let mut findings = exam.sources.findings.clone();
    findings.extend(exam.sources.apart.lines().map(|line| SOURCE.ok(line)));
    findings
}
