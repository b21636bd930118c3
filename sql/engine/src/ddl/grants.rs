//! Runs `GRANT`, `REVOKE` and `ALTER DEFAULT PRIVILEGES`, which change the definitions of objects.

use std::collections::BTreeMap;

use core_types::RoleId;
use sql_syntax::ast::{GrantStatement, GrantTarget, NamedDefinition, ObjectKind, RoleName};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::Change,
    databases::{change_database, store_database},
    owners::{holder, new_owner, owned_definition, user_namespace},
};
use crate::{
    access::{Access, DefaultGrants, Grants, Holder, Privilege, kind_names},
    interruption::RunResult,
    privileges::Protected,
    schema::PUBLIC,
    schema_store::databases,
};

/// Adds or removes the privileges that a statement names.
struct Edit {
    is_revoke: bool,
    kind: ObjectKind,
    privileges: Vec<Privilege>,
    grantees: Vec<Holder>,
}

impl Edit {
    fn new(change: &Change<'_, '_>, statement: &GrantStatement, kind: ObjectKind) -> SqlResult<Edit> {
        let find = |name: &String| {
            Privilege::named(name, kind)?.ok_or_else(|| {
                let message = format!(
                    "invalid privilege type {} for {}",
                    name.to_ascii_uppercase(),
                    kind_names(kind).0
                );
                SqlError::new(SqlState::INVALID_GRANT_OPERATION, message)
            })
        };
        let mut privileges = statement.privileges.iter().map(find).collect::<SqlResult<Vec<_>>>()?;
        if privileges.is_empty() {
            privileges = Privilege::of(kind).to_vec();
        }
        privileges.sort_unstable();
        privileges.dedup();
        let mut grantees = Vec::new();
        for role in &statement.grantees {
            let grantee = holder(change.state, role)?;
            // A superuser may grant everything, so the option needs no record.
            if statement.has_grant_option && !change.state.rights.of_owner(grantee).is_superuser() {
                return Err(SqlError::unsupported("WITH GRANT OPTION for a role that is no superuser"));
            }
            grantees.extend((!grantees.contains(&grantee)).then_some(grantee));
        }
        Ok(Edit { is_revoke: statement.is_revoke, kind, privileges, grantees })
    }

    fn apply(&self, grants: &mut Grants) {
        for grantee in &self.grantees {
            if self.is_revoke {
                grants.remove(*grantee, &self.privileges)
            } else {
                grants.add(*grantee, &self.privileges)
            }
        }
    }

    fn apply_to_access(&self, Access { owner, grants }: &mut Access) {
        self.apply(grants.get_or_insert_with(|| Grants::initial(self.kind, *owner)));
    }
}

pub(super) fn grant(change: &mut Change<'_, '_>, statement: &GrantStatement) -> RunResult<()> {
    let mut oids = Vec::new();
    match &statement.target {
        GrantTarget::Later { creators, schemas } => {
            return set_defaults(change, statement, creators, schemas);
        }
        GrantTarget::Named(objects) => {
            for object in objects {
                if let NamedDefinition::Database(name) = object {
                    let edit = Edit::new(change, statement, statement.kind)?;
                    change_database(change, name, |database| edit.apply_to_access(&mut database.access))?;
                } else {
                    oids.push(owned_definition(change, object)?);
                }
            }
        }
        GrantTarget::AllIn { schemas: names, is_procedure } => {
            for name in names {
                let (schema, wanted) = (&change.schema, (statement.kind, user_namespace(change, name)?));
                let is_meant = |oid: &u32| {
                    Protected::definition(schema, *oid).is_some_and(|own| (own.kind, own.namespace) == wanted)
                        && schema
                            .functions
                            .get(oid)
                            .zip(*is_procedure)
                            .is_none_or(|(own, is_procedure)| own.is_procedure == is_procedure)
                };
                oids.extend(schema.accesses().map(|(oid, _)| oid).filter(is_meant));
            }
            oids.iter().try_for_each(|oid| change.require_owner(*oid))?;
            Edit::new(change, statement, statement.kind)?;
        }
    }
    for oid in oids {
        sql_types::count_steps(statement.grantees.len())?;
        let old = change.protected(oid)?;
        let mut access = old.access.clone();
        Edit::new(change, statement, old.kind)?.apply_to_access(&mut access);
        // A definition that stays as it is need not wait for the writers of its table.
        if access != *old.access {
            *change.common_mut(oid)?.0 = access;
        }
    }
    Ok(())
}

fn set_defaults(
    change: &mut Change<'_, '_>,
    statement: &GrantStatement,
    creators: &[RoleName],
    schemas: &[String],
) -> RunResult<()> {
    let (edit, kind) = (Edit::new(change, statement, statement.kind)?, statement.kind);
    if kind == ObjectKind::Schema && !schemas.is_empty() {
        let message = "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS";
        return Err(SqlError::new(SqlState::INVALID_GRANT_OPERATION, message).into());
    }
    let namespaces =
        schemas.iter().map(|name| user_namespace(change, name).map(Some)).collect::<SqlResult<Vec<_>>>()?;
    for role in creators {
        let creator = new_owner(change.state, Some(role))?;
        for namespace in namespaces.iter().copied().chain(schemas.is_empty().then_some(None)) {
            let oid = change.new_oid(PUBLIC)?;
            let (list, mut initial) = match namespace {
                Some(namespace) => (&mut change.namespace_mut(namespace)?.default_grants, Grants::default()),
                None => (&mut change.schema.database.default_grants, Grants::initial(kind, creator)),
            };
            initial.sort();
            let mut entry = match list.iter().position(|entry| entry.applies_to(kind, creator)) {
                Some(position) => list.remove(position),
                None => DefaultGrants { oid, creator, kind: kind_names(kind).1, grants: initial.clone() },
            };
            edit.apply(&mut entry.grants);
            entry.grants.sort();
            list.extend((entry.grants != initial).then_some(entry));
        }
    }
    Ok(())
}

/// Replaces the placeholders of new roles in all owners and grants. `ids` has the id of each placeholder.
pub(super) fn replace_placeholders(
    change: &mut Change<'_, '_>,
    ids: &BTreeMap<RoleId, RoleId>,
) -> RunResult<()> {
    let ids = BTreeMap::from_iter(ids.iter().map(|(old, new)| (Holder::Role(*old), Holder::Role(*new))));
    let schema = &change.state.schema;
    for (oid, _) in
        schema.accesses().filter(|(_, access)| access.holders().any(|holder| ids.contains_key(&holder)))
    {
        change.common_mut(oid)?.0.replace_holders(&ids);
    }
    for (table, _) in
        schema.policies().filter(|(_, policy)| policy.roles.iter().any(|role| ids.contains_key(role)))
    {
        let roles = change
            .table_mut(table.oid)?
            .row_security
            .policies
            .iter_mut()
            .flat_map(|policy| &mut policy.roles);
        roles.for_each(|role| *role = ids.get(role).copied().unwrap_or(*role));
    }
    for namespace in schema.namespaces.values() {
        let mut default_grants = namespace.default_grants.clone();
        default_grants.iter_mut().for_each(|entry| entry.replace_holders(&ids));
        if default_grants != namespace.default_grants {
            change.namespace_mut(namespace.oid)?.default_grants = default_grants;
        }
    }
    let all = databases(&change.executor.transaction(), change.executor.tier)?;
    for old in all {
        let mut database = old.clone();
        database.access.replace_holders(&ids);
        database.default_grants.iter_mut().for_each(|entry| entry.replace_holders(&ids));
        if database != old {
            store_database(change, database)?;
        }
    }
    Ok(())
}
