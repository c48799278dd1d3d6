//! What a member reports about paths and names, in the form `what · where · what to do`.

use trunkline_proto::{NodeName, Reason, some_of};
use trunkline_reconcile::healing::{Hold, Path};

/// At most this many paths are named. The status has all of them.
const SHOWN: usize = 4;

/// Something that needs a person, or its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Alert {
    /// The ends of these paths can't connect.
    Broken {
        /// The paths.
        paths: Vec<Path>,
        /// The failed lookups behind some of them.
        causes: Vec<Hold>,
    },
    /// They can again.
    Repaired(Vec<Path>),
    /// The member was connected although this path is broken.
    DialsByItself(Path),
    /// A join is held back.
    HeldBack(Hold),
    /// A member can't connect to a visible node that no source lists.
    Guest {
        /// The member.
        member: NodeName,
        /// The unlisted node.
        guest: NodeName,
    },
    /// Two nodes have this name. The reason says where.
    Duplicate(NodeName, Reason),
    /// Only one has it now.
    DuplicateOver(NodeName),
}

impl Alert {
    /// Whether it is the end of an earlier alert.
    pub const fn is_over(&self) -> bool {
        matches!(self, Self::Repaired(_) | Self::DuplicateOver(_))
    }

    /// What to do about it. Empty for an end.
    pub fn fix(&self) -> String {
        match self {
            Self::Broken { paths, causes } => {
                let lookup = causes.first().map(|it| format!("{it}: {}", it.fix()));
                let ports = "open the distribution port and EPMD's (4369) between these hosts";
                let ports = (causes.len() < paths.len()).then(|| ports.to_owned());
                return Vec::from_iter(lookup.into_iter().chain(ports)).join("; for the other pairs, ");
            }
            Self::DialsByItself(_) => {
                "repair the path; if a call of the application made the link, -kernel dist_auto_connect never prevents that"
            }
            Self::HeldBack(cause) => cause.fix(),
            Self::Guest { .. } => "start that node with -hidden, or stop it",
            Self::Duplicate(_, why) => why.cure(),
            Self::Repaired(_) | Self::DuplicateOver(_) => "",
        }
        .to_owned()
    }

    /// The line in the log of the member `me`.
    pub fn line(&self, me: &NodeName) -> String {
        let fix = self.fix();
        match self {
            Self::Broken { paths, .. } => format!(
                "{} can't connect, so the nodes can't all be in one cluster · {me} · {fix}",
                list(paths)
            ),
            Self::Repaired(paths) => format!("{} can connect again · {me}", list(paths)),
            Self::DialsByItself(path) => format!(
                "this node was connected although {path} can't connect, so OTP has cut links between other nodes · {me} · {fix}",
            ),
            Self::HeldBack(cause) => format!("a join is held back: {cause} · {me} · {fix}"),
            Self::Guest { member, guest } => format!(
                "{member} can't connect to the visible node {guest}, which no source lists, so OTP may cut links between \
                 members · {me} · {fix}"
            ),
            Self::Duplicate(name, why) => format!("{why} · {name} · {fix}"),
            Self::DuplicateOver(name) => {
                format!("two nodes no longer answer with this name · {name}")
            }
        }
    }
}

fn list(paths: &[Path]) -> String {
    some_of(SHOWN, paths)
}
