//! Builds the answers of raw reads: everything that is stored for the selected rows, including tombstones, as a list of
//! mutations.
//!
//! A scan returns row fragments, which include the deletions of single rows. Range tombstones are stored separately
//! from the keys, and are read after the scan, when the end of the page is known. Deletions of single rows and range
//! tombstones are merged in one [`RangeDeletions`], as in the [`MemoryTableStore`](crate::MemoryTableStore). So both
//! stores return the same answer, whatever the order of the writes.

use std::collections::BTreeMap;

use bytes::Bytes;
use core_types::{DecodeError, Mutation, PagePosition, PartitionChange, Selection, Slice, Token};

use super::{
    live_rows::OwnedCells,
    row_fragment::RowFragment,
    row_key::{self, PartitionKey},
    row_scan::{RowScan, RowSink, ScanStart, damaged},
};
use crate::{
    RawPage, ReadSpec,
    memory_table_store::RangeDeletions,
    page_limiter::{covered, row_bytes},
    tree::{DeletionTime, RangeTombstone, TombstoneScan, TreeError},
};

/// Everything that is stored for one partition.
#[derive(Default)]
struct RawPartition {
    key: Bytes,
    deletion_time: DeletionTime,
    /// Deletions of rows and ranges of rows.
    ranges: RangeDeletions,
    /// Rows with cells, in scan order.
    rows: Vec<PartitionChange>,
}

/// Collects the rows of a raw read, which returns everything that is stored, including tombstones.
pub(super) struct RawRead<'a> {
    spec: &'a ReadSpec,
    rows: Vec<RawRow>,
    /// Number of rows when the page became full.
    full: usize,
}

/// One row, decoded from its fragment.
struct RawRow {
    key: Bytes,
    clustering: Bytes,
    deletion_time: DeletionTime,
    found: OwnedCells,
}

impl<'a> RawRead<'a> {
    pub(super) fn new(spec: &'a ReadSpec) -> RawRead<'a> {
        RawRead { spec, rows: Vec::new(), full: 0 }
    }
}

impl RowSink for RawRead<'_> {
    fn row(&mut self, key: &Bytes, clustering: Bytes, value: &Bytes) -> Result<Option<usize>, DecodeError> {
        let deletion_time = RowFragment::decode(value)?.deletion_time;
        let found = OwnedCells::decode(value)?;
        let is_live = self.spec.is_live_row(&found.cells, &found.elements);
        let bytes = row_bytes(&clustering, &found.cells, &found.elements);
        self.rows.push(RawRow { key: key.clone(), clustering, deletion_time, found });
        Ok(is_live.then_some(bytes))
    }

    fn full(&mut self) {
        self.full = self.rows.len();
    }

    fn cut(&mut self) {
        self.rows.truncate(self.full);
    }
}

/// Completes the answer after a scan: adds the range tombstones to the rows that the scan has found.
pub(super) fn complete(mut row_scan: RowScan<'_, RawRead<'_>>) -> Result<RawPage, TreeError> {
    let mut partitions = Partitions { tokens: row_scan.tokens, by_place: BTreeMap::new() };
    for row in std::mem::take(&mut row_scan.sink.rows) {
        partitions.add_row(row);
    }
    let slices = match &row_scan.spec.selection {
        Selection::Partition { key, slices, reversed } => {
            partition_deletions(&mut row_scan, key, slices, *reversed, &mut partitions)?
        }
        Selection::Tokens { first, last } => token_deletions(&mut row_scan, *first, *last, &mut partitions)?,
    };
    let RowScan { spec, pager, .. } = row_scan;
    let mutations =
        partitions.by_place.into_values().filter_map(|partition| partition.into_mutation(spec, &slices));
    Ok(RawPage {
        mutations: mutations.collect(),
        resume_from: pager.resume_from,
        scanned_rows: pager.scanned_rows,
        scanned_bytes: pager.scanned_bytes,
        purged_before_seconds: 0,
    })
}

/// Returns the number of range tombstones after which a page ends. Each memtable and SST may contribute that many.
fn tombstones_max(spec: &ReadSpec) -> usize {
    usize::try_from(spec.scan_rows).unwrap_or(usize::MAX).max(1)
}

/// Adds the range tombstones for a read of one partition. If there are too many for one page, the page ends earlier.
/// Returns the slices that the page covers.
fn partition_deletions(
    row_scan: &mut RowScan<'_, RawRead<'_>>,
    key: &Bytes,
    slices: &[Slice],
    reversed: bool,
    partitions: &mut Partitions,
) -> Result<Vec<Slice>, TreeError> {
    let after = match row_scan.begin(key) {
        ScanStart::Start => None,
        ScanStart::After(after) => Some(after),
        ScanStart::Done => return Ok(Vec::new()),
    };
    let last = row_scan.pager.resume_from.as_ref().and_then(|position| position.clustering.as_deref());
    let mut slices = covered(slices, reversed, after, last);
    let partition = PartitionKey::new((row_scan.tokens)(key), key);
    partitions.add_whole(row_scan, &partition, key)?;
    let (found, last) = some_tombstones(row_scan, &partition, &slices, reversed)?;
    if let Some(last) = last {
        slices = covered(&slices, reversed, None, Some(&last));
        partitions.at(key).retain_rows(&slices);
        row_scan.pager.resume_from = Some(PagePosition { key: key.clone(), clustering: Some(last) });
    }
    for deletion in found {
        partitions.add_range(&partition, key, &deletion).map_err(|error| damaged(row_scan.view, error))?;
    }
    Ok(slices)
}

/// Returns the range tombstones within some slices of a partition. If there are too many for one page, returns only
/// the first ones in the order of the read, and the clustering key at which the page must end.
fn some_tombstones(
    row_scan: &RowScan<'_, RawRead<'_>>,
    partition: &PartitionKey,
    slices: &[Slice],
    reversed: bool,
) -> Result<(Vec<RangeTombstone>, Option<Bytes>), TreeError> {
    let view = row_scan.view;
    let tier = row_scan.tier;
    let limit = tombstones_max(row_scan.spec);
    let row_at = |key: &[u8]| partition.clustering(key).map_err(|error| damaged(view, error));
    let mut found: Vec<RangeTombstone> = Vec::new();
    for slice in slices {
        let from = partition.row(&slice.from);
        let to = slice.to.as_ref().map_or_else(|| partition.end(), |to| partition.row(to));
        // The limit applies to the first range tombstones, but a reversed read needs the last ones.
        let left = if reversed { usize::MAX } else { limit.saturating_sub(found.len()).max(1) };
        let scan = view.range_tombstones(&from, Some(&to), left, tier)?;
        found.extend(scan.found);
        if let Some(more) = scan.more {
            // The page includes the row at which the next range tombstone begins, and therefore also its deletion.
            let last = row_at(&more)?;
            let after_last = partition.row(&[&last[..], &[0]].concat());
            found.extend(view.range_tombstones(&more, Some(&after_last), usize::MAX, tier)?.found);
            return Ok((found, Some(last)));
        }
    }
    let excess = found.len().saturating_sub(limit);
    if !reversed || excess == 0 {
        return Ok((found, None));
    }
    let found = found.split_off(excess);
    let last = row_at(&found[0].from)?;
    Ok((found, Some(last)))
}

/// Adds the range tombstones for a read of a token range. If there are too many for one page, the page ends earlier.
/// Returns the slices that the page covers in each of its partitions.
fn token_deletions(
    row_scan: &mut RowScan<'_, RawRead<'_>>,
    first: Token,
    last: Token,
    partitions: &mut Partitions,
) -> Result<Vec<Slice>, TreeError> {
    let partition =
        |position: &PagePosition| PartitionKey::new((row_scan.tokens)(&position.key), &position.key);
    let mut from = row_key::first_key(first);
    if let Some(position) =
        row_scan.spec.after.as_ref().filter(|position| (row_scan.tokens)(&position.key) >= first)
    {
        if (row_scan.tokens)(&position.key) > last {
            return Ok(vec![Slice::all()]);
        }
        let partition = partition(position);
        if position.clustering.is_some() {
            partitions.add_whole(row_scan, &partition, &position.key)?;
        }
        from = key_after_position(&partition, position);
    }
    let end = row_scan
        .pager
        .resume_from
        .as_ref()
        .map(|position| key_after_position(&partition(position), position));
    let to = end.or_else(|| row_key::key_after(last));
    let limit = tombstones_max(row_scan.spec);
    let TombstoneScan { mut found, more } =
        row_scan.view.range_tombstones(&from, to.as_deref(), limit, row_scan.tier)?;
    if let Some(more) = more {
        let (partition, key) = row_key::partition_of(&more).map_err(|error| damaged(row_scan.view, error))?;
        found.retain(|deletion| !partition.contains(&deletion.from));
        if !end_before(row_scan, &key, &found, partitions)? {
            return only_partition(row_scan, &key, partitions);
        }
    }
    for deletion in found {
        let add = row_key::partition_of(&deletion.from)
            .and_then(|(partition, key)| partitions.add_range(&partition, &key, &deletion));
        add.map_err(|error| damaged(row_scan.view, error))?;
    }
    Ok(vec![Slice::all()])
}

/// Ends the page before the partition `key`, because not all range tombstones of this partition were found. `found`
/// contains the range tombstones of earlier partitions. Returns `false` if there is no earlier partition.
fn end_before(
    row_scan: &mut RowScan<'_, RawRead<'_>>,
    key: &Bytes,
    found: &[RangeTombstone],
    partitions: &mut Partitions,
) -> Result<bool, TreeError> {
    let incomplete = ((row_scan.tokens)(key), key.clone());
    let with_deletions = match found.last() {
        Some(last) => {
            Some(row_key::partition_of(&last.from).map_err(|error| damaged(row_scan.view, error))?.1)
        }
        None => None,
    };
    let with_deletions = with_deletions.map(|key| ((row_scan.tokens)(&key), key));
    let with_rows =
        partitions.by_place.range(..&incomplete).next_back().map(|(ring_position, _)| ring_position.clone());
    let Some((_, last)) = with_deletions.max(with_rows) else { return Ok(false) };
    partitions.by_place.split_off(&incomplete);
    row_scan.pager.resume_from = Some(PagePosition { key: last, clustering: None });
    Ok(true)
}

/// Limits the page to the partition `key`, because this partition alone has too many range tombstones for one page.
/// Returns the slices that the page covers.
fn only_partition(
    row_scan: &mut RowScan<'_, RawRead<'_>>,
    key: &Bytes,
    partitions: &mut Partitions,
) -> Result<Vec<Slice>, TreeError> {
    partitions.by_place.retain(|(_, other), _| other == key);
    if row_scan.pager.resume_from.as_ref().is_none_or(|position| position.key != *key) {
        row_scan.pager.resume_from = Some(PagePosition { key: key.clone(), clustering: None });
    }
    partition_deletions(row_scan, key, &[Slice::all()], false, partitions)
}

/// Returns the first key after `position` at which a range deletion can start.
fn key_after_position(partition: &PartitionKey, position: &PagePosition) -> Bytes {
    match &position.clustering {
        Some(clustering) => partition.row(&[clustering, &[0][..]].concat()),
        None => partition.end(),
    }
}

/// The partitions of the answer, ordered by token and then by key.
struct Partitions {
    tokens: fn(&[u8]) -> Token,
    by_place: BTreeMap<(Token, Bytes), RawPartition>,
}

impl Partitions {
    fn at(&mut self, key: &Bytes) -> &mut RawPartition {
        let ring_position = ((self.tokens)(key), key.clone());
        let new = || RawPartition { key: key.clone(), ..RawPartition::default() };
        self.by_place.entry(ring_position).or_insert_with(new)
    }

    /// Adds the tombstone of the whole partition, if there is one.
    fn add_whole(
        &mut self,
        row_scan: &RowScan<'_, RawRead<'_>>,
        partition: &PartitionKey,
        key: &Bytes,
    ) -> Result<(), TreeError> {
        let from = partition.start();
        let to = partition.rows();
        let whole = row_scan.view.range_tombstones(&from, Some(&to), usize::MAX, row_scan.tier)?;
        if let Some(deletion) = whole.found.first() {
            let raw = self.at(key);
            raw.deletion_time = raw.deletion_time.max(deletion.deletion_time);
        }
        Ok(())
    }

    /// Adds a range tombstone that lies within the partition.
    fn add_range(
        &mut self,
        partition: &PartitionKey,
        key: &Bytes,
        range_tombstone: &RangeTombstone,
    ) -> Result<(), DecodeError> {
        let raw = self.at(key);
        let from = if range_tombstone.from == partition.start() {
            raw.deletion_time = raw.deletion_time.max(range_tombstone.deletion_time);
            Bytes::new()
        } else {
            partition.clustering(&range_tombstone.from)?
        };
        let to = match &range_tombstone.to {
            Some(to) if *to == partition.end() => None,
            Some(to) => Some(partition.clustering(to)?),
            None => None,
        };
        raw.ranges.add(&from, to.as_deref(), range_tombstone.deletion_time);
        Ok(())
    }

    fn add_row(&mut self, row: RawRow) {
        let raw = self.at(&row.key);
        if row.deletion_time != DeletionTime::NONE {
            let after = [&row.clustering[..], &[0]].concat();
            raw.ranges.add(&row.clustering, Some(&after), row.deletion_time);
        }
        let OwnedCells { cells, elements } = row.found;
        if !cells.is_empty() || !elements.is_empty() {
            raw.rows.push(PartitionChange::Row { clustering: row.clustering, cells, elements });
        }
    }
}

impl RawPartition {
    /// Removes the rows outside of `slices`.
    fn retain_rows(&mut self, slices: &[Slice]) {
        self.rows.retain(|row| match row {
            PartitionChange::Row { clustering, .. } => slices.iter().any(|slice| slice.contains(clustering)),
            PartitionChange::DeleteRows { .. } | PartitionChange::DeletePartition { .. } => true,
        });
    }

    /// Returns a mutation that would recreate the partition, or `None` if the partition has neither rows nor
    /// tombstones.
    fn into_mutation(mut self, spec: &ReadSpec, slices: &[Slice]) -> Option<Mutation> {
        let DeletionTime { timestamp, died_at_seconds } = self.deletion_time;
        self.ranges.prune(timestamp);
        let mut changes = Vec::new();
        if self.deletion_time != DeletionTime::NONE {
            changes.push(PartitionChange::DeletePartition { timestamp, died_at_seconds });
        }
        changes.extend(slices.iter().flat_map(|slice| self.ranges.within(&slice.from, &slice.to)));
        changes.append(&mut self.rows);
        (!changes.is_empty()).then_some(Mutation { table: spec.table, key: self.key, changes })
    }
}
