//! How the attached node dials: the form of its name, and the module that finds its peers.

use trunkline_etf::Term;
use trunkline_node::Target;
use trunkline_node::probe::{Depth, ProbeConfig, probe};
use trunkline_proto::{NameForm, Reason};

use crate::beam::calls::{ANSWER_LIMIT, Beam, address};
use crate::member::MemberError;
use crate::remote::eval::{Program, Route};

static LOCATE: Program = Program::new(include_str!("locate.erl"));

/// What doesn't change while the node runs.
#[derive(Clone, Debug)]
pub(super) struct LocalNode {
    /// Where the agent reaches the node.
    pub(super) target: Target,
    /// The node's port, which stays valid when its EPMD ends.
    pub(super) port: Option<u16>,
    /// Whether the node was started with `-name` and its host has no dot.
    lacks_dot: bool,
    pub(super) has_epmd_module: bool,
    pub(super) is_rust: bool,
}

impl LocalNode {
    /// A node that doesn't know a function counts as an ordinary one.
    pub(super) async fn read(
        beam: &Beam,
        target: Target,
        probing: &ProbeConfig,
        is_rust: bool,
    ) -> Result<Self, MemberError> {
        let ask = async |function| match beam.ask("net_kernel", function, vec![]).await {
            Err(MemberError::Failed(_)) => Ok(Term::nil()),
            answer => answer,
        };
        let (state, module) = tokio::try_join!(ask("get_state"), ask("epmd_module"))?;
        let config = ProbeConfig {
            depth: Depth::Epmd,
            ..probing.clone()
        };
        let found = Box::pin(probe(&config, &target)).await.result;

        let domain = state.as_map().and_then(|it| it.get_atom("name_domain"));
        Ok(Self {
            port: found.map_or(target.port, |it| it.port),
            lacks_dot: target.name.form() == NameForm::Short
                && domain.is_some_and(|it| it.is_atom("longnames")),
            has_epmd_module: module.as_atom().is_some_and(|it| *it != "erl_epmd"),
            is_rust,
            target,
        })
    }

    /// Fails if the node's own name rules out a dial of `peer`.
    pub(super) fn check_form(&self, peer: &Target) -> Result<(), Reason> {
        match (self.target.name.form(), peer.name.form()) {
            _ if self.lacks_dot => Err(Reason::LONG_NAME_WITHOUT_DOT),
            (NameForm::Short, NameForm::Long) => Err(Reason::SHORT_NAMES_BY_ADDRESS),
            _ => Ok(()),
        }
    }

    /// `peer` with the address and the port that the node's `-epmd_module` gives, if it has one.
    pub(super) async fn locate(&self, beam: &Beam, peer: Target) -> Target {
        if !self.has_epmd_module {
            return peer;
        }
        let route = Route::new(&beam.node, &beam.name, ANSWER_LIMIT);
        let name = Term::binary(peer.name.as_str().as_bytes().to_vec());
        let found = LOCATE.run(route, &[("Node", name)]).await;
        let found = found.ok().and_then(|found| {
            let port = found.as_tuple()?.get(2)?.as_u64()?.try_into().ok()?;
            Some((address(&found)?, port))
        });
        match found {
            Some((address, port)) => peer.at(address).on_port(port),
            None => peer,
        }
    }

    /// The reason for a failed dial, if the node finds no address for the peer's host. The agent
    /// may have one from a source.
    pub(super) async fn unresolved(&self, beam: &Beam, peer: &Target) -> Option<Reason> {
        let host = peer.name.host();
        let is_looked_up = !self.has_epmd_module && peer.name.ip().is_none();
        (is_looked_up && beam.address(host).await == Ok(None)).then(|| Reason::Unresolved {
            host: host.to_owned(),
            detail: format!("the name doesn't resolve on {}", beam.name),
        })
    }
}
