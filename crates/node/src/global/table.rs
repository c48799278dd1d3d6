//! This node's copy of the names, and the locks that are set on this node.

use std::collections::{HashMap, HashSet};

use trunkline_etf::{Atom, Pid, Term};

use super::state::Effect;
use super::wire::Entry;

/// Names and locks take at most 512 MiB, which is about a million of them.
const MAX_BYTES: usize = if cfg!(test) { 1 << 16 } else { 512 << 20 };

/// The estimated memory of a name or a lock and its monitor, without their terms.
const ENTRY_BYTES: usize = 450;

#[derive(Clone, PartialEq, Eq, Hash)]
enum Key {
    Name(Term),
    Lock(Term),
}

/// All processes that give the same requester share a lock.
struct Lock {
    requester: Term,
    holders: HashSet<Pid>,
}

#[derive(Default)]
pub(super) struct Table {
    names: HashMap<Term, Entry>,
    locks: HashMap<Term, Lock>,
    /// The names and locks of each process, with their sizes.
    owners: HashMap<Pid, HashMap<Key, usize>>,
    bytes: usize,
    warned: bool,
}

impl Table {
    pub(super) fn get(&self, name: &Term) -> Option<&Entry> {
        self.names.get(name)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.names.values()
    }

    pub(super) fn name_of(&self, pid: &Pid) -> Option<&Term> {
        self.owners.get(pid)?.keys().find_map(|key| match key {
            Key::Name(name) => Some(name),
            Key::Lock(_) => None,
        })
    }

    pub(super) fn owners_on(&self, node: &Atom) -> Vec<Pid> {
        self.owners
            .keys()
            .filter(|pid| pid.node == *node)
            .cloned()
            .collect()
    }

    pub(super) fn has_room_for(&self, entry: &Entry) -> bool {
        self.bytes + size(&entry.name, &entry.method) <= MAX_BYTES
    }

    pub(super) fn insert(&mut self, entry: Entry, fx: &mut Vec<Effect>) {
        self.remove(&entry.name, fx);
        if self.has_room_for(&entry) {
            let bytes = size(&entry.name, &entry.method);
            self.own(&entry.pid, Key::Name(entry.name.clone()), bytes, fx);
            self.names.insert(entry.name.clone(), entry);
        } else if !self.warned {
            self.warned = true;
            fx.push(Effect::Full);
        }
    }

    pub(super) fn remove(&mut self, name: &Term, fx: &mut Vec<Effect>) {
        if let Some(entry) = self.names.remove(name) {
            self.disown(&entry.pid, &Key::Name(entry.name), fx);
        }
    }

    pub(super) fn set_lock(
        &mut self,
        resource: &Term,
        requester: &Term,
        pid: &Pid,
        fx: &mut Vec<Effect>,
    ) -> bool {
        let bytes = size(resource, requester);
        // Removing a name takes the lock `global`, so a full table has a reserve for it.
        let reserve = if resource.is_atom("global") {
            MAX_BYTES / 16
        } else {
            0
        };
        if self.bytes + bytes > MAX_BYTES + reserve {
            return false;
        }
        let lock = self.locks.entry(resource.clone()).or_insert_with(|| Lock {
            requester: requester.clone(),
            holders: HashSet::new(),
        });
        if lock.requester != *requester {
            return false;
        }
        if lock.holders.insert(pid.clone()) {
            self.own(pid, Key::Lock(resource.clone()), bytes, fx);
        }
        true
    }

    pub(super) fn del_lock(
        &mut self,
        resource: &Term,
        requester: &Term,
        pid: &Pid,
        fx: &mut Vec<Effect>,
    ) {
        if self
            .locks
            .get(resource)
            .is_some_and(|lock| lock.requester == *requester)
        {
            self.unlock(resource, pid, fx);
        }
    }

    /// Removes the names and locks of a process.
    pub(super) fn remove_owner(&mut self, pid: &Pid, fx: &mut Vec<Effect>) {
        for key in self
            .owners
            .get(pid)
            .cloned()
            .unwrap_or_default()
            .into_keys()
        {
            match key {
                Key::Name(name) => self.remove(&name, fx),
                Key::Lock(resource) => self.unlock(&resource, pid, fx),
            }
        }
    }

    fn unlock(&mut self, resource: &Term, pid: &Pid, fx: &mut Vec<Effect>) {
        if let Some(lock) = self.locks.get_mut(resource)
            && lock.holders.remove(pid)
        {
            if lock.holders.is_empty() {
                self.locks.remove(resource);
            }
            self.disown(pid, &Key::Lock(resource.clone()), fx);
        }
    }

    fn own(&mut self, pid: &Pid, key: Key, bytes: usize, fx: &mut Vec<Effect>) {
        self.owners
            .entry(pid.clone())
            .or_default()
            .insert(key, bytes);
        self.bytes += bytes;
        fx.push(Effect::Monitor(pid.clone()));
    }

    fn disown(&mut self, pid: &Pid, key: &Key, fx: &mut Vec<Effect>) {
        if let Some(keys) = self.owners.get_mut(pid) {
            self.bytes -= keys.remove(key).unwrap_or(0);
            if keys.is_empty() {
                self.owners.remove(pid);
                fx.push(Effect::Demonitor(pid.clone()));
            }
        }
    }
}

fn size(key: &Term, value: &Term) -> usize {
    ENTRY_BYTES + key.encoded_len() + value.encoded_len()
}
