//! Raises errors and notices in a function, and catches errors. A handler undoes what its block has changed.

use std::sync::Arc;

use kv::KvSavepoint;
use sql_syntax::plpgsql::{Raise, Source, Step, condition_codes, parse_code};
use sql_types::{Datum, SqlError, SqlState, SqlType, check_value_size, count_steps, to_text};

use super::interpreter::Interpreter;
use crate::{
    constraint_modes::ConstraintModes, interruption::RunResult, kept_cursors::KeptCursors,
    role_changes::RoleChanges, schema::DatabaseSchema, system::Setting,
};

/// Length beyond which the context of an error names no further functions.
const MAX_CONTEXT_BYTES: usize = 4 << 10;

/// The state at the start of a block with handlers.
#[derive(Clone)]
pub(super) struct BlockStart {
    /// `None` if the function cannot change anything.
    transaction: Option<KvSavepoint>,
    deferred_checks: usize,
    notifications: usize,
    subscriptions: usize,
    /// The number of kept cursors that the session had opened.
    cursors: u64,
    constraint_modes: Option<ConstraintModes>,
    schema: Option<Arc<DatabaseSchema>>,
    role_changes: Option<RoleChanges>,
    settings: Vec<Setting>,
}

/// Returns whether a condition of `WHEN` includes an error. A code that ends with `000` stands for its class.
fn includes(condition: Option<SqlState>, error: SqlState) -> bool {
    match condition {
        None => error != SqlState::ASSERT_FAILURE,
        Some(code) => code == error || (code.0.ends_with(b"000") && code.0[..2] == error.0[..2]),
    }
}

/// Returns the words by which the context of an error calls an instruction.
fn step_name(step: &Step) -> &'static str {
    match step {
        Step::Declare { .. } => "DECLARE",
        Step::Assign(..) => "assignment",
        Step::Perform(Source::Dynamic { .. }) | Step::Run { source: Source::Dynamic { .. }, .. } => "EXECUTE",
        Step::Raise(raise) if raise.code == Some(SqlState::ASSERT_FAILURE) => "ASSERT",
        Step::Perform(_) | Step::Run { .. } => "SQL statement",
        Step::Jump(_) | Step::JumpUnless(..) | Step::Protect(_) => "IF",
        Step::BeginLoop(_) | Step::NextRow { .. } | Step::EndLoop(_) => "FOR",
        Step::Open(..) => "OPEN",
        Step::Fetch { .. } => "FETCH",
        Step::Close(_) => "CLOSE",
        Step::Raise(_) | Step::RaiseAgain(_) => "RAISE",
        Step::Diagnostics { .. } => "GET DIAGNOSTICS",
        Step::Return(_) => "RETURN",
        Step::ReturnNext(_) => "RETURN NEXT",
        Step::ReturnQuery(_) => "RETURN QUERY",
        Step::EndTransaction(true) => "COMMIT",
        Step::EndTransaction(false) => "ROLLBACK",
    }
}

impl Interpreter<'_, '_> {
    pub(super) fn block_start(&self) -> BlockStart {
        let (executor, effects) = (self.executor, self.executor.effects.borrow());
        let transaction =
            executor.transaction.try_borrow_mut().ok().filter(|_| executor.allows_changes.get());
        BlockStart {
            transaction: transaction.map(|mut transaction| transaction.savepoint()),
            deferred_checks: effects.rare.deferred_checks.len(),
            notifications: effects.rare.notifications.len(),
            subscriptions: effects.rare.subscriptions.len(),
            cursors: effects.rare.cursors.as_ref().unwrap_or(&executor.state.cursors).opened,
            constraint_modes: effects.rare.constraint_modes.clone(),
            schema: effects.rare.schema.clone(),
            role_changes: effects.rare.role_changes.clone(),
            settings: executor.state.deferred_settings.lock().clone(),
        }
    }

    /// Goes on at the handler for an error of the instruction at `position`. Without one, returns the error.
    pub(super) fn catch(&mut self, mut error: SqlError, position: usize) -> RunResult<()> {
        // Such a failure may also be the signal that the statement must stop, or move to another thread.
        count_steps(0)?;
        let (program, context) = (&self.routine.program, error.context.take());
        error.context =
            match (context, program.instructions.get(position).map(|instruction| &instruction.step)) {
                (Some(context), Some(Step::RaiseAgain(_))) => Some(context),
                (Some(context), _) if context.len() > MAX_CONTEXT_BYTES => Some(context),
                (context, _) => {
                    Some(context.map_or(String::new(), |inner| inner + "\n") + &self.place(position))
                }
            };
        let error = self.state().schema.name_types(error.without_position());
        // A handler that hid these errors could commit the work of a function that has seen only a part of its data.
        let is_of_server = matches!(&error.code.0[..2], b"53" | b"57" | b"58" | b"72" | b"XX")
            && !self.is_raising(position)
            || (error.code == SqlState::FEATURE_NOT_SUPPORTED && !self.executor.allows_changes.get());
        let handlers = program
            .handlers
            .iter()
            .enumerate()
            .rev()
            .filter(|(_, handler)| handler.instructions.contains(&position));
        let mut clauses = handlers.flat_map(|(number, handler)| {
            handler.clauses.iter().map(move |clause| (number, handler, clause))
        });
        let found = clauses.find(|(.., (conditions, _))| {
            !is_of_server && conditions.iter().any(|condition| includes(*condition, error.code))
        });
        let Some((number, handler, (_, first))) = found else { return Err(error.into()) };
        let start = self
            .frame
            .block_starts
            .remove(&number)
            .ok_or_else(|| SqlError::internal("a block has not begun"))?;
        start.transaction.into_iter().for_each(|savepoint| self.executor.transaction_mut().undo(savepoint));
        let mut effects = self.executor.effects.borrow_mut();
        effects.rare.deferred_checks.truncate(start.deferred_checks);
        effects.rare.notifications.truncate(start.notifications);
        effects.rare.subscriptions.truncate(start.subscriptions);
        effects
            .rare
            .cursors
            .iter_mut()
            .for_each(|cursors| KeptCursors::retain(cursors, |cursor| cursor.number < start.cursors));
        effects.rare.constraint_modes = start.constraint_modes;
        (effects.rare.schema, effects.rare.role_changes) = (start.schema, start.role_changes);
        *self.executor.state.deferred_settings.lock() = start.settings;
        self.frame.values[handler.code_variable] = error.code.to_string().into();
        self.frame.values[handler.code_variable + 1] = error.message.as_str().into();
        self.frame.caught.insert(number, error);
        self.frame.next = *first;
        Ok(())
    }

    fn is_raising(&self, position: usize) -> bool {
        matches!(
            self.routine.program.instructions.get(position).map(|instruction| &instruction.step),
            Some(Step::Raise(_))
        )
    }

    /// Describes the instruction at `position`, as a line of an error's context.
    fn place(&self, position: usize) -> String {
        let (function, instruction) =
            (self.routine.function.as_ref(), self.routine.program.instructions.get(position));
        if let Some(function) = function.filter(|function| !function.is_plpgsql) {
            return format!("SQL function \"{}\" statement {}", function.name, position + 1);
        }
        let name = function
            .map_or("inline_code_block".to_owned(), |function| self.state().function_signature(function.oid));
        let line = instruction
            .map_or(String::new(), |own| format!(" line {} at {}", own.line, step_name(&own.step)));
        format!("PL/pgSQL function {name}{line}")
    }

    pub(super) fn raise(&mut self, raise: &Raise) -> RunResult<()> {
        let mut arguments = Vec::new();
        if let Some(sql) = &raise.arguments {
            for (value, sql_type) in self.values(sql)? {
                arguments.push(if value.is_null() {
                    "<NULL>".to_owned()
                } else {
                    to_text(&value, sql_type, self.state())
                });
            }
        }
        check_value_size(arguments.iter().map(String::len).sum())?;
        let mut arguments = arguments.into_iter();
        let mut fill = |part: &str| {
            let mut pieces = part.split('%');
            let first = pieces.next().unwrap_or_default().to_owned();
            pieces.fold(first, |text, piece| text + &arguments.next().unwrap_or_default() + piece)
        };
        let code = match raise.severity {
            None => SqlState::RAISE_EXCEPTION,
            Some("WARNING") => SqlState::WARNING,
            Some(_) => SqlState::SUCCESSFUL_COMPLETION,
        };
        let mut error = SqlError::new(
            raise.code.unwrap_or(code),
            Vec::from_iter(raise.format.split("%%").map(&mut fill)).join("%"),
        );
        let mut has_message = !raise.format.is_empty();
        // The name of a condition only stands in for a message.
        let mut given = Vec::from_iter(raise.code.map(|_| "errcode").or(has_message.then_some("message")));
        for (name, sql) in &raise.options {
            if given.contains(name) {
                let message = format!("RAISE option already specified: {}", name.to_uppercase());
                return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).into());
            }
            given.push(*name);
            let text = self.value_as(sql, SqlType::TEXT)?.as_str().map(str::to_owned);
            let text = text.ok_or_else(|| {
                SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "RAISE statement option cannot be null")
            })?;
            match *name {
                "message" => (error.message, has_message) = (text, true),
                "detail" => error.detail = Some(text),
                "hint" => error.hint = Some(text),
                "column" => error.column = Some(text),
                "constraint" => error.constraint = Some(text),
                "datatype" => error.data_type = Some(text),
                "table" => error.table = Some(text),
                "schema" => error.schema = Some(text),
                _ => {
                    let unknown = || {
                        SqlError::new(
                            SqlState::UNDEFINED_OBJECT,
                            format!("unrecognized exception condition \"{text}\""),
                        )
                    };
                    error.code =
                        parse_code(&text).or_else(|| condition_codes(&text).next()).ok_or_else(unknown)?;
                    if !has_message {
                        error.message = text;
                    }
                }
            }
        }
        match raise.severity {
            None => Err(error.into()),
            Some(severity) if self.state().variables.shows(severity) => {
                Ok(self.executor.raise_notice(severity, error)?)
            }
            Some(_) => Ok(()),
        }
    }

    /// Returns the error that a handler is handling.
    pub(super) fn caught(&self, handler: Option<usize>) -> RunResult<&SqlError> {
        let outside = || {
            SqlError::new(
                SqlState::STACKED_DIAGNOSTICS_ACCESSED_WITHOUT_ACTIVE_HANDLER,
                "RAISE without parameters cannot be used outside an exception handler",
            )
        };
        Ok(handler.and_then(|number| self.frame.caught.get(&number)).ok_or_else(outside)?)
    }

    /// Returns an item of `GET DIAGNOSTICS`, with its type.
    pub(super) fn diagnostics(&self, item: &str, handler: Option<usize>) -> RunResult<(Datum, SqlType)> {
        match item {
            "row_count" => return Ok((Datum::Int(self.frame.row_count.cast_signed()), SqlType::INT8)),
            "pg_context" => return Ok((self.place(self.frame.next - 1).into(), SqlType::TEXT)),
            _ => {}
        }
        let error = self.caught(handler)?;
        let text = match item {
            "returned_sqlstate" => return Ok((error.code.to_string().into(), SqlType::TEXT)),
            "message_text" => Some(error.message.as_str()),
            "pg_exception_detail" => error.detail.as_deref(),
            "pg_exception_hint" => error.hint.as_deref(),
            "pg_exception_context" => error.context.as_deref(),
            "column_name" => error.column.as_deref(),
            "constraint_name" => error.constraint.as_deref(),
            "pg_datatype_name" => error.data_type.as_deref(),
            "table_name" => error.table.as_deref(),
            "schema_name" => error.schema.as_deref(),
            _ => None,
        };
        Ok((text.unwrap_or_default().into(), SqlType::TEXT))
    }
}
