//! Binds what differs in Spanner's dialect of PostgreSQL: integers of 64 bits, constant keys, and the commit timestamp.

use std::collections::BTreeSet;

use sql_functions::{ResolvedFunction, googlesql};
use sql_syntax::{
    Dialect,
    ast::{CallExpr, Expr, ExprKind, GoogleSqlExpr},
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{Binder, Typed, error_at, types_of};
use crate::{
    plan::{Scalar, SpecialFunction},
    schema::{ColumnDefault, INFORMATION_SCHEMA, SPANNER_INFORMATION_SCHEMA, Table},
    system::{SystemRelation, find_relation},
};

fn is_pending_commit_timestamp(call: &CallExpr) -> bool {
    call.name.schema.as_deref() == Some("spanner")
        && call.name.name == "pending_commit_timestamp"
        && call.arguments.is_empty()
}

fn commit_timestamp(at: usize) -> Typed {
    Typed::new(Scalar::Special(SpecialFunction::CommitTimestamp, Vec::new()), SqlType::TIMESTAMPTZ, at)
}

/// Returns whether a call names a function of the schema `spanner` that works like the one of GoogleSQL.
pub(super) fn is_shared_function(call: &CallExpr) -> bool {
    call.name.schema.as_deref() == Some("spanner")
        && matches!(&*call.name.name, "bit_reverse" | "farm_fingerprint" | "generate_uuid")
}

/// Fails for a call of `spanner.pending_commit_timestamp()`, which only [`Binder::assigned_value`] accepts.
pub(super) fn refuse_commit_timestamp(call: &CallExpr, at: usize) -> SqlResult<()> {
    if is_pending_commit_timestamp(call) {
        let message = "the pending commit timestamp can only be the whole value of a column in VALUES or SET, for a client of Spanner";
        return Err(error_at(SqlState::SYNTAX_ERROR, message, at));
    }
    Ok(())
}

impl Binder<'_> {
    fn is_spanner(&self) -> bool {
        self.state.dialect != Dialect::Postgresql
    }

    /// Returns whether the expression is that of a definition, which sessions of both dialects must bind alike.
    fn is_in_definition(&self) -> bool {
        self.without_subqueries.is_some() || self.notes.is_some() || !self.views.is_empty()
    }

    /// Binds a call for which [`is_shared_function`] holds. Sessions of PostgreSQL can do so too, because defaults may have one.
    pub(super) fn shared_function(
        &mut self,
        name: &str,
        arguments: Vec<Typed>,
        at: usize,
    ) -> SqlResult<Typed> {
        let types = Vec::from_iter(arguments.iter().map(|argument| match argument.sql_type {
            SqlType::VARCHAR => SqlType::TEXT,
            SqlType::INT4 => SqlType::INT8,
            other => other,
        }));
        let function = googlesql::resolve_function(name, &types).map_err(|error| error.at(at))?;
        self.scalar_call(function, arguments, at)
    }

    /// Finds a system relation. For clients of Spanner, its information schema hides the views of PostgreSQL with the same names.
    pub(super) fn system_relation(&self, namespace: u32, name: &str) -> Option<&'static SystemRelation> {
        let is_hidden = namespace == INFORMATION_SCHEMA && self.is_spanner() && !self.is_in_definition();
        is_hidden
            .then(|| find_relation(SPANNER_INFORMATION_SCHEMA, name))
            .flatten()
            .or_else(|| find_relation(namespace, name))
    }

    /// Resolves a function or an operator. In Spanner, all integers have 64 bits, also where PostgreSQL has only 32.
    /// It also has only one type for arrays of strings.
    pub(super) fn resolve_with_integers(
        &mut self,
        arguments: &mut [Typed],
        is_operator: bool,
        resolve: impl Fn(&[SqlType]) -> SqlResult<ResolvedFunction>,
    ) -> SqlResult<ResolvedFunction> {
        let (types, is_spanner) = (types_of(arguments), self.is_spanner() && !self.is_in_definition());
        let replaced =
            |from, to| Vec::from_iter(types.iter().map(|own| if *own == from { to } else { *own }));
        if is_spanner
            && is_operator
            && let Ok(wide) = resolve(&replaced(SqlType::INT4, SqlType::INT8))
        {
            return Ok(wide);
        }
        let of_texts = || {
            is_spanner
                .then(|| resolve(&replaced(SqlType::VARCHAR.array(), SqlType::TEXT.array())).ok())
                .flatten()
        };
        resolve(&types).or_else(|error| of_texts().ok_or(error)).or_else(|error| {
            let narrow = replaced(SqlType::INT8, SqlType::INT4);
            let function = is_spanner.then(|| resolve(&narrow).ok()).flatten().ok_or(error)?;
            for value in arguments.iter_mut().filter(|value| value.sql_type == SqlType::INT8) {
                *value = self.cast(value.clone(), (SqlType::INT4, -1), value.position)?;
            }
            Ok(function)
        })
    }

    /// Binds the value that `INSERT` or `UPDATE` gives to a column.
    pub(super) fn assigned_value(&mut self, expr: &Expr) -> SqlResult<Typed> {
        match &expr.kind {
            ExprKind::Call(call) if self.is_spanner() && is_pending_commit_timestamp(call) => {
                Ok(commit_timestamp(expr.position))
            }
            _ => self.expression(expr),
        }
    }

    /// Binds an expression in a schema definition.
    /// In GoogleSQL, a default may be `PENDING_COMMIT_TIMESTAMP()`.
    pub(super) fn defined_value(&mut self, expr: &Expr) -> SqlResult<Typed> {
        match &expr.kind {
            ExprKind::GoogleSql(own) if let GoogleSqlExpr::Written { expr, .. } = &**own => {
                self.defined_value(expr)
            }
            ExprKind::Call(call) if self.is_googlesql() && is_pending_commit_timestamp(call) => {
                Ok(commit_timestamp(expr.position))
            }
            _ => self.expression(expr),
        }
    }

    /// Binds the number after `ASSERT_ROWS_MODIFIED`, if the statement has one.
    pub(super) fn assert_rows(&mut self, count: &Option<Expr>) -> SqlResult<&mut Self> {
        if let Some(count) = count {
            self.push_level("ASSERT_ROWS_MODIFIED");
            let outer = self.without_subqueries.replace("ASSERT_ROWS_MODIFIED");
            let value = self.expression(count)?;
            self.layout.asserted_rows =
                Some(self.argument_of("ASSERT_ROWS_MODIFIED", value, SqlType::INT8)?);
            self.without_subqueries = outer;
            self.levels.pop();
        }
        Ok(self)
    }

    /// Fails if `UPDATE` of Spanner sets a column of the primary key, or one from which such a column is generated.
    pub(super) fn check_constant_key(&self, table: &Table, assignments: &[(usize, Scalar)]) -> SqlResult<()> {
        let mut constant = BTreeSet::from_iter(table.key_positions().filter(|_| self.is_spanner()));
        // A generated column can only read earlier generated ones.
        for (position, column) in table.columns.iter().enumerate().rev() {
            if let ColumnDefault::Generated(source) = &column.default
                && constant.contains(&position)
            {
                constant.extend(source.columns());
            }
        }
        match assignments.iter().find(|(position, _)| constant.contains(position)) {
            None => Ok(()),
            Some((position, _)) => {
                let message = format!(
                    "cannot update the column \"{}\" of the primary key",
                    table.columns[*position].name
                );
                Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message))
            }
        }
    }

    pub(super) fn note_commit_timestamp_slots(&mut self, table: &Table, first_slot: usize) {
        let columns = table.live_columns().filter(|(_, column)| column.is_commit_timestamp);
        self.commit_timestamp_slots.extend(columns.map(|(position, _)| (first_slot + position, table.oid)));
    }

    /// Lists the tables whose commit timestamps the statement reads in its layout.
    pub(super) fn note_read_commit_timestamps(&mut self) {
        let slots = &self.commit_timestamp_slots;
        let table_of =
            |slot: &usize| slots.binary_search_by_key(slot, |(own, _)| *own).ok().map(|at| slots[at].1);
        self.layout.read_commit_timestamps = self.references.iter().filter_map(table_of).collect();
    }
}
