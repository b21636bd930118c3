//! Binds expressions. Comparisons, calls, arrays and rows have files of their own.

use sql_syntax::ast::{Expr, ExprKind, IsTest, Literal, Query, QueryBody, TypeName};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, count_steps, parse_text};

use super::{Binder, Output, Typed, collations::Derivation, error_at, query::BoundQuery, resolve_type};
use crate::{
    plan::{Rows, Scalar, Subplan, Subquery, SubqueryKind},
    system::SessionState,
};

impl Binder<'_> {
    pub(super) fn expression(&mut self, expr: &Expr) -> SqlResult<Typed> {
        use ExprKind::{Array, Call, Cast, Chain, Operator, Subscript};
        self.stack.check()?;
        count_steps(32)?;
        let outer = std::mem::take(&mut self.operand_collation);
        let mut value = self.expression_of_kind(expr)?;
        if matches!(
            expr.kind,
            Array(_) | Call(_) | Cast { .. } | Chain { .. } | Operator { .. } | Subscript { .. }
        ) && value.sql_type.base.is_string()
        {
            value.collation = self.operand_collation.checked()?;
        }
        self.operand_collation = outer.with(value.collation);
        Ok(value)
    }

    fn expression_of_kind(&mut self, expr: &Expr) -> SqlResult<Typed> {
        let at = expr.position;
        if self.is_googlesql()
            && let Some(value) = self.googlesql_expression(expr)?
        {
            return Ok(value);
        }
        match &expr.kind {
            ExprKind::Literal(literal) => self.literal(literal, at),
            ExprKind::Parameter(number) => self.parameter(*number, at),
            ExprKind::Column(path) => self.column_or_local(path, at).map(|column| column.value),
            ExprKind::Star(qualifier) => {
                self.starred_local(qualifier, at)?.map_or_else(|| self.whole_row(qualifier, at), Ok)
            }
            ExprKind::Row(list) => self.row_items(list).and_then(|values| self.unnamed_row(values, at)),
            ExprKind::Field { row, name: Some(name) } => self.field(row, name, at),
            ExprKind::Field { name: None, .. } => {
                Err(SqlError::unsupported("(row).* outside of a list of columns").at(at))
            }
            ExprKind::Default => {
                Err(error_at(SqlState::SYNTAX_ERROR, "DEFAULT is not allowed in this context", at))
            }
            ExprKind::Operator { symbol, left, right } => self.operator(symbol, left.as_deref(), right, at),
            ExprKind::BuiltIn(operation) => self.built_in_operation(operation),
            ExprKind::Chain { first, links } => self.chain(first, links),
            ExprKind::Case { operand, branches, otherwise } => {
                let value = self.case(operand.as_deref(), branches, otherwise.as_deref(), at)?;
                self.require_no_sets("CASE", value)
            }
            ExprKind::Cast { operand, type_name } => self.cast_expression(operand, type_name, at),
            ExprKind::Collate { operand, name } => self.collate(operand, name, at),
            ExprKind::Array(elements) => self.array(elements, None, at),
            ExprKind::Subscript { array, subscripts } => self.subscript(array, subscripts, at),
            ExprKind::Subquery(query) => self.subquery_value(query, SubqueryKind::Value, at),
            ExprKind::ArrayQuery(query) => self.array_query(query, at),
            ExprKind::Call(call) => self.call(call, at),
            _ => self.predicate(expr).map(|scalar| Typed::new(scalar, SqlType::BOOL, at)),
        }
    }

    /// Binds the kinds of expressions whose type is always `boolean`.
    fn predicate(&mut self, expr: &Expr) -> SqlResult<Scalar> {
        let at = expr.position;
        let (scalar, is_negated) = match &expr.kind {
            ExprKind::And(list) => (self.conditions("AND", list).map(Scalar::And), false),
            ExprKind::Or(list) => (self.conditions("OR", list).map(Scalar::Or), false),
            ExprKind::Not(operand) => (self.condition("NOT", operand), true),
            ExprKind::Is { operand, test, is_negated } => return self.is_test(operand, *test, *is_negated),
            ExprKind::IsDistinct { left, right, is_negated } => {
                (self.is_distinct(left, right, at), *is_negated)
            }
            ExprKind::Between { operand, low, high, is_negated, is_symmetric } => {
                (self.between(operand, [low, high], *is_symmetric, at), *is_negated)
            }
            ExprKind::InList { operand, list, is_negated } => (self.in_list(operand, list, at), *is_negated),
            ExprKind::QuantifiedArray { left, symbol, quantifier, array } => {
                (self.quantified_array(left, symbol, *quantifier, array, at), false)
            }
            ExprKind::QuantifiedQuery { left, symbol, quantifier, query } => {
                (self.quantified_query(left, symbol, *quantifier, query, at), false)
            }
            ExprKind::Exists(query) => (self.exists(query, at), false),
            _ => return Err(SqlError::internal("the expression is not a predicate")),
        };
        if is_negated { scalar.map(Scalar::negated) } else { scalar }
    }

    pub(super) fn expressions(&mut self, list: &[Expr]) -> SqlResult<Vec<Typed>> {
        list.iter().map(|expr| self.expression(expr)).collect()
    }

    /// Binds an expression that must be a boolean. `construct` names its place in errors.
    pub(super) fn condition(&mut self, construct: &str, expr: &Expr) -> SqlResult<Scalar> {
        let value = self.expression(expr)?;
        self.argument_of(construct, value, SqlType::BOOL)
    }

    fn conditions(&mut self, construct: &str, list: &[Expr]) -> SqlResult<Vec<Scalar>> {
        list.iter().map(|expr| self.condition(construct, expr)).collect()
    }

    pub(super) fn literal(&self, literal: &Literal, at: usize) -> SqlResult<Typed> {
        let (value, sql_type) = match literal {
            Literal::Null => (Datum::Null, SqlType::UNKNOWN),
            Literal::Bool(value) => (Datum::Bool(*value), SqlType::BOOL),
            Literal::String(text) => (Datum::from(text.as_str()), SqlType::UNKNOWN),
            Literal::Decimal(text) => (
                parse_text(SqlType::NUMERIC, text, self.state).map_err(|error| error.at(at))?,
                SqlType::NUMERIC,
            ),
            Literal::Bits(text) => {
                (parse_text(SqlType::BIT, text, self.state).map_err(|error| error.at(at))?, SqlType::BIT)
            }
            Literal::Integer(text) => number_literal(text, self.state).map_err(|error| error.at(at))?,
        };
        Ok(Typed::new(Scalar::Constant(value), sql_type, at))
    }

    pub(super) fn parameter(&mut self, number: usize, at: usize) -> SqlResult<Typed> {
        if let Some(constant) = self.constants.get(number.wrapping_sub(1)) {
            return Ok(constant.clone());
        }
        if let Some(locals) = self.locals.filter(|locals| (1..=locals.types.len()).contains(&number)) {
            return self.local(locals, number - 1, at);
        }
        let Some(types) = self.parameters.as_mut().filter(|_| number > 0) else {
            return Err(error_at(
                SqlState::UNDEFINED_PARAMETER,
                format!("there is no parameter ${number}"),
                at,
            ));
        };
        types.resize(types.len().max(number), None);
        let value =
            Typed::new(Scalar::Parameter(number - 1), types[number - 1].unwrap_or(SqlType::UNKNOWN), at);
        Ok(match self.declared.get(number - 1) {
            Some(Some(tree)) => self.checked(value, self.state.schema.declared(tree.sql_type)?),
            _ => value,
        })
    }

    fn is_test(&mut self, operand: &Expr, test: IsTest, is_negated: bool) -> SqlResult<Scalar> {
        let equals = |scalar, value| {
            Scalar::IsDistinct(Box::new([scalar, Scalar::Constant(Datum::Bool(value))])).negated()
        };
        let scalar = match test {
            IsTest::Null => return self.null_test(operand, is_negated),
            IsTest::Unknown => Scalar::IsNull(Box::new(self.condition("IS UNKNOWN", operand)?)),
            IsTest::True => equals(self.condition("IS TRUE", operand)?, true),
            IsTest::False => equals(self.condition("IS FALSE", operand)?, false),
        };
        Ok(if is_negated { scalar.negated() } else { scalar })
    }

    /// Lets `body` use a value several times, although the value is evaluated once.
    pub(super) fn sharing(
        &mut self,
        value: Typed,
        body: impl FnOnce(&mut Self, &Typed) -> SqlResult<Scalar>,
    ) -> SqlResult<Scalar> {
        if value.scalar.is_simple() {
            return body(self, &value);
        }
        let body = body(self, &Typed { scalar: Scalar::Operand, ..value })?;
        Ok(Scalar::Let(vec![value.scalar, body]))
    }

    fn case(
        &mut self,
        operand: Option<&Expr>,
        branches: &[(Expr, Expr)],
        otherwise: Option<&Expr>,
        at: usize,
    ) -> SqlResult<Typed> {
        let mut results = vec![match otherwise {
            Some(expr) => self.expression(expr)?,
            None => Typed::new(Scalar::NULL, SqlType::UNKNOWN, at),
        }];
        for (_, result) in branches {
            results.push(self.expression(result)?);
        }
        let collation = Derivation::of(&results)?;
        let (mut results, (sql_type, modifier)) = self.unify(results, "CASE")?;
        let otherwise = Box::new(results.remove(0));
        let build = |binder: &mut Self, operand: Option<&Typed>| {
            let branch = |((when, _), result): (&(Expr, Expr), Scalar)| {
                let Some(operand) = operand else {
                    return Ok([binder.condition("CASE/WHEN", when)?, result]);
                };
                let value = binder.expression(when)?;
                Ok([binder.compare("=", operand.clone(), value, when.position)?, result])
            };
            Ok(Scalar::Case(branches.iter().zip(results).map(branch).collect::<SqlResult<_>>()?, otherwise))
        };
        let scalar = match operand {
            Some(operand) => {
                let operand = self.expression(operand).and_then(|value| self.known(value))?;
                self.sharing(operand, |binder, operand| build(binder, Some(operand)))?
            }
            None => build(self, None)?,
        };
        Ok(Typed { scalar, sql_type, modifier, collation, position: at })
    }

    fn cast_expression(&mut self, operand: &Expr, type_name: &TypeName, at: usize) -> SqlResult<Typed> {
        let declared = resolve_type(self.state, type_name)?;
        let target = declared.target();
        let value = match &operand.kind {
            ExprKind::Array(elements) if target.0.is_array => self.array(elements, target.0.element(), at)?,
            _ => self.expression(operand)?,
        };
        let value = self.cast(value, target, at).map(|value| self.checked(value, declared))?;
        if declared.domain.is_some() {
            self.operand_collation = value.collation;
        }
        Ok(value)
    }

    /// Binds a query inside an expression, and returns the outer slots that it reads.
    pub(super) fn inner_query(&mut self, query: &Query, at: usize) -> SqlResult<(BoundQuery, Vec<usize>)> {
        if let Some(clause) = self.without_subqueries {
            return Err(error_at(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("cannot use subquery in {clause}"),
                at,
            ));
        }
        self.with_outer_slots(|binder| binder.query(query))
    }

    pub(super) fn add_subquery(&mut self, rows: Rows, outer_slots: Vec<usize>, kind: SubqueryKind) -> Scalar {
        let is_any = matches!(kind, SubqueryKind::Any(_));
        let (is_correlated, is_fixed) = (is_any || !outer_slots.is_empty(), rows.is_volatile());
        let (subplan, needs_one_row) = (self.layout.subplans.len(), kind == SubqueryKind::Exists);
        self.layout.subplans.push(Subplan {
            rows,
            is_correlated,
            is_fixed,
            needs_one_row,
            ..Subplan::default()
        });
        Scalar::Subquery(Box::new(Subquery {
            subplan,
            kind,
            outer_slots,
            is_volatile: is_correlated && is_fixed,
        }))
    }

    fn exists(&mut self, query: &Query, at: usize) -> SqlResult<Scalar> {
        let (BoundQuery { node, .. }, outer_slots) = self.inner_query(query, at)?;
        Ok(self.add_subquery(Rows { node, outputs: Vec::new() }, outer_slots, SubqueryKind::Exists))
    }

    /// Binds a query with one column, and gives the value the type of that column.
    pub(super) fn subquery_value(
        &mut self,
        query: &Query,
        kind: SubqueryKind,
        at: usize,
    ) -> SqlResult<Typed> {
        let (BoundQuery { node, outputs }, outer_slots) = self.inner_query(query, at)?;
        let Ok([Output { value, .. }]) = <[Output; 1]>::try_from(outputs) else {
            return Err(error_at(SqlState::SYNTAX_ERROR, "subquery must return only one column", at));
        };
        let Typed { scalar, sql_type, modifier, collation, .. } = self.known(value)?;
        let scalar = self.add_subquery(Rows { node, outputs: vec![scalar] }, outer_slots, kind);
        Ok(Typed { scalar, sql_type, modifier, collation: collation.implicit(), position: at })
    }
}

/// Returns the value of a number in a statement, with the narrowest type that holds it.
pub(crate) fn number_literal(text: &str, state: &SessionState) -> SqlResult<(Datum, SqlType)> {
    let value = text.parse().map(Datum::Int).or_else(|_| parse_text(SqlType::NUMERIC, text, state))?;
    Ok((value, sql_syntax::number_type(text)))
}

/// Returns the name that PostgreSQL gives to a result column without an alias.
pub(crate) fn column_name(expr: &Expr) -> &str {
    own_name(expr).unwrap_or_else(|| match &expr.kind {
        ExprKind::Cast { type_name, .. } => type_name.name.rsplit('.').next().unwrap_or_default(),
        ExprKind::Case { .. } => "case",
        ExprKind::Subscript { array: inner, .. } | ExprKind::Collate { operand: inner, .. } => {
            column_name(inner)
        }
        _ => "?column?",
    })
}

/// Returns the name of an expression if a cast around the expression keeps it.
fn own_name(expr: &Expr) -> Option<&str> {
    match &expr.kind {
        ExprKind::Column(path) | ExprKind::Star(path) => path.last().map(String::as_str),
        ExprKind::Field { name, .. } => name.as_deref(),
        ExprKind::Row(_) => Some("row"),
        ExprKind::Call(call) => Some(&call.name.name),
        ExprKind::Cast { operand: inner, .. }
        | ExprKind::Collate { operand: inner, .. }
        | ExprKind::Subscript { array: inner, .. }
        | ExprKind::Case { otherwise: Some(inner), .. } => own_name(inner),
        ExprKind::Array(_) | ExprKind::ArrayQuery(_) => Some("array"),
        ExprKind::Exists(_) => Some("exists"),
        ExprKind::Subquery(query) => first_column_name(query),
        _ => None,
    }
}

fn first_column_name(query: &Query) -> Option<&str> {
    match &query.body {
        QueryBody::Select(select) => {
            select.items.first().map(|item| item.alias.as_deref().unwrap_or_else(|| column_name(&item.expr)))
        }
        QueryBody::Values(_) => Some("column1"),
        QueryBody::Change(_) => None,
        QueryBody::SetOperations { first, .. } => first_column_name(first),
    }
}
