//! Runs a part of a statement with other rights than the rest (ADR 70).

use std::sync::Arc;

use runtime::sync::ConnectionMutex;

use super::{Executor, nesting::Nesting};
use crate::{
    privileges::Rights,
    schema::{Function, Table},
    system::SessionState,
};

impl Executor<'_> {
    /// Runs work that the definition of `table` causes, as the owner of that table.
    pub(crate) fn as_owner<T>(&self, table: &Table, body: impl FnOnce(&Executor<'_>) -> T) -> T {
        self.with_rights(Arc::new(self.state.rights.of_implicit_work(table.access.owner)), body)
    }

    /// Runs `body` with the rights that a call of `function` gets.
    pub(super) fn as_function<T>(&self, function: &Function, body: impl FnOnce(&Executor<'_>) -> T) -> T {
        match self.state.rights.of_function(function) {
            Some(rights) => self.with_rights(Arc::new(rights), body),
            None => body(self),
        }
    }

    /// Runs `body` with an executor that has these rights, and otherwise continues this statement.
    ///
    /// Restricted work sees none of the session's cursors, and its settings end with it.
    pub(super) fn with_rights<T>(&self, rights: Arc<Rights>, body: impl FnOnce(&Executor<'_>) -> T) -> T {
        let outer = self.state;
        if Arc::ptr_eq(&rights, &outer.rights) {
            return body(self);
        }
        let has_foreign_path =
            self.nesting.has_foreign_path || outer.rights.gains_by(&outer.schema.database, &rights);
        let mut state =
            SessionState { rights, deferred_settings: outer.deferred_settings.clone(), ..outer.copy() };
        let hidden_cursors = state.rights.is_restricted().then(|| {
            state.deferred_settings = Arc::new(ConnectionMutex::new(outer.deferred_settings.lock().clone()));
            self.rare_effects().cursors.replace(Arc::default())
        });
        let result = self.nested(&state, Nesting { has_foreign_path, ..self.nesting }, |inner| {
            inner.seen_changes = self.seen_changes;
            self.swap_progress(inner);
            let result = body(inner);
            self.swap_progress(inner);
            result
        });
        if let Some(cursors) = hidden_cursors {
            self.rare_effects().cursors = cursors;
        }
        result
    }

    /// Exchanges what two executors have collected for their statement.
    fn swap_progress(&self, other: &Executor<'_>) {
        if self.rare.get().is_some() || other.rare.get().is_some() {
            self.rare.after_triggers.swap(&other.rare.after_triggers);
            self.rare.row_memory.swap(&other.rare.row_memory);
            self.rare.bound_indexes.swap(&other.rare.bound_indexes);
        }
    }
}
