//! Runs `TRUNCATE`, which gives tables new storage.

use std::collections::BTreeSet;

use sql_syntax::ast::{QualifiedName, RelationKind, TriggerTiming};
use sql_types::{SqlError, SqlState};

use super::{
    change::{Change, RelationId, wrong_kind},
    sequences::restart,
    table_rows::replace_storage,
};
use crate::{access::Privilege, interruption::RunResult};

/// Returns the OIDs of the emptied tables, whose triggers with `AFTER` have yet to fire.
pub(super) fn truncate(
    change: &mut Change<'_, '_>,
    names: &[QualifiedName],
    restart_identity: bool,
    cascade: bool,
) -> RunResult<Vec<u32>> {
    let mut tables = BTreeSet::new();
    let mut pending = Vec::new();
    for name in names {
        let RelationId::Table(oid) = change.require_with(name, Privilege::Truncate)? else {
            return Err(wrong_kind(name, RelationKind::Table).into());
        };
        let table = change.table(oid)?;
        if name.is_only && table.partitioning.is_some() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                "cannot truncate only a partitioned table",
            )
            .into());
        }
        let whole = change.schema.with_descendants(&table).into_iter();
        pending.extend(whole.filter(|table| tables.insert(table.oid)).cloned());
    }
    while !pending.is_empty() {
        for parent in std::mem::take(&mut pending) {
            for (child, _) in change.schema.references_to_rows(&parent) {
                if !tables.insert(child.oid) {
                    continue;
                }
                if !cascade {
                    return Err(still_referenced(&parent.name, &child.name).into());
                }
                change.require_privilege(child.oid, Privilege::Truncate)?;
                change.inform(format!("truncate cascades to table \"{}\"", child.name));
                pending.push(child.clone());
            }
        }
    }
    let oids = Vec::from_iter(tables.iter().copied());
    for oid in &oids {
        change.executor.require_no_deferred_checks(&*change.table(*oid)?, "TRUNCATE")?;
    }
    change.executor.fire_truncate(&oids, TriggerTiming::Before)?;
    for oid in &tables {
        if !change.table(*oid)?.watchers.is_empty() {
            return Err(SqlError::unsupported("TRUNCATE of a table that a change stream watches").into());
        }
        replace_storage(change, *oid)?;
    }
    for sequence in change.state.schema.sequences.values() {
        if restart_identity && sequence.owner.is_some_and(|(table, _)| tables.contains(&table)) {
            change.require_owner(sequence.oid)?;
            restart(change, sequence.oid, None)?;
        }
    }
    Ok(oids)
}

fn still_referenced(parent: &str, child: &str) -> SqlError {
    let message = "cannot truncate a table referenced in a foreign key constraint";
    SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
        .with_detail(format!("Table \"{child}\" references \"{parent}\"."))
        .with_hint(format!("Truncate table \"{child}\" at the same time, or use TRUNCATE ... CASCADE."))
}
