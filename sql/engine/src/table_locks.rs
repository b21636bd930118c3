//! Finds the tables of `LOCK TABLE`, and lets their locks hold even if a new leader forgets them.

use kv::{KvTransaction, LockMode};
use sql_syntax::ast::{QualifiedName, TableLockMode};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{
    access::Privilege,
    interruption::sql_error,
    keys::{Claim, Users, claim_key, definition_key, prefix_range, storage_prefix, users_key},
    privileges::Protected,
    schema::{Relation, is_temporary, undefined_relation},
    system::{SessionState, find_relation},
};

/// Returns the OIDs of the table that `LOCK TABLE` names, and of its partitions. A temporary table or a system relation needs no lock.
pub(crate) fn lockable_tables(
    state: &SessionState,
    name: &QualifiedName,
    mode: LockMode,
) -> SqlResult<Vec<u32>> {
    let (schema, rights) = (&state.schema, &state.rights);
    for namespace in schema.namespaces_for(name, state.search_path()) {
        let table = match schema.relation_in(namespace, &name.name) {
            Some(Relation::Table(table)) if is_temporary(table.oid) => return Ok(Vec::new()),
            Some(Relation::Table(table)) => table,
            Some(Relation::View(_)) => return Err(SqlError::unsupported("LOCK TABLE of a view")),
            Some(_) => {
                let message = format!("cannot lock relation \"{}\"", name.name);
                return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message));
            }
            None if find_relation(namespace, &name.name).is_some() => return Ok(Vec::new()),
            None => continue,
        };
        let weaker = match mode {
            LockMode::AccessShare => Privilege::Select,
            LockMode::RowExclusive => Privilege::Insert,
            _ => Privilege::Delete,
        };
        if ![weaker, Privilege::Delete].iter().any(|it| rights.has(schema, Protected::table(table), *it)) {
            rights.require(schema, Protected::table(table), Privilege::Update)?;
        }
        let partitions =
            schema.descendants(table).into_iter().filter(|_| !name.is_only).map(|partition| partition.oid);
        return Ok([table.oid].into_iter().chain(partitions).collect());
    }
    Err(undefined_relation(name))
}

/// Lets those who have begun before this transaction's commit, and whom its lock keeps out, see that they must run again.
pub(crate) fn announce_table_lock(
    transaction: &mut KvTransaction,
    state: &SessionState,
    oid: u32,
    mode: LockMode,
) -> SqlResult<()> {
    if mode.conflicts_with(LockMode::RowExclusive) && !state.variables.is_read_only() {
        for (key, _) in locks_of_table(state.schema.database.oid, oid, mode) {
            transaction.delete([&key[..], &transaction.id().to_be_bytes()].concat()).map_err(sql_error)?;
        }
    }
    Ok(())
}

/// Returns the locks that `LOCK TABLE` takes for one table.
pub(crate) fn locks_of_table(
    database: u32,
    oid: u32,
    mode: LockMode,
) -> impl Iterator<Item = (Vec<u8>, LockMode)> {
    // The key of the readers comes first, because a reader that is awaited may still go on to write.
    let of_readers = (mode == LockMode::AccessExclusive).then(|| users_key(database, Users::Readers(oid)));
    of_readers.into_iter().chain([definition_key(database, oid)]).map(move |key| (key, mode))
}

/// Lets the commit fail if a new leader has forgotten the lock of a table, and another transaction has then passed it.
pub(crate) fn check_table_lock(
    transaction: &mut KvTransaction,
    state: &SessionState,
    oid: u32,
    mode: LockMode,
) -> SqlResult<()> {
    let (schema, is_read_only) = (&state.schema, state.variables.is_read_only());
    if mode.conflicts_with(LockMode::RowExclusive) {
        let (from, to) = prefix_range(storage_prefix(schema.table(oid)?.storage));
        transaction.check_range(&from, &to);
    }
    if mode.conflicts_with(mode) && !is_read_only {
        transaction.delete(claim_key(schema.database.oid, &Claim::TableLock(oid))).map_err(sql_error)?;
    }
    Ok(())
}

pub(crate) fn lock_mode(mode: TableLockMode) -> LockMode {
    match mode {
        TableLockMode::AccessShare => LockMode::AccessShare,
        TableLockMode::RowShare => LockMode::RowShare,
        TableLockMode::RowExclusive => LockMode::RowExclusive,
        TableLockMode::ShareUpdateExclusive => LockMode::ShareUpdateExclusive,
        TableLockMode::Share => LockMode::TableShare,
        TableLockMode::ShareRowExclusive => LockMode::ShareRowExclusive,
        TableLockMode::Exclusive => LockMode::Exclusive,
        TableLockMode::AccessExclusive => LockMode::AccessExclusive,
    }
}
