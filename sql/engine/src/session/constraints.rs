//! Keeps the deferred checks of a transaction, and runs them for `SET CONSTRAINTS` and before the commit.

use std::sync::{Arc, Weak};

use sql_syntax::ast::QualifiedName;
use sql_types::SqlResult;

use super::{SqlSession, StatementOutcome, jobs::Job};
use crate::{
    executor::DeferredCheck,
    limits::{QueryMemory, Reservation},
};

/// The checks that wait for the commit, in the order of their causes.
#[derive(Default)]
pub(super) struct DeferredChecks {
    list: Arc<Vec<DeferredCheck>>,
    bytes: usize,
    memory: Option<Reservation>,
}

impl DeferredChecks {
    /// Returns the position for [`DeferredChecks::roll_back_to`].
    pub(super) fn position(&self) -> usize {
        self.list.len()
    }

    /// Lets a statement read the checks until they change. A strong reference would make each change copy them.
    pub(super) fn share(&self) -> Weak<Vec<DeferredCheck>> {
        Arc::downgrade(&self.list)
    }

    pub(super) fn add(&mut self, checks: Vec<DeferredCheck>, pool: &QueryMemory) -> SqlResult<()> {
        self.bytes += checks.iter().map(DeferredCheck::memory_bytes).sum::<usize>();
        Arc::make_mut(&mut self.list).extend(checks);
        self.memory.get_or_insert_with(|| pool.reservation()).resize(self.bytes)
    }

    pub(super) fn roll_back_to(&mut self, position: usize) {
        self.extract(position, |_| true);
    }

    /// Removes and returns the checks from `first` on that pass `test`. The next addition returns their memory to the pool.
    fn extract(&mut self, first: usize, test: impl Fn(&DeferredCheck) -> bool) -> Vec<DeferredCheck> {
        let taken: Vec<_> = Arc::make_mut(&mut self.list).extract_if(first.., |check| test(check)).collect();
        self.bytes -= taken.iter().map(DeferredCheck::memory_bytes).sum::<usize>();
        taken
    }
}

impl SqlSession {
    pub(super) async fn set_constraints(
        &mut self,
        names: &[QualifiedName],
        are_deferred: bool,
    ) -> SqlResult<StatementOutcome> {
        self.warn_if_implicit("SET CONSTRAINTS");
        if !names.is_empty() {
            self.take_snapshot().await?;
        }
        self.state.constraint_modes = self.state.constraint_modes.after(
            (&self.state.schema, self.state.search_path()),
            names,
            are_deferred,
        )?;
        if let Some(block) = self.block.as_mut().filter(|_| !are_deferred) {
            // The checks before the last savepoint stay, because a rollback may undo what lets them pass now.
            let (kept, is_due) =
                (block.checks_before_savepoint(), |check: &DeferredCheck| check.is_due(&self.state));
            let mut due = Vec::from_iter(
                block.deferred_checks.list[..kept]
                    .iter()
                    .filter(|check| is_due(check) && !check.is_trigger())
                    .cloned(),
            );
            due.extend(block.deferred_checks.extract(kept, is_due));
            self.run_checks(due).await?;
        }
        Ok(StatementOutcome::done("SET CONSTRAINTS"))
    }

    pub(super) async fn run_deferred_checks(&mut self) -> SqlResult<()> {
        // A trigger may cause further checks.
        while self.block().deferred_checks.position() > 0 {
            let all = self.block().deferred_checks.extract(0, |_| true);
            self.run_checks(all).await?;
            self.supervisor.share_worker().await;
        }
        Ok(())
    }

    async fn run_checks(&mut self, due_checks: Vec<DeferredCheck>) -> SqlResult<()> {
        if due_checks.is_empty() {
            return Ok(());
        }
        self.run_without_statement(Job::DeferredChecks(due_checks.into())).await
    }
}
