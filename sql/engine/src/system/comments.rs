//! Lists the comments that `COMMENT ON` has attached to the objects of a schema.

use super::{
    definitions::constraints,
    layouts::{PG_CLASS, PG_CONSTRAINT, PG_EXTENSION, PG_NAMESPACE, PG_POLICY, PG_PROC, PG_TRIGGER, PG_TYPE},
    names::Names,
    triggers::all_triggers,
};

/// A comment with the key that it has in `pg_description`.
pub(super) struct Comment<'a> {
    /// OID of the system relation that lists the object.
    pub(super) class: u32,
    pub(super) oid: u32,
    /// The number of a column, or 0 for the object itself.
    pub(super) column_number: i64,
    pub(super) text: &'a str,
}

pub(super) fn comments(names: Names<'_>) -> impl Iterator<Item = Comment<'_>> {
    let schema = names.schema;
    let namespaces =
        schema.namespaces.values().map(|found| (PG_NAMESPACE, found.oid, 0, found.comment.as_deref()));
    let tables = schema.tables.values().map(|table| (PG_CLASS, table.oid, 0, table.comment.as_deref()));
    let sequences = schema.sequences.values().map(|found| (PG_CLASS, found.oid, 0, found.comment.as_deref()));
    let indexes = names.indexes().map(|(_, index)| (PG_CLASS, index.oid, 0, index.comment.as_deref()));
    let constraints = constraints(names).map(|found| (PG_CONSTRAINT, found.oid, 0, found.comment));
    let columns = schema.tables.values().flat_map(|table| {
        let columns = table.live_columns();
        columns.map(|(position, column)| {
            (PG_CLASS, table.oid, table.column_number(position).into(), column.comment.as_deref())
        })
    });
    let types =
        schema.types.values().map(|found| (PG_TYPE, found.sql_type().oid(), 0, found.comment.as_deref()));
    let functions = schema.functions.values().map(|found| (PG_PROC, found.oid, 0, found.comment.as_deref()));
    let triggers =
        all_triggers(schema).map(|(_, found)| (PG_TRIGGER, found.oid, 0, found.comment.as_deref()));
    let policies = schema.policies().map(|(_, found)| (PG_POLICY, found.oid, 0, found.comment.as_deref()));
    let extensions = schema
        .namespaces
        .values()
        .flat_map(|found| &found.extensions)
        .map(|found| (PG_EXTENSION, found.oid, 0, found.comment.as_deref()));
    let all = namespaces
        .chain(types)
        .chain(functions)
        .chain(triggers)
        .chain(policies)
        .chain(extensions)
        .chain(tables)
        .chain(sequences)
        .chain(indexes)
        .chain(constraints)
        .chain(columns);
    all.filter_map(|(class, oid, column_number, text)| {
        Some(Comment { class, oid, column_number, text: text? })
    })
}
