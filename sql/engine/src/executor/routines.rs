//! Calls the functions and procedures that users have defined, and runs `DO` (ADR 61).

mod assignments;
mod commands;
mod compiled;
mod cursors;
mod errors;
mod interpreter;
mod loops;
mod procedures;
mod search_paths;
mod session;
mod statements;

use std::sync::Arc;

use sql_functions::ResolvedFunction;
use sql_types::{Datum, Dimension, SqlArray, SqlError, SqlResult, SqlState, SqlType};

use self::{
    compiled::{Routine, TRANSITION_VARIABLES},
    interpreter::{Interpreter, RoutineFrame},
};
pub(crate) use self::{
    compiled::{RoutineCache, compile_function},
    procedures::Suspended,
};
use super::{Executor, triggers::TriggerCall};
use crate::{
    access::Privilege,
    interruption::RunResult,
    privileges::Protected,
    schema::{DeclaredType, Function, event_name, row_type_of},
    spill::{RowBuffer, RowCursor},
};

impl Executor<'_> {
    /// Returns the schema with the changes that the functions of this statement have made.
    fn current_schema(&self) -> Arc<crate::schema::DatabaseSchema> {
        self.effects.borrow().changed_schema().unwrap_or(&self.state.schema).clone()
    }

    /// Returns a function as it is now. An earlier call within the same statement may have replaced it.
    pub(super) fn find_function(&self, oid: u32) -> SqlResult<Arc<Function>> {
        let effects = self.effects.borrow();
        let found = effects.changed_schema().unwrap_or(&self.state.schema).functions.get(&oid).cloned();
        found.ok_or_else(|| {
            SqlError::new(SqlState::UNDEFINED_FUNCTION, format!("function with OID {oid} does not exist"))
        })
    }

    /// Checks the privilege and the arguments of a call, and gives the parameters their values.
    fn begin_call(
        &self,
        function: &Arc<Function>,
        resolved: &ResolvedFunction,
        arguments: &[Datum],
    ) -> RunResult<RoutineFrame> {
        self.state.rights.require(&self.state.schema, Protected::function(function), Privilege::Execute)?;
        let (types, mut arguments) = (&resolved.arguments[..], arguments.iter());
        let mut variables = Vec::new();
        for parameter in
            function.parameters.iter().filter(|parameter| function.is_plpgsql || parameter.is_input())
        {
            let declared = function.type_in_call(parameter.declared, types);
            let value = parameter.is_input().then(|| arguments.next()).flatten();
            value.map(|value| self.check_type(value, declared)).transpose()?;
            let value = value.cloned().unwrap_or_default();
            // A domain over `char(n)` implies the trailing spaces, so the argument must not carry its own.
            variables.push((
                declared,
                if declared.modifier < 0 { value } else { sql_types::drop_padding(value)? },
            ));
        }
        let result =
            DeclaredType { sql_type: resolved.result, ..function.type_in_call(function.result, types) };
        let outputs = function.returns_outputs().then(|| function.output_fields(types));
        let mut frame = RoutineFrame::new(self.compiled(function, 0)?, variables, result, outputs);
        frame.collation = resolved.collation;
        Ok(frame)
    }

    /// Calls a function that returns one value, or a procedure.
    pub(super) fn call_defined(
        &self,
        oid: u32,
        resolved: &ResolvedFunction,
        arguments: &[Datum],
    ) -> RunResult<Datum> {
        let function = self.find_function(oid)?;
        let frame = self.begin_call(&function, resolved, arguments)?;
        self.as_function(&function, |executor| Interpreter::new(executor, frame).run())
    }

    /// Calls a function that returns a set. Each row has one value.
    pub(super) fn call_defined_set(
        &self,
        oid: u32,
        resolved: &ResolvedFunction,
        arguments: &[Datum],
    ) -> RunResult<RowCursor> {
        let function = self.find_function(oid)?;
        let frame = self.begin_call(&function, resolved, arguments)?;
        self.as_function(&function, |executor| {
            let mut rows = RowBuffer::new(&executor.services.spill);
            Interpreter::new(executor, frame).returning_to(&mut rows).run()?;
            Ok(RowCursor::new(rows.finish()?))
        })
    }

    /// Runs the text of `DO`.
    pub(super) fn run_block(&self, body: &str) -> RunResult<Datum> {
        let routine = Arc::new(Routine::of_block(body, self)?);
        Interpreter::new(self, RoutineFrame::new(routine, Vec::new(), SqlType::VOID.into(), None)).run()
    }

    /// Calls the function of a trigger, and returns its row or NULL.
    pub(super) fn call_trigger(&self, call: TriggerCall<'_>) -> RunResult<Datum> {
        let TriggerCall { table, trigger, event, rows: [old, new], transitions } = call;
        let (function, row_type) = (self.find_function(trigger.function)?, row_type_of(table.oid));
        let arguments = Vec::from_iter(trigger.arguments.iter().map(|text| Datum::from(text.as_str())));
        let count = arguments.len();
        let arguments = (count > 0)
            .then(|| SqlArray::new(&[Dimension { lower: 0, ..Dimension::from_one(count) }], arguments))
            .transpose()?;
        let [old_rows, new_rows] = transitions;
        // The order is that of `TRIGGER_VARIABLES`.
        let variables = [
            (row_type.array(), old_rows),
            (row_type.array(), new_rows),
            (row_type, old),
            (row_type, new),
            (SqlType::NAME, trigger.name.as_str().into()),
            (SqlType::TEXT, trigger.timing_name().into()),
            (SqlType::TEXT, trigger.level_name().into()),
            (SqlType::TEXT, event_name(event).into()),
            (SqlType::OID, table.oid.into()),
            (SqlType::NAME, table.name.as_str().into()),
            (SqlType::NAME, table.name.as_str().into()),
            (SqlType::NAME, self.state.schema.namespace_name(table.namespace).into()),
            (SqlType::INT4, Datum::Int(count as i64)),
            (SqlType::TEXT.array(), arguments.map_or(Datum::Null, Datum::from)),
        ];
        let variables = variables.map(|(sql_type, value)| (sql_type.into(), value)).into();
        // Nobody reads the result of the other triggers, so it may be any row.
        let is_read = trigger.is_for_each_row && trigger.timing != sql_syntax::ast::TriggerTiming::After;
        let result = if is_read { row_type } else { SqlType::RECORD };
        let frame = RoutineFrame::new(self.compiled(&function, trigger.oid)?, variables, result.into(), None);
        let names = trigger.transition_tables.iter().zip(TRANSITION_VARIABLES);
        let tables = Vec::from_iter(names.filter_map(|(name, variable)| Some((name.as_deref()?, variable))));
        self.as_function(&function, |executor| {
            Interpreter::new(executor, frame).of_trigger(table, &tables).run()
        })
    }
}
