//! Parses `ARRAY_FILTER` and `ARRAY_TRANSFORM`, and turns them into a subquery over the elements of the array.

use sql_types::{SqlError, SqlResult};

use super::{
    build,
    operators::expr,
    sources::{table_alias, unnest_item},
};
use crate::{
    ast::{
        Distinct, Expr, ExprKind, FromItem, GoogleSqlExpr, IsTest, Literal, OrderItem, Query, QueryBody,
        Select, SelectItem, ValueQuery,
    },
    grammar::build::{build_literal, build_query},
    parser::{Parser, QUERY_LEVELS},
};

/// Maximum number of the lambdas in the array of a call. The array is copied, so each nested call doubles the tree.
const MAX_INNER_LAMBDAS: usize = 4;
/// The name of an element's offset if the lambda has none. No column can have it.
const UNNAMED_OFFSET: &str = "$offset";

/// Parses the arguments of the function with this name, and the closing parenthesis.
pub(super) fn call(parser: &mut Parser<'_>, name: &str, position: usize) -> SqlResult<ExprKind> {
    parser.nest(2 * QUERY_LEVELS, |parser| {
        let array = expr(parser)?;
        if parser.text_since(position).matches("->").count() > MAX_INNER_LAMBDAS {
            return Err(SqlError::unsupported("so many nested lambdas").at(position));
        }
        let (element, offset) = parser.expect(",").and_then(|()| parameters(parser))?;
        let body = parser.expect("->").and_then(|()| expr(parser))?;
        parser.expect(")")?;

        let column = |name: &str| Expr { kind: ExprKind::Column(vec![name.to_owned()]), position };
        let (value, filter) =
            if name == "array_filter" { (column(&element), Some(body)) } else { (body, None) };
        let order = OrderItem { expr: column(&offset), is_descending: false, nulls_first: true };
        // An inner query hides the fields of the elements, which `UNNEST` turns into columns.
        let items =
            [&element, &offset].map(|name| SelectItem { expr: column(name), alias: Some(name.clone()) });
        let inner = select(items.into(), unnest_item(array.clone(), element, Some(offset), position), None);
        let elements = FromItem::Subquery {
            query: inner,
            alias: table_alias(String::new(), position),
            is_lateral: false,
        };
        let mut query = select(vec![SelectItem { expr: value, alias: None }], elements, filter);
        query.order_by.push(order);
        let result =
            GoogleSqlExpr::Subquery { query: ValueQuery { query, is_struct: false }, is_array: true };
        let is_null = ExprKind::Is { operand: Box::new(array), test: IsTest::Null, is_negated: false };
        Ok(ExprKind::Case {
            operand: None,
            branches: vec![(Expr { kind: is_null, position }, build_literal(Literal::Null, position))],
            otherwise: Some(Box::new(build(result, position))),
        })
    })
}

fn select(items: Vec<SelectItem>, from: FromItem, filter: Option<Expr>) -> Box<Query> {
    let select = Select {
        into: None,
        distinct: Distinct::No,
        items,
        from: vec![from],
        filter,
        group_by: Vec::new(),
        having: None,
        windows: Vec::new(),
    };
    build_query(QueryBody::Select(Box::new(select)))
}

/// Parses the names of an element and of its offset.
fn parameters(parser: &mut Parser<'_>) -> SqlResult<(String, String)> {
    let (is_enclosed, element) = (parser.eat("("), parser.parse_name()?);
    let offset =
        if is_enclosed && parser.eat(",") { parser.parse_name()? } else { UNNAMED_OFFSET.to_owned() };
    is_enclosed.then(|| parser.expect(")")).transpose().map(|_| (element, offset))
}
