//! Conformance tests that every implementation of [`crate::Store`] has to pass.
//!
//! An implementation calls [`run`] with many seeds. Each seed is a random program of schema changes, writes, deletes,
//! batches, paged reads, conditional writes, additions to counters, proposals and restarts. After each operation the
//! answer is compared with a simple model (`model.rs`), which keeps every acknowledged mutation and computes each
//! answer from scratch.
//!
//! Programs use few keys, columns and timestamps, so that their operations often touch the same cells.

mod model;
mod schema_changes;
mod tally;
mod value_index;

use std::collections::BTreeMap;

use bytes::Bytes;
use core_types::{Cell, ColumnId, Element, GroupId, Mutation, PartitionChange, TableId, Token, token_of};

pub use tally::{RecordingStateMachine, decode as decode_tally};
pub use value_index::ValueIndex;

use crate::{
    Action, BatchRequest, CasOutcome, CasRequest, Completion, Consistency, CounterRequest, Increment, Page,
    PartitionRows, Permit, Principal, ReadRequest, Resource, Row, Selection, Slice, Store, WriteRequest,
    future_of,
};

use model::Model;

/// Controls an implementation of the store under test. The store must create index entries with [`ValueIndex`].
pub trait TestedStore {
    /// Returns the store.
    fn store(&self) -> &Store;
    /// Runs until no request is in progress. Does nothing if the store's own threads do the work.
    fn run_until_idle(&mut self);
    /// Stops the store and starts it again on the same disk. Does nothing if the store has no disk.
    fn restart(&mut self);
}

/// Id of the Raft group for which the tested store runs a [`RecordingStateMachine`].
pub const TALLY_GROUP: GroupId = GroupId(7);

/// Random numbers from SplitMix64. The seed determines the whole program.
#[derive(Clone, Debug)]
pub struct SeededRng(
    /// State of the generator; at first the seed.
    pub u64,
);

impl SeededRng {
    /// Returns the next random number below `bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % bound
    }
}

/// Runs the random program of `seed`, with `steps` operations.
///
/// # Panics
/// If an answer differs from the model's.
pub fn run(store: &mut dyn TestedStore, seed: u64, steps: usize) {
    let mut program =
        Program { rng: SeededRng(seed), model: Model::default(), table: None, proposed: Vec::new(), seed };
    program.define(store);
    for _ in 0..steps {
        match program.rng.below(25) {
            0..7 => program.write(store),
            7..14 => program.read(store),
            14..16 => program.compare_and_set(store),
            16..18 => program.propose(store),
            18 => program.redefine(store),
            19 => store.restart(),
            20..22 => program.write_batch(store),
            22 => program.use_index(store),
            _ => program.add_to_counter(store),
        }
    }
}

struct Program {
    rng: SeededRng,
    model: Model,
    table: Option<TableId>,
    proposed: Vec<u64>,
    seed: u64,
}

const NOW_SECONDS: u32 = 1_000;
/// Column with a collection.
const COLLECTION: ColumnId = ColumnId(5);
/// Column with a counter.
const COUNTER: ColumnId = ColumnId(6);

impl Program {
    fn table(&self) -> TableId {
        self.table.expect("the program first creates the table")
    }

    fn key(&mut self) -> Bytes {
        Bytes::copy_from_slice(&[b'k', self.rng.below(3) as u8])
    }

    fn clustering(&mut self) -> Bytes {
        let len = self.rng.below(3) as usize;
        (0..len).map(|_| 0x20 + self.rng.below(3) as u8).collect()
    }

    fn cell(&mut self) -> Cell {
        let timestamp = self.rng.below(6) as i64;
        let value = Bytes::copy_from_slice(&[self.rng.below(4) as u8]);
        match self.rng.below(6) {
            0 => Cell::tombstone(timestamp),
            1 => Cell { ttl_seconds: 10, expires_at_seconds: NOW_SECONDS, ..Cell::live(timestamp, value) },
            2 => {
                Cell { ttl_seconds: 10, expires_at_seconds: NOW_SECONDS + 1, ..Cell::live(timestamp, value) }
            }
            _ => Cell::live(timestamp, value),
        }
    }

    fn element(&mut self) -> Element {
        let key = Bytes::copy_from_slice(&[self.rng.below(3) as u8]);
        Element { column: COLLECTION, key, cell: self.cell() }
    }

    fn mutation(&mut self, table: TableId) -> Mutation {
        let mut changes = Vec::new();
        for _ in 0..=self.rng.below(2) {
            let timestamp = self.rng.below(6) as i64;
            changes.push(match self.rng.below(8) {
                0 => PartitionChange::delete_partition(timestamp),
                1 => {
                    let slice = self.slice();
                    PartitionChange::delete_rows(slice.from, slice.to, timestamp)
                }
                _ => {
                    let clustering = self.clustering();
                    let mut cells: BTreeMap<ColumnId, Cell> = BTreeMap::new();
                    for _ in 0..=self.rng.below(2) {
                        let columns = [ColumnId::ROW_MARKER, ColumnId(3), ColumnId(4)];
                        cells.insert(columns[self.rng.below(3) as usize], self.cell());
                    }
                    if self.rng.below(4) == 0 {
                        cells.insert(COLLECTION, Cell::tombstone(self.rng.below(6) as i64));
                    }
                    let elements = (0..self.rng.below(3)).map(|_| self.element()).collect();
                    PartitionChange::Row { clustering, cells: cells.into_iter().collect(), elements }
                }
            });
        }
        Mutation { table, key: self.key(), changes }
    }

    fn slice(&mut self) -> Slice {
        let (a, b) = (self.clustering(), self.clustering());
        match self.rng.below(3) {
            0 => Slice { from: a, to: None },
            1 => Slice::row(a),
            _ if a <= b => Slice { from: a, to: Some(b) },
            _ => Slice { from: b, to: Some(a) },
        }
    }

    fn write(&mut self, subject: &mut dyn TestedStore) {
        let table = self.table();
        let mutation = self.mutation(table);
        let permit = permit(subject, Action::Write, table);
        let write = WriteRequest { mutation: mutation.clone(), consistency: Consistency::One };
        ask(subject, |store, done| store.tables.write(permit, write, done))
            .expect("a write to one replica succeeds");
        self.model.apply(mutation);
    }

    fn write_batch(&mut self, subject: &mut dyn TestedStore) {
        let table = self.table();
        let mutations: Vec<Mutation> = (0..self.rng.below(4)).map(|_| self.mutation(table)).collect();
        let permits = mutations.first().map(|_| permit(subject, Action::Write, table));
        let consistency = Consistency::One;
        let batch = BatchRequest { mutations: mutations.clone(), consistency, is_atomic: true };
        ask(subject, |store, done| store.tables.write_batch(permits.into_iter().collect(), batch, done))
            .expect("a batch to one replica succeeds");
        mutations.into_iter().for_each(|mutation| self.model.apply(mutation));
    }

    /// Adds to a counter with several requests at the same time. Each must count exactly once.
    fn add_to_counter(&mut self, subject: &mut dyn TestedStore) {
        let table = self.table();
        let (key, clustering) = (self.key(), self.clustering());
        let slices = vec![Slice::row(clustering.clone())];
        let selection = Selection::Partition { key: key.clone(), slices: slices.clone(), reversed: false };
        let before = self.model.read(&selection, Some(&[COUNTER]), NOW_SECONDS);
        let rows = before.iter().flat_map(|partition| &partition.rows);
        let mut expected: i64 = rows.map(counter_of).sum();
        let mut answers = Vec::new();
        for _ in 0..=self.rng.below(4) {
            let delta = self.rng.below(100) as i64 - 50;
            expected += delta;
            let increments = vec![Increment { clustering: clustering.clone(), column: COUNTER, delta }];
            let request =
                CounterRequest { table, key: key.clone(), increments, consistency: Consistency::One };
            let permit = permit(subject, Action::Write, table);
            let answer = future_of(|done| subject.store().tables.add_to_counters(permit, request, done));
            answers.push(answer);
        }
        subject.run_until_idle();
        answers.into_iter().for_each(|answer| answer.block().expect("an addition to a counter succeeds"));
        let row = self.read_column(subject, table, &key, slices, COUNTER);
        assert_eq!(counter_of(&row), expected, "seed {}: the sum is exact", self.seed);
        // The model learns the timestamps that the store chose.
        self.model.apply(mutation_of(table, key, row));
    }

    fn selection(&mut self) -> Selection {
        if self.rng.below(3) == 0 {
            let (a, b) = (self.key(), self.key());
            let (a, b) = (token_of(&a), token_of(&b));
            let all = self.rng.below(2) == 0;
            return if all {
                Selection::Tokens { first: Token::MIN, last: Token::MAX }
            } else {
                Selection::Tokens { first: a.min(b), last: a.max(b) }
            };
        }
        let mut slices = vec![self.slice()];
        let second = self.slice();
        // The API requires slices in ascending order and without overlap.
        if slices[0].to.as_ref().is_some_and(|end| *end <= second.from) {
            slices.push(second);
        }
        Selection::Partition { key: self.key(), slices, reversed: self.rng.below(2) == 0 }
    }

    /// Reads a random selection in pages of random size. All pages together must equal the model's answer.
    fn read(&mut self, subject: &mut dyn TestedStore) {
        let table = self.table();
        let selection = self.selection();
        let columns = [
            None,
            Some(vec![]),
            Some(vec![ColumnId(3), COLLECTION]),
            Some(vec![ColumnId::ROW_MARKER, ColumnId(4)]),
        ];
        let mut read = ReadRequest {
            table,
            selection,
            after: None,
            columns: columns[self.rng.below(4) as usize].clone(),
            limit_rows: 1 + self.rng.below(5) as usize,
            limit_bytes: 1 + self.rng.below(100) as usize,
            now_seconds: NOW_SECONDS,
            consistency: [Consistency::One, Consistency::Serial][usize::from(self.rng.below(8) == 0)],
        };
        if read.consistency == Consistency::Serial && matches!(read.selection, Selection::Tokens { .. }) {
            read.consistency = Consistency::One;
        }
        let mut found: Vec<PartitionRows> = Vec::new();
        loop {
            let permit = permit(subject, Action::Read, table);
            let page = ask(subject, |store, done| store.tables.read(permit, read.clone(), done))
                .expect("a read succeeds");
            let rows: usize = page.partitions.iter().map(|partition| partition.rows.len()).sum();
            assert!(rows <= read.limit_rows, "seed {}: {rows} rows of {}", self.seed, read.limit_rows);
            assert!(page.partitions.iter().all(|partition| !partition.rows.is_empty()));
            join(&mut found, page.partitions);
            match page.resume_from {
                None => break,
                more => read.after = more,
            }
        }
        let expected = self.model.read(&read.selection, read.columns.as_deref(), NOW_SECONDS);
        assert_eq!(found, expected, "seed {}: {:?} columns {:?}", self.seed, read.selection, read.columns);
    }

    /// Makes a conditional write, and checks that the condition receives the rows that the model expects. The condition
    /// is not always met.
    fn compare_and_set(&mut self, subject: &mut dyn TestedStore) {
        let table = self.table();
        let (key, clustering) = (self.key(), self.clustering());
        let wrong_guess = self.rng.below(3) == 0;
        let slices = vec![Slice::row(clustering.clone())];
        let selection = Selection::Partition { key: key.clone(), slices: slices.clone(), reversed: false };
        let expected = self.model.read(&selection, None, NOW_SECONDS);
        let (expected_rows, decided_key) = (expected.clone(), key.clone());
        let decide = move |timestamp: i64, page: &Page| {
            assert_eq!(page.partitions, expected_rows, "the condition gets the current rows");
            let cells = vec![(ColumnId(3), Cell::live(timestamp, Bytes::from_static(b"cas")))];
            let clustering = clustering.clone();
            let changes = vec![PartitionChange::Row { clustering, cells, elements: Vec::new() }];
            Ok((!wrong_guess).then(|| Mutation { table, key: decided_key.clone(), changes }))
        };
        let cas = CasRequest {
            table,
            key: key.clone(),
            slices: slices.clone(),
            now_seconds: NOW_SECONDS,
            condition: Box::new(decide),
            only_deletes: false,
            serial: Consistency::Serial,
            commit: Consistency::One,
        };
        let permit = permit(subject, Action::Write, table);
        let outcome: CasOutcome = ask(subject, |store, done| store.tables.compare_and_set(permit, cas, done))
            .expect("a conditional write succeeds");
        assert_eq!(outcome.applied, !wrong_guess);
        assert_eq!(outcome.page.partitions, expected);
        if outcome.applied {
            self.learn_cas_write(subject, key, slices);
        }
    }

    /// Reads back the cell of a conditional write, to learn the timestamp that the store chose for it.
    fn learn_cas_write(&mut self, subject: &mut dyn TestedStore, key: Bytes, slices: Vec<Slice>) {
        let table = self.table();
        let row = self.read_column(subject, table, &key, slices, ColumnId(3));
        let newest = row.cells.iter().map(|(_, cell)| cell.timestamp).max();
        assert!(newest > self.model.newest_cas(&key), "timestamps of conditional writes increase");
        assert_eq!(row.cells[0].1.value.as_deref(), Some(&b"cas"[..]));
        self.model.apply_cas(mutation_of(table, key, row));
    }

    /// Reads one column of a row that was just written.
    fn read_column(
        &self,
        subject: &mut dyn TestedStore,
        table: TableId,
        key: &Bytes,
        slices: Vec<Slice>,
        column: ColumnId,
    ) -> Row {
        let read = ReadRequest {
            table,
            selection: Selection::Partition { key: key.clone(), slices, reversed: false },
            after: None,
            columns: Some(vec![column]),
            limit_rows: 10,
            limit_bytes: 1 << 20,
            now_seconds: NOW_SECONDS,
            consistency: Consistency::One,
        };
        let permit = permit(subject, Action::Read, table);
        let page =
            ask(subject, |store, done| store.tables.read(permit, read, done)).expect("a read succeeds");
        let mut rows = page.partitions.into_iter().flat_map(|partition| partition.rows);
        rows.next().expect("an acknowledged write is visible")
    }

    /// Proposes a number. The state machine answers with all numbers proposed so far.
    fn propose(&mut self, subject: &mut dyn TestedStore) {
        let number = self.rng.below(1000);
        let permit = permit_machine(subject, Action::Write);
        let entry = Bytes::copy_from_slice(&number.to_le_bytes());
        let answer =
            ask(subject, |store, done| store.state_machines.propose(permit, TALLY_GROUP, entry.into(), done));
        self.proposed.push(number);
        assert_eq!(
            answer.expect("a proposal succeeds"),
            tally::encode(&self.proposed),
            "each entry is applied once, in order"
        );
        let permit = permit_machine(subject, Action::Read);
        ask(subject, |store, done| store.state_machines.barrier(permit, TALLY_GROUP, done))
            .expect("a barrier succeeds");
        let read_permit = permit_machine(subject, Action::Read);
        let denied = ask(subject, |store, done| {
            store.state_machines.propose(read_permit, TALLY_GROUP, Bytes::new().into(), done)
        });
        denied.expect_err("a read permit does not allow writes");
    }
}

/// Returns the value of the counter in a row: the sum of its elements.
fn counter_of(row: &Row) -> i64 {
    let values = row.elements.iter().filter_map(|element| element.cell.value.as_deref());
    values.map(|value| i64::from_be_bytes(value.try_into().expect("a counter has 8 bytes"))).sum()
}

/// Returns the mutation that writes a row.
fn mutation_of(table: TableId, key: Bytes, row: Row) -> Mutation {
    let Row { clustering, cells, elements } = row;
    Mutation { table, key, changes: vec![PartitionChange::Row { clustering, cells, elements }] }
}

fn permit(store: &dyn TestedStore, action: Action, table: TableId) -> Permit {
    store
        .store()
        .authorizer
        .authorize(&Principal::Node, action, Resource::Table(table))
        .expect("the node may do everything")
}

fn permit_machine(store: &dyn TestedStore, action: Action) -> Permit {
    store
        .store()
        .authorizer
        .authorize(&Principal::Node, action, Resource::StateMachine(TALLY_GROUP))
        .expect("the node may do everything")
}

fn ask<T: Send + 'static>(
    store: &mut dyn TestedStore,
    request: impl FnOnce(&Store, Completion<T>),
) -> Result<T, core_types::Error> {
    let answer = future_of(|done| request(store.store(), done));
    store.run_until_idle();
    answer.block()
}

/// Appends a page to the rows found so far. A partition may continue in the next page.
fn join(found: &mut Vec<PartitionRows>, page: Vec<PartitionRows>) {
    for partition in page {
        match found.last_mut() {
            Some(last) if last.key == partition.key => last.rows.extend(partition.rows),
            _ => found.push(partition),
        }
    }
}
