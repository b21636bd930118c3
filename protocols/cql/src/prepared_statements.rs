//! Stores the prepared statements, which all connections share.
//!
//! The id of a statement depends only on its text and on the keyspace in which it was prepared. A driver that prepares
//! a statement again, on another node or after a restart, must get the same id. The id is the first half of a SHA-256
//! hash. With a weaker hash, an attacker could create two statements with the same id, and so make another client
//! execute the wrong statement.
//!
//! In version 5 of the protocol, the metadata of a statement's result also has an id. A client that sends an outdated
//! id gets the new metadata together with the rows.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use runtime::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use sha2::{Digest, Sha256};

use crate::{
    executor::PreparedStatement,
    limits::{PREPARED_BYTES, PREPARED_STATEMENTS},
    messages::{ChangeTarget, ResultMetadata, SchemaChanged},
    wire::response,
};

pub(crate) type StatementId = [u8; 16];

/// Id of the metadata of a statement's result.
pub(crate) type MetadataId = [u8; 16];

/// Returns the id of the statement `text`, prepared in `keyspace`.
pub(crate) fn id_of(keyspace: Option<&str>, text: &str) -> StatementId {
    let mut hash = Sha256::new();
    // The zero byte separates keyspace and text, because no keyspace name contains a zero byte.
    hash.update(keyspace.unwrap_or_default());
    hash.update([0]);
    hash.update(text);
    first_half(hash)
}

/// Returns the id of a result's metadata, which depends only on the names and types of the columns. A statement without
/// metadata also has an id.
pub(crate) fn metadata_id_of(metadata: Option<&ResultMetadata>) -> MetadataId {
    first_half(Sha256::new_with_prefix(metadata.map(response::encoded_columns).unwrap_or_default()))
}

fn first_half(hash: Sha256) -> [u8; 16] {
    let digest: [u8; 32] = hash.finalize().into();
    *digest.first_chunk().expect("a SHA-256 hash has 32 bytes")
}

/// Prepared statements by id, up to a maximum number and total length.
pub(crate) struct PreparedStatements {
    max_count: usize,
    max_bytes: usize,
    /// Number of uses of all statements so far. An entry's `last_use` is the value of this counter at its last use.
    uses: AtomicU64,
    cache: RwLock<StatementCache>,
}

#[derive(Default)]
struct StatementCache {
    by_id: BTreeMap<StatementId, Entry>,
    /// Total length of the statements' texts, in bytes.
    bytes: usize,
}

struct Entry {
    keyspace: Option<Arc<str>>,
    text: Arc<str>,
    prepared: Arc<PreparedStatement>,
    metadata_id: MetadataId,
    last_use: AtomicU64,
}

impl Default for PreparedStatements {
    fn default() -> PreparedStatements {
        PreparedStatements::bounded(PREPARED_STATEMENTS, PREPARED_BYTES)
    }
}

impl PreparedStatements {
    fn bounded(max_count: usize, max_bytes: usize) -> PreparedStatements {
        PreparedStatements { max_count, max_bytes, uses: AtomicU64::new(0), cache: RwLock::default() }
    }

    /// Returns the prepared statement with this id, and the id of its result metadata. Returns `None` if the id is
    /// unknown.
    pub(crate) fn get(&self, id: &[u8]) -> Option<(Arc<PreparedStatement>, MetadataId)> {
        let id: &StatementId = id.try_into().ok()?;
        let cache = self.read();
        let entry = cache.by_id.get(id)?;
        entry.last_use.store(self.uses.fetch_add(1, Ordering::Relaxed), Ordering::Relaxed);
        Some((entry.prepared.clone(), entry.metadata_id))
    }

    /// Returns the text of the prepared statement with this id, or `None` if the id is unknown.
    pub(crate) fn text(&self, id: &[u8]) -> Option<Arc<str>> {
        let id: &StatementId = id.try_into().ok()?;
        Some(self.read().by_id.get(id)?.text.clone())
    }

    /// Adds a statement. Returns its id, and the id of its result metadata. Removes the least recently used statements
    /// if there are too many or their texts are too long.
    pub(crate) fn put(
        &self,
        keyspace: Option<Arc<str>>,
        text: &str,
        prepared: Arc<PreparedStatement>,
    ) -> (StatementId, MetadataId) {
        let id = id_of(keyspace.as_deref(), text);
        let last_use = AtomicU64::new(self.uses.fetch_add(1, Ordering::Relaxed));
        let metadata_id = metadata_id_of(prepared.result().map(AsRef::as_ref));
        let entry = Entry { keyspace, text: text.into(), prepared, metadata_id, last_use };
        let mut cache = self.write();
        cache.bytes += text.len();
        if let Some(before) = cache.by_id.insert(id, entry) {
            cache.bytes -= before.text.len();
        }
        while cache.by_id.len() > 1 && (cache.by_id.len() > self.max_count || cache.bytes > self.max_bytes) {
            cache.remove_oldest();
        }
        (id, metadata_id)
    }

    /// Removes all statements that use the changed table or keyspace. Clients then have to prepare such a statement
    /// again, and thus receive the new metadata. If a user-defined type has changed, the statements of its whole
    /// keyspace are removed, because any table could use the type.
    pub(crate) fn forget(&self, changed: &SchemaChanged) {
        let table = match &changed.target {
            ChangeTarget::Table(name) => Some(name.as_str()),
            ChangeTarget::Keyspace | ChangeTarget::Type(_) => None,
        };
        let mut cache = self.write();
        let mut freed = 0;
        cache.by_id.retain(|_, entry| {
            let keep = !entry.prepared.uses_table(&changed.keyspace, table);
            freed += if keep { 0 } else { entry.text.len() };
            keep
        });
        cache.bytes -= freed;
    }

    /// Returns all statements: id, keyspace and text.
    pub(crate) fn list(&self) -> Vec<(StatementId, Option<Arc<str>>, Arc<str>)> {
        let cache = self.read();
        cache.by_id.iter().map(|(id, entry)| (*id, entry.keyspace.clone(), entry.text.clone())).collect()
    }

    fn read(&self) -> RwLockReadGuard<'_, StatementCache> {
        self.cache.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, StatementCache> {
        self.cache.write()
    }
}

impl StatementCache {
    /// Removes the least recently used statement. This method scans all statements, which takes less time than a
    /// PREPARE, and is called about once for each PREPARE.
    fn remove_oldest(&mut self) {
        let oldest = self.by_id.iter().min_by_key(|(_, entry)| entry.last_use.load(Ordering::Relaxed));
        if let Some(id) = oldest.map(|(id, _)| *id)
            && let Some(entry) = self.by_id.remove(&id)
        {
            self.bytes -= entry.text.len();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{messages::ChangeKind, tests::test_server};

    const TEXTS: [&str; 3] =
        ["SELECT key FROM system.local", "SELECT rack FROM system.local", "SELECT a FROM sample.t"];

    fn put(statements: &PreparedStatements, text: &str) -> StatementId {
        statements.put(None, text, test_server().executor.prepare(None, text, None).unwrap()).0
    }

    #[test]
    fn ids_depend_only_on_keyspace_and_text_and_never_change() {
        // The expected id is a constant, because clients keep ids across restarts and upgrades of the server.
        let id = u128::from_be_bytes(id_of(Some("ks"), "SELECT 1"));
        assert_eq!(format!("{id:032x}"), "65e762251f33255bec82b8eea5a88000");
        assert_ne!(id_of(Some("ks"), "SELECT 1"), id_of(None, "SELECT 1"));
        assert_ne!(id_of(Some("a"), "b"), id_of(Some("ab"), ""));
    }

    #[test]
    fn the_least_recently_used_statement_is_removed_first() {
        let statements = PreparedStatements::bounded(2, 1000);
        let ids = [put(&statements, TEXTS[0]), put(&statements, TEXTS[1])];
        assert!(statements.get(&ids[0]).is_some());
        let third = put(&statements, TEXTS[2]);
        assert!(statements.get(&ids[0]).is_some());
        assert!(statements.get(&ids[1]).is_none());
        assert!(statements.get(&third).is_some());
    }

    #[test]
    fn the_total_length_of_texts_is_limited() {
        let statements = PreparedStatements::bounded(100, TEXTS[0].len() + TEXTS[1].len());
        for _ in 0..10 {
            put(&statements, TEXTS[0]);
        }
        put(&statements, TEXTS[1]);
        assert_eq!(statements.list().len(), 2);
        put(&statements, TEXTS[2]);
        assert_eq!(statements.list().len(), 2);
    }

    #[test]
    fn statements_of_a_changed_table_type_or_keyspace_are_removed() {
        let name = "t".to_owned();
        for target in [ChangeTarget::Table(name.clone()), ChangeTarget::Type(name), ChangeTarget::Keyspace] {
            let statements = PreparedStatements::default();
            let ids = TEXTS.map(|text| put(&statements, text));
            let change = ChangeKind::Updated;
            statements.forget(&SchemaChanged { change, keyspace: "sample".to_owned(), target });
            assert!(statements.get(&ids[0]).is_some());
            assert!(statements.get(&ids[2]).is_none());
        }
    }
}
