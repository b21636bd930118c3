//! Recognizes the query that reads a change stream of Spanner. It never ends by itself, so no plan can run it.

use sql_types::SqlType;

use crate::{
    Dialect,
    ast::{
        Distinct, Expr, ExprKind, FromItem, GoogleSqlExpr, QueryBody, Select, SelectItem, Statement, TypeName,
    },
    grammar::build::build_cast,
};

/// The types of the start, the end, the partition token and the milliseconds between heartbeats.
const ARGUMENTS: [SqlType; 4] = [SqlType::TIMESTAMPTZ, SqlType::TIMESTAMPTZ, SqlType::TEXT, SqlType::INT8];

/// Returns the name of the change stream that a statement reads, and turns the statement into a query for the four arguments.
pub fn take_stream_query(dialect: Dialect, statement: &mut Statement) -> Option<String> {
    let Statement::Query(query) = statement else { return None };
    let QueryBody::Select(select) = &mut query.body else { return None };
    let Select { distinct: Distinct::No, items, from, filter: None, group_by, having: None, .. } =
        &mut **select
    else {
        return None;
    };
    let ([FromItem::Function { call, .. }], [_], [], [], None) =
        (&from[..], &items[..], &group_by[..], &query.order_by[..], &query.limit)
    else {
        return None;
    };
    let name = match (dialect, call.name.schema.as_deref()) {
        (Dialect::GoogleSql, None) => call.name.name.strip_prefix("read_"),
        (Dialect::SpannerPostgresql, Some("spanner")) => call.name.name.strip_prefix("read_json_"),
        _ => None,
    };
    let name = name.filter(|_| call.arguments.len() >= ARGUMENTS.len())?.to_owned();
    let item = |(operand, sql_type): (&Expr, SqlType)| SelectItem {
        expr: cast(dialect, operand.clone(), sql_type),
        alias: None,
    };
    *items = call.arguments.iter().zip(ARGUMENTS).map(item).collect();
    from.clear();
    Some(name)
}

fn cast(dialect: Dialect, operand: Expr, sql_type: SqlType) -> Expr {
    let position = operand.position;
    if dialect == Dialect::GoogleSql {
        return Expr {
            kind: ExprKind::GoogleSql(Box::new(GoogleSqlExpr::Cast {
                operand,
                to: sql_type.into(),
                is_safe: false,
            })),
            position,
        };
    }
    build_cast(
        operand,
        TypeName { name: sql_type.name().to_owned(), modifiers: Vec::new(), is_array: false, position },
        position,
    )
}
