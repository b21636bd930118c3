//! Defines [`ResultBuilder`], which converts the rows from the store to the result of a SELECT. The builder filters the
//! rows, and applies the limits and the page size.

use std::{borrow::Cow, time::Duration};

use api::{Page, PagePosition, PartitionRows, Row, Slice};
use bytes::Bytes;
use core_types::{Error, MemoryPool, MemoryReservation};
use runtime::request_memory::OutOfMemory;

use super::{
    failed,
    groups::Group,
    keys,
    paging_state::PagingState,
    read::SelectExecution,
    row_projection::{Projector, RowParts, too_large},
};
use crate::{
    cql_error::{CqlError, StoreOperation},
    messages::ResultRows,
    planner::Grouping,
    types::partition_key::split_partition_key,
};

/// Size at which a page of the result ends, in bytes, even if the client has requested more rows.
const PAGE_BYTES: usize = 8 << 20;
/// Maximum size of a result without paging, and of each row of a result with paging, in bytes.
pub(super) const WHOLE_BYTES: usize = 64 << 20;

/// Maximum size of a result that needs no memory from the budget while it is built, in bytes.
const FREE_BYTES: usize = 256 << 10;

/// Tells how a SELECT continues after a page from the store.
pub(super) enum PageFlow {
    /// Read the next page from the store.
    On,
    /// The result is complete.
    Done,
    /// The result's page is full. The next page continues after this position.
    PageFull(PagePosition),
}

/// Builds the result of a SELECT, or one page of it.
pub(super) struct ResultBuilder<'a> {
    select_execution: &'a SelectExecution,
    cells: Vec<u8>,
    /// Number of rows in the result.
    count: u64,
    /// The group to which rows are being added, if the rows are grouped.
    group: Option<Group>,
    /// Number of rows that were added to groups.
    grouped: u64,
    /// Encoded rows that must be sorted at the end. Each row has its sort key, which is the part of the clustering key
    /// that ORDER BY uses.
    unsorted: Vec<(Bytes, Vec<u8>)>,
    unsorted_bytes: usize,
    partition: CurrentPartition,
    /// Memory of a large result. The outbox counts the result once it is complete.
    memory: Option<MemoryReservation>,
    /// Time since boot at which functions in the SELECT clause stop.
    pub(super) deadline: Duration,
}

/// Lets a result grow to `bytes`, and reserves its memory in `pool`. Fails beyond `max_bytes`, or if the pool has no room.
fn make_room(
    memory: &mut Option<MemoryReservation>,
    pool: Option<&MemoryPool>,
    bytes: usize,
    max_bytes: usize,
) -> Result<(), CqlError> {
    if bytes > max_bytes {
        return Err(too_large());
    }
    let needed = bytes / FREE_BYTES * FREE_BYTES;
    let Some(pool) = pool.filter(|_| needed > memory.as_ref().map_or(0, MemoryReservation::bytes)) else {
        return Ok(());
    };
    let fits = memory.get_or_insert_with(|| pool.reserve(0)).try_resize(needed);
    if fits { Ok(()) } else { Err(OutOfMemory.into()) }
}

/// The partition whose rows the builder has received last.
#[derive(Default)]
struct CurrentPartition {
    key: Bytes,
    /// Number of rows that the partition may still add to the result. `None` means no limit.
    left: Option<u64>,
    /// The static row, if the partition has one and it is still needed.
    static_row: Option<Row>,
    /// True if the partition has other rows than the static row.
    has_rows: bool,
}

impl<'a> ResultBuilder<'a> {
    pub(super) fn new(select_execution: &'a SelectExecution) -> ResultBuilder<'a> {
        // The previous page ended after a row of this partition.
        let resumed = select_execution.resume.as_ref().map(|position| CurrentPartition {
            key: position.page_position.key.clone(),
            left: position.left_in_partition.or(select_execution.per_partition),
            static_row: None,
            has_rows: true,
        });
        ResultBuilder {
            select_execution,
            cells: Vec::new(),
            count: 0,
            group: None,
            grouped: 0,
            unsorted: Vec::new(),
            unsorted_bytes: 0,
            partition: resumed.unwrap_or_default(),
            memory: None,
            deadline: Duration::MAX,
        }
    }

    /// Returns how many more rows fit into the result and its current page. Returns `None` if there is no limit.
    pub(super) fn wanted_rows(&self) -> Option<u64> {
        if self.select_execution.plan.grouping != Grouping::None || self.select_execution.merged {
            return None;
        }
        let limit = self.select_execution.limit.map(|limit| limit - self.count);
        let page = self.select_execution.page_size.map(|size| size - self.count);
        limit.into_iter().chain(page).min()
    }

    /// Returns the number of rows that were added to groups.
    pub(super) fn grouped(&self) -> u64 {
        self.grouped
    }

    /// Returns the position from which to continue reading, given the last position `page_position`. If PER PARTITION
    /// LIMIT is reached, this is the end of the partition.
    pub(super) fn skip_from(&self, page_position: PagePosition) -> PagePosition {
        let used_up = self.partition.left == Some(0) && page_position.key == self.partition.key;
        PagePosition { clustering: page_position.clustering.filter(|_| !used_up), ..page_position }
    }

    /// Sets the static row of the partition `key`, whose other rows are read next. Needed if these rows are read
    /// without the static row.
    pub(super) fn set_static_row(&mut self, key: &Bytes, static_row: Option<Row>) {
        if self.partition.key != *key {
            self.begin_partition(key);
        }
        self.partition.static_row = static_row;
    }

    /// Adds the rows of a page from the store to the result. `is_last` is true if the store has no more rows for the
    /// query.
    ///
    /// # Errors
    /// Fails if a key does not match the table's definition, which means that data is corrupt, or if the result is too
    /// large.
    pub(super) fn take(&mut self, page: &Page, is_last: bool) -> Result<PageFlow, CqlError> {
        for (i, partition) in page.partitions.iter().enumerate() {
            if self.partition.key != partition.key {
                let flow = self.end_partition(false)?;
                let PageFlow::On = flow else { return Ok(flow) };
                self.begin_partition(&partition.key);
            }
            let is_end = i + 1 == page.partitions.len();
            let may_continue = is_end && page.resume_from.is_some();
            let flow = self.take_rows(partition, is_last && is_end, may_continue)?;
            let PageFlow::On = flow else { return Ok(flow) };
        }
        if page.resume_from.is_none() { self.end_partition(is_last) } else { Ok(PageFlow::On) }
    }

    fn begin_partition(&mut self, key: &Bytes) {
        let left = self.select_execution.per_partition;
        self.partition = CurrentPartition { key: key.clone(), left, ..CurrentPartition::default() };
    }

    /// Ends the current partition. If the partition has only a static row, this row may also become a row of the
    /// result.
    fn end_partition(&mut self, is_last: bool) -> Result<PageFlow, CqlError> {
        let execution = self.select_execution;
        let plan = &execution.plan;
        let static_row = self.partition.static_row.take();
        let flow = match static_row.filter(|_| plan.includes_static_only && !self.partition.has_rows) {
            Some(static_row) => {
                let key = self.partition.key.clone();
                let components = self.split_key(&key)?;
                self.take_row(&key, &components, Some(&static_row), None, is_last)?
            }
            None => PageFlow::On,
        };
        match plan.grouping {
            Grouping::ByKey(_) => self.end_group(None, is_last),
            Grouping::None | Grouping::All => Ok(flow),
        }
    }

    /// Adds the rows of a partition to the result. `is_last` is true if no more rows follow. `may_continue` is true if
    /// the next page may begin with more rows of this partition.
    fn take_rows(
        &mut self,
        partition: &PartitionRows,
        is_last: bool,
        may_continue: bool,
    ) -> Result<PageFlow, CqlError> {
        let execution = self.select_execution;
        // In tables without clustering columns, every row has an empty clustering key.
        let is_static = |row: &Row| execution.plan.table.has_static && row.clustering.is_empty();
        let components = self.split_key(&partition.key)?;
        let mut static_row: Option<Cow<'_, Row>> = self.partition.static_row.take().map(Cow::Owned);
        for (i, row) in partition.rows.iter().enumerate() {
            if is_static(row) {
                static_row = Some(Cow::Borrowed(row));
                continue;
            }
            self.partition.has_rows = true;
            if self.partition.left == Some(0) {
                break;
            }
            if execution.scanned_rows.as_ref().is_some_and(|slices| !contains(slices, &row.clustering)) {
                continue;
            }
            let is_last = is_last && partition.rows[i + 1..].iter().all(is_static);
            let flow =
                self.take_row(&partition.key, &components, static_row.as_deref(), Some(row), is_last)?;
            let PageFlow::On = flow else { return Ok(flow) };
        }
        // If the partition has no other rows, the static row may still become a row of the result.
        let is_needed = may_continue || !self.partition.has_rows;
        self.partition.static_row = static_row.filter(|_| is_needed).map(Cow::into_owned);
        Ok(PageFlow::On)
    }

    /// Adds a row to the result if it passes all filters. `components` contains the values of the partition key `key`.
    /// `row` is `None` for a partition that has only a static row. `is_last` is true if no more rows follow.
    fn take_row(
        &mut self,
        key: &Bytes,
        components: &[Bytes],
        static_row: Option<&Row>,
        row: Option<&Row>,
        is_last: bool,
    ) -> Result<PageFlow, CqlError> {
        let execution = self.select_execution;
        let metadata = &execution.plan.table;
        let parts = RowParts::new(metadata, components, static_row, row, execution.now_seconds);
        let parts = parts.ok_or_else(|| self.corrupt("a clustering key"))?;
        if !execution.filters.iter().all(|filter| filter.passes(metadata, &parts)) {
            return Ok(PageFlow::On);
        }
        if execution.plan.grouping != Grouping::None {
            return self.take_grouped(key, static_row, row, &parts);
        }
        self.put(&self.projector(&[]), key, row, Some(&parts))?;
        self.use_up_limit();
        Ok(self.flow_after(is_last, || PagePosition {
            key: key.clone(),
            clustering: row.map(|row| row.clustering.clone()),
        }))
    }

    /// Adds a row to its group. If the row does not belong to the current group, first adds this group to the result.
    fn take_grouped(
        &mut self,
        key: &Bytes,
        static_row: Option<&Row>,
        row: Option<&Row>,
        parts: &RowParts<'_>,
    ) -> Result<PageFlow, CqlError> {
        let execution = self.select_execution;
        let plan = &execution.plan;
        let width = match plan.grouping {
            Grouping::ByKey(width) => Some(width),
            Grouping::None | Grouping::All => None,
        };
        let value = match &plan.group_function {
            Some(function) => self.projector(&[]).value(function, key, Some(parts))?,
            None => None,
        };
        let previous = self.group.as_ref().filter(|group| width.is_some() && !group.contains(row, &value));
        if let Some(previous) = previous {
            let last = previous.last.clone();
            let flow = self.end_group(last, false)?;
            // PER PARTITION LIMIT may not allow another group.
            if !matches!(flow, PageFlow::On) || self.partition.left == Some(0) {
                return Ok(flow);
            }
        }
        if self.group.is_none() {
            let prefix = row.map_or(Ok(Bytes::new()), |row| self.key_prefix(row, width.unwrap_or(0)))?;
            self.group = Some(Group::beginning_with(plan, key, static_row, row, prefix, value));
        }
        let projector = self.projector(&[]);
        if let Some(group) = &mut self.group {
            group.add(&projector, key, parts)?;
            group.last = row.filter(|_| width.is_some()).map(|row| row.clustering.clone());
        }
        self.grouped += 1;
        if plan.distinct {
            self.use_up_limit();
        }
        Ok(PageFlow::On)
    }

    /// Adds the current group to the result, if there is one. `last` is the clustering key of its last row. `None`
    /// means that the partition has no more rows.
    fn end_group(&mut self, last: Option<Bytes>, is_last: bool) -> Result<PageFlow, CqlError> {
        let Some(group) = self.group.take() else {
            return Ok(PageFlow::On);
        };
        self.put_group(&group)?;
        self.use_up_limit();
        Ok(self.flow_after(is_last, || PagePosition { key: group.key, clustering: last }))
    }

    fn put_group(&mut self, group: &Group) -> Result<(), CqlError> {
        let execution = self.select_execution;
        let metadata = &execution.plan.table;
        let components = split_partition_key(&group.key, metadata.partition_len).unwrap_or_default();
        let (static_row, first) = (group.static_row.as_ref(), group.first.as_ref());
        let parts = RowParts::new(metadata, &components, static_row, first, execution.now_seconds);
        let parts = parts.filter(|_| !group.key.is_empty());
        self.put(&self.projector(&group.results()?), &group.key, first, parts.as_ref())
    }

    /// Returns a projector for rows of the result. `aggregates` contains the results of the aggregates.
    fn projector<'p>(&self, aggregates: &'p [Option<Bytes>]) -> Projector<'p>
    where
        'a: 'p,
    {
        let execution = self.select_execution;
        Projector { plan: &execution.plan, aggregates, execution, deadline: self.deadline }
    }

    /// Reduces the number of rows that PER PARTITION LIMIT still allows.
    fn use_up_limit(&mut self) {
        if let Some(left) = &mut self.partition.left {
            *left = left.saturating_sub(1);
        }
    }

    /// Tells how the SELECT continues after a row of the result. `position` returns the position of this row in the
    /// table.
    fn flow_after(&self, is_last: bool, position: impl FnOnce() -> PagePosition) -> PageFlow {
        if !self.is_page_full() {
            return PageFlow::On;
        }
        if is_last || self.select_execution.limit == Some(self.count) {
            return PageFlow::Done;
        }
        PageFlow::PageFull(self.skip_from(position()))
    }

    /// Adds a row to the result. `row` is the row of the table by whose clustering key ORDER BY sorts. Fails if the
    /// result becomes too large.
    fn put(
        &mut self,
        projector: &Projector<'_>,
        key: &Bytes,
        row: Option<&Row>,
        parts: Option<&RowParts<'_>>,
    ) -> Result<(), CqlError> {
        let execution = self.select_execution;
        self.count += 1;
        let before = self.bytes();
        // With paging, the maximum applies to each single row, because a page ends after the row that fills it.
        let max_bytes = WHOLE_BYTES + if execution.page_size.is_some() { before } else { 0 };
        let pool = execution.caller().memory.as_ref();
        if !execution.merged {
            let make_room = |bytes| make_room(&mut self.memory, pool, bytes, max_bytes);
            return projector.put(&mut self.cells, key, parts, make_room);
        }
        let by = match execution.nearest.as_ref().zip(parts) {
            Some((nearest, parts)) => {
                // Keep the rows sorted, and keep only the `limit` most similar rows.
                let worst = self.unsorted.get(nearest.limit - 1).map(|(by, _)| by);
                let rank = nearest.rank(&execution.plan.table, parts);
                let Some(rank) = rank.filter(|rank| worst.is_none_or(|worst| rank < worst)) else {
                    return Ok(());
                };
                let dropped = self.unsorted.drain(self.unsorted.len().min(nearest.limit - 1)..);
                self.unsorted_bytes -= dropped.map(|(by, cells)| by.len() + cells.len()).sum::<usize>();
                rank
            }
            None => row.map_or(Ok(Bytes::new()), |row| self.key_prefix(row, execution.plan.order_width))?,
        };
        let mut cells = Vec::new();
        let make_room = |bytes| make_room(&mut self.memory, pool, before + by.len() + bytes, max_bytes);
        projector.put(&mut cells, key, parts, make_room)?;
        self.unsorted_bytes += by.len() + cells.len();
        let place = self.unsorted.partition_point(|(other, _)| execution.nearest.is_none() || *other <= by);
        self.unsorted.insert(place, (by, cells));
        Ok(())
    }

    /// Returns the part of a clustering key that belongs to the first `width` clustering columns.
    fn key_prefix(&self, row: &Row, width: usize) -> Result<Bytes, CqlError> {
        let columns = &self.select_execution.plan.table.clustering()[..width];
        let rest = keys::after_columns(columns, &row.clustering);
        let rest = rest.ok_or_else(|| self.corrupt("a clustering key"))?.len();
        Ok(row.clustering.slice(..row.clustering.len() - rest))
    }

    /// Returns true if the result or its current page has enough rows.
    fn is_page_full(&self) -> bool {
        let execution = self.select_execution;
        let has_all = !execution.merged && execution.limit == Some(self.count);
        has_all || execution.page_size.is_some_and(|size| self.count >= size || self.bytes() >= PAGE_BYTES)
    }

    /// Returns the size of the result so far, in bytes.
    fn bytes(&self) -> usize {
        self.cells.len() + self.unsorted_bytes
    }

    /// Returns the encoded result. `more` is the position at which the next page continues, if there is one.
    ///
    /// # Errors
    /// Fails if a function in the SELECT clause fails.
    pub(super) fn finish(mut self, more: Option<PagePosition>) -> Result<ResultRows, CqlError> {
        let execution = self.select_execution;
        let plan = &execution.plan;
        if plan.grouping == Grouping::All {
            let group = self.group.take().unwrap_or_else(|| Group::new(plan));
            self.put_group(&group)?;
        }
        if execution.merged {
            self.unsorted.sort_by(|(a, _), (b, _)| if plan.reversed { b.cmp(a) } else { a.cmp(b) });
            let limit = execution.limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX);
            self.unsorted.truncate(limit);
            self.count = self.unsorted.len() as u64;
            self.cells = self.unsorted.iter().flat_map(|(_, cells)| cells).copied().collect();
        }
        let paging_state = more.map(|page_position| {
            let left_in_partition = self.partition.left.filter(|_| page_position.clustering.is_some());
            let state = PagingState {
                table: plan.table.uuid,
                left: execution.limit.map(|limit| limit - self.count),
                left_in_partition,
                page_position,
            };
            state.encode()
        });
        if let Some(trace) = execution.trace() {
            trace.event(format!("The result has {} rows", self.count));
        }
        Ok(ResultRows {
            metadata: plan.result.clone(),
            count: u32::try_from(self.count).unwrap_or(u32::MAX),
            cells: self.cells,
            paging_state,
        })
    }

    /// Splits a partition key into the values of its columns.
    fn split_key(&self, key: &Bytes) -> Result<Vec<Bytes>, CqlError> {
        let components = split_partition_key(key, self.select_execution.plan.table.partition_len);
        components.ok_or_else(|| self.corrupt("a partition key"))
    }

    fn corrupt(&self, what: &str) -> CqlError {
        let error = Error::corrupt(format!(
            "{what} of {} does not match the definition of the table",
            self.select_execution.plan.table
        ));
        failed(error, StoreOperation::Read, self.select_execution.consistency)
    }
}

/// Returns true if one of the slices contains the clustering key. The slices must be ascending and must not overlap.
fn contains(slices: &[Slice], clustering: &[u8]) -> bool {
    let after = slices.partition_point(|slice| slice.from.as_ref() <= clustering);
    slices[..after].last().is_some_and(|slice| slice.contains(clustering))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_grows_only_within_its_limit_and_its_pool() {
        let (pool, mut memory) = (MemoryPool::new(2 * FREE_BYTES), None);
        let mut grow =
            |bytes, max_bytes| make_room(&mut memory, Some(&pool), bytes, max_bytes).map(|()| pool.used());
        assert_eq!((grow(7, 7), grow(8, 7)), (Ok(0), Err(too_large())));
        assert_eq!(grow(2 * FREE_BYTES + 1, WHOLE_BYTES), Ok(2 * FREE_BYTES));
        assert_eq!(grow(3 * FREE_BYTES, WHOLE_BYTES), Err(OutOfMemory.into()));
    }
}
