//! Reads the files on this host when their agent doesn't answer.

use trunkline_agent::events::{Merged, Stored};
use trunkline_agent::socket::LocalError;

use crate::console::failure::Failure;
use crate::context::Context;
use crate::reach::agents;
use crate::reach::peer::PeerArgs;

/// The files for a command that has found no node to ask: those that NODE names. Without NODE, and
/// while its own agent is down, those of all nodes that no agent answers for.
pub(super) async fn without_peer(args: &PeerArgs, cx: &Context) -> Vec<Stored> {
    let mut files = Stored::all(&cx.env);
    match &args.node {
        // The node behind a tunnel is on another host.
        _ if args.connection.via.is_some() => files.clear(),
        Some(name) => files.retain(|it| it.node.as_str() == name || it.node.alive() == name),
        None => match agents::own(cx).await {
            Err(LocalError::None { .. }) => {}
            Err(LocalError::OtherReleases { nodes, .. }) => {
                files.retain(|file| !nodes.contains(&file.node.to_string()));
            }
            _ => files.clear(),
        },
    }
    files
}

/// Reads the first of `files`, and the others that were written since `from_ms`. Returns those that
/// could be read.
pub(super) fn read(merged: &mut Merged, files: Vec<Stored>, from_ms: u64) -> Vec<Stored> {
    let mut read = Vec::new();
    for (rank, file) in files.into_iter().enumerate() {
        if rank > 0 && file.written_ms < from_ms {
            break;
        }
        match merged.take_file(&file) {
            Ok(()) => read.push(file),
            Err(error) => {
                let what = format!("cannot read events: {error}");
                let place = file.path.display();
                Failure::operation(what, place.to_string(), "").warn();
            }
        }
    }
    read
}
