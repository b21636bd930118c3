//! Lets clients use the rows of tables, and checks what the store promises about rows with several owners
//! (replicas).
//!
//! ```text
//! setup               adds the nodes and the tables to the catalog, before the faults begin
//! requests            creates random requests and sends them to a node
//! clients             simulates the clients, and passes the answers to the checkers
//! cell_checker        checks that reads see what was acknowledged, and never go back in time
//! register_checker    checks that conditional writes and serial reads are linearizable
//! counter_checker     checks that no addition is lost or counted twice
//! settlement          checks that the owners become equal after all nodes were repaired
//! purge_checker       checks that deletions are purged, but only when they hide nothing any more
//! ring_operator       adds and removes nodes, so that the rows move to others
//! partition           names the partitions, rows and cells
//! ```
//! Each partition has one purpose, because conditional writes are linearizable only among themselves.
//!
//! **Lost disks.** A node that has lost its disk returns under a new id. It owns no rows, unless this is a run in which
//! rows move. A partition never loses most of its owners, unless it has only one. While its owners change, this is true
//! for the old and for the new ones. Nothing is demanded any more from a partition that has lost its only owner.

mod cell_checker;
mod clients;
mod counter_checker;
mod partition;
mod purge_checker;
mod register_checker;
mod requests;
mod ring_operator;
mod settlement;
mod setup;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{RingRange, Schema};
use core_types::{NodeId, TableId, token_of};

use crate::{history::OpId, plan::Scenario};
use cell_checker::CellChecker;
use clients::{SentRequest, ServedKind};
use counter_checker::CounterChecker;
use partition::Partition;
use register_checker::RegisterChecker;
use requests::RowAnswers;
use ring_operator::RingOperator;
use setup::KEYSPACE;

/// The clients that use rows, their requests, and the checkers.
pub(crate) struct Rows {
    /// Number of owners of each partition.
    owners: usize,
    tables: TableIds,
    /// The newest schema that a node has known. Without tables, it is empty.
    schema: Arc<Schema>,
    /// Partitions of which an owner has lost its data.
    damaged: BTreeSet<Partition>,
    ring_operator: RingOperator,
    /// True if rows move to other nodes.
    moves_rows: bool,
    /// For each client: the request whose answer it waits for.
    awaited: Vec<Option<OpId>>,
    last_op: OpId,
    /// Requests without an answer.
    sent: BTreeMap<OpId, SentRequest>,
    answers: RowAnswers,
    /// Kinds of requests that each host has answered since a quorum was repaired.
    served: BTreeSet<(usize, ServedKind)>,
    /// True if only the core runs, so that not all owners can answer.
    is_core_alone: bool,
    /// True if the nodes may purge deletions soon.
    purges: bool,
    /// Numbers of the partitions with cells that clients use now.
    cells_in_use: Vec<u8>,
    /// Numbers of the registers that clients use now.
    registers_in_use: Vec<u8>,
    cells: CellChecker,
    registers: RegisterChecker,
    counters: CounterChecker,
}

/// Ids of the tables. CQL does not allow other columns beside counters, so these have a table of their own.
#[derive(Clone, Copy, Default)]
struct TableIds {
    rows: TableId,
    counters: TableId,
}

impl Rows {
    pub(crate) fn new(plan: &Scenario) -> Rows {
        let owners = plan.owners as usize;
        Rows {
            owners,
            tables: TableIds::default(),
            schema: Arc::default(),
            damaged: BTreeSet::new(),
            ring_operator: RingOperator::default(),
            moves_rows: plan.moves_rows(),
            awaited: vec![None; plan.row_clients() as usize],
            last_op: 0,
            sent: BTreeMap::new(),
            answers: RowAnswers::default(),
            served: BTreeSet::new(),
            is_core_alone: false,
            purges: plan.purges,
            cells_in_use: vec![0, 1, 2],
            registers_in_use: vec![0, 1],
            cells: CellChecker::new(owners),
            registers: RegisterChecker::default(),
            counters: CounterChecker::default(),
        }
    }

    pub(crate) fn clients(&self) -> usize {
        self.awaited.len()
    }

    /// Returns the number of requests so far.
    pub(crate) fn requests(&self) -> usize {
        self.last_op as usize
    }

    /// Lets the clients use only these partitions. If `partitions` contains none of a kind, the clients keep their
    /// previous partitions of this kind.
    fn use_only(&mut self, partitions: &[Partition]) {
        let (mut cells, mut registers) = (Vec::new(), Vec::new());
        for partition in partitions {
            match partition {
                Partition::Cells(number) => cells.push(*number),
                Partition::Register(number) => registers.push(*number),
                Partition::Counters => {}
            }
        }
        for (in_use, numbers) in [(&mut self.cells_in_use, cells), (&mut self.registers_in_use, registers)] {
            if !numbers.is_empty() {
                *in_use = numbers;
            }
        }
    }

    /// Returns the range of tokens to which a partition belongs. Returns `None` if there are no tables.
    fn range_of(&self, partition: Partition) -> Option<&RingRange> {
        let keyspace = self.schema.keyspaces.get(KEYSPACE)?;
        Some(keyspace.ring.range_of(token_of(&partition.key())))
    }

    /// Returns the nodes that store a partition. While the owners change, these are the old and the new ones.
    fn owners_of(&self, partition: Partition) -> &[NodeId] {
        self.range_of(partition).map_or(&[], |range| range.owners.as_slice())
    }

    /// Returns the old and the new owners of a partition. They are the same if the owners do not change.
    fn owner_groups(&self, partition: Partition) -> [&[NodeId]; 2] {
        match self.range_of(partition) {
            Some(range) => [range.old_owners(), range.new_owners()],
            None => [&[], &[]],
        }
    }

    /// Returns on how many owners a read can rely if it asks this number of them. An owner that has lost its data may
    /// have been the only one with a write, so that even all owners together lack this write now.
    fn reliable_owners(&self, partition: Partition, asked: usize) -> usize {
        if self.damaged.contains(&partition) { asked.min(self.owners - 1).max(1) } else { asked }
    }

    fn table_of(&self, partition: Partition) -> TableId {
        if partition == Partition::Counters { self.tables.counters } else { self.tables.rows }
    }
}
