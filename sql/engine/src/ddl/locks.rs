//! Keeps concurrent schema changes apart, although each locks only what it touches.
//!
//! | two transactions | what lets only one of them commit |
//! |---|---|
//! | change the same definition | both write its key |
//! | take the same name or OID | both delete its [`claim_key`] |
//! | one changes a definition that the other begins to use | the first writes the key that the second checks, and checks the `use_key` that the second deletes |
//!
//! Each of these keys is also locked, so the second transaction waits and runs its statement again.

use std::collections::{BTreeMap, BTreeSet};

use kv::LockMode;
use sql_syntax::ast::{
    AlterTableAction, SchemaStatement, TableConstraint, TableConstraintKind, TriggerAction, TriggerStatement,
};
use sql_types::SqlError;

use super::change::Change;
use crate::{
    interruption::RunResult,
    keys::{Claim, claim_key, database_key},
    privileges::Protected,
    schema::{DatabaseSchema, Index, PG_TEMP, Policy, Table, Trigger, is_temporary},
    stored_expression::StoredExpression,
};

/// Returns the mode in which a statement locks the definitions that it changes. Each mode keeps writers out.
pub(super) fn mode_of(statement: &SchemaStatement) -> LockMode {
    match statement {
        SchemaStatement::CreateIndex(_)
        | SchemaStatement::CreateTable(_)
        | SchemaStatement::CreatePartition { .. }
        | SchemaStatement::Grant(_)
        | SchemaStatement::Refresh { is_concurrent: true, .. }
        | SchemaStatement::Trigger(TriggerStatement { action: TriggerAction::Create(_), .. })
        | SchemaStatement::Comment { .. } => LockMode::ShareRowExclusive,
        _ => LockMode::AccessExclusive,
    }
}

/// Locks the definitions with the OIDs `changed`, those that they use, and their new names.
///
/// All statements lock in the same order, so two of them alone cannot cause a deadlock.
pub(super) fn lock_changes(change: &mut Change<'_, '_>, changed: &[u32]) -> RunResult<()> {
    let (old, database) = (&*change.state.schema, change.schema.database.oid);
    let (mut is_changed, mut claims) = (BTreeMap::new(), BTreeSet::new());
    for &oid in changed.iter().filter(|oid| !is_temporary(**oid)) {
        for used in used_by(&change.schema, oid) {
            if is_temporary(used) {
                return Err(
                    SqlError::unsupported("a permanent definition that uses a temporary object").into()
                );
            }
            is_changed.entry(used).or_insert(false);
        }
        is_changed.insert(oid, true);
        let (before, after) = (names_of(old, oid), names_of(&change.schema, oid));
        let new_names = after.difference(&before);
        claims.extend(new_names.map(|&(namespace, name)| claim_key(database, &Claim::Name(namespace, name))));
    }
    if old.database != change.schema.database {
        change.executor.lock(database_key(&old.database.name), LockMode::Update);
    }
    for (oid, is_changed) in is_changed {
        let before = old.tables.get(&oid);
        let after = change.schema.tables.get(&oid);
        let is_noticed = before.is_some_and(|before| after.is_none_or(|after| readers_notice(before, after)));
        let is_rewritten =
            before.is_some_and(|before| after.is_none_or(|after| before.storage != after.storage));
        if is_rewritten && change.mode == LockMode::AccessExclusive {
            change.executor.announce_rewrite(oid)?;
        }
        if change.closed_table == Some(oid) || (is_noticed && change.mode == LockMode::AccessExclusive) {
            change.executor.lock_out_readers(oid)?;
        }
        change.executor.lock_definition(oid, is_changed.then_some(change.mode))?;
    }
    claims.into_iter().try_for_each(|key| change.executor.claim(key))
}

/// Returns whether PostgreSQL keeps the readers of a table out during this action. A reader that passed it could go on to write,
/// and would then be in a deadlock with the next change of the same transaction.
pub(super) fn closes_table(action: &AlterTableAction) -> bool {
    use AlterTableAction::*;
    !matches!(
        action,
        ValidateConstraint(_)
            | AddConstraint(TableConstraint { kind: TableConstraintKind::ForeignKey(_), .. })
            | Tune { .. }
            | SetTriggers { .. }
            | AttachPartition { .. }
            | DetachPartition { is_concurrent: true, .. }
    )
}

/// Returns whether a query could get another answer from the changed table. PostgreSQL keeps readers out of all such changes.
fn readers_notice(before: &Table, after: &Table) -> bool {
    fn columns(table: &Table) -> impl Iterator<Item = impl PartialEq> {
        table
            .live_columns()
            .map(|(position, own)| (position, &own.name, own.sql_type, own.modifier, &own.collation))
    }
    (before.namespace, &before.name, before.storage) != (after.namespace, &after.name, after.storage)
        || (&before.query, &before.row_security) != (&after.query, &after.row_security)
        || before.partition_of.is_some() != after.partition_of.is_some()
        || !columns(before).eq(columns(after))
}

/// Returns the names that a definition takes, each with its namespace.
fn names_of(schema: &DatabaseSchema, oid: u32) -> BTreeSet<(u32, &str)> {
    let mut names = BTreeSet::new();
    names.extend(schema.namespaces.get(&oid).map(|namespace| (0, &*namespace.name)));
    names.extend(schema.sequences.get(&oid).map(|sequence| (sequence.namespace, &*sequence.name)));
    names.extend(schema.types.get(&oid).map(|found| (found.namespace, &*found.name)));
    names.extend(schema.functions.get(&oid).map(|function| (function.namespace, &*function.name)));
    if let Some(table) = schema.tables.get(&oid) {
        let of_indexes = table.indexes.iter().map(|index| &*index.name);
        names.extend(of_indexes.chain([&*table.name]).map(|name| (table.namespace, name)));
    }
    names
}

/// Returns the OIDs of the permanent definitions that the temporary objects of a session use.
pub(crate) fn used_by_temporary_objects(schema: &DatabaseSchema) -> BTreeSet<u32> {
    let oids = schema.temporary_tables().map(|table| table.oid);
    let oids = oids.chain(schema.types.range(PG_TEMP..).map(|(oid, _)| *oid));
    let oids = oids.chain(schema.functions.range(PG_TEMP..).map(|(oid, _)| *oid));
    oids.flat_map(|oid| used_by(schema, oid)).filter(|oid| !is_temporary(*oid)).collect()
}

/// Returns the OIDs of the definitions that the changed definition `oid` uses. Both tables of a foreign key count as changed.
fn used_by(schema: &DatabaseSchema, oid: u32) -> Vec<u32> {
    let mut used = Vec::new();
    used.extend(
        schema
            .types
            .get(&oid)
            .into_iter()
            .flat_map(|found| found.objects().into_iter().chain([found.namespace])),
    );
    used.extend(
        schema
            .functions
            .get(&oid)
            .into_iter()
            .flat_map(|function| function.objects().chain([function.namespace])),
    );
    if let Some(sequence) = schema.sequences.get(&oid) {
        used.extend([sequence.namespace].into_iter().chain(sequence.owner.map(|(table, _)| table)));
    }
    if let Some(table) = schema.tables.get(&oid) {
        used.extend(used_by_table(table));
    }
    // An expression may also name a system relation or an index, which have no definitions of their own.
    used.retain(|oid| Protected::definition(schema, *oid).is_some());
    used
}

fn used_by_table(table: &Table) -> Vec<u32> {
    let mut used = Vec::new();
    for (_, column) in table.live_columns() {
        used.extend(column.default.objects().into_iter().chain(column.declared().definition()));
    }
    let checks = table.checks.iter().map(|check| &check.expression).chain(&table.query);
    used.extend(
        checks.chain(table.indexes.iter().flat_map(Index::expressions)).flat_map(StoredExpression::objects),
    );
    used.extend(table.triggers.iter().flat_map(Trigger::objects));
    used.extend(table.row_security.policies.iter().flat_map(Policy::objects));
    used.extend(table.partition_key().expressions().flat_map(StoredExpression::objects));
    used.push(table.namespace);
    used
}
