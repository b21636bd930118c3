//! Binds operators and the constructs that compare: `BETWEEN`, `IN`, `ANY`, `ALL` and `IS DISTINCT FROM`.

use sql_functions::{comparison_cast, comparison_type, resolve_operator};
use sql_syntax::ast::{ChainLink, Expr, ExprKind, Quantifier, Query};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, common_type};

use super::{
    Binder, Typed,
    collations::{Derivation, check_quantified},
    error_at,
    query::BoundQuery,
    rows::check_width,
};
use crate::plan::{Call, Comparison, ElementTest, Quantified, Rows, Scalar, SpecialFunction, SubqueryKind};

pub(super) fn is_row(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Row(_))
}

fn comparison(symbol: &str, at: usize) -> SqlResult<Comparison> {
    let unsupported = || SqlError::unsupported(format_args!("the operator {symbol} on rows")).at(at);
    Comparison::from_symbol(symbol).ok_or_else(unsupported)
}

/// Lets a test for equality search a sorted array, if the elements are constants. `IN` and `= ANY` thus get the same form.
pub(super) fn searching(test: Quantified) -> Scalar {
    let constant = |element: &Scalar| match element {
        Scalar::Constant(value) => Some(value.clone()),
        _ => None,
    };
    let wanted = if test.is_all { Comparison::NotEqual } else { Comparison::Equal };
    let constants: Option<Vec<Datum>> = match &test.array {
        Scalar::Special(SpecialFunction::Array, elements) if test.test == ElementTest::Compare(wanted) => {
            elements.iter().map(constant).collect()
        }
        _ => None,
    };
    let Some(mut constants) = constants else { return Scalar::Quantified(Box::new(test)) };
    constants.sort();
    let array = Scalar::Constant(Datum::array(constants));
    let any = Scalar::Quantified(Box::new(Quantified {
        left: test.left,
        test: ElementTest::Search,
        array,
        is_all: false,
    }));
    if test.is_all { any.negated() } else { any }
}

impl Binder<'_> {
    /// Binds the values of a row constructor, or else the expression alone.
    fn row_values(&mut self, expr: &Expr) -> SqlResult<Vec<Typed>> {
        match &expr.kind {
            ExprKind::Row(list) => self.row_items(list),
            _ => Ok(vec![self.expression(expr)?]),
        }
    }

    /// Binds both sides of a comparison. Only two row constructors are compared field by field, where NULL is unknown.
    fn sides(&mut self, left: &Expr, right: &Expr) -> SqlResult<(Vec<Typed>, Vec<Typed>)> {
        if is_row(left) && is_row(right) {
            return Ok((self.row_values(left)?, self.row_values(right)?));
        }
        Ok((vec![self.expression(left)?], vec![self.expression(right)?]))
    }

    pub(super) fn operator(
        &mut self,
        symbol: &str,
        left: Option<&Expr>,
        right: &Expr,
        at: usize,
    ) -> SqlResult<Typed> {
        if let Some(left) = left.filter(|_| Comparison::from_symbol(symbol).is_some()) {
            if is_row(left)
                && let ExprKind::Subquery(query) = &right.kind
            {
                return Ok(Typed::new(self.compare_with_query(symbol, left, query, at)?, SqlType::BOOL, at));
            }
            let (left, right) = self.sides(left, right)?;
            return Ok(Typed::new(self.compare_rows(symbol, left, right, at)?, SqlType::BOOL, at));
        }
        let left = left.map(|left| self.expression(left)).transpose()?;
        self.apply_operator(symbol, left, right, at)
    }

    /// Refuses an operator of `pg_catalog` for the types of an extension. PostgreSQL would compare `citext` as `text`.
    pub(super) fn built_in_operation(&mut self, operation: &Expr) -> SqlResult<Typed> {
        let value = self.expression(operation)?;
        if self.last_overload != Some(operation.position) {
            return Ok(value);
        }
        let error = SqlError::unsupported("OPERATOR(pg_catalog.…) in place of the operator of an extension");
        Err(error.with_hint("Cast the operands to text.").at(operation.position))
    }

    pub(super) fn chain(&mut self, first: &Expr, links: &[ChainLink]) -> SqlResult<Typed> {
        let (mut value, mut steps) = (self.expression(first)?, Vec::new());
        for (number, ChainLink { symbol, right, position }) in links.iter().enumerate() {
            // The first operand may be a literal, which takes its type from the operator.
            if number > 0 {
                steps.push(std::mem::replace(&mut value.scalar, Scalar::Operand));
            }
            value = self.apply_operator(symbol, Some(value), right, *position)?;
        }
        steps.push(value.scalar);
        Ok(Typed { scalar: Scalar::Let(steps), ..value })
    }

    fn apply_operator(
        &mut self,
        symbol: &str,
        mut left: Option<Typed>,
        right: &Expr,
        at: usize,
    ) -> SqlResult<Typed> {
        // Patterns see the trailing spaces of a `char(n)`.
        if matches!(symbol.trim_start_matches('!'), "~~" | "~~*" | "~" | "~*") {
            left = left.map(super::padding::shown_padding);
        }
        let right = self.expression(right)?;
        let mut operands: Vec<_> = left.into_iter().chain([right]).collect();
        let resolve = |types: &[SqlType]| {
            let (left, right) = types.split_at(types.len() - 1);
            resolve_operator(symbol, left.first().copied(), right[0]).map_err(|error| error.at(at))
        };
        let function = self.resolve_with_integers(&mut operands, true, resolve)?;
        self.scalar_call(function, operands, at)
    }

    /// Converts both sides of a comparison to one type.
    fn comparable_pair(
        &mut self,
        symbol: &str,
        left: Typed,
        right: Typed,
        at: usize,
    ) -> SqlResult<[Scalar; 2]> {
        if self.is_googlesql() {
            return self.comparable_in_googlesql(left, right).map(|pair| pair.map(|value| value.scalar));
        }
        let to = comparison_type(symbol, left.sql_type, right.sql_type).map_err(|error| error.at(at))?;
        self.note_overload(symbol, &[to, to], at);
        self.require_similar_rows([&left, &right])?;
        let collation = Derivation::of([&left, &right]).map_err(|error| error.at(at))?;
        let mut convert = |value: Typed| match comparison_cast(value.sql_type, to) {
            Some(function) => Ok(Scalar::Call(Box::new(Call { function, arguments: vec![value.scalar] }))),
            // Compare the bare column, because a call around it would rule out its index.
            None if matches!(symbol, "=" | "<>") => {
                match super::padding::before_kept_padding(&value.scalar) {
                    Some(column) if to == value.sql_type => Ok(column.clone()),
                    _ => self.convert(value, to),
                }
            }
            None => collation.sort_key(self.convert(value, to)?, to),
        };
        Ok([convert(left)?, convert(right)?])
    }

    pub(super) fn compare(
        &mut self,
        symbol: &str,
        left: Typed,
        right: Typed,
        at: usize,
    ) -> SqlResult<Scalar> {
        if self.is_googlesql() {
            return self.compare_in_googlesql(comparison(symbol, at)?, symbol, [left, right], at);
        }
        Ok(Scalar::Compare(comparison(symbol, at)?, Box::new(self.comparable_pair(symbol, left, right, at)?)))
    }

    fn comparable_pairs(
        &mut self,
        symbol: &str,
        left: Vec<Typed>,
        right: Vec<Typed>,
        at: usize,
    ) -> SqlResult<Vec<[Scalar; 2]>> {
        if left.len() != right.len() {
            return Err(error_at(SqlState::SYNTAX_ERROR, "unequal number of entries in row expressions", at));
        }
        left.into_iter()
            .zip(right)
            .map(|(left, right)| self.comparable_pair(symbol, left, right, at))
            .collect()
    }

    fn compare_rows(
        &mut self,
        symbol: &str,
        left: Vec<Typed>,
        right: Vec<Typed>,
        at: usize,
    ) -> SqlResult<Scalar> {
        if left.is_empty() && right.is_empty() {
            return Err(error_at(SqlState::FEATURE_NOT_SUPPORTED, "cannot compare rows of zero length", at));
        }
        let comparison = comparison(symbol, at)?;
        let mut pairs = self.comparable_pairs(symbol, left, right, at)?;
        let compare = |pair| Scalar::Compare(comparison, Box::new(pair));
        Ok(match comparison {
            _ if pairs.len() == 1 => compare(pairs.remove(0)),
            Comparison::Equal => Scalar::And(pairs.into_iter().map(compare).collect()),
            Comparison::NotEqual => Scalar::Or(pairs.into_iter().map(compare).collect()),
            _ => Scalar::CompareRows(comparison, pairs),
        })
    }

    /// Compares a row constructor with the only row of a query.
    fn compare_with_query(
        &mut self,
        symbol: &str,
        left: &Expr,
        query: &Query,
        at: usize,
    ) -> SqlResult<Scalar> {
        let left = self.row_values(left)?;
        let right = self.subquery_row(query, left.len(), at)?;
        self.sharing(right, |binder, right| {
            let right = binder.field_values(right)?.into_iter().map(|field| field.value).collect();
            binder.compare_rows(symbol, left, right, at)
        })
    }

    pub(super) fn is_distinct(&mut self, left: &Expr, right: &Expr, at: usize) -> SqlResult<Scalar> {
        let (left, right) = self.sides(left, right)?;
        let pairs = self.comparable_pairs("=", left, right, at)?;
        Ok(Scalar::Or(pairs.into_iter().map(|pair| Scalar::IsDistinct(Box::new(pair))).collect()))
    }

    pub(super) fn between(
        &mut self,
        operand: &Expr,
        bounds: [&Expr; 2],
        is_symmetric: bool,
        at: usize,
    ) -> SqlResult<Scalar> {
        if is_row(operand) {
            return Err(SqlError::unsupported("BETWEEN after a row constructor").at(at));
        }
        let operand = self.expression(operand)?;
        let (low, high) = (self.expression(bounds[0])?, self.expression(bounds[1])?);
        self.sharing(operand, |binder, operand| {
            let exchanged = if is_symmetric { Some((binder.copy(&high)?, binder.copy(&low)?)) } else { None };
            let mut within = |(low, high)| -> SqlResult<Scalar> {
                let above = binder.compare(">=", operand.clone(), low, at)?;
                Ok(Scalar::And(vec![above, binder.compare("<=", operand.clone(), high, at)?]))
            };
            match exchanged {
                Some(bounds) => Ok(Scalar::Or(vec![within((low, high))?, within(bounds)?])),
                None => within((low, high)),
            }
        })
    }

    pub(super) fn in_list(&mut self, operand: &Expr, list: &[Expr], at: usize) -> SqlResult<Scalar> {
        if let ExprKind::Row(values) = &operand.kind {
            return self.row_in_list(values, list, at);
        }
        let (left, values) = (self.expression(operand)?, self.expressions(list)?);
        self.is_among(left, values, at)
    }

    fn is_among(&mut self, left: Typed, values: Vec<Typed>, at: usize) -> SqlResult<Scalar> {
        self.require_similar_rows([&left].into_iter().chain(&values))?;
        let types: Vec<SqlType> = [&left].into_iter().chain(&values).map(|value| value.sql_type).collect();
        let common = common_type(&types, "IN").and_then(|common| comparison_type("=", left.sql_type, common));
        // Only values without columns get a common type. That changes the result only where it rounds them to `real`.
        let keeps_columns_apart =
            types.contains(&SqlType::FLOAT4) && values.iter().any(|value| value.scalar.reads_slots());
        let Some(to) = common.ok().filter(|_| values.len() > 1 && !keeps_columns_apart) else {
            return self.sharing(left, |binder, left| {
                let (single, listed): (Vec<_>, _) =
                    values.into_iter().partition(|value| !keeps_columns_apart || value.scalar.reads_slots());
                let each = single.into_iter().map(|value| binder.compare("=", left.clone(), value, at));
                let mut each = each.collect::<SqlResult<Vec<_>>>()?;
                if !listed.is_empty() {
                    each.push(binder.is_among(left.clone(), listed, at)?);
                }
                Ok(if each.len() == 1 { each.remove(0) } else { Scalar::Or(each) })
            });
        };
        self.note_overload("=", &[to, to], at);
        // A literal is the name of an object, although OIDs are compared.
        let is_name = |value: &Typed| value.sql_type == SqlType::UNKNOWN && to == SqlType::OID;
        let convert = |value: Typed| {
            let value = if is_name(&value) { self.cast(value, (left.sql_type, -1), at)? } else { value };
            self.convert(value, to)
        };
        let elements: Vec<_> = values.into_iter().map(convert).collect::<SqlResult<_>>()?;
        let (test, array) =
            (ElementTest::Compare(Comparison::Equal), Scalar::Special(SpecialFunction::Array, elements));
        Ok(searching(Quantified { left: self.convert(left, to)?, test, array, is_all: false }))
    }

    fn row_in_list(&mut self, values: &[Expr], list: &[Expr], at: usize) -> SqlResult<Scalar> {
        let left = self.row_items(values)?;
        // The row is copied for each element of the list.
        if left.iter().any(|value| value.scalar.is_volatile()) {
            return Err(SqlError::unsupported("a volatile function in a row before IN").at(at));
        }
        self.count_work(list.len().saturating_mul(left.iter().map(|value| value.scalar.size()).sum()))?;
        let equals = |element| {
            let left = if is_row(element) { left.clone() } else { vec![self.unnamed_row(left.clone(), at)?] };
            let right = self.row_values(element)?;
            self.compare_rows("=", left, right, at)
        };
        Ok(Scalar::Or(list.iter().map(equals).collect::<SqlResult<_>>()?))
    }

    /// Returns how a value is tested against an element, and the types that value and element need for the test.
    fn element_test(
        &self,
        (symbol, collation): (&str, Derivation),
        left: SqlType,
        element: SqlType,
    ) -> SqlResult<(ElementTest, SqlType, SqlType)> {
        if let Some(comparison) = Comparison::from_symbol(symbol) {
            let to = comparison_type(symbol, left, element)?;
            return Ok((ElementTest::Compare(comparison), to, to));
        }
        let function = self.with_collation(resolve_operator(symbol, Some(left), element)?, collation);
        let (SqlType::BOOL, &[left, element]) = (function.result, &function.arguments[..]) else {
            let message = "op ANY/ALL (array) requires operator to yield boolean";
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message));
        };
        Ok((ElementTest::Operator(Call { function, arguments: Vec::new() }), left, element))
    }

    pub(super) fn quantified_array(
        &mut self,
        left: &Expr,
        symbol: &str,
        quantifier: Quantifier,
        array: &Expr,
        at: usize,
    ) -> SqlResult<Scalar> {
        let (left, array) = (self.expression(left)?, self.expression(array)?);
        let element =
            if array.sql_type == SqlType::UNKNOWN { Some(array.sql_type) } else { array.sql_type.element() };
        let Some(element) = element else {
            return Err(error_at(
                SqlState::WRONG_OBJECT_TYPE,
                "op ANY/ALL (array) requires array on right side",
                at,
            ));
        };
        let (test, left_type, element_type) = self
            .element_test((symbol, Derivation::of([&left, &array])?), left.sql_type, element)
            .map_err(|error| error.at(at))?;
        self.note_overload(symbol, &[left_type, element_type], at);
        if element_type.is_array {
            let message = format!("could not find array type for data type {element_type}");
            return Err(error_at(SqlState::UNDEFINED_OBJECT, message, at));
        }
        check_quantified(symbol, [&left, &array], at)?;
        self.require_similar_rows([&left, &array])?;
        // The values of `int2vector` and `oidvector` are arrays.
        let sql_type = if element == SqlType::UNKNOWN { element } else { element.array() };
        let array = self.convert(Typed { sql_type, ..array }, element_type.array())?;
        let (left, is_all) = (self.convert(left, left_type)?, quantifier == Quantifier::All);
        Ok(searching(Quantified { array, left, test, is_all }))
    }

    pub(super) fn quantified_query(
        &mut self,
        left: &Expr,
        symbol: &str,
        quantifier: Quantifier,
        query: &Query,
        at: usize,
    ) -> SqlResult<Scalar> {
        let is_all = quantifier == Quantifier::All;
        let mut left = self.row_values(left)?;
        let (BoundQuery { node, outputs }, outer_slots) = self.inner_query(query, at)?;
        check_width(outputs.len(), left.len(), at)?;
        let mut right: Vec<_> =
            outputs.into_iter().map(|output| self.known(output.value)).collect::<SqlResult<_>>()?;
        if left.len() != 1 {
            let (mut values, mut stored) = (Vec::new(), Vec::new());
            for ((value, other), slot) in left.into_iter().zip(&right).zip(self.allocate(right.len())?) {
                let to =
                    comparison_type(symbol, value.sql_type, other.sql_type).map_err(|error| error.at(at))?;
                stored.push(Typed {
                    modifier: value.modifier,
                    collation: value.collation,
                    ..Typed::new(Scalar::Slot(slot), to, at)
                });
                values.push((slot, self.convert(value, to)?));
            }
            let test = self.compare_rows(symbol, stored, right, at)?;
            let rows = Rows { node, outputs: vec![if is_all { test.negated() } else { test }] };
            let any = self.add_subquery(rows, outer_slots, SubqueryKind::Any(values));
            return Ok(if is_all { any.negated() } else { any });
        }
        let (left, right) = (left.remove(0), right.remove(0));
        self.require_similar_rows([&left, &right])?;
        check_quantified(symbol, [&left, &right], at)?;
        let (mut test, left_type, element_type) = self
            .element_test((symbol, Derivation::of([&left, &right])?), left.sql_type, right.sql_type)
            .map_err(|error| error.at(at))?;
        self.note_overload(symbol, &[left_type, element_type], at);
        if !is_all && test == ElementTest::Compare(Comparison::Equal) {
            test = ElementTest::Search;
        }
        let kind = if test == ElementTest::Search { SubqueryKind::SortedArray } else { SubqueryKind::Array };
        let rows = Rows { node, outputs: vec![self.convert(right, element_type)?] };
        let array = self.add_subquery(rows, outer_slots, kind);
        Ok(Scalar::Quantified(Box::new(Quantified {
            left: self.convert(left, left_type)?,
            test,
            array,
            is_all,
        })))
    }
}
