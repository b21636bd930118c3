//! Parses what stands between the operators of GoogleSQL: literals, paths, subqueries, arrays, structs and their selectors.

use sql_types::{SqlError, SqlResult, SqlState, SqlType, TypeTree};

use super::{
    alias, build, calls,
    data_types::{data_type, scalar_type},
    integer, list_until,
    operators::{enclosed_expr, expr, expr_after},
    path, queries,
};
use crate::{
    ast::{Expr, ExprKind, GoogleSqlExpr, Literal, SelectItem},
    grammar::build::{build_binary, build_call, build_literal},
    lexer::TokenKind,
    parser::Parser,
};

/// Maximum number of the parameters of a statement, as in Spanner.
const MAX_PARAMETERS: usize = 950;

pub(super) fn operand(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    let (position, mut inner) = (parser.position(), primary(parser)?);
    while parser.peek() == "[" || (parser.peek() == "." && parser.peek_at(1) != "*") {
        parser.push_down(2)?;
        inner = match parser.advance() {
            "[" => element(parser, inner)?,
            _ => Expr {
                kind: ExprKind::Field { row: Box::new(inner), name: Some(parser.parse_label()?) },
                position,
            },
        };
    }
    Ok(inner)
}

/// Parses what follows the bracket after an array or a value of JSON.
fn element(parser: &mut Parser<'_>, array: Expr) -> SqlResult<Expr> {
    let (position, word) = (parser.position(), parser.peek());
    let function = match (word.strip_prefix("safe_").unwrap_or(word), parser.peek_at(1)) {
        ("offset", "(") => "array_at_offset",
        ("ordinal", "(") => "array_at_ordinal",
        _ => {
            let kind = build_binary("[]".to_owned(), array, expr(parser)?);
            return parser.expect("]").map(|()| Expr { kind, position });
        }
    };
    parser.skip(1);
    let call = build_call(function, vec![array, enclosed_expr(parser)?], position);
    parser.expect("]")?;
    Ok(if word.starts_with("safe_") { build(GoogleSqlExpr::Safe(call), position) } else { call })
}

fn primary(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    let position = parser.position();
    let literal = match parser.kind() {
        TokenKind::Integer => Literal::Integer(integer(parser)?),
        TokenKind::Decimal => Literal::Decimal(parser.advance().to_owned()),
        TokenKind::String(_) => Literal::String(parser.parse_string()?),
        TokenKind::Bytes(_) => {
            let bytes = parser.parse_value()?.chars().map(|byte| byte as u8).collect();
            return Ok(build(GoogleSqlExpr::Bytes(bytes), position));
        }
        TokenKind::Parameter => return parameter(parser).map(|kind| Expr { kind, position }),
        _ if parser.eat("null") => Literal::Null,
        _ if matches!(parser.peek(), "true" | "false") => Literal::Bool(parser.advance() == "true"),
        _ => return compound(parser),
    };
    Ok(build_literal(literal, position))
}

fn parameter(parser: &mut Parser<'_>) -> SqlResult<ExprKind> {
    let name = &parser.advance()[1..];
    sql_types::count_steps(parser.parameters.len())?;
    let place = parser.parameters.iter().position(|known| known == name).unwrap_or_else(|| {
        parser.parameters.push(name.to_owned());
        parser.parameters.len() - 1
    });
    if place >= MAX_PARAMETERS {
        return Err(SqlError::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("the statement has more than {MAX_PARAMETERS} parameters"),
        ));
    }
    Ok(ExprKind::Parameter(place + 1))
}

/// Parses an operand of several tokens, or a name.
fn compound(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    let position = parser.position();
    parser.refuse_any("an expression with ", &["interval", "new", "with ("])?;
    let kind = match (parser.peek(), parser.peek_at(1)) {
        ("(", _) if parser.is_at_enclosed_query() => {
            GoogleSqlExpr::Subquery { query: queries::value_query(parser)?, is_array: false }
        }
        ("(", _) => return parenthesized(parser),
        ("case", _) => return case(parser).map(|kind| Expr { kind, position }),
        ("exists", _) => {
            parser.skip(1);
            return Ok(Expr { kind: ExprKind::Exists(queries::value_query(parser)?.query), position });
        }
        ("cast" | "safe_cast", "(") => cast(parser)?,
        ("array", "(") => {
            parser.skip(1);
            GoogleSqlExpr::Subquery { query: queries::value_query(parser)?, is_array: true }
        }
        ("array" | "[", _) => array(parser)?,
        ("struct", _) => structure(parser)?,
        (word, _) => match scalar_type(word).filter(|_| parser.is_string_at(1)) {
            Some(sql_type @ (SqlType::DATE | SqlType::TIMESTAMPTZ | SqlType::NUMERIC | SqlType::JSON)) => {
                parser.skip(1);
                GoogleSqlExpr::TypedLiteral(sql_type, parser.parse_string()?)
            }
            _ if calls::is_next(parser) => return calls::call(parser),
            _ => return Ok(Expr { kind: ExprKind::Column(path(parser)?), position }),
        },
    };
    Ok(build(kind, position))
}

fn unnamed(expr: Expr) -> SelectItem {
    SelectItem { expr, alias: Some(String::new()) }
}

/// Parses an expression in parentheses, or a struct without names.
fn parenthesized(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    let position = parser.position();
    match <[Expr; 1]>::try_from(parser.parse_enclosed_list(expr)?) {
        Ok([only]) => {
            parser.pull_up();
            Ok(only)
        }
        Err(fields) => {
            Ok(build(GoogleSqlExpr::Struct(fields.into_iter().map(unnamed).collect(), None), position))
        }
    }
}

fn case(parser: &mut Parser<'_>) -> SqlResult<ExprKind> {
    parser.skip(1);
    let operand = (parser.peek() != "when").then(|| expr(parser).map(Box::new)).transpose()?;
    let mut branches = Vec::new();
    while branches.is_empty() || parser.peek() == "when" {
        let condition = parser.expect("when").and_then(|()| expr(parser))?;
        branches.push((condition, parser.expect("then").and_then(|()| expr(parser))?));
    }
    let otherwise = expr_after(parser, "else")?.map(Box::new);
    parser.expect("end").map(|()| ExprKind::Case { operand, branches, otherwise })
}

fn cast(parser: &mut Parser<'_>) -> SqlResult<GoogleSqlExpr> {
    let is_safe = parser.peek() == "safe_cast";
    parser.skip(2);
    let operand = expr(parser)?;
    let to = parser.expect("as").and_then(|()| data_type(parser))?;
    parser.refuse("format", "CAST with FORMAT")?;
    parser.expect(")").map(|()| GoogleSqlExpr::Cast { operand, to, is_safe })
}

/// Parses the type before the values of an array or a struct, or skips the word that stands for it.
fn declared_type(parser: &mut Parser<'_>, word: &str) -> SqlResult<Option<TypeTree>> {
    if parser.peek() == word && matches!(parser.peek_at(1), "<" | "<>") {
        return data_type(parser).map(Some);
    }
    parser.eat(word);
    Ok(None)
}

fn array(parser: &mut Parser<'_>) -> SqlResult<GoogleSqlExpr> {
    let declared = declared_type(parser, "array")?;
    parser.expect("[")?;
    Ok(GoogleSqlExpr::Array(list_until(parser, "]", expr)?, declared))
}

fn structure(parser: &mut Parser<'_>) -> SqlResult<GoogleSqlExpr> {
    let declared = declared_type(parser, "struct")?;
    parser.expect("(")?;
    let field = |parser: &mut Parser<'_>| {
        let expr = expr(parser)?;
        Ok(SelectItem {
            expr,
            alias: if parser.peek() == "as" && declared.is_none() { alias(parser)? } else { None },
        })
    };
    Ok(GoogleSqlExpr::Struct(list_until(parser, ")", field)?, declared))
}
