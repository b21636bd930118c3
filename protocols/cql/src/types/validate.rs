//! Checks that values sent by clients are valid for their data type. Error messages are the same as Cassandra's.

use core_types::to_hex;

use super::{
    CqlType, Native,
    composite::{take_element, take_value},
    duration::Duration,
    keys, uuid,
};
use crate::cql_error::CqlError;

/// Maximum length of a `varint` or `decimal`, in bytes. Literals have a similar limit. Converting such a number to a
/// key takes time that is quadratic in its length.
const MAX_NUMBER_BYTES: usize = 16 << 10;

/// Checks that `bytes` is a valid serialized value of type `ty`.
///
/// # Errors
/// Fails if the value is invalid. The error describes the first mistake.
pub(crate) fn validate(ty: &CqlType, bytes: &[u8]) -> Result<(), CqlError> {
    check(ty, bytes).map_err(CqlError::Invalid)
}

fn check(ty: &CqlType, bytes: &[u8]) -> Result<(), String> {
    match ty {
        CqlType::Native(native) => check_native(*native, bytes),
        CqlType::Frozen(inner) => check(inner, bytes),
        CqlType::List(element) => check_collection("list", &[element], bytes),
        CqlType::Set(element) => check_collection("set", &[element], bytes),
        CqlType::Map(key, value) => check_collection("map", &[key, value], bytes),
        CqlType::Tuple(parts) => check_tuple(parts, bytes),
        CqlType::Udt(udt) => check_user_type(&udt.fields, bytes),
        CqlType::Vector(element, len) => check_vector(ty, element, *len, bytes),
        // Columns cannot have a custom type, so values of such types are never stored and need no check.
        CqlType::Custom(_) => Ok(()),
    }
}

/// Checks a list, set or map. `parts` contains the type of the elements, or the types of the keys and values.
fn check_collection(kind: &str, parts: &[&CqlType], bytes: &[u8]) -> Result<(), String> {
    let too_short = || format!("Not enough bytes to read a {kind}");
    let (count, mut rest) = bytes.split_first_chunk::<4>().ok_or_else(too_short)?;
    let count = i32::from_be_bytes(*count);
    if count < 0 {
        return Err(format!("The data cannot be deserialized as a {kind}"));
    }
    let mut has_null = false;
    for _ in 0..count {
        for (i, ty) in parts.iter().enumerate() {
            match take_value(&mut rest).ok_or_else(too_short)? {
                Some(value) => {
                    if kind != "list" && i == 0 {
                        keys::check_element_len(ty, value)?;
                    }
                    check(ty, value)?;
                }
                None if kind == "list" => has_null = true,
                None => return Err("Null value read when not allowed".to_owned()),
            }
        }
    }
    if !rest.is_empty() {
        return Err(format!("Unexpected extraneous bytes after {kind} value"));
    }
    if has_null { Err("null is not supported inside collections".to_owned()) } else { Ok(()) }
}

/// Checks a tuple. Components at the end may be missing.
fn check_tuple(types: &[CqlType], mut bytes: &[u8]) -> Result<(), String> {
    for (i, ty) in types.iter().enumerate() {
        if let Some(component) = take_component(&mut bytes, || format!("{i}th component"))? {
            check(ty, component)?;
        }
    }
    if bytes.is_empty() { Ok(()) } else { Err("Invalid remaining data after end of tuple value".to_owned()) }
}

/// Checks a value of a user-defined type. Fields at the end may be missing, because they may have been added to the
/// type later.
fn check_user_type(fields: &[(String, CqlType)], mut bytes: &[u8]) -> Result<(), String> {
    for (i, (name, ty)) in fields.iter().enumerate() {
        if let Some(field) = take_component(&mut bytes, || format!("{i}th field {name}"))? {
            check(ty, field)
                .map_err(|error| format!("Failure validating the {i}th field {name}; {error}"))?;
        }
    }
    if bytes.is_empty() { Ok(()) } else { Err("Invalid remaining data after end of UDT value".to_owned()) }
}

/// Takes the next component of a tuple or user-defined type. Returns `None` if the component is null or missing. `name`
/// returns the component's name for error messages.
fn take_component<'a>(bytes: &mut &'a [u8], name: impl Fn() -> String) -> Result<Option<&'a [u8]>, String> {
    match bytes.len() {
        0 => Ok(None),
        1..4 => Err(format!("Not enough bytes to read size of {}", name())),
        _ => take_value(bytes).ok_or_else(|| format!("Not enough bytes to read {}", name())),
    }
}

/// Checks a value of the vector type `ty`, which has `len` elements of the type `element`.
fn check_vector(ty: &CqlType, element: &CqlType, len: u32, mut bytes: &[u8]) -> Result<(), String> {
    if bytes.is_empty() {
        return Err("Invalid empty vector value".to_owned());
    }
    for _ in 0..len {
        let value =
            take_element(element, &mut bytes).ok_or_else(|| format!("Not enough bytes to read a {ty}"))?;
        check(element, value)?;
    }
    match bytes.len() {
        0 => Ok(()),
        extra => Err(format!("Unexpected {extra} extraneous bytes after {ty} value")),
    }
}

fn check_native(native: Native, bytes: &[u8]) -> Result<(), String> {
    let len = bytes.len();
    let wrong_length = |text: &str| Err(format!("{text} ({len})"));
    match native {
        Native::Ascii => match bytes.iter().find(|byte| **byte > 127) {
            Some(byte) => Err(format!("Invalid byte for ascii: {}", *byte as i8)),
            None => Ok(()),
        },
        Native::Text => match std::str::from_utf8(bytes) {
            Ok(_) => Ok(()),
            Err(_) => Err("String didn't validate.".to_owned()),
        },
        Native::Bigint | Native::Counter if len != 8 && len != 0 => wrong_length("Expected 8 or 0 byte long"),
        Native::Boolean if len > 1 => wrong_length("Expected 1 or 0 byte value"),
        Native::Date if len != 4 => wrong_length("Expected 4 byte long for date"),
        Native::Decimal if len != 0 && len < 5 => wrong_length("Expected 0 or at least 4 bytes"),
        Native::Decimal | Native::Varint if len > MAX_NUMBER_BYTES => {
            wrong_length(&format!("Expected at most {MAX_NUMBER_BYTES} bytes for a number"))
        }
        Native::Double if len != 8 && len != 0 => wrong_length("Expected 8 or 0 byte value for a double"),
        Native::Duration => Duration::from_bytes(bytes).map(|_| ()),
        Native::Float if len != 4 && len != 0 => wrong_length("Expected 4 or 0 byte value for a float"),
        Native::Inet if !matches!(len, 0 | 4 | 16) => {
            let hex = to_hex(&bytes[..len.min(64)]);
            Err(format!("Expected 4 or 16 byte inetaddress; got {hex}"))
        }
        Native::Int if len != 4 && len != 0 => wrong_length("Expected 4 or 0 byte int"),
        Native::Smallint if len != 2 => wrong_length("Expected 2 bytes for a smallint"),
        Native::Time if len != 8 => wrong_length("Expected 8 byte long for time"),
        Native::Timestamp if len != 8 && len != 0 => wrong_length("Expected 8 or 0 byte long for date"),
        Native::Timeuuid if len != 16 && len != 0 => wrong_length("TimeUUID should be 16 or 0 bytes"),
        Native::Timeuuid if len == 16 && uuid::version(number(bytes)) != 1 => {
            Err("Invalid version for TimeUUID type.".to_owned())
        }
        Native::Tinyint if len != 1 => wrong_length("Expected 1 byte for a tinyint"),
        Native::Uuid if len != 16 && len != 0 => wrong_length("UUID should be 16 or 0 bytes"),
        _ => Ok(()),
    }
}

fn number(bytes: &[u8]) -> u128 {
    u128::from_be_bytes(bytes.try_into().expect("the caller checked that there are 16 bytes"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::prelude::*;

    use super::*;
    use crate::types::{
        composite::{join_collection, join_map},
        type_of,
    };

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>, which in 0usize..20) {
            let _ = validate(&CqlType::Native(Native::NAMES[which].0), &bytes);
            for ty in ["map<text, frozen<list<frozen<set<int>>>>>", "tuple<int, vector<text, 3>>", "person"] {
                let _ = validate(&type_of(ty).unwrap(), &bytes);
            }
        }
    }

    #[test]
    fn invalid_values_have_cassandras_error_texts() {
        let cases: [(&str, &[u8], &str); 7] = [
            ("int", &[0, 0, 0], "Expected 4 or 0 byte int (3)"),
            ("bigint", &[0], "Expected 8 or 0 byte long (1)"),
            ("text", &[0xff], "String didn't validate."),
            ("ascii", &[0x80], "Invalid byte for ascii: -128"),
            ("tinyint", &[], "Expected 1 byte for a tinyint (0)"),
            ("timeuuid", &[0; 16], "Invalid version for TimeUUID type."),
            ("inet", &[1, 2, 3], "Expected 4 or 16 byte inetaddress; got 010203"),
        ];
        for (ty, bytes, message) in cases {
            let error = validate(&CqlType::parse(ty).unwrap(), bytes).unwrap_err();
            assert_eq!(error, CqlError::Invalid(message.to_owned()), "{ty}");
        }
        assert!(
            validate(&CqlType::parse("list<int>").unwrap(), &[0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 9]).is_ok()
        );
        assert!(validate(&CqlType::INT, &[]).is_ok());
    }

    #[test]
    fn long_decimals_are_rejected_in_sets_and_map_keys() {
        let (long, short) = ([1u8; 5000], [1u8; 5]);
        let check = |ty: &str, value: Vec<u8>| validate(&CqlType::parse(ty).unwrap(), &value);
        assert!(check("list<decimal>", join_collection(&[long])).is_ok());
        assert!(check("map<decimal, decimal>", join_map(&[(short, long)])).is_ok());
        assert!(check("map<decimal, decimal>", join_map(&[(long, short)])).is_err());
        let error = check("set<decimal>", join_collection(&[long])).unwrap_err().to_string();
        assert_eq!(error, "A decimal is too long for a set element or map key (5000 > 4096)");
    }

    #[test]
    fn invalid_composite_values_have_cassandras_error_texts() {
        let null = [0xff; 4];
        let cases: [(&str, &[&[u8]], &str); 19] = [
            ("list<int>", &[], "Not enough bytes to read a list"),
            ("list<int>", &[&[0x7f, 0xff, 0xff, 0xff], &null], "Not enough bytes to read a list"),
            ("set<int>", &[&[0x7f, 0xff, 0xff, 0xff], &null], "Null value read when not allowed"),
            ("map<int, int>", &[&null], "The data cannot be deserialized as a map"),
            ("set<int>", &[&[0, 0, 0, 0, 9]], "Unexpected extraneous bytes after set value"),
            ("list<int>", &[&[0, 0, 0, 1], &null], "null is not supported inside collections"),
            ("list<int>", &[&[0, 0, 0, 1, 0, 0, 0, 1, 5]], "Expected 4 or 0 byte int (1)"),
            ("tuple<int, int>", &[&null, &[0]], "Not enough bytes to read size of 1th component"),
            ("tuple<int, int>", &[&[0, 0, 0, 9, 0]], "Not enough bytes to read 0th component"),
            ("tuple<int>", &[&null, &null], "Invalid remaining data after end of tuple value"),
            ("address", &[&null, &[0]], "Not enough bytes to read size of 1th field zip"),
            ("address", &[&[0, 0, 0, 9, 0]], "Not enough bytes to read 0th field street"),
            ("address", &[&null, &null, &null], "Invalid remaining data after end of UDT value"),
            (
                "address",
                &[&null, &[0, 0, 0, 1, 0]],
                "Failure validating the 1th field zip; Expected 4 or 0 byte int (1)",
            ),
            ("vector<int, 2>", &[], "Invalid empty vector value"),
            ("vector<int, 2>", &[&[0; 4]], "Not enough bytes to read a vector<int, 2>"),
            ("vector<int, 2>", &[&[0; 12]], "Unexpected 4 extraneous bytes after vector<int, 2> value"),
            ("vector<text, 2>", &[&[1, b'a']], "Not enough bytes to read a vector<text, 2>"),
            (
                "vector<text, 2>",
                &[&[1, b'a', 1, b'b', 1, b'c']],
                "Unexpected 2 extraneous bytes after vector<text, 2> value",
            ),
        ];
        for (ty, bytes, message) in cases {
            let error = validate(&type_of(ty).unwrap(), &bytes.concat()).unwrap_err();
            assert_eq!(error, CqlError::Invalid(message.to_owned()), "{ty}");
        }
        // Missing components and fields are null.
        assert!(validate(&type_of("tuple<int, int>").unwrap(), &null).is_ok());
        assert!(validate(&type_of("address").unwrap(), &[]).is_ok());
    }
}
