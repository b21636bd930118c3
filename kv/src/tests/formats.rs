//! Fixes the formats of entries and records, and feeds the state machine with damaged input.

use bytes::Bytes;
use runtime::Entropy;

use super::cluster::TestCluster;
use crate::{
    LockMode,
    entry::{Collect, Commit, Entry, Load, Span, Verdict},
    lock_notes::{LockNote, LockRequest},
    records::{AttemptId, QueuePosition},
};

const ID: &str = "07000000000000000000000000000000";

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>().replace(ID, "ID")
}

fn entries() -> Vec<Entry<'static>> {
    let attempt = |number| AttemptId { transaction: 7, number };
    let load = |prefix, new_keys| Load {
        transaction: 7,
        time_us: 0x30,
        checked_at: 0x10,
        prefix,
        part: 0,
        new_keys,
    };
    vec![
        Entry::Commit(Commit {
            attempt: attempt(1),
            time_us: 0x10,
            writes: vec![(b"a\0", Some(b"1")), (b"b", Some(b""))],
            created: vec![(b"n", 0)],
            new_keys: vec![(b"n1", b"2")],
            ..Commit::default()
        }),
        Entry::Commit(Commit {
            attempt: attempt(2),
            checked_at: 0x10,
            unchanged: vec![Span { from: b"c", to: b"d" }],
            not_deleted: vec![Span { from: b"e", to: b"" }],
            writes: vec![(b"a\0", None)],
            dropped: vec![b"n"],
            enqueued: vec![(b"q", b"5"), (b"q", b"6")],
            ..Commit::default()
        }),
        Entry::Outcome { attempt: attempt(3), time_us: 0x20, checked_at: 0x11 },
        Entry::Load(load(b"l", vec![(b"l1", b"3"), (b"l2", b"4")])),
        Entry::Collect(Collect { history_until: 0x10, loads_until_us: 0x30, keys: 1 }),
        Entry::Load(load(b"m", Vec::new())),
        Entry::Dequeue(vec![(b"q", QueuePosition::new(0x11, 0))]),
    ]
}

#[test]
fn entries_and_records_keep_their_formats() {
    let cluster = TestCluster::new();
    let mut group = cluster.group();
    let expected = [
        "01 ID 01 1000000000000000 0000000000000000 00 00 02 026100010131 01620100 01016e00 01026e310132 00 00",
        "01 ID 02 0000000000000000 1000000000000000 01 0163 0164 01 0165 00 01 026100 00 00 00 01 016e 02 0171 0135 0171 0136",
        "02 ID 03 2000000000000000 1100000000000000",
        "03 ID 3000000000000000 1000000000000000 016c 00 02 026c31 0133 026c32 0134",
        "04 1000000000000000 3000000000000000 01000000",
        "03 ID 3000000000000000 1000000000000000 016d 00 00",
        "05 01 0171 0000000000000000 1100000000000000",
    ];
    for (entry, expected) in entries().into_iter().zip(expected) {
        let encoded = entry.encode();
        assert_eq!(hex(&encoded), expected.replace(' ', ""));
        assert_eq!(Entry::decode(&encoded), Ok(entry));
        group.append(encoded.into());
    }
    group.settle();
    let records = group.nodes[0].disk.records();
    let records: Vec<_> = records.iter().map(|(key, value)| format!("{}={}", hex(key), hex(value))).collect();
    let expected = [
        "00 = 2000000000000000 1000000000000000 1000000000000000",
        "01 6100 = 1100000000000000 00",
        "01 62 = 1000000000000000 01",
        "01 6c32 = 2100000000000000 01 34",
        "01 6e31 = 1000000000000000 01 32",
        "02 6100ff0001 0000000000000011 = 1000000000000000 01 31",
        "03 0000000000000011 00000000 = ID 02 01 03 026100",
        "03 0000000000000020 00000000 = ID 03 00",
        "04 6c = 02 026c32",
        "04 6d = 00 ID 01 3000000000000000",
        "04 6e = 01 1100000000000000",
        "05 71 = 0100000000000000 1100000000000000 0100000000000000 1100000000000000 4100000000000000",
        "06 710001 0000000000000011 0000000000000001 = 36",
    ];
    assert_eq!(records, expected.map(|record| record.replace(' ', "")));
}

#[test]
fn damaged_entries_and_notifications_do_no_harm() {
    let locks = vec![(&b"a"[..], LockMode::Share), (b"b", LockMode::Update), (b"a", LockMode::Update)];
    let notes = [
        LockNote::Acquire(LockRequest { transaction: 7, number: 1, waits: true, locks }),
        LockNote::Release { transaction: 7, first: 0 },
        LockNote::Renew { running: vec![7], ended: vec![8] },
        LockNote::Pin { timestamp: 9 },
    ];
    let (entries, notes) =
        (Vec::from_iter(entries().iter().map(Entry::encode)), notes.map(|note| note.encode()));
    let entropy = Entropy::seeded(5);
    let damaged = |inputs: &[Bytes]| {
        let mut input = inputs[entropy.below(inputs.len() as u64) as usize].to_vec();
        for _ in 0..entropy.below(3) {
            let position = entropy.below(input.len() as u64) as usize;
            input[position] = [0, 1, 2, 0xff, entropy.u64() as u8][entropy.below(5) as usize];
        }
        input.truncate(entropy.below(8 * input.len() as u64) as usize);
        Bytes::from(input)
    };
    for _ in 0..50 {
        let cluster = TestCluster::new();
        let mut group = cluster.group();
        assert_eq!(Verdict::decode(&group.append(Bytes::new().into())), Verdict::Malformed);
        for _ in 0..100 {
            group.append(damaged(&entries).into());
            group.notify(&damaged(&notes));
        }
        group.restart(0);
        group.settle();
    }
}
