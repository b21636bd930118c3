//! The definition of a trigger, which is a part of its table.

use serde::{Deserialize, Serialize};
use sql_syntax::ast::{TriggerEvent, TriggerTiming};

use super::Deferral;
use crate::stored_expression::StoredExpression;

/// The OIDs of the built-in trigger functions.
pub(crate) const SKIP_REDUNDANT_UPDATES: u32 = 1291;
pub(crate) const UPDATE_VECTOR: u32 = 3752;
pub(crate) const BUILT_IN_TRIGGERS: [(u32, &str); 3] = [
    (SKIP_REDUNDANT_UPDATES, "suppress_redundant_updates_trigger"),
    (UPDATE_VECTOR, "tsvector_update_trigger"),
    (3753, "tsvector_update_trigger_column"),
];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Trigger {
    pub(crate) oid: u32,
    pub(crate) name: String,
    pub(crate) timing: TriggerTiming,
    /// In ascending order.
    pub(crate) events: Vec<TriggerEvent>,
    /// The positions of the columns after `UPDATE OF`.
    pub(crate) columns: Vec<usize>,
    pub(crate) is_for_each_row: bool,
    /// The condition of `WHEN`, which reads the relations `old` and `new`.
    pub(crate) condition: Option<StoredExpression>,
    pub(crate) function: u32,
    pub(crate) arguments: Vec<String>,
    /// The names under which the function sees all old rows and all new rows.
    pub(crate) transition_tables: [Option<String>; 2],
    pub(crate) is_constraint: bool,
    pub(crate) deferral: Option<Deferral>,
    /// Says whether it fires unless the session is a replica (`O`), only then (`R`), always (`A`) or never (`D`).
    pub(crate) firing: char,
    pub(crate) comment: Option<String>,
}

impl Trigger {
    /// Lists the OIDs of the definitions that the trigger names.
    pub(crate) fn objects(&self) -> impl Iterator<Item = u32> {
        self.condition
            .iter()
            .flat_map(StoredExpression::objects)
            .chain((!self.is_built_in()).then_some(self.function))
    }

    pub(crate) fn is_built_in(&self) -> bool {
        BUILT_IN_TRIGGERS.iter().any(|own| own.0 == self.function)
    }

    /// Returns whether the trigger names a column of its table.
    pub(crate) fn uses(&self, position: usize) -> bool {
        self.columns.contains(&position)
            || self.condition.iter().flat_map(StoredExpression::read_columns).any(|(_, own)| own == position)
    }

    pub(crate) fn has_transitions(&self) -> bool {
        self.transition_tables.iter().any(Option::is_some)
    }

    pub(crate) fn timing_name(&self) -> &'static str {
        match self.timing {
            TriggerTiming::Before => "BEFORE",
            TriggerTiming::After => "AFTER",
            TriggerTiming::InsteadOf => "INSTEAD OF",
        }
    }

    pub(crate) fn level_name(&self) -> &'static str {
        if self.is_for_each_row { "ROW" } else { "STATEMENT" }
    }
}

pub(crate) fn event_name(event: TriggerEvent) -> &'static str {
    match event {
        TriggerEvent::Insert => "INSERT",
        TriggerEvent::Delete => "DELETE",
        TriggerEvent::Update => "UPDATE",
        TriggerEvent::Truncate => "TRUNCATE",
    }
}
