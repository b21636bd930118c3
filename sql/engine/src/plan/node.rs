//! The steps of a plan. Each step produces rows by filling slots.

use std::{ops::Range, sync::Arc};

use kv::LockMode;
use sql_syntax::ast::{FrameShape, LockWait, SetOperator};

use super::{
    access_path::AccessPath,
    bound_index::BoundIndex,
    scalar::{Call, Scalar},
};
use crate::{schema::Table, system::SystemRelation};

/// A query: a step, and the values that each of its rows yields.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rows {
    pub(crate) node: Node,
    pub(crate) outputs: Vec<Scalar>,
}

/// A step of a plan.
///
/// The binder writes scans of whole tables and joins as loops. The optimizer chooses access paths, adds [`struct@Hash`] steps
/// and sets the estimates. The lists called `kept` are filled last, with the slots that later steps read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Node {
    pub(crate) kind: NodeKind,
    pub(crate) estimate: Estimate,
}

/// Estimates the rows and the cost of one run of a step, including its inputs. Reading one row of a table costs 1.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Estimate {
    pub(crate) rows: f64,
    /// The cost before the first row.
    pub(crate) startup_cost: f64,
    pub(crate) total_cost: f64,
}

#[derive(Clone, Debug, Default)]
pub(crate) enum NodeKind {
    /// One row without columns.
    #[default]
    OneRow,
    Values {
        rows: Vec<Vec<Scalar>>,
        slots: Range<usize>,
    },
    /// The rows that `COPY` has received.
    Input {
        slots: Range<usize>,
    },
    Scan(Box<Scan>),
    System {
        relation: &'static SystemRelation,
        slots: Range<usize>,
    },
    /// The rows of a common table (`WITH`), which is a subplan.
    Common {
        subplan: usize,
        slots: Range<usize>,
        /// The slots of outer queries that the subplan reads.
        outer_slots: Vec<usize>,
        is_volatile: bool,
    },
    /// The rows that the last round of the recursive query with this `marker` has added.
    Working {
        marker: usize,
        slots: Range<usize>,
    },
    Filter {
        input: Box<Node>,
        conditions: Vec<Scalar>,
    },
    /// Stores the value of each expression in its slot.
    Compute {
        input: Box<Node>,
        values: Vec<(usize, Scalar)>,
    },
    Expand(Box<Expand>),
    Join(Box<Join>),
    Hash(Box<Hash>),
    Group(Box<Group>),
    Window(Box<Window>),
    Sort(Box<Sort>),
    /// Keeps the first of all rows with equal keys.
    Distinct {
        input: Box<Node>,
        keys: Vec<Scalar>,
    },
    Lock {
        input: Box<Node>,
        locks: Vec<RowLock>,
    },
    Limit {
        input: Box<Node>,
        offset: Option<Scalar>,
        count: Option<Scalar>,
    },
    /// Forgets the rows of these common tables before each run, because they depend on an outer query.
    Renew {
        input: Box<Node>,
        subplans: Vec<usize>,
    },
    Combine(Box<Combine>),
    Recursive(Box<Recursive>),
}

/// A table in a statement. It has one slot for each column, and then one for the key of the row.
///
/// A partitioned table also has one for the OID of the row's partition.
#[derive(Clone, Debug)]
pub(crate) struct TableSlots {
    pub(crate) table: Arc<Table>,
    pub(crate) first_slot: usize,
}

impl TableSlots {
    pub(crate) fn columns(&self) -> Range<usize> {
        self.first_slot..self.key_slot()
    }

    pub(crate) fn all(&self) -> Range<usize> {
        self.first_slot..self.partition_slot().unwrap_or(self.key_slot()) + 1
    }

    pub(crate) fn partition_slot(&self) -> Option<usize> {
        self.table.partitioning.as_ref().map(|_| self.key_slot() + 1)
    }

    pub(crate) fn key_slot(&self) -> usize {
        self.first_slot + self.table.columns.len()
    }
}

/// Reads rows of a table.
#[derive(Clone, Debug)]
pub(crate) struct Scan {
    pub(crate) target: TableSlots,
    /// The keys and the predicate of each index of the table.
    pub(crate) indexes: Arc<[BoundIndex]>,
    /// For each slot of the table, whether a later step reads it. The other columns are not decoded.
    pub(crate) is_needed: Vec<bool>,
    /// Conditions that do not depend on the row. Unless all hold, nothing is read.
    pub(crate) preconditions: Vec<Scalar>,
    /// The ranges that are read. A row that is in several of them is produced once.
    pub(crate) paths: Vec<AccessPath>,
}

/// Calls set-returning functions for each input row. The n-th result has the n-th row of each function, or NULLs.
#[derive(Clone, Debug)]
pub(crate) struct Expand {
    pub(crate) input: Node,
    pub(crate) calls: Vec<(Call, Range<usize>)>,
    /// The slot for n.
    pub(crate) ordinality: Option<usize>,
}

/// Runs `right` for each row of `left`. Two rows match if all conditions hold.
#[derive(Clone, Debug)]
pub(crate) struct Join {
    pub(crate) kind: JoinKind,
    pub(crate) left: Node,
    /// The optimizer makes this a [`struct@Hash`] for each full join.
    pub(crate) right: Node,
    pub(crate) conditions: Vec<Scalar>,
    /// The slots of the left side and of the right side that become NULL beside a row without a match.
    pub(crate) kept: [Vec<usize>; 2],
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum JoinKind {
    Inner,
    /// Also produces the left rows without a match.
    Left,
    /// Also produces the rows of both sides without a match.
    Full,
    /// Produces each left row that has a match once.
    Semi,
    /// Produces only the left rows without a match.
    Anti,
}

/// Reads its input once into a hash table. Each run produces the rows whose keys have the current values.
#[derive(Clone, Debug)]
pub(crate) struct Hash {
    pub(crate) input: Node,
    /// Conditions that do not depend on the input. Unless all hold, nothing is looked up.
    pub(crate) preconditions: Vec<Scalar>,
    /// Pairs of expressions that must be equal: the value that is looked up, and the key of the input's row.
    pub(crate) keys: Vec<[Scalar; 2]>,
    /// `true` if the table stays until the statement ends. Otherwise it ends with the join whose right side it is.
    pub(crate) is_shared: bool,
    /// Number of runs that search the input itself before the table is built, because no more runs may follow.
    pub(crate) direct_runs: usize,
    pub(crate) kept: Vec<usize>,
}

/// Produces the first row of each group, together with the aggregates of the group.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub(crate) input: Node,
    pub(crate) kept: Vec<usize>,
    /// Without keys there is exactly one group.
    pub(crate) keys: Vec<Scalar>,
    pub(crate) aggregates: Vec<Aggregate>,
    /// A key by which the input is sorted. The groups so far are complete whenever its value changes.
    pub(crate) sorted_by: Option<SortKey>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Aggregate {
    pub(crate) call: Call,
    pub(crate) is_distinct: bool,
    pub(crate) order: Vec<SortKey>,
    /// `true` if the aggregate uses only the rows that tie with the first row on the first sort key.
    /// Rows with NULL in that key are skipped. Implements `HAVING MIN` and `HAVING MAX`.
    pub(crate) takes_first_peers: bool,
    pub(crate) filter: Option<Scalar>,
    pub(crate) slot: usize,
}

/// Sorts the rows of its input, and computes the window functions that share this order.
#[derive(Clone, Debug)]
pub(crate) struct Window {
    pub(crate) input: Node,
    pub(crate) kept: Vec<usize>,
    pub(crate) order: WindowOrder,
    /// Each call with the slot for its result.
    pub(crate) calls: Vec<(WindowCall, usize)>,
}

/// The content of `OVER (..)`. Rows are *peers* if all their keys are equal.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct WindowOrder {
    /// The keys of `PARTITION BY`, and then those of `ORDER BY`.
    pub(crate) keys: Vec<SortKey>,
    pub(crate) partition_keys: usize,
    pub(crate) frame: FrameShape,
    /// Has [`FRAME_VALUES`] expressions if an edge of the frame has an offset, and otherwise none.
    pub(crate) frame_values: Vec<Scalar>,
}

/// A frame has the offsets of its start and its end. With `RANGE`, it also has the key plus or minus each offset, and the key.
pub(crate) const FRAME_VALUES: usize = 5;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum WindowCall {
    Function(WindowFunction, Vec<Scalar>),
    Aggregate { call: Call, filter: Option<Scalar> },
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    Lag,
    Lead,
    FirstValue,
    LastValue,
    NthValue,
}

impl WindowCall {
    /// Lists the expressions that are evaluated for each row: the arguments, and then the filter.
    pub(crate) fn inputs(&self) -> impl Iterator<Item = &Scalar> {
        let (arguments, filter) = match self {
            WindowCall::Function(_, arguments) => (arguments, &None),
            WindowCall::Aggregate { call, filter } => (&call.arguments, filter),
        };
        arguments.iter().chain(filter)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Sort {
    pub(crate) input: Node,
    pub(crate) kept: Vec<usize>,
    pub(crate) keys: Vec<SortKey>,
    /// Number of leading keys by which the input is sorted already.
    pub(crate) presorted_keys: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SortKey {
    pub(crate) value: Scalar,
    pub(crate) is_descending: bool,
    pub(crate) nulls_first: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct RowLock {
    pub(crate) target: TableSlots,
    pub(crate) mode: LockMode,
    pub(crate) wait: LockWait,
}

/// `UNION`, `INTERSECT` or `EXCEPT`.
#[derive(Clone, Debug)]
pub(crate) struct Combine {
    pub(crate) operator: SetOperator,
    pub(crate) is_all: bool,
    /// Only `UNION` can have more than two inputs.
    pub(crate) sides: Vec<Rows>,
    pub(crate) slots: Range<usize>,
}

/// Produces the rows of `initial`, and then those of `step` until a round adds none.
#[derive(Clone, Debug)]
pub(crate) struct Recursive {
    /// A slot that stands for the rows of the last round, so that what reads them counts as correlated.
    pub(crate) marker: usize,
    pub(crate) initial: Rows,
    pub(crate) step: Rows,
    pub(crate) is_all: bool,
    pub(crate) slots: Range<usize>,
}

impl Scan {
    /// Returns the order of the entries of an index. Those with equal values are in the order of the primary key.
    pub(crate) fn entry_order(&self, position: usize) -> Vec<SortKey> {
        let (table, index) = (&self.target.table, &self.target.table.indexes[position]);
        let own = self.indexes[position].keys.iter().zip(&index.columns).map(|(value, column)| SortKey {
            value: value.clone(),
            is_descending: column.is_descending,
            nulls_first: column.nulls_first,
        });
        let of_row = table
            .primary_key()
            .filter(|_| index.storage.is_some())
            .into_iter()
            .flat_map(|key| key.positions().zip(&key.columns));
        let sort_key = |(position, column): (usize, &crate::schema::IndexedColumn)| SortKey {
            value: Scalar::Slot(self.target.first_slot + position),
            is_descending: column.is_descending,
            nulls_first: column.nulls_first,
        };
        own.chain(of_row.map(sort_key)).collect()
    }
}

impl From<NodeKind> for Node {
    fn from(kind: NodeKind) -> Node {
        Node { kind, estimate: Estimate::default() }
    }
}

/// Builds steps without estimates.
impl Node {
    pub(crate) fn scan(target: TableSlots, indexes: Arc<[BoundIndex]>) -> Node {
        let (is_needed, paths) = (vec![true; target.all().len()], vec![AccessPath::default()]);
        NodeKind::Scan(Box::new(Scan { target, indexes, is_needed, preconditions: Vec::new(), paths })).into()
    }

    /// Adds conditions. They join those of the last step if that is a filter.
    pub(crate) fn filtered(mut self, mut conditions: Vec<Scalar>) -> Node {
        match &mut self.kind {
            NodeKind::Filter { conditions: own, .. } => own.append(&mut conditions),
            _ if conditions.is_empty() => {}
            _ => return NodeKind::Filter { input: Box::new(self), conditions }.into(),
        }
        self
    }

    pub(crate) fn computing(self, values: Vec<(usize, Scalar)>) -> Node {
        if values.is_empty() { self } else { NodeKind::Compute { input: Box::new(self), values }.into() }
    }

    pub(crate) fn joined(self, kind: JoinKind, right: Node, conditions: Vec<Scalar>) -> Node {
        NodeKind::Join(Box::new(Join { kind, left: self, right, conditions, kept: Default::default() }))
            .into()
    }

    /// Adds a limit that takes all rows. Only conditions that [cannot fail](Scalar::is_leakproof) move below it.
    pub(crate) fn behind_barrier(self) -> Node {
        NodeKind::Limit { input: Box::new(self), offset: None, count: None }.into()
    }

    pub(crate) fn sorted(self, keys: Vec<SortKey>) -> Node {
        NodeKind::Sort(Box::new(Sort { input: self, kept: Vec::new(), keys, presorted_keys: 0 })).into()
    }

    pub(crate) fn grouped(self, keys: Vec<Scalar>, aggregates: Vec<Aggregate>) -> Node {
        NodeKind::Group(Box::new(Group { input: self, kept: Vec::new(), keys, aggregates, sorted_by: None }))
            .into()
    }
}
