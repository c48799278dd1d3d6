//! The alarm `duplicate_name`. The attached member finds the names.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use tokio::sync::watch::Receiver;
use trunkline_proto::{NodeName, Reason};

use super::code::DUPLICATE_NAME;
use super::{ActiveAlarm, LiveHealth};

/// Runs until the member is dropped.
pub(super) async fn watch(
    health: Arc<LiveHealth>,
    mut names: Receiver<BTreeMap<NodeName, [IpAddr; 2]>>,
) {
    while names.changed().await.is_ok() {
        let alarms = names.borrow_and_update().iter().map(alarm).collect();
        health.alarms.set(DUPLICATE_NAME, alarms);
    }
}

fn alarm((name, places): (&NodeName, &[IpAddr; 2])) -> ActiveAlarm {
    let why = Reason::duplicate_name(name, *places);
    ActiveAlarm {
        peer: Some(name.to_string()),
        text: why.to_string(),
        cure: why.cure().to_owned(),
        ..ActiveAlarm::default()
    }
}
