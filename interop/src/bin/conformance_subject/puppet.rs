//! A process that carries out commands. It keeps all other messages in order.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::time::Duration;

use tokio::time::{sleep, timeout_at};
use trunkline_etf::{Pid, Term, term};
use trunkline_node::global::Lock;
use trunkline_node::{Message, Node, NodeEvent, NodeEvents, Process};

use crate::words;

/// The result of a command, or the reason for which the process exits.
pub(crate) type Done = ControlFlow<Term, Term>;

/// A process of the subject.
#[derive(Debug)]
pub(crate) struct Puppet {
    pub(crate) node: Node,
    pub(crate) process: Process,
    /// Received messages that no command has asked for yet.
    pub(crate) kept: VecDeque<Term>,
    /// Commands that came while another one waited.
    later: VecDeque<Term>,
    pub(crate) events: Option<NodeEvents>,
    pub(crate) serves: bool,
    /// A process holds at most one global lock.
    pub(crate) lock: Option<Lock>,
}

impl Puppet {
    /// Starts a puppet that is linked to the given processes.
    pub(crate) fn start(node: &Node, trap: bool, links: &[Pid]) -> Pid {
        let own = node.clone();
        let links = links.to_vec();
        node.spawn(move |process| {
            // Links before the requester learns the pid.
            process.trap_exit(trap);
            for pid in &links {
                process.link(pid);
            }
            let puppet = Self {
                node: own,
                process,
                kept: VecDeque::new(),
                later: VecDeque::new(),
                events: None,
                serves: false,
                lock: None,
            };
            puppet.run()
        })
    }

    async fn run(mut self) -> Term {
        loop {
            let message = match self.later.pop_front() {
                Some(message) => message,
                None => self.arriving().await,
            };
            if let ControlFlow::Break(reason) = self.take(message).await {
                return reason;
            }
        }
    }

    /// The next message or event, commands included.
    async fn arriving(&mut self) -> Term {
        let event = async {
            match &mut self.events {
                Some(events) => events.next().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            // A node's messages are delivered before its `nodedown`.
            biased;
            Some(message) = self.process.recv() => Message::into_term(message),
            Some(event) = event => event_term(event),
            else => std::future::pending().await,
        }
    }

    /// The next message that is not a command, waiting until the deadline. Kept messages come
    /// first.
    pub(crate) async fn next(&mut self, deadline: tokio::time::Instant) -> Option<Term> {
        if let Some(first) = self.kept.pop_front() {
            return Some(first);
        }
        loop {
            let message = timeout_at(deadline, self.arriving()).await.ok()?;
            if !is_command(&message) {
                return Some(message);
            }
            self.later.push_back(message);
        }
    }

    async fn take(&mut self, message: Term) -> ControlFlow<Term> {
        match message.as_tuple() {
            Some([word, from, tag, command]) if word.is_atom("ask") => {
                let result = Box::pin(self.command(command)).await?;
                let answer = term!({answer, (tag), (result)});
                self.tell(from, &answer).await;
            }
            Some([word, command]) if word.is_atom("run") => {
                Box::pin(self.command(command)).await?;
            }
            Some([word, from, request]) if self.serves && word.is_atom("$gen_call") => {
                return self.serve(from, request).await;
            }
            _ => self.kept.push_back(message),
        }
        ControlFlow::Continue(())
    }

    async fn serve(&self, from: &Term, request: &Term) -> ControlFlow<Term> {
        match request.as_tuple() {
            Some([word, reply]) if word.is_atom("echo") => {
                self.process.reply(from, reply.clone()).await.ok();
            }
            Some([word, ms, reply]) if word.is_atom("late") => {
                let (from, reply, limit) = (from.clone(), reply.clone(), words::millis(ms));
                self.node.spawn(async move |process| {
                    sleep(limit).await;
                    process.reply(&from, reply).await.ok();
                });
            }
            Some([word, reason]) if word.is_atom("die") => {
                return ControlFlow::Break(reason.clone());
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }

    async fn tell(&self, to: &Term, message: &Term) {
        if let Some(to) = words::dest(to) {
            // The reply to a requester that is gone is dropped, as in Erlang.
            self.process.send(to.as_dest(), message).await.ok();
        }
    }

    /// Schedules a command for this process.
    pub(crate) fn remind(&self, limit: Duration, command: &Term) {
        let (me, reminder) = (self.process.pid(), term!({run, (command)}));
        self.node.spawn(async move |process| {
            sleep(limit).await;
            process.send(&me, reminder).await.ok();
        });
    }
}

fn is_command(message: &Term) -> bool {
    match message.as_tuple() {
        Some([word, _, _, _]) => word.is_atom("ask"),
        Some([word, _]) => word.is_atom("run"),
        _ => false,
    }
}

/// The event as the term that the suite expects.
fn event_term(event: NodeEvent) -> Term {
    match event {
        NodeEvent::Up { peer, .. } => term!({nodeup, (words::node_atom(&peer))}),
        NodeEvent::Down { peer, reason, .. } => {
            term!({nodedown, (words::node_atom(&peer)), (words::down_reason(&reason))})
        }
        // There are no others yet.
        _ => term!(unknown),
    }
}
