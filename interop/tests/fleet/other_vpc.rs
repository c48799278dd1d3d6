//! The tag lists a Droplet of another VPC.

use trunkline_interop::digitalocean::Droplet;
use trunkline_interop::fleet::{COOKIE, Fleet, Naming, PATIENCE, Settings};
use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
use trunkline_interop::wait;

const CAUSE: &str = "that Droplet is in another VPC, elsewhere";

#[test]
fn log_status_and_doctor_name_the_vpc() {
    let mut fleet = Fleet::new(Settings::default()).unwrap();
    fleet.create(1, Naming::Trunkline).unwrap();
    let mut far = Droplet::at(2, "far", [10, 20, 0, 2].into()).tagged(&["web"]);
    far.vpc_uuid = "elsewhere".into();
    fleet.api.put(far);
    let own = fleet.member(1);
    let _node = Otp::on(&own.host, &own.node, COOKIE, &[]).unwrap();

    let names_it = |verb| {
        let said = Said::of(&mut fleet.trunkline(1, &[verb, "--json"]).unwrap()).unwrap();
        assert!(said.out.contains(CAUSE), "{said:?}");
    };
    names_it("doctor");

    let agent = fleet.agent(1).unwrap();
    wait::until("the warning", PATIENCE, || agent.output().find(CAUSE));
    names_it("status");
    names_it("doctor");
}
