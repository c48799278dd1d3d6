//! Beside a database only DigitalOcean's word on a Droplet lets the agents drop its node.

use anyhow::Result;
use trunkline_interop::reliability::{Setup, Source};

use crate::dead_hosts::{UNLISTED_AND_DUE, hosts};
use crate::drops::{Reason, Watched};

#[test]
fn mnesia_member_stays_without_tag_and_network_and_is_dropped_once_deleted() -> Result<()> {
    let mut fleet = Watched::start(Setup {
        source: Source::Api,
        ..hosts(3)
    })?;
    fleet.mesh.start_mnesia(&[1, 2, 3])?;
    fleet.mesh.count_in_mnesia(1)?;

    fleet.mesh.blip(3)?;
    fleet.mesh.set_listed(3, false)?;
    fleet.keeps_all_links(UNLISTED_AND_DUE);

    let stalled = fleet.mesh.count_of_mnesia(2)?;
    fleet.mesh.lose_host(3)?;
    fleet.until_dropped(3, Reason::Unlisted, &[1, 2]);
    fleet.until("writes go on", || {
        let count = fleet.mesh.count_of_mnesia(2).ok()?;
        (count > stalled + 1).then_some(())
    });
    Ok(())
}
