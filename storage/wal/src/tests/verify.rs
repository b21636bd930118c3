//! Tests that `verify` finds the same faults as recovery, continues after them, and changes nothing.

use std::collections::BTreeSet;

use core_types::{Lsn, StreamId};
use runtime::Disk;

use super::{
    batch::RecordBatch,
    damage::{Region, regions, written},
    open, segments, tiny,
};
use crate::{
    LogFinding, LogVerifyStats,
    format::{BATCH_HEADER, SEGMENT_HEADER},
    verify,
};

fn run(disk: &Disk) -> (LogVerifyStats, Vec<LogFinding>) {
    let mut findings = Vec::new();
    let verified = verify(disk, &mut |_, _| {}, &mut |finding| findings.push(finding)).unwrap();
    let faults = findings.iter().filter(|finding| matches!(finding, LogFinding::Fault { .. })).count();
    assert_eq!(verified.faults, faults as u64);
    (verified, findings)
}

/// Returns the file and offset of each fault.
fn faults(findings: &[LogFinding]) -> Vec<(&str, u64)> {
    let fault = |finding| match finding {
        &LogFinding::Fault { ref file, offset, .. } => Some((file.as_str(), offset)),
        _ => None,
    };
    findings.iter().filter_map(fault).collect()
}

#[test]
fn a_valid_log_has_no_faults_and_all_records_are_counted() {
    let nothing = Disk::in_memory();
    assert_eq!(run(&nothing), (LogVerifyStats::default(), vec![]));
    assert!(nothing.list("log").is_err(), "`verify` creates nothing");
    let (disk, _sim, log, records) = written();
    for log in [Some(log), None] {
        let (verified, findings) = run(&disk);
        assert_eq!(findings, []);
        let count = segments(&disk).len() as u64;
        assert_eq!((verified.segments, verified.bytes), (count, count << 10));
        assert_eq!(verified.records.values().sum::<u64>(), records.len() as u64);
        if let Some(log) = log {
            log.close().unwrap();
        }
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn verify_and_recovery_report_the_same_flipped_bits() {
    let (disk, sim, log, _) = written();
    drop(log);
    let files = segments(&disk);
    for file in &files {
        let regions = regions(&disk, file);
        for (offset, region) in regions.iter().enumerate() {
            let last = files.last() == Some(file)
                && !regions[offset..].iter().any(|later| later != region && *later != Region::Unused);
            sim.flip_bit(file, offset as u64, (offset % 8) as u8).unwrap();
            let (_, findings) = run(&disk);
            match region {
                Region::Header => assert_eq!(faults(&findings)[0].0, file, "{findings:?}"),
                Region::Batch(_) if last => {
                    assert!(matches!(&findings[..], [LogFinding::TornTail { .. }]), "{findings:?}");
                }
                Region::Batch(at) => assert_eq!(faults(&findings), [(file.as_str(), *at)], "{findings:?}"),
                Region::NextSegment(_) | Region::Unused => {
                    assert!(matches!(&findings[..], [LogFinding::TornTail { .. }]), "{findings:?}");
                }
            }
            // Recovery fails exactly if `verify` found a fault.
            let opened = open(&sim_copy(&sim), tiny());
            assert_eq!(opened.is_err(), !faults(&findings).is_empty(), "{file} {offset}");
            sim.flip_bit(file, offset as u64, (offset % 8) as u8).unwrap();
        }
    }
}

/// Returns a copy of the disk that the caller can change.
fn sim_copy(sim: &runtime::SimDisk) -> Disk {
    sim.record_crash_points();
    sim.take_crash_points().remove(0).crash(0).0
}

#[test]
fn verify_continues_after_a_fault_and_names_the_streams() {
    let (disk, sim, log, records) = written();
    log.close().unwrap();
    let mut expected = Vec::new();
    for file in segments(&disk) {
        // Flip a bit in the last byte of the first batch with records.
        let regions = regions(&disk, &file);
        let is_batch = |region: &&Region| matches!(region, Region::Batch(at) if *at > SEGMENT_HEADER as u64);
        let Some(Region::Batch(at)) = regions.iter().find(is_batch).copied() else { continue };
        let end = regions.iter().rposition(|region| *region == Region::Batch(at)).unwrap();
        if end - at as usize + 1 > BATCH_HEADER {
            sim.flip_bit(&file, end as u64, 0).unwrap();
            expected.push((file, at));
        }
    }
    assert!(expected.len() >= 3);
    let (verified, findings) = run(&disk);
    let expected: Vec<_> = expected.iter().map(|(file, at)| (file.as_str(), *at)).collect();
    assert_eq!(faults(&findings), expected);
    for finding in &findings {
        let LogFinding::Fault { streams, .. } = finding else { panic!("{finding:?}") };
        assert!(matches!(streams.first(), Some(StreamId(1..=3))) && streams.len() == 1, "{finding:?}");
    }
    let valid = verified.records.values().sum::<u64>();
    assert_eq!(valid, records.len() as u64 - expected.len() as u64, "all other records are read");
}

#[test]
fn a_missing_segment_is_a_fault_unless_the_list_of_removed_segments_is_damaged() {
    let (disk, sim, log, _) = written();
    drop(log);
    let file = segments(&disk).remove(1);
    let copy = sim_copy(&sim);
    copy.remove(&file).unwrap();
    let (_, findings) = run(&copy);
    assert_eq!(faults(&findings), [(file.as_str(), 0)]);
    // The last segment begins with the newest control batch.
    let last = segments(&disk).pop().unwrap();
    disk.remove(&file).unwrap();
    sim.flip_bit(&last, (SEGMENT_HEADER + BATCH_HEADER) as u64, 0).unwrap();
    let (_, findings) = run(&disk);
    assert_eq!(faults(&findings), [(last.as_str(), SEGMENT_HEADER as u64)]);
    let unchecked =
        |finding: &LogFinding| matches!(finding, LogFinding::Unchecked(why) if why.contains(&file));
    assert!(findings.iter().any(unchecked), "{findings:?}");
}

#[test]
fn segments_removed_on_purpose_are_not_reported() {
    let (disk, _sim) = Disk::simulated(3);
    let (mut log, _) = open(&disk, tiny()).unwrap();
    log.append(&RecordBatch::single(StreamId(1), b"keep")).unwrap();
    let mut last = Lsn(1);
    while segments(&disk).len() < 6 {
        last = log.append(&RecordBatch::single(StreamId(2), &[7; 100])).unwrap();
    }
    log.trim(StreamId(2), Lsn(last.0 - 1)).unwrap();
    assert_eq!(segments(&disk).len(), 2);
    let (verified, findings) = run(&disk);
    assert_eq!(findings, []);
    assert_eq!(verified.records.keys().copied().collect::<BTreeSet<_>>(), [StreamId(1), StreamId(2)].into());
    // The control batch contains the checksum of the first segment's last batch, because the next segment was removed.
    let before = disk.read("log/00000001.seg", 1 << 20).unwrap();
    let keep = regions(&disk, "log/00000001.seg");
    let Some(Region::Batch(at)) =
        keep.iter().rev().find(|region| matches!(region, Region::Batch(_))).copied()
    else {
        panic!("the segment has a batch")
    };
    let mut bytes = before.clone();
    bytes[at as usize..].fill(0);
    disk.replace_atomically("log/00000001.seg", &bytes).unwrap();
    assert_eq!(faults(&run(&disk).1), [("log/00000001.seg", at)]);
}

#[test]
fn verify_reads_the_segments_after_a_damaged_header() {
    let (disk, sim, log, _) = written();
    log.close().unwrap();
    let files = segments(&disk);
    sim.flip_bit(&files[0], 20, 0).unwrap();
    let regions = regions(&disk, &files[1]);
    sim.flip_bit(&files[1], SEGMENT_HEADER as u64 + 10, 0).unwrap();
    let Region::Batch(at) = regions[SEGMENT_HEADER + 10] else {
        panic!("the byte belongs to the first batch")
    };
    let (verified, findings) = run(&disk);
    assert_eq!(faults(&findings), [(files[0].as_str(), 0), (files[1].as_str(), at)]);
    assert!(findings.iter().any(|finding| matches!(finding, LogFinding::Unchecked(_))));
    assert!(!verified.records.is_empty());
}
