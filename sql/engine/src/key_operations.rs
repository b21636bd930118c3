//! Describes reads and changes of rows by their keys, without a statement. Spanner calls such changes mutations.
//!
//! Their values stay encoded until the executor knows the types of the columns. So a request takes memory only while it runs,
//! and under the limits of a statement.

use std::sync::Arc;

use sql_syntax::ast::QualifiedName;
use sql_types::{Datum, Environment, SqlError, SqlResult, SqlState, SqlType, calendar::TIMESTAMP_INFINITY};

use crate::{
    privileges::Rights,
    schema::{DatabaseSchema, PUBLIC, Table, undefined_relation},
};

/// The value with which a mutation asks for the timestamp of its commit.
pub const PENDING_COMMIT_TIMESTAMP: Datum = Datum::Timestamp(TIMESTAMP_INFINITY);

/// The earliest placeholder of a commit timestamp, in microseconds since 2000. It is beyond the year 9999, with which Spanner's times end.
pub(crate) const FIRST_PLACEHOLDER: i64 = 1 << 60;

/// A list of items that consist of values, in the encoding of a protocol.
pub trait Encoded<T>: Send + Sync {
    /// Decodes the items lazily. `types` has the type of each value of an item.
    fn decode<'a>(
        &'a self,
        types: &'a [SqlType],
        environment: &'a dyn Environment,
    ) -> Box<dyn Iterator<Item = SqlResult<T>> + 'a>;
}

/// One end of a [`KeySpan::Range`].
#[derive(Debug)]
pub struct SpanEnd {
    /// Values for the first columns of the key.
    pub values: Vec<Datum>,
    /// `true` if the keys that begin with the values are in the range.
    pub is_inclusive: bool,
}

/// Some keys of a table or an index.
#[derive(Debug)]
pub enum KeySpan {
    /// One key, with a value for each of its columns.
    Key(Vec<Datum>),
    /// The keys from a start to an end, in the order of the index.
    Range(SpanEnd, SpanEnd),
}

/// Reads rows in the order of their keys.
pub struct KeyRead {
    /// Name of the table.
    pub table: String,
    /// Name of the index that the keys belong to. `None` stands for the primary key.
    pub index: Option<String>,
    /// Names of the columns of the result.
    pub columns: Vec<String>,
    /// The keys. They may overlap.
    pub keys: Box<dyn Encoded<KeySpan>>,
    /// Maximum number of rows.
    pub limit: Option<u64>,
    /// `true` if the rows are locked, as with `FOR UPDATE`.
    pub is_exclusive: bool,
    /// `true` if `table` names a change stream.
    pub is_of_stream: bool,
}

/// The rows of a table, or the entries of an index, from one key to before another. Keys are opaque.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    /// The first key. It is empty for the first partition.
    pub from: Vec<u8>,
    /// The first key of the next partition, if there is one.
    pub to: Option<Vec<u8>>,
}

/// Says how a table is split into partitions.
#[derive(Clone, Debug)]
pub struct Splitting {
    /// The first key of the first partition.
    pub from: Vec<u8>,
    /// Size of the keys and values of one partition, in bytes.
    pub bytes: usize,
    /// Maximum number of partitions, of which the last one may be followed by further keys. At least 1.
    pub count: usize,
}

/// Says what a mutation does with a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowWrite {
    /// Adds it, and fails with 23505 if it exists.
    Insert,
    /// Sets its columns, and fails with 02000 unless it exists.
    Update,
    /// Updates it if it exists, and otherwise inserts it.
    InsertOrUpdate,
    /// Deletes it if it exists, and then inserts it.
    Replace,
}

/// The change that a mutation makes.
pub enum RowChange {
    /// Writes rows, which have a value for each of the named columns.
    Write(RowWrite, Vec<String>, Box<dyn Encoded<Vec<Datum>>>),
    /// Deletes the rows with these primary keys, as far as they exist.
    Delete(Box<dyn Encoded<KeySpan>>),
}

/// A change of rows of one table.
pub struct TableMutation {
    /// Name of the table.
    pub table: String,
    /// The change.
    pub change: RowChange,
}

/// The mutations of a commit, in the encoding of a protocol.
pub trait Mutations: Send + Sync {
    /// Decodes the mutations lazily, in their order.
    fn decode(&self) -> Box<dyn Iterator<Item = SqlResult<TableMutation>> + '_>;
}

/// Returns the item whose name is `name`, or else one whose name differs only in case.
pub(crate) fn find_named<T>(
    items: impl Iterator<Item = T> + Clone,
    name: &str,
    name_of: impl Fn(&T) -> &str,
) -> Option<T> {
    let find = |is_equal: fn(&str, &str) -> bool| items.clone().find(|item| is_equal(name_of(item), name));
    find(|one, other| one == other).or_else(|| find(str::eq_ignore_ascii_case))
}

/// Returns the table or the change stream with the name `table` or `namespace.table`. It must have a primary key.
pub(crate) fn find_table<'s>(
    schema: &'s DatabaseSchema,
    rights: &Rights,
    name: &str,
    is_stream: bool,
) -> SqlResult<&'s Arc<Table>> {
    sql_types::count_steps(schema.tables.len())?;
    let in_namespace = |oid: u32, name| {
        find_named(
            schema.tables.values().filter(|table| {
                table.namespace == oid
                    && table.query.is_none()
                    && table.partitioning.is_none()
                    && table.change_stream.is_some() == is_stream
            }),
            name,
            |table| &table.name,
        )
    };
    let qualified = || {
        let (namespace, name) = name.split_once('.')?;
        in_namespace(find_named(schema.namespaces.values(), namespace, |found| &found.name)?.oid, name)
    };
    let table = in_namespace(PUBLIC, name).or_else(qualified).ok_or_else(|| {
        undefined_relation(&QualifiedName::new(None, name.to_owned(), 0)).without_position()
    })?;
    rights.refuse_policies(&schema.database, table, "reading or changing rows by their keys")?;
    let mut watched = schema
        .tables
        .values()
        .filter(|other| table.change_stream.is_some() && other.watchers.contains(&table.oid));
    watched.try_for_each(|other| rights.require_changes(schema, other.oid))?;
    let message = || format!("table \"{name}\" has no primary key");
    table
        .primary_key()
        .map(|_| table)
        .ok_or_else(|| SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message()))
}

/// Returns the positions of columns.
pub(crate) fn find_columns(table: &Table, names: &[String]) -> SqlResult<Vec<usize>> {
    sql_types::count_steps(names.len() * table.columns.len())?;
    let find = |name: &String| match find_named(table.live_columns(), name, |(_, column)| &column.name) {
        Some((position, _)) => Ok(position),
        None => table.column(name),
    };
    names.iter().map(find).collect()
}
