//! The destination of a call, a cast or a message.

use std::fmt;

use trunkline_etf::{Atom, Pid, Reference, Term};
use trunkline_node::Dest;
use trunkline_proto::NodeName;

use crate::{Error, Node};

/// Where a call, a cast or a message goes. The methods of [`Node`] convert each of these:
///
/// | Elixir | here |
/// |---|---|
/// | `pid` | `&pid` |
/// | `:name` | `atom!("name")` |
/// | `{:name, node}` | `(atom!("name"), &node)` |
/// | `{:global, :name}` | `To::global(atom!("name"))` |
#[derive(Clone, Debug)]
pub struct To<'a>(Kind<'a>);

#[derive(Clone, Debug)]
enum Kind<'a> {
    Direct(Dest<'a>),
    Global(Term),
}

impl To<'_> {
    /// `{:global, name}`. Each use looks the name up, so it follows a server that moves. A name is
    /// any term: a `&str` is a binary.
    pub fn global(name: impl Into<Term>) -> Self {
        Self(Kind::Global(name.into()))
    }

    pub(super) const fn is_global(&self) -> bool {
        matches!(self.0, Kind::Global(_))
    }

    /// Looks a global name up. The result borrows the pid from `found`.
    pub(super) fn resolve<'b>(
        &'b self,
        node: &Node,
        found: &'b mut Option<Pid>,
    ) -> Result<Dest<'b>, Error> {
        let name = match &self.0 {
            Kind::Direct(dest) => return Ok(dest.clone()),
            Kind::Global(name) => name,
        };
        *found = node.global().whereis(name);
        match found {
            Some(pid) => Ok(Dest::Pid(pid)),
            None if node.shared.options.hidden => Err(Error::Invalid(format!(
                "cannot find {self}: a hidden node gets no global names · remove .hidden()"
            ))),
            None => Err(Error::NoProcess(self.to_string())),
        }
    }
}

impl<'a, T: Into<Dest<'a>>> From<T> for To<'a> {
    fn from(dest: T) -> Self {
        Self(Kind::Direct(dest.into()))
    }
}

impl fmt::Display for To<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kind::Direct(Dest::Pid(pid)) => pid.fmt(f),
            Kind::Direct(Dest::Name(name)) => name.elixir().fmt(f),
            Kind::Direct(Dest::NameAt(name, node)) => write!(f, "{} on {node}", name.elixir()),
            Kind::Direct(Dest::Alias(alias)) => alias.fmt(f),
            Kind::Global(name) => write!(f, "{{:global, {}}}", name.elixir()),
        }
    }
}

/// A [`To`] that borrows nothing.
#[derive(Clone)]
pub(super) enum OwnedTo {
    Pid(Pid),
    Name(Atom),
    NameAt(Atom, NodeName),
    Alias(Reference),
    Global(Term),
}

impl OwnedTo {
    pub(super) fn new(to: To<'_>) -> Self {
        match to.0 {
            Kind::Direct(Dest::Pid(pid)) => Self::Pid(pid.clone()),
            Kind::Direct(Dest::Name(name)) => Self::Name(name),
            Kind::Direct(Dest::NameAt(name, node)) => Self::NameAt(name, node.clone()),
            Kind::Direct(Dest::Alias(alias)) => Self::Alias(alias.clone()),
            Kind::Global(name) => Self::Global(name),
        }
    }

    pub(super) fn as_to(&self) -> To<'_> {
        match self {
            Self::Pid(pid) => pid.into(),
            Self::Name(name) => name.into(),
            Self::NameAt(name, node) => (name, node).into(),
            Self::Alias(alias) => alias.into(),
            Self::Global(name) => To::global(name.clone()),
        }
    }
}
