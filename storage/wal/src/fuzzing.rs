//! Decoders of the log, as targets for tests and fuzzers.

use core_types::{Decoder, Lsn, StreamId};
use runtime::{Disk, Entropy, fuzz_inputs::FuzzTarget};

use crate::{
    Log, LogError, LogSettings,
    control::ControlState,
    format::{self, BATCH_HEADER, BatchHeader, BatchKind, SEGMENT_HEADER, SegmentHeader},
    log::{FOLDER, segment_name},
    verify,
};

/// All decoders of the log.
pub const TARGETS: [FuzzTarget; 3] = [
    FuzzTarget { name: "wal_segment", samples: segments, read: segment },
    FuzzTarget { name: "wal_recovery", samples: batches, read: recovery },
    FuzzTarget { name: "wal_parts", samples: parts, read: part },
];

const SEGMENT_BYTES: u64 = 64 << 10;
const LOG_ID: u64 = 7;

fn settings() -> LogSettings {
    LogSettings {
        segment_bytes: SEGMENT_BYTES,
        max_record_bytes: 1 << 10,
        queue_bytes: 16 << 10,
        prewrite_bytes: 0,
        ..LogSettings::default()
    }
}

/// Returns one sample: a control batch, two data batches and a clean-shutdown batch. Each batch is encoded as its kind,
/// the number of records, the length of the body in two bytes, and the body.
fn batches() -> Vec<Vec<u8>> {
    let mut control = ControlState::default();
    control.drop_segment(9, 4);
    control.trims.insert(StreamId(5), Lsn(1));
    let records = |payloads: &[&[u8]]| {
        let mut body = Vec::new();
        for payload in payloads {
            format::put_record(&mut body, StreamId(5), &[payload]);
        }
        body
    };
    let written = [
        (BatchKind::Control, 0, control.encode()),
        (BatchKind::Data, 2, records(&[b"never forget", b""])),
        (BatchKind::Data, 1, records(&[&[0xc1; 300]])),
        (BatchKind::CleanShutdown, 0, Vec::new()),
    ];
    let mut out = Vec::new();
    for (kind, count, body) in written {
        out.extend_from_slice(&[kind as u8, count]);
        out.extend_from_slice(&(body.len() as u16).to_be_bytes());
        out.extend_from_slice(&body);
    }
    vec![out]
}

/// Builds a segment from batches in the encoding of [`batches`]. Whatever its content, each batch gets a valid checksum
/// and the checksum of the previous batch.
fn build_segment(bytes: &[u8]) -> Vec<u8> {
    let header = SegmentHeader {
        log_id: LOG_ID,
        segment: 1,
        first: Lsn(1),
        previous: 0,
        segment_bytes: SEGMENT_BYTES,
    };
    let mut out = header.encode().to_vec();
    let (mut rest, mut first, mut previous) = (bytes, 1_u64, 0);
    while let Some((&[kind, records, high, low], after)) = rest.split_first_chunk::<4>() {
        let len = usize::from(u16::from_be_bytes([high, low])).min(after.len());
        let (body, after) = after.split_at(len);
        rest = after;
        if out.len() + BATCH_HEADER + body.len() > SEGMENT_BYTES as usize {
            break;
        }
        let kind = [BatchKind::Data, BatchKind::Control, BatchKind::CleanShutdown, BatchKind::NextSegment]
            [usize::from(kind.wrapping_sub(1) % 4)];
        let (segment, offset) = (1, out.len() as u64);
        let records = u32::from(records);
        let batch =
            BatchHeader { kind, log_id: LOG_ID, segment, offset, first: Lsn(first), records, previous };
        let check = batch.encode(body, &mut out);
        first += u64::from(records);
        if kind != BatchKind::NextSegment {
            previous = check;
        }
    }
    out
}

fn disk_with(segment: &[u8]) -> Disk {
    let disk = Disk::in_memory();
    let len = segment.len().min(SEGMENT_BYTES as usize);
    let created = disk
        .make_folder(FOLDER)
        .and_then(|()| disk.create(&segment_name(1), SEGMENT_BYTES))
        .and_then(|file| file.write_at(&segment[..len], 0));
    created.expect("a disk in memory has space for a segment");
    disk
}

/// Opens a log that consists of this segment, and returns whether that succeeded. Checks that the log opens if `verify`
/// finds no fault, and that a second opening gives the same records.
fn opens(segment: &[u8]) -> bool {
    let disk = disk_with(segment);
    let (mut faults, mut found) = (0, Vec::new());
    verify(&disk, &mut |_, _| {}, &mut |_| faults += 1).expect("the folder exists");
    let mut open = |disk: &Disk| {
        found.clear();
        let opened = Log::open(disk.clone(), settings(), &Entropy::seeded(1), &mut |lsn, stream, bytes| {
            found.push((lsn, stream, bytes.to_vec()));
            Ok(())
        });
        (opened.map(drop), found.clone())
    };
    let (opened, first) = open(&disk);
    match opened {
        Ok(()) => {
            let (opened, second) = open(&disk);
            assert!(opened.is_ok(), "the log cannot be opened again: {opened:?}");
            assert_eq!(first, second);
            true
        }
        // The control batch may be too large for the settings.
        Err(LogError::InvalidSettings(_)) => false,
        Err(error) => {
            assert!(faults > 0, "the log does not open, but `verify` found no fault: {error}");
            false
        }
    }
}

/// Opens a log with one segment that has arbitrary content and valid checksums.
fn recovery(bytes: &[u8]) -> bool {
    opens(&build_segment(bytes))
}

fn segments() -> Vec<Vec<u8>> {
    batches().iter().map(|batches| build_segment(batches)).collect()
}

/// Opens a log that has these bytes as its only segment.
fn segment(bytes: &[u8]) -> bool {
    let _ = format::claimed_streams(bytes.get(SEGMENT_HEADER..).unwrap_or_default());
    opens(bytes)
}

fn parts() -> Vec<Vec<u8>> {
    let mut control = ControlState::default();
    control.drop_segment(200, 9);
    control.trims.insert(StreamId(5), Lsn(300));
    let mut record = Vec::new();
    format::put_record(&mut record, StreamId(1 << 40), &[b"payload"]);
    vec![control.encode(), record]
}

/// Decodes the content of batches: a control batch must round-trip, and records must not be longer than the input.
fn part(bytes: &[u8]) -> bool {
    let control = ControlState::decode(bytes);
    if let Ok(control) = &control {
        assert_eq!(ControlState::decode(&control.encode()).as_ref(), Ok(control));
    }
    let mut reader = Decoder::new(bytes);
    let mut taken = 0;
    while let Ok((stream, payload)) = format::take_record(&mut reader) {
        assert!(format::record_len(stream, payload.len()) <= bytes.len());
        taken += 1;
        if reader.is_empty() {
            break;
        }
    }
    control.is_ok() || taken > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn no_input_makes_a_decoder_of_the_log_panic() {
        for target in TARGETS {
            target.run(5, 3000);
        }
    }

    #[test]
    fn a_segment_that_lists_itself_as_removed_is_a_fault() {
        let mut control = ControlState::default();
        control.drop_segment(1, 0);
        let body = control.encode();
        assert!(!recovery(&[&[BatchKind::Control as u8, 0, 0, body.len() as u8], &body[..]].concat()));
    }

    /// A fuzzer found this input: [`verify`] reported no fault, but the log did not open.
    #[test]
    fn a_batch_with_fewer_records_than_its_header_says_is_a_fault() {
        assert!(!recovery(&[2, 0, 0, 2, 0, 0, 1, 2, 0, 0]));
    }
}
