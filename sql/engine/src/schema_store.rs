//! Reads and writes databases and their definitions as keys of a transaction.
//!
//! Values are MessagePack with field names, so that later versions can add fields.
//!
//! Transactions change different definitions at the same time. So each keeps its change of the [`Header`] under a key of its
//! own, and merges it just before its commit.
//!
//! Temporary definitions are private keys of the session, with a header of their own. The session's schema has both kinds,
//! and the XOR of both versions.

use std::{borrow::Cow, collections::BTreeMap, sync::Arc};

use core_types::ReadTier;
use kv::KvTransaction;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use sql_types::{SqlError, SqlResult, SqlState, count_steps};

use crate::{
    interruption::RunResult,
    keys::{
        DATABASES, NEXT_DATABASE_OID, TEMPORARY_SCHEMA, database_key, definition_key, prefix_range,
        schema_key, uncommitted_header_key,
    },
    large_objects::OBJECTS_OID,
    schema::{
        Database, DatabaseSchema, FIRST_USER_OID, Function, Namespace, PUBLIC, Sequence, Table, UserType,
        is_temporary,
    },
};

/// OID of the database `postgres`, as in PostgreSQL. This database exists even without any key.
pub(crate) const DEFAULT_DATABASE_OID: u32 = 5;
const DEFAULT_DATABASE_NAME: &str = "postgres";

/// Maximum size of the stored definitions of one database, in bytes. A session needs all of them in memory.
pub(crate) const MAX_SCHEMA_BYTES: usize = 16 << 20;

/// The value of a [`schema_key`] or of an [`uncommitted_header_key`].
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Header {
    version: u64,
    next_oid: u32,
    /// `true` while the namespace `public` is that of a new database, and is not stored. Version 0 implies this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_new_public: bool,
}

const NEW_HEADER: Header = Header { version: 0, next_oid: FIRST_USER_OID, has_new_public: true };

/// The value of a [`definition_key`].
#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Definition<'a> {
    Namespace(Cow<'a, Namespace>),
    Table(Cow<'a, Table>),
    Sequence(Cow<'a, Sequence>),
    Type(Cow<'a, UserType>),
    Function(Cow<'a, Function>),
}

pub(crate) fn encode(value: &impl Serialize) -> SqlResult<Vec<u8>> {
    rmp_serde::to_vec_named(value)
        .map_err(|error| SqlError::internal(format!("could not encode a definition: {error}")))
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> SqlResult<T> {
    rmp_serde::from_slice(bytes).map_err(|error| {
        SqlError::new(SqlState::DATA_CORRUPTED, format!("could not decode a stored definition: {error}"))
    })
}

pub(crate) fn read<T: DeserializeOwned>(
    transaction: &KvTransaction,
    key: &[u8],
    tier: ReadTier,
) -> RunResult<Option<T>> {
    Ok(transaction.get(key, tier)?.map(|bytes| decode(&bytes)).transpose()?)
}

fn default_database() -> Database {
    Database { oid: DEFAULT_DATABASE_OID, name: DEFAULT_DATABASE_NAME.into(), ..Database::default() }
}

/// Returns the error for a database that does not exist.
pub(crate) fn undefined_database(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
}

pub(crate) fn find_database(
    transaction: &KvTransaction,
    name: &str,
    tier: ReadTier,
) -> RunResult<Option<Database>> {
    let stored = read(transaction, &database_key(name), tier)?;
    Ok(stored.or_else(|| (name == DEFAULT_DATABASE_NAME).then(default_database)))
}

/// Returns `postgres`, and then the other databases in the order of their names.
pub(crate) fn databases(transaction: &KvTransaction, tier: ReadTier) -> RunResult<Vec<Database>> {
    let (from, to) = prefix_range(DATABASES.to_vec());
    let mut databases = vec![default_database()];
    for entry in transaction.scan(&from, &to, tier)? {
        match decode::<Database>(&entry?.1)? {
            database if database.oid == DEFAULT_DATABASE_OID => databases[0] = database,
            database => databases.push(database),
        }
    }
    Ok(databases)
}

/// Stores an empty database under a name that is free, with an OID that no database has had.
pub(crate) fn add_database(
    transaction: &mut KvTransaction,
    database: Database,
    tier: ReadTier,
) -> RunResult<()> {
    let oid = read(transaction, &NEXT_DATABASE_OID, tier)?.unwrap_or(FIRST_USER_OID);
    transaction.put(NEXT_DATABASE_OID.to_vec(), encode(&oid_after(oid, u32::MAX)?)?)?;
    transaction.put(database_key(&database.name), encode(&Database { oid, ..database })?)?;
    transaction.put(schema_key(oid), encode(&NEW_HEADER)?)?;
    Ok(())
}

/// Stores the new properties of a database other than the session's, and gives its schema this version. Returns the written keys.
pub(crate) fn replace_database(
    transaction: &mut KvTransaction,
    database: &Database,
    version: u64,
    tier: ReadTier,
) -> RunResult<[Vec<u8>; 2]> {
    let header = Header { version, ..committed_header(transaction, database, tier)? };
    transaction.put(database_key(&database.name), encode(database)?)?;
    transaction.put(schema_key(database.oid), encode(&header)?)?;
    Ok([database_key(&database.name), schema_key(database.oid)])
}

/// Deletes a database and its definitions, but not its rows. Returns the deleted keys.
pub(crate) fn remove_database(
    transaction: &mut KvTransaction,
    schema: &DatabaseSchema,
) -> RunResult<Vec<Vec<u8>>> {
    let Database { oid, name, .. } = &schema.database;
    let mut keys = vec![database_key(name), schema_key(*oid), definition_key(*oid, OBJECTS_OID)];
    keys.extend(schema.accesses().map(|(object, _)| definition_key(*oid, object)));
    for key in &keys {
        transaction.delete(key.clone())?;
    }
    Ok(keys)
}

/// Returns the next OID, which must be less than `end`.
pub(crate) fn oid_after(oid: u32, end: u32) -> SqlResult<u32> {
    oid.checked_add(1)
        .filter(|next| *next < end)
        .ok_or_else(|| SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "all OIDs are used up"))
}

fn committed_header(transaction: &KvTransaction, database: &Database, tier: ReadTier) -> RunResult<Header> {
    match read::<Header>(transaction, &schema_key(database.oid), tier)? {
        Some(header) => Ok(Header { has_new_public: header.has_new_public || header.version == 0, ..header }),
        None if database.oid == DEFAULT_DATABASE_OID => Ok(NEW_HEADER),
        None => Err(undefined_database(&database.name).into()),
    }
}

/// Returns the header of the schema that the transaction sees, with its own changes.
fn read_header(transaction: &KvTransaction, database: &Database, tier: ReadTier) -> RunResult<Header> {
    let committed = committed_header(transaction, database, tier)?;
    let Some(own) = uncommitted_header(transaction, database) else { return Ok(committed) };
    let own: Header = decode(own)?;
    Ok(Header {
        version: committed.version ^ own.version,
        next_oid: committed.next_oid.max(own.next_oid),
        has_new_public: committed.has_new_public && own.has_new_public,
    })
}

fn uncommitted_header<'a>(transaction: &'a KvTransaction, database: &Database) -> Option<&'a [u8]> {
    let key = transaction.has_changes().then(|| uncommitted_header_key(database.oid, transaction.id()))?;
    transaction.written_value(&key)
}

pub(crate) fn has_changed_schema(transaction: &KvTransaction, database: &Database) -> bool {
    uncommitted_header(transaction, database).is_some()
}

/// Merges the transaction's header into that of the database. The caller has locked the [`schema_key`], and commits next.
pub(crate) fn merge_header(
    transaction: &mut KvTransaction,
    database: &Database,
    tier: ReadTier,
) -> RunResult<()> {
    let header = read_header(transaction, database, tier)?;
    transaction.delete(uncommitted_header_key(database.oid, transaction.id()))?;
    Ok(transaction.put(schema_key(database.oid), encode(&header)?)?)
}

fn temporary_header(transaction: &KvTransaction) -> RunResult<Option<Header>> {
    read(transaction, &TEMPORARY_SCHEMA, ReadTier::Memory)
}

/// Returns the version of the session's temporary objects, which is 0 without any.
pub(crate) fn temporary_version(transaction: &KvTransaction) -> RunResult<u64> {
    Ok(temporary_header(transaction)?.map_or(0, |header| header.version))
}

/// Returns the schema of a database together with the session's temporary objects.
pub(crate) fn with_temporary_objects(
    transaction: &KvTransaction,
    shared: Arc<DatabaseSchema>,
) -> RunResult<Arc<DatabaseSchema>> {
    let Some(header) = temporary_header(transaction)? else { return Ok(shared) };
    count_steps(16 * shared.tables.len())?;
    let mut schema = DatabaseSchema::clone(&shared);
    (schema.version, schema.next_temporary_oid) = (shared.version ^ header.version, header.next_oid);
    add_definitions(transaction, TEMPORARY_SCHEMA.to_vec(), &mut schema, ReadTier::Memory)
        .map(|()| Arc::new(schema))
}

/// Returns the version of the permanent objects that the transaction sees. Fails if the database was dropped.
pub(crate) fn schema_version(
    transaction: &KvTransaction,
    database: &Database,
    tier: ReadTier,
) -> RunResult<u64> {
    Ok(read_header(transaction, database, tier)?.version)
}

pub(crate) fn load_schema(
    transaction: &KvTransaction,
    database: &Database,
    tier: ReadTier,
) -> RunResult<DatabaseSchema> {
    let Header { version, next_oid, has_new_public } = read_header(transaction, database, tier)?;
    let current = find_database(transaction, &database.name, tier)?
        .ok_or_else(|| undefined_database(&database.name))?;
    let mut schema = DatabaseSchema { version, next_oid, ..DatabaseSchema::new(current) };
    if !has_new_public {
        schema.namespaces.clear();
    }
    add_definitions(transaction, schema_key(database.oid), &mut schema, tier).map(|()| schema)
}

/// Adds the definitions that follow the key of a header.
fn add_definitions(
    transaction: &KvTransaction,
    header_key: Vec<u8>,
    schema: &mut DatabaseSchema,
    tier: ReadTier,
) -> RunResult<()> {
    let (from, to) = prefix_range(header_key);
    for entry in transaction.scan(&[&from[..], &[0]].concat(), &to, tier)? {
        let stored = entry?.1;
        count_steps(stored.len())?;
        schema.stored_bytes += stored.len();
        match decode(&stored)? {
            Definition::Namespace(namespace) => {
                schema.namespaces.insert(namespace.oid, Arc::new(namespace.into_owned()));
            }
            Definition::Table(table) => {
                schema.tables.insert(table.oid, Arc::new(table.into_owned()));
            }
            Definition::Type(found) => {
                schema.types.insert(found.oid, Arc::new(found.into_owned()));
            }
            Definition::Function(function) => {
                schema.functions.insert(function.oid, Arc::new(function.into_owned()));
            }
            Definition::Sequence(sequence) => {
                schema.sequences.insert(sequence.oid, Arc::new(sequence.into_owned()));
            }
        }
    }
    Ok(())
}

/// Stores the version of `new`, and the definitions that it does not share with `old`. A
/// copy of a definition counts as a change. Returns the OIDs of the definitions that were written or deleted.
///
/// The version of `new` must be a random number. Updates this version and the size of `new`, and fails if it grows beyond [`MAX_SCHEMA_BYTES`].
pub(crate) fn save_schema(
    transaction: &mut KvTransaction,
    old: &DatabaseSchema,
    new: &mut DatabaseSchema,
    tier: ReadTier,
) -> RunResult<Vec<u32>> {
    let mut header = read_header(transaction, &old.database, tier)?;
    let changes = differences(&old.namespaces, &new.namespaces, Definition::Namespace)
        .chain(differences(&old.tables, &new.tables, Definition::Table))
        .chain(differences(&old.sequences, &new.sequences, Definition::Sequence))
        .chain(differences(&old.types, &new.types, Definition::Type))
        .chain(differences(&old.functions, &new.functions, Definition::Function));
    let (mut oids, mut stored_bytes) = (Vec::new(), old.stored_bytes);
    for (oid, [before, after]) in changes {
        let key = definition_key(new.database.oid, oid);
        let was_stored = oid != PUBLIC || !std::mem::take(&mut header.has_new_public);
        if let Some(definition) = before.filter(|_| was_stored) {
            // An earlier version may have stored fewer fields.
            stored_bytes = stored_bytes.saturating_sub(encode(&definition)?.len());
        }
        match after {
            Some(definition) => {
                let stored = encode(&definition)?;
                stored_bytes += stored.len();
                transaction.put(key, stored)?;
            }
            None => transaction.delete(key)?,
        }
        oids.push(oid);
    }
    if stored_bytes > MAX_SCHEMA_BYTES.max(old.stored_bytes) {
        let message = format!("the definitions of a database can have at most {MAX_SCHEMA_BYTES} bytes");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).into());
    }
    new.stored_bytes = stored_bytes;
    let (random, mut temporary_version) = (new.version, temporary_version(transaction)?);
    if oids.iter().any(|oid| is_temporary(*oid)) {
        temporary_version = random.rotate_left(1);
        let header =
            Header { version: temporary_version, next_oid: new.next_temporary_oid, has_new_public: false };
        transaction.put(TEMPORARY_SCHEMA.to_vec(), encode(&header)?)?;
    }
    if old.database != new.database {
        transaction.put(database_key(&new.database.name), encode(&new.database)?)?;
    }
    if old.database != new.database || !oids.iter().all(|oid| is_temporary(*oid)) {
        let version = random ^ committed_header(transaction, &old.database, tier)?.version;
        let own = Header { version, next_oid: new.next_oid, ..header };
        transaction.put(uncommitted_header_key(new.database.oid, transaction.id()), encode(&own)?)?;
        header.version = random;
    }
    new.version = header.version ^ temporary_version;
    Ok(oids)
}

/// Lists the OIDs of new, replaced and removed objects, each with its old and its new definition.
fn differences<'a, T: Clone>(
    old: &'a BTreeMap<u32, Arc<T>>,
    new: &'a BTreeMap<u32, Arc<T>>,
    wrap: fn(Cow<'a, T>) -> Definition<'a>,
) -> impl Iterator<Item = (u32, [Option<Definition<'a>>; 2])> {
    let written =
        new.iter().filter(|(oid, object)| !old.get(oid).is_some_and(|old| Arc::ptr_eq(old, object)));
    let removed = old.keys().filter(|oid| !new.contains_key(oid));
    written.map(|(oid, _)| oid).chain(removed).map(move |oid| {
        (*oid, [old, new].map(|objects| objects.get(oid).map(|object| wrap(Cow::Borrowed(object)))))
    })
}

#[cfg(test)]
mod tests;
