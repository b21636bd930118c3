//! Creates the random requests of the clients that use rows, and sends them to a node.

use std::sync::Arc;

use api::{
    Action, BatchRequest, CasOutcome, CasRequest, Completion, Consistency, CounterRequest, Increment, Page,
    Principal, ReadRequest, Resource, Selection, Slice, Store, WriteRequest, on_completion,
};
use core_types::{Cell, ColumnId, Error, Mutation, PartitionChange, TableId};
use runtime::Entropy;
use runtime::sync::Mutex;

use super::{
    Rows,
    partition::{A, B, CellId, Partition, ROWS, clustering_of, slice_of},
};
use crate::history::{Op, OpId, OpKind, OpOutcome};

/// Maximum age of a timestamp that a client chooses itself, in microseconds.
const PAST_US: u64 = 5_000_000;
/// Maximum size of a page, in bytes.
const PAGE_BYTES: usize = 64 << 10;

/// A request to a node.
pub(crate) enum RowRequest {
    Write(WriteRequest),
    Batch(BatchRequest),
    Read(ReadRequest),
    WriteIf(CasRequest),
    Add(CounterRequest),
}

/// The answer of a node to a [`RowRequest`].
pub(crate) enum RowAnswer {
    Written,
    Found(Page),
    WrittenIf(CasOutcome),
}

/// Purpose of a request. It determines which checker gets the answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    WriteCells,
    ReadCells(u8),
    WriteRegister(u8),
    ReadRegister(u8),
    AddToCounters,
    ReadCounters,
}

impl Purpose {
    /// Returns the partition that a read is about. Returns `None` for writes.
    pub(crate) fn read_partition(self) -> Option<Partition> {
        match self {
            Purpose::ReadCells(number) => Some(Partition::Cells(number)),
            Purpose::ReadRegister(number) => Some(Partition::Register(number)),
            Purpose::ReadCounters => Some(Partition::Counters),
            Purpose::WriteCells | Purpose::WriteRegister(_) | Purpose::AddToCounters => None,
        }
    }
}

/// A request that a client is about to send.
pub(crate) struct NextRequest {
    pub(crate) op: OpId,
    pub(crate) purpose: Purpose,
    /// Number of owners that must answer.
    pub(crate) owners: usize,
    pub(crate) request: RowRequest,
}

/// The time at which a client makes a request.
#[derive(Clone, Copy)]
pub(crate) struct RequestTime {
    /// Number of the current event.
    pub(crate) moment: u64,
    /// Time on the clock of the client, in microseconds since 1970.
    pub(crate) timestamp: i64,
    /// True time in seconds since 1970, which decides which cells have expired.
    pub(crate) seconds: u32,
}

/// Collects the answers of all nodes. Clones share the same list.
#[derive(Clone, Default)]
pub(crate) struct RowAnswers(Arc<Mutex<Vec<Answer>>>);

/// A request, with the answer or the error that it got.
type Answer = (OpId, Result<RowAnswer, Error>);

impl RowAnswers {
    fn put(&self, op: OpId, answer: Result<RowAnswer, Error>) {
        self.0.lock().push((op, answer));
    }

    pub(crate) fn take(&self) -> Vec<Answer> {
        std::mem::take(&mut self.0.lock())
    }

    fn completion<T: 'static>(&self, op: OpId, convert: fn(T) -> RowAnswer) -> Completion<T> {
        let answers = self.clone();
        on_completion(move |answer: Result<T, Error>| answers.put(op, answer.map(convert)))
    }
}

impl RowRequest {
    /// Sends the request to the node with this `store`.
    pub(crate) fn send(self, store: &Store, op: OpId, answers: &RowAnswers) {
        let (action, table) = self.target();
        let permit = match store.authorizer.authorize(&Principal::Node, action, Resource::Table(table)) {
            Ok(permit) => permit,
            Err(error) => return answers.put(op, Err(error)),
        };
        let tables = &store.tables;
        let written = || answers.completion(op, |()| RowAnswer::Written);
        match self {
            RowRequest::Write(write) => tables.write(permit, write, written()),
            RowRequest::Batch(batch) => tables.write_batch(vec![permit], batch, written()),
            RowRequest::Read(read) => tables.read(permit, read, answers.completion(op, RowAnswer::Found)),
            RowRequest::WriteIf(write) => {
                tables.compare_and_set(permit, write, answers.completion(op, RowAnswer::WrittenIf));
            }
            RowRequest::Add(addition) => tables.add_to_counters(permit, addition, written()),
        }
    }

    fn target(&self) -> (Action, TableId) {
        match self {
            RowRequest::Write(write) => (Action::Write, write.mutation.table),
            // All partitions of a batch belong to the same table.
            RowRequest::Batch(batch) => {
                (Action::Write, batch.mutations.first().map_or(TableId(0), |mutation| mutation.table))
            }
            RowRequest::Read(read) => (Action::Read, read.table),
            RowRequest::WriteIf(write) => (Action::Write, write.table),
            RowRequest::Add(addition) => (Action::Write, addition.table),
        }
    }

    /// Describes the request for the trace.
    pub(crate) fn describe(&self) -> String {
        match self {
            RowRequest::Write(write) => format!("{write:?}"),
            RowRequest::Batch(batch) => format!("{batch:?}"),
            RowRequest::Read(read) => format!("{read:?}"),
            RowRequest::WriteIf(write) => {
                format!("conditional write to {:?}, to be committed at {:?}", write.key, write.commit)
            }
            RowRequest::Add(addition) => format!("{addition:?}"),
        }
    }
}

impl Rows {
    /// Creates the next request of a client, and tells the checker about it.
    pub(crate) fn next_request(&mut self, client: usize, entropy: &Entropy, now: RequestTime) -> NextRequest {
        self.last_op += 1;
        let op = self.last_op;
        match entropy.below(20) {
            0..7 => self.write_cells(op, entropy, now),
            7..12 => self.read_cells(op, entropy, now),
            12..17 => self.use_register(op, client, entropy, now),
            17..19 => self.add_to_counters(op, entropy),
            _ => self.read_counters(op, entropy, now),
        }
    }

    /// Returns a random consistency level, and the number of owners that must answer at this level.
    fn random_level(&self, entropy: &Entropy) -> (Consistency, usize) {
        let majority = self.owners / 2 + 1;
        match entropy.below(10) {
            0..3 => (Consistency::One, 1),
            9 if !self.is_core_alone => (Consistency::All, self.owners),
            8 => (Consistency::LocalQuorum, majority),
            _ => (Consistency::Quorum, majority),
        }
    }

    /// Works like [`Rows::random_level`], for reads. If rows move, reads do not use the level ONE. Nothing could be
    /// demanded of them, because a node that is cut off for a long time may miss newer writes.
    fn random_read_level(&self, entropy: &Entropy) -> (Consistency, usize) {
        match self.random_level(entropy) {
            (Consistency::One, _) if self.moves_rows => (Consistency::Quorum, self.owners / 2 + 1),
            level => level,
        }
    }

    /// Changes one partition, or sometimes two in a batch.
    fn write_cells(&mut self, op: OpId, entropy: &Entropy, now: RequestTime) -> NextRequest {
        let (consistency, owners) = self.random_level(entropy);
        // Some clients choose their timestamps themselves. These may be older than what is stored. In runs that
        // purge, only deletions have such timestamps, but more often.
        let is_past = entropy.below(6) < if self.purges { 3 } else { 1 };
        let age_us = if is_past { entropy.below(PAST_US) } else { 0 };
        let time = RequestTime { timestamp: now.timestamp - age_us as i64, ..now };
        let value_timestamp = if self.purges { now.timestamp } else { time.timestamp };
        let first = pick(&self.cells_in_use, entropy);
        let second = Some(pick(&self.cells_in_use, entropy)).filter(|second| *second != first);
        let second = second.filter(|_| entropy.below(4) == 0);
        let (mut mutations, mut versions) = (Vec::new(), Vec::new());
        for partition in std::iter::once(first).chain(second) {
            let (change, changed) = random_change((op, partition), entropy, time, value_timestamp);
            let key = Partition::Cells(partition).key();
            mutations.push(Mutation { table: self.tables.rows, key, changes: vec![change] });
            versions.extend(changed);
        }
        let is_atomic = entropy.below(2) == 0;
        let owners_of = |partition| self.owners_of(Partition::Cells(partition));
        let has_same_owners =
            second.is_none_or(|second| !self.moves_rows && owners_of(second) == owners_of(first));
        self.cells.begin_write(op, versions, is_atomic || has_same_owners);
        let request = match <[Mutation; 1]>::try_from(mutations) {
            Ok([mutation]) => RowRequest::Write(WriteRequest { mutation, consistency }),
            Err(mutations) => RowRequest::Batch(BatchRequest { mutations, consistency, is_atomic }),
        };
        NextRequest { op, purpose: Purpose::WriteCells, owners, request }
    }

    /// Reads some rows of a partition.
    fn read_cells(&mut self, op: OpId, entropy: &Entropy, now: RequestTime) -> NextRequest {
        let (consistency, owners) = self.random_read_level(entropy);
        let partition = pick(&self.cells_in_use, entropy);
        let (first, last) = if entropy.below(2) == 0 { (0, ROWS - 1) } else { random_rows(entropy) };
        let columns = (entropy.below(4) == 0).then(|| vec![A]);
        let is_returned =
            |id: &CellId| columns.as_ref().is_none_or(|columns: &Vec<ColumnId>| columns.contains(&id.column));
        let cells = CellId::in_rows(partition, first, last).filter(is_returned);
        let reliable = self.reliable_owners(Partition::Cells(partition), owners);
        self.cells.begin_read(op, cells, reliable);
        let read = ReadRequest {
            columns,
            limit_rows: if entropy.below(4) == 0 { 1 } else { usize::from(ROWS) },
            ..self.read_of(Partition::Cells(partition), slice_of(first, last), consistency, now)
        };
        NextRequest { op, purpose: Purpose::ReadCells(partition), owners, request: RowRequest::Read(read) }
    }

    fn read_of(
        &self,
        partition: Partition,
        slice: Slice,
        consistency: Consistency,
        now: RequestTime,
    ) -> ReadRequest {
        ReadRequest {
            table: self.table_of(partition),
            selection: Selection::Partition { key: partition.key(), slices: vec![slice], reversed: false },
            after: None,
            columns: None,
            limit_rows: usize::from(ROWS),
            limit_bytes: PAGE_BYTES,
            now_seconds: now.seconds,
            consistency,
        }
    }

    /// Reads or changes a register by Paxos.
    fn use_register(&mut self, id: OpId, client: usize, entropy: &Entropy, now: RequestTime) -> NextRequest {
        let register = pick(&self.registers_in_use, entropy);
        let partition = Partition::Register(register);
        let newest = self.registers.newest_version(register);
        let op_kind = match entropy.below(10) {
            0..4 => OpKind::Read,
            4..6 => OpKind::Write,
            6 => OpKind::CompareAndSet { expected: newest.saturating_sub(1) },
            _ => OpKind::CompareAndSet { expected: newest },
        };
        let op = Op {
            id,
            client: client as u32,
            key: register,
            op_kind,
            asked: now.moment,
            answered: u64::MAX,
            outcome: OpOutcome::Unknown,
        };
        self.registers.begin(op);
        let (purpose, request) = if op_kind == OpKind::Read {
            let read = self.read_of(partition, Slice::all(), Consistency::Serial, now);
            (Purpose::ReadRegister(register), RowRequest::Read(read))
        } else {
            let write = CasRequest {
                table: self.tables.rows,
                key: partition.key(),
                slices: vec![Slice::all()],
                now_seconds: now.seconds,
                condition: self.registers.condition_of(&op, self.tables.rows),
                only_deletes: false,
                serial: Consistency::Serial,
                commit: self.random_level(entropy).0,
            };
            (Purpose::WriteRegister(register), RowRequest::WriteIf(write))
        };
        NextRequest { op: id, purpose, owners: self.owners / 2 + 1, request }
    }

    fn add_to_counters(&mut self, op: OpId, entropy: &Entropy) -> NextRequest {
        let (consistency, owners) = self.random_level(entropy);
        let (row, number) = (entropy.below(ROWS.into()) as u8, entropy.u64() as i64);
        self.counters.begin_write(op, row, number);
        let increment = |(column, delta)| Increment { clustering: clustering_of(row), column, delta };
        let addition = CounterRequest {
            table: self.tables.counters,
            key: Partition::Counters.key(),
            increments: [(A, 1), (B, number)].map(increment).into(),
            consistency,
        };
        NextRequest { op, purpose: Purpose::AddToCounters, owners, request: RowRequest::Add(addition) }
    }

    fn read_counters(&mut self, op: OpId, entropy: &Entropy, now: RequestTime) -> NextRequest {
        let (consistency, owners) = self.random_read_level(entropy);
        let reliable = self.reliable_owners(Partition::Counters, owners);
        self.counters.begin_read(op, self.owners - reliable);
        let read = self.read_of(Partition::Counters, Slice::all(), consistency, now);
        NextRequest { op, purpose: Purpose::ReadCounters, owners, request: RowRequest::Read(read) }
    }
}

/// Returns one of these numbers at random.
fn pick(numbers: &[u8], entropy: &Entropy) -> u8 {
    numbers[entropy.below(numbers.len() as u64) as usize]
}

/// Returns the first and the last row of a random range.
fn random_rows(entropy: &Entropy) -> (u8, u8) {
    let first = entropy.below(ROWS.into()) as u8;
    (first, first + entropy.below((ROWS - first).into()) as u8)
}

/// Returns a random change of a partition, and the new version of each cell that it changes. `value_timestamp` is the
/// timestamp of new values, and `now` contains that of deletions.
fn random_change(
    (op, partition): (OpId, u8),
    entropy: &Entropy,
    now: RequestTime,
    value_timestamp: i64,
) -> (PartitionChange, Vec<(CellId, Cell)>) {
    let timestamp = now.timestamp;
    let (first, last) = random_rows(entropy);
    let delete = |first, last| -> Vec<(CellId, Cell)> {
        CellId::in_rows(partition, first, last).map(|id| (id, Cell::tombstone(timestamp))).collect()
    };
    let value = Cell::live(value_timestamp, op.to_be_bytes().to_vec().into());
    let cell = match entropy.below(12) {
        0 => return (PartitionChange::delete_partition(timestamp), delete(0, ROWS - 1)),
        1 | 2 => {
            let Slice { from, to } = slice_of(first, last);
            return (PartitionChange::delete_rows(from, to, timestamp), delete(first, last));
        }
        3 => Cell::tombstone(timestamp),
        4 | 5 => {
            let ttl_seconds = 1 + entropy.below(5) as u32;
            Cell { ttl_seconds, expires_at_seconds: now.seconds + ttl_seconds, ..value }
        }
        _ => value,
    };
    let columns = [&[A][..], &[B], &[A, B]][entropy.below(3) as usize];
    let cells: Vec<(ColumnId, Cell)> = columns.iter().map(|column| (*column, cell.clone())).collect();
    let id = |column| CellId { partition, row: first, column };
    let versions = cells.iter().map(|(column, cell)| (id(*column), cell.clone())).collect();
    (PartitionChange::Row { clustering: clustering_of(first), cells, elements: Vec::new() }, versions)
}
