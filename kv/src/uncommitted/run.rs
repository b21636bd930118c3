//! A [`Run`] keeps changes of a transaction in a sorted file (ADR 76).
//!
//! ```text
//! escaped key | inverted position      1 and the value, or 0 for a deletion
//! ```
//! Each change has its position in the transaction's journal, and a run also keeps replaced changes. So an undo need
//! not rewrite the file: it only lowers the position from which changes are ignored.

use std::{iter::Peekable, ops::Range, sync::Arc};

use api::ReadTier;
use bytes::{Buf, Bytes};
use core_types::{
    DecodeError, ScanDirection,
    bloom_filter::BloomFilter,
    key_encoding::{put_escaped, take_escaped},
};
use replicated_state::Merge;

use crate::{
    error::KvError,
    uncommitted::sorted_keys::{KeyIterator, SortedKeys, SpillWriter},
};

/// Maximum number of changes of one key that a scan reads one by one. The scan seeks past further changes.
const MAX_READ_CHANGES: usize = if cfg!(test) { 2 } else { 64 };
/// Approximate memory use of a group's bounds without their keys, in bytes.
const GROUP_BYTES: usize = 96;

/// Keys, each with its new value or with `None` for a deletion. After an error, the caller must not read on.
pub(crate) type ChangeScan<'a> = Box<dyn Iterator<Item = Result<(Bytes, Option<Bytes>), KvError>> + 'a>;

pub(crate) struct Change {
    key: Bytes,
    pub(crate) position: usize,
    pub(crate) value: Option<Bytes>,
}

/// Encodes `key` and `position` as a key of the file. Older changes of the same key sort after the result.
fn file_key(key: &[u8], position: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(2 * key.len() + 10);
    put_escaped(&mut out, key);
    out.extend_from_slice(&(!position).to_be_bytes());
    out
}

fn decode((file_key, mut value): (Bytes, Bytes)) -> Result<Change, DecodeError> {
    const DAMAGED: DecodeError = DecodeError("spilled change");
    let (key, position) = take_escaped(&file_key)?;
    let position = !usize::from_be_bytes(position.try_into().map_err(|_| DAMAGED)?);
    let has_value = value.try_get_u8().map_err(|_| DAMAGED)? != 0;
    Ok(Change { key: key.into(), position, value: has_value.then_some(value) })
}

fn decode_all(entries: KeyIterator<'_>) -> Box<dyn Iterator<Item = Result<Change, KvError>> + '_> {
    Box::new(entries.map(|entry| Ok(decode(entry.map_err(KvError::Failed)?)?)))
}

/// Says which keys a run may have.
struct Summary {
    filter: BloomFilter,
    /// The first and the last key of each [group](SpillWriter::GROUP_BYTES), in ascending order.
    groups: Vec<(Vec<u8>, Vec<u8>)>,
}

/// Writes a [`Run`].
pub(crate) struct RunBuilder<W> {
    writer: W,
    summary: Summary,
    first_position: usize,
    count: usize,
}

impl<W: SpillWriter> RunBuilder<W> {
    /// Begins a run with at most `count` changes.
    pub(crate) fn new(writer: W, count: usize) -> RunBuilder<W> {
        let summary = Summary { filter: BloomFilter::new(count), groups: Vec::new() };
        RunBuilder { writer, summary, first_position: usize::MAX, count: 0 }
    }

    /// Adds a change. Keys must ascend, and the positions of one key must descend.
    pub(crate) fn add(&mut self, key: &[u8], position: usize, value: Option<&[u8]>) -> Result<(), W::Error> {
        self.summary.filter.add(key);
        match self.summary.groups.last_mut() {
            Some((_, last)) if last.get(..W::GROUP_BYTES) == key.get(..W::GROUP_BYTES) => {
                key.clone_into(last)
            }
            _ => self.summary.groups.push((key.to_vec(), key.to_vec())),
        }
        (self.first_position, self.count) = (self.first_position.min(position), self.count + 1);
        self.writer
            .add(&file_key(key, position), &[&[value.is_some().into()], value.unwrap_or_default()].concat())
    }

    /// Completes a run whose changes are all before the position `end`.
    pub(crate) fn finish(self, end: usize) -> Result<Run, W::Error> {
        let RunBuilder { writer, summary, first_position, count } = self;
        let bounds = summary.groups.iter().map(|(first, last)| GROUP_BYTES + first.len() + last.len());
        let memory_bytes = summary.filter.memory_bytes() + bounds.sum::<usize>();
        let file = writer.into_keys()?;
        let summary = Arc::new(summary);
        Ok(Run { file, summary, positions: first_position..end, count, merges: 0, memory_bytes })
    }
}

/// Changes in a file. Clones share the file.
#[derive(Clone)]
pub(crate) struct Run {
    pub(crate) file: Arc<dyn SortedKeys>,
    summary: Arc<Summary>,
    /// Positions of the valid changes. The file may also have later changes, which were undone.
    pub(crate) positions: Range<usize>,
    count: usize,
    /// Number of the merges that its changes have been through.
    pub(crate) merges: u32,
    pub(crate) memory_bytes: usize,
}

impl Run {
    /// Writes the changes of `runs` that are not undone to one run. The oldest run comes first.
    pub(crate) fn merge<W: SpillWriter>(runs: &[Run], writer: W) -> Result<Run, W::Error> {
        let mut builder = RunBuilder::new(writer, runs.iter().map(|run| run.count).sum());
        let mut all: KeyIterator<'_> = Box::new(std::iter::empty());
        for run in runs {
            let last = run.summary.groups.last().map_or(&[][..], |(_, last)| last);
            let is_undone = |(key, _): &(Bytes, Bytes)| {
                key.last_chunk().is_some_and(|it| !usize::from_be_bytes(*it) >= run.positions.end)
            };
            let entries = run.file.scan(ScanDirection::Forward, &[], &end_of(last));
            all =
                Box::new(Merge::new(entries.filter(move |entry| !entry.as_ref().is_ok_and(is_undone)), all));
        }
        for change in decode_all(all) {
            let Change { key, position, value } = change?;
            builder.add(&key, position, value.as_deref())?;
        }
        let (end, merges) = runs.last().map_or((0, 0), |run| (run.positions.end, run.merges + 1));
        Ok(Run { merges, ..builder.finish(end)? })
    }

    /// Returns the lowest key from `from` on that the run may have.
    pub(crate) fn first_from<'a>(&'a self, from: &'a [u8]) -> Option<&'a [u8]> {
        let groups = &self.summary.groups;
        groups.get(groups.partition_point(|(_, last)| **last < *from)).map(|(first, _)| from.max(first))
    }

    /// Returns the last change of `key`.
    pub(crate) fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Change>, KvError> {
        if self.first_from(key) != Some(key) || !self.summary.filter.may_contain(key) {
            return Ok(None);
        } else if tier == ReadTier::Memory {
            return Err(KvError::WouldBlock);
        }
        let entries =
            self.file.scan(ScanDirection::Forward, &file_key(key, self.positions.end - 1), &end_of(key));
        decode_all(entries).next().transpose()
    }

    /// Returns the last change of each key with `from <= key < to`. It waits for the disk.
    pub(crate) fn scan(&self, direction: ScanDirection, from: &[u8], to: &[u8]) -> ChangeScan<'_> {
        let [from, to] = [from, to].map(|bound| file_key(bound, usize::MAX));
        let changes = decode_all(self.file.scan(direction, &from, &to)).peekable();
        let mut scan = RunScan { run: self, direction, from, to, changes };
        Box::new(std::iter::from_fn(move || scan.next_key().transpose()))
    }
}

/// Returns the bound in a file after all changes of `key`.
fn end_of(key: &[u8]) -> Vec<u8> {
    let mut end = file_key(key, 0);
    end.push(0);
    end
}

struct RunScan<'a> {
    run: &'a Run,
    direction: ScanDirection,
    /// The bounds in the file.
    from: Vec<u8>,
    to: Vec<u8>,
    changes: Peekable<Box<dyn Iterator<Item = Result<Change, KvError>> + 'a>>,
}

impl RunScan<'_> {
    fn next_key(&mut self) -> Result<Option<(Bytes, Option<Bytes>)>, KvError> {
        while let Some(Change { key, position, value }) = self.changes.next().transpose()? {
            if let Some(value) = self.last_change(&key, position, value)? {
                return Ok(Some((key, value)));
            }
        }
        Ok(None)
    }

    /// Passes the further changes of `key`, and returns the last one that is not undone.
    fn last_change(
        &mut self,
        key: &[u8],
        position: usize,
        value: Option<Bytes>,
    ) -> Result<Option<Option<Bytes>>, KvError> {
        let valid = |position, value| self.run.positions.contains(&position).then_some((position, value));
        let mut last = valid(position, value);
        for _ in 0..MAX_READ_CHANGES {
            let is_same = |next: &Result<Change, KvError>| !next.as_ref().is_ok_and(|next| next.key != key);
            let Some(next) = self.changes.next_if(is_same).transpose()? else {
                return Ok(last.map(|(_, value)| value));
            };
            last = last.max(valid(next.position, next.value));
        }
        match self.direction {
            ScanDirection::Forward => self.from = end_of(key),
            ScanDirection::Backward => self.to = file_key(key, usize::MAX),
        }
        self.changes = decode_all(self.run.file.scan(self.direction, &self.from, &self.to)).peekable();
        Ok(self.run.get(key, ReadTier::Disk)?.map(|change| change.value))
    }
}
