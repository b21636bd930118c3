//! A [`WriteMap`] has the changed keys of a transaction: the newest in memory, and the others in runs.

use std::{cmp::Reverse, collections::BTreeMap, ops::Bound, sync::Arc};

use api::ReadTier;
use bytes::Bytes;
use core_types::ScanDirection;
use replicated_state::Merge;

use crate::{
    error::KvError,
    uncommitted::{
        run::{Change, ChangeScan, Run, RunBuilder},
        sorted_keys::SpillWriter,
    },
};

/// Maximum size of the lengths that an entry stores with a change, in bytes.
pub(crate) const FRAMING_BYTES: usize = 8;

/// Approximate memory use of a change without its key and value, in bytes.
pub(crate) const CHANGE_BYTES: usize = 160;

/// Number of runs of similar size that are merged into one. Each run has a file, which a read may have to search.
const MERGED_RUNS: usize = if cfg!(test) { 2 } else { 16 };

pub(crate) type Key = Arc<[u8]>;

/// A new value, or `None` for a deletion.
pub(crate) type Value = Option<Box<[u8]>>;

pub(crate) fn entry_bytes(key: &[u8], value: Option<&[u8]>) -> usize {
    FRAMING_BYTES + key.len() + value.map_or(0, <[u8]>::len)
}

/// One change in memory. Its value is in the map, or in the step that has replaced it.
#[derive(Clone)]
struct Step {
    position: usize,
    key: Key,
    replaced: Option<(usize, Value)>,
}

/// Changed keys. Each change has a position among all steps of its transaction.
#[derive(Clone, Default)]
pub(crate) struct WriteMap {
    values: BTreeMap<Key, (usize, Value)>,
    journal: Vec<Step>,
    /// Oldest first.
    runs: Vec<Run>,
    /// Size that `values` would have in a log entry.
    entry_bytes: usize,
    /// Memory use of `values` and `journal`.
    bytes: usize,
}

impl WriteMap {
    pub(crate) fn set(&mut self, key: Key, position: usize, value: Value) {
        let bytes = entry_bytes(&key, value.as_deref());
        let replaced = self.values.insert(key.clone(), (position, value));
        self.entry_bytes += bytes;
        self.entry_bytes -= replaced.as_ref().map_or(0, |(_, value)| entry_bytes(&key, value.as_deref()));
        self.bytes += CHANGE_BYTES + bytes;
        self.journal.push(Step { position, key, replaced });
    }

    /// Undoes the changes from `position` on.
    pub(crate) fn undo(&mut self, position: usize) {
        while let Some(Step { key, replaced, .. }) = self.journal.pop_if(|step| step.position >= position) {
            let size = |(_, value): &(usize, Value)| entry_bytes(&key, value.as_deref());
            self.entry_bytes += replaced.as_ref().map_or(0, size);
            let undone = match replaced {
                Some(replaced) => self.values.insert(key.clone(), replaced),
                None => self.values.remove(&key),
            };
            let bytes = undone.as_ref().map_or(0, size);
            (self.entry_bytes, self.bytes) = (self.entry_bytes - bytes, self.bytes - CHANGE_BYTES - bytes);
        }
        self.runs.retain(|run| run.positions.start < position);
        if let Some(run) = self.runs.last_mut() {
            run.positions.end = run.positions.end.min(position);
        }
    }

    /// Moves the changes of the keys from `from` on to a new run. After an error, the map still has all changes.
    pub(crate) fn spill<W: SpillWriter>(
        &mut self,
        from: &[u8],
        new_writer: impl Fn() -> W,
    ) -> Result<(), W::Error> {
        let replaced = self.journal.iter().filter_map(|step| Some((&step.key, step.replaced.as_ref()?)));
        let (mut kept, mut spilled): (Vec<_>, Vec<_>) =
            self.values.iter().chain(replaced).partition(|(key, _)| key[..] < *from);
        let Some(last) = self.journal.last().filter(|_| !spilled.is_empty()) else { return Ok(()) };
        spilled.sort_by_key(|(key, (position, _))| (*key, Reverse(*position)));
        let mut builder = RunBuilder::new(new_writer(), spilled.len());
        spilled
            .into_iter()
            .try_for_each(|(key, (position, value))| builder.add(key, *position, value.as_deref()))?;
        self.runs.push(builder.finish(last.position + 1)?);
        let mut rest = WriteMap { runs: std::mem::take(&mut self.runs), ..WriteMap::default() };
        kept.sort_unstable_by_key(|(_, (position, _))| *position);
        kept.into_iter().for_each(|(key, (position, value))| rest.set(key.clone(), *position, value.clone()));
        *self = rest;
        while let Some(newest) = self.runs.last_chunk::<MERGED_RUNS>()
            && newest.iter().all(|run| run.merges == newest[0].merges)
        {
            let merged = Run::merge(newest, new_writer())?;
            self.runs.truncate(self.runs.len() - MERGED_RUNS);
            self.runs.push(merged);
        }
        Ok(())
    }

    /// Lets the undone changes of the last run count again, as [`ReviveUndone`](crate::InjectedKvBug::ReviveUndone) demands.
    pub(crate) fn revive_undone(&mut self) {
        if let Some(run) = self.runs.last_mut() {
            run.positions.end = usize::MAX;
        }
    }

    /// Returns the change of `key`, if it is in memory.
    pub(crate) fn get_in_memory(&self, key: &[u8]) -> Option<Option<&[u8]>> {
        self.values.get(key).map(|(_, value)| value.as_deref())
    }

    pub(crate) fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Option<Bytes>>, KvError> {
        match self.get_in_memory(key) {
            Some(value) => Ok(Some(value.map(Bytes::copy_from_slice))),
            None => Ok(self.get_spilled(key, tier)?.map(|change| change.value)),
        }
    }

    /// Returns the position of the last change of `key`.
    pub(crate) fn position_of(&self, key: &[u8], tier: ReadTier) -> Result<Option<usize>, KvError> {
        match self.values.get(key) {
            Some((position, _)) => Ok(Some(*position)),
            None => Ok(self.get_spilled(key, tier)?.map(|change| change.position)),
        }
    }

    fn get_spilled(&self, key: &[u8], tier: ReadTier) -> Result<Option<Change>, KvError> {
        self.runs.iter().rev().find_map(|run| run.get(key, tier).transpose()).transpose()
    }

    /// Returns the changes in memory from the key `from` on.
    pub(crate) fn in_memory<'a>(
        &'a self,
        from: &[u8],
    ) -> impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + use<'a> {
        let range = self.values.range::<[u8], _>((Bound::Included(from), Bound::Unbounded));
        range.map(|(key, (_, value))| (&**key, value.as_deref()))
    }

    /// Returns the changes with `from <= key < to`.
    pub(crate) fn scan(
        &self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
        tier: ReadTier,
    ) -> Result<ChangeScan<'_>, KvError> {
        if self.is_empty() || from >= to {
            return Ok(Box::new(std::iter::empty()));
        }
        let range = self.values.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to)));
        let mut changes: ChangeScan<'_> = Box::new(direction.arrange(range).map(|(key, (_, value))| {
            Ok((Bytes::copy_from_slice(key), value.as_deref().map(Bytes::copy_from_slice)))
        }));
        for run in self.runs.iter().rev().filter(|run| run.first_from(from).is_some_and(|first| first < to)) {
            if tier == ReadTier::Memory {
                return Err(KvError::WouldBlock);
            }
            changes = Box::new(Merge::in_direction(direction, changes, run.scan(direction, from, to)));
        }
        Ok(changes)
    }

    /// Returns the lowest key from `from` on that may have a change.
    pub(crate) fn first_from<'a>(&'a self, from: &'a [u8]) -> Option<&'a [u8]> {
        let in_memory = self.in_memory(from).next().map(|(key, _)| key);
        self.runs.iter().filter_map(|run| run.first_from(from)).chain(in_memory).min()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty() && self.runs.is_empty()
    }

    pub(crate) fn has_runs(&self) -> bool {
        !self.runs.is_empty()
    }

    pub(crate) fn count_in_memory(&self) -> usize {
        self.values.len()
    }

    /// Returns the size of all changes in an entry. With runs, this is an upper bound.
    pub(crate) fn entry_bytes(&self) -> usize {
        self.entry_bytes + self.runs.iter().map(|run| run.file.bytes()).sum::<usize>()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes + self.runs.iter().map(|run| run.memory_bytes).sum::<usize>()
    }
}
