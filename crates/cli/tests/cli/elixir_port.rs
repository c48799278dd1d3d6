//! What the Elixir package needs of the binary.

use crate::manual::root;
use crate::support::TRUNKLINE;

#[test]
fn binary_has_the_protocol_of_the_package() {
    let agent = std::fs::read_to_string(root().join("elixir/lib/trunkline/agent.ex")).unwrap();
    let mut lines = agent.lines();
    let number = lines.find_map(|line| line.strip_prefix("  @protocol "));
    let marker = format!("trunkline-port-protocol:{};", number.unwrap());

    let grep = std::process::Command::new("grep")
        .args(["-aq", &marker, TRUNKLINE])
        .env("LC_ALL", "C")
        .status();
    assert!(grep.unwrap().success(), "the binary lacks {marker}");
}
