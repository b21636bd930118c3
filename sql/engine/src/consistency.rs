//! Checks that rows, indexes and foreign keys agree, for `holdfast check sql`.
//!
//! The check reads all databases at one snapshot of this node's replica. It holds one row at a time, and locks nothing.

use std::sync::Arc;

use api::{KeyInterval, Permission, Principal, Store};
use bytes::Bytes;
use core_types::{Error, GroupId, ReadTier};
use kv::KvTransaction;
use sql_types::{SqlError, SqlState};

use crate::{
    engine::SqlEngine,
    executor::{Attempts, Executor, Services, WriterState, find_parent, has_null, refuse_waits},
    index_entries::{split_value, unique_key},
    interruption::{Interruption, RunResult, sql_error},
    keys::{STORAGE_PREFIX_BYTES, prefix_range, storage_prefix},
    limits::{Canceller, CloseOnDrop},
    privileges::resource,
    rows::StoredRow,
    schema::{Database, DatabaseSchema, Index, StorageId, Table},
    schema_store::{databases, load_schema},
    system::SessionState,
    variables::Variables,
};

/// Maximum number of faults that are described for each table.
const MAX_EXAMPLES: usize = 10;
/// Maximum number of bytes of a key that a description shows.
const MAX_SHOWN_KEY_BYTES: usize = 64;

/// The result of the check of one table.
#[derive(Debug, Default)]
pub struct CheckedSqlTable {
    /// The name, as `DATABASE/SCHEMA/TABLE`.
    pub name: String,
    /// Number of rows.
    pub rows: u64,
    /// Number of entries of all secondary indexes.
    pub entries: u64,
    /// Number of references to parents.
    pub references: u64,
    /// Number of faults.
    pub faults: u64,
    /// Descriptions of the first faults.
    pub examples: Vec<String>,
}

impl SqlEngine {
    /// Checks all tables of all databases.
    ///
    /// # Errors
    /// `PermissionDenied` unless `principal` may read all tables, and `Busy` if the check stays incomplete.
    pub async fn check_tables(
        &self,
        store: &Store,
        group: GroupId,
        principal: &Principal,
    ) -> Result<Vec<CheckedSqlTable>, Error> {
        store.authorizer.check(principal, Permission::Read, &resource(KeyInterval::all()))?;
        self.read_snapshot(store, group, principal, check_all).await.map_err(incomplete)
    }

    /// Runs `read` on a compute thread, with a snapshot of all databases and without a session.
    pub(crate) async fn read_snapshot<T: Send + 'static>(
        &self,
        store: &Store,
        group: GroupId,
        principal: &Principal,
        read: fn(&mut KvTransaction, &mut SessionState, &Services) -> RunResult<T>,
    ) -> Result<T, SqlError> {
        let mut transaction = self.client(store, group).begin().await.map_err(sql_error)?;
        let (variables, database) = (Variables::new("", false, &[])?, Database::default());
        let (services, mut state) =
            self.session_parts(store, principal.clone(), Default::default(), variables, database);
        let _guard = CloseOnDrop(services.canceller.clone());
        let job = move || read(&mut transaction, &mut state, &services).map_err(Interruption::into_error);
        self.threads.run(None, job).await.unwrap_or_else(|| Err(SqlError::internal("its thread has ended")))
    }
}

fn incomplete(cause: SqlError) -> Error {
    let why = match cause.code {
        SqlState::SNAPSHOT_TOO_OLD => "it has taken longer than postgresql.history_ms",
        _ => &cause.message,
    };
    Error::busy(format!("the check is incomplete: {why}"))
}

impl CheckedSqlTable {
    /// Records a fault of the row or the entry with this key.
    fn add_fault(&mut self, kind: &str, key: &[u8], fault: std::fmt::Arguments<'_>) {
        self.faults += 1;
        if self.examples.len() < MAX_EXAMPLES {
            let shown = key.iter().skip(STORAGE_PREFIX_BYTES).take(MAX_SHOWN_KEY_BYTES);
            let digits: String = shown.map(|byte| format!("{byte:02x}")).collect();
            self.examples.push(format!("{kind} {digits} {fault}"));
        }
    }
}

fn check_all(
    transaction: &mut KvTransaction,
    state: &mut SessionState,
    services: &Services,
) -> RunResult<Vec<CheckedSqlTable>> {
    let mut checked = Vec::new();
    for database in databases(transaction, ReadTier::Disk)? {
        state.schema = Arc::new(load_schema(transaction, &database, ReadTier::Disk)?);
        let (mut writer, attempts) = (WriterState::new(state, &services.memory), Attempts::default());
        let executor = Executor::new(
            transaction,
            &mut writer,
            state,
            services,
            &attempts,
            &refuse_waits,
            ReadTier::Disk,
        );
        let snapshot = Snapshot { executor, canceller: &services.canceller };
        for table in state.schema.tables.values().filter(|table| !table.is_view()) {
            checked.push(snapshot.check_table(&state.schema, table)?);
        }
    }
    Ok(checked)
}

/// Reads one database. Its executor evaluates the expressions of indexes.
struct Snapshot<'a> {
    executor: Executor<'a>,
    canceller: &'a Canceller,
}

impl Snapshot<'_> {
    fn get(&self, key: &[u8]) -> RunResult<Option<Bytes>> {
        Ok(self.executor.transaction().get(key, ReadTier::Disk)?)
    }

    /// Visits all keys of a table or an index, and returns their number.
    fn scan(
        &self,
        storage: StorageId,
        mut visit: impl FnMut(Bytes, Bytes) -> RunResult<()>,
    ) -> RunResult<u64> {
        let (from, to) = prefix_range(storage_prefix(storage));
        let mut count = 0;
        for found in self.executor.transaction().scan(&from, &to, ReadTier::Disk)? {
            self.canceller.check()?;
            let (key, value) = found?;
            visit(key, value)?;
            count += 1;
        }
        Ok(count)
    }

    fn check_table(&self, schema: &DatabaseSchema, table: &Table) -> RunResult<CheckedSqlTable> {
        let name =
            format!("{}/{}/{}", schema.database.name, schema.namespace_name(table.namespace), table.name);
        let mut checked = CheckedSqlTable { name, ..CheckedSqlTable::default() };
        // Each secondary index, with the number of rows whose entry was found.
        let mut indexes: Vec<_> =
            table.indexes.iter().filter_map(|index| Some((index, index.storage?, 0))).collect();
        checked.rows = self.scan(table.storage, |key, stored| {
            let Ok(row) = StoredRow::decode(schema, table, key.clone(), &stored) else {
                checked.add_fault("row", &key, format_args!("cannot be decoded"));
                return Ok(());
            };
            for (index, _, found) in &mut indexes {
                let Some(entry) = self.executor.entry_of(table, index, &row.values, &key)? else { continue };
                if self.get(&entry.key)?.is_some_and(|value| value == entry.value) {
                    *found += 1;
                } else if !index.is_building {
                    checked.add_fault("row", &key, format_args!("has no entry in the index {}", index.name));
                }
            }
            self.check_keys(schema, table, &row, &mut checked)
        })?;
        for (index, storage, found) in indexes {
            // No two rows share an entry that names its row. So equal numbers prove that there are no other entries.
            let entries = self.scan(storage, |_, _| Ok(()))?;
            checked.entries += entries;
            if entries != found {
                self.scan(storage, |key, value| {
                    self.check_entry(schema, table, index, &key, &value, &mut checked)
                })?;
            }
        }
        Ok(checked)
    }

    /// Checks the primary key and the foreign keys of a row.
    fn check_keys(
        &self,
        schema: &DatabaseSchema,
        table: &Table,
        row: &StoredRow,
        checked: &mut CheckedSqlTable,
    ) -> RunResult<()> {
        let is_own_key = |index| unique_key(table, index, &row.values).is_some_and(|key| row.key == key);
        if !table.primary_key().is_none_or(is_own_key) {
            checked.add_fault("row", &row.key, format_args!("is not stored under its primary key"));
        }
        for key in table
            .foreign_keys
            .iter()
            .filter(|key| !key.is_not_valid && !has_null(key, &key.columns, &row.values))
        {
            checked.references += 1;
            // If the key is an index entry, the check of the parent's table proves that its row exists.
            if find_parent(schema, key, (&key.columns, &row.values), |unique_key| self.get(unique_key))?
                .is_none()
            {
                checked.add_fault(
                    "row",
                    &row.key,
                    format_args!("has no parent for the foreign key {}", key.name),
                );
            }
        }
        Ok(())
    }

    fn check_entry(
        &self,
        schema: &DatabaseSchema,
        table: &Table,
        index: &Index,
        key: &[u8],
        value: &[u8],
        checked: &mut CheckedSqlTable,
    ) -> RunResult<()> {
        let row_key = Bytes::from([&storage_prefix(table.storage), split_value(index, value).0].concat());
        let row =
            self.get(&row_key)?.and_then(|stored| StoredRow::decode(schema, table, row_key, &stored).ok());
        let entry =
            row.map(|row| self.executor.entry_of(table, index, &row.values, &row.key)).transpose()?.flatten();
        if entry.is_none_or(|entry| entry.key != key) {
            checked.add_fault("entry", key, format_args!("of the index {} belongs to no row", index.name));
        }
        Ok(())
    }
}
