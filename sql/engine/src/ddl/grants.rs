//! Runs `GRANT` and `REVOKE`, which change the definitions of tables and sequences.

use std::collections::{BTreeMap, BTreeSet};

use core_types::RoleId;
use sql_syntax::ast::{GrantStatement, GrantTarget, Grantee, RelationKind};
use sql_types::{SqlError, SqlResult, SqlState};

use super::change::{Change, RelationId, undefined_namespace, wrong_kind};
use crate::{
    role_changes::undefined_role,
    schema::{Grant, INFORMATION_SCHEMA, PG_CATALOG, Privilege},
    system::SessionState,
};

pub(super) fn grant(change: &mut Change<'_, '_>, statement: &GrantStatement) -> SqlResult<()> {
    let (tables, sequences) = targets(change, statement)?;
    let roles = statement.grantees.iter().map(|grantee| role_id(change.state, grantee));
    let roles: BTreeSet<_> = roles.collect::<SqlResult<_>>()?;
    // A definition that stays as it is need not wait for the writers of its table.
    let changed = |old: &BTreeSet<Grant>, privileges: &BTreeSet<Privilege>| {
        let named =
            roles.iter().flat_map(|&role| privileges.iter().map(move |&privilege| Grant { role, privilege }));
        let named: BTreeSet<Grant> = named.collect();
        Some(if statement.is_revoke { old - &named } else { old | &named }).filter(|new| new != old)
    };
    if !tables.is_empty() || (sequences.is_empty() && statement.kind == RelationKind::Table) {
        let privileges = privileges(statement, Privilege::OF_TABLES, "table")?;
        for oid in tables {
            if let Some(grants) = changed(&change.table(oid)?.grants, &privileges) {
                change.table_mut(oid)?.grants = grants;
            }
        }
    }
    if !sequences.is_empty() || statement.kind == RelationKind::Sequence {
        let privileges = privileges(statement, Privilege::OF_SEQUENCES, "sequence")?;
        for oid in sequences {
            if let Some(grants) = changed(&change.sequence(oid)?.grants, &privileges) {
                change.sequence_mut(oid)?.grants = grants;
            }
        }
    }
    Ok(())
}

/// Returns the OIDs of the tables and of the sequences that a statement names.
fn targets(change: &Change<'_, '_>, statement: &GrantStatement) -> SqlResult<(BTreeSet<u32>, BTreeSet<u32>)> {
    let (mut tables, mut sequences) = (BTreeSet::new(), BTreeSet::new());
    let (schema, takes_tables) = (&change.schema, statement.kind == RelationKind::Table);
    match &statement.target {
        GrantTarget::Named(names) => {
            for name in names {
                match change.require(name)? {
                    RelationId::Table(oid) | RelationId::View(oid) if takes_tables => tables.insert(oid),
                    RelationId::Sequence(oid) => sequences.insert(oid),
                    _ => return Err(wrong_kind(name, statement.kind)),
                };
            }
        }
        GrantTarget::AllIn(names) => {
            for name in names {
                let oid = schema.namespace_oid(name).ok_or_else(|| undefined_namespace(name))?;
                if [PG_CATALOG, INFORMATION_SCHEMA].contains(&oid) {
                    return Err(SqlError::unsupported("a privilege on a system catalog"));
                } else if takes_tables {
                    tables
                        .extend(schema.tables.values().filter(|own| own.namespace == oid).map(|own| own.oid));
                } else {
                    sequences.extend(
                        schema.sequences.values().filter(|own| own.namespace == oid).map(|own| own.oid),
                    );
                }
            }
        }
    }
    Ok((tables, sequences))
}

/// Returns the privileges that a statement names, each of which must be among `known`.
fn privileges(statement: &GrantStatement, known: &[Privilege], kind: &str) -> SqlResult<BTreeSet<Privilege>> {
    if statement.privileges.is_empty() {
        return Ok(known.iter().copied().collect());
    }
    let find = |name: &String| {
        Privilege::named(name, known)?.ok_or_else(|| {
            let message = format!("invalid privilege type {} for {kind}", name.to_ascii_uppercase());
            SqlError::new(SqlState::INVALID_GRANT_OPERATION, message)
        })
    };
    statement.privileges.iter().map(find).collect()
}

fn role_id(state: &SessionState, grantee: &Grantee) -> SqlResult<Option<RoleId>> {
    let name = match grantee {
        Grantee::Public => return Ok(None),
        Grantee::CurrentUser => state.current_user(),
        Grantee::Role(name) => name,
    };
    state.role_changes.find(&state.rights.roles(), name).map(Some).ok_or_else(|| undefined_role(name))
}

/// Replaces the placeholders of new roles in all grants. `ids` has the id of each placeholder.
pub(super) fn replace_placeholders(
    change: &mut Change<'_, '_>,
    ids: &BTreeMap<RoleId, RoleId>,
) -> SqlResult<()> {
    let replaced = |old: &BTreeSet<Grant>| {
        let replace = |grant: &Grant| Grant {
            role: grant.role.map(|role| ids.get(&role).copied().unwrap_or(role)),
            ..*grant
        };
        Some(BTreeSet::from_iter(old.iter().map(replace))).filter(|new| new != old)
    };
    let schema = &change.state.schema;
    for (oid, grants) in
        schema.tables.values().filter_map(|table| Some((table.oid, replaced(&table.grants)?)))
    {
        change.table_mut(oid)?.grants = grants;
    }
    for (oid, grants) in
        schema.sequences.values().filter_map(|sequence| Some((sequence.oid, replaced(&sequence.grants)?)))
    {
        change.sequence_mut(oid)?.grants = grants;
    }
    Ok(())
}
