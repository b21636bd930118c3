//! The functions, operators, aggregates and casts of GoogleSQL, as Cloud Spanner has them.
//!
//! They form a second table of signatures, with its own rules for the choice of an overload. A value of the type `JSON`
//! is a text in normal form. Every error that a value causes at run time has a state of the class 22.

mod aggregates;
mod arithmetic;
mod arrays;
mod bits;
mod casts;
mod dates;
mod decimals;
mod encodings;
mod float_text;
mod format;
mod json_changes;
mod json_functions;
mod json_paths;
mod json_searches;
mod json_text;
mod literals;
mod math;
mod overloads;
mod regexes;
mod strings;
#[cfg(test)]
mod tests;
mod time_patterns;
mod time_text;
mod time_values;

use std::sync::LazyLock;

use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType};

pub use casts::cast_function;
pub use decimals::fit_numeric;
pub use json_text::round_json;

use crate::call::{FunctionBody, ResolvedFunction};
use crate::resolve::is_listed;
use crate::signature::{Signature, Signatures};

/// Lists the functions that Spanner has and that are missing here.
const MISSING: &str = include_str!("googlesql/missing.txt");

static SIGNATURES: LazyLock<Signatures> = LazyLock::new(|| {
    let mut table = Signatures::default();
    aggregates::declare(&mut table);
    arithmetic::declare(&mut table);
    bits::declare(&mut table);
    // Strings come before arrays, so that `||` of two untyped operands is a string.
    strings::declare(&mut table);
    arrays::declare(&mut table);
    dates::declare(&mut table);
    encodings::declare(&mut table);
    format::declare(&mut table);
    json_functions::declare(&mut table);
    json_changes::declare(&mut table);
    json_paths::declare(&mut table);
    json_searches::declare(&mut table);
    math::declare(&mut table);
    time_patterns::declare(&mut table);
    table.mark_all_cheap();
    math::declare_numeric_powers(&mut table);
    regexes::declare(&mut table);
    table
});

fn function_overloads(name: &str) -> &'static [Signature] {
    SIGNATURES.functions.get(name).map_or(&[], Vec::as_slice)
}

/// Finds the function for a name in lower case. `count(*)` is `count` without arguments.
pub fn resolve_function(name: &str, arguments: &[SqlType]) -> SqlResult<ResolvedFunction> {
    match function_overloads(name) {
        [] if is_listed(MISSING, name) => {
            Err(SqlError::unsupported(format!("function {}", name.to_ascii_uppercase())))
        }
        [] => Err(SqlError::new(SqlState::UNDEFINED_FUNCTION, format!("Function not found: {name}"))),
        candidates => {
            let kind = if is_aggregate(name) { "aggregate function" } else { "function" };
            let mut function = overloads::choose(candidates, arguments)
                .ok_or_else(|| no_signature(kind, &name.to_ascii_uppercase(), arguments))?;
            // The planner answers `min` from the first entry of an index, where NaN comes last.
            if name == "min" && [SqlType::FLOAT4, SqlType::FLOAT8].contains(&function.result) {
                function.name = "min_or_nan";
            }
            Ok(function)
        }
    }
}

/// Finds an operator. A prefix operator has no left operand. The six comparisons exist here only for `FLOAT64`.
pub fn resolve_operator(symbol: &str, left: Option<SqlType>, right: SqlType) -> SqlResult<ResolvedFunction> {
    let candidates = SIGNATURES.operators.get(symbol).map_or(&[][..], Vec::as_slice);
    let arguments: Vec<SqlType> = left.into_iter().chain([right]).collect();
    let shown = match symbol {
        "~~" => "LIKE",
        "!~~" => "NOT LIKE",
        other => other,
    };
    overloads::choose(candidates, &arguments).ok_or_else(|| no_signature("operator", shown, &arguments))
}

fn no_signature(kind: &str, name: &str, arguments: &[SqlType]) -> SqlError {
    let types: Vec<String> = arguments.iter().copied().map(type_name).collect();
    let given = match &types[..] {
        [] => "with no arguments".to_owned(),
        types => format!("for argument types: {}", types.join(", ")),
    };
    SqlError::new(SqlState::UNDEFINED_FUNCTION, format!("No matching signature for {kind} {name} {given}"))
}

pub fn is_aggregate(name: &str) -> bool {
    function_overloads(name).first().is_some_and(|first| matches!(first.body, FunctionBody::Aggregate(_)))
}

pub fn is_set_returning(name: &str) -> bool {
    function_overloads(name).first().is_some_and(|first| matches!(first.body, FunctionBody::Set(_)))
}

/// Returns GoogleSQL's name of a type, such as `ARRAY<INT64>`.
pub fn type_name(sql_type: SqlType) -> String {
    let element = SqlType { is_array: false, ..sql_type };
    let name = match sql_type.base {
        BaseType::Unknown => "NULL",
        BaseType::Int8 => "INT64",
        BaseType::Float4 => "FLOAT32",
        BaseType::Float8 => "FLOAT64",
        BaseType::Text => "STRING",
        BaseType::Bytea => "BYTES",
        BaseType::TimestampTz => "TIMESTAMP",
        BaseType::Record => "STRUCT",
        _ => &element.name().to_ascii_uppercase(),
    };
    if sql_type.is_array { format!("ARRAY<{name}>") } else { name.to_owned() }
}
