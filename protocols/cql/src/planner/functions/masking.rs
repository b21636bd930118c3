//! Defines the data masking functions, such as `mask_inner`, which hide values.

use bytes::Bytes;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};

use super::{
    Function, cannot_infer,
    resolution::{Argument, Signature, wrong_argument},
    time::LOWEST_HALF,
    wrong_count,
};
use crate::{
    cql_error::CqlError,
    types::{
        CqlType, Native,
        composite::{join_tuple, join_vector},
        uuid::from_unix_ticks,
    },
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MaskingFunction {
    Null,
    /// Returns the same value for all values of this type.
    Default(CqlType),
    Replace,
    /// Replaces the characters of a text, except for some at its beginning and its end. The text has this type.
    Inner(Native),
    /// Replaces some characters at the beginning and the end of a text. The text has this type.
    Outer(Native),
    Hash,
}

/// Selects a function for the types of its arguments. Returns `None` if the function `name` is not defined in this
/// file. The arguments are those of [`super::resolve`].
pub(super) fn resolve(
    name: &str,
    args: &[Argument<'_>],
    receiver: Option<&CqlType>,
    shown: &dyn Fn(usize) -> String,
) -> Result<Option<Signature>, CqlError> {
    let (parameters, required) = match name {
        "mask_null" | "mask_default" => ("any", 1..=1),
        "mask_replace" => ("any, any", 2..=2),
        "mask_hash" => ("any, [text]", 1..=2),
        "mask_inner" | "mask_outer" => ("[text|varchar|ascii], int, int, [text]", 3..=4),
        _ => return Ok(None),
    };
    if !required.contains(&args.len()) {
        return Err(wrong_count(name, parameters));
    }
    let text = CqlType::Native(Native::Text);
    let assumed = match name {
        "mask_replace" => receiver.cloned(),
        "mask_inner" | "mask_outer" => Some(text.clone()),
        _ => None,
    };
    let Some(ty) = args[0].known_type().or(assumed) else {
        return Err(cannot_infer(name, parameters, &shown(0)));
    };
    // The other arguments of most functions are numbers of characters and a text.
    let mut arguments = vec![ty.clone()];
    let others = match name {
        "mask_replace" => vec![ty.clone()],
        "mask_hash" => vec![text.clone()],
        _ => vec![CqlType::INT, CqlType::INT, text.clone()],
    };
    arguments.extend(others.into_iter().take(args.len() - 1));
    let of_text = |function: fn(Native) -> MaskingFunction| match ty.native() {
        Some(native @ (Native::Ascii | Native::Text)) => Ok(function(native)),
        _ => Err(wrong_type(name, "[text|varchar|ascii]", &shown(0), &ty)),
    };
    let (function, result) = match name {
        "mask_null" => (MaskingFunction::Null, ty),
        "mask_default" => (MaskingFunction::Default(ty.clone()), ty),
        "mask_replace" => (MaskingFunction::Replace, ty),
        "mask_hash" => (MaskingFunction::Hash, CqlType::Native(Native::Blob)),
        "mask_inner" => (of_text(MaskingFunction::Inner)?, ty),
        _ => (of_text(MaskingFunction::Outer)?, ty),
    };
    for (i, (arg, ty)) in args.iter().zip(&arguments).enumerate().skip(1) {
        match arg.known_type().filter(|known| !ty.accepts(known)) {
            Some(known) if name != "mask_replace" => return Err(wrong_type(name, ty, &shown(i), &known)),
            // Planning a literal returns another error.
            Some(_) if matches!(arg, Argument::Typed(_)) => {
                return Err(wrong_argument(name, i, &shown(i), ty));
            }
            _ => {}
        }
    }
    Ok(Some(Signature { function: Function::Masking(function).into(), arguments, result }))
}

fn wrong_type(name: &str, required: impl std::fmt::Display, shown: &str, ty: &CqlType) -> CqlError {
    CqlError::Invalid(format!(
        "Function system.{name} requires an argument of type {required}, but found argument {shown} of type {ty}"
    ))
}

/// Evaluates a function. The first argument is the value to hide.
pub(super) fn call(function: &MaskingFunction, args: &[Option<Bytes>]) -> Result<Option<Bytes>, CqlError> {
    let argument = |index: usize| args.get(index).and_then(Option::as_ref);
    Ok(match (function, argument(0)) {
        (MaskingFunction::Null, _) => None,
        (MaskingFunction::Default(ty), _) => Some(masked_value(ty).into()),
        (MaskingFunction::Replace, _) => argument(1).cloned(),
        (_, None) => None,
        (MaskingFunction::Hash, Some(value)) => Some(hash(value, argument(1))?),
        (MaskingFunction::Inner(ty), Some(text)) => Some(masked_text(*ty, text, args, true)?),
        (MaskingFunction::Outer(ty), Some(text)) => Some(masked_text(*ty, text, args, false)?),
    })
}

/// Returns the value that replaces all values of the type `ty`.
fn masked_value(ty: &CqlType) -> Vec<u8> {
    match ty {
        CqlType::Native(native) => match native {
            Native::Ascii | Native::Text => b"****".to_vec(),
            Native::Blob => Vec::new(),
            Native::Boolean | Native::Tinyint | Native::Varint => vec![0],
            Native::Smallint => vec![0; 2],
            Native::Duration => vec![0; 3],
            Native::Float | Native::Inet | Native::Int => vec![0; 4],
            Native::Date => vec![0x80, 0, 0, 0],
            Native::Decimal => vec![0; 5],
            Native::Bigint | Native::Counter | Native::Double | Native::Time | Native::Timestamp => {
                vec![0; 8]
            }
            Native::Uuid => vec![0; 16],
            Native::Timeuuid => from_unix_ticks(0, LOWEST_HALF).to_be_bytes().to_vec(),
        },
        CqlType::List(_) | CqlType::Set(_) | CqlType::Map(..) => vec![0; 4],
        CqlType::Frozen(inner) => masked_value(inner),
        CqlType::Tuple(_) | CqlType::Udt(_) => {
            join_tuple(&ty.parts().into_iter().map(|part| Some(masked_value(part))).collect::<Vec<_>>())
        }
        CqlType::Vector(element, len) => join_vector(element, &vec![masked_value(element); *len as usize]),
        CqlType::Custom(_) => Vec::new(),
    }
}

fn hash(value: &Bytes, algorithm: Option<&Bytes>) -> Result<Bytes, CqlError> {
    let algorithm = algorithm.map_or("SHA-256".into(), |name| String::from_utf8_lossy(name));
    Ok(match algorithm.to_ascii_uppercase().as_str() {
        "SHA-224" => Bytes::copy_from_slice(&Sha224::digest(value)),
        "SHA-256" => Bytes::copy_from_slice(&Sha256::digest(value)),
        "SHA-384" => Bytes::copy_from_slice(&Sha384::digest(value)),
        "SHA-512" => Bytes::copy_from_slice(&Sha512::digest(value)),
        // Java also has older algorithms, which are not safe.
        _ => return Err(CqlError::Invalid(format!("Hash algorithm not found: {algorithm}"))),
    })
}

/// Replaces characters of a text of the type `ty`. `args` also has the number of characters to keep or to replace at
/// the beginning and at the end, and the character that replaces the others. Like Java, counts characters in UTF-16.
fn masked_text(ty: Native, text: &[u8], args: &[Option<Bytes>], is_inner: bool) -> Result<Bytes, CqlError> {
    let count = |index: usize| {
        let bytes = args.get(index)?.as_deref()?;
        Some(i64::from(i32::from_be_bytes(bytes.try_into().ok()?)))
    };
    let padding = match args.get(3).and_then(Option::as_deref) {
        None => u16::from(b'*'),
        Some(padding) => {
            let padding = String::from_utf8_lossy(padding);
            let units: Vec<u16> = padding.encode_utf16().collect();
            let [unit] = units[..] else {
                let name = if is_inner { "mask_inner" } else { "mask_outer" };
                return Err(CqlError::Invalid(format!(
                    "The padding argument for function system.{name} should be single-character, but '{padding}' has \
                     {} characters.",
                    units.len()
                )));
            };
            unit
        }
    };
    let mut units: Vec<u16> = String::from_utf8_lossy(text).encode_utf16().collect();
    let (begin, end) = (count(1).unwrap_or(0), units.len() as i64 - count(2).unwrap_or(0));
    for (position, unit) in (0..).zip(&mut units) {
        if (begin..end).contains(&position) == is_inner {
            *unit = padding;
        }
    }
    let character = |decoded: Result<char, _>| decoded.ok().filter(|c| ty != Native::Ascii || c.is_ascii());
    let masked = char::decode_utf16(units).map(|decoded| character(decoded).unwrap_or('?'));
    Ok(masked.collect::<String>().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::validate;

    #[test]
    fn the_masked_value_is_valid_for_every_type() {
        let native = Native::NAMES.map(|(native, _)| CqlType::Native(native));
        let vector = CqlType::Vector(Box::new(CqlType::INT), 3);
        let tuple = CqlType::Tuple(native.to_vec());
        for ty in native.into_iter().chain([vector, tuple]) {
            assert_eq!(validate(&ty, &masked_value(&ty)), Ok(()), "{ty}");
        }
    }

    #[test]
    fn characters_are_replaced_inside_or_outside() {
        let masked = |function: fn(Native) -> MaskingFunction, text: &str, begin: i32, end: i32| {
            let int = |value: i32| Some(Bytes::copy_from_slice(&value.to_be_bytes()));
            let args = [Some(Bytes::copy_from_slice(text.as_bytes())), int(begin), int(end)];
            call(&function(Native::Text), &args).ok().flatten().unwrap_or_default()
        };
        assert_eq!(masked(MaskingFunction::Inner, "abcdef", 1, 2), "a***ef");
        assert_eq!(masked(MaskingFunction::Outer, "abcdef", 1, 2), "*bcd**");
        assert_eq!(masked(MaskingFunction::Inner, "abc", 2, 2), "abc");
        assert_eq!(masked(MaskingFunction::Outer, "abc", 2, 2), "***");
        assert_eq!(masked(MaskingFunction::Inner, "abc", -1, i32::MIN), "***");
        assert_eq!(masked(MaskingFunction::Inner, "é\u{1f600}é", 1, 1), "é**é");
        assert_eq!(masked(MaskingFunction::Outer, "", 1, 1), "");
    }
}
