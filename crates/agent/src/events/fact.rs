//! What a line of the log says, in keys. The fold reads these, and only shows the line's words.

use serde::{Deserialize, Serialize};

/// A fact names at most this many nodes of a list, or paths.
pub(super) const MAX_NAMED: usize = 256;

pub(super) type Text = Box<str>;

/// A `why` or `how` is the part of the line that an incident quotes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
#[rustfmt::skip]
pub(super) enum Fact {
    // A peer.
    CannotConnect { peer: Text, reason: Text, why: Text },
    /// The reporter has no link, although this peer answers.
    KeptOut { peer: Text, why: Text },
    /// It is dialled under another name than this listed one.
    Renamed { peer: Text },
    /// It is no longer dialled, because no source lists it.
    Forgotten { peer: Text },
    /// It is unlisted, and answers in another incarnation.
    Replaced { peer: Text },
    /// It is unlisted, and has not left.
    StillConnected { peer: Text },
    AskedToLeave { peer: Text },
    /// It is unlisted, and was disconnected as `on_removed` says.
    Disconnected { peer: Text },
    Unhealthy { peer: Text, topology: Text },
    Healthy { peer: Text, topology: Text },

    // Paths and names.
    Broken { paths: Vec<[Text; 2]> },
    Repaired { paths: Vec<[Text; 2]> },
    /// `cause` is the code that the status has.
    HeldBack { path: [Text; 2], cause: Text },
    /// The reporter was connected although this path is broken.
    DialsByItself { path: [Text; 2] },
    /// A member can't connect to this visible node, which no source lists.
    Guest { node: Text },
    Duplicate { name: Text, why: Text },
    DuplicateOver { name: Text },

    // Sources and topologies.
    SourceFailed { source: Text },
    SourceAnswers { source: Text },
    /// The answers of a source have the note in this line.
    SourceNote,
    /// They no longer have the note in that earlier line.
    NoteOver { line: Text },
    Listed { topology: Text, added: Vec<Text>, absent: Vec<Text> },
    WrongAnswers { topology: Text, without_self: bool },
    RightAgain { topology: Text },
    /// Many nodes went missing at once.
    Missing { topology: Text },
    /// A reload has removed it.
    TopologyRemoved { topology: Text },

    // The reporter's own node.
    /// The topology no longer lists it.
    Left { topology: Text },
    LeaveFailed { topology: Text },
    Returned { topology: Text },
    /// An operator has drained it, or taken it out.
    TakenOut,
    /// It was taken out, and this peer is connected again.
    Relinked { peer: Text },
    MemberAgain,
    CookieRefused,
    /// The agent has started before it.
    Waiting,
    /// It ends its old links, because the others had dropped it.
    WasDropped,

    /// `exec` saw a node end.
    Exit { how: Text },

    /// The fold needs nothing of this line, or the fact is of a later version.
    #[serde(other)]
    Other,
}

impl Fact {
    /// Its bytes in JSON.
    pub(super) fn size(&self) -> usize {
        serde_json::to_vec(self).map_or(0, |json| json.len())
    }
}
