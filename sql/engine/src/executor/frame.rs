//! The values of a running statement: its slots, and the results of subqueries that are computed only once.

use std::{collections::BTreeMap, rc::Rc};

use sql_types::Datum;

use super::{Rare, hash_table::HashState};
use crate::{
    interruption::RunResult,
    limits::Reservation,
    plan::{Layout, TableSlots},
    spill::KeptRows,
};

/// Tells a step whether its consumer wants more rows.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Flow {
    Continue,
    Stop,
}

/// Consumes the row that is in the slots.
pub(super) type Consumer<'c, 'p> = &'c mut dyn FnMut(&mut Frame<'p>) -> RunResult<Flow>;

pub(super) struct Frame<'p> {
    pub(super) layout: &'p Layout,
    pub(super) slots: Vec<Datum>,
    /// The value of [`Scalar::Operand`](crate::plan::Scalar::Operand).
    pub(super) operand: Datum,
    /// The values of [`Scalar::Once`](crate::plan::Scalar::Once) so far, by their numbers.
    pub(super) constants: Vec<Option<Datum>>,
    /// Room for a key that is looked up, which saves an allocation for each row.
    pub(super) key: Vec<u8>,
    pub(super) kept: Rare<KeptResults>,
}

/// Holds the results of steps and subqueries that a statement uses several times.
#[derive(Default)]
pub(super) struct KeptResults {
    /// The tables of hash steps, by the address of the step.
    pub(super) hash_tables: BTreeMap<usize, HashState>,
    /// The values of subqueries that are not correlated, by subplan.
    pub(super) values: BTreeMap<usize, (Datum, Reservation)>,
    /// The rows of common tables that are still current, by subplan.
    pub(super) common_rows: BTreeMap<usize, Rc<KeptRows>>,
    /// The rows of the last round of each recursive query, by marker.
    pub(super) working_rows: BTreeMap<usize, Rc<KeptRows>>,
    /// The rows of system relations, by OID.
    pub(super) system_rows: BTreeMap<u32, Rc<KeptRows>>,
}

impl<'p> Frame<'p> {
    pub(super) fn new(layout: &'p Layout) -> Frame<'p> {
        Frame {
            layout,
            slots: vec![Datum::Null; layout.slot_count],
            operand: Datum::Null,
            constants: Vec::new(),
            key: Vec::new(),
            kept: Rare::default(),
        }
    }

    pub(super) fn save(&self, slots: &[usize]) -> impl Iterator<Item = Datum> {
        slots.iter().map(|slot| self.slots[*slot].clone())
    }

    /// Puts back what [`Frame::save`] has returned.
    pub(super) fn restore(&mut self, slots: &[usize], saved: &[Datum]) {
        for (slot, value) in slots.iter().zip(saved) {
            self.slots[*slot] = value.clone();
        }
    }

    pub(super) fn set_row(&mut self, first_slot: usize, row: &[Datum]) {
        self.slots[first_slot..][..row.len()].clone_from_slice(row);
    }

    /// Returns the key of the current row of a table.
    pub(super) fn row_key(&self, target: &TableSlots) -> &[u8] {
        if let Datum::Bytes(key) = &self.slots[target.key_slot()] { key } else { &[] }
    }

    pub(super) fn set_null(&mut self, slots: impl Iterator<Item = usize>) {
        slots.for_each(|slot| self.slots[slot] = Datum::Null);
    }
}

/// Calls `body` for each item, until it fails or asks to stop.
pub(super) fn for_each<T>(
    items: impl IntoIterator<Item = T>,
    mut body: impl FnMut(T) -> RunResult<Flow>,
) -> RunResult<Flow> {
    for item in items {
        if body(item)? == Flow::Stop {
            return Ok(Flow::Stop);
        }
    }
    Ok(Flow::Continue)
}
