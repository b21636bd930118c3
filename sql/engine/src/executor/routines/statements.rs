//! Runs the statements and the expressions of SQL within a function.

use std::sync::Arc;

use sql_syntax::{
    STEPS_PER_TEXT_BYTE,
    ast::{Expr, Statement},
    plpgsql::{Program, Scope, Source, Sql},
};
use sql_types::{Datum, RecordField, SqlError, SqlResult, SqlState, SqlType, count_long_work, count_steps};

use super::{compiled::StatementPlan, interpreter::Interpreter};
use crate::{
    binder::{Locals, bind_arguments, bind_in_function},
    executor::prepared_sql::{PreparedSql, check_argument_count, undefined_statement},
    executor::{CachedPlan, Executor, PlanOutput, estimated_memory, nesting::Nesting},
    interruption::RunResult,
    plan::{Action, Plan, explain},
    results::ResultColumn,
    schema::{DeclaredType, is_temporary},
    spill::{KeptRows, RowBuffer},
};

/// The result of a statement in a function.
pub(super) struct StatementResult {
    /// `None` if the statement returns no rows.
    pub(super) columns: Option<Arc<[ResultColumn]>>,
    pub(super) rows: KeptRows,
    /// Number of the rows that it has returned or changed. `None` for a statement of another kind.
    pub(super) count: Option<u64>,
}

pub(super) fn fields_of_result(columns: &[ResultColumn]) -> Arc<[RecordField]> {
    let field = |column: &ResultColumn| RecordField {
        name: column.name.clone(),
        sql_type: column.sql_type,
        modifier: column.modifier,
        collation: column.collation.map(sql_functions::Collation::name),
    };
    columns.iter().map(field).collect()
}

impl StatementResult {
    pub(super) fn fields(&self) -> Option<Arc<[RecordField]>> {
        self.columns.as_deref().map(fields_of_result)
    }
}

/// Holds what a statement needs besides its executor.
struct NestedStatement<'s> {
    statement: &'s Statement,
    text_bytes: usize,
    /// The plan of an earlier run. Afterwards, that of this run.
    plan: Option<Arc<StatementPlan>>,
    is_volatile: bool,
    /// The search path in which its names are looked up instead of the session's.
    search_path: Option<&'s str>,
}

impl Interpreter<'_, '_> {
    pub(super) fn locals(&self, scope: Scope) -> Locals<'_> {
        Locals {
            program: &self.routine.program,
            scope,
            types: &self.frame.types,
            values: &self.frame.values,
            tables: self.transition_tables,
            collation: self.frame.collation,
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
        let may_end_transaction = self.call_scope().is_some() && self.may_end_transaction();
        self.executor.nested(
            self.state(),
            Nesting {
                locals: Some(locals),
                read_view,
                trigger_depth,
                may_end_transaction,
                has_foreign_path: false,
                replaced_path: self.replaced_path(),
                ..outer
            },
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
            search_path: self.routine.function.as_ref().and_then(|function| function.body_path.as_deref()),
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
        let program = Program::with_parameters(values.len());
        let locals = Locals { tables: &tables, ..Locals::without_tables(&program, scope, &types, &values) };
        let _memory = self.executor.services.memory.keep(estimated_memory(text.len()), 0)?;
        count_steps(STEPS_PER_TEXT_BYTE * text.len())?;
        let mut result = self.executor.no_result()?;
        for statement in &sql_syntax::parse(text, &self.state().schema.database.name)? {
            self.refresh_state()?;
            self.check_names(text)?;
            let mut nested = NestedStatement {
                statement,
                text_bytes: text.len(),
                plan: None,
                is_volatile: self.is_volatile(),
                search_path: None,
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
        self.nesting.reads_late |= nested.is_volatile && self.follows_new_lock();
        match nested.statement {
            other
                if other.is_query_or_change()
                    || matches!(other, Statement::Call(_) | Statement::Do(_) | Statement::Notify { .. }) =>
            {
                let plan = self.nested_plan(nested)?;
                self.rare_effects().read_tables.extend(plan.layout.read_tables());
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
                Ok(StatementResult {
                    columns: plan.columns.clone(),
                    rows,
                    count: plan.layout.routine_command.is_none().then_some(count),
                })
            }
            Statement::Explain(_, options) if !options.analyzes => {
                let plan = self.nested_plan(nested)?;
                self.state.require_privileges(&plan.layout)?;
                count_long_work()?;
                let column = ResultColumn {
                    sql_type: if options.is_json { SqlType::JSON } else { SqlType::TEXT },
                    ..ResultColumn::text("QUERY PLAN")
                };
                Ok(self.text_result(column, explain(&plan, *options, None))?)
            }
            Statement::Show(Some(name)) => {
                let (name, value) = self.state.variables.show(name)?;
                Ok(self.text_result(ResultColumn::text(&name), vec![value])?)
            }
            Statement::Execute { name, arguments } => {
                self.with_prepared(name, arguments, |executor, statement| {
                    executor.run_nested(&mut NestedStatement { statement, plan: None, ..*nested })
                })
            }
            command => Ok(StatementResult {
                count: self.run_command(command, nested.is_volatile)?,
                ..self.no_result()?
            }),
        }
    }

    pub(crate) fn named_statement(&self, name: &str) -> SqlResult<Arc<PreparedSql>> {
        self.services
            .named_statements
            .lock()
            .get(name)
            .map(|named| named.prepared.clone())
            .ok_or_else(|| undefined_statement(name))
    }

    /// Returns the values of the arguments of `EXECUTE`, converted to `types`.
    pub(crate) fn evaluate_arguments(&self, arguments: &[Expr], types: &[SqlType]) -> RunResult<Vec<Datum>> {
        bind_arguments(self.state, arguments, types)?
            .iter()
            .map(|scalar| self.evaluate(scalar, &[]))
            .collect()
    }

    /// Runs `body` with a statement of `PREPARE`, and with an executor whose variables are the arguments.
    fn with_prepared<T>(
        &self,
        name: &str,
        arguments: &[Expr],
        body: impl FnOnce(&mut Executor<'_>, &Statement) -> RunResult<T>,
    ) -> RunResult<T> {
        let prepared = self.named_statement(name)?;
        let (statement, types) =
            (prepared.statement().ok_or_else(|| undefined_statement(name))?, prepared.parameter_types());
        check_argument_count(name, arguments.len(), types.len())?;
        let values = self.evaluate_arguments(arguments, types)?;
        for (value, listed) in values.iter().zip(prepared.declared_types.iter().flatten()) {
            if let Some(listed) = listed {
                self.check_type(value, self.state.schema.declared(listed.sql_type)?)?;
            }
        }
        let (program, types) = (
            Program::with_parameters(values.len()),
            Vec::from_iter(types.iter().copied().map(DeclaredType::from)),
        );
        let locals = Locals::without_tables(&program, values.len().checked_sub(1), &types, &values);
        self.nested(self.state, Nesting { locals: Some(&locals), ..self.nesting }, |executor| {
            body(executor, statement)
        })
    }

    fn text_result(&self, column: ResultColumn, texts: Vec<String>) -> SqlResult<StatementResult> {
        let (mut rows, count) = (RowBuffer::new(&self.services.spill), texts.len() as u64);
        texts.into_iter().try_for_each(|text| rows.push(vec![text.into()]))?;
        Ok(StatementResult { columns: Some([column].into()), rows: rows.finish()?, count: Some(count) })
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
        let own_state = nested.search_path.map(|path| self.state.with_search_path(path)).transpose()?;
        let (plan, read) =
            bind_in_function(own_state.as_ref().unwrap_or(self.state), nested.statement, locals)?;
        let variables = read.into_iter().map(|position| (position, locals.type_of(position))).collect();
        let cached = CachedPlan::new(plan, self, estimated_memory(nested.text_bytes) / 2)?;
        Ok(nested.plan.insert(Arc::new(StatementPlan { cached, variables })).cached.plan.clone())
    }
}
