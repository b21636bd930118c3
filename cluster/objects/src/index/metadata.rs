//! Keeps the records that most transactions read in the first range, which is on all nodes (ADR 84).
//!
//! Release 0.1.0 has stored them among all other keys. One transaction, the *migration*, moves them under [`PREFIX`], and
//! stores this prefix itself as a key. Until then, each transaction checks that key, and so conflicts with the migration.
//! [`IndexTransaction`] adds the prefix, so no other module knows of it.

use super::transaction::{IndexResult, IndexTransaction};
use crate::records::METADATA_KINDS;

/// Precedes the keys of the metadata after the migration. It is below all other keys.
pub(crate) const PREFIX: &[u8] = &[1];
/// The lowest key that may leave the first range.
pub(crate) const END: &[u8] = &[2];

/// Runs the migration, unless it has committed or there is no metadata yet. Returns whether it has changed anything.
pub(crate) fn migrate(transaction: &mut IndexTransaction) -> IndexResult<bool> {
    if transaction.is_migrated {
        return Ok(false);
    }
    for kind in METADATA_KINDS.chunks(1) {
        transaction.check_prefix(kind);
        let records = transaction.scan(kind, &[])?.collect::<IndexResult<Vec<_>>>()?;
        for (key, value) in records {
            transaction.kv.put([PREFIX, &key].concat(), value.into())?;
            transaction.kv.delete(key.into())?;
        }
    }
    if transaction.kv.has_changes() {
        transaction.kv.put(PREFIX.to_vec(), Vec::new())?;
    }
    Ok(transaction.kv.has_changes())
}
