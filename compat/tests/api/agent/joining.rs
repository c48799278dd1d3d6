//! The first round, and joins that are held back.

use tokio::sync::mpsc::UnboundedReceiver;
use trunkline::low_level::{ClusterEvent, Joins};
use trunkline_agent::AgentError;
use trunkline_agent::admin::View;
use trunkline_agent::config::AgentConfig;
use trunkline_agent::identity::Identity;
use trunkline_agent::service::Agent;
use trunkline_agent::socket::LocalAgent;
use trunkline_agent::status::{AgentStatus, PeerStatus, ReasonStatus};
use trunkline_discovery::platform::{Env, FoundCookie};
use trunkline_reconcile::healing::Hold;

use super::Fixed;
use crate::future;

reads! { AgentConfig { joins: Joins } }

const _: fn(AgentConfig, Identity, FoundCookie, &Env) = |config, identity, cookie, env| {
    future::<Result<Agent, AgentError>>(Agent::start_before_application(
        config, identity, cookie, env,
    ))
};
const _: fn(&Agent) = |this| future::<()>(Agent::first_round(this));
const _: fn(&Agent) -> UnboundedReceiver<ClusterEvent> = Agent::events;

const _: fn(&Fixed) -> Option<bool> = View::first_round_ended;
const _: fn(&LocalAgent) -> Option<bool> = LocalAgent::first_round_ended;

const _: for<'a> fn(&'a AgentStatus, &[String; 2]) -> Option<&'a ReasonStatus> =
    AgentStatus::cause_of;
const _: fn(&PeerStatus) -> bool = PeerStatus::runs_other_image;

implements!(ReasonStatus: for<'a> From<&'a Hold>);
const _: fn(&ReasonStatus) -> bool = ReasonStatus::is_hold;
