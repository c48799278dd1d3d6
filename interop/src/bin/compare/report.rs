//! Reads the intended prices, and prints what the comparison has found.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};

use crate::case::{Case, Pattern};
use crate::outcome::{Difference, MEASURES, Runs};

pub(crate) const PRICES: &str = "interop/prices.txt";

/// A line of [`PRICES`].
#[derive(Debug)]
pub(crate) struct Price {
    cases: Pattern,
    /// The highest median of each measure that may be worse.
    bounds: BTreeMap<&'static str, f64>,
    reason: String,
}

/// A case, and what to say about it.
type Row<'a> = (&'a Case, String);

impl Price {
    pub(crate) fn parse_all(text: &str) -> Result<Vec<Self>> {
        let lines = (1..).zip(text.lines().map(str::trim));
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let parse = |(n, line)| Self::parse(line).with_context(|| format!("{PRICES}:{n}"));
        lines.map(parse).collect()
    }

    fn parse(line: &str) -> Result<Self> {
        let [cases, bounds, reason] = Vec::from_iter(line.splitn(3, " | "))[..] else {
            bail!("expected CASES | BOUNDS | REASON");
        };
        let bound = |text: &str| {
            let (name, most) = text.trim().split_once(' ')?;
            let (name, ..) = MEASURES.iter().find(|(known, ..)| *known == name)?;
            Some((*name, most.parse().ok()?))
        };
        let names = Vec::from_iter(MEASURES.iter().map(|(name, ..)| *name)).join(", ");
        let bounds: Option<_> = bounds.split(',').map(bound).collect();
        Ok(Self {
            cases: Pattern::parse(cases)?,
            bounds: bounds.with_context(|| format!("a bound is a number after one of {names}"))?,
            reason: reason.to_owned(),
        })
    }

    pub(crate) fn covers(&self, case: &Case, difference: &Difference) -> bool {
        let bound = self.bounds.get(difference.measure);
        self.cases.matches(case) && bound.is_some_and(|most| difference.tree <= *most)
    }
}

/// Returns the number of cases that are worse than the prices allow.
pub(crate) fn print(results: &[(&Case, Runs)], prices: &[Price]) -> usize {
    let (mut worse, mut wrong) = (Vec::new(), Vec::new());
    let mut intended = BTreeMap::<&str, Vec<Row<'_>>>::new();
    for (case, runs) in results {
        let mut by_price = BTreeMap::<_, Vec<_>>::new();
        for difference in runs.differences() {
            let price = prices.iter().find(|price| price.covers(case, &difference));
            let reason = price.map(|price| price.reason.as_str());
            by_price.entry(reason).or_default().push(difference);
        }
        for (reason, differences) in by_price {
            let rows = reason.map_or(&mut worse, |reason| intended.entry(reason).or_default());
            rows.push((case, describe(&differences, runs)));
        }
        if let Some(fault) = runs.common_fault().filter(|_| case.lasting_peers() > 0) {
            wrong.push((*case, fault.to_owned()));
        }
    }

    section("Wrong in both versions, beside a running peer", wrong);
    for (reason, rows) in intended {
        section(&format!("Intended: {reason}"), rows);
    }
    let count = worse.len();
    section("WORSE than the release", worse);
    count
}

fn describe(differences: &[Difference], runs: &Runs) -> String {
    let show = |it: &Difference| format!("{} {:.1} → {:.1}", it.measure, it.release, it.tree);
    let mut text = Vec::from_iter(differences.iter().map(show))
        .join(", ")
        .replace(".0", "");
    if differences.iter().any(|it| it.measure == "warnings") {
        for warning in runs.new_warnings(&runs.tree[0]) {
            text += &format!("\n        {warning:.150}");
        }
    }
    text
}

/// Groups the rows by the value that most of them share, and the rest likewise.
fn section(title: &str, mut rows: Vec<Row<'_>>) {
    if !rows.is_empty() {
        println!("\n{title}");
    }
    while !rows.is_empty() {
        let has = |(case, _): &Row<'_>, value| case.values.contains(&value);
        let values = rows
            .iter()
            .flat_map(|(case, _)| case.values.iter().copied());
        let shared = values.max_by_key(|value| rows.iter().filter(|row| has(row, value)).count());
        println!("  {}", shared.unwrap_or("no unusual value"));
        for (case, text) in rows.extract_if(.., |row| shared.is_none_or(|value| has(row, value))) {
            println!("    {:<40}{text}", case.name());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use trunkline_interop::workspace;

    use super::*;
    use crate::outcome::Outcome;

    #[test]
    fn price_covers_only_its_cases_and_measures_up_to_its_bound() {
        let prices = Price::parse_all("# a comment\n\nfly,droplets | boot 16 | why").unwrap();
        let cases = Case::all();
        let fails = |name: &str, seconds, exits| {
            let case = cases.iter().find(|case| case.name() == name).unwrap();
            let boot = Duration::from_secs(seconds);
            let tree = vec![Outcome {
                boot,
                exits,
                ..Outcome::default()
            }];
            let release = vec![Outcome::default()];
            print(&[(case, Runs { tree, release })], &prices) == 1
        };
        assert!(!fails("fly+caller", 15, false));
        assert!(fails("fly+caller", 17, false));
        assert!(fails("fly+caller", 15, true));
        assert!(fails("ordinary", 15, false));
    }

    #[test]
    fn file_of_prices_is_read_and_a_mistake_names_its_line() {
        let text = std::fs::read_to_string(workspace::root().join(PRICES)).unwrap();
        Price::parse_all(&text).unwrap();
        for line in ["fly | boot 1", "fly | boots 1 | why", "flyy | boot 1 | why"] {
            let error = Price::parse_all(&format!("\n{line}")).unwrap_err();
            assert_eq!(error.to_string(), "interop/prices.txt:2");
        }
    }
}
