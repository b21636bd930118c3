//! Fixes the formats of entries and records, and feeds the state machine with damaged input.

use api::CallerTerm;
use bytes::Bytes;
use core_types::NodeId;
use runtime::Entropy;

use super::cluster::{Group, TestCluster};
use crate::{
    LockMode,
    formats::{
        calls::Call,
        entry::{Collect, Commit, Entry, Load, Span, Stamp, Verdict},
        range_slots::RangeSlots,
        records::{AttemptId, Authority, QueuePosition, RangeId},
    },
    locks::notes::{LockNote, LockRequest},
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

/// Returns entries of two-phase commit, all for one range. Each has its verdict.
fn two_phase_entries() -> Vec<(Bytes, Verdict)> {
    let attempt = |number| AttemptId { transaction: 7, number };
    let part = |number, key: &'static [u8]| Commit {
        attempt: attempt(number),
        writes: vec![(key, Some(b"1"))],
        ..Commit::default()
    };
    let prepare = |number, key| Entry::Prepare { decider: RangeId(1), part: part(number, key) }.encode();
    let decide = |number, key| {
        Entry::Commit(Commit { participants: vec![RangeId::FIRST], ..part(number, key) }).encode()
    };
    let stamped = |epoch, timestamp, entry: Bytes| Stamp { epoch, timestamp }.before(&entry);
    vec![
        (Entry::TakeOver(1).encode(), Verdict::Done),
        (Entry::TakeOver(1).encode(), Verdict::Fenced),
        (Entry::RaiseBound(Authority { epoch: 1, bound: 0x40 }).encode(), Verdict::Done),
        (prepare(1, b"a"), Verdict::Done),
        (prepare(2, b"a"), Verdict::Aborted),
        (Entry::Finish { attempt: attempt(1), timestamp: 0x10 }.encode(), Verdict::Done),
        (prepare(3, b"b"), Verdict::Done),
        (Entry::Withdraw(attempt(3)).encode(), Verdict::Done),
        (prepare(4, b"b"), Verdict::Done),
        (decide(5, b"c"), Verdict::Late),
        (stamped(2, 0x20, decide(5, b"c")), Verdict::Fenced),
        (stamped(1, 0x10, decide(5, b"c")), Verdict::Late),
        (stamped(1, 0x20, decide(5, b"c")), Verdict::Done),
        (stamped(1, 0x21, decide(6, b"d")), Verdict::Done),
        (stamped(1, 0x30, Entry::Release(vec![attempt(5)]).encode()), Verdict::Done),
    ]
}

/// Returns the entries of a large transaction that a deciding group decides, up to the first step of its finish.
fn large_entries() -> Vec<(Bytes, Verdict)> {
    let attempt = AttemptId { transaction: 7, number: 8 };
    let part = |writes| Commit { attempt, writes, ..Commit::default() };
    let extend =
        |number, key: &'static [u8]| Entry::Extend { number, part: part(vec![(key, Some(b"1"))]) }.encode();
    let first =
        Commit { is_large: true, request: Some(b"r"), enqueued: vec![(b"q", b"5")], ..part(Vec::new()) };
    let decide =
        Entry::Commit(Commit { time_us: 0x50, participants: vec![RangeId::FIRST], ..part(Vec::new()) });
    let finish = Entry::Finish { attempt, timestamp: 0x50 };
    vec![
        (extend(0, b"x"), Verdict::Aborted),
        (Entry::Prepare { decider: RangeId::FIRST, part: first }.encode(), Verdict::Done),
        (extend(0, b"x"), Verdict::Done),
        (extend(0, b"x"), Verdict::Done),
        (extend(1, b"w"), Verdict::Malformed),
        (extend(2, b"y"), Verdict::Aborted),
        (extend(1, b"y"), Verdict::Done),
        (Entry::Renew(attempt).encode(), Verdict::Done),
        (decide.encode(), Verdict::Pending),
        (Entry::Outcome { attempt, time_us: 0x51, checked_at: 0 }.encode(), Verdict::Pending),
        (finish.encode(), Verdict::Malformed),
        (Entry::Resolve { attempt, time_us: 0x60, has_committed: true }.encode(), Verdict::Done),
        (Entry::Resolve { attempt, time_us: 0x61, has_committed: false }.encode(), Verdict::Done),
        (finish.encode(), Verdict::Late),
    ]
}

#[test]
fn large_and_pending_transactions_keep_their_formats() {
    let cluster = TestCluster::new();
    let mut group = cluster.group();
    let mut entries = Vec::new();
    for (entry, verdict) in large_entries() {
        entries.push(hex(&entry));
        assert_eq!(Verdict::decode(&group.append(entry.into())), verdict, "{entries:?}");
    }
    let prepare = "06 00000000 ID 08 0000000000000000 0000000000000000 00 00 00 00 00 00 01 0171 0135 00 00 01 01 0172 00";
    let expected = [
        prepare,
        "0e 01 ID 08 0000000000000000 0000000000000000 00 00 01 0179 01 0131 00 00 00 00 00 00 00 00 00",
        "0f ID 08",
        "10 ID 08 6000000000000000 01",
    ];
    assert_eq!(
        [1, 6, 7, 11].map(|number| entries[number].clone()),
        expected.map(|entry| entry.replace(' ', ""))
    );
    let expected = [
        "01 78 = 5000000000000000 01 31",
        "03 0000000000000050 00000000 = ID 08 03",
        "03 0000000000000050 00000001 = ID 08 01 00 0178",
        "03 0000000000000060 00000000 = ID 08 01",
        "05 71 = 0000000000000000 5000000000000000 0000000000000000 5000000000000000 4100000000000000",
        "06 710001 0000000000000050 0000000000000000 = 35",
        &format!("07 ID 08 00 = 0000000000000000 {prepare}"),
        "08 ID 08 = 5000000000000000 01 00000000 00",
        "0e ID 08 79 = 0000000000000000 01 31",
        "0f ID 08 = 0179 027900 01 02 03 01000000 00",
    ];
    assert_eq!(stored_records(&mut group)[1..], expected.map(|record| record.replace(' ', "")));

    let intents = |group: &Group| group.nodes[0].kv.node.replica.prepared()[0].intents.clone();
    let before = intents(&group);
    group.restart(0);
    assert_eq!(intents(&group), before);
}

fn stored_records(group: &mut Group) -> Vec<String> {
    group.settle();
    group.nodes[0].disk.records().iter().map(|(key, value)| format!("{}={}", hex(key), hex(value))).collect()
}

#[test]
fn two_phase_commit_keeps_its_formats() {
    let cluster = TestCluster::new();
    let mut group = cluster.group();
    let mut entries = Vec::new();
    for (entry, verdict) in two_phase_entries() {
        entries.push(hex(&entry));
        assert_eq!(Verdict::decode(&group.append(entry.into())), verdict, "{entries:?}");
    }
    let expected = [
        "0a 0100000000000000",
        "0b 0100000000000000 4000000000000000",
        "06 01000000 ID 01 0000000000000000 0000000000000000 00 00 01 0161 01 0131 00 00 00 00 00 00 00 00 00",
        "07 ID 01 1000000000000000",
        "08 ID 03",
        "00 0100000000000000 2000000000000000 01 ID 05 0000000000000000 0000000000000000 00 00 01 0163 01 0131 00 00 00 00 01 00000000 00 00 00 00",
        "00 0100000000000000 3000000000000000 09 01 ID 05",
    ];
    assert_eq!(
        [0, 2, 3, 5, 7, 12, 14].map(|number| entries[number].clone()),
        expected.map(|entry| entry.replace(' ', ""))
    );
    let expected = [
        "00 = 3000000000000000 0000000000000000 0000000000000000 0a00000000000000 0100000000000000 4000000000000000 0600000000000000",
        "01 61 = 1000000000000000 01 31",
        "01 63 = 2000000000000000 01 31",
        "01 64 = 2100000000000000 01 31",
        "03 0000000000000010 00000000 = ID 01 01 00 0161",
        "03 0000000000000020 00000000 = ID 05 01 00 0163",
        "03 0000000000000021 00000000 = ID 06 01 00 0164",
        "03 0000000000000030 00000000 = ID 05 02",
        "07 ID 04 00 = 1000000000000000 06 01000000 ID 04 0000000000000000 0000000000000000 00 00 01 0162 01 0131 00 00 00 00 00 00 00 00 00",
        "08 ID 06 = 2100000000000000 01 00000000 00",
        "09 ID 05 = 2000000000000000",
    ];
    assert_eq!(stored_records(&mut group), expected.map(|record| record.replace(' ', "")));

    group.restart(0);
    let replica = &group.nodes[0].kv.node.replica;
    assert_eq!((replica.prepared().len(), replica.decisions(|_, _| true).len()), (1, 1));
}

#[test]
fn entries_and_records_keep_their_formats() {
    let cluster = TestCluster::new();
    let mut group = cluster.group();
    let expected = [
        "01 ID 01 1000000000000000 0000000000000000 00 00 02 026100010131 01620100 01016e00 01026e310132 00 00 00 00 00 00 00",
        "01 ID 02 0000000000000000 1000000000000000 01 0163 0164 01 0165 00 01 026100 00 00 00 01 016e 02 0171 0135 0171 0136 00 00 00 00 00",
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
    // In the progress, the index 7 and the epoch 0 have the same bytes as the id.
    let expected = [
        "00 = 2000000000000000 1000000000000000 1000000000000000 ID 0000000000000000 0700000000000000",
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
    assert_eq!(stored_records(&mut group), expected.map(|record| record.replace(' ', "")));
}

#[test]
fn damaged_entries_and_notifications_do_no_harm() {
    let locks = vec![(&b"a"[..], LockMode::Share), (b"b", LockMode::Update), (b"a", LockMode::Update)];
    let notes = [
        LockNote::Acquire(LockRequest { transaction: 7, number: 1, waits: true, locks }),
        LockNote::Release { transaction: 7, first: 0, next: None },
        LockNote::Renew { running: vec![7], ended: vec![8] },
        LockNote::Pin { timestamp: 9 },
    ];
    let two_phase = two_phase_entries().into_iter().chain(large_entries()).map(|(entry, _)| entry);
    let (entries, notes) = (
        Vec::from_iter(
            entries()
                .iter()
                .map(Entry::encode)
                .chain(two_phase)
                .chain(super::ranges::split_entries().map(|(_, entry)| entry)),
        ),
        notes.map(|note| note.encode()),
    );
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
            group.notify(1, &damaged(&notes));
        }
        group.restart(0);
        group.settle();
    }
}

#[test]
fn calls_without_a_term_have_the_format_of_version_4() {
    let caller = Some(CallerTerm { node: NodeId(2), term: 3 });
    for (call, expected) in [
        (Call::Snapshot(None), "01"),
        (Call::Timestamps { count: 5, ranges: RangeSlots::ALL, caller: None }, "0205000000"),
        (Call::ReadIndex(None), "03"),
        (Call::Snapshot(caller), "0102000000000000000300000000000000"),
        (
            Call::Timestamps { count: 5, ranges: RangeSlots::of(&[RangeId(1), RangeId(66)]), caller },
            "0205000000020000000000000003000000000000000600000000000000",
        ),
        (Call::ReadIndex(caller), "0302000000000000000300000000000000"),
    ] {
        assert_eq!(hex(&call.encode()), expected);
        assert_eq!(Call::decode(&call.encode()), Ok(call));
    }
}
