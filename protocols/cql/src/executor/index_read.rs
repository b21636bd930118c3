//! Finds rows with a secondary index.
//!
//! A SELECT that uses an index is planned like a scan of a token range with filters. [`IndexReader`] returns the same
//! pages as such a scan, but leaves out most rows that the filters would remove. So filters, limits and paging states
//! work as in a scan, and a query may even change from the index to a scan between two pages.
//!
//! The entries of one value have the order of a token scan. A search for a range of values first collects all entries
//! and sorts them. If there are too many entries, the query scans the table instead.
//!
//! `LIKE 'a%'` is such a range. `LIKE '%a'` and `LIKE '%a%'` read all entries, but collect only those that match.
//!
//! The entries of static columns and partition key columns refer to whole partitions.

use std::time::Duration;

use api::{Page, PagePosition, ReadRequest, Row, Selection, Slice};
use bytes::Bytes;
use core_types::{Error, Token};

use super::{
    failed,
    in_flight::OperationInFlight,
    index_cleanup::{self, OutdatedEntry},
    index_entries::entries_key,
    index_key,
    partition_edit::stored_row,
    read::{STEP_BYTES, STEP_ROWS, SelectExecution},
    row_projection::RowFilter,
};
use crate::{
    cql_error::{CqlError, StoreOperation},
    planner::IndexPlan,
    sasi::{LikeOperator, TermFilter},
    syntax::Operator,
    table_metadata::IndexMetadata,
    types::CqlType,
};

/// Maximum number of entries that a search for a range of values reads.
const MAX_ENTRIES: u64 = 100_000;
/// Maximum size of the entries that a search for a range of values reads, in bytes.
const MAX_ENTRIES_BYTES: u64 = 64 << 20;
/// Maximum time for which a search for a range of values reads entries.
pub(super) const COLLECTION_LIMIT: Duration = Duration::from_secs(10);
/// Number of entries that a query reads of each index to find out which value is the rarest.
const SAMPLE_ENTRIES: usize = 100;
/// Maximum number of outdated entries that one query removes.
const MAX_REMOVALS: usize = 1000;

/// Reads the rows of a SELECT that uses an index.
pub(super) struct IndexReader<'a> {
    select_execution: &'a SelectExecution,
    index: &'a IndexMetadata,
    search: Search,
    /// The test for the terms in the entries, if the query finds texts by their terms.
    terms: Option<&'a TermFilter>,
    /// True if an entry refers to a whole partition.
    finds_partitions: bool,
    /// Minimum number of entries for the next page. It grows, because the filters may remove many rows.
    step: usize,
    outdated: Vec<OutdatedEntry>,
}

/// The values to search for.
enum Search {
    /// A single value, encoded as in the keys of the entries.
    Value(Vec<u8>),
    Range {
        /// Range of the keys of all entries with these values.
        slice: Slice,
        /// The entries found, sorted by location. `None` until they are collected.
        found: Option<Vec<Entry>>,
        /// Delays the removal of outdated entries, which this search may still need.
        _in_flight: OperationInFlight,
    },
}

#[derive(Clone)]
struct Entry {
    row: Row,
    /// Location of the row or partition to which the entry refers.
    location: Bytes,
}

/// A page of entries, sorted by location.
#[derive(Default)]
struct FoundEntries {
    entries: Vec<Entry>,
    /// Position in the table at which the next page begins. `None` if this is the last page.
    resume_from: Option<PagePosition>,
    scanned_rows: u64,
    scanned_bytes: u64,
}

impl<'a> IndexReader<'a> {
    /// Returns a reader for the best index that the SELECT can use, or `None` if there is no such index. An index that
    /// looks up a single value is better than one that reads a range of values. Of several single values, the rarest is
    /// the best: the one whose first entries reach the farthest.
    pub(super) async fn choose(
        select_execution: &'a SelectExecution,
    ) -> Result<Option<IndexReader<'a>>, CqlError> {
        let SelectExecution { plan, filters, .. } = select_execution;
        let (lookups, ranges): (Vec<&IndexPlan>, Vec<&IndexPlan>) =
            plan.indexes.iter().partition(|index| filters[index.predicate].indexed_value().is_some());
        if lookups.len() > 1 {
            let mut rarest = None;
            for index_plan in lookups {
                let Some(mut reader) = IndexReader::new(select_execution, index_plan) else { continue };
                let reach = reader.reach().await?;
                if rarest.as_ref().is_none_or(|(farthest, _)| reach > *farthest) {
                    rarest = Some((reach, reader));
                }
            }
            return Ok(rarest.map(|(_, reader)| reader));
        }
        let best = lookups.first().or(ranges.first());
        Ok(best.and_then(|index_plan| IndexReader::new(select_execution, index_plan)))
    }

    /// Returns how far the first entries reach: true if they are all entries, and the location of the last one.
    async fn reach(&mut self) -> Result<(bool, Option<Bytes>), CqlError> {
        let found = self.entries(&[], None, SAMPLE_ENTRIES).await?.unwrap_or_default();
        Ok((found.resume_from.is_none(), found.entries.last().map(|entry| entry.location.clone())))
    }

    fn new(select_execution: &'a SelectExecution, index_plan: &IndexPlan) -> Option<IndexReader<'a>> {
        let metadata = &select_execution.plan.table;
        let index = &metadata.indexes[index_plan.index];
        let ty = index.value_type(metadata);
        let filters = &select_execution.filters;
        let terms = filters[index_plan.predicate].terms();
        let search = match filters[index_plan.predicate].indexed_value() {
            Some(value) => Search::Value(index_key::encoded_value(&ty, &value)),
            None => Search::Range {
                _in_flight: select_execution.executor.range_searches.begin(),
                slice: match terms {
                    Some(terms) => range_of_terms(terms),
                    None => range_of_values(&ty, index.column, filters)?,
                },
                found: None,
            },
        };
        let finds_partitions = index.column < metadata.partition_len || metadata.is_static(index.column);
        let outdated = Vec::new();
        Some(IndexReader { select_execution, index, search, terms, finds_partitions, step: 1, outdated })
    }

    /// Returns the next page of rows in `selection`, after the position `after`. `wanted` is the number of rows that
    /// the result still needs. Returns `None` if the caller should scan the table instead.
    pub(super) async fn page(
        &mut self,
        selection: &Selection,
        after: Option<&PagePosition>,
        wanted: Option<u64>,
    ) -> Result<Option<Page>, CqlError> {
        let Selection::Tokens { first, last } = selection else { return Ok(None) };
        if let Some(position) = after.filter(|at| self.finds_partitions && at.clustering.is_some()) {
            return self.rest_of_partition(position).await.map(Some);
        }
        let from = self.start(*first, after);
        let to = last.checked_add(1).map(index_key::first_location);
        let wanted = wanted.map_or(STEP_ROWS, |rows| usize::try_from(rows).unwrap_or(usize::MAX));
        let limit = wanted.clamp(self.step, STEP_ROWS);
        self.step = (self.step * 2).min(STEP_ROWS);
        match self.entries(&from, to.as_ref().map(|to| &to[..]), limit).await? {
            Some(found) => self.rows(found, after).await.map(Some),
            None => Ok(None),
        }
    }

    /// Removes outdated entries that the reader has found. Must be called at the end of a successful query.
    pub(super) fn finish(self) {
        let SelectExecution { executor, plan, .. } = self.select_execution;
        index_cleanup::start(executor, &plan.table, self.index, self.outdated);
    }

    /// Returns the lower bound for the locations on the next page.
    fn start(&self, first: Token, after: Option<&PagePosition>) -> Vec<u8> {
        let first = index_key::first_location(first).to_vec();
        let Some(PagePosition { key, clustering }) = after else { return first };
        let location = index_key::location(key, clustering.as_deref().unwrap_or_default());
        let has_clustering = self.select_execution.plan.table.clustering_len > 0;
        // The rows of the partition follow its static row.
        let is_static_row = has_clustering && clustering.as_ref().is_some_and(Bytes::is_empty);
        first.max(if is_static_row { location } else { index_key::after_location(&location) })
    }

    /// Returns the position in the table after the row or partition to which an entry refers.
    fn position(&self, location: &[u8]) -> Result<PagePosition, CqlError> {
        let (key, clustering) = index_key::row_at(location).ok_or_else(|| self.corrupt())?;
        Ok(PagePosition { key, clustering: Some(clustering).filter(|_| !self.finds_partitions) })
    }

    /// Returns up to `limit` entries whose locations are in `from..to`. Returns `None` if a search for a range of
    /// values has found too many entries.
    async fn entries(
        &mut self,
        from: &[u8],
        to: Option<&[u8]>,
        limit: usize,
    ) -> Result<Option<FoundEntries>, CqlError> {
        let slice = match &self.search {
            Search::Value(value) => {
                let to = to.map(|to| [&value[..], to].concat()).or_else(|| index_key::after_value(value));
                Slice { from: [&value[..], from].concat().into(), to: to.map(Bytes::from) }
            }
            Search::Range { found: Some(found), .. } => return self.part(found, from, limit).map(Some),
            Search::Range { slice, found: None, .. } => {
                let Some(all) = self.collect(slice, from, to).await? else { return Ok(None) };
                let part = self.part(&all, from, limit)?;
                if let Search::Range { found, .. } = &mut self.search {
                    *found = Some(all);
                }
                return Ok(Some(part));
            }
        };
        let page = self.read_entries(&slice, None, limit).await?;
        let last = page.resume_from.as_ref().and_then(|position| position.clustering.as_ref());
        let resume_from = match last {
            Some(last) => Some(self.position(&self.location(last)?)?),
            None => None,
        };
        let (scanned_rows, scanned_bytes) = (page.scanned_rows, page.scanned_bytes);
        Ok(Some(FoundEntries { entries: self.split(page)?, resume_from, scanned_rows, scanned_bytes }))
    }

    /// Returns up to `limit` of the collected entries, beginning with the location `from`.
    fn part(&self, all: &[Entry], from: &[u8], limit: usize) -> Result<FoundEntries, CqlError> {
        let rest = &all[all.partition_point(|entry| entry.location[..] < *from)..];
        let entries = rest[..rest.len().min(limit)].to_vec();
        let resume_from = match entries.last() {
            Some(last) if entries.len() < rest.len() => Some(self.position(&last.location)?),
            _ => None,
        };
        Ok(FoundEntries { entries, resume_from, ..FoundEntries::default() })
    }

    /// Collects the entries in `slice` whose locations are in `from..to`, and sorts them by location. Returns `None` if
    /// there are too many entries, or if this takes too long.
    async fn collect(
        &self,
        slice: &Slice,
        from: &[u8],
        to: Option<&[u8]>,
    ) -> Result<Option<Vec<Entry>>, CqlError> {
        let (mut all, mut after) = (Vec::new(), None);
        let (mut scanned_rows, mut scanned_bytes) = (0, 0);
        let clock = &self.select_execution.executor.clock;
        let deadline = clock.time_since_boot().saturating_add(COLLECTION_LIMIT);
        loop {
            let mut page = self.read_entries(slice, after, STEP_ROWS).await?;
            scanned_rows += page.scanned_rows;
            scanned_bytes += page.scanned_bytes;
            let is_late = clock.time_since_boot() >= deadline;
            if scanned_rows > MAX_ENTRIES || scanned_bytes > MAX_ENTRIES_BYTES || is_late {
                return Ok(None);
            }
            after = page.resume_from.take();
            let is_within =
                |entry: &Entry| entry.location[..] >= *from && to.is_none_or(|to| entry.location[..] < *to);
            let entries = self.split(page)?.into_iter();
            all.extend(entries.filter(|entry| is_within(entry) && self.may_match(entry)));
            if after.is_none() {
                break;
            }
            tokio::task::yield_now().await;
        }
        all.sort_by(|a, b| a.location.cmp(&b.location));
        Ok(Some(all))
    }

    /// Returns false if the term in an entry shows that the query does not need the entry's row.
    fn may_match(&self, entry: &Entry) -> bool {
        let Some(terms) = self.terms else { return true };
        let value = index_key::split_entry_key(&entry.row.clustering).map(|(value, _)| value);
        value.and_then(index_key::decoded_text).is_none_or(|term| terms.passes_entry(&term))
    }

    async fn read_entries(
        &self,
        slice: &Slice,
        after: Option<PagePosition>,
        limit: usize,
    ) -> Result<Page, CqlError> {
        if slice.to.as_ref().is_some_and(|to| slice.from >= *to) {
            return Ok(Page::default());
        }
        let slices = vec![slice.clone()];
        let selection = Selection::Partition { key: entries_key(), slices, reversed: false };
        let read = self.select_execution.read(&selection, after, limit);
        self.select_execution.send(ReadRequest { table: self.index.id, columns: None, ..read }).await
    }

    fn split(&self, page: Page) -> Result<Vec<Entry>, CqlError> {
        let rows = page.partitions.into_iter().flat_map(|partition| partition.rows);
        rows.map(|row| Ok(Entry { location: self.location(&row.clustering)?, row })).collect()
    }

    /// Returns the location that the key of an entry contains.
    fn location(&self, entry_key: &Bytes) -> Result<Bytes, CqlError> {
        let (_, location) = index_key::split_entry_key(entry_key).ok_or_else(|| self.corrupt())?;
        Ok(entry_key.slice_ref(location))
    }

    /// Reads the rows to which entries refer. `after` is the position at which the page begins.
    async fn rows(&mut self, found: FoundEntries, after: Option<&PagePosition>) -> Result<Page, CqlError> {
        let FoundEntries { entries, resume_from, scanned_rows, scanned_bytes } = found;
        let mut page = Page { partitions: Vec::new(), resume_from, scanned_rows, scanned_bytes };
        let mut row_count = 0;
        let mut rest = &entries[..];
        while let Some(first) = rest.first() {
            let (key, clustering) = index_key::row_at(&first.location).ok_or_else(|| self.corrupt())?;
            let clustering_start = first.location.len() - clustering.len();
            let partition = &first.location[..clustering_start];
            let is_here = |entry: &&Entry| entry.location.starts_with(partition);
            let (here, others) = rest.split_at(rest.iter().take_while(is_here).count());
            rest = others;
            // If the previous page ended within this partition, the static row was read before.
            let is_continued = after.is_some_and(|at| at.key == key && at.clustering.is_some());
            let slices = self.slices(here, clustering_start, !is_continued);
            let found = self.read_partition(key.clone(), slices, None).await?;
            page.scanned_rows += found.scanned_rows;
            page.scanned_bytes += found.scanned_bytes;
            let rows = found.partitions.first().map_or(&[][..], |partition| partition.rows.as_slice());
            row_count += rows.len();
            if found.resume_from.is_none() {
                self.find_outdated(here, &key, clustering_start, rows);
            }
            page.partitions.extend(found.partitions);
            if found.resume_from.is_some() {
                page.resume_from = found.resume_from;
                break;
            }
            let is_full = row_count >= STEP_ROWS || page.scanned_bytes >= STEP_BYTES as u64;
            if is_full
                && !rest.is_empty()
                && let Some(last) = here.last()
            {
                page.resume_from = Some(self.position(&last.location)?);
                break;
            }
        }
        Ok(page)
    }

    /// Returns the slices that select the rows to read from a partition. `entries` refer to this partition, and the
    /// clustering keys in their locations begin at `clustering_start`.
    fn slices(&self, entries: &[Entry], clustering_start: usize, with_static_row: bool) -> Vec<Slice> {
        if self.finds_partitions {
            return vec![Slice::all()];
        }
        let static_row = (with_static_row && self.select_execution.plan.uses_static).then(Bytes::new);
        let rows = entries.iter().map(|entry| entry.location.slice(clustering_start..));
        let mut rows: Vec<Bytes> = static_row.into_iter().chain(rows).collect();
        // Several values of one row may be within the range.
        rows.dedup();
        rows.into_iter().map(Slice::row).collect()
    }

    /// Returns the rest of a partition, of which the previous page contained the first rows.
    async fn rest_of_partition(&self, position: &PagePosition) -> Result<Page, CqlError> {
        let key = position.key.clone();
        let mut page = self.read_partition(key.clone(), vec![Slice::all()], Some(position.clone())).await?;
        // Other partitions may follow.
        page.resume_from.get_or_insert(PagePosition { key, clustering: None });
        Ok(page)
    }

    async fn read_partition(
        &self,
        key: Bytes,
        slices: Vec<Slice>,
        after: Option<PagePosition>,
    ) -> Result<Page, CqlError> {
        let selection = Selection::Partition { key, slices, reversed: false };
        // The static row is read in addition to the other rows.
        self.select_execution.stored_page(&selection, after, STEP_ROWS + 1).await
    }

    /// Remembers the entries that are outdated. `rows` contains all existing rows to which the entries refer, in the
    /// partition `key`.
    fn find_outdated(&mut self, entries: &[Entry], key: &Bytes, clustering_start: usize, rows: &[Row]) {
        let metadata = &self.select_execution.plan.table;
        let now_micros = self.select_execution.executor.clock.wall_micros() as i64;
        let is_static = metadata.is_static(self.index.column);
        for Entry { row: entry, location } in entries {
            if self.outdated.len() == MAX_REMOVALS {
                return;
            }
            let stored = if self.finds_partitions {
                // A partition exists if it has any row.
                rows.first().filter(|row| !is_static || row.clustering.is_empty())
            } else {
                stored_row(rows, &location[clustering_start..])
            };
            if index_cleanup::removal(entry, stored, now_micros).is_some() {
                let slices = vec![match self.finds_partitions && !is_static {
                    true => Slice::all(),
                    // The location of a static row has an empty clustering key.
                    false => Slice::row(location.slice(clustering_start..)),
                }];
                let source = Selection::Partition { key: key.clone(), slices, reversed: false };
                self.outdated.push(OutdatedEntry { entry: entry.clone(), source });
            }
        }
    }

    fn corrupt(&self) -> CqlError {
        let error = Error::corrupt(format!("an entry of the index {} is invalid", self.index.name));
        failed(error, StoreOperation::Read, self.select_execution.consistency)
    }
}

/// Returns the range of the entries for texts that may match a pattern.
fn range_of_terms(terms: &TermFilter) -> Slice {
    match (terms.operator, terms.indexed_term()) {
        // The range is empty, because a pattern without terms matches no text.
        (_, None) => Slice { from: Bytes::new(), to: Some(Bytes::new()) },
        (LikeOperator::Prefix, Some(prefix)) => {
            let from = index_key::encoded_prefix(prefix);
            Slice { to: index_key::after_value(&from).map(Bytes::from), from: from.into() }
        }
        _ => Slice::all(),
    }
}

/// Returns the range of the entries whose values the filters on `column` allow. Returns `None` if no filter sets a
/// bound.
fn range_of_values(ty: &CqlType, column: usize, filters: &[RowFilter]) -> Option<Slice> {
    let mut slice = None;
    for (operator, value) in filters.iter().filter_map(|filter| filter.bound(column)) {
        let value = index_key::encoded_value(ty, value);
        // If the value was cut off, its entries may also belong to values beyond the bound.
        let is_cut = index_key::may_be_cut(&value);
        let begins_after = operator == Operator::Gt && !is_cut;
        let ends_after = operator == Operator::Le || is_cut;
        let after = index_key::after_value(&value);
        let slice = slice.get_or_insert_with(Slice::all);
        match operator {
            Operator::Gt | Operator::Ge => {
                slice.from = if begins_after { after.unwrap_or(value) } else { value }.into();
            }
            _ => slice.to = if ends_after { after } else { Some(value) }.map(Bytes::from),
        }
    }
    slice
}
