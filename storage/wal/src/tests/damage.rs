//! Tests of recovery with changed bytes and missing files.

use core_types::{Lsn, StreamId};
use runtime::{Disk, Entropy, SimDisk};

use super::{Seen, batch::RecordBatch, open, segments, tiny};
use crate::{
    Log, LogError,
    format::{self, SEGMENT_HEADER, SegmentHeader},
};

/// Writes a log of several segments. Returns the open log with its disk and its records.
pub(super) fn written() -> (Disk, SimDisk, Log, Vec<Seen>) {
    let (disk, sim) = Disk::simulated(7);
    let (mut log, _) = open(&disk, tiny()).unwrap();
    let random = Entropy::seeded(7);
    let mut records = Vec::new();
    for index in 0..14 {
        let mut payload = vec![0; random.below(150) as usize];
        random.fill(&mut payload);
        let stream = StreamId(1 + index % 3);
        let lsn = log.append(&RecordBatch::single(stream, &payload)).unwrap();
        records.push((lsn, stream, payload));
    }
    assert!(segments(&disk).len() >= 3);
    (disk, sim, log, records)
}

/// Part of a segment to which a byte belongs.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Region {
    Header,
    /// A batch that begins at this offset.
    Batch(u64),
    NextSegment(u64),
    Unused,
}

/// Returns the region of every byte of a file.
pub(super) fn regions(disk: &Disk, name: &str) -> Vec<Region> {
    let bytes = disk.read(name, 1 << 20).unwrap();
    let header = SegmentHeader::decode(&bytes).unwrap();
    let mut regions = vec![Region::Header; SEGMENT_HEADER];
    while let Ok(batch) = format::read_batch(&bytes, regions.len(), header.log_id, header.segment) {
        let offset = batch.header.offset;
        let region = match batch.header.kind {
            format::BatchKind::NextSegment => Region::NextSegment(offset),
            _ => Region::Batch(offset),
        };
        regions.resize(batch.end() as usize, region);
    }
    regions.resize(bytes.len(), Region::Unused);
    regions
}

/// Checks the result of opening a log in which one bit was flipped. The arguments are the file of this bit, the region
/// of the bit, whether this region is the last batch, and the result.
type Check<'a> = dyn FnMut(&str, Region, bool, Result<Vec<Seen>, LogError>) + 'a;

/// Flips one bit of every byte of the log, each time in a new copy of the disk. Opens the log after each flip, and
/// calls `check` with the result.
fn flip_every_byte(disk: &Disk, sim: &SimDisk, check: &mut Check<'_>) {
    let files = segments(disk);
    for file in &files {
        let regions = regions(disk, file);
        for (offset, region) in regions.iter().enumerate() {
            let last = files.last() == Some(file)
                && !regions[offset..].iter().any(|later| later != region && *later != Region::Unused);
            sim.record_crash_points();
            let (disk, sim) = sim.take_crash_points()[0].crash(0);
            sim.flip_bit(file, offset as u64, (offset % 8) as u8).unwrap();
            check(file, *region, last, open(&disk, tiny()).map(|(_, seen)| seen));
        }
    }
}

fn assert_corrupt(error: LogError, file: &str, offset: u64) {
    match error {
        LogError::Corrupt { file: reported, offset: at, .. } => {
            assert_eq!((reported.as_str(), at), (file, offset))
        }
        error => panic!("{error:?} instead of corruption of {file} at {offset}"),
    }
}

#[test]
fn a_flipped_bit_is_reported_unless_it_is_in_the_last_batch_or_in_unused_space() {
    let (disk, sim, log, records) = written();
    drop(log);
    let mut torn = 0;
    flip_every_byte(&disk, &sim, &mut |file, region, last, opened| match region {
        Region::Header => match opened.unwrap_err() {
            LogError::Corrupt { file: reported, .. } => assert_eq!(reported, file),
            error => panic!("{error:?}"),
        },
        // After an unclean stop, damage to the last batch looks like a torn tail.
        Region::Batch(_) if last => {
            torn += 1;
            assert_eq!(opened.unwrap(), records[..records.len() - 1]);
        }
        Region::Batch(offset) => assert_corrupt(opened.unwrap_err(), file, offset),
        Region::NextSegment(_) | Region::Unused => assert_eq!(opened.unwrap(), records),
    });
    assert!(torn > 64);
}

#[test]
fn after_a_clean_stop_a_flipped_bit_in_any_record_is_reported() {
    let (disk, sim, log, records) = written();
    log.close().unwrap();
    flip_every_byte(&disk, &sim, &mut |file, region, last, opened| match region {
        Region::Header => {
            assert!(
                matches!(opened.unwrap_err(), LogError::Corrupt { file: reported, .. } if reported == file)
            )
        }
        // The last batch only marks the clean shutdown, so no record is missing without it.
        Region::Batch(_) if last => assert_eq!(opened.unwrap(), records),
        Region::Batch(offset) => assert_corrupt(opened.unwrap_err(), file, offset),
        Region::NextSegment(_) | Region::Unused => assert_eq!(opened.unwrap(), records),
    });
}

#[test]
fn opening_a_corrupt_log_changes_nothing() {
    let (disk, sim, log, _) = written();
    drop(log);
    let file = segments(&disk).remove(0);
    sim.flip_bit(&file, 200, 1).unwrap();
    let before: Vec<_> = segments(&disk).iter().map(|name| disk.read(name, 1 << 20).unwrap()).collect();
    for _ in 0..2 {
        assert!(matches!(open(&disk, tiny()), Err(LogError::Corrupt { .. })));
    }
    let after: Vec<_> = segments(&disk).iter().map(|name| disk.read(name, 1 << 20).unwrap()).collect();
    assert_eq!(before, after);
}

#[test]
fn a_torn_tail_is_removed_and_the_log_accepts_appends() {
    let (disk, sim, log, mut records) = written();
    drop(log);
    let file = segments(&disk).pop().unwrap();
    let regions = regions(&disk, &file);
    let tail = regions.iter().rposition(|region| *region != Region::Unused).unwrap();
    sim.flip_bit(&file, tail as u64, 0).unwrap();
    records.pop();
    let (mut log, seen) = open(&disk, tiny()).unwrap();
    assert_eq!(seen, records);
    assert!(format::is_zero(&disk.read(&file, 1 << 20).unwrap()[log.active.end as usize..]));
    let lsn = log.append(&RecordBatch::single(StreamId(5), b"again")).unwrap();
    assert_eq!(lsn, Lsn(records.len() as u64 + 1));
    records.push((lsn, StreamId(5), b"again".to_vec()));
    assert_eq!(open(&disk, tiny()).unwrap().1, records);
}

#[test]
fn a_batch_overwritten_with_zeros_is_detected_through_the_next_segment() {
    let (disk, _, log, _) = written();
    drop(log);
    let file = segments(&disk).remove(1);
    let mut bytes = disk.read(&file, 1 << 20).unwrap();
    let regions = regions(&disk, &file);
    let last = regions.iter().rev().find_map(|region| match region {
        Region::Batch(offset) => Some(*offset),
        _ => None,
    });
    let last = last.unwrap();
    // The next-segment batch at the end is overwritten too, so nothing in this file shows that a batch is missing.
    bytes[last as usize..].fill(0);
    disk.replace_atomically(&file, &bytes).unwrap();
    assert_corrupt(open(&disk, tiny()).map(|_| ()).unwrap_err(), &file, last);
}

#[test]
fn a_missing_segment_is_reported() {
    let (disk, sim, log, _) = written();
    drop(log);
    for file in segments(&disk) {
        sim.record_crash_points();
        let (disk, _) = sim.take_crash_points()[0].crash(0);
        disk.remove(&file).unwrap();
        assert_corrupt(open(&disk, tiny()).map(|_| ()).unwrap_err(), &file, 0);
    }
}

#[test]
fn a_segment_with_a_wrong_name_is_reported() {
    let (disk, _, log, _) = written();
    drop(log);
    let [.., before_last, last] = &segments(&disk)[..] else { panic!("two segments at least") };
    disk.rename(last, "log/00000099.seg").unwrap();
    let error = open(&disk, tiny()).map(|_| ()).unwrap_err();
    assert_corrupt(error, "log/00000099.seg", 24);
    // An older segment cannot take the place of a newer one either.
    let bytes = disk.read(before_last, 1 << 20).unwrap();
    disk.remove("log/00000099.seg").unwrap();
    disk.replace_atomically(last, &bytes).unwrap();
    assert_corrupt(open(&disk, tiny()).map(|_| ()).unwrap_err(), last, 24);
}

#[test]
fn a_segment_of_another_log_is_reported() {
    let (disk, _, log, _) = written();
    drop(log);
    let other = Disk::in_memory();
    let mut log = Log::open(other.clone(), tiny(), &Entropy::seeded(99), &mut |_, _, _| Ok(())).unwrap();
    while segments(&other).len() < 2 {
        log.append(&RecordBatch::single(StreamId(1), &[1; 100])).unwrap();
    }
    let file = segments(&other).remove(1);
    disk.replace_atomically(&file, &other.read(&file, 1 << 20).unwrap()).unwrap();
    assert_corrupt(open(&disk, tiny()).map(|_| ()).unwrap_err(), &file, 16);
}

#[test]
fn a_truncated_segment_is_reported() {
    let (disk, _, log, _) = written();
    drop(log);
    let file = segments(&disk).remove(0);
    let bytes = disk.read(&file, 1 << 20).unwrap();
    disk.replace_atomically(&file, &bytes[..600]).unwrap();
    assert_corrupt(open(&disk, tiny()).map(|_| ()).unwrap_err(), &file, 600);
}

#[test]
fn another_format_version_is_rejected_with_its_number() {
    let (disk, _, log, _) = written();
    drop(log);
    let file = segments(&disk).remove(0);
    let mut bytes = disk.read(&file, 1 << 20).unwrap();
    // Every version has the same first 16 bytes, except for the version number and its checksum. The rest may differ.
    bytes[8..12].copy_from_slice(&2u32.to_le_bytes());
    let check = core_types::checksum(&[&bytes[..12]]) as u32;
    bytes[12..16].copy_from_slice(&check.to_le_bytes());
    bytes[16..64].fill(0xee);
    disk.replace_atomically(&file, &bytes).unwrap();
    let error = open(&disk, tiny()).map(|_| ()).unwrap_err();
    assert_eq!(error, LogError::Version { file: file.clone(), version: 2 });
    assert!(error.to_string().contains(&file) && error.to_string().contains("version 2"), "{error}");
}

#[test]
fn a_copy_of_a_batch_in_a_payload_is_not_taken_for_a_batch() {
    let (disk, sim) = Disk::simulated(3);
    let settings =
        crate::LogSettings { segment_bytes: 4 << 10, max_record_bytes: 1000, queue_bytes: 3000, ..tiny() };
    let (mut log, _) = open(&disk, settings.clone()).unwrap();
    log.append(&RecordBatch::single(StreamId(1), b"the original")).unwrap();
    // The payload of the second record is a copy of the segment so far. A flipped bit then turns this record into a
    // torn tail.
    let file = segments(&disk).remove(0);
    let copy = disk.read(&file, 1 << 20).unwrap()[..400].to_vec();
    let lsn = log.append(&RecordBatch::single(StreamId(1), &copy)).unwrap();
    assert_eq!(lsn, Lsn(2));
    let torn = regions(&disk, &file).iter().rposition(|region| *region != Region::Unused).unwrap();
    sim.flip_bit(&file, torn as u64, 3).unwrap();
    let (_, seen) = open(&disk, settings).unwrap();
    assert_eq!(seen, [(Lsn(1), StreamId(1), b"the original".to_vec())]);
}
