//! The line of `status` and `doctor` for the Fly Machines that run another image.

use trunkline_reconcile::other_image::{FIX, TEXT};

use crate::console::output::list;

/// `fdaa::2 runs another image and is kept apart · …`. `None` without such a peer.
pub(crate) fn line<'a>(peers: impl IntoIterator<Item = &'a str>) -> Option<String> {
    // No node has the listed name, so only the address is shown.
    let hosts = peers.into_iter().filter_map(|name| name.rsplit('@').next());
    let hosts: Vec<_> = hosts.collect();
    let each = match hosts.len() {
        0 => return None,
        1 => "",
        _ => "each of ",
    };
    Some(format!("{each}{} {TEXT} · {FIX}", list(hosts)))
}
