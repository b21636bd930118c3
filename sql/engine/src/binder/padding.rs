//! Keeps the trailing spaces of a `char(n)`.
//!
//! A value lacks them as long as its modifier tells their number. Where it meets other lengths, it counts them itself.

use sql_functions::{ResolvedFunction, keep_padding_function, show_padding_function};
use sql_types::{BaseType, SqlType};

use super::Typed;
use crate::plan::{Call, Scalar};

/// Converts a `char` to a text with the trailing spaces. Other values stay.
pub(super) fn shown_padding(value: Typed) -> Typed {
    if value.sql_type == SqlType::BPCHAR { call_with_modifier(show_padding_function(), value) } else { value }
}

/// Converts a `char(n)`, or an array of them, to the same type without a length. Other values stay.
pub(super) fn kept_padding(value: Typed) -> Typed {
    if value.sql_type.base == BaseType::Bpchar && value.modifier >= 0 {
        call_with_modifier(keep_padding_function(value.sql_type), value)
    } else {
        value
    }
}

/// Unwraps a call that [`kept_padding`] has added. Comparisons ignore trailing spaces, so they can use the argument.
pub(super) fn before_kept_padding(scalar: &Scalar) -> Option<&Scalar> {
    let Scalar::Call(call) = scalar else { return None };
    let is_keeping = call.function.name == "bpchar" && call.function.defined_oid().is_none();
    if let [value, _modifier] = &call.arguments[..] { is_keeping.then_some(value) } else { None }
}

fn call_with_modifier(function: ResolvedFunction, value: Typed) -> Typed {
    let (sql_type, arguments) =
        (function.result, vec![value.scalar, Scalar::Constant(value.modifier.into())]);
    Typed { scalar: Scalar::Call(Box::new(Call { function, arguments })), sql_type, modifier: -1, ..value }
}

/// Prepares values of which each may become the result of the type `char`, and returns the modifier of that result.
pub(super) fn unify_padding<'v>(values: impl IntoIterator<Item = &'v mut Typed>) -> i32 {
    // NULL fits each length.
    let values = Vec::from_iter(values.into_iter().filter(|value| value.scalar != Scalar::NULL));
    let modifiers =
        values.iter().map(|value| if value.sql_type.base == BaseType::Bpchar { value.modifier } else { -1 });
    let modifier = modifiers.reduce(|one, other| if one == other { one } else { -1 }).unwrap_or(-1);

    for value in values.into_iter().filter(|_| modifier < 0) {
        let own = Typed { scalar: std::mem::replace(&mut value.scalar, Scalar::NULL), ..*value };
        *value = kept_padding(own);
    }
    modifier
}
