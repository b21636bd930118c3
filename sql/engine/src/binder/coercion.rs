//! Converts expressions between types, and infers the types of literals and parameters.

use sql_types::{
    BaseType, CastContext, SqlResult, SqlState, SqlType, cast, cast_context, cast_keeps_value, common_type,
};

use super::{
    Binder, Typed,
    collations::Derivation,
    error_at,
    padding::{kept_padding, unify_padding},
    types_of,
};
use crate::plan::Scalar;

/// Returns whether a variable of the session, such as `TimeZone` or `bytea_output`, can change the result of a cast.
fn cast_depends_on_session(from: SqlType, to: SqlType) -> bool {
    let has_format = matches!(from.base, BaseType::Bytea | BaseType::Float4 | BaseType::Float8);
    to.base.depends_on_session() || from.base == BaseType::Interval || (has_format && to.base.is_string())
}

impl Binder<'_> {
    /// Converts a value with a cast that the caller knows to be allowed. A parameter without a type gets this type.
    pub(super) fn convert(&mut self, value: Typed, to: SqlType) -> SqlResult<Scalar> {
        let Typed { scalar, sql_type: mut from, modifier, position, .. } = value;
        if let (Scalar::Parameter(number), SqlType::UNKNOWN, Some(types)) =
            (&scalar, from, &mut self.parameters)
        {
            from = *types[*number].get_or_insert(to);
            if from != to && cast_context(from, to).is_none() {
                let message = format!("inconsistent types deduced for parameter ${}", number + 1);
                return Err(error_at(SqlState::AMBIGUOUS_PARAMETER, message, position));
            }
        }
        if self.is_googlesql() {
            return self.convert_in_googlesql(Typed::new(scalar, from, position), to);
        }
        if let Some(notes) = self.notes.as_mut().filter(|_| from != to && scalar.is_simple()) {
            notes.conversions.entry(position).or_default().push((from, to));
        }
        let loses_padding = from.base == BaseType::Bpchar && modifier < 0;
        if from == to || (cast_keeps_value(from, to) && !loses_padding) {
            return Ok(scalar);
        }
        if let Scalar::Constant(constant) = &scalar {
            let is_literal = from == SqlType::UNKNOWN && !to.base.is_oid_alias();
            let literal_state = self.literal_state.filter(|_| is_literal);
            self.layout.has_time_literals |=
                is_literal && to.base.depends_on_session() && !constant.is_null();
            let converted = cast(constant.clone(), from, to, literal_state.unwrap_or(self.state));
            match converted {
                Ok(value) if literal_state.is_some() => return Ok(Scalar::Constant(value)),
                // The plan may be cached, so only conversions that always give the same value are done now.
                Ok(value) if value.is_null() || !cast_depends_on_session(from, to) => {
                    return Ok(Scalar::Constant(value));
                }
                Err(error) if from == SqlType::UNKNOWN => return Err(error.at(position)),
                _ => {}
            }
        }
        Ok(Scalar::Cast { operand: Box::new(scalar), from, to })
    }

    /// Gives a literal or a parameter without a type the type `text`, or in GoogleSQL `INT64`.
    pub(super) fn known(&mut self, value: Typed) -> SqlResult<Typed> {
        if value.sql_type != SqlType::UNKNOWN {
            return Ok(value);
        }
        let (collation, position) = (value.collation, value.position);
        let to = if self.is_googlesql() { SqlType::INT8 } else { SqlType::TEXT };
        Ok(Typed { collation, ..Typed::new(self.convert(value, to)?, to, position) })
    }

    /// Converts a value for storing. `destination` names the column in the error.
    pub(super) fn assign(
        &mut self,
        value: Typed,
        target: (SqlType, i32),
        destination: &str,
    ) -> SqlResult<Scalar> {
        let (from, to) = (value.sql_type, target.0);
        if self.is_googlesql() {
            super::googlesql::require_coercion(&value, to, destination)?;
        } else if !is_allowed(from, to, CastContext::Assignment) {
            let message = format!("{destination} is of type {to} but expression is of type {from}");
            let error = error_at(SqlState::DATATYPE_MISMATCH, message, value.position);
            return Err(error.with_hint("You will need to rewrite or cast the expression."));
        }
        self.convert_and_fit(value, target, false)
    }

    /// Converts a value as `CAST` does.
    pub(super) fn cast(&mut self, value: Typed, target: (SqlType, i32), position: usize) -> SqlResult<Typed> {
        let (from, (sql_type, modifier)) = (value.sql_type, target);
        if !is_allowed(from, sql_type, CastContext::Explicit) {
            return Err(error_at(
                SqlState::CANNOT_COERCE,
                format!("cannot cast type {from} to {sql_type}"),
                position,
            ));
        }
        let modifier = if (from.base, sql_type.base) == (BaseType::Record, BaseType::Record) {
            value.modifier
        } else {
            modifier
        };
        let collation = if sql_type.base.is_string() || sql_type.base == BaseType::Record {
            value.collation
        } else {
            Derivation::Default
        };
        Ok(Typed {
            scalar: self.convert_and_fit(value, target, true)?,
            sql_type,
            modifier,
            collation,
            position,
        })
    }

    fn convert_and_fit(
        &mut self,
        value: Typed,
        target: (SqlType, i32),
        is_explicit: bool,
    ) -> SqlResult<Scalar> {
        let (sql_type, modifier) = target;
        if sql_type == SqlType::BIT && value.sql_type.base.is_integer() {
            // The length decides which bits of the integer remain.
            let (at, length) = (value.position, Scalar::Constant(modifier.into()));
            return Ok(self.function("bit", vec![value, Typed::new(length, SqlType::INT4, at)], at)?.scalar);
        }
        let fits = modifier < 0 || (value.sql_type, value.modifier) == target;
        let value =
            if sql_type.base == BaseType::Bpchar && modifier < 0 { kept_padding(value) } else { value };
        let scalar = self.convert(value, sql_type)?;
        Ok(if fits {
            scalar
        } else {
            Scalar::Fit { operand: Box::new(scalar), sql_type, modifier, is_explicit }
        })
    }

    /// Converts the argument of a clause or an operator that needs the type `to`.
    pub(super) fn argument_of(&mut self, construct: &str, value: Typed, to: SqlType) -> SqlResult<Scalar> {
        if self.is_googlesql() {
            super::googlesql::require_coercion(&value, to, construct)?;
        } else if !is_allowed(value.sql_type, to, CastContext::Assignment) {
            let message = format!("argument of {construct} must be type {to}, not type {}", value.sql_type);
            return Err(error_at(SqlState::DATATYPE_MISMATCH, message, value.position));
        }
        self.convert(value, to)
    }

    /// Converts values to their common type. Returns them with this type, and with the modifier if all have the same.
    pub(super) fn unify(
        &mut self,
        mut values: Vec<Typed>,
        construct: &str,
    ) -> SqlResult<(Vec<Scalar>, (SqlType, i32))> {
        if self.is_googlesql() {
            return self.unify_in_googlesql(values, construct);
        }
        let types = types_of(&values);
        let position = values.last().map_or(0, |value| value.position);
        let to = common_type(&types, construct).map_err(|error| error.at(position))?;
        let first = values.first().map_or(-1, |first| first.modifier);
        let modifier = match to.base {
            BaseType::Record => self.common_row_type(&values)?,
            BaseType::Bpchar => unify_padding(&mut values),
            _ if values.iter().all(|value| (value.sql_type, value.modifier) == (to, first)) => first,
            _ => -1,
        };
        let scalars = values.into_iter().map(|value| self.convert(value, to)).collect::<SqlResult<_>>()?;
        Ok((scalars, (to, modifier)))
    }

    /// Returns the expression of a value that is grouped.
    pub(super) fn comparable(&mut self, value: Typed) -> SqlResult<Scalar> {
        self.require_comparable(&value)?;
        Ok(self.known(value)?.scalar)
    }

    pub(super) fn require_comparable(&self, value: &Typed) -> SqlResult<()> {
        if self.is_googlesql() {
            return super::googlesql::require_order(value);
        } else if value.sql_type == SqlType::UNKNOWN || value.sql_type.is_comparable() {
            return self.require_similar_rows([value]);
        }
        let message = format!("could not identify an equality operator for type {}", value.sql_type);
        Err(error_at(SqlState::UNDEFINED_FUNCTION, message, value.position))
    }
}

pub(super) fn is_allowed(from: SqlType, to: SqlType, context: CastContext) -> bool {
    from == to || cast_context(from, to).is_some_and(|needed| needed <= context)
}
