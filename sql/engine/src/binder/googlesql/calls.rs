//! Binds the functions and operators of GoogleSQL.

use sql_functions::{ResolvedFunction, googlesql};
use sql_syntax::ast::{CallExpr, Expr, ExprKind, QualifiedName};
use sql_types::{Datum, SqlResult, SqlState, SqlType};

use super::{
    coercion::{coerces, is_literal},
    comparisons::is_float,
};
use crate::{
    binder::{Binder, Typed, error_at, spanner::refuse_commit_timestamp},
    plan::{Scalar, SpecialFunction},
    schema::{Relation, undefined_relation},
};

/// Chooses an overload. It first tries float literals as NUMERIC beside a NUMERIC, then the given types, then untyped literals.
fn resolve_with(
    arguments: &[Typed],
    at: usize,
    find: impl Fn(&[SqlType]) -> SqlResult<ResolvedFunction>,
) -> SqlResult<ResolvedFunction> {
    let attempt = |replacement: &dyn Fn(&Typed) -> Option<SqlType>| {
        find(&Vec::from_iter(arguments.iter().map(|value| replacement(value).unwrap_or(value.sql_type))))
    };
    let fits = |function: &ResolvedFunction| {
        arguments.iter().zip(&function.arguments).all(|(value, to)| coerces(value, *to))
    };
    let as_numeric =
        |value: &Typed| (is_literal(value) && value.sql_type == SqlType::FLOAT8).then_some(SqlType::NUMERIC);
    let has_numeric = arguments.iter().any(|value| value.sql_type == SqlType::NUMERIC);
    if has_numeric
        && let Some(function) =
            attempt(&as_numeric).ok().filter(|function| function.result == SqlType::NUMERIC)
    {
        return Ok(function);
    }
    attempt(&|_| None).or_else(|error| {
        let is_open = |value: &Typed| matches!(value.scalar, Scalar::Constant(_) | Scalar::Parameter(_));
        let strings =
            |value: &Typed| (is_open(value) && value.sql_type == SqlType::TEXT).then_some(SqlType::UNKNOWN);
        let arrays = |value: &Typed| {
            (value.sql_type.is_array && coerces(value, SqlType::BOOL.array())).then_some(SqlType::UNKNOWN)
        };
        attempt(&strings).ok().filter(fits).or_else(|| attempt(&arrays).ok().filter(fits)).ok_or(error.at(at))
    })
}

/// Finds the function or the aggregate for a call.
pub(in crate::binder) fn resolve(name: &str, arguments: &[Typed], at: usize) -> SqlResult<ResolvedFunction> {
    resolve_with(arguments, at, |types| googlesql::resolve_function(name, types))
}

impl Binder<'_> {
    pub(super) fn googlesql_operator(
        &mut self,
        symbol: &str,
        operands: Vec<Typed>,
        at: usize,
    ) -> SqlResult<Typed> {
        if symbol == "[]" && operands[0].sql_type.is_array {
            return self.googlesql_function("array_at_offset", operands, at);
        }
        // Spanner has no arithmetic of dates, but a definition of release 0.1.0 may use it.
        if matches!(symbol, "+" | "-")
            && !self.is_stored
            && operands.iter().any(|own| own.sql_type == SqlType::DATE)
        {
            let message =
                format!("No matching signature for operator {symbol} with a DATE. Use DATE_ADD or DATE_SUB");
            return Err(error_at(SqlState::UNDEFINED_FUNCTION, message, at));
        }
        let find = |types: &[SqlType]| {
            googlesql::resolve_operator(
                symbol,
                types.first().copied().filter(|_| types.len() > 1),
                types[types.len() - 1],
            )
        };
        self.scalar_call(resolve_with(&operands, at, find)?, operands, at)
    }

    fn googlesql_function(&mut self, name: &str, arguments: Vec<Typed>, at: usize) -> SqlResult<Typed> {
        self.scalar_call(resolve(name, &arguments, at)?, arguments, at)
    }

    pub(super) fn googlesql_call(&mut self, call: &CallExpr, at: usize) -> SqlResult<Typed> {
        refuse_commit_timestamp(call, at)?;
        let name = call.name.name.as_str();
        if googlesql::is_aggregate(name) {
            return self.aggregate(call, at);
        } else if call.is_distinct || !call.order_by.is_empty() || googlesql::is_set_returning(name) {
            return Err(error_at(
                SqlState::WRONG_OBJECT_TYPE,
                format!("{} is not an aggregate function", name.to_uppercase()),
                at,
            ));
        }
        let arguments = self.expressions(&call.arguments)?;
        match (name, arguments.len()) {
            ("coalesce", 1..) | ("ifnull", 2) | ("greatest" | "least", 1..) | ("nullif", 2) => {
                let (scalars, (sql_type, modifier)) = self.unify(arguments, &name.to_uppercase())?;
                let typed = |scalar| Typed { modifier, ..Typed::new(scalar, sql_type, at) };
                match name {
                    "coalesce" | "ifnull" => Ok(Scalar::Coalesce(scalars)),
                    "nullif" => self.unless_equal(scalars.into_iter().map(typed).collect(), at),
                    _ => self.extreme(name, scalars.into_iter().map(typed).collect(), at),
                }
                .map(typed)
            }
            _ => self.googlesql_function(name, arguments, at),
        }
    }

    fn unless_equal(&mut self, mut pair: Vec<Typed>, at: usize) -> SqlResult<Scalar> {
        let (first, second) = (pair.remove(0), pair.remove(0));
        self.sharing(first, |binder, first| {
            let is_equal = binder.compare("=", first.clone(), second, at)?;
            Ok(Scalar::Case(vec![[is_equal, Scalar::NULL]], Box::new(first.scalar.clone())))
        })
    }

    /// Binds `GREATEST` or `LEAST`. The result is NULL if one value is, and else NaN if one value is.
    fn extreme(&mut self, name: &str, values: Vec<Typed>, at: usize) -> SqlResult<Scalar> {
        self.require_comparable(&values[0])?;
        let sql_type = values[0].sql_type;
        let array =
            Scalar::Special(SpecialFunction::Array, values.into_iter().map(|value| value.scalar).collect());
        let count = array.children().len();
        self.sharing(Typed::new(array, sql_type.array(), at), |_, array| {
            let element = |number: usize| {
                Scalar::Special(
                    SpecialFunction::Subscript,
                    vec![array.scalar.clone(), Scalar::Constant(Datum::Int(number as i64))],
                )
            };
            let elements = || (1..=count).map(element);
            let mut branches = vec![[
                Scalar::Or(elements().map(|value| Scalar::IsNull(Box::new(value))).collect()),
                Scalar::NULL,
            ]];
            if is_float(sql_type) {
                let nan = || Scalar::Constant(f64::NAN.into());
                branches.extend(
                    elements().map(|value| [Scalar::IsDistinct(Box::new([value, nan()])).negated(), nan()]),
                );
            }
            let function =
                if name == "greatest" { SpecialFunction::Greatest } else { SpecialFunction::Least };
            Ok(Scalar::Case(branches, Box::new(Scalar::Special(function, elements().collect()))))
        })
    }

    pub(super) fn safe_call(&mut self, call: &Expr, at: usize) -> SqlResult<Typed> {
        match self.expression(call)? {
            Typed { scalar: inner @ Scalar::Call(_), sql_type, modifier, .. }
                if matches!(call.kind, ExprKind::Call(_)) =>
            {
                Ok(Typed {
                    modifier,
                    ..Typed::new(Scalar::Special(SpecialFunction::Safe, vec![inner]), sql_type, at)
                })
            }
            _ => Err(error_at(SqlState::UNDEFINED_FUNCTION, "this function does not support SAFE", at)),
        }
    }

    pub(super) fn next_sequence_value(&mut self, name: &QualifiedName) -> SqlResult<Typed> {
        let Some(Relation::Sequence(sequence)) = self.state.schema.relation(name, &[]) else {
            return Err(undefined_relation(name));
        };
        self.notes.iter_mut().for_each(|notes| _ = notes.sequences.insert(sequence.oid));
        // A default needs no privilege on its sequence.
        let scalar = match self.without_subqueries {
            Some(_) => Scalar::NextValue(sequence.clone()),
            None => Scalar::Special(SpecialFunction::NextValue, vec![Scalar::Constant(sequence.oid.into())]),
        };
        Ok(Typed::new(scalar, SqlType::INT8, name.position))
    }
}
