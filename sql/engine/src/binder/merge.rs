//! Binds `MERGE` as a join of its source with its table, and a list of actions for the joined rows.

use sql_syntax::ast::{MergeAction, MergeClause, MergeStatement, PolicyCommand, TriggerEvent};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Binder, Planned, modify::fit_positions, writable::Writable};
use crate::{
    access::Privilege,
    plan::{Action, JoinKind, MergeBranch, MergePlan, PolicyChecks, TableSlots},
};

/// Returns the change that an action makes, and the privilege for that.
fn event_of(action: &MergeAction) -> Option<(TriggerEvent, Privilege)> {
    match action {
        MergeAction::Insert { .. } => Some((TriggerEvent::Insert, Privilege::Insert)),
        MergeAction::Update(_) => Some((TriggerEvent::Update, Privilege::Update)),
        MergeAction::Delete => Some((TriggerEvent::Delete, Privilege::Delete)),
        MergeAction::Nothing => None,
    }
}

impl Binder<'_> {
    pub(super) fn merge(&mut self, merge: &MergeStatement) -> SqlResult<Planned> {
        if merge.with.as_ref().is_some_and(|with| with.is_recursive) {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                "WITH RECURSIVE is not supported for MERGE statement",
            ));
        }
        self.push_level("FROM");
        self.with_clause(merge.with.as_ref())?;
        let mut privileges = Vec::from_iter(
            merge
                .clauses
                .iter()
                .filter_map(|clause| Some(event_of(&clause.action)?.1))
                .chain([Privilege::Select]),
        );
        privileges.sort_unstable();
        privileges.dedup();
        let writable = self.writable(&merge.table, &privileges)?;
        if writable.view.is_some() || writable.table.is_view() || writable.table.is_topic() {
            return Err(SqlError::unsupported("MERGE into a view or a topic"));
        }
        let source = self.sources(None, std::slice::from_ref(&merge.source))?;
        // The clauses for rows without a match do not see the table.
        let mut branches = self.branches(merge, &writable, None)?;
        let kind = if branches.is_empty() { JoinKind::Inner } else { JoinKind::Left };
        let target = self.add_target(&writable, merge.alias.as_deref())?;
        let (mut rows, condition) =
            (self.scan(target.clone())?, self.condition("JOIN/ON", &merge.condition)?);
        self.hide_rows(&mut rows, &target, &[PolicyCommand::Select])?;
        branches.extend(self.branches(merge, &writable, Some(&target))?);
        for branch in &mut branches {
            branch.checks = self.merge_checks(&target, branch.event)?;
        }
        Ok((
            Action::Merge(MergePlan {
                target,
                source: source.joined(kind, rows, condition.into_conjuncts()),
                branches,
            }),
            None,
        ))
    }

    /// Binds the clauses for rows with a match, or for those without one.
    fn branches(
        &mut self,
        merge: &MergeStatement,
        writable: &Writable,
        matched: Option<&TableSlots>,
    ) -> SqlResult<Vec<MergeBranch>> {
        let (table, is_matched, mut branches) = (&*writable.table, matched.is_some(), Vec::new());
        for MergeClause { condition, action, .. } in
            merge.clauses.iter().filter(|clause| clause.is_matched == is_matched)
        {
            self.count_work(table.columns.len())?;
            let condition =
                condition.as_ref().map(|condition| self.condition("WHEN", condition)).transpose()?;
            let assignments = match action {
                MergeAction::Insert { columns, overriding, values } => {
                    let mut positions = writable.positions(columns)?;
                    fit_positions(&mut positions, values.len(), columns)?;
                    let mut row = Vec::from_iter(
                        (0..table.columns.len()).map(|position| (position, self.default_of(table, position))),
                    );
                    for (position, value) in
                        positions.iter().zip(self.inserted_row(table, &positions, values, *overriding)?)
                    {
                        row[*position].1 = value;
                    }
                    self.count_work(row.iter().map(|(_, value)| value.size()).sum()).map(|()| row)?
                }
                MergeAction::Update(list) => {
                    let target = matched.ok_or_else(|| SqlError::internal("UPDATE needs a matched row"))?;
                    let assignments = self.assignments(writable, target, list)?;
                    self.check_constant_key(table, &assignments).map(|()| assignments)?
                }
                MergeAction::Delete | MergeAction::Nothing => Vec::new(),
            };
            branches.push(MergeBranch {
                is_matched,
                condition,
                event: event_of(action).map(|(event, _)| event),
                assignments,
                checks: PolicyChecks::default(),
            });
        }
        Ok(branches)
    }
}
