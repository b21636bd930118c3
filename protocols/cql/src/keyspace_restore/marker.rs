//! Marks a keyspace whose restoration is not finished, with an empty table.
//!
//! The catalog can neither hide nor rename a keyspace. But every client shows a table, and the table survives crashes.
//! Its id is that of the restoration, so the steps of an earlier command cannot change the keyspace of a later one.

use api::{Column, ColumnKind, Keyspace, NewTable, SchemaChange};
use core_types::ColumnId;

/// Name of the table that marks a keyspace.
pub(super) const TABLE: &str = "holdfast_unfinished_restore";
const COMMENT: &str = "This keyspace is incomplete. If `holdfast restore` does not run any more, repeat the \
                       command or drop the keyspace.";

/// Returns the id of the unfinished restoration that has created a keyspace. Returns `None` for all other keyspaces.
pub(super) fn restoration_of(keyspace: &Keyspace) -> Option<u128> {
    let table = keyspace.tables.get(TABLE)?;
    table.options.get("comment").is_some_and(|comment| comment == COMMENT).then_some(table.uuid)
}

pub(super) fn creation(keyspace: &str, restoration: u128) -> SchemaChange {
    let (name, type_name) = ("unused".to_owned(), "int".to_owned());
    SchemaChange::CreateTable(NewTable {
        keyspace: keyspace.to_owned(),
        name: TABLE.to_owned(),
        columns: vec![Column { id: ColumnId(0), name, kind: ColumnKind::PartitionKey, type_name }],
        options: [("comment".to_owned(), COMMENT.to_owned())].into(),
        uuid: restoration,
    })
}

pub(super) fn removal(keyspace: &str) -> SchemaChange {
    SchemaChange::DropTable { keyspace: keyspace.to_owned(), name: TABLE.to_owned() }
}
