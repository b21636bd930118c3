//! Runs statements within other statements: those of functions and triggers (ADR 61).
//!
//! A nested statement has an executor of its own, which shares the transaction and the effects. A statement must not read
//! what it or its functions have changed. So it may have a read view: the earlier values of the keys that are written while it runs.
//! Once these fill their memory, the view keeps a copy of the transaction for all other keys.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    ops::{Bound, Deref},
    sync::Arc,
};

use bytes::Bytes;
use core_types::ScanDirection;
use kv::KvTransaction;
use sql_types::{SqlError, SqlResult, SqlState, count_long_work};

use super::{
    Executor, Rare,
    frame::{Flow, for_each},
    scan::RowVisitor,
};
use crate::{
    binder::Locals,
    interruption::RunResult,
    limits::{Reservation, StackLimit},
    plan::Plan,
    rows::StoredRow,
    schema::{DatabaseSchema, Table},
    system::SessionState,
};

/// Maximum number of keys, and of bytes, that a scan reads before it lets functions run.
const BATCH: (usize, usize) = (256, 256 << 10);

/// Describes the place of a statement among those that have called it.
#[derive(Clone, Copy)]
pub(super) struct Nesting<'a> {
    /// The variables of the function. `None` for the client's statement.
    pub(super) locals: Option<&'a Locals<'a>>,
    /// Number of the triggers that are running.
    pub(super) trigger_depth: usize,
    /// The position of the [`RunningStatement`] whose start decides which rows this statement sees.
    pub(super) read_view: Option<usize>,
    /// `true` if the statement is `CALL` or `DO`, and all its callers may end the transaction.
    pub(super) may_end_transaction: bool,
    /// `true` if someone with fewer privileges has chosen the search path, so that a function must not use it.
    pub(super) has_foreign_path: bool,
    /// The search path of such a caller, while the functions run with another one.
    pub(super) replaced_path: Option<&'a [String]>,
    /// `true` if the reads of the statement are [late reads](super::late_reads).
    pub(super) reads_late: bool,
    /// Measures the stack that was used since the client's statement began.
    pub(super) start: StackLimit,
}

/// A value that the executor of the client's statement owns, and that nested executors borrow.
pub(super) enum Shared<'a, T> {
    Own(T),
    Borrowed(&'a T),
}

impl<T> Shared<'_, T> {
    fn lend(&self) -> Shared<'_, T> {
        Shared::Borrowed(self.deref())
    }
}

impl<T> Deref for Shared<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        match self {
            Shared::Own(value) => value,
            Shared::Borrowed(value) => value,
        }
    }
}

/// A statement during which others may run.
pub(super) struct RunningStatement {
    /// The OIDs of the tables that it reads or changes.
    tables: Vec<u32>,
    /// The values that the keys written since its start had then. `None` if it reads no rows after a change.
    old_values: Option<BTreeMap<Bytes, Option<Bytes>>>,
    /// The transaction as it was when `old_values` became full.
    copy: Option<Box<KvTransaction>>,
    memory: Reservation,
}

impl Executor<'_> {
    /// Runs `body` with the executor for a nested statement.
    pub(super) fn nested<T>(
        &self,
        state: &SessionState,
        nesting: Nesting<'_>,
        body: impl FnOnce(&mut Executor<'_>) -> T,
    ) -> T {
        let (mut own, mut reader);
        let (transaction, allows_changes) = match self.transaction.try_borrow_mut() {
            Ok(borrowed) => {
                own = borrowed;
                (&mut **own, self.allows_changes.get())
            }
            // A scan without a read view is running, such as that of a schema change.
            Err(_) => {
                reader = self.transaction().reader();
                (&mut reader, false)
            }
        };
        let (mut writer, host) = (self.writer_mut(), self.host);
        let seen_changes = self.effects.borrow().changing_statements;
        body(&mut Executor {
            transaction: RefCell::new(transaction),
            writer: RefCell::new(&mut writer),
            state,
            tier: self.tier,
            services: self.services,
            attempts: self.attempts,
            host,
            parameters: nesting.locals.map_or(&[], |locals| locals.values),
            nesting,
            allows_changes: Cell::new(allows_changes),
            seen_changes,
            effects: self.effects.lend(),
            memory: self.memory.lend(),
            rare: Rare::default(),
            measurements: None,
            stack: StackLimit::here(),
        })
    }

    /// Returns the variables of the function in which this statement stands.
    pub(crate) fn locals(&self) -> Option<&Locals<'_>> {
        self.nesting.locals
    }

    /// Runs `body`, whose functions may or may not change rows and definitions.
    pub(super) fn with_changes<T>(&self, are_allowed: bool, body: impl FnOnce() -> T) -> T {
        let earlier = self.allows_changes.replace(are_allowed);
        let result = body();
        self.allows_changes.set(earlier);
        result
    }

    /// Runs `body` as the statement with this plan.
    pub(super) fn as_statement<T>(&mut self, plan: &Plan, body: impl FnOnce(&Self) -> T) -> T {
        let (layout, outer_read_view) = (&plan.layout, self.nesting.read_view);
        let has_read_view = outer_read_view.is_none() && plan.reads_after_changes();
        let mut effects = self.effects.borrow_mut();
        effects.changing_statements += u64::from(!layout.rules.is_empty());
        self.seen_changes = effects.changing_statements;
        let position = effects.running.len();
        if has_read_view
            || layout.has_calls
            || layout.rules.values().any(|rules| !rules.table.triggers.is_empty())
        {
            let tables = layout.used_tables().chain(layout.rules.keys().copied()).collect();
            let memory = self.services.memory.reservation();
            effects.running.push(RunningStatement {
                tables,
                old_values: has_read_view.then(BTreeMap::new),
                copy: None,
                memory,
            });
        }
        drop(effects);
        self.nesting.read_view = outer_read_view.or(has_read_view.then_some(position));
        let result = body(self);
        self.nesting.read_view = outer_read_view;
        self.effects.borrow_mut().running.truncate(position);
        result
    }

    /// Gives later statements the schema that a change has left. Fails if a running statement uses one of the `changed` tables.
    pub(crate) fn set_schema(&self, schema: Arc<DatabaseSchema>, changed: &[u32]) -> SqlResult<()> {
        let mut effects = self.effects.borrow_mut();
        if let Some(oid) =
            effects.running.iter().flat_map(|statement| &statement.tables).find(|oid| changed.contains(oid))
        {
            let message = format!(
                "cannot change \"{}\" because it is being used by active queries in this session",
                self.state.schema.table(*oid)?.name
            );
            return Err(SqlError::new(SqlState::OBJECT_IN_USE, message));
        }
        effects.rare.schema = Some(schema);
        Ok(())
    }

    /// Remembers the value of a key that is about to be written, for the statements that must still see it.
    pub(super) fn keep_old_value(&self, key: &[u8]) -> RunResult<()> {
        for RunningStatement { old_values, copy, memory, .. } in &mut self.effects.borrow_mut().running {
            let Some(values) = old_values.as_mut().filter(|_| copy.is_none()) else { continue };
            if self.services.spill.is_full(2 * memory.used_bytes()) {
                // Only on a thread of its own can the copy ask other nodes.
                count_long_work()?;
                *copy = Some(Box::new(self.transaction().reader()));
            } else if !values.contains_key(key) {
                let value = self.transaction().get(key, self.tier)?;
                memory.add(128 + key.len() + value.as_ref().map_or(0, Bytes::len))?;
                // The value may be a part of a larger block.
                values.insert(Bytes::copy_from_slice(key), value.as_deref().map(Bytes::copy_from_slice));
            }
        }
        Ok(())
    }

    /// Returns the value that a key had at the start of the statement `read_view`.
    pub(super) fn old_value(&self, read_view: usize, key: &[u8]) -> RunResult<Option<Bytes>> {
        let RunningStatement { old_values, copy, .. } = &self.effects.borrow().running[read_view];
        match old_values.as_ref().and_then(|values| values.get(key)) {
            Some(value) => Ok(value.clone()),
            None => Ok(copy.as_deref().unwrap_or(&self.transaction()).get(key, self.tier)?),
        }
    }

    /// Visits the keys with `from <= key < to` as they were at the start of the statement `read_view`. `visit` may change them.
    pub(super) fn scan_read_view(
        &self,
        read_view: usize,
        (from, to): (&[u8], &[u8]),
        direction: ScanDirection,
        visit: RowVisitor<'_>,
    ) -> RunResult<Flow> {
        let (mut rest, mut wanted) = ((from.to_vec(), to.to_vec()), 2);
        while rest.0 < rest.1 {
            let (mut batch, mut bytes, mut covered) = (BTreeMap::new(), 0, rest.clone());
            let mut is_last = true;
            let (effects, transaction) = (self.effects.borrow(), self.transaction());
            let RunningStatement { old_values, copy, .. } = &effects.running[read_view];
            for found in
                copy.as_deref().unwrap_or(&transaction).scan_in(direction, &rest.0, &rest.1, self.tier)?
            {
                let (key, value) = found?;
                bytes += value.len();
                if batch.len() + 1 == wanted || bytes > BATCH.1 {
                    match direction {
                        ScanDirection::Forward => covered.1 = [&key[..], &[0]].concat(),
                        ScanDirection::Backward => covered.0 = key.to_vec(),
                    }
                    is_last = false;
                }
                batch.insert(key, value);
                if !is_last {
                    break;
                }
            }
            let bounds = (Bound::Included(&covered.0[..]), Bound::Excluded(&covered.1[..]));
            for (key, value) in old_values.iter().flat_map(|values| values.range::<[u8], _>(bounds)) {
                self.count_row()?;
                match value {
                    Some(value) => batch.insert(key.clone(), value.clone()),
                    None => batch.remove(key),
                };
            }
            drop((effects, transaction));
            if for_each(direction.arrange(batch.into_iter()), |(key, value)| visit(key, value))? == Flow::Stop
            {
                return Ok(Flow::Stop);
            }
            match direction {
                ScanDirection::Forward => rest.0 = covered.1,
                ScanDirection::Backward => rest.1 = covered.0,
            }
            wanted = (4 * wanted).min(BATCH.0);
        }
        Ok(Flow::Continue)
    }

    /// Returns whether another statement has changed or deleted a row since this one has read it.
    pub(super) fn is_outdated(&self, table: &Table, row: &StoredRow) -> RunResult<bool> {
        if self.effects.borrow().changing_statements == self.seen_changes {
            return Ok(false);
        }
        let Some(stored) = self.read_key(&row.key)? else { return Ok(true) };
        Ok(!table.is_etcd()
            && StoredRow::decode(&self.state.schema, table, Bytes::new(), &stored)?.values != row.values)
    }

    /// Fails if a row that is about to be replaced [is outdated](Executor::is_outdated).
    pub(super) fn check_current(&self, table: &Table, row: &StoredRow, verb: &str) -> RunResult<()> {
        if self.is_outdated(table, row)? {
            let message = format!(
                "tuple to be {verb} was already modified by an operation triggered by the current command"
            );
            return Err(SqlError::new(SqlState::TRIGGERED_DATA_CHANGE_VIOLATION, message)
                .with_hint("Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.")
                .into());
        }
        Ok(())
    }
}
