//! Defines which keys of `kv` hold definitions, rows, index entries and sequences.
//!
//! ```text
//! 0 name                               a database
//! 1 0 ..                               the fences of lost locks
//! 1 0x3fff database OID                flags a table that `LOCK TABLE` has locked exclusively; see `lock_mark_key`
//! 1 database                           the version of its schema
//! 1 database OID                       the definition of a namespace, table, sequence, type or function
//! 1 database OID 0                     never has a value; see `rewrite_key`
//! 3 key of a definition, transaction   never has a value; deleted by a transaction that begins to use the definition
//! 4                                    the OID of the next database
//! 5 database key                       the holders of an advisory lock
//! 6 node process                       the heartbeat of a process that has advisory locks
//! 7 database transaction               what the transaction adds to the version; only that transaction has the value
//! 8 database kind what                 never has a value; see `claim_key`
//! 9 storage                            the summary of a table's rows, for the optimizer
//! 10 key                               a record of a protocol, such as an instance of Spanner
//! 11 random number                     never has a value; the fence of a transaction whose commit timestamp is needed
//! 12 database transaction number text   never has a value; a notification, which listeners read from the history
//! 13 database kind OID                 never has a value; names a shared lock, see `users_key`
//! 16 storage  primary key or row id    a row: all its values
//! 16 storage  values [row's key]       an index entry; see `index_entries.rs`
//! 16 storage                           the current number of a sequence
//! 16 database table 0xff.. key writer   never has a value; see `reference_key`
//! 16 storage  OID [page]               a large object; see `large_objects.rs`
//! private 0x3fff transaction number  a descriptor of a large object
//! private 0 OID                        the definition of a temporary object; without the OID, their version
//! private storage ..                   the keys of a temporary table, index or sequence
//! ```
//!
//! A storage is the OIDs of a database and a table, and a number. So all keys that a change of one row writes are neighbors.

use core_types::key_encoding::prefix_end;
use kv::{PRIVATE_KEYS, TransactionId};

use crate::schema::{StorageId, is_temporary};

/// Prefix of the keys of all databases.
pub(crate) const DATABASES: [u8; 1] = [0];
const SCHEMA: u8 = 1;
/// See [`kv::Settings::lock_fence`]. No database has the OID 0.
pub(crate) const LOCK_FENCE: &[u8] = &[SCHEMA, 0, 0, 0, 0];
/// The prefix of each [`lock_mark_key`]. No database has this OID.
const LOCK_MARKS: [u8; 5] = [SCHEMA, 0, 0, 0x3f, 0xff];
const USE: u8 = 3;
pub(crate) const NEXT_DATABASE_OID: [u8; 1] = [4];

pub(crate) const ADVISORY_LOCKS: [u8; 1] = [5];
pub(crate) const HEARTBEATS: [u8; 1] = [6];
const UNCOMMITTED_HEADER: u8 = 7;
const CLAIM: u8 = 8;
const SUMMARY: u8 = 9;
pub(crate) const PROTOCOL_RECORDS: [u8; 1] = [10];
const FENCE: u8 = 11;
pub(crate) const NOTIFICATION: u8 = 12;
const USERS: u8 = 13;
const STORAGE: u8 = 16;

/// Bound after the keys of databases and definitions. Every writer checks some of them, and few transactions change them.
pub(crate) const DEFINITIONS_END: [u8; 1] = [SCHEMA + 1];
/// Bound before the keys of all storages. The lower keys stay in the first range, which is on all nodes.
pub(crate) const STORAGES: [u8; 1] = [STORAGE];

/// The first bytes of the keys of definitions and of advisory locks.
pub(crate) const REPORTED_LOCKS: [u8; 2] = [SCHEMA, ADVISORY_LOCKS[0]];

/// The key of the version of a session's temporary objects, and the prefix of their definitions. No database has the OID 0.
pub(crate) const TEMPORARY_SCHEMA: [u8; 5] = [PRIVATE_KEYS, 0, 0, 0, 0];

/// The prefix of the descriptors of large objects. No database has this OID.
pub(crate) const DESCRIPTORS: [u8; 5] = [PRIVATE_KEYS, 0, 0, 0x3f, 0xff];

/// Length of a [`storage_prefix`].
pub(crate) const STORAGE_PREFIX_BYTES: usize = TABLE_PREFIX_BYTES + 8;
const TABLE_PREFIX_BYTES: usize = 9;

pub(crate) fn database_key(name: &str) -> Vec<u8> {
    [&DATABASES, name.as_bytes()].concat()
}

/// Returns the key of a schema's version, which is also the prefix of its definitions.
pub(crate) fn schema_key(database: u32) -> Vec<u8> {
    [&[SCHEMA][..], &database.to_be_bytes()].concat()
}

pub(crate) fn definition_key(database: u32, oid: u32) -> Vec<u8> {
    if is_temporary(oid) {
        return [&TEMPORARY_SCHEMA[..], &oid.to_be_bytes()].concat();
    }
    [&[SCHEMA][..], &database.to_be_bytes(), &oid.to_be_bytes()].concat()
}

/// Returns the key that a schema change deletes when it drops a table, or gives its rows new keys.
///
/// A transaction that locks rows checks this key. If it loses its locks, the checks of the old keys miss all later changes.
pub(crate) fn rewrite_key(database: u32, oid: u32) -> Vec<u8> {
    [&definition_key(database, oid)[..], &[0]].concat()
}

/// Says what a new storage holds.
#[derive(Clone, Copy)]
pub(crate) enum StorageKind {
    /// The rows of a table, or the number of a sequence.
    Rows,
    Index,
}

/// Makes the number of a new storage from a random one. The indexes of a table get higher numbers than its rows.
///
/// New rows often have the highest keys of their table. They then share a range with the indexes, unless these are split
/// too, and commit in one phase. Readers must not rely on this order, because storages of 0.2.0 have any order.
pub(crate) fn storage_number(random: u64, kind: StorageKind) -> u64 {
    const INDEX_BIT: u64 = 1 << 63;

    match kind {
        StorageKind::Rows => random & !INDEX_BIT,
        // The highest number belongs to the keys of references.
        StorageKind::Index => (random | INDEX_BIT).min(u64::MAX - 1),
    }
}

pub(crate) fn storage_prefix(storage: StorageId) -> Vec<u8> {
    let mut key = Vec::with_capacity(48);
    key.push(if is_temporary(storage.owner) { PRIVATE_KEYS } else { STORAGE });
    key.extend_from_slice(&storage.database.to_be_bytes());
    key.extend_from_slice(&storage.owner.to_be_bytes());
    key.extend_from_slice(&storage.number.to_be_bytes());
    key
}

/// Returns the prefix of all keys of a table and its indexes.
pub(crate) fn table_prefix(storage: StorageId) -> Vec<u8> {
    storage_prefix(storage)[..TABLE_PREFIX_BYTES].to_vec()
}

/// Returns the OIDs of the database and the relation to which a key of a storage belongs.
pub(crate) fn owner_of(key: &[u8]) -> Option<(u32, u32)> {
    let ([database, owner, ..], _) = key.strip_prefix(&STORAGES)?.as_chunks() else { return None };
    Some((u32::from_be_bytes(*database), u32::from_be_bytes(*owner)))
}

pub(crate) fn summary_key(storage: StorageId) -> Vec<u8> {
    [&[SUMMARY][..], &storage_prefix(storage)[1..]].concat()
}

/// Returns the first key with this prefix, and the first key after all of them.
pub(crate) fn prefix_range(prefix: Vec<u8>) -> (Vec<u8>, Vec<u8>) {
    // No key begins with 0xff.
    let end = prefix_end(&prefix).unwrap_or_else(|| vec![u8::MAX]);
    (prefix, end)
}

/// Returns the key that the transaction `writer` deletes when one of its rows begins to refer to the unique key `parent`.
///
/// A transaction that removes `parent` checks all these keys, so that only one of the two commits. Checking the child's
/// table instead would conflict with every change of that table, unless it has an index for the foreign key.
pub(crate) fn reference_key(parent: &[u8], writer: &[u8]) -> Vec<u8> {
    let (table, rest) = parent.split_at(TABLE_PREFIX_BYTES);
    [table, &u64::MAX.to_be_bytes(), rest, writer].concat()
}

/// Works like [`reference_key`], for a transaction that begins to use the definition with the key `used`.
pub(crate) fn use_key(used: &[u8], writer: &[u8]) -> Vec<u8> {
    [&[USE], used, writer].concat()
}

/// Returns the key of an advisory lock with one number of 64 bits, or with two of 32 bits. These are different locks.
pub(crate) fn advisory_key(database: u32, numbers: impl Iterator<Item = i64>) -> Vec<u8> {
    ADVISORY_LOCKS
        .into_iter()
        .chain(database.to_be_bytes())
        .chain(numbers.flat_map(i64::to_be_bytes))
        .collect()
}

pub(crate) fn uncommitted_header_key(database: u32, transaction: TransactionId) -> Vec<u8> {
    [&[UNCOMMITTED_HEADER][..], &database.to_be_bytes(), &transaction.to_be_bytes()].concat()
}

/// Returns the key that a transaction deletes to send its notification with this number. The text has the channel and the payload.
pub(crate) fn notification_key(
    database: u32,
    transaction: TransactionId,
    number: u32,
    text: &str,
) -> Vec<u8> {
    [
        &[NOTIFICATION][..],
        &database.to_be_bytes(),
        &transaction.to_be_bytes(),
        &number.to_be_bytes(),
        text.as_bytes(),
    ]
    .concat()
}

/// Returns the database and the text of a [`notification_key`].
pub(crate) fn split_notification_key(key: &[u8]) -> Option<(u32, &str)> {
    let (database, rest) = key.get(1..)?.split_first_chunk()?;
    Some((
        u32::from_be_bytes(*database),
        str::from_utf8(rest.get(size_of::<TransactionId>() + size_of::<u32>()..)?).ok()?,
    ))
}

pub(crate) fn fence_key(number: u128) -> Vec<u8> {
    [&[FENCE][..], &number.to_be_bytes()].concat()
}

/// Something that only one of two concurrent transactions may have.
pub(crate) enum Claim<'a> {
    Oid(u32),
    /// The name of a relation or a type in a namespace. The names of namespaces are in the namespace 0.
    Name(u32, &'a str),
    /// A lock of this table in a mode that conflicts with itself.
    TableLock(u32),
}

/// Returns the key that a transaction deletes to make a claim. Of two concurrent deletions, only one commits.
pub(crate) fn claim_key(database: u32, claim: &Claim<'_>) -> Vec<u8> {
    let (kind, oid, name) = match *claim {
        Claim::Oid(oid) => (0, oid, ""),
        Claim::Name(namespace, name) => (1, namespace, name),
        Claim::TableLock(table) => (2, table, ""),
    };
    [&[CLAIM][..], &database.to_be_bytes(), &[kind], &oid.to_be_bytes(), name.as_bytes()].concat()
}

/// Those who use something in a database without changing it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Users {
    /// The transactions that have read the table with this OID.
    Readers(u32),
    /// The sessions whose temporary objects need the definition with this OID.
    TemporaryObjects(u32),
    /// The sessions that are connected to the database.
    Sessions,
}

/// Returns the key of a protocol's record.
pub(crate) fn record_key(name: &str) -> Vec<u8> {
    [&PROTOCOL_RECORDS, name.as_bytes()].concat()
}

/// Returns the name of the record that exists while a protocol protects a database from being dropped.
pub(crate) fn protection_record(database: &str) -> String {
    format!("protected/{database}")
}

/// Returns the key of a table's lock flag. An exclusive `LOCK TABLE` sets it, and all later queries then take the [read lock](Users::Readers).
pub(crate) fn lock_mark_key(database: u32, oid: u32) -> Vec<u8> {
    [&LOCK_MARKS[..], &database.to_be_bytes(), &oid.to_be_bytes()].concat()
}

/// Returns the key of a lock that all these users share. Whoever needs them gone locks it exclusively.
pub(crate) fn users_key(database: u32, users: Users) -> Vec<u8> {
    let (kind, oid) = match users {
        Users::Readers(oid) => (0, oid),
        Users::TemporaryObjects(oid) => (1, oid),
        Users::Sessions => (2, 0),
    };
    [&[USERS][..], &database.to_be_bytes(), &[kind], &oid.to_be_bytes()].concat()
}

/// Undoes [`users_key`].
pub(crate) fn users_in(key: &[u8]) -> Option<Users> {
    let [USERS, _, _, _, _, kind, oid @ ..] = <[u8; 10]>::try_from(key).ok()? else { return None };
    let oid = u32::from_be_bytes(oid);
    [Users::Readers(oid), Users::TemporaryObjects(oid), Users::Sessions].get(usize::from(kind)).copied()
}

/// Names the object that the key of a lock protects.
pub(crate) enum LockTarget {
    Definition { database: u32, oid: u32 },
    Advisory { database: u32, numbers: Vec<i64> },
    Other,
}

pub(crate) fn lock_target(key: &[u8]) -> LockTarget {
    let Some((&[kind, ref database @ ..], rest)) = key.split_first_chunk::<5>() else {
        return LockTarget::Other;
    };
    let database = u32::from_be_bytes(*database);
    match rest.try_into() {
        Ok(oid) if kind == SCHEMA => LockTarget::Definition { database, oid: u32::from_be_bytes(oid) },
        _ if let Some(Users::Readers(oid)) = users_in(key) => LockTarget::Definition { database, oid },
        _ if [kind] == ADVISORY_LOCKS => LockTarget::Advisory {
            database,
            numbers: rest.as_chunks().0.iter().copied().map(i64::from_be_bytes).collect(),
        },
        _ => LockTarget::Other,
    }
}
