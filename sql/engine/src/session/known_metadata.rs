//! Caches the schema version and the table lock flags, so that a statement reads them again only after a definition has changed.

use std::collections::BTreeSet;

use core_types::ReadTier;
use kv::KvTransaction;

use crate::{
    keys::lock_mark_key,
    schema::{Database, DatabaseSchema},
    schema_store::{has_changed_schema, schema_version, temporary_version},
};

/// Caches what a session has read from one [version of the metadata](KvTransaction::metadata_version).
#[derive(Default)]
pub(super) struct KnownMetadata {
    /// Identifies the metadata that the cached values came from. With `None`, the next lookup discards them.
    version: Option<u64>,
    /// Caches the version of the database schema, without the temporary objects of the session.
    schema_version: Option<u64>,
    /// Lists the OIDs of tables whose [lock flag](lock_mark_key) is not set, so that a lone query needs no table lock.
    unmarked_tables: BTreeSet<u32>,
}

impl KnownMetadata {
    /// Returns `true` if a read from memory shows that the transaction sees this schema.
    pub(super) fn sees(&mut self, transaction: &KvTransaction, schema: &DatabaseSchema) -> bool {
        self.follow(transaction, &schema.database);

        let read = || schema_version(transaction, &schema.database, ReadTier::Memory).ok();
        debug_assert!(self.schema_version.is_none_or(|known| read().is_none_or(|stored| stored == known)));
        self.schema_version = self.schema_version.or_else(read);

        let versions = self.schema_version.zip(temporary_version(transaction).ok());
        versions.is_some_and(|(shared, temporary)| shared ^ temporary == schema.version)
    }

    /// Returns `true` if the [lock flag](lock_mark_key) of this table is not set. Returns `false` also if checking it needs the disk.
    pub(super) fn is_unmarked(&mut self, transaction: &KvTransaction, database: &Database, oid: u32) -> bool {
        self.follow(transaction, database);

        let read = || transaction.get(&lock_mark_key(database.oid, oid), ReadTier::Memory);
        if self.unmarked_tables.contains(&oid) {
            debug_assert!(!matches!(read(), Ok(Some(_))), "a new mark is a new version of the metadata");
            return true;
        }
        matches!(read(), Ok(None)) && self.unmarked_tables.insert(oid)
    }

    /// Clears the cache, unless `transaction` sees the metadata that filled it.
    fn follow(&mut self, transaction: &KvTransaction, database: &Database) {
        // A transaction keeps its own part of the schema's version outside of the metadata.
        let version = transaction.metadata_version().filter(|_| !has_changed_schema(transaction, database));
        if version.is_none() || version != self.version {
            *self = KnownMetadata { version, ..KnownMetadata::default() };
        }
    }
}
