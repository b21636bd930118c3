//! Remembers which constraints `SET CONSTRAINTS` has deferred in the current transaction.

use std::collections::{BTreeMap, BTreeSet};

use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlResult, SqlState};

use crate::schema::{DatabaseSchema, Deferral};

#[derive(Clone, Default, PartialEq)]
pub(crate) struct ConstraintModes {
    /// The mode of the last `SET CONSTRAINTS ALL`. `true` stands for `DEFERRED`.
    all: Option<bool>,
    /// The modes that were set since then, by the OID of a foreign key or of the index of a unique constraint.
    named: BTreeMap<u32, bool>,
    /// `true` after any `IMMEDIATE`. A check may then have run, and be kept only for a rollback to a savepoint.
    pub(crate) has_run_checks: bool,
}

impl ConstraintModes {
    /// Returns the modes of a session after `SET CONSTRAINTS`. No names stand for `ALL`.
    pub(crate) fn after(
        &self,
        (schema, search_path): (&DatabaseSchema, &[String]),
        names: &[QualifiedName],
        are_deferred: bool,
    ) -> SqlResult<ConstraintModes> {
        let mut modes = if names.is_empty() {
            ConstraintModes { all: Some(are_deferred), named: BTreeMap::new(), ..*self }
        } else {
            self.clone()
        };
        modes.has_run_checks |= !are_deferred;
        for name in names {
            modes.named.extend(
                deferrable_constraints((schema, search_path), name, are_deferred)?
                    .into_iter()
                    .map(|oid| (oid, are_deferred)),
            );
        }
        Ok(modes)
    }

    /// Returns whether the checks of a constraint now wait for the commit.
    pub(crate) fn defers(&self, constraint: u32, deferral: Option<Deferral>) -> bool {
        deferral.is_some_and(|deferral| {
            self.named
                .get(&constraint)
                .copied()
                .or(self.all)
                .unwrap_or(deferral == Deferral::InitiallyDeferred)
        })
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        16 * self.named.len()
    }
}

/// Returns the OIDs of the deferrable constraints with this name, from the first namespace that has the name.
fn deferrable_constraints(
    (schema, search_path): (&DatabaseSchema, &[String]),
    name: &QualifiedName,
    are_deferred: bool,
) -> SqlResult<Vec<u32>> {
    for namespace in schema.namespaces_for(name, search_path) {
        let tables = schema.tables.values().filter(|table| table.namespace == namespace);
        let all = tables.flat_map(|table| {
            let keys = table
                .indexes
                .iter()
                .filter(|index| index.is_constraint())
                .map(|index| (&index.name, index.oid, index.deferral));
            let foreign_keys = table.foreign_keys.iter().map(|key| (&key.name, key.oid, key.deferral));
            let triggers = table.triggers.iter().filter(|trigger| trigger.is_constraint);
            keys.chain(foreign_keys)
                .chain(triggers.map(|trigger| (&trigger.name, trigger.oid, trigger.deferral)))
                .chain(table.checks.iter().map(|check| (&check.name, check.oid, None)))
        });
        let found: Vec<_> = all.filter(|(own, ..)| **own == name.name).collect();
        if are_deferred && found.iter().any(|(.., deferral)| deferral.is_none()) {
            let message = format!("constraint \"{}\" is not deferrable", name.name);
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message));
        }
        if !found.is_empty() {
            let mut oids =
                BTreeSet::from_iter(found.into_iter().filter_map(|(_, oid, deferral)| deferral.map(|_| oid)));
            let roots = schema.tables.values().filter(|table| table.partition_of.is_none());
            for partition in roots.flat_map(|root| schema.descendants(root)) {
                oids.extend(Vec::from_iter(oids.iter().filter_map(|oid| partition.copy_of(*oid))));
            }
            return Ok(oids.into_iter().collect());
        }
    }
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, format!("constraint \"{}\" does not exist", name.name)))
}
