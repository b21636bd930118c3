//! Builds the nodes that several rules need.

use crate::ast::{
    CallExpr, Distinct, Expr, ExprKind, FromItem, Literal, QualifiedName, Query, QueryBody, Select,
    SelectItem, TypeName,
};

pub(crate) fn build_literal(literal: Literal, position: usize) -> Expr {
    Expr { kind: ExprKind::Literal(literal), position }
}

pub(crate) fn build_cast(operand: Expr, type_name: TypeName, position: usize) -> Expr {
    Expr { kind: ExprKind::Cast { operand: Box::new(operand), type_name: Box::new(type_name) }, position }
}

pub(crate) fn build_plain_call(name: QualifiedName, arguments: Vec<Expr>) -> Box<CallExpr> {
    let order_by = Vec::new();
    Box::new(CallExpr {
        argument_names: Vec::new(),
        is_variadic: false,
        name,
        arguments,
        is_star: false,
        is_distinct: false,
        order_by,
        is_within_group: false,
        has_having: false,
        filter: None,
        over: None,
    })
}

/// Builds the call that a special syntax stands for.
pub(crate) fn build_call(name: &str, arguments: Vec<Expr>, position: usize) -> Expr {
    let name = QualifiedName::new(None, name.to_owned(), position);
    Expr { kind: ExprKind::Call(build_plain_call(name, arguments)), position }
}

pub(crate) fn build_query(body: QueryBody) -> Box<Query> {
    Box::new(Query {
        with: None,
        body,
        order_by: Vec::new(),
        limit: None,
        has_ties: false,
        offset: None,
        locking: Vec::new(),
    })
}

/// Builds `SELECT columns FROM table`. An empty list of columns means `*`.
pub(super) fn build_table_query(name: QualifiedName, columns: Vec<String>) -> Box<Query> {
    let item = |kind| SelectItem { expr: Expr { kind, position: name.position }, alias: None };
    let items = if columns.is_empty() {
        vec![item(ExprKind::Star(Vec::new()))]
    } else {
        columns.into_iter().map(|column| item(ExprKind::Column(vec![column]))).collect()
    };
    let from = vec![FromItem::Table { name, alias: None, forced_index: None }];
    let select = Select {
        into: None,
        distinct: Distinct::No,
        items,
        from,
        filter: None,
        group_by: Vec::new(),
        having: None,
        windows: Vec::new(),
    };
    build_query(QueryBody::Select(Box::new(select)))
}

pub(crate) fn build_binary(symbol: String, left: Expr, right: Expr) -> ExprKind {
    ExprKind::Operator { symbol, left: Some(Box::new(left)), right: Box::new(right) }
}
