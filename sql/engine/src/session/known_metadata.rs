//! Remembers what each statement must know about the definitions, so that it reads no key while they stay the same.

use std::collections::BTreeSet;

use core_types::ReadTier;
use kv::KvTransaction;

use crate::{
    keys::lock_mark_key,
    schema::{Database, DatabaseSchema},
    schema_store::{has_changed_schema, schema_version, temporary_version},
};

/// What a session has read of one [version of the metadata](KvTransaction::metadata_version).
#[derive(Default)]
pub(super) struct KnownMetadata {
    /// `None` if the facts hold only for the transaction that has just read them.
    version: Option<u64>,
    /// The version of the permanent objects.
    schema_version: Option<u64>,
    /// The OIDs of tables that have no [mark](lock_mark_key).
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

    /// Returns `true` if a read from memory shows that `LOCK TABLE` has never kept the readers of this table out.
    pub(super) fn is_unmarked(&mut self, transaction: &KvTransaction, database: &Database, oid: u32) -> bool {
        self.follow(transaction, database);

        let read = || transaction.get(&lock_mark_key(database.oid, oid), ReadTier::Memory);
        if self.unmarked_tables.contains(&oid) {
            debug_assert!(!matches!(read(), Ok(Some(_))), "a new mark is a new version of the metadata");
            return true;
        }
        matches!(read(), Ok(None)) && self.unmarked_tables.insert(oid)
    }

    /// Forgets all facts, unless `transaction` sees the metadata from which they were read.
    fn follow(&mut self, transaction: &KvTransaction, database: &Database) {
        // A transaction keeps its own part of the schema's version outside of the metadata.
        let version = transaction.metadata_version().filter(|_| !has_changed_schema(transaction, database));
        if version.is_none() || version != self.version {
            *self = KnownMetadata { version, ..KnownMetadata::default() };
        }
    }
}
