//! Defines the table `etcd.kv`, whose rows are the keys of etcd, and translates between both (ADR 57).
//!
//! Its storage has private keys. They hold the changes of the open transaction, so they follow its savepoints. An empty value
//! stands for a deletion. The commit turns them into a request for etcd, and removes them.

use api::{KeyInterval, KeyVersion, KeyWrite};
use bytes::Bytes;
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, read_key, read_stored, write_key};

use crate::{
    keys::{STORAGE_PREFIX_BYTES, storage_prefix},
    rows::encode,
    schema::{ColumnDefault, ETCD, Index, IndexKind, IndexValue, IndexedColumn, StorageId, Table},
    stored_expression::{Piece, StoredExpression},
    topic_table::table_of,
};

/// OID of the table. Its primary key has the two numbers before it.
const OID: u32 = ETCD - 1;

/// The storage of the table. Its owner makes the keys private, and is no session's temporary table.
pub(crate) const STORAGE: StorageId = StorageId { database: u32::MAX, owner: u32::MAX, number: 0 };

/// The columns. etcd sets the last three at the commit, so they are NULL in the rows that the transaction has written.
const COLUMNS: [(&str, SqlType); 6] = [
    ("key", SqlType::BYTEA),
    ("value", SqlType::BYTEA),
    ("lease", SqlType::INT8),
    ("create_revision", SqlType::INT8),
    ("mod_revision", SqlType::INT8),
    ("version", SqlType::INT8),
];

pub(crate) fn etcd_table() -> Table {
    let mut table = Table { oid: OID, storage: STORAGE, ..table_of(ETCD, "kv", &COLUMNS) };
    table.columns[..2].iter_mut().for_each(|column| column.is_not_null = true);
    let null = ColumnDefault::Generated(StoredExpression(vec![Piece::Text("NULL".to_owned())]));
    table.columns[3..].iter_mut().for_each(|column| column.default = null.clone());
    let key = IndexedColumn {
        value: IndexValue::Column(0),
        collation: None,
        operator_class: None,
        is_descending: false,
        nulls_first: false,
    };
    table.indexes.push(Index {
        oid: OID - 1,
        name: "kv_pkey".to_owned(),
        kind: IndexKind::PrimaryKey(OID - 2),
        operators: Vec::new(),
        nulls_are_equal: false,
        deferral: None,
        columns: vec![key],
        included: Vec::new(),
        predicate: None,
        follows_collations: false,
        storage: None,
        is_building: false,
        method: None,
        has_no_entries: false,
        parent: None,
        is_managed: false,
        constraint_comment: None,
        comment: None,
    });
    table
}

/// Returns whether a key, or the bound of a range, belongs to the table.
pub(crate) fn is_etcd_key(key: &[u8]) -> bool {
    key.starts_with(&[kv::PRIVATE_KEYS, u8::MAX])
}

/// Returns the key of the row that stands for a key of etcd.
pub(crate) fn row_key(key: &[u8]) -> Vec<u8> {
    let mut row_key = storage_prefix(STORAGE);
    write_key(&Datum::Bytes(key.into()), &mut row_key);
    row_key
}

/// Returns the lowest key of etcd whose row's key is at least `bound`, if there is one.
fn first_key_from(bound: &[u8]) -> Option<Vec<u8>> {
    let empty = row_key(&[]);
    let start = &empty[..=STORAGE_PREFIX_BYTES];
    let Some(mut escaped) = bound.strip_prefix(start) else { return (bound < start).then(|| vec![0]) };
    let mut key = Vec::new();
    loop {
        let (byte, rest) = match escaped {
            [] | [0] | [0, 0, ..] | [0, 1] => break,
            [0, 0xff, rest @ ..] => (0, rest),
            // The bound follows the row of `key`.
            [0, ..] => (0, &[][..]),
            [byte, rest @ ..] => (*byte, rest),
        };
        key.push(byte);
        escaped = rest;
    }
    // No key of etcd is empty.
    Some(key.max(vec![0]))
}

/// Returns the keys of etcd whose rows have keys with `from <= key < to`, unless there can be none.
pub(crate) fn interval_of(from: &[u8], to: &[u8]) -> Option<KeyInterval> {
    Some(KeyInterval { start: first_key_from(from)?, end: first_key_from(to) })
        .filter(|keys| !keys.is_empty())
}

/// Returns the stored form of the row of a key.
pub(crate) fn stored_row(found: &KeyVersion) -> SqlResult<Bytes> {
    let lease = if found.lease == 0 { Datum::Null } else { Datum::Int(found.lease) };
    let [key, value] = [&found.key, &found.value].map(|bytes| Datum::Bytes(bytes[..].into()));
    let [created, changed, version] =
        [found.create_revision, found.mod_revision, found.version].map(Datum::Int);
    encode(&[key, value, lease, created, changed, version]).map(Bytes::from)
}

/// Returns the change that a private key of the table stands for.
pub(crate) fn write_of(row_key: &[u8], mut stored: &[u8]) -> SqlResult<KeyWrite> {
    let bytes = |value: Datum| {
        if let Datum::Bytes(bytes) = value { Bytes::copy_from_slice(&bytes) } else { Bytes::new() }
    };
    let key = bytes(read_key(&mut &row_key[STORAGE_PREFIX_BYTES..])?);
    if key.is_empty() {
        return Err(SqlError::new(SqlState::CHECK_VIOLATION, "a key of etcd must not be empty"));
    } else if stored.is_empty() {
        return Ok(KeyWrite { key, value: None, lease: 0 });
    }
    let (_, value, lease) = (read_stored(&mut stored)?, read_stored(&mut stored)?, read_stored(&mut stored)?);
    Ok(KeyWrite { key, value: Some(bytes(value)), lease: lease.as_int().unwrap_or(0) })
}

#[cfg(test)]
mod tests {
    use core_types::key_encoding::after_components;

    use super::*;

    #[test]
    fn an_interval_has_exactly_the_keys_whose_rows_are_within_the_bounds() {
        let bytes = [0, 1, 0xfe, 0xff];
        let longer = |keys: &[Vec<u8>]| {
            Vec::from_iter(keys.iter().flat_map(|key| bytes.map(|byte| [key, &[byte][..]].concat())))
        };
        let short = longer(&[Vec::new()]);
        let keys = [longer(&longer(&short)), longer(&short), short].concat();
        let rows = keys.iter().map(|key| row_key(key)).chain([row_key(&[])]);
        let cut = rows.flat_map(|row| {
            Vec::from_iter((STORAGE_PREFIX_BYTES..=row.len()).map(|end| row[..end].to_vec()))
        });
        for bound in cut.flat_map(|bound| [after_components(&bound), bound]) {
            let first = first_key_from(&bound);
            for key in &keys {
                assert_eq!(
                    first.as_ref().is_some_and(|first| first <= key),
                    bound <= row_key(key),
                    "{bound:?} {key:?}"
                );
            }
        }
    }
}
