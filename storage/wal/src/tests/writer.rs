//! Tests of the writer: order of answers, limits of the queue, and shutdown.

use std::{
    sync::{Arc, mpsc},
    time::Duration,
};

use core_types::{Error, ErrorKind, Lsn, StreamId};
use runtime::sync::Mutex;
use runtime::{Clock, Disk, task::spawn_thread};

use super::{open, tiny};
use crate::{LogSettings, LogWriter};

type Outcome = Result<Lsn, Error>;

#[test]
fn appends_are_answered_in_the_order_of_the_calls() {
    let disk = Disk::in_memory();
    let (log, _) = open(&disk, LogSettings::default()).unwrap();
    let writer = LogWriter::start(log, Clock::real()).unwrap();
    let answers = Arc::new(Mutex::new(Vec::new()));
    let callers: Vec<_> = (0..4)
        .map(|stream| {
            let (writer, answers) = (writer.clone(), answers.clone());
            spawn_thread("caller", move || {
                for number in 0..500u32 {
                    let answers = answers.clone();
                    let payload = number.to_le_bytes();
                    let done = move |outcome: Outcome| answers.lock().push(outcome.unwrap());
                    writer.append(StreamId(stream), &payload, Box::new(done)).unwrap();
                }
            })
            .unwrap()
        })
        .collect();
    for caller in callers {
        caller.join().unwrap();
    }
    writer.close().unwrap();
    let answers = answers.lock();
    assert_eq!(*answers, (1..=2000).map(Lsn).collect::<Vec<_>>());
    let stats = writer.stats();
    assert_eq!(stats.next_lsn, Lsn(2001));
    assert!((1..=2000).contains(&stats.batches));

    let (_, seen) = open(&disk, LogSettings::default()).unwrap();
    for stream in 0..4 {
        let of_stream = seen.iter().filter(|record| record.1 == StreamId(stream));
        let numbers = of_stream.map(|record| u32::from_le_bytes(record.2[..].try_into().unwrap()));
        assert!(numbers.eq(0..500));
    }
}

#[test]
fn a_client_that_waits_for_each_answer_makes_progress() {
    let (disk, _sim) = Disk::simulated(1);
    let (log, _) = open(&disk, tiny()).unwrap();
    let writer = LogWriter::start(log, Clock::real()).unwrap();
    for number in 1..200 {
        let (sender, receiver) = mpsc::channel();
        let done = move |outcome: Outcome| sender.send(outcome).unwrap();
        let lsn = writer.append(StreamId(1), &[3; 30], Box::new(done)).unwrap();
        assert_eq!(lsn, Lsn(number));
        assert_eq!(receiver.recv().unwrap(), Ok(lsn));
        // Trimming keeps the log small. Answers do not wait for trimming.
        writer.trim(StreamId(1), lsn);
    }
    writer.close().unwrap();
    assert!(writer.stats().segments <= 2);
}

#[test]
fn a_record_that_is_not_urgent_is_written_with_the_next_one() {
    let disk = Disk::in_memory();
    let (log, _) = open(&disk, LogSettings::default()).unwrap();
    let writer = LogWriter::start(log, Clock::real()).unwrap();
    let (sender, receiver) = mpsc::channel();
    let done = || {
        let sender = sender.clone();
        Box::new(move |outcome: Outcome| sender.send(outcome).unwrap())
    };
    writer.append(StreamId(1), b"1", done()).unwrap();
    assert_eq!(receiver.recv().unwrap(), Ok(Lsn(1)));
    writer.append_with_next(StreamId(1), b"2", done()).unwrap();
    assert!(receiver.recv_timeout(Duration::from_millis(20)).is_err());
    writer.append(StreamId(1), b"3", done()).unwrap();
    assert_eq!([receiver.recv().unwrap(), receiver.recv().unwrap()], [Ok(Lsn(2)), Ok(Lsn(3))]);
    writer.append_with_next(StreamId(1), b"4", done()).unwrap();
    writer.write_now();
    assert_eq!(receiver.recv().unwrap(), Ok(Lsn(4)));
}

#[test]
fn a_paused_log_accepts_appends_and_changes_no_file() {
    let (disk, sim) = Disk::simulated(1);
    let writer = LogWriter::start(open(&disk, tiny()).unwrap().0, Clock::real()).unwrap();
    let (answers, answered) = mpsc::channel();
    let append = || {
        let answers = answers.clone();
        writer.append(StreamId(1), &[3; 30], Box::new(move |outcome: Outcome| answers.send(outcome).unwrap()))
    };
    let (pauses, paused) = mpsc::channel();
    let pause = || {
        let pauses = pauses.clone();
        writer.pause(Box::new(move |pause| pauses.send(pause).unwrap()));
    };
    for _ in 0..50 {
        assert_eq!(append().unwrap(), answered.recv().unwrap().unwrap());
    }
    pause();
    let first = paused.recv().unwrap();
    assert_eq!(first.closed_segments.len() as u64, writer.stats().segments - 1);
    let active = disk.read(&first.active_segment, 1 << 20).unwrap();
    assert!(active[first.active_bytes as usize..].iter().all(|byte| *byte == 0));

    let (changes, lsn) = (sim.change_count(), append().unwrap());
    writer.trim(StreamId(1), Lsn(50));
    pause();
    assert!(answered.recv_timeout(Duration::from_millis(20)).is_err() && paused.try_recv().is_err());
    assert_eq!(sim.change_count(), changes);
    assert!(first.end());
    // Closing the log ends a pause, and the pause says so.
    let second = paused.recv().unwrap();
    writer.close().unwrap();
    assert_eq!(answered.recv().unwrap(), Ok(lsn));
    assert!(!second.end());
}

#[test]
fn a_full_queue_rejects_appends_and_returns_the_callback() {
    let disk = Disk::in_memory();
    let (log, _) = open(&disk, tiny()).unwrap();
    let (writer, mut worker) = LogWriter::manual(log);
    let answers = Arc::new(Mutex::new(0));
    let done = || {
        let answers = answers.clone();
        Box::new(move |_: Outcome| *answers.lock() += 1)
    };
    let mut accepted = 0;
    let rejected = loop {
        match writer.append(StreamId(1), &[0; 50], done()) {
            Ok(_) => accepted += 1,
            Err(rejected) => break rejected,
        }
    };
    assert_eq!(rejected.error.kind, ErrorKind::Busy);
    assert!((2..12).contains(&accepted));
    assert_eq!(*answers.lock(), 0);
    rejected.callback.on_durable(Err(rejected.error));
    assert_eq!(*answers.lock(), 1);
    assert_eq!(worker.step(), Ok(accepted));
    assert_eq!(*answers.lock(), 1 + accepted);
    writer.append(StreamId(1), &[0; 50], done()).unwrap();
}

#[test]
fn appends_that_can_never_be_accepted_are_invalid() {
    let disk = Disk::in_memory();
    let (log, _) = open(&disk, tiny()).unwrap();
    let (writer, _worker) = LogWriter::manual(log);
    let append = |records: &[(StreamId, &[u8])]| {
        writer.append_many(records, Box::new(|_: Outcome| {})).map_err(|rejected| rejected.error.kind)
    };
    assert_eq!(append(&[]), Err(ErrorKind::Invalid));
    assert_eq!(append(&[(StreamId(1), &[0; 201])]), Err(ErrorKind::Invalid));
    assert_eq!(append(&[(StreamId(1), &[0; 200]), (StreamId(1), &[0; 200])]), Err(ErrorKind::Invalid));
    assert_eq!(append(&[(StreamId(1), &[0; 200])]), Ok(Lsn(1)));
}

#[test]
fn a_failed_sync_is_reported_and_later_appends_are_rejected() {
    let (disk, sim) = Disk::simulated(1);
    let (log, _) = open(&disk, tiny()).unwrap();
    let writer = LogWriter::start(log, Clock::real()).unwrap();
    sim.inject("fail sync".parse().unwrap());
    let (sender, receiver) = mpsc::channel();
    let done = move |outcome: Outcome| sender.send(outcome).unwrap();
    writer.append(StreamId(1), b"who knows", Box::new(done)).unwrap();
    let outcome = receiver.recv().unwrap();
    assert!(matches!(outcome, Err(Error { kind: ErrorKind::Uncertain { .. }, .. })), "{outcome:?}");
    let rejected = writer.append(StreamId(1), b"never", Box::new(|_: Outcome| {})).unwrap_err();
    assert!(matches!(rejected.error.kind, ErrorKind::Uncertain { .. }));
    assert!(writer.close().is_err());
}

#[test]
fn dropping_the_last_writer_completes_its_appends() {
    let disk = Disk::in_memory();
    let (log, _) = open(&disk, tiny()).unwrap();
    let writer = LogWriter::start(log, Clock::real()).unwrap();
    let (sender, receiver) = mpsc::channel();
    let done = move |outcome: Outcome| sender.send(outcome).unwrap();
    writer.append(StreamId(1), b"last words", Box::new(done)).unwrap();
    drop(writer);
    assert_eq!(receiver.recv().unwrap(), Ok(Lsn(1)));
}

#[test]
fn appends_after_close_are_rejected() {
    let disk = Disk::in_memory();
    let (log, _) = open(&disk, tiny()).unwrap();
    let writer = LogWriter::start(log, Clock::real()).unwrap();
    writer.close().unwrap();
    writer.close().unwrap();
    let rejected = writer.append(StreamId(1), b"late", Box::new(|_: Outcome| {})).unwrap_err();
    assert_eq!(rejected.error.kind, ErrorKind::Busy);
}
