//! The child of the guide to Mnesia, and `doctor` after a deploy that changes the names.

use std::fs;

use anyhow::{Context as _, Result};
use trunkline_interop::mnesia::Role::Idle;
use trunkline_interop::mnesia::{Fleet, PATIENCE, name};
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

const WRITE: &str = "inspect(:mnesia.transaction(fn -> :mnesia.write({:sessions, 1, 1}) end))";

#[test]
fn nodes_that_start_together_share_a_table_and_doctor_names_the_members_that_go() -> Result<()> {
    let guide = workspace::root().join("docs/guides/mnesia.md");
    let guide = fs::read_to_string(guide)?;
    let mut blocks = guide
        .split("```")
        .filter_map(|it| it.strip_prefix("elixir"));
    let child = blocks
        .find(|it| it.contains(":trans"))
        .context("the child")?;

    let mut fleet = Fleet::new(3)?;
    fleet.variables = vec![("STORE", child.to_owned().leak())];
    (1..=3).try_for_each(|n| fleet.set_listed(n, true))?;
    (1..=3).try_for_each(|n| fleet.start(n, Idle))?;
    fleet.until_whole();
    let copies = "length(:mnesia.table_info(:sessions, :where_to_write))";
    assert_eq!(fleet.eval(1, copies)?, "3");

    retire(&mut fleet, 3)?;
    let said = until_doctor(&fleet, "mnesia_unlisted");
    assert!(said.code == 0 && said.out.contains(&name(3)), "{said:?}");

    retire(&mut fleet, 2)?;
    let said = until_doctor(&fleet, "mnesia_no_majority");
    assert_eq!(said.code, 1, "{said:?}");
    assert!(fleet.eval(1, WRITE)?.contains("no_majority"));

    let [second, third] = [2, 3].map(name);
    for step in [
        "change_table_majority(:sessions, false)",
        &format!("del_table_copy(:schema, :\"{second}\")"),
        &format!("del_table_copy(:schema, :\"{third}\")"),
        "change_table_majority(:sessions, true)",
    ] {
        fleet.eval(1, &format!("{{:atomic, :ok}} = :mnesia.{step}; 1"))?;
    }
    assert!(fleet.eval(1, WRITE)?.contains("atomic"));
    until_doctor(&fleet, "with all of its db_nodes");
    Ok(())
}

fn retire(fleet: &mut Fleet, n: u8) -> Result<()> {
    fleet.set_listed(n, false)?;
    fleet.stop(n)
}

fn until_doctor(fleet: &Fleet, text: &str) -> Said {
    wait::until(text, PATIENCE, || {
        let mut doctor = fleet.host(1).command(workspace::trunkline());
        let said = wait::seen(Said::of(doctor.args(["doctor", "--json"])).ok()?);
        said.out.contains(text).then_some(said)
    })
}
