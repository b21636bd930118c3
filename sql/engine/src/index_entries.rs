//! Turns rows into the entries of indexes, and back. This format is on disk.
//!
//! The key has the values of the index's columns, each in its own order, and then the row's id unless the values are unique.
//! The row's id is its key without the prefix. The value is that id. With `INCLUDE`, the value begins with the id's length in
//! two bytes, and ends with the stored forms of the included columns.

use core_types::key_encoding::invert;
use kv::MAX_KEY_BYTES;
use sql_types::{Datum, SqlResult, read_key, write_key};

use crate::{
    keys::{STORAGE_PREFIX_BYTES, storage_prefix},
    rows::{encode, read_value},
    schema::{DatabaseSchema, Index, IndexedColumn, Table},
};

/// The keys of NULL where it comes first, and where it follows descending values.
const FIRST_NULL: u8 = 0x01;
const LAST_NULL: u8 = 0xfe;

/// Returns whether the column of an index at `place` is descending, and whether its NULLs come first. The columns after
/// the index's own belong to the row's id.
pub(crate) fn order_at(index: &Index, place: usize) -> (bool, bool) {
    index.columns.get(place).map_or((false, false), |column| (column.is_descending, column.nulls_first))
}

/// Returns the prefix of the entries of `index` that begin with `values`. With all values of a unique index, it is the
/// entry's key. The entries of a primary key are the rows.
pub(crate) fn index_prefix<'a>(
    table: &Table,
    index: &Index,
    values: impl IntoIterator<Item = &'a Datum>,
) -> Vec<u8> {
    let mut key = storage_prefix(index.storage.unwrap_or(table.storage));
    for (place, value) in values.into_iter().enumerate() {
        let (start, (is_descending, nulls_first)) = (key.len(), order_at(index, place));
        match value {
            Datum::Null if nulls_first => key.push(FIRST_NULL),
            Datum::Null if is_descending => key.push(LAST_NULL),
            _ => write_key(value, &mut key),
        }
        if is_descending && !value.is_null() {
            invert(&mut key, start);
        }
        // No key is so long. The columns may share one large value.
        if key.len() > 2 * MAX_KEY_BYTES {
            break;
        }
    }
    key
}

/// Returns the key that only one row may have in a [plain](Index::is_plain) unique index, unless a NULL makes it distinct.
pub(crate) fn unique_key(table: &Table, index: &Index, row: &[Datum]) -> Option<Vec<u8>> {
    let values = index.positions().map(|position| &row[position]);
    (index.is_unique() && (index.nulls_are_equal || !values.clone().any(Datum::is_null)))
        .then(|| index_prefix(table, index, values))
}

/// The entry of a row in a secondary index.
pub(crate) struct IndexEntry {
    /// The values of the index's columns.
    pub(crate) values: Vec<Datum>,
    /// `true` if only one row may have the key.
    pub(crate) is_unique: bool,
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
}

impl IndexEntry {
    pub(crate) fn new(
        table: &Table,
        index: &Index,
        values: Vec<Datum>,
        row: &[Datum],
        row_key: &[u8],
    ) -> SqlResult<IndexEntry> {
        let (mut key, id) = (index_prefix(table, index, &values), &row_key[STORAGE_PREFIX_BYTES..]);
        let is_unique = index.is_unique() && index.forbids_duplicates_of(&values);
        if !is_unique {
            key.extend_from_slice(id);
        }
        let value = if index.included.is_empty() {
            id.to_vec()
        } else {
            let included: Vec<Datum> = index.included.iter().map(|position| row[*position].clone()).collect();
            [&(id.len() as u16).to_be_bytes()[..], id, &encode(&included)?].concat()
        };
        Ok(IndexEntry { values, is_unique, key, value })
    }
}

/// Splits the value of an entry into the row's id and the included columns.
pub(crate) fn split_value<'v>(index: &Index, value: &'v [u8]) -> (&'v [u8], &'v [u8]) {
    let length = value.split_first_chunk().filter(|_| !index.included.is_empty());
    length
        .and_then(|(length, rest)| rest.split_at_checked(u16::from_be_bytes(*length).into()))
        .unwrap_or((value, &[]))
}

/// Takes the needed columns of a row from the key and the value of its entry in a secondary index.
pub(crate) fn decode_entry(
    schema: &DatabaseSchema,
    table: &Table,
    index: &Index,
    (key, value): (&[u8], &[u8]),
    row: &mut [Datum],
    is_needed: &[bool],
) -> SqlResult<()> {
    let (id, mut included) = split_value(index, value);
    let is_open = |position: usize| is_needed[position] && !index.included.contains(&position);
    if index.positions().any(is_open) {
        decode_key(index, &key[STORAGE_PREFIX_BYTES..], row)?;
    }
    let is_missing = |position: usize| is_open(position) && index.positions().all(|own| own != position);
    if let Some(primary_key) = table.primary_key().filter(|key| key.positions().any(is_missing)) {
        decode_key(primary_key, id, row)?;
    }
    index.included.iter().try_for_each(|position| {
        read_value(schema, table.columns[*position].sql_type, &mut included)
            .map(|value| row[*position] = value)
    })
}

fn decode_key(index: &Index, mut key: &[u8], row: &mut [Datum]) -> SqlResult<()> {
    let mut columns = index.positions().zip(&index.columns);
    columns.try_for_each(|(position, column)| take_value(column, &mut key).map(|value| row[position] = value))
}

/// Takes the value of a column from the start of `key`. Its type must be [readable](sql_types::is_key_readable).
pub(crate) fn take_value(column: &IndexedColumn, key: &mut &[u8]) -> SqlResult<Datum> {
    match *key {
        [FIRST_NULL | LAST_NULL, rest @ ..] => {
            *key = rest;
            Ok(Datum::Null)
        }
        _ if column.is_descending => {
            let mut ascending = key.to_vec();
            invert(&mut ascending, 0);
            let mut rest = &ascending[..];
            read_key(&mut rest).inspect(|_| *key = &key[key.len() - rest.len()..])
        }
        _ => read_key(key),
    }
}
