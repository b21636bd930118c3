//! Creates the entries of secondary indexes for everything that this node writes to its log.
//!
//! The protocol that has created the indexes defines their entries ([`api::IndexEntryBuilder`]).

use api::EntryOrigin;
use core_types::{Error, MAX_CLUSTERING_KEY_BYTES, Mutation, PartitionChange};

use crate::{context::TablesContext, log_record::check_keys};

impl TablesContext {
    /// Returns the index entries for mutations. Returns none if their tables have no indexes.
    ///
    /// # Errors
    /// `Invalid` if the entries are too large for one record of the log. Also `Invalid` if an index cannot contain a
    /// new write.
    pub fn index_entries_of(
        &self,
        mutations: &[Mutation],
        origin: EntryOrigin,
    ) -> Result<Vec<Mutation>, Error> {
        let mut entries = self.unchecked_entries_of(mutations, origin)?;
        match origin {
            EntryOrigin::NewWrite => entries.iter().try_for_each(check_keys)?,
            // The node that has accepted the row did not know the index, and cannot build it as long as the row exists.
            // So no query uses the index and misses this entry.
            EntryOrigin::Accepted => entries.iter_mut().for_each(|entry| entry.changes.retain(has_valid_key)),
        }
        Ok(entries)
    }

    /// Works like [`TablesContext::index_entries_of`], but the keys of the entries may be too long for the LSM trees.
    pub(crate) fn unchecked_entries_of(
        &self,
        mutations: &[Mutation],
        origin: EntryOrigin,
    ) -> Result<Vec<Mutation>, Error> {
        // A table that does not exist any more needs no entries.
        let has_indexes = |table| self.with_info(table, |info| info.has_indexes).unwrap_or(false);
        let mut indexed = mutations.iter().filter(|mutation| has_indexes(mutation.table)).peekable();
        if indexed.peek().is_none() {
            return Ok(Vec::new());
        }
        let builder = self.index_entry_builder.get();
        let builder = builder.ok_or_else(|| Error::busy("this node is still starting"))?;
        let schema = self.published.schema();
        // The other half of the record is for the rows.
        let limit = self.settings.max_record_bytes as usize / 2;
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for mutation in indexed {
            let more = builder.entries(&schema, mutation, origin)?;
            bytes += more.iter().map(Mutation::memory_bytes).sum::<usize>();
            if bytes > limit {
                return Err(Error::invalid(format!(
                    "a write may have at most {limit} bytes of index entries"
                )));
            }
            entries.extend(more);
        }
        Ok(entries)
    }
}

fn has_valid_key(entry: &PartitionChange) -> bool {
    matches!(entry, PartitionChange::Row { clustering, .. } if clustering.len() <= MAX_CLUSTERING_KEY_BYTES)
}
