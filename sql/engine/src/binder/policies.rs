//! Applies the policies of row level security. Source: the table "Policies Applied by Command Type" in PostgreSQL's manual.
//!
//! A scan gets the conditions for existing rows behind a barrier, so that no function of the statement sees a hidden row.
//! A change gets the conditions for its new rows as checks.

use std::mem::{replace, take};

use sql_syntax::{
    ast::{Expr, PolicyCommand, TriggerEvent},
    parse_expression,
};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    Binder, definitions::with_parameters, notes::POLICY_ROW, printer::print_expression, scope::table_relation,
};
use crate::{
    plan::{Node, PolicyChecks, Scalar, SecuredTable, TableSlots},
    row_security::chosen_policies,
    schema::{Policy, Table},
    stored_expression::{OWN_TABLE, Piece, StoredExpression},
    system::SessionState,
};

/// Says which of its conditions a policy contributes.
#[derive(Clone, Copy, PartialEq)]
enum Clause {
    Using,
    Check,
}

/// Checks a condition of a new policy, and returns its stored form.
pub(crate) fn store_policy_condition(
    state: &SessionState,
    table: &Table,
    expr: &Expr,
) -> SqlResult<StoredExpression> {
    let mut binder = Binder { notes: Some(Default::default()), is_defining: true, ..Binder::new(state) };
    binder.push_level("policy expressions");
    let first_slot = binder.allocate(table.columns.len())?.start;
    binder.add_aliased(
        table_relation(state, table, &table.name, first_slot),
        None,
        (POLICY_ROW, Some(table.oid)),
    )?;
    binder.condition("POLICY", expr)?;
    let notes = binder.notes.take().unwrap_or_default();
    print_expression(&binder, &notes, expr)
}

impl Binder<'_> {
    /// Returns the positions of the policies that apply to a table, unless all its rows are open.
    fn policies_of(&mut self, target: &TableSlots) -> SqlResult<Option<Vec<usize>>> {
        // A definition only needs the columns.
        if self.is_defining
            || !(target.table.row_security.is_enabled || self.state.rights.schema_update.is_some())
        {
            return Ok(None);
        }
        let (table, owner) = (target.table.clone(), self.view_owner());
        self.count_work(table.row_security.policies.len())?;
        let policies = chosen_policies(self.state, &table, owner)?;
        self.layout.secured_tables.push(SecuredTable { table, owner, policies: policies.clone() });
        Ok(policies)
    }

    /// Returns the conditions that a row must meet for a command. Those of restrictive policies come with their names.
    fn policy_conditions(
        &mut self,
        target: &TableSlots,
        command: PolicyCommand,
        clause: Clause,
    ) -> SqlResult<Vec<(Option<String>, Scalar)>> {
        let Some(chosen) = self.policies_of(target)? else { return Ok(Vec::new()) };
        let (mut permissive, mut conditions) = (Vec::new(), Vec::new());
        for position in chosen {
            let policy @ Policy { name, using, check, .. } = &target.table.row_security.policies[position];
            let stored = check.as_ref().filter(|_| clause == Clause::Check).or(using.as_ref());
            match stored.filter(|_| [PolicyCommand::All, command].contains(&policy.command)) {
                Some(stored) if policy.is_restrictive => {
                    conditions.push((Some(name.clone()), self.policy_condition(target, stored)?))
                }
                Some(stored) => permissive.push(self.policy_condition(target, stored)?),
                None => {}
            }
        }
        if permissive.is_empty() {
            conditions.clear();
        }
        conditions.insert(
            0,
            (None, if permissive.len() == 1 { permissive.remove(0) } else { Scalar::Or(permissive) }),
        );
        Ok(conditions)
    }

    /// Binds a stored condition, which sees no names of the statement.
    fn policy_condition(&mut self, target: &TableSlots, stored: &StoredExpression) -> SqlResult<Scalar> {
        let table = &target.table;
        let has_subquery = stored.0.iter().any(|piece| matches!(piece, Piece::Relation { .. }));
        if has_subquery && self.secured_tables.contains(&table.oid) {
            let message = format!("infinite recursion detected in policy for relation \"{}\"", table.name);
            return Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message));
        }
        let (text, constants) = with_parameters(self.state, table, stored)?;
        self.count_work(stored.0.len() + text.len() / 128)?;
        let outer = (
            take(&mut self.levels),
            replace(&mut self.constants, constants),
            self.locals.take(),
            replace(&mut self.is_stored, true),
        );
        let references = self.references.len();
        self.secured_tables.push(table.oid);
        self.push_level("policy expressions");
        let relation = table_relation(self.state, table, OWN_TABLE, target.first_slot);
        let condition = self
            .add_relation(relation)
            .and_then(|()| parse_expression(&text))
            .and_then(|expr| self.condition("POLICY", &expr));
        self.secured_tables.pop();
        self.references.truncate(references);
        (self.levels, self.constants, self.locals, self.is_stored) = outer;
        condition.map_err(SqlError::without_position)
    }

    /// Lets the scan of `target` within a tree produce only the rows that the policies of all these commands show.
    pub(super) fn hide_rows(
        &mut self,
        tree: &mut Node,
        target: &TableSlots,
        commands: &[PolicyCommand],
    ) -> SqlResult<()> {
        let mut conditions = Vec::new();
        for command in commands {
            let own = self.policy_conditions(target, *command, Clause::Using)?;
            conditions.extend(own.into_iter().flat_map(|(_, condition)| condition.into_conjuncts()));
        }
        if conditions.is_empty() {
            return Ok(());
        }
        self.policy_barriers.insert(target.first_slot, self.views.clone());
        tree.change_steps(|step| {
            if !conditions.is_empty() && step.own_slots() == [target.all()] {
                *step = take(step).filtered(take(&mut conditions)).behind_barrier();
            }
            Ok(())
        })
    }

    /// Returns the checks for the rows that a command writes. If the statement `reads` these rows, they must be visible too.
    pub(super) fn policy_checks(
        &mut self,
        target: &TableSlots,
        command: PolicyCommand,
        reads: bool,
    ) -> SqlResult<PolicyChecks> {
        let mut of_new_row = self.named_checks(target, command, Clause::Check, "")?;
        if reads {
            of_new_row.extend(self.named_checks(target, PolicyCommand::Select, Clause::Using, "")?);
        }
        Ok(PolicyChecks { of_old_row: Vec::new(), of_new_row })
    }

    /// Returns the checks for `ON CONFLICT DO UPDATE`, which fails instead of leaving out a hidden row.
    pub(super) fn conflict_checks(&mut self, target: &TableSlots) -> SqlResult<PolicyChecks> {
        let mut checks = self.policy_checks(target, PolicyCommand::Update, true)?;
        for command in [PolicyCommand::Update, PolicyCommand::Select] {
            checks.of_old_row.extend(self.named_checks(
                target,
                command,
                Clause::Using,
                " (USING expression)",
            )?);
        }
        Ok(checks)
    }

    /// Returns the checks for one action of `MERGE`, which fails instead of leaving out a row that it may see.
    pub(super) fn merge_checks(
        &mut self,
        target: &TableSlots,
        event: Option<TriggerEvent>,
    ) -> SqlResult<PolicyChecks> {
        match event {
            Some(TriggerEvent::Insert) => self.policy_checks(target, PolicyCommand::Insert, false),
            Some(TriggerEvent::Update) => self.conflict_checks(target),
            Some(_) => {
                let of_old_row =
                    self.named_checks(target, PolicyCommand::Delete, Clause::Using, " (USING expression)")?;
                Ok(PolicyChecks { of_old_row, of_new_row: Vec::new() })
            }
            None => Ok(PolicyChecks::default()),
        }
    }

    fn named_checks(
        &mut self,
        target: &TableSlots,
        command: PolicyCommand,
        clause: Clause,
        remark: &str,
    ) -> SqlResult<Vec<(String, Scalar)>> {
        let describe = |(name, condition): (Option<String>, Scalar)| {
            let name = name.map_or(String::new(), |name| format!(" \"{name}\""));
            (
                format!(
                    "new row violates row-level security policy{name}{remark} for table \"{}\"",
                    target.table.name
                ),
                condition,
            )
        };
        Ok(self.policy_conditions(target, command, clause)?.into_iter().map(describe).collect())
    }

    /// Fails if policies apply to the table of a statement that does not support them.
    pub(super) fn refuse_policies(&mut self, target: &TableSlots, statement: &str) -> SqlResult<()> {
        match self.policies_of(target)? {
            Some(_) => Err(SqlError::unsupported(format_args!("{statement} with row-level security"))),
            None => Ok(()),
        }
    }
}
