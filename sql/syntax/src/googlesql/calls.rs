//! Parses the calls of GoogleSQL, and turns the functions that have their own syntax into plain calls.

use sql_types::{SqlError, SqlResult};

use super::{build, lambdas, list_until, object_name, operators::expr, path, queries::order_by};
use crate::{
    ast::{CallExpr, Expr, ExprKind, GoogleSqlExpr, IsTest, Literal, OrderItem, QualifiedName},
    grammar::build::{build_call, build_literal, build_plain_call},
    parser::{Parser, invalid},
};

/// Returns the arguments of a function that calls must name, with their defaults. They follow its first argument in the tree.
fn options_of(function: &str) -> Vec<(&'static str, Literal)> {
    let (text, yes) = (|text: &str| Literal::String(text.to_owned()), Literal::Bool(true));
    match function {
        "parse_json" => vec![("wide_number_mode", text("exact"))],
        "float32" | "float64" | "float32_array" | "float64_array" => {
            vec![("wide_number_mode", text("round"))]
        }
        "json_array_append" => vec![("append_each_element", yes)],
        "json_array_insert" => vec![("insert_each_element", yes)],
        "json_keys" => vec![("mode", text("strict"))],
        "json_set" => vec![("create_if_missing", yes)],
        "json_strip_nulls" => vec![("include_arrays", yes), ("remove_empty", Literal::Bool(false))],
        _ => Vec::new(),
    }
}

/// Returns whether a call is next.
pub(super) fn is_next(parser: &Parser<'_>) -> bool {
    let dots = (0..3).take_while(|dot| parser.peek_at(2 * dot + 1) == ".").count();
    let is_name = parser.is_name_at(0) || matches!(parser.peek(), "if" | "extract");
    (is_name && parser.peek_at(2 * dots + 1) == "(")
        || matches!(parser.peek(), "current_date" | "current_timestamp")
}

pub(super) fn call(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    let position = parser.position();
    if parser.eat_phrase("safe .") {
        return parser.nest(1, call).map(|call| build(GoogleSqlExpr::Safe(call), position));
    }
    let name = if parser.is_name_at(0) {
        path(parser)?.join(".").to_ascii_lowercase()
    } else {
        parser.parse_label()?.to_ascii_lowercase()
    };
    if name.starts_with("current_") && parser.peek() != "(" {
        return Ok(build_call(&name, Vec::new(), position));
    }
    parser.expect("(")?;
    let kind = match name.as_str() {
        "if" => conditional(parser, position)?,
        "extract" => extract(parser, position)?.kind,
        "get_next_sequence_value" => {
            let sequence = parser.expect("sequence").and_then(|()| object_name(parser))?;
            parser.expect(")").map(|()| build(GoogleSqlExpr::NextValue(sequence), position).kind)?
        }
        "array_filter" | "array_transform" => lambdas::call(parser, &name, position)?,
        "adddate" => ExprKind::Call(plain_call(parser, "date_add".to_owned(), position)?),
        "subdate" => ExprKind::Call(plain_call(parser, "date_sub".to_owned(), position)?),
        _ => ExprKind::Call(plain_call(parser, name, position)?),
    };
    parser.refuse("over", "a window function")?;
    Ok(Expr { kind, position })
}

fn conditional(parser: &mut Parser<'_>, position: usize) -> SqlResult<ExprKind> {
    let [condition, result, otherwise] = list_until(parser, ")", expr)?
        .try_into()
        .map_err(|_| invalid("IF needs three arguments", position))?;
    Ok(ExprKind::Case {
        operand: None,
        branches: vec![(condition, result)],
        otherwise: Some(Box::new(otherwise)),
    })
}

/// Parses a word such as `DAY`, and returns it as a string in lower case.
fn date_part(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    let (position, part) = (parser.position(), parser.parse_name()?.to_ascii_lowercase());
    parser.refuse("(", "a week with another first day")?;
    Ok(build_literal(Literal::String(part), position))
}

fn extract(parser: &mut Parser<'_>, position: usize) -> SqlResult<Expr> {
    let part = if parser.eat("date") { None } else { Some(date_part(parser)?) };
    let name = if part.is_some() { "extract" } else { "date" };
    let mut arguments = vec![parser.expect("from").and_then(|()| expr(parser))?];
    arguments.extend(part);
    if parser.eat_clause("at", "time zone")? {
        arguments.push(expr(parser)?);
    }
    parser.expect(")").map(|()| build_call(name, arguments, position))
}

fn plain_call(parser: &mut Parser<'_>, name: String, position: usize) -> SqlResult<Box<CallExpr>> {
    let schema = (name == "pending_commit_timestamp").then(|| "spanner".to_owned());
    let mut call = build_plain_call(QualifiedName::new(schema, name, position), Vec::new());
    call.is_star = call.name.name == "count" && parser.eat("*");
    if !call.is_star && parser.peek() != ")" {
        call.is_distinct = parser.eat("distinct");
        let mut options = Vec::from_iter(
            options_of(&call.name.name)
                .into_iter()
                .map(|(name, default)| (name, build_literal(default, position))),
        );
        parser.parse_list(|parser| match options.iter_mut().find(|(name, _)| *name == parser.peek()) {
            Some((_, value)) if parser.peek_at(1) == "=>" && !call.arguments.is_empty() => {
                parser.skip(2);
                expr(parser).map(|given| *value = given)
            }
            _ => argument(parser, &mut call),
        })?;
        call.arguments.splice(1..1, options.into_iter().map(|(_, value)| value));
        modifiers(parser, &mut call)?;
    } else if parser.peek() == "having" {
        modifiers(parser, &mut call)?;
    }
    parser.expect(")").map(|()| call)
}

/// Adds the next argument to a call. An interval becomes two arguments: its number and its part.
fn argument(parser: &mut Parser<'_>, call: &mut CallExpr) -> SqlResult<()> {
    if call.name.name == "json_keys" && call.arguments.len() == 1 {
        parser.eat_phrase("max_depth =>");
    }
    if matches!(parser.peek_at(1), "=>" | "->") {
        return Err(parser.unsupported("this named argument or lambda"));
    }
    match (call.name.name.as_str(), call.arguments.len()) {
        ("date_add" | "date_sub" | "timestamp_add" | "timestamp_sub", 1) | ("generate_date_array", 2) => {
            parser.expect("interval")?;
            call.arguments.extend([expr(parser)?, date_part(parser)?]);
        }
        ("date_trunc" | "timestamp_trunc", 1) | ("date_diff" | "timestamp_diff", 2) => {
            call.arguments.push(date_part(parser)?)
        }
        _ => call.arguments.push(expr(parser)?),
    }
    Ok(())
}

/// Parses the clauses after the arguments of an aggregate.
fn modifiers(parser: &mut Parser<'_>, call: &mut CallExpr) -> SqlResult<()> {
    let (start, ignores_nulls) = (parser.position(), parser.eat_clause("ignore", "nulls")?);
    if (ignores_nulls || parser.eat_clause("respect", "nulls")?) && call.name.name != "array_agg" {
        return Err(invalid("only ARRAY_AGG can have IGNORE NULLS or RESPECT NULLS", start));
    } else if ignores_nulls {
        // The argument is copied, so nested calls would double the tree at each level.
        if parser.text_since(call.name.position).to_ascii_lowercase().matches("ignore").count() > 4 {
            return Err(SqlError::unsupported("nested IGNORE NULLS").at(start));
        }
        let kind = ExprKind::Is {
            operand: Box::new(call.arguments[0].clone()),
            test: IsTest::Null,
            is_negated: true,
        };
        call.filter = parser.push_down(1).map(|()| Some(Expr { kind, position: start }))?;
    }
    if call.is_distinct || ignores_nulls {
        parser.refuse("having", "HAVING together with DISTINCT or IGNORE NULLS")?;
    } else if parser.eat("having") {
        let is_descending = parser.eat("max") || parser.expect("min").map(|()| false)?;
        call.order_by.push(OrderItem { expr: expr(parser)?, is_descending, nulls_first: false });
        call.has_having = true;
    }
    call.order_by.extend(order_by(parser)?);
    parser.refuse_any("an aggregate with ", &["limit"])
}
