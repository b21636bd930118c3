//! Plans and evaluates arithmetic operators. Like Cassandra, the parser represents them as function calls.

use bytes::Bytes;

use super::{
    Function,
    resolution::{Argument, Signature},
};
use crate::{
    cql_error::CqlError,
    syntax::Arithmetic,
    types::{
        CqlType, Native, moved_by,
        number::{NUMERIC, Number, calculate, common_type},
    },
};

/// Types of operands that are not numeric.
const OTHER_OPERANDS: [Native; 5] =
    [Native::Timestamp, Native::Date, Native::Duration, Native::Text, Native::Ascii];

/// Maximum length of a concatenation, in bytes. Without this limit, a short expression could repeat a long text many
/// times.
const MAX_TEXT_BYTES: usize = 16 << 20;

/// Returns the type of `left operator right`, or `None` if the types do not support the operator.
fn result_type(operator: Arithmetic, left: Native, right: Native) -> Option<Native> {
    let is_text = |ty| matches!(ty, Native::Ascii | Native::Text);
    match (operator, left, right) {
        (Arithmetic::Add | Arithmetic::Subtract, Native::Timestamp | Native::Date, Native::Duration) => {
            Some(left)
        }
        (Arithmetic::Add, Native::Ascii, Native::Ascii) => Some(Native::Ascii),
        (Arithmetic::Add, ..) if is_text(left) && is_text(right) => Some(Native::Text),
        _ => common_type(left, right),
    }
}

/// Selects the types of the operands of `left operator right`. The other arguments are those of [`super::resolve`].
pub(super) fn resolve(
    operator: Arithmetic,
    left: &Argument<'_>,
    right: &Argument<'_>,
    receiver: Option<&CqlType>,
    shown: &dyn Fn(usize) -> String,
) -> Result<Signature, CqlError> {
    let signature = |(left, right, result): (Native, Native, Native)| {
        Signature::new(Function::Operator(operator, left, right), &[left, right], result)
    };
    // Returns the types of the operands and of the result if the result can be assigned to the receiver.
    let accepted = |left: Native, right: Native| {
        let result = result_type(operator, left, right)?;
        let is_accepted = receiver.is_none_or(|receiver| receiver.accepts(&CqlType::Native(result)));
        is_accepted.then_some((left, right, result))
    };
    let own_type = |operand: &Argument<'_>| operand.known_type()?.native();
    if let (Some(left), Some(right)) = (own_type(left), own_type(right))
        && let Some(types) = accepted(left, right)
    {
        return Ok(signature(types));
    }
    let (lefts, rights) = (operand_types(left)?, operand_types(right)?);
    let mut fitting = Vec::new();
    for left in lefts {
        fitting.extend(rights.iter().filter_map(|right| accepted(left, *right)));
    }
    // If several types fit, both operands get the type to which the result is assigned.
    let is_clear = !left.is_marker() && !right.is_marker();
    let wanted = receiver.and_then(CqlType::native).filter(|_| is_clear);
    let chosen = match fitting.as_slice() {
        [] => {
            return Err(CqlError::Invalid(format!(
                "the '{}' operation is not supported between {} and {}",
                operator.text(),
                shown(0),
                shown(1)
            )));
        }
        [one] => Some(one),
        several => several.iter().find(|(left, right, _)| [Some(*left), Some(*right)] == [wanted; 2]),
    };
    chosen.copied().map(signature).ok_or_else(|| {
        CqlError::Invalid(format!(
            "Ambiguous '{}' operation with args {} and {}: use type hint to disambiguate, example '(int) ?'",
            operator.text(),
            shown(0),
            shown(1)
        ))
    })
}

fn operand_types(operand: &Argument<'_>) -> Result<Vec<Native>, CqlError> {
    let mut types = Vec::new();
    for ty in NUMERIC.into_iter().chain(OTHER_OPERANDS) {
        if operand.fits(&CqlType::Native(ty))? {
            types.push(ty);
        }
    }
    Ok(types)
}

/// Evaluates `left operator right`. `types` contains the types of the two operands. Returns `None` (null) if an operand
/// is null or empty.
pub(super) fn call(
    operator: Arithmetic,
    types: [Native; 2],
    operands: &[Option<Bytes>],
) -> Result<Option<Bytes>, CqlError> {
    let [Some(left), Some(right)] = operands else {
        return Ok(None);
    };
    let result = match types {
        [Native::Ascii | Native::Text, _] => concatenate(left, right),
        _ if left.is_empty() || right.is_empty() => return Ok(None),
        [ty, Native::Duration] => moved_by(ty, left, right, operator == Arithmetic::Subtract),
        types => on_numbers(operator, types, [left, right]),
    };
    let failure = |reason: String| CqlError::FunctionFailure {
        message: format!("the operation '{} {} {}' failed: {reason}", types[0], operator.text(), types[1]),
        function: operator.function_name().to_owned(),
        argument_types: types.iter().map(Native::to_string).collect(),
    };
    result.map(|value| Some(value.into())).map_err(failure)
}

fn concatenate(left: &[u8], right: &[u8]) -> Result<Vec<u8>, String> {
    if left.len() + right.len() > MAX_TEXT_BYTES {
        return Err(format!("the result is longer than {MAX_TEXT_BYTES} bytes"));
    }
    Ok([left, right].concat())
}

fn on_numbers(operator: Arithmetic, types: [Native; 2], operands: [&[u8]; 2]) -> Result<Vec<u8>, String> {
    let not_a_number = || "an operand is not a number".to_owned();
    let ty = common_type(types[0], types[1]).ok_or_else(not_a_number)?;
    let left = Number::from_bytes(types[0], operands[0])?.ok_or_else(not_a_number)?;
    let right = Number::from_bytes(types[1], operands[1])?.ok_or_else(not_a_number)?;
    calculate(operator, &left, &right, ty)?.to_bytes(ty)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_concatenation_has_a_maximum_length() {
        let half = Bytes::from(vec![b'x'; MAX_TEXT_BYTES / 2]);
        let types = [Native::Text, Native::Ascii];
        let add = |left: &Bytes, right: &Bytes| {
            call(Arithmetic::Add, types, &[Some(left.clone()), Some(right.clone())])
        };
        let whole = add(&half, &half).ok().flatten().unwrap_or_default();
        assert_eq!(whole.len(), MAX_TEXT_BYTES);
        assert_eq!(add(&whole, &Bytes::new()), Ok(Some(whole.clone())));
        let message = "the operation 'text + ascii' failed: the result is longer than 16777216 bytes";
        let failure = CqlError::FunctionFailure {
            message: message.to_owned(),
            function: "_add".to_owned(),
            argument_types: vec!["text".to_owned(), "ascii".to_owned()],
        };
        assert_eq!(add(&whole, &Bytes::from_static(b"x")), Err(failure));
    }
}
