//! Checks the privileges on a database, on its definitions and on the rows that policies hide.
//!
//! The methods that return a `bool` report nothing to the audit log.

use api::Permission;
use sql_syntax::ast::ObjectKind;
use sql_types::{SqlError, SqlResult};

use super::{
    Rights,
    actor::ResolvedActor,
    protected::{Protected, permission, whole_database},
};
use crate::{
    access::{Holder, Privilege},
    schema::{Database, DatabaseSchema, PG_TEMP, Policy, Table, is_temporary},
};

impl Rights {
    fn current<'a>(
        &'a self,
        schema: &'a DatabaseSchema,
        object: Protected<'a>,
    ) -> (&'a DatabaseSchema, Protected<'a>) {
        let updated =
            self.schema_update.as_ref().and_then(|update| object.updated(&update.old, &update.current));
        updated.unwrap_or((schema, object))
    }

    fn current_database<'a>(&'a self, database: &'a Database) -> &'a Database {
        let current = self.schema_update.as_ref().map(|update| &update.current.database);
        current.filter(|current| current.oid == database.oid).unwrap_or(database)
    }

    fn current_table<'a>(&'a self, table: &'a Table) -> &'a Table {
        let current = self.schema_update.as_ref().and_then(|update| update.current.tables.get(&table.oid));
        current.map_or(table, |current| current)
    }

    pub(crate) fn has(&self, schema: &DatabaseSchema, object: Protected<'_>, privilege: Privilege) -> bool {
        let (schema, object) = self.current(schema, object);
        // Everyone may use the temporary namespace, but its objects have owners: functions with other rights run in the session too.
        let is_open = is_temporary(object.namespace);
        self.all(|actor| {
            let allows = |object: Protected<'_>, privilege| {
                object
                    .access
                    .allows(object.kind, privilege, |holder| actor.is_member(&schema.database, holder))
            };
            let needs_usage = !is_open && matches!(object.kind, ObjectKind::Table | ObjectKind::Sequence);
            let namespace = schema.namespaces.get(&object.namespace).filter(|_| needs_usage);
            let may_enter =
                || namespace.is_none_or(|found| allows(Protected::namespace(found), Privilege::Usage));
            let is_known = actor.name.is_some() || self.is_of_owner();
            actor.actor.has_database
                || (is_open && object.kind == ObjectKind::Schema)
                || (is_known && allows(object, privilege) && may_enter())
                || actor.has_permission(permission(privilege), &object.resource(schema, privilege))
        })
    }

    pub(crate) fn require(
        &self,
        schema: &DatabaseSchema,
        object: Protected<'_>,
        privilege: Privilege,
    ) -> SqlResult<()> {
        if self.has(schema, object, privilege) {
            return Ok(());
        }
        let closed = schema.namespaces.get(&object.namespace).map(|found| Protected::namespace(found));
        let named = closed.filter(|found| !self.has(schema, *found, Privilege::Usage)).unwrap_or(object);
        let message = format!("permission denied for {} {}", named.noun, named.name);
        Err(self.missing_permission(permission(privilege), &object.resource(schema, privilege), message))
    }

    /// Fails without `USAGE` on a namespace. Those of the system are open.
    pub(crate) fn require_usage(&self, schema: &DatabaseSchema, namespace: u32) -> SqlResult<()> {
        let found = schema.namespaces.get(&namespace);
        found.map_or(Ok(()), |found| self.require(schema, Protected::namespace(found), Privilege::Usage))
    }

    pub(crate) fn has_on_database(&self, database: &Database, privilege: Privilege) -> bool {
        let database = self.current_database(database);
        self.all(|actor| {
            let is_holder = |holder| holder == Holder::Public || actor.is_member(database, holder);
            database.access.allows(ObjectKind::Database, privilege, is_holder)
                || actor.has_on_all(database, Permission::Write)
        })
    }

    pub(crate) fn require_on_database(&self, database: &Database, privilege: Privilege) -> SqlResult<()> {
        if self.has_on_database(database, privilege) {
            Ok(())
        } else {
            self.require_on_all(database, Permission::Write)
        }
    }

    /// Returns whether the rights include those of `holder`.
    pub(crate) fn is_member(&self, database: &Database, holder: Holder) -> bool {
        self.all(|actor| actor.is_member(self.current_database(database), holder))
    }

    /// Fails unless the client owns the object, or may change the whole database.
    pub(crate) fn require_owner(&self, schema: &DatabaseSchema, object: Protected<'_>) -> SqlResult<()> {
        let (DatabaseSchema { database, .. }, object) = self.current(schema, object);
        if self.all(|actor| actor.may_act_as_owner(database, object.access.owner)) {
            return Ok(());
        }
        let message = format!("must be owner of {} {}", object.noun, object.name);
        Err(self.missing_permission(Permission::Write, &whole_database(database), message))
    }

    /// Returns the owner of a new large object. Unlike in PostgreSQL, the client must be allowed to write to some table.
    pub(crate) fn owner_of_large_object(&self, schema: &DatabaseSchema) -> SqlResult<Holder> {
        let may_write = |table: &Table| {
            [Privilege::Insert, Privilege::Update]
                .into_iter()
                .any(|it| self.has(schema, Protected::table(table), it))
        };
        if !schema.tables.range(..PG_TEMP).any(|(_, table)| may_write(table)) {
            self.require_on_database(&schema.database, Privilege::Create)?;
        }
        let roles = self.roles();
        let role = self.name_of(&self.actor.identity, &roles).and_then(|name| roles.roles.get(name));
        Ok(role.map_or(Holder::Unnamed, |role| Holder::Role(role.id)))
    }

    /// Fails unless the client owns a large object, or may read or change the whole database.
    pub(crate) fn require_large_object(
        &self,
        database: &Database,
        (oid, owner): (u32, Holder),
        changes: bool,
    ) -> SqlResult<()> {
        let permission = if changes { Permission::Write } else { Permission::Read };
        if self.all(|actor| actor.is_member(database, owner) || actor.has_on_all(database, permission)) {
            return Ok(());
        }
        let message = format!("permission denied for large object {oid}");
        Err(self.missing_permission(permission, &whole_database(database), message))
    }

    /// Returns whether the client may change every definition of a database.
    pub(crate) fn may_change_all(&self, database: &Database) -> bool {
        self.all(|actor| actor.has_on_all(database, Permission::Write))
    }

    pub(crate) fn require_schema_change(&self, schema: &DatabaseSchema) -> SqlResult<()> {
        self.require_on_all(&schema.database, Permission::Write)
    }

    fn require_on_all(&self, database: &Database, permission: Permission) -> SqlResult<()> {
        if self.all(|actor| actor.has_on_all(database, permission)) {
            return Ok(());
        }
        let message = format!("permission denied for database {}", database.name);
        Err(self.missing_permission(permission, &whole_database(database), message))
    }

    /// Returns whether the policies of a table apply. They exempt superusers, roles with `BYPASSRLS`, and the owner unless they are forced.
    pub(crate) fn has_policies(&self, database: &Database, table: &Table) -> bool {
        let table = self.current_table(table);
        table.row_security.is_enabled
            && !self.all(|actor| actor.is_exempt(self.current_database(database), table))
    }

    /// Returns the positions of the policies that apply to a table, or `None` if all its rows are open.
    pub(crate) fn policies(&self, database: &Database, table: &Table) -> SqlResult<Option<Vec<usize>>> {
        let (database, current) = (self.current_database(database), self.current_table(table));
        if !self.has_policies(database, table) {
            return Ok(None);
        } else if !std::ptr::eq(current, table) && current.row_security != table.row_security {
            let message = format!("the policies of table \"{}\" have changed since the snapshot", table.name);
            return Err(self.refusal(Permission::Read, &whole_database(database), message));
        }
        // A permissive policy must name all actors that are not exempt, and a restrictive one any of them.
        let applies = |Policy { roles, is_restrictive, .. }: &Policy| {
            let names = |actor: &ResolvedActor<'_>| {
                roles.iter().any(|role| *role == Holder::Public || actor.is_member(database, *role))
            };
            match is_restrictive {
                false => self.all(|actor| names(actor) || actor.is_exempt(database, current)),
                true => !self.all(|actor| !names(actor) || actor.is_exempt(database, current)),
            }
        };
        let policies = &table.row_security.policies;
        Ok(Some((0..policies.len()).filter(|position| applies(&policies[*position])).collect()))
    }

    /// Fails if the policies of a table apply, because an operation would ignore them.
    pub(crate) fn refuse_policies(
        &self,
        database: &Database,
        table: &Table,
        operation: &str,
    ) -> SqlResult<()> {
        if self.has_policies(database, table) {
            self.report(Permission::Read, &whole_database(database));
            return Err(SqlError::unsupported(format_args!("{operation} with row-level security")));
        }
        Ok(())
    }

    /// Returns whether errors, estimates and the bounds of ranges may show the values of any row of a table.
    pub(crate) fn may_see_all(&self, schema: &DatabaseSchema, table: &Table) -> bool {
        self.has(schema, Protected::table(table), Privilege::Select)
            && !self.has_policies(&schema.database, table)
            && (table.change_stream.is_none() || self.is_superuser())
    }

    /// Fails unless a change stream may show the rows of the table with this OID, which may have been dropped.
    pub(crate) fn require_changes(&self, schema: &DatabaseSchema, oid: u32) -> SqlResult<()> {
        let Some(table) = schema.tables.get(&oid) else {
            return self.require_on_all(&schema.database, Permission::Read);
        };
        self.require(schema, Protected::table(table), Privilege::Select)?;
        self.refuse_policies(&schema.database, table, "reading a change stream of a table")
    }
}
