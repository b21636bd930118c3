//! The functions and operators that apply a `jsonpath` to a document.

mod evaluation;
mod items;

use std::ops::ControlFlow::Continue;

use sql_types::json_path::{JsonPath, PathExpr};
use sql_types::{Datum, Jsonb, JsonbObject, SqlError, SqlResult, SqlState, check_value_size};

use self::evaluation::{Evaluation, is_about_data};
use crate::call::{FunctionCall, Rows, ScalarBody, SetBody, single_column};
use crate::errors::invalid_parameter;
use crate::signature::{BOOL, Declared, JSONB, JSONPATH, Signatures};

/// The functions that may not use the session's time zone, and those that may.
const NAMES: [[&str; 5]; 2] = [
    [
        "jsonb_path_exists",
        "jsonb_path_match",
        "jsonb_path_query_array",
        "jsonb_path_query_first",
        "jsonb_path_query",
    ],
    [
        "jsonb_path_exists_tz",
        "jsonb_path_match_tz",
        "jsonb_path_query_array_tz",
        "jsonb_path_query_first_tz",
        "jsonb_path_query_tz",
    ],
];

pub(crate) fn declare(table: &mut Signatures) {
    declare_functions::<false>(table);
    declare_functions::<true>(table);
    table.scalar("@?", &[JSONB, JSONPATH], BOOL, |call| silently(call, exists::<false>));
    table.scalar("@@", &[JSONB, JSONPATH], BOOL, |call| silently(call, matches::<false>));
}

fn declare_functions<const USES_ZONE: bool>(table: &mut Signatures) {
    let scalars: [(Declared, ScalarBody); 4] = [
        (BOOL, exists::<USES_ZONE>),
        (BOOL, matches::<USES_ZONE>),
        (JSONB, |call| Datum::jsonb(Jsonb::array(query::<USES_ZONE>(call)?))),
        (JSONB, |call| query::<USES_ZONE>(call)?.into_iter().next().map_or(Ok(Datum::Null), Datum::jsonb)),
    ];
    let rows: SetBody = |call| -> SqlResult<Rows> {
        Ok(single_column(
            query::<USES_ZONE>(call)?
                .into_iter()
                .map(Datum::jsonb)
                .collect::<SqlResult<Vec<_>>>()?
                .into_iter(),
        ))
    };
    let names = NAMES[usize::from(USES_ZONE)];
    for parameters in (2..=4).map(|count| &[JSONB, JSONPATH, JSONB, BOOL][..count]) {
        for (name, (result, body)) in names.into_iter().zip(scalars) {
            table.scalar(name, parameters, result, body).stable_if(USES_ZONE);
        }
        table.set(names[4], parameters, JSONB, rows).stable_if(USES_ZONE);
    }
}

/// Calls the function of an operator, which has no variables and reports no errors about the data.
fn silently(call: &FunctionCall<'_>, body: ScalarBody) -> SqlResult<Datum> {
    call.pass_on(&[call.value(0).clone(), call.value(1).clone(), Datum::Null, true.into()], &[], body)
}

fn is_silent(call: &FunctionCall<'_>) -> bool {
    call.value(3).as_bool() == Some(true)
}

/// Lets `apply` evaluate the path of a call. Returns `None` if a silent call has failed.
fn run<T>(
    call: &FunctionCall<'_>,
    uses_zone: bool,
    apply: impl FnOnce(&Evaluation<'_>, &PathExpr) -> SqlResult<T>,
) -> SqlResult<Option<T>> {
    let (path, none) = (JsonPath::parse(call.text(1)?)?, JsonbObject::new(Vec::new()));
    let variables = match call.jsonb(2) {
        Ok(Jsonb::Object(members)) => Some(members),
        Ok(_) => return Err(invalid_parameter("\"vars\" argument is not an object")),
        Err(_) => (call.values.len() == 2).then_some(&none),
    };
    let evaluation = Evaluation {
        root: call.jsonb(0)?,
        objects: 0.into(),
        variables,
        is_strict: path.is_strict,
        uses_zone,
        environment: call.environment,
    };
    match apply(&evaluation, &path.expr) {
        Err(error) if is_silent(call) && is_about_data(&error) => Ok(None),
        outcome => outcome.map(Some),
    }
}

fn query<const USES_ZONE: bool>(call: &FunctionCall<'_>) -> SqlResult<Vec<Jsonb>> {
    let (mut found, mut bytes) = (Vec::new(), 0);
    let mut add = |item: items::Item| {
        let tree = item.into_json();
        bytes += tree.memory_bytes();
        found.push(tree);
        check_value_size(bytes).map(Continue)
    };
    run(call, USES_ZONE, |evaluation, expr| evaluation.run(expr, &mut add))?;
    Ok(found)
}

fn exists<const USES_ZONE: bool>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    run(call, USES_ZONE, |evaluation, expr| evaluation.finds_item(expr)).map(Datum::from)
}

fn matches<const USES_ZONE: bool>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match query::<USES_ZONE>(call)?[..] {
        [Jsonb::Bool(holds)] => Ok(holds.into()),
        [Jsonb::Null] => Ok(Datum::Null),
        _ if is_silent(call) => Ok(Datum::Null),
        _ => Err(SqlError::new(
            SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED,
            "single boolean result is expected",
        )),
    }
}
