//! The names in Fly's private DNS.

use crate::platform::fly;

/// Fly's own top-level domain.
const INTERNAL: &str = ".internal";

/// One query: the machines that all of these names list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Wanted {
    /// One name, or that of a region and that of a process group.
    pub(super) names: Vec<String>,
    /// The labels of every listed machine: `region`, `process_group`.
    pub(super) labels: Vec<(&'static str, String)>,
    /// Whether it selects a part of an app. A missing name then means that no such machine is
    /// running.
    pub(super) part: bool,
}

impl Wanted {
    /// A given name.
    pub(super) fn query(query: String) -> Self {
        Self {
            names: vec![query],
            labels: Vec::new(),
            part: false,
        }
    }

    /// One query for each region, or one for all. Fly has no name for a process group in a region,
    /// so a machine must be in the lists of both.
    pub(super) fn of(app: &str, regions: &[String], group: Option<&str>) -> Vec<Self> {
        let of_group = group.map(|group| {
            let name = format!("{group}.process.{app}{INTERNAL}");
            (name, ("process_group", group.to_owned()))
        });
        let of_regions = regions.iter().map(|region| {
            let name = format!("{region}.{app}{INTERNAL}");
            Some((name, ("region", region.clone())))
        });
        let mut parts: Vec<_> = of_regions.collect();
        if parts.is_empty() {
            parts.push(None);
        }
        let each = parts.into_iter().map(|region| {
            let narrowed = region.into_iter().chain(of_group.clone());
            let (names, labels): (Vec<_>, Vec<_>) = narrowed.unzip();
            match names.is_empty() {
                true => Self::query(fly::query(app)),
                false => Self {
                    names,
                    labels,
                    part: true,
                },
            }
        });
        each.collect()
    }
}

/// The name of the list of an app's machines, with ids and regions.
pub(super) fn machines(app: &str) -> String {
    format!("vms.{app}{INTERNAL}")
}

/// The name of one machine.
pub(super) fn machine(id: &str, app: &str) -> String {
    format!("{id}.vm.{app}{INTERNAL}")
}

/// The name of the list of all machines in an organization, with their addresses.
pub(super) const INSTANCES: &str = "_instances.internal";

/// The app in a name: the part before `.internal`.
pub(crate) fn app_of(query: &str) -> Option<&str> {
    let query = query.strip_suffix('.').unwrap_or(query);
    let before = query.strip_suffix(INTERNAL)?;
    let app = before.rsplit('.').next().unwrap_or(before);
    is_label(app).then_some(app)
}

/// Whether the text can be one label of a name: an app, a region, or a machine's id.
pub(super) fn is_label(text: &str) -> bool {
    let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    (1..=63).contains(&text.len()) && text.chars().all(fits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn questions() {
        let names = |regions: &[&str], group| {
            let regions: Vec<_> = regions.iter().map(|r| (*r).to_owned()).collect();
            let all = Wanted::of("hello", &regions, group);
            all.iter()
                .map(|w| w.names.join(" and "))
                .collect::<Vec<_>>()
        };
        assert_eq!(names(&[], None), ["hello.internal"]);
        assert_eq!(
            names(&["iad", "ams"], None),
            ["iad.hello.internal", "ams.hello.internal"]
        );
        assert_eq!(names(&[], Some("web")), ["web.process.hello.internal"]);
        assert_eq!(
            names(&["iad"], Some("web")),
            ["iad.hello.internal and web.process.hello.internal"]
        );
    }

    #[test]
    fn the_app_of_a_query() {
        for (query, app) in [
            ("hello.internal", Some("hello")),
            ("iad.hello.internal.", Some("hello")),
            ("top3.nearest.of.hello.internal", Some("hello")),
            ("hello.example.com", None),
            ("internal", None),
            (".internal", None),
        ] {
            assert_eq!(app_of(query), app, "{query}");
        }
    }
}
