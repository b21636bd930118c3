//! Scans the rows that a read selects, and ends the page at its limits.
//!
//! One [`ReadView`] serves a whole page, so the page is consistent. For a slice with exactly one row, the scan looks up
//! the row's key, so that whole-key filters can rule out SSTs. For other slices, the scan reads a range of keys, and
//! prefix filters can rule out SSTs without the partition. A [`RowSink`] receives the rows and builds the answer: live
//! rows for a client, or all stored data for a replica.

use std::{cmp::Ordering, ops::ControlFlow};

use bytes::Bytes;
use core_types::{DecodeError, PagePosition, Selection, Slice, Token};

use super::{
    mutation::is_row,
    row_fragment::RowFragment,
    row_key::{self, PartitionKey},
};
use crate::{
    ReadSpec,
    page_limiter::PageLimiter,
    tree::{Corruption, ReadTier, ReadView, TreeError},
};

/// Receives the rows of a scan and builds a page from them.
pub(super) trait RowSink {
    /// Adds a row of the partition `key`. Returns by how many bytes the page has grown, or `None` if the row has no
    /// live cells.
    fn row(&mut self, key: &Bytes, clustering: Bytes, value: &Bytes) -> Result<Option<usize>, DecodeError>;

    /// Marks the page as full. Rows that are added after this call are kept only if this page is the last one.
    fn full(&mut self);

    /// Removes the rows that were added since the page became full, because they belong to the next page.
    fn cut(&mut self);
}

/// The current row of a scan.
struct CurrentRow<'a> {
    /// The partition key.
    key: &'a Bytes,
    partition: &'a PartitionKey,
    /// The row's key in the tree.
    row: &'a [u8],
}

impl CurrentRow<'_> {
    fn clustering(&self) -> Result<Bytes, DecodeError> {
        self.partition.clustering(self.row)
    }

    /// Returns the position after which the next page starts if the page ends with this row.
    fn position(&self) -> PagePosition {
        let clustering = self.clustering().expect("it was decoded when the scan reached the row");
        PagePosition { key: self.key.clone(), clustering: Some(clustering) }
    }
}

/// State of a read while it scans rows.
pub(super) struct RowScan<'a, S> {
    pub(super) view: &'a ReadView,
    pub(super) spec: &'a ReadSpec,
    pub(super) tier: ReadTier,
    pub(super) tokens: fn(&[u8]) -> Token,
    pub(super) pager: PageLimiter<'a>,
    pub(super) sink: S,
}

type Flow = Result<ControlFlow<()>, TreeError>;
const CONTINUE: Flow = Ok(ControlFlow::Continue(()));

/// The point in a partition where a page starts.
pub(super) enum ScanStart<'a> {
    /// At the first row.
    Start,
    /// After this row.
    After(&'a [u8]),
    /// Nowhere: the previous page ended at or after the end of this partition.
    Done,
}

impl<'a, S: RowSink> RowScan<'a, S> {
    pub(super) fn new(
        view: &'a ReadView,
        spec: &'a ReadSpec,
        tier: ReadTier,
        tokens: fn(&[u8]) -> Token,
        sink: S,
    ) -> RowScan<'a, S> {
        RowScan { view, spec, tier, tokens, pager: PageLimiter::new(spec), sink }
    }

    /// Returns where the page starts in the partition `key`.
    pub(super) fn begin(&self, key: &[u8]) -> ScanStart<'a> {
        let Some(position) = &self.spec.after else { return ScanStart::Start };
        let here = ((self.tokens)(key), key);
        match (here.cmp(&((self.tokens)(&position.key), &position.key)), &position.clustering) {
            (Ordering::Greater, _) => ScanStart::Start,
            (Ordering::Equal, Some(clustering)) => ScanStart::After(clustering),
            (Ordering::Equal, None) | (Ordering::Less, _) => ScanStart::Done,
        }
    }

    /// Returns the range of keys to scan for a range of tokens. The range starts where the previous page ended.
    pub(super) fn bounds(&self, first: Token, last: Token) -> (Bytes, Option<Bytes>) {
        let mut from = row_key::first_key(first);
        if let Some(position) = &self.spec.after {
            let partition = PartitionKey::new((self.tokens)(&position.key), &position.key);
            let resume_key = match &position.clustering {
                Some(clustering) => partition.behind_row(clustering),
                None => partition.end(),
            };
            from = from.max(resume_key);
        }
        (from, row_key::key_after(last))
    }

    pub(super) fn run(&mut self) -> Result<(), TreeError> {
        // The result is not needed: the page limiter has recorded whether the scan has reached a limit.
        let _ended = match &self.spec.selection {
            Selection::Partition { key, slices, reversed } => self.partition(key, slices, *reversed)?,
            Selection::Tokens { first, last } => self.tokens(*first, *last)?,
        };
        Ok(())
    }

    fn partition(&mut self, key: &Bytes, slices: &[Slice], reversed: bool) -> Flow {
        let after = match self.begin(key) {
            ScanStart::Start => None,
            ScanStart::After(after) => Some(after),
            ScanStart::Done => return CONTINUE,
        };
        let partition = PartitionKey::new((self.tokens)(key), key);
        for nth in 0..slices.len() {
            let slice = &slices[if reversed { slices.len() - 1 - nth } else { nth }];
            let flow = if slice.to.as_ref().is_some_and(|to| is_row(&slice.from, to)) {
                self.one_row(key, &partition, &slice.from, reversed, after)?
            } else {
                self.slice(key, &partition, slice, reversed, after)?
            };
            if flow.is_break() {
                return Ok(flow);
            }
        }
        CONTINUE
    }

    fn one_row(
        &mut self,
        key: &Bytes,
        partition: &PartitionKey,
        clustering: &Bytes,
        reversed: bool,
        after: Option<&[u8]>,
    ) -> Flow {
        let follows = |after: &[u8]| if reversed { clustering < after } else { clustering > after };
        if !after.is_none_or(follows) {
            return CONTINUE;
        }
        let row = partition.row(clustering);
        match self.view.get(&row, self.tier)? {
            Some(value) => self.row(&CurrentRow { key, partition, row: &row }, &value),
            None => CONTINUE,
        }
    }

    fn slice(
        &mut self,
        key: &Bytes,
        partition: &PartitionKey,
        slice: &Slice,
        reversed: bool,
        after: Option<&[u8]>,
    ) -> Flow {
        let mut from = partition.row(&slice.from);
        let mut to = slice.to.as_ref().map_or_else(|| partition.end(), |to| partition.row(to));
        match after {
            Some(after) if reversed => to = to.min(partition.row(after)),
            Some(after) => from = from.max(partition.behind_row(after)),
            None => {}
        }
        let mut scan = self.view.clone().scan(from, Some(to), reversed, self.tier)?;
        while let Some(entry) = scan.advance()? {
            let flow = self.step(&CurrentRow { key, partition, row: &entry.key }, entry.value.as_ref())?;
            if flow.is_break() {
                return Ok(flow);
            }
        }
        CONTINUE
    }

    fn tokens(&mut self, first: Token, last: Token) -> Flow {
        let (from, to) = self.bounds(first, last);
        let mut scan = self.view.clone().scan(from, to, false, self.tier)?;
        let mut current: Option<(PartitionKey, Bytes)> = None;
        while let Some(entry) = scan.advance()? {
            if !current.as_ref().is_some_and(|(partition, _)| partition.contains(&entry.key)) {
                current = Some(row_key::partition_of(&entry.key).map_err(|error| self.damaged(error))?);
            }
            let (partition, key) = current.as_ref().expect("it was just set");
            let flow = self.step(&CurrentRow { key, partition, row: &entry.key }, entry.value.as_ref())?;
            if flow.is_break() {
                return Ok(flow);
            }
        }
        CONTINUE
    }

    fn step(&mut self, current_row: &CurrentRow<'_>, value: Option<&Bytes>) -> Flow {
        match value {
            Some(value) => self.row(current_row, value),
            None => {
                let clustering = current_row.clustering().map_err(|error| self.damaged(error))?;
                self.count_scanned(current_row, clustering.len())
            }
        }
    }

    fn row(&mut self, current_row: &CurrentRow<'_>, value: &Bytes) -> Flow {
        if self.pager.is_full() && is_live(value, self.spec).map_err(|error| self.damaged(error))? {
            self.sink.cut();
            return Ok(self.pager.end());
        }
        let clustering = current_row.clustering().map_err(|error| self.damaged(error))?;
        let bytes = clustering.len() + value.len();
        let added = self.sink.row(current_row.key, clustering, value).map_err(|error| self.damaged(error))?;
        if let Some(bytes) = added {
            self.pager.count_live_row(bytes, || current_row.position());
            if self.pager.is_full() {
                self.sink.full();
            }
        }
        self.count_scanned(current_row, bytes)
    }

    fn count_scanned(&mut self, current_row: &CurrentRow<'_>, bytes: usize) -> Flow {
        self.pager.scanned_bytes += bytes as u64;
        let was_full = self.pager.is_full();
        let flow = self.pager.count_scanned(|| current_row.position());
        if flow.is_break() && was_full {
            self.sink.cut();
        }
        Ok(flow)
    }

    /// Returns the error for a key or value that has a correct checksum but cannot be decoded as a row.
    fn damaged(&self, error: DecodeError) -> TreeError {
        damaged(self.view, error)
    }
}

pub(super) fn damaged(view: &ReadView, error: DecodeError) -> TreeError {
    TreeError::Corrupt(Corruption {
        file: "tree".into(),
        offset: 0,
        tree: Some(view.tree),
        why: format!("not a row of a table: {error}"),
    })
}

/// Returns true if the row with the merged fragment `value` is live.
fn is_live(value: &[u8], spec: &ReadSpec) -> Result<bool, DecodeError> {
    for cell in RowFragment::decode(value)?.cells() {
        let (key, cell) = cell?;
        if spec.makes_row_live(key.column, &cell) {
            return Ok(true);
        }
    }
    Ok(false)
}
