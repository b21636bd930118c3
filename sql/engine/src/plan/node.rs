//! The steps of a plan. Each step produces rows by filling slots.

use std::{ops::Range, sync::Arc};

use kv::LockMode;
use sql_syntax::ast::{LockWait, SetOperator};

use super::scalar::{Call, Scalar};
use crate::{schema::Table, system::SystemRelation};

/// A query: a step, and the values that each of its rows yields.
#[derive(Debug)]
pub(crate) struct Rows {
    pub(crate) node: Node,
    pub(crate) outputs: Vec<Scalar>,
}

/// A step of a plan. A `first_slot` is the first of the consecutive slots that the step fills.
#[derive(Debug)]
pub(crate) enum Node {
    /// One row without columns.
    OneRow,
    Values {
        rows: Vec<Vec<Scalar>>,
        first_slot: usize,
    },
    /// The rows that `COPY` has received.
    Input {
        first_slot: usize,
    },
    Scan(Box<Scan>),
    System {
        relation: &'static SystemRelation,
        first_slot: usize,
    },
    /// The rows of a common table (`WITH`), which is a subplan.
    Common {
        subplan: usize,
        first_slot: usize,
    },
    /// The rows that the last round of the recursive query with this `marker` has added.
    Working {
        marker: usize,
        first_slot: usize,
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
    /// Runs `right` again for each row of `left`. With `null_slots`, a row without a match is kept (`LEFT JOIN`).
    Loop {
        left: Box<Node>,
        right: Box<Node>,
        null_slots: Option<Range<usize>>,
    },
    Match(Box<Match>),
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
    Combine(Box<Combine>),
    Recursive(Box<Recursive>),
}

/// A table in a statement. It has one slot for each column, and then one for the key of the row.
#[derive(Clone, Debug)]
pub(crate) struct TableSlots {
    pub(crate) table: Arc<Table>,
    pub(crate) first_slot: usize,
}

impl TableSlots {
    pub(crate) fn columns(&self) -> Range<usize> {
        self.first_slot..self.key_slot()
    }

    pub(crate) fn key_slot(&self) -> usize {
        self.first_slot + self.table.columns.len()
    }
}

/// Reads rows of a table in the order of an index. It may produce rows that the statement's conditions exclude.
#[derive(Debug)]
pub(crate) struct Scan {
    pub(crate) target: TableSlots,
    pub(crate) path: AccessPath,
}

#[derive(Debug, Default)]
pub(crate) struct AccessPath {
    /// Position of the index in its table. Without one, all rows are read in the order of their keys.
    pub(crate) index: Option<usize>,
    /// Values of the index's first columns. At most one of them is a list.
    pub(crate) equal: Vec<KeyValue>,
    /// Bounds of the next column, each with `true` if it is inclusive.
    pub(crate) lower: Option<(Scalar, bool)>,
    pub(crate) upper: Option<(Scalar, bool)>,
}

#[derive(Debug)]
pub(crate) struct KeyValue {
    pub(crate) value: Scalar,
    /// `true` if the value is an array, and each of its elements is looked up.
    pub(crate) is_list: bool,
}

/// Calls set-returning functions for each input row. The n-th result has the n-th row of each function, or NULLs.
#[derive(Debug)]
pub(crate) struct Expand {
    pub(crate) input: Node,
    pub(crate) calls: Vec<(Call, Range<usize>)>,
    /// The slot for n.
    pub(crate) ordinality: Option<usize>,
}

/// Reads `right` once into a map by its keys, and looks up each row of `left` in the map.
#[derive(Debug)]
pub(crate) struct Match {
    pub(crate) left: Node,
    pub(crate) right: Node,
    pub(crate) right_slots: Range<usize>,
    /// Pairs of a left and a right expression that must be equal.
    pub(crate) keys: Vec<[Scalar; 2]>,
    pub(crate) conditions: Vec<Scalar>,
    /// `true` if left rows without a match are kept.
    pub(crate) keeps_left: bool,
    /// The left slots, if right rows without a match are kept too (`FULL JOIN`).
    pub(crate) keeps_right: Option<Range<usize>>,
}

/// Produces the first row of each group, together with the aggregates of the group.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) input: Node,
    pub(crate) input_slots: Range<usize>,
    /// Without keys there is exactly one group.
    pub(crate) keys: Vec<Scalar>,
    pub(crate) aggregates: Vec<Aggregate>,
}

#[derive(Debug, PartialEq)]
pub(crate) struct Aggregate {
    pub(crate) call: Call,
    pub(crate) is_distinct: bool,
    pub(crate) order: Vec<SortKey>,
    pub(crate) filter: Option<Scalar>,
    pub(crate) slot: usize,
}

/// Sorts the rows of its input, and computes the window functions that share this order.
#[derive(Debug)]
pub(crate) struct Window {
    pub(crate) input: Node,
    pub(crate) slots: Range<usize>,
    pub(crate) order: WindowOrder,
    /// Each call with the slot for its result.
    pub(crate) calls: Vec<(WindowCall, usize)>,
}

/// The content of `OVER (..)`. Rows are *peers* if all their keys are equal.
#[derive(Debug, PartialEq)]
pub(crate) struct WindowOrder {
    /// The keys of `PARTITION BY`, and then those of `ORDER BY`.
    pub(crate) keys: Vec<SortKey>,
    pub(crate) partition_keys: usize,
}

/// A call with the default frame, which reaches from the partition's first row to the current row's last peer.
#[derive(Debug, PartialEq)]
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

#[derive(Debug)]
pub(crate) struct Sort {
    pub(crate) input: Node,
    pub(crate) slots: Range<usize>,
    pub(crate) keys: Vec<SortKey>,
}

#[derive(Debug, PartialEq)]
pub(crate) struct SortKey {
    pub(crate) value: Scalar,
    pub(crate) is_descending: bool,
    pub(crate) nulls_first: bool,
}

#[derive(Debug)]
pub(crate) struct RowLock {
    pub(crate) target: TableSlots,
    pub(crate) mode: LockMode,
    pub(crate) wait: LockWait,
}

/// `UNION`, `INTERSECT` or `EXCEPT`.
#[derive(Debug)]
pub(crate) struct Combine {
    pub(crate) operator: SetOperator,
    pub(crate) is_all: bool,
    pub(crate) left: Rows,
    pub(crate) right: Rows,
    pub(crate) first_slot: usize,
}

/// Produces the rows of `initial`, and then those of `step` until a round adds none.
#[derive(Debug)]
pub(crate) struct Recursive {
    /// A slot that stands for the rows of the last round, so that what reads them counts as correlated.
    pub(crate) marker: usize,
    pub(crate) initial: Rows,
    pub(crate) step: Rows,
    pub(crate) is_all: bool,
    pub(crate) first_slot: usize,
}

impl Node {
    pub(crate) fn filtered(self, conditions: Vec<Scalar>) -> Node {
        if conditions.is_empty() { self } else { Node::Filter { input: Box::new(self), conditions } }
    }

    pub(crate) fn computing(self, values: Vec<(usize, Scalar)>) -> Node {
        if values.is_empty() { self } else { Node::Compute { input: Box::new(self), values } }
    }
}
