//! Plans batches, and checks which statements may be in a batch together.

use std::sync::Arc;

use super::{Planned, WritePlan, marker_of, plan_write, using};
use crate::{
    cql_error::CqlError,
    planner::{BindScope, StatementPlan, Value, value::MarkerBinder},
    syntax::{Batch, BatchKind},
};

#[derive(Clone, Debug)]
pub(crate) struct BatchPlan {
    pub(crate) kind: BatchKind,
    /// Timestamp of all statements that have no timestamp of their own.
    pub(crate) timestamp: Option<Value>,
    pub(crate) statements: Vec<Arc<WritePlan>>,
}

impl BatchPlan {
    /// Returns the error for a batch that contains a statement other than INSERT, UPDATE or DELETE.
    pub(crate) fn wrong_statement() -> CqlError {
        CqlError::invalid(
            "Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed.",
        )
    }

    /// Returns true if any of the statements has an IF clause.
    pub(crate) fn is_conditional(&self) -> bool {
        self.statements.iter().any(|statement| statement.is_conditional())
    }

    /// Checks that the statements may be in one batch.
    ///
    /// # Errors
    /// Fails with Cassandra's error for the first rule that the batch violates.
    pub(crate) fn check(&self) -> Result<(), CqlError> {
        let refuse = |text: &str| Err(CqlError::invalid(text));
        let is_conditional = self.is_conditional();
        let is_counter = |statement: &Arc<WritePlan>| statement.table.is_counter;
        let has_counters = self.statements.iter().any(is_counter);
        let has_others = !self.statements.iter().all(is_counter);
        if self.timestamp.is_some() {
            if is_conditional {
                return refuse("Cannot provide custom timestamp for conditional BATCH");
            }
            if self.kind == BatchKind::Counter {
                return refuse("Cannot provide custom timestamp for counter BATCH");
            }
            if self.statements.iter().any(|statement| statement.timestamp.is_some()) {
                return refuse("Timestamp must be set either on BATCH or individual statements");
            }
            if has_counters {
                return refuse("Cannot provide custom timestamp for a BATCH containing counters");
            }
        }
        if self.kind == BatchKind::Counter && has_others {
            return refuse("Cannot include non-counter statement in a counter batch");
        }
        if has_counters && has_others {
            return refuse("Counter and non-counter mutations cannot exist in the same batch");
        }
        if self.kind == BatchKind::Logged && has_counters {
            return refuse("Cannot include a counter statement in a logged batch");
        }
        if is_conditional && !self.has_one_table() {
            return refuse("Batch with conditions cannot span multiple tables");
        }
        Ok(())
    }

    fn has_one_table(&self) -> bool {
        self.statements.windows(2).all(|pair| pair[0].table_id == pair[1].table_id)
    }
}

pub(in crate::planner) fn batch(
    batch: &Batch,
    scope: &BindScope<'_>,
    marker_binder: &mut MarkerBinder,
) -> Planned {
    let mut statements = Vec::with_capacity(batch.statements.len());
    for statement in &batch.statements {
        statements.push(Arc::new(plan_write(statement, scope, marker_binder)?));
    }
    let (timestamp, ttl) = using(&batch.using.timestamp, &batch.using.ttl, marker_binder)?;
    if ttl.is_some() {
        return Err(CqlError::invalid("Global TTL on the BATCH statement is not supported."));
    }
    let plan = BatchPlan { kind: batch.kind, timestamp, statements };
    plan.check()?;
    let Some(first) = plan.statements.first() else {
        return Ok((StatementPlan::Batch(Arc::new(plan)), None));
    };
    // Clients get the metadata of all markers as if they belonged to the table of the first statement.
    let metadata = first.table.clone();
    if plan.has_one_table() {
        // If several statements have markers for the same column of the partition key, the last one counts.
        let marker = |column: usize| {
            plan.statements.iter().rev().find_map(|statement| marker_of(&statement.keys[column]))
        };
        marker_binder.route_by((0..metadata.partition_len).map(marker));
    }
    Ok((StatementPlan::Batch(Arc::new(plan)), Some(metadata)))
}
