//! Tests of a disk that is full and later has space again, and of a disk that fails.

use core_types::{ErrorKind, Lsn, StreamId};
use runtime::{Clock, Disk, DiskKeys, Entropy};

use super::{batch::RecordBatch, open, segments, tiny};
use crate::{DiskRoom, LogError, LogWriter, writer::AppendRejected};

fn ignore() -> Box<dyn crate::AppendCallback> {
    Box::new(|_: Result<Lsn, core_types::Error>| {})
}

#[test]
fn a_full_disk_rejects_appends_until_there_is_space() {
    let (disk, sim) = Disk::simulated(1);
    // Space for two segments of 1 KiB: the active one and the reserve.
    sim.set_capacity(2 << 10);
    let (log, _) = open(&disk, tiny()).unwrap();
    let (writer, mut worker) = LogWriter::manual(log);
    let mut accepted = 0;
    let append_rejected: AppendRejected = loop {
        match writer.append(StreamId(1), &[7; 100], ignore()) {
            Ok(lsn) => {
                accepted += 1;
                assert_eq!(lsn, Lsn(accepted));
                // There is space for every accepted record, so a step never fails.
                assert_eq!(worker.step(), Ok(1));
            }
            Err(rejected) => break rejected,
        }
    };
    assert_eq!(append_rejected.error.kind, ErrorKind::Busy);
    assert!(append_rejected.error.message.contains("disk is full"), "{}", append_rejected.error);
    assert!(accepted >= 4, "both segments were filled: {accepted} records");
    assert!(!writer.stats().has_reserve);

    // The log can still be opened and read, and still rejects appends.
    drop((writer, worker));
    sim.crash();
    let (log, seen) = open(&disk, tiny()).unwrap();
    assert_eq!(seen.len() as u64, accepted);
    let (writer, mut worker) = LogWriter::manual(log);
    assert_eq!(writer.append(StreamId(1), &[7; 100], ignore()).unwrap_err().error.kind, ErrorKind::Busy);

    // Space becomes available.
    sim.set_capacity(4 << 10);
    assert_eq!(worker.step(), Ok(0));
    assert_eq!(writer.append(StreamId(1), &[7; 100], ignore()).unwrap(), Lsn(accepted + 1));
    assert_eq!(worker.step(), Ok(1));
}

#[test]
fn the_room_shrinks_step_by_step_before_the_log_rejects_appends() {
    let (disk, sim) = Disk::simulated(1);
    sim.set_capacity(32 << 10);
    let (writer, mut worker) = LogWriter::manual(open(&disk, tiny()).unwrap().0);
    let mut levels = Vec::new();
    while writer.append(StreamId(1), &[7; 10], ignore()).is_ok() {
        levels.push((writer.room().get(), writer.stats().has_reserve));
        worker.step().unwrap();
    }
    levels.dedup();
    assert_eq!(
        levels,
        [
            (DiskRoom::ForRestorePoints, true),
            (DiskRoom::ForData, true),
            (DiskRoom::ForDeletions, true),
            (DiskRoom::ForDeletions, false),
            (DiskRoom::ForSmallEntries, false)
        ]
    );

    sim.set_capacity(64 << 10);
    worker.step().unwrap();
    assert_eq!(writer.room().get(), DiskRoom::ForRestorePoints);

    // An idle log measures the disk only on request, so it does not notice this file by itself.
    disk.create("foreign", 28 << 10).unwrap();
    writer.measure_room();
    worker.step().unwrap();
    assert_eq!(writer.room().get(), DiskRoom::ForDeletions);
}

#[test]
fn trimming_frees_a_full_disk() {
    let (disk, sim) = Disk::simulated(2);
    sim.set_capacity(3 << 10);
    let (log, _) = open(&disk, tiny()).unwrap();
    let (writer, mut worker) = LogWriter::manual(log);
    let mut last = Lsn(0);
    for round in 0..20 {
        while let Ok(lsn) = writer.append(StreamId(1), &[7; 100], ignore()) {
            last = lsn;
            worker.step().unwrap();
        }
        assert_eq!(segments(&disk).len(), 3, "round {round}: full");
        writer.trim(StreamId(1), last);
        worker.step().unwrap();
        assert!(writer.stats().has_reserve, "round {round}: trimming has freed space");
    }
    worker.close().unwrap();
    let (_, seen) = open(&disk, tiny()).unwrap();
    assert_eq!(seen, []);
}

#[test]
fn an_obsolete_segment_in_the_middle_is_removed() {
    let (disk, sim) = Disk::simulated(3);
    let (mut log, _) = open(&disk, tiny()).unwrap();
    // One record stays, and all others are trimmed.
    log.append(&RecordBatch::single(StreamId(1), b"keep")).unwrap();
    let mut last = Lsn(1);
    while segments(&disk).len() < 6 {
        last = log.append(&RecordBatch::single(StreamId(2), &[7; 100])).unwrap();
    }
    log.trim(StreamId(2), Lsn(last.0 - 1)).unwrap();
    assert_eq!(segments(&disk), ["log/00000001.seg", "log/00000006.seg"]);
    sim.crash();
    let (log, seen) = open(&disk, tiny()).unwrap();
    assert_eq!(seen.len(), 2);
    assert_eq!(seen[0], (Lsn(1), StreamId(1), b"keep".to_vec()));
    assert_eq!(seen[1].0, last);
    // The power cut may have restored removed files. Recovery removes these files again, and never returns their
    // records.
    assert_eq!(segments(&disk), ["log/00000001.seg", "log/00000006.seg"]);
    assert_eq!(log.next_lsn(), Lsn(last.0 + 1));
}

#[test]
fn a_missing_batch_before_a_removed_segment_is_detected() {
    let (disk, sim) = Disk::simulated(4);
    let (mut log, _) = open(&disk, tiny()).unwrap();
    log.append(&RecordBatch::single(StreamId(1), b"first")).unwrap();
    let begin = log.active.end;
    log.append(&RecordBatch::single(StreamId(1), &[1; 190])).unwrap();
    while segments(&disk).len() < 4 {
        log.append(&RecordBatch::single(StreamId(2), &[7; 190])).unwrap();
    }
    let last = Lsn(log.next_lsn().0 - 1);
    log.trim(StreamId(2), last).unwrap();
    assert_eq!(segments(&disk), ["log/00000001.seg", "log/00000004.seg"]);
    drop((log, sim));
    // The last record of segment 1 and the batch after it turn to zeros. Segment 2, which contained the checksum of the
    // missing batch, has been removed.
    let mut bytes = disk.read("log/00000001.seg", 1 << 20).unwrap();
    bytes[begin as usize..].fill(0);
    disk.replace_atomically("log/00000001.seg", &bytes).unwrap();
    match open(&disk, tiny()).map(|_| ()) {
        Err(LogError::Corrupt { file, offset, .. }) => {
            assert_eq!((&file[..], offset), ("log/00000001.seg", begin))
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_log_accepts_nothing_after_a_failed_sync() {
    let (disk, sim) = Disk::simulated(5);
    let (mut log, _) = open(&disk, tiny()).unwrap();
    log.append(&RecordBatch::single(StreamId(1), b"safe")).unwrap();
    sim.inject("fail sync".parse().unwrap());
    assert!(matches!(log.append(&RecordBatch::single(StreamId(1), b"who knows")), Err(LogError::Fatal(_))));
    // The next sync would succeed, although data was lost.
    assert!(matches!(log.append(&RecordBatch::single(StreamId(1), b"never")), Err(LogError::Fatal(_))));
    assert!(matches!(log.trim(StreamId(1), Lsn(1)), Err(LogError::Fatal(_))));
    assert!(matches!(log.close(), Err(LogError::Fatal(_))));
    sim.crash();
    let (_, seen) = open(&disk, tiny()).unwrap();
    assert_eq!(seen[0].2, b"safe");
    assert!(seen.len() <= 2);
}

#[test]
fn a_log_accepts_nothing_after_a_failed_write_and_recovers_from_the_torn_tail() {
    let (disk, sim) = Disk::simulated(6);
    let (mut log, _) = open(&disk, tiny()).unwrap();
    log.append(&RecordBatch::single(StreamId(1), b"safe")).unwrap();
    sim.inject("short write".parse().unwrap());
    assert!(matches!(log.append(&RecordBatch::single(StreamId(1), &[9; 100])), Err(LogError::Fatal(_))));
    drop(log);
    sim.kill_process();
    let (_, seen) = open(&disk, tiny()).unwrap();
    assert_eq!(seen[0].2, b"safe");
}

#[test]
fn the_thread_notices_free_space_without_new_appends() {
    let (disk, sim) = Disk::simulated(8);
    sim.set_capacity(2 << 10);
    let (log, _) = open(&disk, tiny()).unwrap();
    let writer = LogWriter::start(log, Clock::real()).unwrap();
    let append = || {
        let (sender, receiver) = std::sync::mpsc::channel();
        let done = move |outcome: Result<Lsn, core_types::Error>| sender.send(outcome).unwrap();
        let lsn = writer.append(StreamId(1), &[7; 100], Box::new(done)).map_err(|rejected| rejected.error)?;
        assert_eq!(receiver.recv().unwrap(), Ok(lsn));
        Ok(lsn)
    };
    let error: core_types::Error = loop {
        if let Err(error) = append() {
            break error;
        }
    };
    assert_eq!(error.kind, ErrorKind::Busy);
    sim.set_capacity(8 << 10);
    // Appends are retried until the log's thread has noticed the free space. Nothing else uses the log meanwhile.
    let tries = (0..100).take_while(|_| {
        std::thread::sleep(std::time::Duration::from_millis(50));
        append().is_err()
    });
    assert!(tries.count() < 100, "the log did not accept appends again");
    writer.close().unwrap();
}

#[test]
fn records_are_encrypted_with_an_old_data_key_only_while_the_disk_is_full() {
    let (below, sim) = Disk::simulated(9);
    let keys = DiskKeys::for_tests(&Entropy::seeded(9));
    let disk = below.encrypted(keys.clone());
    let (mut log, _) = open(&disk, tiny()).unwrap();
    keys.rotate().unwrap();
    sim.set_capacity(sim.used_bytes());
    log.append(&RecordBatch::single(StreamId(1), b"old data key")).unwrap();
    assert!(log.active.file.is_outdated());
    sim.set_capacity(u64::MAX);
    log.append(&RecordBatch::single(StreamId(1), b"new data key")).unwrap();
    assert!(!log.active.file.is_outdated());
    drop(log);
    assert_eq!(open(&disk, tiny()).unwrap().1.len(), 2);
}
