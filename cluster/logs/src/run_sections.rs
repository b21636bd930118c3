//! Remembers the sections of runs that readers take in parts, so that further reads need not read the whole run.
//!
//! A file has one checksum for each run. So the first reader must read all of the run. It then computes a checksum for each
//! section. Keeping the sections of all runs would take 32 times the memory of the runs' descriptions.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use record_batch::RecordBatchHeader;

use crate::{
    batch_file::checksum_of,
    run::{Place, Run},
};

/// Minimum size of each section of a run except the last one.
const SECTION_BYTES: usize = 32 << 10;
/// Maximum number of runs whose sections are known. They take up to 3 MB of memory.
const MAX_RUNS: usize = 1024;

/// The number of a run's file, and its position there. No other run ever has both.
type RunKey = (u64, u64);

/// Keeps the sections of the runs that were last read in part. Each section is described like a run of its own.
#[derive(Default)]
pub(crate) struct RunSections {
    sections: BTreeMap<RunKey, Vec<Run>>,
    /// The keys of `sections`, oldest first.
    order: VecDeque<RunKey>,
}

impl RunSections {
    /// Remembers the result of [`divide`].
    pub(crate) fn insert(&mut self, sections: Vec<Run>) {
        let Some(key) = sections.first().and_then(key_of).filter(|_| sections.len() > 1) else { return };
        if self.sections.insert(key, sections).is_none() {
            self.order.push_back(key);
        }
        if self.order.len() > MAX_RUNS
            && let Some(oldest) = self.order.pop_front()
        {
            self.sections.remove(&oldest);
        }
    }

    /// Returns the section of `run` with `offset`, and enough later ones to have `max_bytes` from that offset on.
    pub(crate) fn select(&self, run: &Run, offset: i64, max_bytes: usize) -> Option<Vec<Run>> {
        let sections = self.sections.get(&key_of(run)?)?;
        let later = &sections[sections.partition_point(|section| section.end_offset <= offset)..];
        let first = later.first()?;
        let mut bytes = if first.first_offset == offset { first.bytes } else { 0 };
        let is_needed = |section: &&Run| {
            bytes += section.bytes;
            bytes - section.bytes < max_bytes
        };
        Some(later[..1 + later[1..].iter().take_while(is_needed).count()].to_vec())
    }
}

fn key_of(run: &Run) -> Option<RunKey> {
    match run.place {
        Place::File { number, position, .. } => Some((number, position)),
        Place::Memory(_) => None,
    }
}

/// Divides a run with the checked content `batches` into sections. A run in memory has none.
pub(crate) fn divide(run: &Run, batches: &Bytes) -> Vec<Run> {
    let Some((number, position)) = key_of(run) else { return Vec::new() };
    let mut sections = Vec::new();
    let mut taken = 0..0;
    let mut first_offset = run.first_offset;
    while let Some(header) = RecordBatchHeader::parse(&batches[taken.end..]) {
        taken.end += header.length;
        if taken.len() >= SECTION_BYTES || taken.end == batches.len() {
            let end_offset = header.end_offset();
            let checksum = checksum_of(&batches[taken.clone()]);
            let place = Place::File { number, position: position + taken.start as u64, checksum };
            sections.push(Run { first_offset, end_offset, bytes: taken.len(), place, ..*run });
            (taken.start, first_offset) = (taken.end, end_offset);
        }
    }
    sections
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use runtime::Disk;

    use super::*;
    use crate::{batch_file, reader::cut};

    /// Writes a run of 100 batches to the file `number`. Each batch has two offsets, and a gap of one offset before it.
    fn write_run(disk: &Disk, number: u64) -> (Run, Bytes) {
        let batch = |nth: i64| {
            let header =
                RecordBatchHeader { base_offset: 3 * nth + 1, last_offset_delta: 1, ..Default::default() };
            header.encode(&vec![nth as u8; 200 * nth as usize])
        };
        let batches = Bytes::from(Vec::from_iter((0..100).map(batch)).concat());
        disk.make_folder(batch_file::FOLDER).unwrap();
        disk.create(&batch_file::path(number), 0).unwrap().write_at(&batches, 7).unwrap();
        let (bytes, place) =
            (batches.len(), Place::File { number, position: 7, checksum: checksum_of(&batches) });
        (Run { first_offset: 0, end_offset: 300, max_timestamp: 0, appended_ms: 0, bytes, place }, batches)
    }

    #[test]
    fn sections_give_the_same_batches_as_the_whole_run_and_notice_damage() {
        let (disk, mut known) = (Disk::in_memory(), RunSections::default());
        let (run, batches) = write_run(&disk, 1);
        known.insert(divide(&run, &batches));
        let read = |offset, max_bytes| {
            batch_file::read_adjacent(
                &disk,
                &known.select(&run, offset, max_bytes).unwrap(),
                core_types::ReadTier::Disk,
            )
        };
        for (offset, max_bytes) in
            (0..300).flat_map(|offset| [0, 20_000, 100_000].map(|bytes| (offset, bytes)))
        {
            let (part, is_first) =
                (read(offset, max_bytes).unwrap(), |header: &RecordBatchHeader| header.end_offset() > offset);
            assert!(part.len() < max_bytes + 4 * SECTION_BYTES);
            assert!(cut(part, is_first, max_bytes) == cut(batches.clone(), is_first, max_bytes));
        }
        disk.open(&batch_file::path(1)).unwrap().write_at(b"x", 50_000).unwrap();
        assert!(read(0, 0).is_ok() && read(0, 100_000).is_err());
    }

    #[test]
    fn the_oldest_run_is_forgotten() {
        let ((run, _), mut known) = (write_run(&Disk::in_memory(), 0), RunSections::default());
        let in_file = |number| Run { place: Place::File { number, position: 0, checksum: 0 }, ..run };
        (0..=MAX_RUNS as u64).for_each(|number| known.insert(vec![in_file(number); 2]));
        assert!(known.select(&in_file(0), 0, 0).is_none() && known.select(&in_file(1), 0, 0).is_some());
    }
}
