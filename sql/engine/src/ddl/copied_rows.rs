//! Gives an empty table the rows of a large `COPY` as new storage, so that they need no memory (ADR 60).

use kv::LockMode;

use super::{
    SchemaChangeOutcome, change::Change, finish, foreign_keys::protect_parents, table_rows::replace_storage,
};
use crate::{
    executor::Executor,
    interruption::RunResult,
    schema::{Table, is_temporary},
    spill::{Extent, read_rows},
    system::SessionState,
};

/// Returns whether new rows of a table need nothing but their index entries, and checks that can run at once.
pub(crate) fn can_load(state: &SessionState, table: &Table) -> bool {
    let unique_keys = table.indexes.iter().map(|index| (index.oid, index.deferral));
    let mut constraints = unique_keys.chain(table.foreign_keys.iter().map(|key| (key.oid, key.deferral)));
    !(is_temporary(table.oid) || table.is_topic() || table.is_etcd())
        && table.watchers.is_empty()
        && table.triggers.is_empty()
        && !table.is_view()
        && table.partitioning.is_none()
        && !table.columns.iter().any(|column| column.is_commit_timestamp)
        && !table.indexes.iter().any(|index| index.is_building || index.is_exclusion())
        && !constraints.any(|(oid, deferral)| state.constraint_modes.defers(oid, deferral))
}

/// Stores complete rows in a table. If it is not empty, the outcome has no schema, and nothing has changed.
pub(crate) fn load_rows(
    executor: &mut Executor<'_>,
    oid: u32,
    blocks: &[Extent],
) -> RunResult<SchemaChangeOutcome> {
    let mut change = Change::new(executor, LockMode::ShareRowExclusive);
    let old = change.table(oid)?;
    if change.executor.is_empty(&old)? {
        change.executor.protect_rows(&old)?;
        replace_storage(&mut change, oid)?;
        let table = change.table(oid)?;
        change.executor.load(&table, |loader| read_rows(blocks).try_for_each(|row| loader.add_row(&row?)))?;
        let checks_keys = !table.has_disabled_triggers && !change.state.variables.skips_foreign_keys();
        for key in table.foreign_keys.iter().filter(|_| checks_keys) {
            protect_parents(&change, key)?;
            change.executor.for_each_row(&table, |row| {
                change.executor.check_parent(&change.schema, &table, key, &row)
            })?;
        }
    }
    finish(change, None, "COPY".to_owned())
}
