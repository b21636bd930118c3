//! Binds the constructors of arrays, subscripts and slices.

use sql_syntax::ast::{Expr, ExprKind, Literal, Query, Subscript};
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType, check_dimension_count};

use super::{Binder, Typed, collations::Derivation, error_at};
use crate::plan::{Scalar, SpecialFunction, SubqueryKind};

pub(super) fn lacks_subscripts(sql_type: SqlType, at: usize) -> SqlError {
    error_at(
        SqlState::DATATYPE_MISMATCH,
        format!("cannot subscript type {sql_type} because it does not support subscripting"),
        at,
    )
}

impl Binder<'_> {
    /// Binds `ARRAY[..]`. `element_type` is that of a cast around it.
    pub(super) fn array(
        &mut self,
        items: &[Expr],
        element_type: Option<SqlType>,
        at: usize,
    ) -> SqlResult<Typed> {
        self.stack.check()?;
        let bind = |item: &Expr| match &item.kind {
            ExprKind::Array(inner) => self.array(inner, element_type, item.position),
            _ => self.expression(item),
        };
        let mut values: Vec<_> = items.iter().map(bind).collect::<SqlResult<_>>()?;
        let is_nested = values.iter().any(|value| value.sql_type.is_array);
        if let Some(element) = element_type {
            let to = if is_nested { element.array() } else { element };
            values =
                values.into_iter().map(|value| self.cast(value, (to, -1), at)).collect::<SqlResult<_>>()?;
        }
        let collation = Derivation::of(&values)?;
        let (items, (item_type, modifier)) = match element_type {
            Some(to) if values.is_empty() => (Vec::new(), (to, -1)),
            None if values.is_empty() => {
                return Err(error_at(
                    SqlState::INDETERMINATE_DATATYPE,
                    "cannot determine type of empty array",
                    at,
                ));
            }
            _ => self.unify(values, "ARRAY")?,
        };
        let mut scalar = Scalar::Special(SpecialFunction::Array, items);
        if item_type.is_array {
            scalar = Scalar::Special(SpecialFunction::Nest, vec![scalar]);
        }
        let modifier =
            if [BaseType::Record, SqlType::BPCHAR.base].contains(&item_type.base) { modifier } else { -1 };
        Ok(Typed { scalar, sql_type: item_type.array(), modifier, collation, position: at })
    }

    /// Binds `ARRAY(query)`.
    pub(super) fn array_query(&mut self, query: &Query, at: usize) -> SqlResult<Typed> {
        let mut value = self.subquery_value(query, SubqueryKind::Array, at)?;
        if value.sql_type.is_array {
            value.scalar = Scalar::Special(SpecialFunction::Accumulate, vec![value.scalar]);
        }
        Ok(Typed { sql_type: value.sql_type.array(), ..value })
    }

    /// Binds a key or an index of `jsonb` as a text.
    pub(super) fn jsonb_subscript(&mut self, step: Typed) -> SqlResult<Typed> {
        let at = step.position;
        match step {
            value
                if value.sql_type.category() == b'S'
                    || matches!(value.sql_type, SqlType::UNKNOWN | SqlType::INT2 | SqlType::INT4) =>
            {
                self.cast(value, (SqlType::TEXT, -1), at)
            }
            other => Err(error_at(
                SqlState::DATATYPE_MISMATCH,
                format!("subscript type {} is not supported", other.sql_type),
                at,
            )),
        }
    }

    /// Binds the selection of an element, or of a slice if any subscript has a colon.
    pub(super) fn subscript(
        &mut self,
        array: &Expr,
        subscripts: &[Subscript],
        at: usize,
    ) -> SqlResult<Typed> {
        let value = self.expression(array)?;
        // Tools read the first byte of a name in this way.
        if let (
            SqlType::NAME,
            [Subscript::Index(Expr { kind: ExprKind::Literal(Literal::Integer(index)), .. })],
        ) = (value.sql_type, subscripts)
            && index == "0"
        {
            return self
                .cast(value, (SqlType::TEXT, -1), at)
                .and_then(|text| self.cast(text, (SqlType::CHAR, -1), at));
        }
        if value.sql_type == SqlType::JSONB {
            let mut arguments = vec![value];
            for subscript in subscripts {
                let Subscript::Index(step) = subscript else {
                    return Err(error_at(
                        SqlState::DATATYPE_MISMATCH,
                        "jsonb subscript does not support slices",
                        at,
                    ));
                };
                arguments.push(self.expression(step).and_then(|step| self.jsonb_subscript(step))?);
            }
            return self.function("jsonb_extract_path", arguments, at);
        }
        let Typed { scalar, sql_type, modifier, collation, .. } = value;
        let Some(element) = sql_type.element() else {
            return Err(lacks_subscripts(sql_type, at));
        };
        check_dimension_count(subscripts.len()).map_err(|error| error.at(at))?;
        let is_slice = subscripts.iter().any(|subscript| matches!(subscript, Subscript::Slice(_)));
        let mut bound = |expr: Option<&Expr>, omitted: i32| match expr {
            Some(expr) => {
                self.expression(expr).and_then(|value| self.argument_of("a subscript", value, SqlType::INT4))
            }
            None => Ok(Scalar::Constant(omitted.into())),
        };
        let mut arguments = vec![scalar];
        for subscript in subscripts {
            let (lower, omitted, upper) = match subscript {
                Subscript::Index(index) => (None, 1, Some(index)),
                Subscript::Slice([lower, upper]) => (lower.as_ref(), i32::MIN, upper.as_ref()),
            };
            if is_slice {
                arguments.push(bound(lower, omitted)?);
            }
            arguments.push(bound(upper, i32::MAX)?);
        }
        let (function, sql_type) = if is_slice {
            (SpecialFunction::Slice, element.array())
        } else {
            (SpecialFunction::Subscript, element)
        };
        Ok(Typed {
            scalar: Scalar::Special(function, arguments),
            sql_type,
            modifier,
            collation,
            position: at,
        })
    }
}
