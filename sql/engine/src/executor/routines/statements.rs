//! Runs the statements and the expressions of SQL within a function.

use std::{collections::BTreeMap, sync::Arc};

use core_types::ReadTier;
use sql_syntax::{
    STEPS_PER_TEXT_BYTE,
    ast::{RoleAction, SchemaStatement, Statement},
    plpgsql::{BodyHeader, Program, Scope, Source, Sql},
};
use sql_types::{Datum, RecordField, SqlError, SqlResult, SqlState, SqlType, count_long_work, count_steps};

use super::{compiled::StatementPlan, interpreter::Interpreter};
use crate::{
    binder::{Locals, bind_in_function},
    command_names::{command_name, must_run_alone},
    executor::{CachedPlan, Executor, PlanOutput, estimated_memory, nesting::Nesting},
    interruption::{Interruption, RunResult, read_only_error},
    plan::{Action, Plan},
    results::ResultColumn,
    role_statements::{access_change, check_role_change},
    schema::{DeclaredType, is_temporary},
    spill::{KeptRows, RowBuffer},
    variables::setting_text,
};

/// The result of a statement in a function.
pub(super) struct StatementResult {
    /// `None` if the statement returns no rows.
    columns: Option<Arc<[ResultColumn]>>,
    pub(super) rows: KeptRows,
    /// Number of the rows that it has returned or changed. `None` for a statement of another kind.
    pub(super) count: Option<u64>,
}

impl StatementResult {
    pub(super) fn fields(&self) -> Option<Arc<[RecordField]>> {
        let field = |column: &ResultColumn| RecordField {
            name: column.name.clone(),
            sql_type: column.sql_type,
            modifier: column.modifier,
        };
        self.columns.as_ref().map(|columns| columns.iter().map(field).collect())
    }
}

/// Holds what a statement needs besides its executor.
struct NestedStatement<'s> {
    statement: &'s Statement,
    text_bytes: usize,
    /// The plan of an earlier run. Afterwards, that of this run.
    plan: Option<Arc<StatementPlan>>,
    is_volatile: bool,
}

impl Interpreter<'_, '_> {
    pub(super) fn locals(&self, scope: Scope) -> Locals<'_> {
        Locals {
            program: &self.routine.program,
            scope,
            types: &self.frame.types,
            values: &self.frame.values,
            tables: self.transition_tables,
        }
    }

    fn is_volatile(&self) -> bool {
        self.routine.function.as_ref().is_none_or(|function| function.volatility == 'v')
    }

    pub(super) fn with_executor<T>(
        &self,
        locals: &Locals<'_>,
        body: impl FnOnce(&mut Executor<'_>) -> T,
    ) -> T {
        let outer = self.executor.nesting;
        // Only a volatile function sees what the statement that calls it has changed.
        let read_view = outer.read_view.filter(|_| !self.is_volatile());
        let trigger_depth = outer.trigger_depth + usize::from(self.table.is_some());
        self.executor.nested(
            self.state(),
            Nesting { locals: Some(locals), read_view, trigger_depth, start: outer.start },
            body,
        )
    }

    pub(super) fn run_source(&mut self, source: &Source) -> RunResult<StatementResult> {
        match source {
            Source::Static(sql) => self.run_static(sql),
            Source::Dynamic { text, parameters } => self.run_dynamic(text, parameters.as_ref()),
        }
    }

    fn run_static(&mut self, sql: &Sql) -> RunResult<StatementResult> {
        self.refresh_state()?;
        let (statement, known) = (
            sql.statement.as_ref().map_err(Clone::clone)?,
            self.routine.plans.lock().get(&sql.number).cloned(),
        );
        let mut nested = NestedStatement {
            statement,
            text_bytes: sql.text_bytes,
            plan: known.clone(),
            is_volatile: self.is_volatile(),
        };
        let result = self.with_executor(&self.locals(sql.scope), |executor| executor.run_nested(&mut nested));
        if let Some(plan) = nested.plan.filter(|plan| known.is_none_or(|known| !Arc::ptr_eq(plan, &known))) {
            self.routine.plans.lock().insert(sql.number, plan);
        }
        result
    }

    /// Runs `EXECUTE`. Its text may have several statements, of which the last one gives the result.
    fn run_dynamic(&mut self, text: &Sql, parameters: Option<&Sql>) -> RunResult<StatementResult> {
        let text = self.value_as(text, SqlType::TEXT)?;
        let text = text.as_str().ok_or_else(|| {
            SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "query string argument of EXECUTE is null")
        })?;
        let given = parameters.map(|sql| self.values(sql)).transpose()?.unwrap_or_default();
        let (mut values, mut types): (Vec<Datum>, Vec<DeclaredType>) =
            given.into_iter().map(|(value, sql_type)| (value, DeclaredType::from(sql_type))).unzip();
        let (scope, mut tables) = (values.len().checked_sub(1), Vec::new());
        for (name, variable) in self.transition_tables {
            tables.push((*name, values.len()));
            values.push(self.frame.values[*variable].clone());
            types.push(self.frame.types[*variable]);
        }
        let program =
            Program::new(&BodyHeader { label: "", variables: &vec![""; values.len()], database: "" });
        let locals = Locals { program: &program, scope, types: &types, values: &values, tables: &tables };
        let _memory = self.executor.services.memory.keep(estimated_memory(text.len()), 0)?;
        count_steps(STEPS_PER_TEXT_BYTE * text.len())?;
        let mut result = self.executor.no_result()?;
        for statement in &sql_syntax::parse(text, &self.state().schema.database.name)? {
            self.refresh_state()?;
            let mut nested = NestedStatement {
                statement,
                text_bytes: text.len(),
                plan: None,
                is_volatile: self.is_volatile(),
            };
            result = self.with_executor(&locals, |executor| executor.run_nested(&mut nested))?;
        }
        Ok(result)
    }

    /// Returns the values of a list of expressions, with their types.
    pub(super) fn values(&mut self, sql: &Sql) -> RunResult<Vec<(Datum, SqlType)>> {
        let StatementResult { columns, mut rows, .. } = self.run_static(sql)?;
        if rows.count > 1 {
            return Err(
                SqlError::new(SqlState::CARDINALITY_VIOLATION, "query returned more than one row").into()
            );
        }
        let values = rows
            .drain()
            .next()
            .transpose()?
            .unwrap_or_default()
            .into_iter()
            .chain(std::iter::repeat(Datum::Null));
        Ok(values.zip(columns.as_deref().unwrap_or_default().iter().map(|column| column.sql_type)).collect())
    }

    /// Returns the value of an expression, with its type.
    pub(super) fn value(&mut self, sql: &Sql) -> RunResult<(Datum, SqlType)> {
        match <[_; 1]>::try_from(self.values(sql)?) {
            Ok([only]) => Ok(only),
            Err(all) => {
                Err(SqlError::new(SqlState::SYNTAX_ERROR, format!("query returned {} columns", all.len()))
                    .into())
            }
        }
    }

    pub(super) fn value_as(&mut self, sql: &Sql, sql_type: SqlType) -> RunResult<Datum> {
        let (value, from) = self.value(sql)?;
        self.convert(value, from, sql_type.into())
    }
}

impl Executor<'_> {
    fn no_result(&self) -> SqlResult<StatementResult> {
        Ok(StatementResult {
            columns: None,
            rows: RowBuffer::new(&self.services.spill).finish()?,
            count: None,
        })
    }

    fn run_nested(&mut self, nested: &mut NestedStatement<'_>) -> RunResult<StatementResult> {
        match nested.statement {
            other
                if other.is_query_or_change()
                    || matches!(other, Statement::Call(_) | Statement::Do(_) | Statement::Notify { .. }) =>
            {
                let plan = self.nested_plan(nested)?;
                if let Some(command) = plan.writing_command(|_| false) {
                    self.admit_change(
                        command,
                        nested.is_volatile,
                        plan.writing_command(is_temporary).is_some(),
                    )?;
                }
                let PlanOutput { rows, changed, .. } = self.run_plan(&plan)?;
                let count =
                    if matches!(plan.action, Action::Select(_)) { rows.count as u64 } else { changed };
                return Ok(StatementResult {
                    columns: plan.columns.clone(),
                    rows,
                    count: plan.layout.routine_command.is_none().then_some(count),
                });
            }
            Statement::Schema(change) => {
                return Ok(StatementResult {
                    count: self.change_schema(change, nested.is_volatile)?,
                    ..self.no_result()?
                });
            }
            Statement::Role { name, action } => {
                self.change_role(name.as_deref(), action, nested.is_volatile)?
            }
            Statement::Lock { tables, mode, waits } => {
                self.admit_change("LOCK TABLE", nested.is_volatile, false)?;
                self.lock_tables(tables, *mode, *waits)?;
            }
            Statement::Set { name, values, is_local } => {
                let text = setting_text(name, Some(&values[..]).filter(|values| !values.is_empty()))?;
                self.state.defer_setting(name, text.as_deref(), *is_local)?;
            }
            Statement::Reset(Some(name)) => self.state.defer_setting(name, None, false).map(drop)?,
            // Statistics affect no result, and the node gathers them by itself after the commit.
            Statement::Analyze(_) => {}
            _ => return Err(SqlError::unsupported("this kind of statement in a function").into()),
        }
        Ok(self.no_result()?)
    }

    fn nested_plan(&self, nested: &mut NestedStatement<'_>) -> RunResult<Arc<Plan>> {
        let locals = self.locals().ok_or_else(|| SqlError::internal("the statement is not nested"))?;
        let is_current = |known: &&Arc<StatementPlan>| {
            known.cached.is_current(self.state, self.services)
                && known.variables.iter().all(|(position, assumed)| locals.type_of(*position) == *assumed)
                && known.cached.assumptions.hold(self)
        };
        if let Some(known) = nested.plan.as_ref().filter(is_current) {
            return Ok(known.cached.plan.clone());
        }
        count_steps(STEPS_PER_TEXT_BYTE * nested.text_bytes)?;
        let (plan, read) = bind_in_function(self.state, nested.statement, locals)?;
        let variables = read.into_iter().map(|position| (position, locals.type_of(position))).collect();
        let cached = CachedPlan::new(plan, self, estimated_memory(nested.text_bytes) / 2)?;
        Ok(nested.plan.insert(Arc::new(StatementPlan { cached, variables })).cached.plan.clone())
    }

    /// Fails unless a function may run a command that changes or locks something. `is_shared` says whether others see that.
    fn admit_change(&self, command: &str, is_volatile: bool, is_shared: bool) -> SqlResult<()> {
        if !is_volatile {
            Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("{command} is not allowed in a non-volatile function"),
            ))
        } else if is_shared && self.state.variables.is_read_only() {
            Err(read_only_error(command))
        } else if !self.allows_changes.get() {
            Err(SqlError::unsupported(format_args!(
                "{command} in a function that an index or a schema change calls"
            )))
        } else {
            let shortest = &mut self.effects.borrow_mut().lock_timeout;
            *shortest = shortest.iter().copied().chain(self.state.variables.lock_timeout()).min();
            Ok(())
        }
    }

    /// Returns the number of rows of `CREATE TABLE AS`.
    fn change_schema(&mut self, change: &SchemaStatement, is_volatile: bool) -> RunResult<Option<u64>> {
        if let Some(command) = must_run_alone(change) {
            return Err(SqlError::new(
                SqlState::ACTIVE_SQL_TRANSACTION,
                format!("{command} cannot be executed from a function"),
            )
            .into());
        }
        self.admit_change(command_name(change), is_volatile, true)?;
        count_long_work()?;
        if self.tier == ReadTier::Memory {
            return Err(Interruption::NeedsThread);
        }
        self.allows_changes.set(false);
        Ok((self.services.change_schema)(self, change)?
            .strip_prefix("SELECT ")
            .and_then(|count| count.parse().ok()))
    }

    fn change_role(&self, name: Option<&str>, action: &RoleAction, is_volatile: bool) -> SqlResult<()> {
        self.admit_change(action.command_name(), is_volatile, true)?;
        let name = name.unwrap_or(self.state.current_user());
        if let Some(notice) = check_role_change(self.state, name, action)? {
            return self.raise_notice("NOTICE", notice);
        } else if matches!(action, RoleAction::Create(options) | RoleAction::Alter(options) if options.password.is_some())
        {
            return Err(SqlError::unsupported("setting a password in a function"));
        }
        let mut changes = self.state.role_changes.clone();
        changes.add(access_change(name, action, BTreeMap::new()))?;
        self.effects.borrow_mut().role_changes = Some(changes);
        Ok(())
    }
}
