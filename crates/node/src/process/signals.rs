//! Links, monitors and exit signals.

use trunkline_etf::{Atom, Pid, Reference, atom};
use trunkline_proto::NodeName;
use trunkline_proto::control::PidOrName;

use super::{ExitReason, Mark, Process};
use crate::ids::atom_of;
use crate::{AliasMode, Dest, Message, SendError};

impl Process {
    /// Links to a process: when one of them ends, the other gets an exit signal. It comes at once
    /// if there is no such process (`noproc`), or its node cannot be reached (`noconnection`).
    pub fn link(&self, to: &Pid) {
        self.router
            .signals(|signals, fx| signals.link(self.inner.number, to, fx));
    }

    /// Ends a link. From its return on nothing comes of it, but a [`Message::Exit`] that has come
    /// already.
    pub fn unlink(&self, to: &Pid) {
        self.router
            .signals(|signals, fx| signals.unlink(self.inner.number, to, fx));
    }

    /// Monitors a process, by pid or by name: when it ends, one [`Message::Down`] comes. It comes
    /// at once if there is no such process (`noproc`), or its node cannot be reached
    /// (`noconnection`). A peer without the flags `DIST_MONITOR` and `DIST_MONITOR_NAME`, which
    /// every BEAM has, reports only the loss of the connection, as in OTP.
    pub fn monitor<'a>(&self, target: impl Into<Dest<'a>>) -> Reference {
        let reference = self.router.processes.reference();
        self.monitor_as(&reference, target.into());
        reference
    }

    /// As [`monitor`](Self::monitor), and the reference is an alias of this process as long as
    /// `mode` says: `monitor(process, Target, [{alias, Mode}])`.
    pub fn monitor_with_alias<'a>(
        &self,
        target: impl Into<Dest<'a>>,
        mode: AliasMode,
    ) -> Reference {
        let reference = self.alias(mode);
        self.monitor_as(&reference, target.into());
        reference
    }

    fn monitor_as(&self, reference: &Reference, target: Dest<'_>) {
        let node = target.node(&self.router.id.node);
        // An alias is no process, and no process can have the name `undefined`.
        let target = target.into_process();
        let target = target.unwrap_or_else(|| atom!("undefined").into());
        self.monitor_at(reference, &node, target);
    }

    pub(super) fn monitor_at(&self, reference: &Reference, node: &Atom, target: PidOrName) {
        let me = self.inner.number;
        self.router
            .signals(|signals, fx| signals.monitor(me, reference, node, target, fx));
    }

    /// Ends a monitor, and forgets its [`Message::Down`] if that has come and was not received:
    /// `demonitor(Reference, [flush])`. `false` when it had fired, or was none.
    pub fn demonitor(&mut self, reference: &Reference) -> bool {
        let me = self.inner.number;
        let was = self
            .router
            .signals(|signals, fx| signals.demonitor(me, reference, fx));
        if !was {
            let is_it =
                |it: &Message| matches!(it, Message::Down { reference: of, .. } if of == reference);
            self.received.unskip(Mark(0), is_it);
            self.received.queue.forget_down(reference);
            self.inner.mailbox.forget_down(reference);
            self.count();
        }
        was
    }

    /// Monitors a node: when the connection to it is lost one [`Message::NodeDown`] comes for each
    /// call; at once when there is none and none comes to be.
    pub fn monitor_node(&self, node: &NodeName) {
        let me = self.inner.number;
        let node = atom_of(node);
        self.router
            .signals(|signals, fx| signals.monitor_node(me, &node, fx));
    }

    /// Takes back one [`monitor_node`](Self::monitor_node).
    pub fn demonitor_node(&self, node: &NodeName) {
        let mut signals = self.router.lock_signals();
        signals.demonitor_node(self.inner.number, &atom_of(node));
    }

    /// Sends an exit signal, as `exit(Pid, Reason)`. `kill` ends every process, `normal` only the
    /// sender itself, and any other reason a process that does not trap exits.
    ///
    /// # Errors
    /// When the node is not connected.
    pub fn exit(&self, to: &Pid, reason: impl ExitReason) -> Result<(), SendError> {
        let me = self.inner.number;
        let to = to.clone();
        let reason = reason.into_reason();
        self.router
            .signals(|signals, fx| signals.exit2(me, to, reason, fx))
    }
}
