//! What the names of a file are bound to, as far as that is certain.

use std::cell::Cell;
use std::collections::BTreeMap;

use super::super::data::Data;

/// Variables, and attributes with their `@`.
pub(super) struct Names {
    /// Each with the number of its scope.
    bound: BTreeMap<String, (usize, Data)>,
    /// The scopes around the current token, the innermost last.
    scopes: Vec<Scope>,
    /// The number of the newest scope. The file itself is 0.
    newest: usize,
    /// How much work is left: tokens to read, and values to copy from `bound`. A file can't take
    /// long by nesting or repeating them.
    work: Cell<usize>,
    /// Whether `get_env` means `System.get_env`.
    pub(super) imports_system: bool,
}

struct Scope {
    /// The token that closes it.
    end: usize,
    number: usize,
}

/// About one unit for each token that is read. A `runtime.exs` has some thousand tokens.
const MAX_WORK: usize = 1 << 21;

impl Names {
    pub(super) fn new() -> Self {
        Self {
            bound: BTreeMap::new(),
            scopes: Vec::new(),
            newest: 0,
            work: Cell::new(MAX_WORK),
            imports_system: false,
        }
    }

    /// `None` if that much work isn't left.
    pub(super) fn spend(&self, work: usize) -> Option<()> {
        self.work.set(self.work.get().saturating_sub(work));
        (!self.is_spent()).then_some(())
    }

    pub(super) fn is_spent(&self) -> bool {
        self.work.get() == 0
    }

    /// The token that closes the innermost scope.
    pub(super) fn end(&self) -> Option<usize> {
        self.scopes.last().map(|scope| scope.end)
    }

    /// Leaves the scopes that end before or at the token `at`.
    pub(super) fn leave(&mut self, at: usize) {
        while self.scopes.last().is_some_and(|scope| scope.end <= at) {
            self.scopes.pop();
        }
    }

    pub(super) fn enter(&mut self, end: usize) {
        self.newest += 1;
        let number = self.newest;
        self.scopes.push(Scope { end, number });
    }

    /// Begins the next clause of `case`, `if` or `fn`, which doesn't see the names of the one
    /// before.
    pub(super) fn next_clause(&mut self) {
        if let Some(Scope { end, .. }) = self.scopes.pop() {
            self.enter(end);
        }
    }

    /// Binds a name until its scope ends. Then what it was bound to before is unknown.
    pub(super) fn bind(&mut self, name: String, data: Data) {
        if matches!(data, Data::Code(_)) {
            return self.forget(&name);
        }
        let scope = self.scopes.last().map_or(0, |scope| scope.number);
        self.bound.insert(name, (scope, data));
    }

    pub(super) fn forget(&mut self, name: &str) {
        self.bound.remove(name);
    }

    /// Forgets all but the attributes.
    pub(super) fn forget_variables(&mut self) {
        self.bound.retain(|name, _| name.starts_with('@'));
    }

    pub(super) fn get(&self, name: &str) -> Option<Data> {
        let (number, data) = self.bound.get(name)?;
        let scope = self
            .scopes
            .binary_search_by_key(number, |scope| scope.number);
        if *number > 0 && scope.is_err() {
            return None;
        }
        self.spend(data.size() / 4)?;
        Some(data.clone())
    }
}
