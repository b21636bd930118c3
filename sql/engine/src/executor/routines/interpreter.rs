//! Runs the instructions of a compiled body.

use std::{collections::BTreeMap, sync::Arc};

use sql_syntax::{
    ast::Statement,
    plpgsql::{AssignedPlace, Source, Sql, Step},
};
use sql_types::{Datum, RecordField, SqlError, SqlState, SqlType, count_steps};

use super::{
    assignments::mismatch, compiled::Routine, errors::BlockStart, loops::Loop, statements::StatementResult,
};
use crate::{
    executor::{Executor, ROW_STEPS},
    interruption::{Interruption, RunResult},
    schema::{DeclaredType, Table},
    spill::RowBuffer,
    system::{SessionState, Setting},
};

/// The state of one call.
#[derive(Clone)]
pub(super) struct RoutineFrame {
    routine: Arc<Routine>,
    /// The position of the next instruction.
    pub(super) next: usize,
    pub(super) values: Vec<Datum>,
    pub(super) types: Vec<DeclaredType>,
    /// The collation of the arguments.
    pub(super) collation: sql_functions::Collation,
    /// The position of the variable `FOUND`.
    found: usize,
    pub(super) row_count: u64,
    pub(super) result: DeclaredType,
    /// The fields of the result, if it is a row of the output parameters.
    pub(super) outputs: Option<Arc<[RecordField]>>,
    /// The running loops over rows, by the positions of their first instructions.
    pub(super) loops: BTreeMap<usize, Loop>,
    /// The last start of each handler's block, and the last error that it has caught.
    pub(super) block_starts: BTreeMap<usize, BlockStart>,
    pub(super) caught: BTreeMap<usize, SqlError>,
}

impl RoutineFrame {
    /// Begins a call. `given` has the first variables.
    pub(super) fn new(
        routine: Arc<Routine>,
        given: Vec<(DeclaredType, Datum)>,
        result: DeclaredType,
        outputs: Option<Arc<[RecordField]>>,
    ) -> RoutineFrame {
        let found = given.len();
        let others = std::iter::repeat((SqlType::TEXT.into(), Datum::Null));
        let all = given.into_iter().chain([(SqlType::BOOL.into(), false.into())]).chain(others);
        let (types, values) = all.take(routine.program.variables.len().max(found + 1)).unzip();
        let (loops, block_starts, caught) = Default::default();
        RoutineFrame {
            routine,
            next: 0,
            values,
            types,
            collation: Default::default(),
            found,
            row_count: 0,
            result,
            outputs,
            loops,
            block_starts,
            caught,
        }
    }
}

pub(super) struct Interpreter<'r, 'e> {
    /// The executor of the statement that calls the function.
    pub(super) executor: &'r Executor<'e>,
    pub(super) routine: Arc<Routine>,
    pub(super) frame: RoutineFrame,
    /// The session as the function sees it, if that differs, and the deferred settings that this includes.
    pub(super) changed_state: Option<(Box<SessionState>, Vec<Setting>)>,
    /// The table whose trigger calls the function.
    pub(super) table: Option<&'r Table>,
    pub(super) transition_tables: &'r [(&'r str, usize)],
    /// Takes the result if it is a set.
    set: Option<&'r mut RowBuffer<'e>>,
}

impl<'r, 'e> Interpreter<'r, 'e> {
    pub(super) fn new(executor: &'r Executor<'e>, frame: RoutineFrame) -> Self {
        Interpreter {
            executor,
            routine: frame.routine.clone(),
            frame,
            changed_state: None,
            table: None,
            transition_tables: &[],
            set: None,
        }
    }

    pub(super) fn returning_to(self, set: &'r mut RowBuffer<'e>) -> Self {
        Interpreter { set: Some(set), ..self }
    }

    pub(super) fn of_trigger(self, table: &'r Table, transition_tables: &'r [(&'r str, usize)]) -> Self {
        Interpreter { table: Some(table), transition_tables, ..self }
    }

    pub(super) fn is_plpgsql(&self) -> bool {
        self.routine.function.as_ref().is_none_or(|function| function.is_plpgsql)
    }

    /// Runs the body to its end, and returns its result.
    pub(super) fn run(mut self) -> RunResult<Datum> {
        self.executor.nesting.start.check_call()?;
        self.check_names_of_body()?;
        let routine = self.routine.clone();
        loop {
            count_steps(ROW_STEPS)?;
            let position = self.frame.next;
            self.frame.next += 1;
            let outcome = match routine.program.instructions.get(position) {
                Some(instruction) => self.step(&instruction.step),
                None => self.result(None).map(Some),
            };
            match outcome {
                Ok(None) => {}
                Ok(Some(result)) => return Ok(result),
                Err(Interruption::Error(error)) => self.catch(error, position)?,
                Err(other) => return Err(other),
            }
        }
    }

    /// Runs an instruction. Returns the result if the function has ended.
    fn step(&mut self, step: &Step) -> RunResult<Option<Datum>> {
        match step {
            Step::Declare { variable, source, value } => {
                self.declare(*variable, source.as_ref(), value.as_ref())?
            }
            Step::Assign(target, sql) => {
                let (value, sql_type) = self.value(sql)?;
                self.assign(target, value, sql_type)?;
            }
            Step::Perform(source) => self.run_counted(source).map(drop)?,
            Step::Run { source, .. } if self.call_scope().is_some() => return self.run_call(source),
            Step::Run { source, targets, is_strict } => self.run_into(source, targets, *is_strict)?,
            Step::Jump(next) => self.frame.next = *next,
            Step::JumpUnless(condition, next) => {
                if self.value_as(condition, SqlType::BOOL)?.as_bool() != Some(true) {
                    self.frame.next = *next;
                }
            }
            Step::BeginLoop(rows) => {
                let begun = self.begin_loop(rows)?;
                self.frame.loops.insert(self.frame.next - 1, begun);
            }
            Step::NextRow { targets, end } => {
                if !self.next_row(self.frame.next - 2, targets)? {
                    self.frame.next = *end;
                }
            }
            Step::EndLoop(first) => {
                self.frame.values[self.frame.found] =
                    self.frame.loops.remove(first).is_some_and(|ended| ended.has_found).into()
            }
            Step::Open(cursor, source) => self.open(*cursor, source)?,
            Step::Fetch { cursor, direction, count, targets } => {
                let missing = || {
                    SqlError::new(
                        SqlState::NULL_VALUE_NOT_ALLOWED,
                        "relative or absolute cursor position is null",
                    )
                };
                let count = self.value_as(count, SqlType::INT8)?.as_int().ok_or_else(missing)?;
                let found = self.fetch(*cursor, (*direction, count), targets)?;
                self.count(found, true);
            }
            Step::Close(cursor) => self.close(*cursor)?,
            Step::Protect(handler) => _ = self.frame.block_starts.insert(*handler, self.block_start()),
            Step::Raise(raise) => self.raise(raise)?,
            Step::RaiseAgain(handler) => return Err(self.caught(*handler)?.clone().into()),
            Step::Diagnostics { target, item, handler } => {
                let (value, sql_type) = self.diagnostics(item, *handler)?;
                self.assign(target, value, sql_type)?;
            }
            Step::Return(sql) => return self.result(sql.as_ref()).map(Some),
            Step::ReturnNext(sql) => {
                let value = self.returned_value(sql.as_ref())?;
                self.add_to_set(value)?;
            }
            Step::ReturnQuery(source) => return self.return_query(source),
            Step::EndTransaction(is_commit) => {
                return self.end_transaction(*is_commit).map(|()| Some(Datum::Null));
            }
        }
        Ok(None)
    }

    /// Records the number of rows of a statement.
    fn count(&mut self, rows: u64, sets_found: bool) {
        self.frame.row_count = rows;
        if sets_found {
            self.frame.values[self.frame.found] = (rows > 0).into();
        }
    }

    pub(super) fn run_counted(&mut self, source: &Source) -> RunResult<StatementResult> {
        let result = self.run_source(source)?;
        self.count(result.count.unwrap_or(0), result.count.is_some() && matches!(source, Source::Static(_)));
        Ok(result)
    }

    fn run_into(&mut self, source: &Source, targets: &[AssignedPlace], is_strict: bool) -> RunResult<()> {
        let mut result = self.run_counted(source)?;
        let fail = |code, message: &str| Err(SqlError::new(code, message).into());
        let Some(fields) = result.fields() else {
            return if targets.is_empty() {
                Ok(())
            } else {
                fail(SqlState::SYNTAX_ERROR, "INTO used with a command that cannot return data")
            };
        };
        let (count, row) = (result.rows.count, result.rows.drain().next().transpose()?);
        let is_change = matches!(source, Source::Static(Sql { statement: Ok(statement), .. })
            if statement.is_query_or_change() && !matches!(**statement, Statement::Query(_)));
        match count {
            _ if targets.is_empty() => {
                fail(SqlState::SYNTAX_ERROR, "query has no destination for result data")
            }
            0 if is_strict => fail(SqlState::NO_DATA_FOUND, "query returned no rows"),
            2.. if is_strict || is_change => {
                fail(SqlState::TOO_MANY_ROWS, "query returned more than one row")
            }
            _ => self.assign_row(targets, fields, row),
        }
    }

    /// Returns the value of `RETURN` or `RETURN NEXT`.
    fn returned_value(&mut self, sql: Option<&Sql>) -> RunResult<Datum> {
        match (sql, self.result_of_outputs()?) {
            (Some(_), Some(_)) => {
                Err(mismatch("RETURN cannot have a parameter in function with OUT parameters").into())
            }
            (Some(sql), None) => {
                let (value, sql_type) = self.value(sql)?;
                self.result_of_value(value, sql_type)
            }
            (None, Some(outputs)) => Ok(outputs),
            (None, None) => Err(SqlError::new(
                SqlState::FUNCTION_EXECUTED_NO_RETURN_STATEMENT,
                "control reached end of function without RETURN",
            )
            .into()),
        }
    }

    fn returns_nothing(&self) -> bool {
        self.routine.function.as_ref().is_none_or(|function| function.returns_nothing())
    }

    fn result(&mut self, sql: Option<&Sql>) -> RunResult<Datum> {
        match sql {
            _ if self.set.is_none() && !self.returns_nothing() => self.returned_value(sql),
            Some(_) => {
                Err(mismatch("RETURN cannot have a parameter in function returning void or set").into())
            }
            None => Ok(if self.is_plpgsql() { "".into() } else { Datum::Null }),
        }
    }

    fn add_to_set(&mut self, value: Datum) -> RunResult<()> {
        let set = self
            .set
            .as_mut()
            .ok_or_else(|| mismatch("cannot use RETURN NEXT or RETURN QUERY in a non-SETOF function"))?;
        Ok(set.push(vec![value])?)
    }

    /// Runs `RETURN QUERY`, or the last statement of a function in SQL.
    fn return_query(&mut self, source: &Source) -> RunResult<Option<Datum>> {
        let mut result = self.run_source(source)?;
        self.count(result.rows.count as u64, true);
        if self.returns_nothing() && !self.is_plpgsql() {
            return Ok(None);
        }
        let fields = result
            .fields()
            .ok_or_else(|| mismatch("the statement for the function's result returns no rows"))?;
        let is_single = self.set.is_none() && !self.is_plpgsql();
        for row in result.rows.drain() {
            count_steps(ROW_STEPS)?;
            let value = self.result_of_row(&fields, row?)?;
            if is_single {
                return Ok(Some(value));
            }
            self.add_to_set(value)?;
        }
        is_single.then(|| self.result_of_value(Datum::Null, SqlType::TEXT)).transpose()
    }
}
