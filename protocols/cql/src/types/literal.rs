//! Converts literals to serialized values. Each data type accepts the same kinds of literals as in Cassandra.

use std::net::IpAddr;

use bytes::Bytes;
use core_types::from_hex;

use super::{
    CqlType, Native, compare, decimal,
    duration::Duration,
    number::Number,
    time,
    tuple_text::{tuple_from_text, value_from_hex},
    uuid,
};
use crate::{
    cql_error::CqlError,
    syntax::{Literal, LiteralKind},
};

/// Converts `literal` to a serialized value of type `ty`. `receiver` is the name of the column or marker for which the
/// value is meant, and appears in error messages.
///
/// # Errors
/// Fails if `ty` does not accept this kind of literal, or if the value is out of range.
pub(crate) fn literal_value(ty: &CqlType, literal: &Literal, receiver: &str) -> Result<Bytes, CqlError> {
    if let CqlType::Tuple(types) = ty {
        let value = match literal.kind {
            LiteralKind::Hex => value_from_hex(ty, &literal.text),
            _ => tuple_from_text(ty, types, &literal.text),
        };
        return value.map(Bytes::from).map_err(CqlError::Invalid);
    }
    let Some(native) = ty.native().filter(|native| fits(literal.kind, *native)) else {
        return Err(CqlError::Invalid(format!(
            "Invalid {} constant ({}) for \"{receiver}\" of type {ty}",
            literal.kind.name(),
            literal.text,
        )));
    };
    let is_too_large = match native {
        Native::Double => literal.text.parse().is_ok_and(f64::is_infinite),
        Native::Float => literal.text.parse().is_ok_and(f32::is_infinite),
        _ => false,
    };
    let overflows = is_too_large && literal.text.ends_with(|last: char| last.is_ascii_digit() || last == '.');
    match parse(native, &literal.text).filter(|_| !overflows) {
        Some(bytes) => Ok(bytes.into()),
        None => Err(CqlError::Invalid(error_text(native, &literal.text))),
    }
}

/// Returns true if the data type `native` accepts literals of this kind.
pub(crate) fn fits(kind: LiteralKind, native: Native) -> bool {
    use Native as N;
    match kind {
        LiteralKind::String => {
            matches!(native, N::Ascii | N::Text | N::Inet | N::Date | N::Time | N::Timestamp)
        }
        LiteralKind::Integer => matches!(
            native,
            N::Bigint
                | N::Counter
                | N::Date
                | N::Decimal
                | N::Double
                | N::Duration
                | N::Float
                | N::Int
                | N::Smallint
                | N::Time
                | N::Timestamp
                | N::Tinyint
                | N::Varint
        ),
        LiteralKind::Uuid => matches!(native, N::Uuid | N::Timeuuid),
        LiteralKind::Float => matches!(native, N::Decimal | N::Double | N::Float),
        LiteralKind::Boolean => native == N::Boolean,
        LiteralKind::Hex => native == N::Blob,
        LiteralKind::Duration => native == N::Duration,
    }
}

/// Returns the type that a literal has if the context does not define one. If several functions with the same name
/// accept the literal, this type selects one of them. Returns `None` if the literal has no preferred type.
pub(crate) fn preferred_type(literal: &Literal) -> Option<Native> {
    let text = &literal.text;
    Some(match literal.kind {
        LiteralKind::String if text.is_ascii() => Native::Ascii,
        LiteralKind::String => Native::Text,
        LiteralKind::Integer if text.parse::<i32>().is_ok() => Native::Int,
        LiteralKind::Integer if text.parse::<i64>().is_ok() => Native::Bigint,
        LiteralKind::Integer => Native::Varint,
        LiteralKind::Uuid if uuid::version(uuid::from_text(text)?) == 1 => Native::Timeuuid,
        LiteralKind::Uuid => Native::Uuid,
        LiteralKind::Float if is_double(text) => Native::Double,
        LiteralKind::Float => Native::Decimal,
        LiteralKind::Boolean => Native::Boolean,
        LiteralKind::Duration => Native::Duration,
        LiteralKind::Hex => return None,
    })
}

/// Returns true if the conversion of a number to `double` keeps all its digits.
fn is_double(text: &str) -> bool {
    let Some(exact) = decimal::decimal_from_text(text) else {
        // The number is infinity or NaN.
        return true;
    };
    let double = Number::Double(text.parse().unwrap_or(f64::NAN)).to_bytes(Native::Decimal);
    double.is_ok_and(|double| compare(&CqlType::Native(Native::Decimal), &exact, &double).is_eq())
}

/// Converts the text of a literal to a serialized value. Returns `None` if the text is invalid or out of range.
pub(super) fn parse(native: Native, text: &str) -> Option<Vec<u8>> {
    Some(match native {
        // An empty string is converted to the empty value.
        Native::Inet | Native::Timestamp if text.is_empty() => Vec::new(),
        Native::Ascii => text.is_ascii().then(|| text.as_bytes().to_vec())?,
        Native::Text => text.as_bytes().to_vec(),
        Native::Bigint | Native::Counter => text.parse::<i64>().ok()?.to_be_bytes().to_vec(),
        Native::Int => text.parse::<i32>().ok()?.to_be_bytes().to_vec(),
        Native::Smallint => text.parse::<i16>().ok()?.to_be_bytes().to_vec(),
        Native::Tinyint => text.parse::<i8>().ok()?.to_be_bytes().to_vec(),
        Native::Blob => from_hex(text.get(2..)?)?,
        Native::Boolean => vec![u8::from(text.eq_ignore_ascii_case("true"))],
        Native::Date => time::date_from_text(text)?.to_be_bytes().to_vec(),
        Native::Time => time::time_from_text(text)?.to_be_bytes().to_vec(),
        Native::Timestamp => time::timestamp_from_text(text)?.to_be_bytes().to_vec(),
        Native::Decimal => decimal::decimal_from_text(text)?,
        Native::Varint => decimal::varint_from_text(text)?,
        Native::Double => text.parse::<f64>().ok()?.to_be_bytes().to_vec(),
        Native::Float => text.parse::<f32>().ok()?.to_be_bytes().to_vec(),
        Native::Duration => Duration::from_text(text)?.to_bytes(),
        Native::Inet => inet(text)?,
        Native::Uuid => uuid::from_text(text)?.to_be_bytes().to_vec(),
        Native::Timeuuid => {
            let value = uuid::from_text(text).filter(|value| uuid::version(*value) == 1)?;
            value.to_be_bytes().to_vec()
        }
    })
}

/// Parses an IP address. Cassandra also accepts host names and resolves them with DNS. Holdfast rejects them, because
/// the meaning of a statement must not depend on DNS.
fn inet(text: &str) -> Option<Vec<u8>> {
    // An IPv4 address in IPv6 notation (`::ffff:127.0.0.1`) is converted to IPv4, as in Java.
    Some(match text.parse::<IpAddr>().ok()?.to_canonical() {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    })
}

/// Returns true if the text is an integer of any length.
fn is_whole(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns Cassandra's error for a text that [`parse`] does not accept.
pub(super) fn error_text(native: Native, text: &str) -> String {
    match native {
        Native::Ascii => {
            let wrong = text.chars().find(|character| !character.is_ascii());
            let len = wrong.map_or(1, char::len_utf16);
            format!(
                "Invalid ASCII character in string literal: java.nio.charset.UnmappableCharacterException: Input \
                 length = {len}"
            )
        }
        Native::Bigint | Native::Counter => format!("Unable to make long from '{text}'"),
        Native::Int => format!("Unable to make int from '{text}'"),
        Native::Smallint => format!("Unable to make short from '{text}'"),
        Native::Tinyint => format!("Unable to make byte from '{text}'"),
        Native::Blob => format!("cannot parse '{}' as hex bytes", text.get(2..).unwrap_or(text)),
        Native::Date if is_whole(text) => format!("Unable to make unsigned int (for date) from: '{text}'"),
        Native::Date => format!("Unable to coerce '{text}' to a formatted date (long)"),
        Native::Time if is_whole(text) => format!("Unable to make long (for time) from: '{text}'"),
        Native::Time => format!("(TimeType) Unable to coerce '{text}' to a formatted time (long)"),
        Native::Timestamp if is_whole(text) => format!("Unable to make long (for date) from: '{text}'"),
        Native::Timestamp => format!("Unable to parse a date/time from '{text}'"),
        Native::Decimal => format!("unable to make BigDecimal from '{text}'"),
        Native::Varint => format!("unable to make int from '{text}'"),
        Native::Double | Native::Float => format!("Unable to make {native} from '{text}'"),
        Native::Duration => format!("Unable to convert '{text}' to a duration"),
        Native::Inet => format!("Unable to make inet address from '{text}'"),
        Native::Uuid => format!("Unable to make UUID from '{text}'"),
        Native::Timeuuid if uuid::from_text(text).is_none() => {
            format!("Unknown timeuuid representation: {text}")
        }
        Native::Timeuuid => "TimeUUID supports only version 1 UUIDs".to_owned(),
        Native::Text | Native::Boolean => format!("Unable to make {native} from '{text}'"),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn value(ty: &str, kind: LiteralKind, text: &str) -> Result<Bytes, String> {
        let literal = Literal { kind, text: text.to_owned() };
        literal_value(&CqlType::parse(ty).unwrap(), &literal, "v").map_err(|error| error.to_string())
    }

    #[test]
    fn literals_are_converted_to_values() {
        use LiteralKind as K;
        let cases: [(&str, K, &str, &[u8]); 12] = [
            ("int", K::Integer, "-1", &[0xff; 4]),
            ("tinyint", K::Integer, "127", &[127]),
            ("blob", K::Hex, "0xCAfe", &[0xca, 0xfe]),
            ("blob", K::Hex, "0x", &[]),
            ("boolean", K::Boolean, "TRUE", &[1]),
            ("text", K::String, "é", "é".as_bytes()),
            ("inet", K::String, "127.0.0.1", &[127, 0, 0, 1]),
            ("float", K::Float, "1.5", &[0x3f, 0xc0, 0, 0]),
            ("double", K::Float, "-Infinity", &[0xff, 0xf0, 0, 0, 0, 0, 0, 0]),
            ("varint", K::Integer, "256", &[1, 0]),
            ("timestamp", K::Integer, "1", &[0, 0, 0, 0, 0, 0, 0, 1]),
            ("date", K::String, "1970-01-02", &[0x80, 0, 0, 1]),
        ];
        for (ty, kind, text, bytes) in cases {
            assert_eq!(value(ty, kind, text).unwrap(), bytes, "{ty} {text}");
        }
    }

    #[test]
    fn the_preferred_type_is_the_smallest_common_one() {
        use LiteralKind as K;
        let cases = [
            (K::Integer, "2147483647", Some(Native::Int)),
            (K::Integer, "-2147483649", Some(Native::Bigint)),
            (K::Integer, "9223372036854775808", Some(Native::Varint)),
            (K::Float, "1.50", Some(Native::Double)),
            (K::Float, "1.00000000000000000001", Some(Native::Decimal)),
            (K::Float, "1e400", Some(Native::Decimal)),
            (K::Float, "NaN", Some(Native::Double)),
            (K::String, "a", Some(Native::Ascii)),
            (K::String, "é", Some(Native::Text)),
            (K::Uuid, "2b1cf6a0-336d-11e8-b467-0ed5f89f718b", Some(Native::Timeuuid)),
            (K::Hex, "0x00", None),
        ];
        for (kind, text, ty) in cases {
            assert_eq!(preferred_type(&Literal { kind, text: text.to_owned() }), ty, "{text}");
        }
    }

    #[test]
    fn invalid_literals_have_cassandras_error_texts() {
        use LiteralKind as K;
        let cases = [
            ("text", K::Integer, "30", "Invalid INTEGER constant (30) for \"v\" of type text"),
            ("int", K::String, "x", "Invalid STRING constant (x) for \"v\" of type int"),
            ("list<int>", K::Integer, "1", "Invalid INTEGER constant (1) for \"v\" of type list<int>"),
            ("int", K::Integer, "99999999999", "Unable to make int from '99999999999'"),
            ("timestamp", K::String, "soon", "Unable to parse a date/time from 'soon'"),
        ];
        for (ty, kind, text, message) in cases {
            assert_eq!(value(ty, kind, text), Err(message.to_owned()));
        }
    }
}
