//! Keeps the compiled bodies of the functions that a session has called, with the plans of their statements.

use std::{collections::BTreeMap, sync::Arc};

use core_types::MemoryReservation;
use runtime::sync::Mutex;
use sql_syntax::{
    STEPS_PER_TEXT_BYTE,
    plpgsql::{BodyHeader, Program, compile, compile_sql},
};
use sql_types::{SqlError, SqlResult, count_steps};

use crate::{
    binder::LocalType,
    executor::{CachedPlan, Executor, estimated_memory},
    schema::{Function, ParameterType, Table},
    stored_expression::StoredExpression,
    system::SessionState,
};

/// Total length of the bodies that a session remembers.
const MAX_CACHED_BYTES: usize = 128 << 10;
/// Counts for each function in addition to the length of its body.
const FUNCTION_BYTES: usize = 256;

/// The first variables of a trigger's function. Those without a name have the rows of the transition tables.
#[rustfmt::skip]
const TRIGGER_VARIABLES: [&str; 14] = [
    "", "", "old", "new", "tg_name", "tg_when", "tg_level", "tg_op", "tg_relid", "tg_relname", "tg_table_name",
    "tg_table_schema", "tg_nargs", "tg_argv",
];
pub(super) const TRANSITION_VARIABLES: [usize; 2] = [0, 1];

/// The compiled body of a function, or of `DO`.
pub(super) struct Routine {
    pub(super) function: Option<Arc<Function>>,
    pub(super) program: Program,
    /// The plans, by the numbers of their statements.
    pub(super) plans: Mutex<BTreeMap<usize, Arc<StatementPlan>>>,
    /// The version of the schema whose names the program has.
    schema_version: u64,
    /// The last version of the schema and path of a caller for which the names of the body were checked.
    pub(super) checked_path: Mutex<Option<(u64, Vec<String>)>>,
    _memory: MemoryReservation,
}

/// The plan of a statement, with the positions and the types of the variables that it reads.
pub(super) struct StatementPlan {
    pub(super) cached: CachedPlan,
    pub(super) variables: Vec<(usize, LocalType)>,
}

/// The routines of a session, by the OIDs of the function and of its trigger. Each trigger has other row types.
#[derive(Default)]
pub(crate) struct RoutineCache {
    routines: BTreeMap<(u32, u32), Arc<Routine>>,
    bytes: usize,
}

/// Compiles the body of a function. That finds the errors of syntax, but no wrong names.
pub(crate) fn compile_function(state: &SessionState, function: &Function) -> SqlResult<Program> {
    let body = match function.printed_body().zip(function.body_path.as_deref()) {
        Some((stored, path)) => &spell_body(state, stored, path)?,
        None => &function.body,
    };
    count_steps(STEPS_PER_TEXT_BYTE * body.len())?;
    let parameters =
        function.parameters.iter().filter(|parameter| function.is_plpgsql || parameter.is_input());
    let names = Vec::from_iter(parameters.map(|parameter| parameter.name.as_str()));
    let variables = if function.result == ParameterType::TRIGGER { &TRIGGER_VARIABLES[..] } else { &names };
    let header = BodyHeader { label: &function.name, variables, database: &state.schema.database.name };
    let program = if function.is_plpgsql {
        compile(&header, body)
    } else {
        compile_sql(&header, body, !function.returns_set && !function.returns_nothing())
    };
    program.map_err(|error| in_body(error, &function.name, body))
}

/// Spells a stored body with the present names, for this search path. Its literals mean the same with all settings.
fn spell_body(state: &SessionState, stored: &StoredExpression, path: &str) -> SqlResult<String> {
    let mut state = state.with_search_path(path)?;
    for (name, value) in [("DateStyle", "ISO"), ("IntervalStyle", "iso_8601")] {
        state.variables.set_text(name, Some(value), true)?;
    }
    Ok(state.expression_text(&Table::default(), stored, true))
}

/// Replaces the position of an error with its line, because the client would look for it in the wrong text.
fn in_body(mut error: SqlError, name: &str, body: &str) -> SqlError {
    let line = 1 + body.bytes().take(error.position.unwrap_or(0)).filter(|byte| *byte == b'\n').count();
    error.context = Some(format!("compilation of function \"{name}\" near line {line}"));
    error.without_position()
}

impl Routine {
    fn new(
        function: Option<Arc<Function>>,
        body: &str,
        executor: &Executor<'_>,
        compile: impl FnOnce() -> SqlResult<Program>,
    ) -> SqlResult<Routine> {
        let _memory = executor.services.memory.keep(estimated_memory(body.len()), 0)?;
        let (plans, checked_path) = Default::default();
        let schema_version = executor.current_schema().version;
        Ok(Routine { function, program: compile()?, plans, schema_version, checked_path, _memory })
    }

    pub(super) fn of_block(body: &str, executor: &Executor<'_>) -> SqlResult<Routine> {
        count_steps(STEPS_PER_TEXT_BYTE * body.len())?;
        let header = BodyHeader {
            label: "inline_code_block",
            variables: &[],
            database: &executor.state.schema.database.name,
        };
        Routine::new(None, body, executor, || {
            compile(&header, body).map_err(|error| in_body(error, header.label, body))
        })
    }
}

impl Executor<'_> {
    /// Returns the compiled form of a function, for the trigger with this OID or for 0.
    pub(super) fn compiled(&self, function: &Arc<Function>, trigger: u32) -> SqlResult<Arc<Routine>> {
        let (key, bytes) = ((function.oid, trigger), FUNCTION_BYTES + function.body.len());
        let is_current = |known: &Arc<Routine>| {
            known.function.as_ref().is_some_and(|own| Arc::ptr_eq(own, function))
                && (function.printed_body().is_none()
                    || known.schema_version == self.current_schema().version)
        };
        if let Some(known) = self.services.routines.lock().routines.get(&key).cloned().filter(is_current) {
            return Ok(known);
        }
        let routine = Arc::new(Routine::new(Some(function.clone()), &function.body, self, || {
            compile_function(&SessionState { schema: self.current_schema(), ..self.state.copy() }, function)
        })?);
        let mut cache = self.services.routines.lock();
        if cache.bytes + bytes > MAX_CACHED_BYTES {
            *cache = RoutineCache::default();
        }
        cache.bytes += bytes;
        cache.routines.insert(key, routine.clone());
        Ok(routine)
    }
}
