//! Runs `CALL`, `DO`, `COMMIT` and `ROLLBACK` within a procedure.
//!
//! Only the session can end a transaction. So the procedure and all its callers return, and leave their frames for the next run.

use std::sync::Arc;

use core_types::MemoryReservation;
use sql_syntax::{
    ast::Statement,
    plpgsql::{AssignedPlace, PlacePart, Scope, Source, Sql, Step},
};
use sql_types::{Datum, RecordField, SqlError, SqlState};

use super::interpreter::{Interpreter, RoutineFrame};
use crate::{executor::Executor, interruption::RunResult, limits::stack_error};

/// Maximum number of procedures that wait for each other. Their chain is dropped recursively, on any thread.
const MAX_DEPTH: usize = 100;

/// A procedure or a block that waits until the session has ended its transaction.
pub(crate) struct Suspended {
    frame: RoutineFrame,
    /// `false` for `ROLLBACK`.
    pub(crate) is_commit: bool,
    callee: Option<Callee>,
    /// Number of frames, with those of the callees.
    depth: usize,
    _memory: MemoryReservation,
}

/// A called procedure that must end before its caller goes on.
struct Callee {
    suspended: Box<Suspended>,
    outputs: Arc<[RecordField]>,
}

impl Executor<'_> {
    /// Goes on with a procedure or a block after it has ended its transaction. Returns the values of its outputs.
    pub(in crate::executor) fn resume(&self, suspended: &Suspended) -> RunResult<Vec<Datum>> {
        self.nesting.start.check_call()?;
        let mut interpreter = Interpreter::new(self, suspended.frame.clone());
        if let Some(Callee { suspended, outputs }) = &suspended.callee
            && interpreter.end_call(outputs.clone(), self.resume(suspended)?)?.is_some()
        {
            return Ok(Vec::new());
        }
        Ok(if let Datum::Record(outputs) = interpreter.run()? {
            outputs.values().to_vec()
        } else {
            Vec::new()
        })
    }
}

impl Interpreter<'_, '_> {
    /// Returns the scope of the current instruction, if that is `CALL` or `DO`.
    pub(super) fn call_scope(&self) -> Option<Scope> {
        match &self.routine.program.instructions.get(self.frame.next.checked_sub(1)?)?.step {
            Step::Run {
                source: Source::Static(Sql { statement: Ok(statement), scope, .. }),
                targets,
                ..
            } if targets.is_empty() && matches!(**statement, Statement::Call(_) | Statement::Do(_)) => {
                Some(*scope)
            }
            _ => None,
        }
    }

    /// Runs `CALL` or `DO`. Returns a result if the caller is now suspended.
    pub(super) fn run_call(&mut self, source: &Source) -> RunResult<Option<Datum>> {
        let mut result = self.run_counted(source)?;
        let values = result.rows.drain().next().transpose()?;
        self.end_call(result.fields().unwrap_or_default(), values.unwrap_or_default())
    }

    /// Assigns the outputs of a procedure. If the procedure is suspended, suspends its caller instead and returns a result.
    fn end_call(&mut self, outputs: Arc<[RecordField]>, values: Vec<Datum>) -> RunResult<Option<Datum>> {
        let suspended = self.executor.rare_effects().suspended.take();
        if let Some(suspended) = suspended {
            return self
                .suspend(suspended.is_commit, Some(Callee { suspended, outputs }))
                .map(|()| Some(Datum::Null));
        }
        let scope = self.call_scope().ok_or_else(|| SqlError::internal("the instruction is no call"))?;
        // Each output has the dotted name of the variable that was its argument.
        for (field, value) in outputs.iter().zip(values) {
            let names = Vec::from_iter(field.name.split('.').map(str::to_owned));
            let Some((variable, rest)) = self.routine.program.find(scope, &names)? else { continue };
            let path = rest.iter().cloned().map(PlacePart::Field).collect();
            self.assign(&AssignedPlace { variable, path }, value, field.sql_type)?;
        }
        Ok(None)
    }

    pub(super) fn may_end_transaction(&self) -> bool {
        let (function, handlers) = (&self.routine.function, &self.routine.program.handlers);
        self.executor.nesting.may_end_transaction
            && function
                .as_ref()
                .is_none_or(|own| own.is_procedure && !own.is_security_definer && own.settings.is_empty())
            && !handlers.iter().any(|handler| handler.instructions.contains(&(self.frame.next - 1)))
    }

    /// Asks the session to end the transaction, and then to go on with the next instruction.
    pub(super) fn end_transaction(&mut self, is_commit: bool) -> RunResult<()> {
        if !self.may_end_transaction() {
            let error =
                SqlError::new(SqlState::INVALID_TRANSACTION_TERMINATION, "invalid transaction termination");
            let hint = "A transaction block, a function, EXECUTE, EXCEPTION, SECURITY DEFINER or a SET clause prevents it.";
            return Err(error.with_hint(hint).into());
        }
        self.suspend(is_commit, None)
    }

    fn suspend(&mut self, is_commit: bool, callee: Option<Callee>) -> RunResult<()> {
        let depth = 1 + callee.as_ref().map_or(0, |own| own.suspended.depth);
        if depth > MAX_DEPTH {
            return Err(stack_error().into());
        }
        let bytes = self.frame.values.iter().map(|value| size_of::<Datum>() + value.memory_bytes()).sum();
        let _memory = self.executor.services.memory.keep(bytes, depth)?;
        self.frame.block_starts.clear();
        let suspended = Suspended { frame: self.frame.clone(), is_commit, callee, depth, _memory };
        self.executor.rare_effects().suspended = Some(Box::new(suspended));
        Ok(())
    }
}
