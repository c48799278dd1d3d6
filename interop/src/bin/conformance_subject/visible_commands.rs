//! Commands for `global` and `pg`.

use anyhow::{Context, Result, bail};
use trunkline_etf::{Pid, Term, term};
use trunkline_node::global::GlobalError;
use trunkline_node::pg::{Event, Monitor};

use crate::puppet::Puppet;
use crate::words;

impl Puppet {
    pub(crate) async fn global(&mut self, verb: &Term, args: &[Term]) -> Result<Term> {
        let global = self.node.global();
        Ok(match (verb.as_atom().context("a verb")?.as_str(), args) {
            ("register", [name]) => match global.register(name, &self.process.pid()).await {
                Err(GlobalError::NameTaken(_) | GlobalError::AlreadyNamed(_)) => term!(false),
                other => other.map(|()| term!(true))?,
            },
            ("unregister", [name]) => global.unregister(name).await.map(|()| term!(ok))?,
            ("whereis", [name]) => global
                .whereis(name)
                .map_or_else(|| term!(undefined), Term::from),
            ("names", []) => Term::list(global.names()),
            ("try_lock", [resource]) => {
                self.lock = global.try_lock(resource).await?;
                self.lock.is_some().into()
            }
            ("unlock", [_]) => {
                self.lock.take().context("a lock")?.release().await;
                term!(true)
            }
            ("sync", []) => global.sync().await.map(|()| term!(ok))?,
            ("disconnect", []) => {
                Term::list(global.disconnect().await.iter().map(words::node_atom))
            }
            ("nodes", []) => Term::list(self.node.list().iter().map(words::node_atom)),
            _ => bail!("unknown command"),
        })
    }

    pub(crate) fn pg(&self, verb: &Term, scope: &Term, args: &[Term]) -> Result<Term> {
        let pg = self.node.pg(scope.as_atom().context("a scope")?.as_str());
        let me = self.process.pid();
        Ok(match (verb.as_atom().context("a verb")?.as_str(), args) {
            ("start", []) => term!(ok),
            ("join", [group]) => pg.join(group, &me).map(|()| term!(ok))?,
            ("leave", [group]) => pg.leave(group, &me).into(),
            ("members", [group]) => sorted(pg.members(group)),
            ("local_members", [group]) => sorted(pg.local_members(group)),
            ("groups", []) => Term::list(pg.groups()),
            ("monitor", [group]) => {
                let (members, monitor) = pg.monitor(group);
                self.forward(monitor);
                sorted(members)
            }
            ("monitor", []) => {
                let (groups, monitor) = pg.monitor_scope();
                self.forward(monitor);
                Term::map(
                    groups
                        .into_iter()
                        .map(|(group, pids)| (group, sorted(pids))),
                )
            }
            _ => bail!("unknown command"),
        })
    }

    /// Sends the events to this process.
    fn forward(&self, mut monitor: Monitor) {
        let to = self.process.pid();
        self.process.spawn_link(async move |process| {
            while let Some(event) = monitor.next().await {
                let verb = if matches!(event, Event::Join { .. }) {
                    term!(join)
                } else {
                    term!(leave)
                };
                let message = term!({(verb), (event.group()), (Term::list(event.pids()))});
                process.send(&to, message).await.ok();
            }
        });
    }
}

/// In the order of `lists:sort/1`.
fn sorted(mut pids: Vec<Pid>) -> Term {
    pids.sort_by_key(|pid| (pid.serial, pid.id, pid.node.clone()));
    Term::list(pids)
}
