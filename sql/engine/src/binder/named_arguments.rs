//! Brings the named arguments of a built-in function into the order of its parameters.

use sql_syntax::ast::CallExpr;
use sql_types::{SqlResult, SqlState, SqlType};

use super::{Binder, Typed, error_at};
use crate::plan::Scalar;

/// Returns the parameters of a function that has names for them. Each optional one comes with its default after `=`.
fn parameters_of(function: &str) -> &'static str {
    match function {
        "make_date" => "year month day",
        "make_time" => "hour min sec",
        "make_timestamp" | "make_timestamptz" => "year month mday hour min sec timezone",
        "jsonb_set" => "jsonb_in path replacement create_if_missing=true",
        "jsonb_set_lax" => {
            "jsonb_in path replacement create_if_missing=true null_value_treatment=use_json_null"
        }
        "jsonb_insert" => "jsonb_in path replacement insert_after=false",
        "parse_ident" => "str strict=true",
        _ if function.starts_with("jsonb_path_") => "target path vars={} silent=false",
        _ => "",
    }
}

impl Binder<'_> {
    pub(super) fn in_positions(&self, call: &CallExpr, mut arguments: Vec<Typed>) -> SqlResult<Vec<Typed>> {
        let (name, at) = (&call.name.name, call.name.position);
        let missing = || {
            error_at(
                SqlState::UNDEFINED_FUNCTION,
                format!("function {name} with these names of arguments does not exist"),
                at,
            )
        };
        let mut named = Vec::from_iter(
            call.argument_names.iter().zip(arguments.split_off(arguments.len() - call.argument_names.len())),
        );
        let mut parameters = parameters_of(name).split(' ').skip(arguments.len());
        while !named.is_empty() {
            let parameter = parameters.next().ok_or_else(missing)?;
            let (parameter, default) =
                parameter.split_once('=').map_or((parameter, None), |(own, default)| (own, Some(default)));
            let given =
                named.iter().position(|(own, _)| *own == parameter).map(|place| named.remove(place).1);
            let default = default.map(|text| Typed::new(Scalar::Constant(text.into()), SqlType::UNKNOWN, at));
            arguments.push(given.or(default).ok_or_else(missing)?);
        }
        Ok(arguments)
    }
}
