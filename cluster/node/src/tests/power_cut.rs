//! Cuts the power at each write and sync of random programs. The programs write rows, increase a counter with
//! conditional writes, and propose entries to a state machine, all at the same time. Meanwhile, memtables of a few
//! hundred bytes are flushed and compacted, and the log is truncated. After each power cut, the node starts again with
//! data that a real disk might have kept. These rules must hold:
//!
//! - The rows that exist are a prefix of the written rows, and include every acknowledged row.
//! - The entries in the state machine are a prefix of the proposed entries, and include every acknowledged entry. Each
//!   entry was applied once, so the state always matches its applied index.
//! - The counter is at least as high as the last acknowledged value, and at most as high as the number of conditional
//!   writes. If the power cut has interrupted a Paxos round after its acceptance, the next conditional write first
//!   finishes this round.

use std::{collections::BTreeMap, sync::Arc};

use api::{
    Action, BatchRequest, CasOutcome, CasRequest, Column, ColumnKind, Completion, CompletionQueue,
    Consistency, NewTable, Page, Permit, Principal, ReadRequest, Resource, SchemaChange, Selection, Slice,
    Store, WriteRequest, completion,
    conformance::{SeededRng, TALLY_GROUP, decode_tally},
    future_of,
};
use bytes::Bytes;
use core_types::{Cell, ColumnId, Error, ErrorKind, Mutation, PartitionChange, TableId};
use runtime::sync::Mutex;
use runtime::{
    CrashPoint, Disk, DiskKeys, DiskOperation, Entropy, SimDisk,
    task::{cores, spawn_thread},
};

use super::{simulated_env, tally, tiny};
use crate::{AdvertisedAddresses, ManualNode, Settings, verify};
use multi_raft::settings::InjectedBug;

pub(super) const COUNTER: &[u8] = b"counter";
pub(super) const NOW_SECONDS: u32 = 1_000;

/// Acknowledged rows, entries and values of the counter. Each comes after the number of disk operations that were
/// complete when it was acknowledged.
#[derive(Default)]
pub(super) struct Acknowledged {
    pub(super) writes: Vec<(u64, u64)>,
    pub(super) entries: Vec<(u64, u64)>,
    pub(super) counts: Vec<(u64, u64)>,
    /// Rows and entries that were rejected for lack of space. The rejected operations must have no effect.
    rejected: Vec<u64>,
}

/// Operations of a program.
#[derive(Default)]
pub(super) struct History {
    pub(super) acknowledged: Acknowledged,
    /// Rows, in the order in which they were appended to the log.
    pub(super) written: Vec<u64>,
    /// Entries, in the order in which they were appended to the log.
    pub(super) proposed: Vec<u64>,
    /// Number of conditional writes that increase the counter.
    pub(super) counts: u64,
}

impl History {
    /// Returns the number of rows and entries that were rejected for lack of space.
    pub(super) fn rejected(&self) -> usize {
        self.acknowledged.rejected.len()
    }

    /// Returns the last acknowledged value of the counter.
    pub(super) fn counted(&self) -> u64 {
        self.acknowledged.counts.iter().map(|(_, count)| *count).max().unwrap_or(0)
    }

    /// Adds the operations of a later program.
    pub(super) fn add(&mut self, later: History) {
        self.acknowledged.writes.extend(later.acknowledged.writes);
        self.acknowledged.entries.extend(later.acknowledged.entries);
        self.acknowledged.counts.extend(later.acknowledged.counts);
        self.written.extend(later.written);
        self.proposed.extend(later.proposed);
        self.counts += later.counts;
    }
}

/// Records answers as they arrive.
struct AnswerLog {
    sim: SimDisk,
    /// `true` if the disk may fail. The outcome of an operation may then be uncertain.
    fails: bool,
    acknowledged: Mutex<Acknowledged>,
}

impl AnswerLog {
    fn record(&self, to: fn(&mut Acknowledged) -> &mut Vec<(u64, u64)>, what: u64) {
        to(&mut self.acknowledged.lock()).push((self.sim.change_count(), what));
    }
}

impl AnswerLog {
    /// Returns the result of a successful operation. Returns `None` if the operation was rejected, or if its outcome is
    /// uncertain or a replica unavailable, and the disk may fail. Any other error fails the test.
    fn answered<T>(&self, answer: Result<T, Error>) -> Option<T> {
        answer
            .inspect_err(|error| {
                let uncertain =
                    matches!(error.kind, ErrorKind::Uncertain { .. } | ErrorKind::Unavailable { .. });
                // If a test fails, the node is dropped, and its open requests get an uncertain outcome.
                let expected = self.fails && uncertain || std::thread::panicking();
                assert!(expected || error.kind == ErrorKind::Busy, "{error}");
            })
            .ok()
    }
}

impl CompletionQueue<()> for AnswerLog {
    fn complete(&self, tag: u64, answer: Result<(), Error>) {
        let rejected = answer.as_ref().is_err_and(|error| error.kind == ErrorKind::Busy);
        if self.answered(answer).is_some() {
            self.record(|acknowledged| &mut acknowledged.writes, tag);
        } else if rejected {
            self.acknowledged.lock().rejected.push(tag);
        }
    }
}

impl CompletionQueue<Bytes> for AnswerLog {
    fn complete(&self, tag: u64, answer: Result<Bytes, Error>) {
        let rejected = answer.as_ref().is_err_and(|error| error.kind == ErrorKind::Busy);
        if let Some(recorded) = self.answered(answer) {
            assert!(decode_tally(&recorded).unwrap().contains(&tag));
            self.record(|acknowledged| &mut acknowledged.entries, tag);
        } else if rejected {
            self.acknowledged.lock().rejected.push(tag);
        }
    }
}

impl CompletionQueue<CasOutcome> for AnswerLog {
    fn complete(&self, _tag: u64, answer: Result<CasOutcome, Error>) {
        // If the log has rejected the commit, the outcome is uncertain, and the next round finishes the decree.
        let answer = answer.map_err(|error| match error.kind {
            ErrorKind::Uncertain { .. } => Error::busy(error.message),
            _ => error,
        });
        if let Some(outcome) = self.answered(answer) {
            assert!(outcome.applied);
            self.record(|acknowledged| &mut acknowledged.counts, count_of(&outcome.page) + 1);
        }
    }
}

pub(super) fn define(node: &mut ManualNode) -> TableId {
    let store = node.store().clone();
    define_by(&store, &mut || node.run_until_idle().unwrap())
}

/// Creates the table. `settle` must run the node until it has answered the request.
pub(super) fn define_by(store: &Store, settle: &mut dyn FnMut()) -> TableId {
    let replication = BTreeMap::from([("replication_factor".to_owned(), "1".to_owned())]);
    let keyspace = SchemaChange::CreateKeyspace { name: "s".into(), replication, durable_writes: true };
    let column =
        |name: &str, kind| Column { id: ColumnId(0), name: name.into(), kind, type_name: "blob".into() };
    let new_table = NewTable {
        keyspace: "s".into(),
        name: "t".into(),
        columns: vec![column("k", ColumnKind::PartitionKey), column("a", ColumnKind::Regular)],
        options: BTreeMap::new(),
        uuid: 1,
    };
    for change in [keyspace, SchemaChange::CreateTable(new_table)] {
        let (done, answer) = completion();
        let permit = permit(store, Action::Alter, Resource::Cluster);
        store.catalog.change_schema(permit, change, &store.catalog.schema(), done);
        settle();
        answer.block().unwrap();
    }
    table(store).unwrap()
}

pub(super) fn table(store: &Store) -> Option<TableId> {
    store.catalog.schema().table("s", "t").map(|table| table.id)
}

pub(super) fn permit(store: &Store, action: Action, resource: Resource) -> Permit {
    store.authorizer.authorize(&Principal::Node, action, resource).unwrap()
}

pub(super) fn write(store: &Store, table: TableId, number: u64, completion: Completion<()>) {
    write_with(store, table, number, 8, completion);
}

/// Writes a row with two cells, so that tests can notice an incomplete write. The second cell has `bytes` bytes. Rows
/// with odd numbers are written by a batch, which has one mutation for each cell.
fn write_with(store: &Store, table: TableId, number: u64, bytes: usize, completion: Completion<()>) {
    let value = Bytes::copy_from_slice(&number.to_le_bytes());
    let second = Bytes::from(vec![number as u8; bytes]);
    let cells = vec![(ColumnId(2), Cell::live(1, value.clone())), (ColumnId(3), Cell::live(1, second))];
    let mutation = |cells| {
        let changes = vec![PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() }];
        Mutation { table, key: value.clone(), changes }
    };
    let permit = permit(store, Action::Write, Resource::Table(table));
    let consistency = Consistency::One;
    if number.is_multiple_of(2) {
        let write = WriteRequest { mutation: mutation(cells), consistency };
        return store.tables.write(permit, write, completion);
    }
    let mutations = cells.into_iter().map(|cell| mutation(vec![cell])).collect();
    let batch = BatchRequest { mutations, consistency, is_atomic: true };
    store.tables.write_batch(vec![permit], batch, completion);
}

pub(super) fn count(store: &Store, table: TableId, completion: Completion<CasOutcome>) {
    count_with(store, table, 0, completion);
}

/// Increases the counter by one with a conditional write, which also writes another `ballast_bytes` bytes.
pub(super) fn count_with(
    store: &Store,
    table: TableId,
    ballast_bytes: usize,
    completion: Completion<CasOutcome>,
) {
    let decide = move |timestamp: i64, page: &Page| {
        let value = Bytes::copy_from_slice(&(count_of(page) + 1).to_le_bytes());
        let mut cells = vec![(ColumnId(2), Cell::live(timestamp, value))];
        if ballast_bytes > 0 {
            cells.push((ColumnId(3), Cell::live(timestamp, Bytes::from(vec![0; ballast_bytes]))));
        }
        let changes = vec![PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() }];
        Ok(Some(Mutation { table, key: Bytes::from_static(COUNTER), changes }))
    };
    let cas = CasRequest {
        table,
        key: Bytes::from_static(COUNTER),
        slices: vec![Slice::all()],
        now_seconds: NOW_SECONDS,
        condition: Box::new(decide),
        only_deletes: false,
        serial: Consistency::Serial,
        commit: Consistency::One,
    };
    store.tables.compare_and_set(permit(store, Action::Write, Resource::Table(table)), cas, completion);
}

pub(super) fn count_of(page: &Page) -> u64 {
    let cells = page.partitions.iter().flat_map(|partition| &partition.rows).flat_map(|row| &row.cells);
    cells
        .filter_map(|(_, cell)| cell.value.as_ref())
        .next()
        .map_or(0, |value| u64::from_le_bytes(value.as_ref().try_into().unwrap()))
}

/// Runs a random program. Its rows and entries are numbered from `first`.
pub(super) fn run(
    node: &mut ManualNode,
    sim: &SimDisk,
    table: TableId,
    first: u64,
    rng: &mut SeededRng,
) -> History {
    let (history, end) = run_to_its_end(node, sim, table, first, rng, false);
    end.unwrap();
    history
}

/// Runs a random program until its end. If `fails` is `true`, the disk may fail, and the program also ends when the
/// node stops.
pub(super) fn run_to_its_end(
    node: &mut ManualNode,
    sim: &SimDisk,
    table: TableId,
    first: u64,
    rng: &mut SeededRng,
    fails: bool,
) -> (History, Result<(), Error>) {
    let answer_log = Arc::new(AnswerLog { sim: sim.clone(), fails, acknowledged: Mutex::default() });
    let mut history = History::default();
    let end = steps(node, table, first, rng, &answer_log, &mut history);
    history.acknowledged = std::mem::take(&mut *answer_log.acknowledged.lock());
    let rejected = &history.acknowledged.rejected;
    history.written.retain(|number| !rejected.contains(number));
    history.proposed.retain(|number| !rejected.contains(number));
    (history, end)
}

fn steps(
    node: &mut ManualNode,
    table: TableId,
    first: u64,
    rng: &mut SeededRng,
    answer_log: &Arc<AnswerLog>,
    history: &mut History,
) -> Result<(), Error> {
    for number in first..first + 6 + rng.below(16) {
        match rng.below(10) {
            0..3 => {
                history.written.push(number);
                let bytes = rng.below(120) as usize;
                write_with(node.store(), table, number, bytes, Completion::new(answer_log.clone(), number));
            }
            3..5 => {
                history.proposed.push(number);
                let entry = Bytes::copy_from_slice(&number.to_le_bytes());
                let permit = permit(node.store(), Action::Write, Resource::StateMachine(TALLY_GROUP));
                let completion = Completion::new(answer_log.clone(), number);
                node.store().state_machines.propose(permit, TALLY_GROUP, entry.into(), completion);
            }
            5 => {
                history.counts += 1;
                count(node.store(), table, Completion::new(answer_log.clone(), 0));
            }
            6..8 => _ = node.step_event_loop(),
            8 => _ = retry_if_full(|| node.step_log())?,
            _ => _ = node.step_maintenance(),
        }
    }
    settle_all(node)
}

/// Runs a node until it is idle. Appends rejected records again, but only a limited number of times, because the disk
/// may be full.
pub(super) fn settle_all(node: &mut ManualNode) -> Result<(), Error> {
    retry_if_full(|| node.run_until_idle())?;
    for _ in 0..100 {
        if !node.event_loop.needs_own_thread() {
            break;
        }
        node.event_loop.retry_rejected_records();
        retry_if_full(|| node.run_until_idle())?;
    }
    Ok(())
}

/// Runs a step, and repeats it once if the disk is full. The log keeps the data for which there was no space, and
/// writes it in the next step. In a running node, the log's own thread repeats such steps.
fn retry_if_full<T>(mut step: impl FnMut() -> Result<T, Error>) -> Result<T, Error> {
    step().or_else(|error| if error.kind == ErrorKind::Busy { step() } else { Err(error) })
}

pub(super) fn read(store: &Store, table: TableId, key: Bytes) -> Page {
    try_read(store, table, key).unwrap()
}

/// Returns a request for all rows of a partition.
pub(super) fn whole_partition(table: TableId, key: Bytes, consistency: Consistency) -> ReadRequest {
    ReadRequest {
        table,
        selection: Selection::Partition { key, slices: vec![Slice::all()], reversed: false },
        after: None,
        columns: None,
        limit_rows: 100,
        limit_bytes: 1 << 20,
        now_seconds: NOW_SECONDS,
        consistency,
    }
}

pub(super) fn try_read(store: &Store, table: TableId, key: Bytes) -> Result<Page, Error> {
    let (done, answer) = completion();
    let read = whole_partition(table, key, Consistency::One);
    store.tables.read(permit(store, Action::Read, Resource::Table(table)), read, done);
    answer.block()
}

/// Returns the numbers that were acknowledged after at most `ops` disk operations.
pub(super) fn until(acknowledged: &[(u64, u64)], ops: u64) -> impl Iterator<Item = u64> {
    acknowledged.iter().filter(move |(at, _)| *at <= ops).map(|(_, what)| *what)
}

/// Checks a node after a power cut that occurred after `ops` disk operations.
pub(super) fn check(disk: Disk, table: TableId, ops: u64, history: &History) -> Result<(), Error> {
    let History { acknowledged, written, proposed, counts } = history;
    // A power cut must not leave anything that `verify` reports as damage.
    let mut faults = Vec::new();
    let verified = verify(&disk, &mut |finding| faults.push(finding))?;
    assert_eq!(verified.faults, 0, "{faults:?}");
    let mut node =
        ManualNode::start(&simulated_env(disk, ops), tiniest(), tally(), AdvertisedAddresses::new())?;
    let cells = |number: &u64| {
        let page = read(node.store(), table, Bytes::copy_from_slice(&number.to_le_bytes()));
        page.partitions.first().map_or(0, |partition| partition.rows[0].cells.len())
    };
    let cells: Vec<usize> = written.iter().map(cells).collect();
    let there = cells.iter().take_while(|cells| **cells > 0).count();
    assert!(cells[..there].iter().all(|cells| *cells == 2), "a row is incomplete: {cells:?}");
    assert!(
        cells[there..].iter().all(|cells| *cells == 0),
        "a row is missing, but a later one exists: {cells:?}"
    );
    for number in until(&acknowledged.writes, ops) {
        assert!(written[..there].contains(&number), "row {number} was acknowledged but is lost");
    }

    let (done, answer) = completion();
    let permit = permit(node.store(), Action::Write, Resource::StateMachine(TALLY_GROUP));
    let probe = Bytes::copy_from_slice(&999u64.to_le_bytes());
    node.store().state_machines.propose(permit, TALLY_GROUP, probe.into(), done);
    node.run_until_idle()?;
    let mut recorded = decode_tally(&answer.block()?)?;
    assert_eq!(recorded.pop(), Some(999));
    assert!(proposed.starts_with(&recorded), "the state machine has {recorded:?} of {proposed:?}");
    for number in until(&acknowledged.entries, ops) {
        assert!(recorded.contains(&number), "entry {number} was acknowledged but is lost");
    }

    let answer = future_of(|done| count(node.store(), table, done));
    node.run_until_idle()?;
    let before = count_of(&answer.block()?.page);
    let least = until(&acknowledged.counts, ops).max().unwrap_or(0);
    assert!((least..=*counts).contains(&before), "the counter is {before}, not in {least}..={counts}");
    assert_eq!(count_of(&read(node.store(), table, Bytes::from_static(COUNTER))), before + 1);
    Ok(())
}

/// Returns settings with such small limits that a dozen writes fill a memtable, and a dozen records fill a log segment.
pub(super) fn tiniest() -> Settings {
    let mut settings = Settings { log_retained_bytes: 2 << 10, ..tiny() };
    settings.tree.memtable_bytes = 900;
    settings.tree.file_bytes = 600;
    settings.tree.base_level_bytes = 1_200;
    settings.log.segment_bytes = 2 << 10;
    settings.log.max_record_bytes = 1_300;
    settings.log.queue_bytes = 3 << 10;
    settings
}

/// Counts events in the programs, to check that the programs cover enough.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Coverage {
    pub(super) cuts: u64,
    /// Number of SSTs that were created while a program ran.
    pub(super) files: u64,
    /// Number of log segments that were removed while a program ran.
    pub(super) segments: u64,
}

/// Runs the program of `seed`, and cuts the power at each of its disk operations. For some programs, the power is cut a
/// second time, during the start after a power cut. The disk is encrypted if there are `keys`.
pub(super) fn program(seed: u64, injected_bug: Option<InjectedBug>, keys: Option<DiskKeys>) -> Coverage {
    let encrypted = |disk: Disk| match &keys {
        Some(keys) => disk.encrypted(keys.clone()),
        None => disk,
    };
    let mut rng = SeededRng(seed);
    let (disk, sim) = Disk::simulated(seed);
    let disk = encrypted(disk);
    let settings = Settings { injected_bug, ..tiniest() };
    let mut node =
        ManualNode::start(&simulated_env(disk, seed), settings, tally(), AdvertisedAddresses::new()).unwrap();
    let table = define(&mut node);
    let before = sim.change_count();
    sim.record_crash_points();
    sim.record_operations();
    let history = run(&mut node, &sim, table, 0, &mut rng);
    let mut coverage = Coverage::default();
    for (operation, name) in sim.take_operations() {
        coverage.files += u64::from(operation == DiskOperation::Create && name.ends_with(".tree"));
        coverage.segments += u64::from(operation == DiskOperation::Remove && name.ends_with(".seg"));
    }
    let crash_points = sim.take_crash_points();
    let mut cut_at = |crash_point: &CrashPoint, ops: u64, nth: u64| {
        let (disk, _) = crash_point.crash(seed ^ ops ^ nth << 32);
        if let Err(error) = check(encrypted(disk), table, ops, &history) {
            panic!(
                "seed {seed}, power cut after {ops} operations of the program and {nth} of the start: {error}"
            );
        }
        coverage.cuts += 1;
    };
    for (ops, crash_point) in (before..).zip(&crash_points) {
        cut_at(crash_point, ops, 0);
    }
    if seed.is_multiple_of(4) {
        // Cut the power a second time, during the start after one of the power cuts.
        let nth = rng.below(crash_points.len() as u64);
        let (disk, sim) = crash_points[nth as usize].crash(seed);
        sim.record_crash_points();
        let env = simulated_env(encrypted(disk), seed);
        ManualNode::start(&env, tiniest(), tally(), AdvertisedAddresses::new()).unwrap();
        for (of_start, crash_point) in (1..).zip(sim.take_crash_points()) {
            cut_at(&crash_point, before + nth, of_start);
        }
    }
    coverage
}

const PROGRAMS: u64 = 1_000;

#[test]
fn the_work_of_the_first_programs_survives_a_power_cut() {
    for seed in 0..4 {
        assert!(program(seed, None, None).cuts > 0);
    }
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn acknowledged_work_survives_a_power_cut_at_every_disk_operation() {
    let threads = cores().min(8) as u64;
    let work = move |worker: u64| {
        let programs = (worker..PROGRAMS).step_by(threads as usize);
        programs.map(|seed| program(seed, None, None)).fold(Coverage::default(), Coverage::and)
    };
    let workers: Vec<_> =
        (0..threads).map(|worker| spawn_thread("programs", move || work(worker)).unwrap()).collect();
    let coverage =
        workers.into_iter().map(|worker| worker.join().unwrap()).fold(Coverage::default(), Coverage::and);
    println!("{PROGRAMS} programs: {coverage:?}");
    // If the programs never wrote SSTs or truncated the log, the test would prove nothing.
    assert!(
        coverage.cuts > 30 * PROGRAMS && coverage.files > PROGRAMS && coverage.segments > PROGRAMS / 100,
        "{coverage:?}"
    );
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn acknowledged_work_survives_a_power_cut_on_an_encrypted_disk() {
    for seed in 0..30 {
        let coverage = program(seed, None, Some(DiskKeys::for_tests(&Entropy::seeded(seed))));
        assert!(coverage.cuts > 0);
    }
}

impl Coverage {
    fn and(self, other: Coverage) -> Coverage {
        Coverage {
            cuts: self.cuts + other.cuts,
            files: self.files + other.files,
            segments: self.segments + other.segments,
        }
    }
}
