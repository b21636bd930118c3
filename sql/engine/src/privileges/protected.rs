//! Describes an object for the checks of privileges, and names its resource in the store.

use api::{KeyInterval, Permission, ResourceName};
use sql_syntax::ast::ObjectKind;

use crate::{
    access::{Access, Grants, Holder, Privilege, kind_names},
    schema::{Database, DatabaseSchema, Function, Namespace, Sequence, Table, UserType, is_temporary},
};

/// The access of a dropped object, which only the store's permissions open.
static DROPPED: Access = Access { owner: Holder::Unnamed, grants: Some(Grants(Vec::new())) };

/// Returns the resource on which operators grant permissions for these names.
pub(crate) fn resource(names: KeyInterval) -> ResourceName {
    ResourceName::Data("postgresql".to_owned(), names)
}

pub(super) fn whole_database(database: &Database) -> ResourceName {
    resource(KeyInterval::prefix(format!("{}/", database.name).as_bytes()))
}

/// Returns the store's permission that includes a privilege.
pub(super) fn permission(privilege: Privilege) -> Permission {
    if privilege == Privilege::Select { Permission::Read } else { Permission::Write }
}

/// An object, as far as privileges concern it.
#[derive(Clone, Copy)]
pub(crate) struct Protected<'a> {
    pub(crate) kind: ObjectKind,
    /// The word by which errors call the object.
    pub(super) noun: &'static str,
    oid: u32,
    /// The OID of the namespace that has the object, or that is the object.
    pub(crate) namespace: u32,
    pub(crate) name: &'a str,
    pub(crate) access: &'a Access,
    /// The owner whose privileges a view or a function gives to its users.
    definer: Option<Holder>,
}

impl<'a> Protected<'a> {
    fn new(kind: ObjectKind, oid: u32, namespace: u32, name: &'a str, access: &'a Access) -> Self {
        Protected { kind, noun: kind_names(kind).0, oid, namespace, name, access, definer: None }
    }

    pub(crate) fn table(table: &'a Table) -> Self {
        Protected {
            noun: table.noun(),
            definer: (table.is_view() && !table.is_invoker).then_some(table.access.owner),
            ..Protected::new(ObjectKind::Table, table.oid, table.namespace, &table.name, &table.access)
        }
    }

    pub(crate) fn sequence(sequence: &'a Sequence) -> Self {
        Protected::new(
            ObjectKind::Sequence,
            sequence.oid,
            sequence.namespace,
            &sequence.name,
            &sequence.access,
        )
    }

    pub(crate) fn user_type(found: &'a UserType) -> Self {
        Protected::new(ObjectKind::Type, found.oid, found.namespace, &found.name, &found.access)
    }

    pub(crate) fn function(function: &'a Function) -> Self {
        Protected {
            noun: function.noun(),
            definer: function.is_security_definer.then_some(function.access.owner),
            ..Protected::new(
                ObjectKind::Function,
                function.oid,
                function.namespace,
                &function.name,
                &function.access,
            )
        }
    }

    pub(crate) fn namespace(namespace: &'a Namespace) -> Self {
        Protected::new(ObjectKind::Schema, namespace.oid, namespace.oid, &namespace.name, &namespace.access)
    }

    /// Returns the definition with this OID.
    pub(crate) fn definition(schema: &'a DatabaseSchema, oid: u32) -> Option<Self> {
        (schema.tables.get(&oid).map(|own| Protected::table(own)))
            .or_else(|| schema.sequences.get(&oid).map(|own| Protected::sequence(own)))
            .or_else(|| schema.types.get(&oid).map(|own| Protected::user_type(own)))
            .or_else(|| schema.functions.get(&oid).map(|own| Protected::function(own)))
            .or_else(|| schema.namespaces.get(&oid).map(|own| Protected::namespace(own)))
    }

    /// Returns an object of the schema `old` as the schema `current` has it, or `None` if `old` does not share it with other sessions.
    pub(super) fn updated(
        self,
        old: &'a DatabaseSchema,
        current: &'a DatabaseSchema,
    ) -> Option<(&'a DatabaseSchema, Self)> {
        Protected::definition(old, self.oid).filter(|_| !is_temporary(self.oid))?;
        Some(match Protected::definition(current, self.oid) {
            Some(found) if self.definer.is_none() || found.definer == self.definer => (current, found),
            _ => (old, Protected { access: &DROPPED, ..self }),
        })
    }

    /// Returns the resource of the store whose permission includes a privilege on the object.
    pub(super) fn resource(self, schema: &DatabaseSchema, privilege: Privilege) -> ResourceName {
        let is_relation = matches!(self.kind, ObjectKind::Table | ObjectKind::Sequence);
        if !is_relation
            || matches!(privilege, Privilege::Truncate | Privilege::References | Privilege::Trigger)
        {
            return whole_database(&schema.database);
        }
        let name =
            format!("{}/{}/{}", schema.database.name, schema.namespace_name(self.namespace), self.name);
        resource(KeyInterval::single(name.as_bytes()))
    }
}
