//! Scans the keys of a snapshot range by range: on the local replica, or else in pages from the range's leader.

use api::ScanDirection;
use bytes::Bytes;

use crate::{
    error::KvError,
    formats::{
        queries::{MAX_PAGE_BYTES, Page, Query, bound_after},
        records::{RangeId, shortened},
    },
    reads::snapshot::{KeyScan, Snapshot},
};

/// Size of the first page, in bytes. Many scans need only their first keys. Each further page is four times as large.
const FIRST_PAGE_BYTES: u32 = 4 << 10;

impl<'a> Snapshot<'a> {
    /// Returns the keys with `from <= key < to`. It needs a further range only when it reaches that range.
    pub(crate) fn scan(
        self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
    ) -> Result<KeyScan<'a>, KvError> {
        let Some(map) = self.map()? else { return self.scan_in(self.first(), direction, from, to) };
        let from = Bytes::copy_from_slice(shortened(from));
        let to = Bytes::copy_from_slice(shortened(to));
        let ranges = direction.arrange(map.between(&from, &to, self.timestamp).into_iter());
        // A range keeps the keys that it has given away, for older snapshots.
        Ok(Box::new(ranges.flat_map(move |range| {
            let to = if range.contains(&to) || to < range.start { to.clone() } else { range.end };
            RangeScan::new(self, range.id, direction, from.clone().max(range.start), to)
        })))
    }
}

enum Source<'a> {
    /// The scan has not begun.
    Unknown,
    Local(KeyScan<'a>),
    /// The rest of a page, and its [bound](Page::resume).
    Page(std::vec::IntoIter<(Bytes, Bytes)>, Option<Bytes>),
}

/// Iterator over the keys with `from <= key < to`. After an error, the caller must not read on.
struct RangeScan<'a> {
    snapshot: Snapshot<'a>,
    range: RangeId,
    direction: ScanDirection,
    from: Bytes,
    to: Bytes,
    /// The last key that the present source has given.
    last: Option<Vec<u8>>,
    page_bytes: u32,
    source: Source<'a>,
}

impl<'a> RangeScan<'a> {
    fn new(
        snapshot: Snapshot<'a>,
        range: RangeId,
        direction: ScanDirection,
        from: Bytes,
        to: Bytes,
    ) -> RangeScan<'a> {
        RangeScan {
            snapshot,
            range,
            direction,
            from,
            to,
            last: None,
            page_bytes: FIRST_PAGE_BYTES,
            source: Source::Unknown,
        }
    }

    /// Returns a source of the keys from the bound `resume` on.
    fn source_from(&mut self, resume: Option<Bytes>) -> Result<Source<'a>, KvError> {
        if let Some(bound) = resume {
            *(if self.direction == ScanDirection::Forward { &mut self.from } else { &mut self.to }) = bound;
        }
        self.last = None;
        let RangeScan { snapshot, range, direction, ref from, ref to, page_bytes: bytes, .. } = *self;
        if let Some(scan) =
            snapshot.locally(range, |replica| snapshot.scan_in(replica, direction, from, to))?
        {
            return Ok(Source::Local(scan));
        }
        let query = Query::Scan { direction, from, to, bytes };
        let Page { keys, resume } = snapshot.fetcher.ask(range, snapshot.timestamp, query, snapshot.tier)?;
        self.page_bytes = MAX_PAGE_BYTES.min(4 * bytes);
        Ok(Source::Page(keys.into_iter(), resume))
    }

    fn next_key(&mut self) -> Result<Option<(Bytes, Bytes)>, KvError> {
        loop {
            let resume = match &mut self.source {
                Source::Unknown => None,
                Source::Local(scan) => match scan.next().transpose() {
                    Ok(found) => return Ok(found),
                    Err(error) => {
                        self.snapshot.fetcher.avoid(self.range, error)?;
                        self.last.as_ref().map(|last| bound_after(self.direction, last))
                    }
                },
                Source::Page(keys, resume @ Some(_)) if keys.len() == 0 => resume.clone(),
                Source::Page(keys, _) => return Ok(keys.next()),
            };
            self.source = self.source_from(resume)?;
        }
    }
}

impl Iterator for RangeScan<'_> {
    type Item = Result<(Bytes, Bytes), KvError>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.next_key().transpose();
        if let Some(Ok((key, _))) = &found {
            key[..].clone_into(self.last.get_or_insert_default());
        }
        found
    }
}
