//! Converts values between the types of GoogleSQL. Source: Google's "Conversion rules".

use sql_functions::{
    FunctionBody, FunctionCall,
    googlesql::{cast_function, type_name},
};
use sql_syntax::ast::Expr;
use sql_types::{BaseType, Datum, SqlError, SqlResult, SqlState, SqlType, TypeTree};

use crate::{
    binder::{Binder, Output, Typed, error_at},
    plan::{Call, Scalar, SpecialFunction},
};

pub(super) fn is_literal(value: &Typed) -> bool {
    matches!(value.scalar, Scalar::Constant(_))
}

/// Returns whether a value converts to a type without a cast. It does not look at the fields of structs.
pub(super) fn coerces(value: &Typed, to: SqlType) -> bool {
    match (&value.scalar, value.sql_type.element().zip(to.element())) {
        _ if value.sql_type == to || has_no_type(value) => true,
        (Scalar::Constant(Datum::Array(elements)), Some((from, to))) => {
            elements.iter().all(Datum::is_null) || type_coerces(from, to, true)
        }
        (Scalar::Parameter(_), _)
            if value.sql_type == SqlType::TEXT
                || (value.sql_type, to) == (SqlType::FLOAT8, SqlType::FLOAT4) =>
        {
            type_coerces(value.sql_type, to, true)
        }
        _ => type_coerces(value.sql_type, to, is_literal(value)),
    }
}

/// Returns whether a value is a call of `ERROR`, which never returns.
fn is_error(value: &Typed) -> bool {
    matches!(&value.scalar, Scalar::Call(call) if call.function.name == "error")
}

/// Returns whether a value has no type of its own, and so takes the type that its context needs.
fn has_no_type(value: &Typed) -> bool {
    value.sql_type == SqlType::UNKNOWN || is_error(value)
}

fn type_coerces(from: SqlType, to: SqlType, is_literal: bool) -> bool {
    match (from, to) {
        (SqlType::INT8, SqlType::NUMERIC)
        | (SqlType::INT8 | SqlType::NUMERIC | SqlType::FLOAT4, SqlType::FLOAT8) => true,
        (SqlType::INT8 | SqlType::FLOAT8, SqlType::FLOAT4)
        | (SqlType::FLOAT8, SqlType::NUMERIC)
        | (SqlType::TEXT, SqlType::DATE | SqlType::TIMESTAMPTZ | SqlType::UUID) => is_literal,
        _ => false,
    }
}

/// Fails unless a value converts to the type that its `place` needs.
pub(in crate::binder) fn require_coercion(value: &Typed, to: SqlType, place: &str) -> SqlResult<()> {
    if coerces(value, to) {
        return Ok(());
    }
    let message = format!(
        "{place} needs the type {}, but the value has the type {}",
        type_name(to),
        type_name(value.sql_type)
    );
    Err(error_at(SqlState::DATATYPE_MISMATCH, message, value.position))
}

/// Returns the type to which all values convert. The types of literals are tried last.
fn supertype(values: &[Typed], construct: &str) -> SqlResult<SqlType> {
    let mut candidates = Vec::new();
    let typed = values.iter().filter(|value| !has_no_type(value));
    let is_float_literal = |value: &&Typed| is_literal(value) && value.sql_type == SqlType::FLOAT8;
    let ordered = typed
        .clone()
        .filter(|value| !is_literal(value))
        .chain(typed.clone().filter(|value| !is_float_literal(value)));
    for value in ordered.chain(typed) {
        candidates.extend((!candidates.contains(&value.sql_type)).then_some(value.sql_type));
    }
    let last = if candidates.is_empty() { SqlType::INT8 } else { SqlType::FLOAT8 };
    candidates
        .iter()
        .copied()
        .chain([last])
        .find(|to| values.iter().all(|value| coerces(value, *to)))
        .ok_or_else(|| {
            let names = Vec::from_iter(candidates.iter().copied().map(type_name)).join(", ");
            let message = format!("the values of {construct} have no common type: {names}");
            error_at(SqlState::DATATYPE_MISMATCH, message, values.last().map_or(0, |value| value.position))
        })
}

fn invalid_cast(from: SqlType, to: SqlType, at: usize) -> SqlError {
    error_at(
        SqlState::CANNOT_COERCE,
        format!("Invalid cast from {} to {}", type_name(from), type_name(to)),
        at,
    )
}

/// Returns the call that casts a value which has a type.
fn cast_call(value: Typed, to: SqlType) -> SqlResult<Scalar> {
    let function =
        cast_function(value.sql_type, to).ok_or_else(|| invalid_cast(value.sql_type, to, value.position))?;
    Ok(Scalar::Call(Box::new(Call { function, arguments: vec![value.scalar] })))
}

impl Binder<'_> {
    /// Converts a value that [`coerces`] to a type. A literal is converted at once.
    pub(in crate::binder) fn convert_in_googlesql(&self, value: Typed, to: SqlType) -> SqlResult<Scalar> {
        let (from, at) = (value.sql_type, value.position);
        let Scalar::Constant(constant) = &value.scalar else {
            return if from == to || is_error(&value) { Ok(value.scalar) } else { cast_call(value, to) };
        };
        let text = self.decimals.get(&at).filter(|text| {
            to == SqlType::NUMERIC && text.parse().ok().map(Datum::Float).as_ref() == Some(constant)
        });
        let converted = match (text, from.element().zip(to.element())) {
            _ if from == to || constant.is_null() => return Ok(value.scalar),
            (Some(text), _) => self.cast_constant(text.as_str().into(), SqlType::TEXT, to),
            (_, Some((from, to))) => {
                constant.clone().map_elements(|element| self.cast_constant(element, from, to))
            }
            _ => self.cast_constant(constant.clone(), from, to),
        };
        converted.map(Scalar::Constant).map_err(|error| error.at(at))
    }

    fn cast_constant(&self, value: Datum, from: SqlType, to: SqlType) -> SqlResult<Datum> {
        match cast_function(from, to).map(|function| function.body) {
            Some(FunctionBody::Scalar(body)) => body(&FunctionCall {
                values: &[value],
                types: &[from],
                result: to,
                collation: Default::default(),
                environment: self.state,
            }),
            _ => Err(invalid_cast(from, to, 0)),
        }
    }

    /// Converts a value to a type with a modifier. It converts a struct field by field, with casts if `is_explicit`.
    pub(super) fn coerce(
        &mut self,
        value: Typed,
        (to, modifier): (SqlType, i32),
        is_explicit: bool,
    ) -> SqlResult<Typed> {
        self.stack.check()?;
        let at = value.position;
        let is_null = matches!(&value.scalar, Scalar::Constant(constant) if constant.as_array().is_none_or(|all| all.iter().all(Datum::is_null)));
        let scalar = if (value.sql_type, to.base) == (to, BaseType::Record)
            && !is_null
            && value.modifier != modifier
        {
            self.coerce_fields(value, modifier, is_explicit)?
        } else if is_explicit && !coerces(&value, to) {
            cast_call(value, to)?
        } else {
            require_coercion(&value, to, "this place")?;
            self.convert(value, to)?
        };
        Ok(Typed { modifier, ..Typed::new(scalar, to, at) })
    }

    fn coerce_fields(&mut self, value: Typed, modifier: i32, is_explicit: bool) -> SqlResult<Scalar> {
        let at = value.position;
        let target = Typed { scalar: Scalar::NULL, modifier, ..value };
        if value.sql_type.is_array {
            // The values of a struct carry the names of its fields, but no reader uses those.
            let other = Typed { scalar: Scalar::Operand, ..target };
            return self.require_similar_structs(&value, &other).map(|()| value.scalar);
        }
        let (fields, wanted) = (self.field_values(&value)?, self.fields(&target)?);
        if fields.len() != wanted.len() {
            return Err(error_at(
                SqlState::DATATYPE_MISMATCH,
                "the structs differ in their number of fields",
                at,
            ));
        }
        let mut columns = Vec::new();
        for (Output { value: mut field, .. }, wanted) in fields.into_iter().zip(wanted) {
            if field.scalar == Scalar::NULL {
                field.sql_type = SqlType::UNKNOWN;
            }
            columns.push(Output {
                value: self.coerce(field, (wanted.value.sql_type, wanted.value.modifier), is_explicit)?,
                ..wanted
            });
        }
        let is_absent =
            (!matches!(value.scalar, Scalar::Row(..))).then(|| Scalar::IsNull(Box::new(value.scalar)));
        Ok(self.row(columns, is_absent, at)?.scalar)
    }

    fn require_similar_structs(&self, one: &Typed, other: &Typed) -> SqlResult<()> {
        if self.class_of(one.modifier) == self.class_of(other.modifier) {
            return Ok(());
        }
        Err(error_at(
            SqlState::DATATYPE_MISMATCH,
            "the fields of the structs differ in number or type",
            one.position,
        ))
    }

    /// Converts values to their common type, which is returned with its modifier. The first struct gives the fields.
    pub(in crate::binder) fn unify_in_googlesql(
        &mut self,
        values: Vec<Typed>,
        construct: &str,
    ) -> SqlResult<(Vec<Scalar>, (SqlType, i32))> {
        let to = supertype(&values, construct)?;
        let first_struct = values.iter().find(|value| (value.sql_type, to.base) == (to, BaseType::Record));
        let target = (to, first_struct.map_or(-1, |value| value.modifier));
        let scalars = values.into_iter().map(|value| Ok(self.coerce(value, target, false)?.scalar));
        Ok((scalars.collect::<SqlResult<_>>()?, target))
    }

    /// Binds `CAST` or `SAFE_CAST`.
    pub(super) fn explicit_cast(
        &mut self,
        operand: &Expr,
        to: &TypeTree,
        is_safe: bool,
        at: usize,
    ) -> SqlResult<Typed> {
        let (value, target) = (self.expression(operand)?, (to.sql_type, self.modifier_of(to)?));
        let is_plain = ![to.sql_type, SqlType::UNKNOWN].contains(&value.sql_type) && !to.sql_type.is_array;
        let mut cast = match (value.sql_type, to.sql_type) {
            (SqlType::TEXT, SqlType::JSON) => return Err(invalid_cast(SqlType::TEXT, SqlType::JSON, at)),
            _ if is_safe && is_plain => {
                let call = cast_call(value, to.sql_type)?;
                Typed::new(Scalar::Special(SpecialFunction::Safe, vec![call]), to.sql_type, at)
            }
            // A literal that does not convert is an error only if the cast is evaluated.
            _ if is_plain && is_literal(&value) && cast_function(value.sql_type, to.sql_type).is_some() => {
                Typed::new(
                    self.convert(value.clone(), to.sql_type).or_else(|_| cast_call(value, to.sql_type))?,
                    to.sql_type,
                    at,
                )
            }
            _ => self.coerce(value, target, true)?,
        };
        // The result is no literal any more, so it must not convert like one.
        if is_literal(&cast)
            && (matches!(to.sql_type, SqlType::FLOAT8 | SqlType::TEXT) || to.sql_type.is_array)
        {
            cast.scalar = Scalar::Coalesce(vec![cast.scalar]);
        }
        Ok(Typed { position: at, ..cast })
    }
}
