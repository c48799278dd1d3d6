//! What the workflows for GitHub must have, beyond what actionlint checks.

const CI: &str = include_str!("../../.github/workflows/ci.yml");
const LONG: &str = include_str!("../../.github/workflows/long.yml");
const RELEASE: &str = include_str!("../../.github/workflows/release.yml");

#[test]
fn containers_of_the_tests_can_run_podman_beside_systemd() {
    for workflow in [CI, LONG, RELEASE] {
        let options = Vec::from_iter(workflow.lines().filter(|it| it.contains("--privileged")));
        assert!(!options.is_empty(), "{workflow}");
        for line in options {
            assert!(line.contains(" --cgroupns=host"), "{line}");
            assert!(line.contains(" --volume /tmp"), "{line}");
        }
    }
}

#[test]
fn only_the_dry_run_has_the_address_of_the_release() {
    let mut steps = RELEASE.split("\n      - ");
    let with_address = |step: &&str| step.contains("TRUNKLINE_RELEASE");
    let first = steps.find(with_address).unwrap();
    assert!(
        first.starts_with("run: cargo xtask release --dry-run"),
        "{first}"
    );
    assert_eq!(steps.find(with_address), None);
}

#[test]
fn publishing_waits_for_builds_tests_book_and_dry_run_but_not_for_the_long_tier() {
    let needs = RELEASE
        .lines()
        .filter_map(|it| it.strip_prefix("    needs: "));
    let expected = ["[linux, macos]", "[test, dry-run, book]", "publish"];
    assert_eq!(Vec::from_iter(needs), expected);
    assert!(!RELEASE.contains("long.yml") && !RELEASE.contains("test --all"));
}
