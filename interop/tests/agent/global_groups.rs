//! `global` makes no link between two groups.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::agent::Place;
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Otp;
use trunkline_interop::wait;

const COOKIE: &str = "QWERTZUIOPASDFGHJKLYX";
const PATIENCE: Duration = Duration::from_secs(120);
const GROUPS: &str = "[{web, ['hub@10.20.0.1', 'web@10.20.0.1']}, {db, ['db@10.20.0.1']}]";

#[test]
fn direct_joins_keep_groups_apart_and_doctor_passes() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let start = |alive| {
        let flags = ["+S", "1", "-kernel", "global_groups", GROUPS];
        Otp::on(&host, &format!("{alive}@10.20.0.1"), COOKIE, &flags)
    };
    let (hub, web, db) = (start("hub")?, start("web")?, start("db")?);
    let place = Place::new(&host, hub.name(), COOKIE);
    place.list(&[hub.name(), web.name(), db.name()])?;
    let file = host.dir().join("trunkline.toml");
    fs::write(
        &file,
        fs::read_to_string(&file)? + "[engine]\njoins = 'direct'\n",
    )?;
    let agent = place.run("agent.log")?;
    let until_links = |count| {
        wait::until("the link to db", PATIENCE, || {
            (agent.count("INFO connected", db.name()) == count).then_some(())
        });
    };

    until_links(1);
    db.eval("disconnect_node('hub@10.20.0.1')")?;
    until_links(2);

    let said = place.say(&["doctor", "--timeout=60s"])?;
    let missing = "not connected: db@10.20.0.1 - web@10.20.0.1";
    assert!(said.code == 0 && said.out.contains(missing), "{said:?}");
    assert_eq!(db.eval("nodes()")?, "['hub@10.20.0.1']");
    Ok(())
}
