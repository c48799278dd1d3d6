//! Runs a [`Scope`] as a process, and carries out its effects.

use std::mem;
use std::sync::{Arc, Mutex};

use trunkline_etf::Atom;

use super::monitor::Monitors;
use super::scope::{Effect, Scope};
use crate::lock::lock;
use crate::router::Router;
use crate::service::Service;
use crate::wakers::Wakers;
use crate::{Dest, Process};

#[derive(Clone)]
pub(super) struct Server(Arc<Mutex<State>>);

pub(super) struct State {
    pub(super) scope: Scope,
    pub(super) monitors: Monitors,
    service: Service,
}

impl Server {
    pub(super) fn start(router: &Arc<Router>, name: &Atom) -> Option<Self> {
        let (service, process) = Service::start(router, name)?;
        let state = State {
            scope: Scope::new(process.pid()),
            monitors: Monitors::default(),
            service,
        };
        let server = Self(Arc::new(Mutex::new(state)));
        router
            .life
            .start(format!("the pg scope {name}"), server.clone().run(process));
        Some(server)
    }

    async fn run(self, mut process: Process) {
        while let Some(message) = process.recv().await {
            self.with(|state| {
                if let Some(input) = state.service.input(message) {
                    state.scope.handle(input);
                }
            });
        }
        let mut wakers = Wakers::default();
        lock(&self.0).service.stop();
        lock(&self.0).monitors.close(&mut wakers);
        wakers.wake();
    }

    pub(super) fn is_running(&self) -> bool {
        lock(&self.0).service.is_running()
    }

    /// Calls `act` and carries out the effects under one lock, which keeps them in order. `None`:
    /// the scope has stopped.
    pub(super) fn with<T>(&self, act: impl FnOnce(&mut State) -> T) -> Option<T> {
        let mut state = lock(&self.0);
        if !state.service.is_running() {
            return None;
        }
        let result = act(&mut state);
        let mut wakers = Wakers::default();
        for effect in mem::take(&mut state.scope.effects) {
            match effect {
                Effect::SendToNode(node, message) => state.service.send_to_node(&node, &message),
                Effect::Send(to, message) => {
                    state.service.send(&to.node, &Dest::Pid(&to), &message)
                }
                Effect::Monitor(pid) => state.service.monitor(pid),
                Effect::Demonitor(pid) => state.service.demonitor(&pid),
                Effect::Notify(event) => state.monitors.notify(&event, &mut wakers),
                Effect::Overflow(node) => tracing::warn!(
                    "ignoring the pg groups of {node} until it connects again · they take more than 256 MiB in one \
                     scope · look for processes there that join and never leave"
                ),
            }
        }
        drop(state);
        wakers.wake();
        Some(result)
    }
}
