//! Looks up functions and operators by name and by the types of their arguments.

use std::sync::LazyLock;

use sql_types::{SqlError, SqlResult, SqlState, SqlType, cast, cast_context};

use crate::call::{FunctionBody, ResolvedFunction};
use crate::overloads::{Choice, choose, find_exact, instantiate};
use crate::signature::{Declared, Signature, Signatures, Volatility};

/// PostgreSQL's limit for the arguments of one call.
const MAX_ARGUMENTS: usize = 100;

/// Lists the functions that PostgreSQL has and that are missing here, or lack some of their overloads.
const MISSING: &str = include_str!("missing.txt");
const MISSING_OPERATORS: [&str; 10] = ["*<", "*<=", "*<>", "*=", "*>", "*>=", "~<=~", "~<~", "~>=~", "~>~"];

/// Returns whether a list of names has this name. An entry that ends with `*` stands for all names that begin so.
pub(crate) fn is_listed(list: &str, name: &str) -> bool {
    let matches =
        |entry: &str| entry.strip_suffix('*').map_or(entry == name, |prefix| name.starts_with(prefix));
    list.split_ascii_whitespace().any(matches)
}

pub(crate) static SIGNATURES: LazyLock<Signatures> = LazyLock::new(|| {
    let mut table = Signatures::default();
    crate::numbers::integers::declare(&mut table);
    crate::numbers::floats::declare(&mut table);
    crate::numbers::numerics::declare(&mut table);
    crate::text::strings::declare(&mut table);
    crate::text::formatting::declare(&mut table);
    crate::binary::declare(&mut table);
    crate::text::hashes::declare(&mut table);
    crate::text::like::declare(&mut table);
    crate::arrays::declare(&mut table);
    crate::dates::arithmetic::declare(&mut table);
    crate::dates::builders::declare(&mut table);
    crate::dates::fields::declare(&mut table);
    crate::dates::patterns::declare(&mut table);
    crate::dates::parsing::declare(&mut table);
    crate::number_patterns::declare(&mut table);
    crate::json::access::declare(&mut table);
    crate::json::builders::declare(&mut table);
    crate::json::records::declare(&mut table);
    crate::json::jsonb::declare(&mut table);
    crate::keywords::declare(&mut table);
    crate::aggregates::statistics::declare(&mut table);
    crate::aggregates::regression::declare(&mut table);
    crate::series::declare(&mut table);
    crate::numbers::random::declare(&mut table);
    table.scalar("gen_random_uuid", &[], crate::signature::UUID, crate::uuids::random_uuid).volatile();
    table.extension("uuid-ossp", crate::uuids::declare);
    crate::bits::declare(&mut table);
    crate::ranges::declare(&mut table);
    crate::dates::zoned_times::declare(&mut table);
    crate::networks::declare(&mut table);
    crate::aggregates::declare(&mut table);
    crate::aggregates::ordered_sets::declare(&mut table);
    table.extension("vector", crate::vectors::declare);
    table.extension("ltree", crate::label_paths::declare);
    table.mark_all_cheap();
    crate::numbers::numerics::declare_powers(&mut table);
    crate::regex::declare(&mut table);
    crate::search::declare(&mut table);
    crate::json::paths::declare(&mut table);
    crate::multiranges::declare(&mut table);
    table.extension("pgcrypto", crate::crypto::declare);
    table.extension("pg_trgm", crate::text::trigrams::declare);
    table.extension("citext", crate::caseless::declare);
    table
});

fn function_overloads(name: &str) -> &'static [Signature] {
    SIGNATURES.functions.get(name).map_or(&[], Vec::as_slice)
}

/// Finds the function for a call. `count(*)` is `count` without arguments.
pub fn resolve_function(name: &str, arguments: &[SqlType]) -> SqlResult<ResolvedFunction> {
    if arguments.len() > MAX_ARGUMENTS {
        let message = format!("cannot pass more than {MAX_ARGUMENTS} arguments to a function");
        return Err(SqlError::new(SqlState::TOO_MANY_ARGUMENTS, message));
    }
    let overloads = function_overloads(name);
    let choice = find_exact(overloads, arguments).map_or_else(|| choose(overloads, arguments), Choice::One);
    let call = || describe_call(name, arguments);
    match choice {
        Choice::One(overload) => instantiate(overload, arguments),
        Choice::None if is_listed(MISSING, name) => Err(SqlError::unsupported(format!("function {name}"))),
        Choice::None => cast_function(name, arguments).ok_or_else(|| {
            SqlError::new(SqlState::UNDEFINED_FUNCTION, format!("{} does not exist", call()))
                .with_hint("No function has this name and these argument types. A cast may help.")
        }),
        Choice::Ambiguous => Err(ambiguous_function(name, arguments)),
    }
}

/// Finds the function for a call that has `VARIADIC` before its last argument.
pub fn resolve_variadic(name: &str, arguments: &[SqlType]) -> SqlResult<ResolvedFunction> {
    let mut spread = arguments.to_vec();
    let last = spread.pop().map(|last| if last == SqlType::UNKNOWN { SqlType::TEXT.array() } else { last });
    let not_array = || SqlError::new(SqlState::DATATYPE_MISMATCH, "VARIADIC argument must be an array");
    spread.push(last.and_then(SqlType::element).ok_or_else(not_array)?);
    let overloads = function_overloads(name);
    if !overloads.iter().any(|overload| overload.is_variadic && overload.parameters.len() == spread.len()) {
        return Err(SqlError::new(
            SqlState::UNDEFINED_FUNCTION,
            format!("{} does not exist", describe_call(name, arguments)),
        ));
    }
    let mut function = ResolvedFunction { spreads_last: true, ..resolve_function(name, &spread)? };
    function.arguments.last_mut().into_iter().for_each(|element| *element = element.array());
    Ok(function)
}

/// Chooses among functions of users. Each comes with its OID, its declared type for each argument, and its result.
///
/// The result is volatile and not strict. It is `None` if no function accepts the arguments.
pub fn resolve_defined(
    name: &str,
    candidates: impl Iterator<Item = (u32, Vec<Declared>, Declared)>,
    arguments: &[SqlType],
) -> SqlResult<Option<ResolvedFunction>> {
    let signature = |(oid, parameters, result)| Signature {
        name: "function",
        parameters,
        result,
        is_variadic: false,
        is_strict: false,
        is_cheap: false,
        volatility: Volatility::Volatile,
        columns: Vec::new(),
        body: FunctionBody::Defined(oid),
    };
    let overloads = Vec::from_iter(candidates.map(signature));
    match choose(&overloads, arguments) {
        Choice::One(overload) => instantiate(overload, arguments).map(Some),
        Choice::None => Ok(None),
        Choice::Ambiguous => Err(ambiguous_function(name, arguments)),
    }
}

fn describe_call(name: &str, arguments: &[SqlType]) -> String {
    format!("function {name}({})", Vec::from_iter(arguments.iter().map(SqlType::to_string)).join(", "))
}

fn ambiguous_function(name: &str, arguments: &[SqlType]) -> SqlError {
    SqlError::new(SqlState::AMBIGUOUS_FUNCTION, format!("{} is not unique", describe_call(name, arguments)))
        .with_hint("Several functions fit equally well. Cast the arguments to choose one.")
}

/// Treats the name of a type as a cast to that type, as in `date(created_at)`.
fn cast_function(name: &str, arguments: &[SqlType]) -> Option<ResolvedFunction> {
    let (&[from], result) = (arguments, SqlType::from_name(name)?) else { return None };
    if result == SqlType::UNKNOWN || (from.is_row() && result.base.is_string()) {
        return None;
    }
    cast_context(from, result)?;
    let is_independent =
        |of: SqlType| !of.is_array && of != SqlType::TIMESTAMPTZ && !of.name().starts_with("reg");
    // Text such as 'today' means another date on every day.
    let parses_date = result.category() == b'D' && from.category() != b'D';
    Some(ResolvedFunction {
        name: result.name(),
        arguments: vec![if from == SqlType::UNKNOWN { result } else { from }],
        result,
        is_strict: true,
        is_volatile: false,
        is_immutable: is_independent(from) && is_independent(result) && !parses_date,
        is_cheap: true,
        spreads_last: false,
        collation: Default::default(),
        columns: Vec::new(),
        body: FunctionBody::Scalar(|call| {
            cast(call.value(0).clone(), call.argument_type(0)?, call.result, call.environment)
        }),
    })
}

/// Finds an operator other than the six comparisons. A prefix operator has no left operand.
pub fn resolve_operator(symbol: &str, left: Option<SqlType>, right: SqlType) -> SqlResult<ResolvedFunction> {
    let overloads = SIGNATURES.operators.get(symbol).map_or(&[][..], Vec::as_slice);
    let both = [left.unwrap_or(right), right];
    let arguments = if left.is_some() { &both[..] } else { &both[1..] };
    let exact = match *arguments {
        [SqlType::UNKNOWN, known] | [known, SqlType::UNKNOWN] => find_exact(overloads, &[known, known]),
        _ => find_exact(overloads, arguments),
    };
    match exact.map_or_else(|| choose(overloads, arguments), Choice::One) {
        Choice::One(overload) => instantiate(overload, arguments),
        Choice::None if MISSING_OPERATORS.contains(&symbol) => Err(SqlError::unsupported(format_args!(
            "the operator {}",
            describe_operator(symbol, left, right)
        ))),
        Choice::None => Err(undefined_operator(symbol, left, right)),
        Choice::Ambiguous => {
            let message = format!("operator is not unique: {}", describe_operator(symbol, left, right));
            Err(SqlError::new(SqlState::AMBIGUOUS_FUNCTION, message)
                .with_hint("Several operators fit equally well. Cast the operands to choose one."))
        }
    }
}

pub(crate) fn undefined_operator(symbol: &str, left: Option<SqlType>, right: SqlType) -> SqlError {
    let message = format!("operator does not exist: {}", describe_operator(symbol, left, right));
    SqlError::new(SqlState::UNDEFINED_FUNCTION, message)
        .with_hint("No operator has this symbol and these operand types. A cast may help.")
}

fn describe_operator(symbol: &str, left: Option<SqlType>, right: SqlType) -> String {
    match left {
        Some(left) => format!("{left} {symbol} {right}"),
        None => format!("{symbol} {right}"),
    }
}

pub fn is_aggregate(name: &str) -> bool {
    function_overloads(name).first().is_some_and(|first| matches!(first.body, FunctionBody::Aggregate(_)))
}

pub fn is_set_returning(name: &str) -> bool {
    function_overloads(name).first().is_some_and(|first| matches!(first.body, FunctionBody::Set(_)))
}

/// Returns the extension that has the functions with this name in PostgreSQL.
pub fn extension_of_function(name: &str) -> Option<&'static str> {
    SIGNATURES.extensions.get(name).copied()
}

/// Returns whether an extension adds overloads to a function or an operator of `pg_catalog`.
pub fn is_overloaded_by(name: &str, extension: &str) -> bool {
    let overloads = SIGNATURES.operators.get(name).map_or(function_overloads(name), Vec::as_slice);
    let is_own = |declared: &Declared| matches!(declared, Declared::Type(own) if own.base.extension() == Some(extension));
    match name {
        "gen_random_uuid" => extension == "pgcrypto",
        "=" | "<>" | "<" | "<=" | ">" | ">=" => SqlType::all().any(|own| is_own(&Declared::Type(own))),
        _ => overloads.iter().any(|own| own.parameters.iter().any(is_own)),
    }
}

/// Returns the extension that has a function or an operator for these types, if the name alone does not show that.
pub fn extension_of_overload(name: &str, arguments: &[SqlType]) -> Option<&'static str> {
    match arguments {
        [SqlType::TEXT, SqlType::TEXT] if crate::text::trigrams::compares_texts(name) => Some("pg_trgm"),
        _ => arguments.iter().filter(|argument| !argument.is_array).find_map(|argument| {
            argument.base.extension().filter(|extension| is_overloaded_by(name, extension))
        }),
    }
}

/// Lists the names of all functions and aggregates in alphabetical order.
pub fn function_names() -> impl Iterator<Item = &'static str> {
    SIGNATURES.functions.keys().copied()
}

/// Lists the parameters of each overload of a function or an aggregate, spelled as in the type `regprocedure`.
pub fn parameter_lists(name: &str) -> impl Iterator<Item = String> + use<> {
    let spell = |declared: &Declared| match declared {
        Declared::Type(sql_type) => sql_type.to_string(),
        Declared::Any => "\"any\"".to_owned(),
        Declared::Compatible | Declared::CompatibleArray => format!("any{declared:?}").to_lowercase(),
        _ => format!("{declared:?}").to_lowercase(),
    };
    function_overloads(name).iter().map(move |own| Vec::from_iter(own.parameters.iter().map(spell)).join(","))
}

/// Lists the symbols of all operators other than the six comparisons.
pub fn operator_symbols() -> impl Iterator<Item = &'static str> {
    SIGNATURES.operators.keys().copied()
}
