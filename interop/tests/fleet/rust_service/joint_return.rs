//! Two of five Rust services are cut off and dropped together. When they return, they reach each
//! other before they reach the singleton's host.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::reliability::{Event, Kind};
use trunkline_interop::wait;

use super::PATIENCE;
use super::far_peers::{services, starts};

/// In milliseconds, a little less than they wait for the others. On an overloaded machine the join
/// can take longer, and a claim is then right.
const WAIT: u64 = 4500;

#[test]
fn two_nodes_that_return_together_wait_for_the_others_before_a_claim() -> Result<()> {
    let mut mesh = services(5, &[])?;
    // Only a node that a list has had can leave it.
    for n in 1..=5 {
        wait::until("a whole list", PATIENCE, || {
            mesh.log_of(n).find("5 nodes listed")
        });
    }
    let paths = [(1, 4), (1, 5), (2, 4), (2, 5), (3, 4), (3, 5)];
    mesh.cut(&paths)?;
    mesh.omit(&paths)?;
    for (on, peer) in paths {
        wait::until("the drop", PATIENCE, || {
            let mut events = mesh.events().into_iter();
            events.find(|it| it.on == on && matches!(it.kind, Kind::Down(n, _) if n == peer))
        });
    }

    // Only the new connections of the two get through, and host 1 refuses them. The two refuse
    // those of the others, so that no test of a path waits for its timeout.
    let returned = mesh.events().len();
    for n in 1..=5 {
        let resets = "tcp flags & rst != 0 accept";
        let rules = match n {
            1 => ["tcp sport 20000-21000 reject with tcp reset", resets],
            2 | 3 => ["tcp sport 20000-21000 accept", resets],
            _ => [
                "tcp dport 20000-21000 accept",
                "ip saddr 10.20.0.1-10.20.0.3 tcp flags & (syn|ack) == syn reject with tcp reset",
            ],
        };
        for rule in rules {
            let rule = format!("insert rule inet lab input {rule}");
            mesh.host(n).run("nft", &[&rule])?;
        }
    }
    for n in [4, 5] {
        let ports = "echo 20000 21000 >/proc/sys/net/ipv4/ip_local_port_range";
        mesh.host(n).run("sh", &["-c", ports])?;
    }
    wait::until("their new link to each other", PATIENCE, || {
        let mut events = mesh.events().into_iter().skip(returned);
        events.find(|it| it.on == 4 && it.kind == Kind::Up(5))
    });
    // The rest of the network returns later than they would claim the name.
    thread::sleep(Duration::from_secs(1));
    mesh.repair()?;
    mesh.omit(&[])?;
    assert!(mesh.until_whole(PATIENCE).is_some(), "{}", mesh.report());

    let events = mesh.events().split_off(returned);
    let is_leave = |it: &&Event| it.on >= 4 && matches!(it.kind, Kind::Down(..));
    let left = events.iter().find(is_leave).unwrap().at;
    let is_early = |it: &Event| it.kind == Kind::Singleton(true) && it.at < left + WAIT;
    assert!(
        !events.iter().any(is_early),
        "{events:?}\n{}",
        mesh.report()
    );
    println!("singletons have started on {:?}", starts(&mesh));
    wait::until("one singleton", PATIENCE, || {
        (mesh.singletons() == [1].into()).then_some(())
    });
    Ok(())
}
