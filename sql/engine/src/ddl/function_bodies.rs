//! Checks the bodies of new functions, and ties one after `RETURN` or `BEGIN ATOMIC` to the objects that it names.
//!
//! Queries are stored like those of views, and follow each renaming. Other statements stay text, so what they name keeps its name.

use sql_syntax::plpgsql::{Program, Source, Step};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

use super::change::Change;
use crate::{
    binder::{Locals, store_statement},
    executor::compile_function,
    privileges::Protected,
    schema::{DatabaseSchema, Function, is_temporary, mentions},
    stored_expression::{Piece, StoredExpression},
    system::SessionState,
};

/// Fails if a `RETURN` in PL/pgSQL does not fit the function's result.
pub(super) fn check_returns(function: &Function, program: &Program) -> SqlResult<()> {
    assert!(function.is_plpgsql);
    let has_outputs = function.parameters.iter().any(|parameter| parameter.is_output());
    let takes_value = !(has_outputs || function.returns_set || function.returns_nothing());

    let problem = |step: &Step| match step {
        Step::Return(Some(_)) if function.is_procedure => {
            Some((SqlState::SYNTAX_ERROR, "RETURN cannot have a parameter in a procedure"))
        }
        Step::Return(Some(_)) if !takes_value => Some((
            SqlState::DATATYPE_MISMATCH,
            "RETURN cannot have a parameter in a function with OUT parameters, or that returns void or a set",
        )),
        Step::Return(None) if takes_value => {
            Some((SqlState::SYNTAX_ERROR, "missing expression after RETURN"))
        }
        Step::ReturnNext(_) | Step::ReturnQuery(_) if !function.returns_set => Some((
            SqlState::DATATYPE_MISMATCH,
            "cannot use RETURN NEXT or RETURN QUERY in a non-SETOF function",
        )),
        _ => None,
    };
    let found = program.instructions.iter().find_map(|instruction| problem(&instruction.step));
    found.map_or(Ok(()), |(code, message)| Err(SqlError::new(code, message)))
}

/// Returns the stored form of the statements in the body of `function`, which `state` must know.
pub(super) fn store_body(state: &SessionState, function: &Function) -> SqlResult<StoredExpression> {
    // The last query of any other function gets a limit.
    let program = &compile_function(state, &Function { returns_set: true, ..function.clone() })?;
    let types = Vec::from_iter(function.inputs().map(|parameter| parameter.declared.in_call(SqlType::TEXT)));
    let values = vec![Datum::Null; types.len()];
    let result = function.result.in_call(SqlType::TEXT).sql_type;
    let mut statements = Vec::new();
    for instruction in &program.instructions {
        let (sql, result) = match &instruction.step {
            Step::Perform(Source::Static(sql)) => (sql, None),
            Step::ReturnQuery(Source::Static(sql)) => (sql, Some(result)),
            _ => continue,
        };
        let locals = Locals::without_tables(program, sql.scope, &types, &values);
        match store_statement(state, sql.statement.as_deref().map_err(Clone::clone)?, &locals, result) {
            // The statement has something that a view cannot have, such as a change inside `WITH`.
            Err(error) if error.code == SqlState::FEATURE_NOT_SUPPORTED => {
                return Ok(as_written(&state.schema, function));
            }
            stored => statements.push(stored?),
        }
    }

    if let Some(queries) =
        statements.iter().map(|statement| statement.query.as_ref()).collect::<Option<Vec<_>>>()
    {
        let pieces = queries
            .into_iter()
            .flat_map(|query| query.0.iter().cloned().chain([Piece::Text(";\n".to_owned())]));
        return Ok(StoredExpression(pieces.collect()));
    }
    if statements.iter().any(|statement| statement.has_zoned_literal) {
        let error = SqlError::unsupported("a literal with a time zone in this statement of BEGIN ATOMIC");
        return Err(error.with_hint("Give the body as a string after AS."));
    }
    let used = statements.into_iter().flat_map(|statement| statement.used);
    Ok(StoredExpression([Piece::Written(function.body.clone())].into_iter().chain(used).collect()))
}

/// Returns the text of a body, tied to each table and function whose name it contains.
fn as_written(schema: &DatabaseSchema, function: &Function) -> StoredExpression {
    let text = function.body.to_lowercase();
    let tables =
        schema.tables.values().filter(|table| !is_temporary(table.oid) && mentions(&text, &table.name, true));
    let tables =
        tables.map(|table| Piece::Relation { oid: table.oid, alias: String::new(), is_qualified: false });
    let called = schema
        .functions
        .values()
        .filter(|other| other.oid != function.oid && mentions(&text, &other.name, true));
    let called = called.map(|other| Piece::Function(other.oid));
    StoredExpression(
        [Piece::Written(function.body.clone())].into_iter().chain(tables).chain(called).collect(),
    )
}

/// Fails if a statement has renamed or moved something that a body names as text.
pub(super) fn check_names(change: &Change<'_, '_>) -> SqlResult<()> {
    let (old, new) = (&*change.state.schema, &change.schema);
    for function in new.functions.values() {
        let Some((body, text)) = function.stored_body.as_ref().and_then(|body| Some((body, body.written()?)))
        else {
            continue;
        };
        if body.objects().any(|oid| has_other_name(old, new, oid, text)) {
            let what =
                format_args!("renaming an object that the {} {} names", function.noun(), function.name);
            return Err(SqlError::unsupported(what).with_hint("Drop it, and create it again afterwards."));
        }
    }
    Ok(())
}

/// Returns whether a definition, or one of its columns that `text` may name, has different names in the two schemas.
fn has_other_name(old: &DatabaseSchema, new: &DatabaseSchema, oid: u32, text: &str) -> bool {
    let [Some(before), Some(after)] = [old, new].map(|schema| Protected::definition(schema, oid)) else {
        return false;
    };
    if (old.namespace_name(before.namespace), before.name)
        != (new.namespace_name(after.namespace), after.name)
    {
        return true;
    }
    let [Some(before), Some(after)] = [old, new].map(|schema| schema.tables.get(&oid)) else { return false };
    let mut renamed = before
        .columns
        .iter()
        .zip(&after.columns)
        .filter(|(old, new)| old.name != new.name && !new.is_dropped);
    renamed
        .any(|(old, new)| [old, new].iter().any(|column| mentions(&text.to_lowercase(), &column.name, true)))
}
