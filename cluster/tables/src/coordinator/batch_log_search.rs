//! Finishes logged batches whose coordinator has died, or has not reached all nodes.
//!
//! Each node regularly searches its batch log for records that should have been deleted by now. It writes their parts
//! again, and deletes each part from the record as soon as it is written. A part whose owners are all down stays in the
//! record until one of them returns.
//!
//! **Old records.** Later deletions may hide the rows of a batch. They must be kept as long as the batch is unfinished
//! (`batch_log_ages.rs`). But a node that was away may still have the record of a batch that
//! others have finished long ago. So it first asks them whether they have the record too.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use api::{Completion, Consistency, Page, ReadRequest, on_completion};
use bytes::Bytes;
use core_types::{Error, ErrorKind, Mutation, NodeId, PagePosition, Selection, Slice};
use lsm::{ReadSpec, tree::ReadTier};
use quorum::majority;

use super::{TablesHandle, write::WriteOrigin};
use crate::{
    batch_log_record::{BatchId, BatchRecord},
    context::TablesContext,
    raw_pages::PAGE_BYTES,
    table_info::{BATCH_LOG, TableInfo, range_of, rows_moved},
    write_messages::WriteLevel,
    write_parts::split_completion,
};

/// Time for which a batch is left to its coordinator, which needs about five seconds at most.
const COORDINATOR_LIMIT: Duration = Duration::from_secs(10);
/// Time for which a node leaves a batch to each node before it in the list of those that store the record. So usually
/// only one of them writes the parts.
const TURN: Duration = Duration::from_secs(5);
/// Time between two searches.
const PAUSE: Duration = Duration::from_secs(5);
/// Number of searches until the next one that covers all records, even those that arrived late.
const SEARCHES_UNTIL_FULL: u32 = 10;
/// Maximum number of records that are scanned for a page, including deleted ones.
const PAGE_SCAN_ROWS: u64 = 2_000;
/// Minimum time after which a part is given up. If `gc_grace_seconds` is longer, it counts instead, as in Cassandra:
/// while all nodes with the record were down, the others may have purged later deletions.
const LIFETIME_MIN: Duration = Duration::from_secs(24 * 3600);

/// A search for unfinished batches. Each step passes this value on to the next one.
struct BatchSearch {
    /// Not an [`Arc`], because the tables contain the log, and the log must not keep itself alive.
    tables: Weak<TablesHandle>,
    context: Arc<TablesContext>,
    /// Number of searches that have begun.
    searches: u32,
    /// Clustering key before which all records are finished, except for those that arrived late.
    start: Bytes,
    /// Clustering key at which the search ends. Later batches are left to their coordinators.
    end: Bytes,
    /// Position at which the last page ended.
    after: Option<PagePosition>,
    /// Clustering key of the first record that this search has found.
    first_found: Option<Bytes>,
}

impl TablesHandle {
    /// From now on, finishes the batches that their coordinators leave unfinished. Must not be called if there are no
    /// other nodes, because the timer would wake an idle node.
    pub(crate) fn start_finishing_batches(&self) {
        let search = BatchSearch {
            tables: self.own.clone(),
            context: self.context.clone(),
            searches: 0,
            start: Bytes::new(),
            end: Bytes::new(),
            after: None,
            first_found: None,
        };
        search.begin_later();
    }

    /// Finishes a batch, unless others have done so while this node was away.
    fn finish_old_batch(&self, record: BatchRecord, completion: Completion<()>) {
        let read = ReadRequest {
            table: BATCH_LOG,
            selection: Selection::Partition {
                key: Bytes::new(),
                slices: vec![Slice::row(record.id.encode())],
                reversed: false,
            },
            after: None,
            // The answers need not contain the parts.
            columns: Some(Vec::new()),
            limit_rows: 1,
            limit_bytes: 1,
            now_seconds: 0,
            consistency: Consistency::All,
        };
        let (own, owners) = (self.own.clone(), record.id.owners.clone());
        let asked = on_completion(move |answers: Result<Vec<(NodeId, Page)>, Error>| {
            let Some(tables) = own.upgrade() else { return };
            let has_record = |(_, page): &(NodeId, Page)| !page.partitions.is_empty();
            let answers: Result<Vec<bool>, _> = answers.map(|all| all.iter().map(has_record).collect());
            match answers.map(|answers| is_unfinished(record.id.owners.len(), &answers)) {
                Ok(Some(true)) => tables.finish_batch(record, completion),
                Ok(Some(false)) => tables.store_on(&[tables.local], &record.id.deletion(), completion),
                // The next search asks again.
                Ok(None) => completion.complete(Err(Error::busy("too few nodes have answered"))),
                Err(cause) => completion.complete(Err(cause)),
            }
        });
        self.replica_reader.read_each(read, &owners, asked);
    }

    /// Writes the parts of a batch again.
    fn finish_batch(&self, record: BatchRecord, completion: Completion<()>) {
        let BatchRecord { id, parts } = record;
        self.context.unfinished_batches.on_found(id.accepted_at());
        let completions = split_completion(completion, parts.len());
        for (part, completion) in parts.into_iter().zip(completions) {
            self.finish_part(&id, part, completion);
        }
    }

    /// Writes a part of a batch again, and then deletes it from the record. `key` is the key of its element.
    fn finish_part(&self, id: &BatchId, (key, part): (Bytes, Mutation), completion: Completion<()>) {
        let deletion = id.part_deletion(key);
        if self.is_obsolete(id, &part) {
            return self.store_on(&id.owners, &deletion, completion);
        }
        metrics::counter!("holdfast_batch_parts_repeated_total").increment(1);
        let (own, owners) = (self.own.clone(), id.owners.clone());
        let written = on_completion(move |written: Result<(), Error>| match own.upgrade() {
            Some(tables) if written.is_ok() => tables.store_on(&owners, &deletion, completion),
            _ => completion.complete(written),
        });
        self.write_part(part, Consistency::Quorum, written);
    }

    /// Returns whether a part must not be written any more: its table was dropped, or it is too old.
    fn is_obsolete(&self, id: &BatchId, part: &Mutation) -> bool {
        let Ok(kept_seconds) = self.context.with_info(part.table, |info| info.deletions_kept_seconds) else {
            return true;
        };
        let lifetime_min = LIFETIME_MIN.max(self.context.settings.row_age_max);
        let is_old = age_of(id, &self.context) > Duration::from_secs(kept_seconds).max(lifetime_min);
        if is_old {
            tracing::warn!("a part of an old batch is not written, because later deletions may be gone");
        }
        is_old
    }

    /// Writes a part to a majority of its owners, or to one of them if too many are down. The others get it later.
    fn write_part(&self, part: Mutation, consistency: Consistency, completion: Completion<()>) {
        let (own, again) = (self.own.clone(), part.clone());
        let answered = on_completion(move |answer: Result<(), Error>| {
            let kind = answer.as_ref().err().map(|cause| cause.kind);
            match (kind, own.upgrade()) {
                (Some(ErrorKind::Unavailable { .. }), Some(tables)) if consistency == Consistency::Quorum => {
                    tables.write_part(again, Consistency::One, completion);
                }
                // A new index cannot contain the row. But the batch was accepted before.
                (Some(ErrorKind::Invalid), Some(tables)) => tables.store_accepted(&again, completion),
                _ => completion.complete(answer),
            }
        });
        let level = WriteLevel { consistency, region: &self.context.settings.region };
        self.write_to_owners(vec![part], level, WriteOrigin::Client { is_atomic: false }, answered);
    }

    /// Stores a part on all its owners, without the checks for new writes.
    fn store_accepted(&self, part: &Mutation, completion: Completion<()>) {
        let present = |info: &TableInfo| (range_of(info, &part.key).owners.clone(), info.ring.version);
        let (owners, ring_version) = match self.context.with_info(part.table, present) {
            Ok(present) => present,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let (context, table) = (self.context.clone(), part.table);
        let stored = on_completion(move |stored: Result<(), Error>| {
            let current = context.with_info(table, |info| info.ring.version);
            completion.complete(match (stored, current) {
                // Other owners may need the part too, so the next search finds it again.
                (Ok(()), Ok(current)) if current != ring_version => Err(rows_moved()),
                (stored, _) => stored,
            });
        });
        self.store_on(&owners, part, stored);
    }
}

impl BatchSearch {
    /// Begins the next search after a pause.
    fn begin_later(self) {
        let rpc = self.context.rpc.clone();
        rpc.after(PAUSE, Box::new(move || self.begin()));
    }

    fn begin(mut self) {
        if self.searches.is_multiple_of(SEARCHES_UNTIL_FULL) {
            self.start = Bytes::new();
        }
        self.searches = self.searches.wrapping_add(1);
        let end = self.context.hybrid_now().0.saturating_sub(COORDINATOR_LIMIT.as_micros() as u64);
        self.end = BatchId::first_key(end as i64);
        (self.after, self.first_found) = (None, None);
        if self.start < self.end {
            self.take_page();
        } else {
            self.begin_later();
        }
    }

    /// Reads a page of records on a thread that may wait for the disk, and finishes their batches.
    fn take_page(mut self) {
        let read_pool = self.context.read_pool.clone();
        read_pool.submit(Box::new(move |turn| match turn.and_then(|()| self.read_page()) {
            Ok(records) => self.finish(records),
            // The next search begins at the same record again.
            Err(cause) => {
                if cause.kind != ErrorKind::Busy {
                    tracing::warn!("the batch log cannot be read: {cause}");
                }
                self.begin_later();
            }
        }));
    }

    fn read_page(&mut self) -> Result<Vec<BatchRecord>, Error> {
        // Without the current schema, this node could take a new table for a dropped one.
        self.context.published.require_current()?;
        let slice = Slice { from: self.start.clone(), to: Some(self.end.clone()) };
        let spec = ReadSpec {
            selection: Selection::Partition { key: Bytes::new(), slices: vec![slice], reversed: false },
            after: self.after.take(),
            limit_bytes: PAGE_BYTES,
            scan_rows: PAGE_SCAN_ROWS,
            ..ReadSpec::partition(BATCH_LOG, Bytes::new(), 0)
        };
        let page = self.context.store.read(&spec, ReadTier::Disk)?;
        self.after = page.resume_from;
        let mut records = Vec::new();
        for row in page.partitions.iter().flat_map(|partition| &partition.rows) {
            self.first_found.get_or_insert_with(|| row.clustering.clone());
            match BatchRecord::decode(row) {
                Ok(record) => records.push(record),
                Err(error) => tracing::error!("the record of a batch cannot be decoded: {error}"),
            }
        }
        Ok(records)
    }

    /// Finishes these batches, as far as it is this node's turn. Then continues with the next page.
    fn finish(self, records: Vec<BatchRecord>) {
        // Without the tables, the node is stopping.
        let Some(tables) = self.tables.upgrade() else { return };
        let row_age_max = self.context.settings.row_age_max;
        let (mut due, mut old) = (Vec::new(), Vec::new());
        for record in records {
            let (id, age) = (&record.id, age_of(&record.id, &self.context));
            let turns = id.owners.iter().position(|owner| *owner == tables.local).unwrap_or(0);
            if age > row_age_max {
                old.push(record);
            } else if age >= COORDINATOR_LIMIT + TURN * turns as u32 {
                due.push(record);
            } else {
                self.context.unfinished_batches.on_found(id.accepted_at());
            }
        }
        if due.is_empty() && old.is_empty() {
            return self.go_on();
        }
        // If a batch cannot be finished now, the next search finds it again.
        let count = due.len() + old.len();
        let finished = on_completion(move |_: Result<(), Error>| self.go_on());
        let mut completions = split_completion(finished, count).into_iter();
        due.into_iter().zip(&mut completions).for_each(|(record, done)| tables.finish_batch(record, done));
        old.into_iter().zip(completions).for_each(|(record, done)| tables.finish_old_batch(record, done));
    }

    /// Continues with the next page. After the last one, the next search begins later.
    fn go_on(mut self) {
        if self.after.is_some() {
            return self.take_page();
        }
        if let Some(tables) = self.tables.upgrade() {
            self.context.unfinished_batches.end_search(tables.local);
        }
        self.start = self.first_found.take().unwrap_or_else(|| self.end.clone());
        self.begin_later();
    }
}

fn age_of(id: &BatchId, context: &TablesContext) -> Duration {
    Duration::from_micros(context.hybrid_now().0.saturating_sub(id.accepted_at().0))
}

/// Returns whether a batch is unfinished, although others had much time to finish it. `answers` says which nodes still
/// have its record, out of `owners` nodes. Returns `None` if too few have answered.
///
/// The parts of a batch are written only if a majority has the record, and the record is deleted only afterwards. So if
/// most nodes do not have it, either all parts are written or none.
fn is_unfinished(owners: usize, answers: &[bool]) -> Option<bool> {
    let with_record = answers.iter().filter(|has_record| **has_record).count();
    let possible = with_record + owners.saturating_sub(answers.len());
    if with_record >= majority(owners) { Some(true) } else { (possible < majority(owners)).then_some(false) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_batch_is_unfinished_if_most_nodes_have_its_record() {
        assert_eq!(is_unfinished(1, &[true]), Some(true));
        assert_eq!(is_unfinished(3, &[true, true]), Some(true));
        assert_eq!(is_unfinished(3, &[true, false]), None);
        assert_eq!(is_unfinished(3, &[true, false, false]), Some(false));
        assert_eq!(is_unfinished(2, &[true, false]), Some(false), "the record was never confirmed");
    }
}
