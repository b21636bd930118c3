//! Parses the operators of GoogleSQL by their precedence.

use sql_types::SqlResult;

use super::{build, operands::operand, queries};
use crate::{
    ast::{Expr, ExprKind, GoogleSqlExpr, IsTest, Literal},
    grammar::build::build_binary,
    parser::Parser,
};

/// Lists the classes of operators from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Precedence {
    Lowest,
    Or,
    And,
    Not,
    Comparison,
    BitOr,
    BitXor,
    BitAnd,
    Shift,
    Sum,
    Product,
    Sign,
}

pub(super) fn expr(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    above(parser, Precedence::Lowest)
}

/// Parses an expression if the keyword is next.
pub(super) fn expr_after(parser: &mut Parser<'_>, keyword: &str) -> SqlResult<Option<Expr>> {
    parser.eat(keyword).then(|| expr(parser)).transpose()
}

pub(super) fn enclosed_expr(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    parser.expect("(")?;
    let inner = expr(parser)?;
    parser.expect(")").map(|()| inner)
}

/// Returns the class of the next token if it is an operator that follows an operand.
fn next_operator(parser: &Parser<'_>) -> Option<Precedence> {
    Some(match (parser.peek(), parser.peek_at(1)) {
        ("or", _) => Precedence::Or,
        ("and", _) => Precedence::And,
        (">", ">") if parser.token(1).start == parser.position() + 1 => Precedence::Shift,
        ("<<", _) => Precedence::Shift,
        ("=" | "<>" | "!=" | "<" | "<=" | ">" | ">=" | "is" | "like" | "between" | "in", _)
        | ("not", "like" | "between" | "in") => Precedence::Comparison,
        ("|", _) => Precedence::BitOr,
        ("^", _) => Precedence::BitXor,
        ("&", _) => Precedence::BitAnd,
        ("+" | "-", _) => Precedence::Sum,
        ("*" | "/" | "||", _) => Precedence::Product,
        _ => return None,
    })
}

/// Parses an expression whose operators are all stronger than `floor`.
fn above(parser: &mut Parser<'_>, floor: Precedence) -> SqlResult<Expr> {
    parser.nest(1, |parser| {
        let mut left = prefixed(parser)?;
        while let Some(precedence) = next_operator(parser).filter(|next| *next > floor) {
            parser.push_down(1)?;
            let position = parser.position();
            let kind = match precedence {
                Precedence::Or | Precedence::And => junction(parser, left, precedence),
                Precedence::Comparison => comparison(parser, left),
                _ => binary(parser, left, precedence),
            };
            left = Expr { kind: kind?, position };
        }
        Ok(left)
    })
}

fn prefixed(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    let position = parser.position();
    if parser.eat("not") {
        return Ok(Expr { kind: ExprKind::Not(Box::new(above(parser, Precedence::Not)?)), position });
    } else if !matches!(parser.peek(), "+" | "-" | "~") {
        return operand(parser);
    }
    let symbol = parser.advance().to_owned();
    let mut right = above(parser, Precedence::Sign)?;
    match &mut right.kind {
        ExprKind::Literal(Literal::Integer(digits) | Literal::Decimal(digits))
            if symbol == "-" && !digits.starts_with('-') =>
        {
            digits.insert(0, '-');
            Ok(Expr { kind: right.kind, position })
        }
        _ => Ok(Expr { kind: ExprKind::Operator { symbol, left: None, right: Box::new(right) }, position }),
    }
}

/// Parses all further operands of `AND` or of `OR`.
fn junction(parser: &mut Parser<'_>, first: Expr, precedence: Precedence) -> SqlResult<ExprKind> {
    let (word, mut operands) = (parser.peek(), vec![first]);
    while parser.eat(word) {
        operands.push(above(parser, precedence)?);
    }
    Ok(if precedence == Precedence::And { ExprKind::And(operands) } else { ExprKind::Or(operands) })
}

fn binary(parser: &mut Parser<'_>, left: Expr, precedence: Precedence) -> SqlResult<ExprKind> {
    let symbol = match parser.advance() {
        ">" if precedence == Precedence::Shift => parser.expect(">").map(|()| ">>")?,
        "!=" => "<>",
        "like" => "~~",
        symbol => symbol,
    };
    Ok(build_binary(symbol.to_owned(), left, above(parser, precedence)?))
}

/// Parses a comparison. Another one must not follow: `a < b < c` is an error.
fn comparison(parser: &mut Parser<'_>, left: Expr) -> SqlResult<ExprKind> {
    let (position, is_negated) = (parser.position(), parser.eat("not"));
    parser.refuse_any("", &["like any", "like some", "like all"])?;
    let kind = match parser.peek() {
        "is" => is_test(parser, Box::new(left))?,
        "between" => between(parser, Box::new(left))?,
        "in" => membership(parser, left)?,
        _ => binary(parser, left, Precedence::Comparison)?,
    };
    match is_negated {
        _ if next_operator(parser) == Some(Precedence::Comparison) => Err(parser.syntax_error()),
        true => parser.push_down(1).map(|()| ExprKind::Not(Box::new(Expr { kind, position }))),
        false => Ok(kind),
    }
}

fn is_test(parser: &mut Parser<'_>, operand: Box<Expr>) -> SqlResult<ExprKind> {
    parser.skip(1);
    let is_negated = parser.eat("not");
    if parser.eat_clause("distinct", "from")? {
        return Ok(ExprKind::IsDistinct {
            left: operand,
            right: Box::new(above(parser, Precedence::Comparison)?),
            is_negated,
        });
    }
    let tests = [
        ("null", IsTest::Null),
        ("true", IsTest::True),
        ("false", IsTest::False),
        ("unknown", IsTest::Unknown),
    ];
    let (_, test) =
        tests.into_iter().find(|(word, _)| parser.eat(word)).ok_or_else(|| parser.syntax_error())?;
    Ok(ExprKind::Is { operand, test, is_negated })
}

fn between(parser: &mut Parser<'_>, operand: Box<Expr>) -> SqlResult<ExprKind> {
    parser.skip(1);
    let low = Box::new(above(parser, Precedence::Comparison)?);
    parser.expect("and")?;
    let high = Box::new(above(parser, Precedence::Comparison)?);
    Ok(ExprKind::Between { operand, low, high, is_negated: false, is_symmetric: false })
}

/// Parses `IN` with an array, a query or a list.
fn membership(parser: &mut Parser<'_>, operand: Expr) -> SqlResult<ExprKind> {
    let position = parser.position();
    parser.skip(1);
    if parser.eat("unnest") {
        Ok(build(GoogleSqlExpr::InArray { operand, array: enclosed_expr(parser)? }, position).kind)
    } else if parser.is_at_enclosed_query() {
        Ok(build(GoogleSqlExpr::InQuery { operand, query: queries::value_query(parser)? }, position).kind)
    } else {
        Ok(ExprKind::InList {
            operand: Box::new(operand),
            list: parser.parse_enclosed_list(expr)?,
            is_negated: false,
        })
    }
}
