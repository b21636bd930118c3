//! Tests that a node loses no acknowledged data when it is killed with `kill -9` fifty times in a row. Each start uses
//! the real files that the previous kill has left.
//!
//! The node runs in a child process, which executes this test program again. After each start, the child prints which
//! data it has found. Then it sends requests to the node, and prints every acknowledgement:
//!
//! - Several threads write rows to a table. Each thread has its own numbered sequence of rows, called a *lane*. After a
//!   kill, the rows that exist in a lane must be a prefix of the lane, without gaps, and must include all acknowledged
//!   rows.
//! - Another thread proposes numbered entries to a state machine. The same rule applies to these entries.
//! - After each entry, this thread increases a counter by one with a conditional write. After a kill, the counter must
//!   be at least as high as the last acknowledged value.
//!
//! The memtables have only a few kilobytes, so the node flushes and compacts all the time. Only the last node stops
//! cleanly.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "tests may use real files")]

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Write as _},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc,
    time::{Duration, Instant},
};

use api::{
    Action, Consistency, ReadRequest, Resource, Selection, Store, WriteRequest, completion,
    conformance::{TALLY_GROUP, decode_tally},
    future_of,
};
use bytes::Bytes;
use core_types::{Cell, ColumnId, Mutation, PartitionChange, TableId};
use runtime::{Clock, Disk, Entropy, Env};

use super::{Scratch, power_cut, tally, tiny};
use crate::{AdvertisedAddresses, Node, Settings};

const KILLS: u64 = 50;
const LANES: u64 = 3;
/// Number of acknowledged rows of each lane that are checked after a start. At the end of the test, all rows are
/// checked.
const LOOK_BACK: u64 = 50;
/// Number of rows of a lane that are written at the same time.
const IN_FLIGHT: u64 = 16;

const DIRECTORY: &str = "HOLDFAST_TEST_KILLS_DIRECTORY";
const KNOWN: &str = "HOLDFAST_TEST_KILLS_KNOWN";

fn start(directory: &Path) -> Node {
    let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk: Disk::real(directory).unwrap() };
    // No write may be rejected, because a row would then be missing in the middle of a lane.
    let mut settings = Settings { log_retained_bytes: 256 << 10, ..tiny() };
    settings.tree.memtable_bytes = 2 << 10;
    settings.tree.file_bytes = 4 << 10;
    settings.tree.base_level_bytes = 16 << 10;
    settings.log.segment_bytes = 64 << 10;
    settings.log.queue_bytes = 60 << 10;
    Node::start(&env, settings, tally(), AdvertisedAddresses::new()).unwrap()
}

fn key(lane: u64, number: u64) -> Bytes {
    [lane.to_be_bytes(), number.to_be_bytes()].concat().into()
}

/// Returns the value of a row. The value repeats the row's number, so that wrong bytes are noticed.
fn value(number: u64) -> Bytes {
    let mut value = number.to_le_bytes().repeat(40);
    value.truncate(20 + (number * 37 % 280) as usize);
    value.into()
}

fn write(store: &Store, table: TableId, lane: u64, number: u64) -> api::CompletionFuture<()> {
    let cells = vec![(ColumnId(2), Cell::live(1, value(number)))];
    let changes = vec![PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() }];
    let mutation = Mutation { table, key: key(lane, number), changes };
    let permit = power_cut::permit(store, Action::Write, Resource::Table(table));
    let (done, answer) = completion();
    store.tables.write(permit, WriteRequest { mutation, consistency: Consistency::One }, done);
    answer
}

/// Returns whether the row exists. If the row exists, also checks its value.
fn row_exists(store: &Store, table: TableId, lane: u64, number: u64) -> bool {
    let page = power_cut::read(store, table, key(lane, number));
    let Some(partition) = page.partitions.first() else { return false };
    assert_eq!(
        partition.rows[0].cells[0].1.value,
        Some(value(number)),
        "the value of row {number} of lane {lane} is wrong"
    );
    true
}

/// Returns the number of rows in a lane, assuming that all rows up to `from` exist. Checks that no rows exist after a
/// gap.
fn prefix(store: &Store, table: TableId, lane: u64, from: u64) -> u64 {
    let end = (from + 1..).find(|&number| !row_exists(store, table, lane, number)).unwrap() - 1;
    for later in end + 1..end + 2 * IN_FLIGHT {
        assert!(
            !row_exists(store, table, lane, later),
            "lane {lane} ends at row {end}, but also has row {later}"
        );
    }
    end
}

fn propose(store: &Store, number: u64) -> api::CompletionFuture<Bytes> {
    let entry = Bytes::copy_from_slice(&number.to_le_bytes());
    let permit = power_cut::permit(store, Action::Write, Resource::StateMachine(TALLY_GROUP));
    future_of(|done| store.state_machines.propose(permit, TALLY_GROUP, entry.into(), done))
}

/// Returns the number of entries in the state machine. Checks that these are the first proposed entries, without gaps.
/// The call itself adds an entry with the number 0, which is not counted.
fn entries(store: &Store) -> u64 {
    let mut recorded = decode_tally(&propose(store, 0).block().unwrap()).unwrap();
    recorded.retain(|&number| number > 0);
    assert!(recorded.iter().copied().eq(1..=recorded.len() as u64), "{recorded:?}");
    recorded.len() as u64
}

fn counted(store: &Store, table: TableId) -> u64 {
    power_cut::count_of(&power_cut::read(store, table, Bytes::from_static(power_cut::COUNTER)))
}

/// State of the data, as the parent and the child exchange it: the last row of each lane, the last entry of the state
/// machine, and the value of the counter.
type Numbers = [u64; LANES as usize + 2];

/// Index of the last entry in [`Numbers`].
const MACHINE: usize = LANES as usize;
/// Index of the counter in [`Numbers`].
const COUNTER: usize = MACHINE + 1;

fn parse(words: &str) -> Numbers {
    let numbers: Vec<u64> = words.split_whitespace().map(|word| word.parse().unwrap()).collect();
    numbers.try_into().unwrap()
}

fn show(numbers: &Numbers) -> String {
    numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(" ")
}

/// Returns the last row of each lane, the last entry of the state machine, and the value of the counter. Checks only
/// the end of each lane: rows that are more than [`LOOK_BACK`] below the last row in `known` are assumed to exist.
fn find(store: &Store, table: TableId, known: &Numbers) -> Numbers {
    let mut found = Numbers::default();
    for lane in 0..LANES {
        found[lane as usize] = prefix(store, table, lane, known[lane as usize].saturating_sub(LOOK_BACK));
    }
    found[MACHINE] = entries(store);
    found[COUNTER] = counted(store, table);
    found
}

/// Reads the whole table. Checks that it contains exactly the rows of each lane up to the number in `found`.
fn check_all(store: &Store, table: TableId, found: &Numbers) {
    let mut seen: BTreeMap<Bytes, Option<Bytes>> = BTreeMap::new();
    let mut after = None;
    loop {
        let (done, answer) = completion();
        let read = ReadRequest {
            table,
            selection: Selection::Tokens { first: i64::MIN, last: i64::MAX },
            after: after.take(),
            columns: None,
            limit_rows: 1_000,
            limit_bytes: 1 << 20,
            now_seconds: power_cut::NOW_SECONDS,
            consistency: Consistency::One,
        };
        store.tables.read(power_cut::permit(store, Action::Read, Resource::Table(table)), read, done);
        let page = answer.block().unwrap();
        for partition in page.partitions {
            seen.insert(partition.key, partition.rows[0].cells[0].1.value.clone());
        }
        after = page.resume_from;
        if after.is_none() {
            break;
        }
    }
    seen.remove(power_cut::COUNTER);
    let lanes = (0..LANES).flat_map(|lane| (1..=found[lane as usize]).map(move |number| (lane, number)));
    assert!(seen.into_iter().eq(lanes.map(|(lane, number)| (key(lane, number), Some(value(number))))));
}

/// The child process: prints which data it has found, and then writes until it is killed.
#[test]
#[ignore = "not a test: runs as the child process of the other test"]
fn child() {
    let Ok(directory) = std::env::var(DIRECTORY) else { return };
    let known = parse(&std::env::var(KNOWN).unwrap());
    let node = start(Path::new(&directory));
    let store = node.store();
    let table = power_cut::table(store).unwrap_or_else(|| power_cut::define_by(store, &mut || ()));
    let found = find(store, table, &known);
    print_line(&format!("found {}", show(&found)));
    std::thread::scope(|scope| {
        for lane in 0..LANES {
            scope.spawn(move || write_lane(store, table, lane, found[lane as usize]));
        }
        let mut number = found[MACHINE];
        loop {
            number += 1;
            propose(store, number).block().unwrap();
            print_line(&format!("ack {MACHINE} {number}"));
            let answer = future_of(|done| power_cut::count(store, table, done));
            let count = power_cut::count_of(&answer.block().unwrap().page) + 1;
            print_line(&format!("ack {COUNTER} {count}"));
        }
    });
}

fn write_lane(store: &Store, table: TableId, lane: u64, mut number: u64) {
    loop {
        let numbers = number + 1..=number + IN_FLIGHT;
        let answers: Vec<_> = numbers.map(|number| write(store, table, lane, number)).collect();
        for answer in answers {
            answer.block().unwrap();
            number += 1;
            print_line(&format!("ack {lane} {number}"));
        }
    }
}

fn print_line(line: &str) {
    let mut out = std::io::stdout().lock();
    // An error means that the parent no longer reads the output.
    let _ = writeln!(out, "\n{line}").and_then(|()| out.flush());
}

/// A running child process, and the lines that it prints.
struct ChildProcess {
    child: Child,
    lines: mpsc::Receiver<String>,
}

impl ChildProcess {
    fn begin(directory: &Path, known: &Numbers) -> ChildProcess {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "tests::kills::child", "--include-ignored", "--nocapture"]);
        command.env(DIRECTORY, directory).env(KNOWN, show(known));
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::inherit()).spawn().unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            for line in out.lines().map_while(Result::ok) {
                if line.starts_with("found ") || line.starts_with("ack ") {
                    let _ = sender.send(line);
                }
            }
        });
        ChildProcess { child, lines }
    }

    /// Returns the last row of each lane, the last entry and the counter that the child has found after its start.
    fn found(&self) -> Numbers {
        let line = self.lines.recv_timeout(Duration::from_secs(60)).expect("the child starts");
        parse(line.strip_prefix("found ").unwrap())
    }

    /// Kills the child. Returns the last row of each lane, the last entry and the counter that the child has
    /// acknowledged. Where it has acknowledged nothing, returns the number in `known`.
    fn kill(mut self, known: &Numbers) -> Numbers {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
        let mut acknowledged = *known;
        // Read the lines that are left in the pipe.
        for line in self.lines.iter() {
            let mut words =
                line.strip_prefix("ack ").unwrap().split(' ').map(|word| word.parse::<u64>().unwrap());
            let (sequence, number) = (words.next().unwrap() as usize, words.next().unwrap());
            acknowledged[sequence] = acknowledged[sequence].max(number);
        }
        acknowledged
    }
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_node_killed_while_it_flushes_and_compacts_loses_nothing() {
    let random = Entropy::real();
    let scratch = Scratch::new("kills");
    let mut known = Numbers::default();
    let start_time = Instant::now();
    for kill in 0..KILLS {
        let process = ChildProcess::begin(&scratch.0, &known);
        let found = process.found();
        for (nth, (found, known)) in found.iter().zip(&known).enumerate() {
            assert!(
                found >= known,
                "kill {kill}, sequence {nth}: {known} were acknowledged, but only {found} were found"
            );
        }
        std::thread::sleep(Duration::from_millis(random.below(250)));
        known = process.kill(&found);
    }
    println!("{KILLS} kills in {:?}: {}", start_time.elapsed(), show(&known));
    let node = start(&scratch.0);
    let table = power_cut::table(node.store()).unwrap();
    let found = find(node.store(), table, &known);
    check_all(node.store(), table, &found);
    assert!(found.iter().zip(&known).all(|(found, known)| found >= known), "{found:?} {known:?}");
    node.stop().unwrap();
    // Check that there were many flushes and compactions. Files are numbered in the order in which they are created.
    let files = Disk::real(&scratch.0).unwrap().list("tree").unwrap();
    let newest = files.iter().filter_map(|name| name.strip_suffix(".tree")?.parse::<u64>().ok()).max();
    assert!(newest.unwrap_or(0) > 5 * KILLS, "{newest:?}");
    assert!(known[..MACHINE].iter().sum::<u64>() > 20 * KILLS && known[MACHINE] > KILLS / 2, "{known:?}");
}
