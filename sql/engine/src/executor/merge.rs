//! Runs `MERGE`. Like the other changes, it finds all its rows before it writes one.

use std::collections::BTreeSet;

use bytes::Bytes;
use sql_syntax::ast::TriggerEvent;
use sql_types::{SqlError, SqlState};

use super::{
    Executor,
    frame::{Flow, Frame},
    modify::{positions, rules_of},
    references::ReferenceQueue,
};
use crate::{interruption::RunResult, plan::MergePlan, rows::StoredRow};

impl Executor<'_> {
    /// Returns the number of changed rows.
    pub(super) fn merge<'p>(
        &mut self,
        plan: &MergePlan,
        frame: &mut Frame<'p>,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<u64> {
        let (target, rules) = (&plan.target, rules_of(frame.layout, plan.target.table.oid)?);
        let assigned = Vec::from_iter(
            plan.branches
                .iter()
                .filter(|branch| branch.is_matched)
                .flat_map(|branch| positions(Some(&branch.assignments))),
        );
        for event in [TriggerEvent::Insert, TriggerEvent::Update, TriggerEvent::Delete] {
            if plan.branches.iter().any(|branch| branch.event == Some(event)) {
                self.begin_change(rules, event, &assigned)?;
            }
        }
        let (mut changes, mut seen) = (Vec::new(), BTreeSet::new());
        self.run(&plan.source, frame, &mut |frame| {
            let key = Some(Bytes::copy_from_slice(frame.row_key(target))).filter(|key| !key.is_empty());
            for branch in plan.branches.iter().filter(|branch| branch.is_matched == key.is_some()) {
                if !self.holds(branch.condition.as_slice(), frame)? {
                    continue;
                }
                let Some(event) = branch.event else { break };
                if key.as_ref().is_some_and(|key| !seen.insert(key.clone())) {
                    return Err(SqlError::new(
                        SqlState::CARDINALITY_VIOLATION,
                        "MERGE command cannot affect row a second time",
                    )
                    .with_hint("Ensure that not more than one source row matches any one target row.")
                    .into());
                }
                let new = (event != TriggerEvent::Delete)
                    .then(|| self.assigned_row(target, &branch.assignments, frame))
                    .transpose()?;
                let old = key.map(|key| StoredRow { key, values: frame.slots[target.columns()].to_vec() });
                old.iter()
                    .map(|old| &old.values)
                    .chain(&new)
                    .try_for_each(|row| self.row_memory.borrow_mut().add_row(row))?;
                changes.push((old, new));
                break;
            }
            Ok(Flow::Continue)
        })?;
        let mut count = 0;
        for change in changes {
            match change {
                (old, Some(mut new)) => {
                    if !self.prepare_row(rules, old.as_ref(), &mut new, &assigned)? {
                        continue;
                    }
                    self.write_row(rules, old, new, &assigned, queue)?;
                }
                (Some(old), None) if self.fire_before_row(rules, Some(&old.values), None, &[])? => {
                    self.delete_row(rules, old, queue)?
                }
                _ => continue,
            }
            count += 1;
        }
        Ok(count)
    }
}
