//! Defines the functions of CQL, plans calls, and evaluates them.
//!
//! [`resolution`] selects the function that fits the name and the arguments of a call. Arithmetic operators are
//! functions too.

mod aggregates;
mod collections;
mod json;
mod masking;
mod operators;
mod overloads;
mod resolution;
mod time;
mod vectors;

use std::cell::OnceCell;

use bytes::Bytes;
use core_types::to_hex;
use runtime::{Clock, Entropy};

pub(crate) use self::aggregates::{Aggregate, AggregateState};
pub(super) use self::resolution::{Argument, Callee, check_arity, resolve, wrong_argument};
use self::{collections::CollectionFunction, masking::MaskingFunction, time::TimeFunction};
use super::{Evaluated, Value, value::MarkerBinder};
use crate::{
    cql_error::CqlError,
    messages::BoundValue,
    sai::Similarity,
    syntax::{Arithmetic, Term},
    types::{
        CqlType, Native,
        number::{MathFunction, NUMERIC, Number},
        uuid::TimeUuids,
        validate, value_text,
    },
};

/// Maximum number of bytes of a value that an error message shows.
const MAX_SHOWN_BYTES: usize = 1024;

/// The data that is needed to evaluate the [`Value`]s of a plan for one execution.
pub(crate) struct EvaluationContext<'a> {
    /// Values that the client sent, one for each bind marker.
    pub(crate) values: &'a [BoundValue],
    pub(crate) clock: &'a Clock,
    pub(crate) entropy: &'a Entropy,
    pub(crate) time_uuids: &'a TimeUuids,
    /// The values in the JSON object of an INSERT JSON, with the index of the bind marker for this object. Set when the
    /// object is first read.
    pub(crate) json_row: OnceCell<(usize, Vec<Evaluated>)>,
}

impl EvaluationContext<'_> {
    /// Returns the value that the client sent for the bind marker with this index.
    pub(super) fn bound(&self, index: usize) -> Result<&BoundValue, CqlError> {
        self.values.get(index).ok_or_else(|| CqlError::invalid("Invalid amount of bind variables"))
    }
}

/// A scalar function, which computes a value from its arguments. A variant contains the types of the arguments if the
/// computation depends on them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Function {
    Time(TimeFunction),
    /// A function that only changes the type of a value, such as `int_as_blob`.
    Unchanged,
    /// `blob_as_int` and similar functions. The blob must be a valid value of this type.
    FromBlob(Native),
    Math(MathFunction, Native),
    /// An arithmetic operator, with the types of its operands.
    Operator(Arithmetic, Native, Native),
    /// Converts a number to another numeric type, or a value to text.
    Cast {
        from: Native,
        to: Native,
    },
    Collection(CollectionFunction),
    /// Rounds a time, which has this type, down to a multiple of a duration.
    Floor(Native),
    Masking(MaskingFunction),
    Similarity(Similarity),
    /// Converts a value of this type to JSON.
    ToJson(CqlType),
    /// Converts JSON to a value of this type.
    FromJson(CqlType),
}

/// Plans a function call whose result is assigned to `receiver`, which has the type `ty`.
pub(super) fn bind_call(
    name: &str,
    args: &[Term],
    ty: &CqlType,
    receiver: &str,
    marker_binder: &mut MarkerBinder,
) -> Result<Value, CqlError> {
    let arguments: Vec<Argument<'_>> = args.iter().map(Argument::of).collect();
    let Some(signature) = resolve(name, &arguments, Some(ty), &|i| args[i].to_string())? else {
        return Err(CqlError::Invalid(format!("Unknown function {name} called")));
    };
    let Callee::Scalar(function) = signature.function else {
        return Err(CqlError::invalid("Aggregation function are not supported in the where clause"));
    };
    check_result(name, &signature.result, receiver, ty)?;
    let mut bound = Vec::with_capacity(args.len());
    for (i, (arg, ty)) in args.iter().zip(&signature.arguments).enumerate() {
        bound.push(marker_binder.value(arg, &format!("arg{i}(system.{name})"), ty)?);
    }
    Ok(Value::Call { name: name.to_owned(), function, args: bound })
}

/// Returns the error for a call with the wrong number of arguments. `parameters` describes the function's parameters.
fn wrong_count(name: &str, parameters: &str) -> CqlError {
    CqlError::Invalid(format!("Invalid number of arguments for function system.{name}({parameters})"))
}

/// Returns the error for an argument whose type depends on the function, while the function depends on this type.
fn cannot_infer(name: &str, parameters: &str, argument: &str) -> CqlError {
    CqlError::Invalid(format!(
        "Cannot infer type of argument {argument} in call to function system.{name}({parameters}): use type casts to \
         disambiguate"
    ))
}

/// Checks that the result of a function, which has the type `result`, can be assigned to `receiver` of the type `ty`.
pub(super) fn check_result(
    name: &str,
    result: &CqlType,
    receiver: &str,
    ty: &CqlType,
) -> Result<(), CqlError> {
    if ty.accepts(result) {
        return Ok(());
    }
    Err(CqlError::Invalid(format!(
        "Type error: cannot assign result of function system.{name} (type {result}) to {receiver} (type {ty})"
    )))
}

/// Evaluates a function call. Most functions return `None` (null) if an argument is null.
///
/// # Errors
/// Fails if the function is not defined for the values of its arguments.
pub(crate) fn call(
    function: &Function,
    args: &[Option<Bytes>],
    context: &EvaluationContext<'_>,
) -> Result<Option<Bytes>, CqlError> {
    let argument = args.first().and_then(Option::as_ref);
    match (function, argument) {
        (Function::Time(function), argument) => Ok(time::call(*function, argument, context)),
        (Function::Operator(operator, left, right), _) => operators::call(*operator, [*left, *right], args),
        (Function::ToJson(ty), argument) => json::to_json(ty, argument),
        (Function::Floor(ty), _) => time::floor(*ty, args),
        (Function::Masking(function), _) => masking::call(function, args),
        (Function::Similarity(similarity), _) => vectors::call(*similarity, args),
        (_, None) => Ok(None),
        (Function::Unchanged, Some(value)) => Ok(Some(value.clone())),
        (Function::FromBlob(ty), Some(blob)) => match validate(&CqlType::Native(*ty), blob) {
            Ok(()) => Ok(Some(blob.clone())),
            Err(_) => Err(CqlError::Invalid(format!(
                "In call to function system.blob_as_{ty}, value 0x{} is not a valid binary representation for type \
                 {ty}",
                to_hex(&blob[..blob.len().min(MAX_SHOWN_BYTES)])
            ))),
        },
        (Function::Math(math, ty), Some(value)) => {
            on_number(*ty, value, |number| number.apply(*math)?.to_bytes(*ty))
        }
        (Function::Cast { from, to: Native::Ascii | Native::Text }, Some(value)) => {
            if NUMERIC.contains(from) {
                on_number(*from, value, |number| Ok(number.to_string().into_bytes()))
            } else {
                Ok(value_text(*from, value).map(Bytes::from))
            }
        }
        (Function::Cast { from, to }, Some(value)) => on_number(*from, value, |number| number.to_bytes(*to)),
        (Function::Collection(function), Some(collection)) => collections::call(function, collection),
        (Function::FromJson(ty), Some(text)) => json::from_json(ty, text),
    }
}

/// Decodes a number and applies a function to it. Returns `None` if `value` is empty.
fn on_number(
    ty: Native,
    value: &[u8],
    function: impl FnOnce(Number) -> Result<Vec<u8>, String>,
) -> Result<Option<Bytes>, CqlError> {
    let number = Number::from_bytes(ty, value).map_err(CqlError::Invalid)?;
    let result = number.map(function).transpose().map_err(CqlError::Invalid)?;
    Ok(result.map(Bytes::from))
}
