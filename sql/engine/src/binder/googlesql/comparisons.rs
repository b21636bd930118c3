//! Compares and sorts values as GoogleSQL does. Structs only have equality, and arrays and JSON have no comparison.

use sql_functions::googlesql::{resolve_operator, type_name};
use sql_syntax::ast::{Expr, ValueQuery};
use sql_types::{Datum, SqlResult, SqlState, SqlType};

use super::coercion::coerces;
use crate::{
    binder::{Binder, Typed, comparison::searching, error_at},
    plan::{
        Call, Comparison, ElementTest, Node, Quantified, Rows, Scalar, SortKey, SpecialFunction, SubqueryKind,
    },
};

pub(super) fn is_float(sql_type: SqlType) -> bool {
    matches!(sql_type, SqlType::FLOAT4 | SqlType::FLOAT8)
}

/// Fails unless values of this type can be sorted and grouped.
pub(in crate::binder) fn require_order(value: &Typed) -> SqlResult<()> {
    if value.sql_type.is_array || matches!(value.sql_type, SqlType::JSON | SqlType::RECORD) {
        let message =
            format!("values of the type {} cannot be compared or grouped", type_name(value.sql_type));
        return Err(error_at(SqlState::UNDEFINED_FUNCTION, message, value.position));
    }
    Ok(())
}

/// Returns whether two values of this type are equal if the engine's own order says so.
fn has_plain_equality(sql_type: SqlType) -> bool {
    !is_float(sql_type) && sql_type != SqlType::RECORD
}

fn any_equal(left: Scalar, test: ElementTest, array: Scalar) -> Scalar {
    searching(Quantified { left, test, array, is_all: false })
}

impl Binder<'_> {
    /// Converts two values to their common type, which must have an order.
    pub(in crate::binder) fn comparable_in_googlesql(
        &mut self,
        left: Typed,
        right: Typed,
    ) -> SqlResult<[Typed; 2]> {
        let at = right.position;
        let (mut pair, (sql_type, _)) = self.unify(vec![left, right], "a comparison")?;
        let pair = [pair.remove(0), pair.remove(0)].map(|scalar| Typed::new(scalar, sql_type, at));
        require_order(&pair[0]).map(|()| pair)
    }

    pub(in crate::binder) fn compare_in_googlesql(
        &mut self,
        comparison: Comparison,
        symbol: &str,
        [left, right]: [Typed; 2],
        at: usize,
    ) -> SqlResult<Scalar> {
        if [left.sql_type, right.sql_type].contains(&SqlType::RECORD) && matches!(symbol, "=" | "<>") {
            return self
                .equal_structs(left, right, at)
                .map(|equal| if symbol == "=" { equal } else { equal.negated() });
        }
        let [left, right] = self.comparable_in_googlesql(left, right)?;
        // The engine's own comparison can use an index. Beside a number, it is only wrong where NaN counts as greatest.
        let is_number = |value: &Typed| matches!(value.scalar, Scalar::Constant(Datum::Float(number)) if !number.is_nan());
        let is_right = match symbol {
            "<" | "<=" => is_number(&right),
            ">" | ">=" => is_number(&left),
            _ => is_number(&left) || is_number(&right),
        };
        if is_right || !is_float(left.sql_type) {
            return Ok(Scalar::Compare(comparison, Box::new([left.scalar, right.scalar])));
        }
        let function = resolve_operator(symbol, Some(SqlType::FLOAT8), SqlType::FLOAT8)?;
        Ok(Scalar::Call(Box::new(Call { function, arguments: vec![left.scalar, right.scalar] })))
    }

    fn equal_structs(&mut self, left: Typed, right: Typed, at: usize) -> SqlResult<Scalar> {
        self.stack.check()?;
        if [&left, &right].iter().any(|value| value.scalar == Scalar::NULL) {
            return Ok(Scalar::NULL);
        }
        let (left, right) = (self.field_values(&left)?, self.field_values(&right)?);
        if left.len() != right.len() {
            return Err(error_at(
                SqlState::DATATYPE_MISMATCH,
                "the structs differ in their number of fields",
                at,
            ));
        }
        let pairs = left.into_iter().zip(right).map(|(left, right)| match (left.value, right.value) {
            (left, right) if left.scalar == Scalar::NULL || right.scalar == Scalar::NULL => Ok(Scalar::NULL),
            (left, right) => self.compare("=", left, right, at),
        });
        pairs.collect::<SqlResult<_>>().map(Scalar::And)
    }

    /// Lets a key sort NaN before all other floats. The negated values in the opposite direction have this order.
    pub(in crate::binder) fn with_nan_first(&self, key: SortKey, sql_type: SqlType) -> SqlResult<SortKey> {
        if !self.is_googlesql() || !is_float(sql_type) {
            return Ok(key);
        }
        let negation =
            Call { function: resolve_operator("-", None, SqlType::FLOAT8)?, arguments: vec![key.value] };
        Ok(SortKey { value: Scalar::Call(Box::new(negation)), is_descending: !key.is_descending, ..key })
    }

    /// Binds `IN` with a list.
    pub(super) fn in_values(&mut self, operand: &Expr, list: &[Expr], at: usize) -> SqlResult<Scalar> {
        let (left, values) = (self.expression(operand)?, self.expressions(list)?);
        if left.sql_type == SqlType::RECORD {
            let each = values
                .into_iter()
                .map(|value| self.copy(&left).and_then(|left| self.compare("=", left, value, at)));
            return each.collect::<SqlResult<_>>().map(Scalar::Or);
        }
        let (mut values, (sql_type, _)) = self.unify([left].into_iter().chain(values).collect(), "IN")?;
        let left = Typed::new(values.remove(0), sql_type, at);
        self.any_element(left, Scalar::Special(SpecialFunction::Array, values))
    }

    /// Tests whether an array that is not NULL has a value, which is no struct.
    fn any_element(&self, left: Typed, array: Scalar) -> SqlResult<Scalar> {
        require_order(&left)?;
        let test = match is_float(left.sql_type) {
            true => ElementTest::Operator(Call {
                function: resolve_operator("=", Some(SqlType::FLOAT8), SqlType::FLOAT8)?,
                arguments: Vec::new(),
            }),
            false => ElementTest::Compare(Comparison::Equal),
        };
        Ok(any_equal(left.scalar, test, array))
    }

    /// Binds `IN UNNEST`. An array that is NULL counts as empty.
    pub(super) fn in_array(&mut self, operand: &Expr, array: &Expr, at: usize) -> SqlResult<Scalar> {
        let left = self.expression(operand)?;
        let (mut array, outer_slots) = self.with_outer_slots(|binder| binder.expression(array))?;
        let left = if array.sql_type == SqlType::UNKNOWN { self.known(left)? } else { left };
        if left.sql_type != SqlType::UNKNOWN
            && coerces(&array, left.sql_type.array())
            && left.sql_type != SqlType::RECORD
        {
            array = self.coerce(array, (left.sql_type.array(), -1), false)?;
        }
        match array.sql_type.element() {
            Some(element) if element != SqlType::RECORD && coerces(&left, element) => {
                let left = self.coerce(left, (element, -1), false)?;
                self.any_element(
                    left,
                    Scalar::Coalesce(vec![array.scalar, Scalar::Constant(Datum::array(Vec::new()))]),
                )
            }
            _ => {
                let (node, element, _) = self.elements(array, false)?;
                self.in_rows(left, (node, element, outer_slots), at)
            }
        }
    }

    pub(super) fn in_query(&mut self, operand: &Expr, query: &ValueQuery, at: usize) -> SqlResult<Scalar> {
        let left = self.expression(operand)?;
        self.rows_as_values(query, at).and_then(|rows| self.in_rows(left, rows, at))
    }

    /// Tests whether `left` equals the value of any row of a step, which reads some outer slots.
    fn in_rows(
        &mut self,
        left: Typed,
        (node, right, outer_slots): (Node, Typed, Vec<usize>),
        at: usize,
    ) -> SqlResult<Scalar> {
        if has_plain_equality(left.sql_type) && has_plain_equality(right.sql_type) {
            let [left, right] = self.comparable_in_googlesql(left, right)?;
            let array = self.add_subquery(
                Rows { node, outputs: vec![right.scalar] },
                outer_slots,
                SubqueryKind::SortedArray,
            );
            return Ok(any_equal(left.scalar, ElementTest::Search, array));
        }
        let left = if left.sql_type == SqlType::UNKNOWN {
            self.coerce(left, (right.sql_type, right.modifier), false)?
        } else {
            left
        };
        let slot = self.allocate(1)?.start;
        let test = self.compare("=", Typed { scalar: Scalar::Slot(slot), ..left }, right, at)?;
        Ok(self.add_subquery(
            Rows { node, outputs: vec![test] },
            outer_slots,
            SubqueryKind::Any(vec![(slot, left.scalar)]),
        ))
    }
}
