//! Runs `MERGE`.

use bytes::Bytes;
use sql_syntax::ast::TriggerEvent;
use sql_types::{Datum, SqlError, SqlState};

use super::{
    Executor,
    frame::{Flow, Frame},
    modify::{positions, rules_of, writes_at_once},
    pending_changes::{PendingChanges, RowChange},
    references::ReferenceQueue,
};
use crate::{
    interruption::RunResult,
    plan::{MergePlan, PolicyChecks},
    rows::StoredRow,
};

/// Returns the positions of the columns that any branch updates.
pub(super) fn assigned_columns(plan: &MergePlan) -> Vec<usize> {
    plan.branches
        .iter()
        .filter(|branch| branch.is_matched)
        .flat_map(|branch| positions(Some(&branch.assignments)))
        .collect()
}

fn repetition_error() -> SqlError {
    SqlError::new(SqlState::CARDINALITY_VIOLATION, "MERGE command cannot affect row a second time")
        .with_hint("Ensure that not more than one source row matches any one target row.")
}

impl Executor<'_> {
    /// Returns the number of changed rows.
    pub(super) fn merge<'p>(
        &self,
        plan: &MergePlan,
        frame: &mut Frame<'p>,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<u64> {
        let (target, rules) = (&plan.target, rules_of(frame.layout, plan.target.table.oid)?);
        let assigned = assigned_columns(plan);
        let (layout, mut count) = (frame.layout, 0);
        let mut write = |old: Option<StoredRow>,
                         mut new: Option<Vec<Datum>>,
                         checks: &PolicyChecks,
                         frame: &mut Frame<'p>|
         -> RunResult<()> {
            if let Some(homes) = self.prepare_change(layout, rules, old.as_ref(), new.as_mut(), &assigned)? {
                new.iter_mut()
                    .try_for_each(|new| self.check_policies(&checks.of_new_row, target, new, frame))?;
                self.write_change(rules, homes, old, new, &assigned, queue)?;
                count += 1;
            }
            Ok(())
        };
        let (mut changes, is_at_once) =
            (PendingChanges::new(&self.services.spill), writes_at_once(frame.layout));
        self.run(&plan.source, frame, &mut |frame| {
            let key = Some(Bytes::copy_from_slice(frame.row_key(target))).filter(|key| !key.is_empty());
            for (number, branch) in
                (0..).zip(&plan.branches).filter(|(_, branch)| branch.is_matched == key.is_some())
            {
                if !self.holds(branch.condition.as_slice(), frame)? {
                    continue;
                }
                let Some(event) = branch.event else { break };
                if key.as_ref().is_some_and(|key| !changes.note(key)) {
                    return Err(repetition_error().into());
                }
                let new = (event != TriggerEvent::Delete)
                    .then(|| self.assigned_row(target, &branch.assignments, frame))
                    .transpose()?;
                let mut old =
                    key.map(|key| StoredRow { key, values: frame.slots[target.columns()].to_vec() });
                old.iter_mut().try_for_each(|old| {
                    self.check_policies(&branch.checks.of_old_row, target, &mut old.values, frame)
                })?;
                if is_at_once {
                    return write(old, new, &branch.checks, frame).map(|()| Flow::Continue);
                }
                changes.push(RowChange { old, new, others: vec![Datum::Int(number)] })?;
                break;
            }
            Ok(Flow::Continue)
        })?;
        changes.drain(
            || Err(repetition_error()),
            |RowChange { old, new, others }| {
                let number = others[0].as_int().unwrap_or_default() as usize;
                write(old, new, &plan.branches[number].checks, frame)
            },
        )?;
        Ok(count)
    }
}
