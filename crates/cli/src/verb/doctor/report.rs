//! All findings, as text, JSON or a file.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::SystemTime;

use serde::Serialize;
use trunkline_proto::NodeName;

use super::finding::{Finding, Status, counted};
use crate::failure::Failure;
use crate::output::visible;

#[derive(Default)]
pub(super) struct Report(BTreeMap<Subject, Vec<Finding>>);

/// What findings are about, in the order of the output.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Host,
    Node(NodeName),
    Cluster,
    Sources,
}

/// The output of `--json`.
#[derive(Serialize)]
pub(super) struct Out<'a> {
    ok: bool,
    checks: Vec<CheckOut<'a>>,
}

#[derive(Serialize)]
struct CheckOut<'a> {
    subject: &'a str,
    #[serde(flatten)]
    finding: &'a Finding,
}

impl Report {
    pub(super) fn add(&mut self, subject: Subject, findings: impl IntoIterator<Item = Finding>) {
        for finding in findings {
            self.0.entry(subject.clone()).or_default().push(finding);
        }
    }

    pub(super) fn is_ok(&self) -> bool {
        self.count(Status::Failed) == 0
    }

    pub(super) fn json(&self) -> Out<'_> {
        let checks = self.0.iter().flat_map(|(subject, findings)| {
            let subject = subject.as_str();
            findings
                .iter()
                .map(move |finding| CheckOut { subject, finding })
        });
        Out {
            ok: self.is_ok(),
            checks: checks.collect(),
        }
    }

    pub(super) fn text(&self) -> String {
        let mut lines = Vec::new();
        for (subject, findings) in &self.0 {
            lines.push(subject.as_str().to_owned());
            lines.extend(findings.iter().map(line));
        }
        let (passed, failed) = (self.count(Status::Ok), self.count(Status::Failed));
        let warnings = counted(self.count(Status::Warning), "warning");
        lines.push(format!("{failed} failed, {warnings}, {passed} passed"));
        lines.iter().map(|line| visible(line) + "\n").collect()
    }

    /// Writes the text below a line with the version and the time.
    pub(super) fn write(&self, path: &Path) -> Result<(), Failure> {
        let now = humantime::format_rfc3339_seconds(SystemTime::now());
        let version = env!("CARGO_PKG_VERSION");
        let text = format!("trunkline doctor {version}, {now}\n\n{}", self.text());
        std::fs::write(path, text).map_err(|error| {
            let what = format!("cannot write {}: {error}", path.display());
            Failure::usage(
                what,
                "--report",
                "name a file in a folder that you can write to",
            )
        })
    }

    fn count(&self, status: Status) -> usize {
        let findings = self.0.values().flatten();
        findings.filter(|finding| finding.status == status).count()
    }
}

impl Subject {
    fn as_str(&self) -> &str {
        match self {
            Self::Host => "host",
            Self::Node(node) => node.as_str(),
            Self::Cluster => "cluster",
            Self::Sources => "sources",
        }
    }
}

fn line(finding: &Finding) -> String {
    let mark = match finding.status {
        Status::Ok => '✓',
        Status::Warning => '!',
        Status::Failed => '✗',
    };
    let line = format!("  {mark} {:9} {}", finding.check.0, finding.text);
    match &finding.cure {
        Some(cure) => format!("{line} · {cure}"),
        None => line,
    }
}
