//! The pages that a new user reads first are short, and agree with each other.

use crate::manual::{pages, prose, read, root};

/// The most words that a page may have. CONTRIBUTING.md says where the rest goes.
const BUDGETS: [(&str, usize); 17] = [
    ("README.md", 750),
    ("elixir/README.md", 700),
    ("docs/install.md", 550),
    ("docs/how-it-works.md", 800),
    ("docs/reliability.md", 450),
    ("docs/guides/moving.md", 600),
    ("docs/guides/singletons.md", 650),
    ("docs/guides/fly.md", GUIDE),
    ("docs/guides/kubernetes.md", GUIDE),
    ("docs/guides/docker.md", GUIDE),
    ("docs/guides/droplets.md", GUIDE),
    ("docs/guides/systemd.md", GUIDE),
    ("docs/guides/other-platforms.md", GUIDE),
    ("docs/guides/laptop.md", GUIDE),
    ("docs/guides/relx.md", GUIDE),
    ("docs/guides/gleam.md", GUIDE),
    ("docs/guides/rabbitmq-and-ejabberd.md", GUIDE),
];

const GUIDE: usize = 550;

#[test]
fn first_pages_keep_their_budgets() {
    let counted = BUDGETS.map(|(name, budget)| (name, words(&page(name)), budget));
    let over = Vec::from_iter(counted.iter().filter(|(_, words, budget)| words > budget));
    assert!(over.is_empty(), "page, words and budget: {over:?}");
}

#[test]
fn words_are_counted_outside_code_blocks_and_generated_tables() {
    let text = "# One\n- [two `three`](no.md)\n```sh\nno\n```\n| four | · |\n|---|---|\n\
                <!-- summary -->\n| no |\n<!-- end -->\nfive";
    assert_eq!(words(text), 5);
}

/// `interop/tests/packaging/release_move.rs` deploys the guide's lines, and `release_fly.rs` the
/// README's. `learn` can merge two applications, and leaves dead members in Mnesia.
#[test]
fn readmes_show_the_three_lines_of_the_guide_and_one_name_for_fly() {
    let diff = |name| {
        let text = page(name);
        let (_, rest) = text.split_once("```diff\n").unwrap();
        rest.split_once("```").unwrap().0.to_owned()
    };
    let guide = diff("docs/guides/moving.md");
    assert_eq!(guide.lines().filter(|it| it.starts_with('+')).count(), 3);
    assert!(!guide.contains("learn"));
    let on_fly = diff("README.md");
    let (_, name) = on_fly
        .strip_prefix(&guide)
        .unwrap()
        .split_once("\n+")
        .unwrap();
    assert_eq!(
        name,
        "export RELEASE_NODE=\"${FLY_APP_NAME}@${FLY_PRIVATE_IP}\"\n"
    );
    assert!(page("docs/guides/fly.md").contains(name));
    assert_eq!(diff("elixir/README.md"), guide);
}

/// The child takes the library's place, for every strategy.
#[test]
fn each_diff_replaces_the_librarys_child_in_place() {
    let mut seen = 0;
    for (name, _) in BUDGETS {
        let text = page(name);
        for (line, next) in text.lines().zip(text.lines().skip(1)) {
            if line.starts_with("-{DNSCluster,") || line.starts_with("-{Cluster.Supervisor,") {
                assert!(next.starts_with("+{Trunkline, "), "{name}: {next}");
                seen += 1;
            }
        }
        let has_child = text.contains("{Trunkline, ");
        let has_link = text.contains("boot.md#the-place-in-the-tree");
        assert!(has_link || !has_child, "{name}");
    }
    assert!(seen >= 7, "only {seen} diffs");
}

#[test]
fn code_in_the_readme_and_the_guide_for_droplets_fits_100_columns() {
    for name in ["README.md", "docs/guides/droplets.md"] {
        let text = page(name);
        for line in text.split("```").skip(1).step_by(2).flat_map(str::lines) {
            assert!(line.chars().count() <= 100, "{name}: {line}");
        }
    }
}

#[test]
fn readme_shows_a_singleton_and_then_doctor() {
    let readme = page("README.md");
    let (job, _) = readme.split_once("```console\n").unwrap();
    let singleton = "```elixir\n{Trunkline.Singleton, MyApp.Counter},\n```";
    assert!(job.contains(singleton) && page("docs/guides/singletons.md").contains(singleton));

    let example = |text: &str| {
        let (_, rest) = text.split_once("```console\n").unwrap();
        rest.split_once("```").unwrap().0.to_owned()
    };
    assert_eq!(example(&readme), example(&page("elixir/README.md")));
}

#[test]
fn readme_index_and_each_platform_lead_to_the_alerts_and_the_gate() {
    let guides = [
        "fly",
        "kubernetes",
        "docker",
        "droplets",
        "systemd",
        "other-platforms",
    ];
    let guides = guides.map(|name| format!("docs/guides/{name}.md"));
    let leads =
        |line: &str| line.contains("alarms.md#telemetry") && line.contains("#after-a-deploy");
    for name in guides
        .iter()
        .map(String::as_str)
        .chain(["README.md", "docs/README.md"])
    {
        assert!(page(name).lines().any(leads), "{name}");
    }
}

/// A `*` in its place would fail under `kubectl exec`, which starts no shell.
#[test]
fn path_of_the_command_in_a_release_has_this_version() {
    let expected = concat!("-", env!("CARGO_PKG_VERSION"), "/priv/trunkline");
    let mut seen = 0;
    for page in ["docs", "elixir"]
        .iter()
        .flat_map(|it| pages(&root().join(it)))
        .chain([root().join("README.md")])
    {
        // The check after a deploy puts the folder on the PATH.
        let text = read(&page).replace("/priv:", "/priv/trunkline:");
        let rests = text.split("lib/trunkline").skip(1);
        let paths = rests.filter_map(|rest| rest.split_whitespace().next());
        // The folder in `_build` has no version.
        for path in paths.filter(|path| path.contains("/priv/") && !path.starts_with('/')) {
            assert!(path.starts_with(expected), "{}: {path}", page.display());
            seen += 1;
        }
    }
    assert!(seen >= 4, "only {seen} paths");
}

#[test]
fn figures_in_the_readme_are_those_of_the_reliability_page() {
    let faults = [
        "rolling deploy",
        "rolling deploy",
        "DNS fails",
        "drops packets",
        "is deleted",
        "loses power",
        "while shutting down",
    ];
    let (readme, reliability) = (page("README.md"), page("docs/reliability.md"));
    let (_, table) = readme.split_once("| libcluster | dns_cluster |\n").unwrap();
    let shown = Vec::from_iter(rows(table.split_once("\n\n").unwrap().0).skip(1));
    assert_eq!(shown.len(), faults.len());

    for (row, words) in shown.iter().zip(faults) {
        let figure = match row[0].split(' ').next() {
            Some("Time") => "time with two singletons",
            Some("Lost") => "lost broadcasts",
            _ => "time without a singleton",
        };
        let of_fault = rows(&reliability).skip_while(|it| !it[0].contains(words));
        let mut of_fault = of_fault.take_while(|it| it[0].is_empty() || it[0].contains(words));
        let measured = of_fault.find(|it| it[1] == figure).unwrap();
        let [package, dead_after, libcluster, dns_cluster] = [2, 3, 4, 5].map(|column| {
            let cell = measured[column].trim_matches('*');
            match cell
                .strip_suffix(" s")
                .filter(|_| row[0].starts_with("No "))
            {
                Some(seconds) => format!("{:.0} s", seconds.parse::<f64>().unwrap()),
                None => cell.to_owned(),
            }
        });
        assert!(row[0].contains(words), "{row:?}");
        assert_eq!(row[1..], [package, libcluster, dns_cluster]);
        assert!(!row[0].contains("dead_after") || row[0].contains(&dead_after));
    }
}

fn page(name: &str) -> String {
    read(&root().join(name))
}

/// The cells of each line of a table.
fn rows(text: &str) -> impl Iterator<Item = Vec<String>> {
    let lines = text.lines().filter_map(|line| line.strip_prefix('|'));
    lines.map(|line| Vec::from_iter(line.split_terminator('|').map(|it| it.trim().to_owned())))
}

/// The words outside code blocks and generated tables.
fn words(text: &str) -> usize {
    let mut is_generated = false;
    let lines = prose(text).into_iter().filter(|line| {
        let is_marker = line.starts_with("<!--");
        if is_marker {
            is_generated = ["<!-- summary -->", "<!-- sources -->"].contains(line);
        }
        !is_marker && !is_generated
    });

    let words = lines.flat_map(str::split_whitespace);
    let words = words.filter(|word| word.contains(char::is_alphanumeric));
    words.count()
}
