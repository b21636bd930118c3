//! Checks deferrable constraints, at the end of a statement or before the commit.
//!
//! A deferred check names only a key, and looks at the rows as they are when it runs. So it stays right after later
//! changes of rows and definitions, and may run more than once.

use std::sync::Arc;

use bytes::Bytes;
use kv::LockMode;
use sql_syntax::ast::TriggerEvent;
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{Executor, ReadCheck, triggers::TriggerCall};
use crate::{
    index_entries::index_prefix,
    interruption::RunResult,
    keys::prefix_range,
    privileges::Rights,
    rows::StoredRow,
    schema::{Deferral, ForeignKey, Index, Table},
    system::SessionState,
};

/// Number of deferred checks from which a foreign key is first tried at the end of its statement.
const MANY_CHECKS: usize = if cfg!(test) { 100 } else { 10_000 };

/// A check of one key that has not run yet.
#[derive(Clone)]
pub(crate) struct DeferredCheck {
    /// The OID of the table that has the constraint.
    table: u32,
    /// The OID of a foreign key, or of the index of a unique constraint.
    constraint: u32,
    deferral: Option<Deferral>,
    /// The values of the key, in the order of the constraint's columns.
    values: Vec<Datum>,
    cause: DeferredCause,
}

#[derive(Clone)]
pub(super) enum DeferredCause {
    /// The row with this key has begun to refer to the values.
    Reference(Bytes),
    /// The parent's row with the values was removed.
    Removal,
    /// A new entry duplicates a unique key, or belongs to an exclusion constraint.
    Duplicate,
    /// A constraint trigger has not fired yet. The values are its old and its new row.
    /// It keeps the rights with which the row was changed.
    Trigger(TriggerEvent, Arc<Rights>),
}

impl DeferredCheck {
    pub(crate) fn is_due(&self, state: &SessionState) -> bool {
        !state.constraint_modes.defers(self.constraint, self.deferral)
    }

    /// Returns whether the check must run only once.
    pub(crate) fn is_trigger(&self) -> bool {
        matches!(self.cause, DeferredCause::Trigger(..))
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let key_bytes = if let DeferredCause::Reference(key) = &self.cause { key.len() } else { 0 };
        let values = self.values.iter().map(|value| size_of::<Datum>() + value.memory_bytes());
        2 * size_of::<DeferredCheck>() + key_bytes + values.sum::<usize>()
    }

    /// Returns a row of `table` that has the key's values at `positions`, and NULL elsewhere.
    fn row(&self, table: &Table, positions: &[usize]) -> Vec<Datum> {
        let mut row = vec![Datum::Null; table.columns.len()];
        positions.iter().zip(&self.values).for_each(|(position, value)| row[*position] = value.clone());
        row
    }
}

pub(crate) fn pending_checks(table: &Table, command: &str) -> SqlError {
    let message = format!("cannot {command} \"{}\" because it has pending trigger events", table.name);
    SqlError::new(SqlState::OBJECT_IN_USE, message)
}

impl Executor<'_> {
    /// Returns whether only those checks of foreign keys are deferred that would fail now, so that they fit into memory.
    ///
    /// Any later change that violates the key gets a check of its own. So only the locks come earlier.
    pub(super) fn tries_checks_early(&self) -> bool {
        let earlier = self.attempts.earlier_checks.upgrade().map_or(0, |checks| checks.len());
        earlier + self.effects.borrow().deferred_checks().len() >= MANY_CHECKS
    }

    /// Defers the check of a foreign key of `child`. `row` belongs to the parent if that was removed.
    pub(super) fn defer_reference(
        &self,
        child: &Table,
        key: &ForeignKey,
        row: &[Datum],
        cause: DeferredCause,
    ) -> RunResult<()> {
        let positions =
            if matches!(cause, DeferredCause::Removal) { &key.parent_columns } else { &key.columns };
        let values = positions.iter().map(|position| row[*position].clone()).collect();
        self.defer(DeferredCheck {
            table: child.oid,
            constraint: key.oid,
            deferral: key.deferral,
            values,
            cause,
        })
    }

    pub(super) fn defer_trigger(
        &self,
        TriggerCall { table, trigger, event, rows, .. }: TriggerCall<'_>,
        rights: Arc<Rights>,
    ) -> RunResult<()> {
        self.defer(DeferredCheck {
            table: table.oid,
            constraint: trigger.oid,
            deferral: trigger.deferral,
            values: rows.into(),
            cause: DeferredCause::Trigger(event, rights),
        })
    }

    fn defer(&self, check: DeferredCheck) -> RunResult<()> {
        self.memory.borrow_mut().add(check.memory_bytes())?;
        self.rare_effects().deferred_checks.push(check);
        Ok(())
    }

    /// Prepares a new entry of a deferrable unique constraint. A duplicate is checked again later.
    pub(super) fn admit_deferrable(&self, table: &Table, index: &Index, values: &[Datum]) -> RunResult<()> {
        if self.has_more_entries(table, index, values, 0)? {
            self.defer_duplicate(table, index, values)
        } else {
            Ok(())
        }
    }

    /// Defers the check of a new index entry to the end of the statement, or to the commit.
    pub(super) fn defer_duplicate(&self, table: &Table, index: &Index, values: &[Datum]) -> RunResult<()> {
        let (values, cause) = (values.to_vec(), DeferredCause::Duplicate);
        self.defer(DeferredCheck {
            table: table.oid,
            constraint: index.oid,
            deferral: index.deferral,
            values,
            cause,
        })
    }

    /// Locks values of a deferrable unique constraint, and returns whether more than `count` rows have them.
    fn has_more_entries(
        &self,
        table: &Table,
        index: &Index,
        values: &[Datum],
        count: usize,
    ) -> RunResult<bool> {
        let (from, to) = prefix_range(index_prefix(table, index, values));
        let has_more = self
            .transaction()
            .scan(&from, &to, self.tier)?
            .take(count + 1)
            .collect::<Result<Vec<_>, _>>()?
            .len()
            > count;
        if !index.storage.is_some_and(|storage| self.writer().has_created(storage)) {
            self.lock_in(table, &from, LockMode::Update)?;
            self.check(ReadCheck::Range(from, to))?;
        }
        Ok(has_more)
    }

    /// Returns whether a changed row of this table has a check that waits for the commit.
    pub(crate) fn has_deferred_checks(&self, table: &Table) -> bool {
        let is_of_table = |check: &DeferredCheck| match check.cause {
            DeferredCause::Removal => {
                self.state.schema.references_to(table.oid).any(|(_, key)| key.oid == check.constraint)
            }
            _ => check.table == table.oid,
        };
        let earlier = self.attempts.earlier_checks.upgrade().unwrap_or_default();
        earlier.iter().chain(self.effects.borrow().deferred_checks()).any(is_of_table)
    }

    /// Refuses `command` where PostgreSQL certainly has deferred checks for a table. Elsewhere, they still run at the commit.
    pub(crate) fn require_no_deferred_checks(&self, table: &Table, command: &str) -> SqlResult<()> {
        // PostgreSQL defers the check of an exclusion constraint only for a row that conflicts.
        let is_certain =
            !self.state.constraint_modes.has_run_checks && !table.indexes.iter().any(Index::is_exclusion);
        if is_certain && self.has_deferred_checks(table) {
            Err(pending_checks(table, command))
        } else {
            Ok(())
        }
    }

    /// Runs the checks that wait only for the end of their statement. The `earlier` ones belong to other statements.
    pub(super) fn run_due_checks(&self, earlier: usize) -> RunResult<()> {
        if self.effects.borrow().rare.get().is_none() {
            return Ok(());
        }
        let due = Vec::from_iter(
            self.rare_effects().deferred_checks.extract_if(earlier.., |check| check.is_due(self.state)),
        );
        self.run_checks(&due)
    }

    /// Fails if a constraint is violated. It skips the checks of constraints that were dropped.
    pub(crate) fn run_checks(&self, checks: &[DeferredCheck]) -> RunResult<()> {
        let schema = &self.state.schema;
        for check in checks {
            self.count_row()?;
            let Some(table) = schema.tables.get(&check.table) else { continue };
            if let (DeferredCause::Trigger(event, rights), [old, new]) = (&check.cause, &check.values[..])
                && let Some(trigger) = table.triggers.iter().find(|trigger| trigger.oid == check.constraint)
            {
                let call = TriggerCall {
                    table,
                    trigger,
                    event: *event,
                    rows: [old.clone(), new.clone()],
                    transitions: Default::default(),
                };
                let rights = self.state.rights.of_queued(rights);
                self.with_changes(true, || self.with_rights(rights, |executor| executor.call_trigger(call)))?;
            }
            match table.index(check.constraint) {
                Some(index) if index.is_exclusion() => self.check_exclusion(table, index, &check.values)?,
                Some(index) if self.has_more_entries(table, index, &check.values, 1)? => {
                    return Err(self.duplicate_key(table, index, &check.values).into());
                }
                _ => {}
            }
            let Some(key) = table.foreign_keys.iter().find(|key| key.oid == check.constraint) else {
                continue;
            };
            let parent = schema.table(key.parent)?;
            if let DeferredCause::Reference(row_key) = &check.cause {
                let row = StoredRow { key: row_key.clone(), values: check.row(table, &key.columns) };
                self.add_reference(table, key, parent, &row)?;
            } else {
                self.check_unreferenced(table, key, parent, &check.row(parent, &key.parent_columns), true)?;
            }
        }
        Ok(())
    }
}
