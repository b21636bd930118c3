//! Reads the keys of all ranges as they were at a timestamp, with the prepared writes that had committed by then.

use api::ReadTier;
use bytes::Bytes;
use core_types::{Decoder, ScanDirection};
use replicated_state::Merge;

use crate::{
    error::KvError,
    prepared::Prepared,
    ranges::{Range, Ranges},
    records::RELEASED,
    versions::Versions,
};

/// Keys with their values. After an error, the caller must not read on.
pub(crate) type KeyScan<'a> = Box<dyn Iterator<Item = Result<(Bytes, Bytes), KvError>> + 'a>;

/// Returns the keys of `stored` with `changes`, in which `None` stands for a deletion.
pub(crate) fn with_changes<'a>(
    direction: ScanDirection,
    changes: impl Iterator<Item = Result<(Bytes, Option<Bytes>), KvError>> + 'a,
    stored: KeyScan<'a>,
) -> KeyScan<'a> {
    let mut changes = changes.peekable();
    if changes.peek().is_none() {
        return stored;
    }
    let stored = stored.map(|found| found.map(|(key, value)| (key, Some(value))));
    let merged = Merge::in_direction(direction, changes, stored);
    Box::new(merged.filter_map(|found| found.map(|(key, value)| Some((key, value?))).transpose()))
}

/// All keys at one timestamp.
#[derive(Clone, Copy)]
pub(crate) struct Snapshot<'a> {
    pub(crate) ranges: &'a Ranges,
    pub(crate) timestamp: u64,
    pub(crate) tier: ReadTier,
}

impl<'a> Snapshot<'a> {
    pub(crate) fn get(self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        let range = self.ranges.of_key(key);
        let versions = self.versions(range)?;
        for prepared in range.replica.prepared() {
            if let Some(value) = prepared.write_of(key)
                && self.committed_at(&prepared)?.is_some()
            {
                return Ok(value.clone());
            }
        }
        versions.get(key)
    }

    /// Returns the keys with `from <= key < to`. It needs a further range only when it reaches that range.
    pub(crate) fn scan(
        self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
    ) -> Result<KeyScan<'a>, KvError> {
        let ranges = self.ranges.between(from, to);
        if let [range] = ranges {
            return self.scan_range(range, direction, from, to);
        }
        let (from, to) = (from.to_vec(), to.to_vec());
        Ok(Box::new(direction.arrange(ranges.iter()).flat_map(move |range| {
            let scan = self.scan_range(range, direction, &from, &to);
            scan.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))))
        })))
    }

    fn scan_range(
        self,
        range: &'a Range,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
    ) -> Result<KeyScan<'a>, KvError> {
        let (versions, mut committed) = (self.versions(range)?, Vec::new());
        for prepared in range.replica.prepared() {
            let writes = prepared.writes_in(from, to);
            if !writes.is_empty() && self.committed_at(&prepared)?.is_some() {
                committed.extend_from_slice(writes);
            }
        }
        committed.sort_unstable();
        let changes = direction.arrange(committed.into_iter()).map(Ok);
        Ok(with_changes(direction, changes, Box::new(versions.scan(direction, from, to)?)))
    }

    fn versions(self, range: &'a Range) -> Result<Versions<'a>, KvError> {
        range.require_readable(self.timestamp)?;
        Ok(Versions { replica: &range.replica, timestamp: self.timestamp, tier: self.tier })
    }

    /// Returns the timestamp at which a prepared part has committed, unless it has not done so within this snapshot.
    ///
    /// This reads the deciding range at the snapshot. A transaction that is undecided there will get a later timestamp.
    pub(crate) fn committed_at(self, prepared: &Prepared) -> Result<Option<u64>, KvError> {
        if self.timestamp <= prepared.after {
            return Ok(None);
        }
        let decider = self.versions(self.ranges.get(prepared.decider))?.replica;
        let decided_at = match decider.decided_at(prepared.attempt) {
            None => {
                let released = decider.get(&prepared.attempt.key(RELEASED), self.tier)?;
                decider.confirm(self.timestamp)?;
                released.map(|record| Decoder::new(&record).u64("released decision")).transpose()?
            }
            unreleased => unreleased,
        };
        Ok(decided_at.filter(|timestamp| *timestamp <= self.timestamp))
    }
}
