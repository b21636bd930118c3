//! Converts strings from and to hexadecimal digits, Base64 and code points, and creates hashes and UUIDs.

use base64ct::{Base64, Encoding};
use core_types::to_hex;
use md5::Md5;
use sha1::Sha1;
use sha2::{Sha256, Sha512};
use sql_types::{Datum, SqlResult, SqlType, check_value_size, parse_text, to_text};

use crate::binary::{decode_base64, hash};
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::{checked_text, collect_array};
use crate::signature::{BYTEA, Declared, INT8, Signatures, TEXT, UUID};
use crate::uuids::random_uuid;

pub(super) const INT_ARRAY: Declared = Declared::Type(SqlType::INT8.array());

pub(super) fn declare(table: &mut Signatures) {
    table.scalar("to_hex", &[BYTEA], TEXT, |call| {
        check_value_size(call.bytes(0)?.len() * 2)?;
        Ok(to_hex(call.bytes(0)?).into())
    });
    table.scalar("from_hex", &[TEXT], BYTEA, from_hex);
    table.scalar("to_base64", &[BYTEA], TEXT, |call| checked_text(Base64::encode_string(call.bytes(0)?)));
    table.scalar("from_base64", &[TEXT], BYTEA, |call| {
        let mut text = call.text(0)?.replace(|character: char| character.is_ascii_whitespace(), "");
        if !text.ends_with('=') {
            text += &"=".repeat(text.len().next_multiple_of(4) - text.len());
        }
        decode_base64(&text)
    });
    table.scalar("to_code_points", &[TEXT], INT_ARRAY, |call| {
        collect_array(call.text(0)?.chars().map(|character| u32::from(character).into()))
    });
    table.scalar("to_code_points", &[BYTEA], INT_ARRAY, |call| {
        collect_array(call.bytes(0)?.iter().map(|byte| u32::from(*byte).into()))
    });
    table.scalar("code_points_to_string", &[INT_ARRAY], TEXT, |call| {
        Ok(from_code_points(call, char::from_u32)?.map(String::from_iter).into())
    });
    table.scalar("code_points_to_bytes", &[INT_ARRAY], BYTEA, |call| {
        Ok(from_code_points(call, |code| u8::try_from(code).ok())?.map_or(Datum::Null, Datum::bytes))
    });
    table.scalar("safe_convert_bytes_to_string", &[BYTEA], TEXT, |call| {
        let mut text = String::new();
        for chunk in call.bytes(0)?.utf8_chunks() {
            text += chunk.valid();
            text.extend(chunk.invalid().iter().map(|_| char::REPLACEMENT_CHARACTER));
            check_value_size(text.len())?;
        }
        Ok(text.into())
    });
    for string in [TEXT, BYTEA] {
        table.scalar("farm_fingerprint", &[string], INT8, |call| {
            Ok(Datum::Int(farmhash::fingerprint64(call.string(0)?) as i64))
        });
        table.scalar("md5", &[string], BYTEA, hash::<Md5>);
        table.scalar("sha1", &[string], BYTEA, hash::<Sha1>);
        table.scalar("sha256", &[string], BYTEA, hash::<Sha256>);
        table.scalar("sha512", &[string], BYTEA, hash::<Sha512>);
    }
    table.scalar("new_uuid", &[], UUID, random_uuid).volatile();
    table
        .scalar("generate_uuid", &[], TEXT, |call| {
            Ok(to_text(&random_uuid(call)?, SqlType::UUID, call.environment).into())
        })
        .volatile();
}

fn from_hex(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let digits = call.text(0)?;
    if !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err(invalid_parameter("Failed to decode invalid hexadecimal string"));
    }
    parse_text(SqlType::BYTEA, &format!("\\x{}{digits}", "0".repeat(digits.len() % 2)), call.environment)
}

/// Converts each element of an array. Returns nothing if one is NULL.
fn from_code_points<T>(call: &FunctionCall<'_>, convert: fn(u32) -> Option<T>) -> SqlResult<Option<Vec<T>>> {
    let convert = |code: i64| {
        let unit = u32::try_from(code).ok().and_then(convert);
        unit.ok_or_else(|| invalid_parameter(format!("Invalid codepoint {code}")))
    };
    call.array(0)?.iter().map(|code| code.as_int().map(convert).transpose()).collect()
}
