//! Functions on `bytea`: cutting and searching, hashes, and conversions from and to text.

use base64ct::{Base64, Encoding};
use core_types::to_hex;
use md5::Md5;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use sql_types::{
    Datum, SqlError, SqlResult, SqlState, SqlType, check_value_size, count_bytes, parse_binary, parse_text,
    write_binary,
};

use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::checked_text;
use crate::numbers::integers::fit;
use crate::signature::{
    BOOL, BYTEA, Declared, FLOAT4, FLOAT8, INT2, INT4, INT8, NAME, Signatures, TEXT, TIMESTAMPTZ, UUID,
    VARBIT,
};
use crate::text::strings::{negative_length, substring_range};

/// Base64 has a line break after this many bytes of input.
pub(crate) const BASE64_LINE_BYTES: usize = 57;

/// The functions that return the binary format of a value, each with the value's type.
const SEND_FUNCTIONS: [(&str, Declared); 10] = [
    ("boolsend", BOOL),
    ("int2send", INT2),
    ("int4send", INT4),
    ("int8send", INT8),
    ("float4send", FLOAT4),
    ("float8send", FLOAT8),
    ("textsend", TEXT),
    ("timestamptz_send", TIMESTAMPTZ),
    ("uuid_send", UUID),
    ("varbit_send", VARBIT),
];

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("||", &[BYTEA, BYTEA], BYTEA, |call| {
        let parts = [call.bytes(0)?, call.bytes(1)?];
        check_value_size(parts[0].len() + parts[1].len())?;
        Ok(Datum::bytes(parts.concat()))
    });
    for name in ["length", "octet_length"] {
        table.scalar(name, &[BYTEA], INT4, |call| Ok(Datum::Int(call.bytes(0)?.len() as i64)));
    }
    table
        .scalar("bit_length", &[BYTEA], INT4, |call| fit(Some(call.bytes(0)?.len() as i64 * 8), call.result));
    for parameters in [&[BYTEA, INT4][..], &[BYTEA, INT4, INT4]] {
        table.scalar("substring", parameters, BYTEA, substring);
        table.scalar("substr", parameters, BYTEA, substring);
    }
    table.scalar("position", &[BYTEA, BYTEA], INT4, position);
    for count in 3..=4 {
        table.scalar("overlay", &[BYTEA, BYTEA, INT4, INT4][..count], BYTEA, overlay);
    }
    table.scalar("btrim", &[BYTEA, BYTEA], BYTEA, |call| trim(call, [true, true]));
    table.scalar("ltrim", &[BYTEA, BYTEA], BYTEA, |call| trim(call, [true, false]));
    table.scalar("rtrim", &[BYTEA, BYTEA], BYTEA, |call| trim(call, [false, true]));
    for (name, sent) in SEND_FUNCTIONS {
        table.scalar(name, &[sent], BYTEA, |call| {
            let mut bytes = Vec::new();
            write_binary(call.value(0), call.argument_type(0)?, &mut bytes);
            Ok(Datum::bytes(bytes))
        });
    }
    table.scalar("get_byte", &[BYTEA, INT4], INT4, |call| {
        Ok(Datum::Int(call.bytes(0)?[checked_index(call, call.bytes(0)?.len())?].into()))
    });
    table.scalar("set_byte", &[BYTEA, INT4, INT4], BYTEA, |call| {
        let mut bytes = call.bytes(0)?.to_vec();
        bytes[checked_index(call, call.bytes(0)?.len())?] = call.int(2)? as u8;
        Ok(Datum::bytes(bytes))
    });
    table.scalar("md5", &[TEXT], TEXT, |call| Ok(to_hex(&Md5::digest(call.text(0)?)).into()));
    table.scalar("md5", &[BYTEA], TEXT, |call| Ok(to_hex(&Md5::digest(call.bytes(0)?)).into()));
    table.scalar("sha224", &[BYTEA], BYTEA, hash::<Sha224>);
    table.scalar("sha256", &[BYTEA], BYTEA, hash::<Sha256>);
    table.scalar("sha384", &[BYTEA], BYTEA, hash::<Sha384>);
    table.scalar("sha512", &[BYTEA], BYTEA, hash::<Sha512>);
    table.scalar("encode", &[BYTEA, TEXT], TEXT, encode);
    table.scalar("decode", &[TEXT, TEXT], BYTEA, decode);
    table.scalar("convert_to", &[TEXT, NAME], BYTEA, convert_to).stable();
    table.scalar("convert_from", &[BYTEA, NAME], TEXT, convert_from).stable();
}

fn substring(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (bytes, range) = (call.bytes(0)?, substring_range(call)?);
    let end = bytes.len().min(range.end as usize);
    Ok(Datum::bytes(bytes.get(range.start as usize..end).unwrap_or_default()))
}

fn overlay(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (bytes, inserted) = (call.bytes(0)?, call.bytes(1)?);
    let start = usize::try_from(call.int(2)? - 1).map_err(|_| negative_length())?;
    let end = start
        .saturating_add_signed(call.optional_int(3).map_or(inserted.len() as isize, |count| count as isize));
    check_value_size(2 * bytes.len() + inserted.len())?;
    Ok(Datum::bytes([&bytes[..start.min(bytes.len())], inserted, &bytes[end.min(bytes.len())..]].concat()))
}

/// Removes the bytes of the second argument from the start, from the end, or from both.
fn trim(call: &FunctionCall<'_>, [from_start, from_end]: [bool; 2]) -> SqlResult<Datum> {
    let (mut bytes, mut is_removed) = (call.bytes(0)?, [false; 256]);
    call.bytes(1)?.iter().for_each(|byte| is_removed[usize::from(*byte)] = true);
    let is_removed = |byte: &&u8| is_removed[usize::from(**byte)];
    bytes = &bytes[usize::from(from_start) * bytes.iter().take_while(is_removed).count()..];
    Ok(Datum::bytes(
        &bytes[..bytes.len() - usize::from(from_end) * bytes.iter().rev().take_while(is_removed).count()],
    ))
}

fn position(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    Ok(Datum::Int(find(call.bytes(0)?, call.bytes(1)?)?.map_or(0, |offset| offset as i64 + 1)))
}

/// Returns the first offset at which `wanted` occurs.
pub(crate) fn find(bytes: &[u8], wanted: &[u8]) -> SqlResult<Option<usize>> {
    for offset in 0..=bytes.len() {
        let common = bytes[offset..].iter().zip(wanted).take_while(|(byte, wanted)| byte == wanted).count();
        if common == wanted.len() {
            return Ok(Some(offset));
        }
        count_bytes(common)?;
    }
    Ok(None)
}

/// Returns the second argument, which must be the index of one of `count` bytes or bits.
pub(crate) fn checked_index(call: &FunctionCall<'_>, count: usize) -> SqlResult<usize> {
    let (last, index) = (count as i64 - 1, call.int(1)?);
    if !(0..=last).contains(&index) {
        let message = format!("index {index} out of valid range, 0..{last}");
        return Err(SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message));
    }
    Ok(index as usize)
}

pub(crate) fn hash<D: Digest>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    Ok(Datum::bytes(&D::digest(call.string(0)?)[..]))
}

fn unknown_format(name: &str) -> SqlError {
    invalid_parameter(format!("unrecognized encoding: \"{name}\""))
}

fn encode(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (bytes, format) = (call.bytes(0)?, call.text(1)?);
    let mut text = String::new();
    match format.to_ascii_lowercase().as_str() {
        "hex" => {
            check_value_size(bytes.len() * 2)?;
            text = to_hex(bytes);
        }
        "base64" => {
            for line in bytes.chunks(BASE64_LINE_BYTES) {
                text += &Base64::encode_string(line);
                text.extend((line.len() == BASE64_LINE_BYTES).then_some('\n'));
            }
        }
        "escape" => {
            for &byte in bytes {
                match byte {
                    b'\\' => text += "\\\\",
                    1..0x80 => text.push(byte.into()),
                    _ => text += &format!("\\{byte:03o}"),
                }
                check_value_size(text.len())?;
            }
        }
        _ => return Err(unknown_format(format)),
    }
    checked_text(text)
}

fn decode(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (text, format) = (call.text(0)?, call.text(1)?);
    match format.to_ascii_lowercase().as_str() {
        "hex" => parse_text(SqlType::BYTEA, &format!("\\x{text}"), call.environment),
        "base64" => decode_base64(text),
        "escape" if text.starts_with("\\x") => {
            Err(SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, "invalid input syntax for type bytea"))
        }
        "escape" => parse_text(SqlType::BYTEA, text, call.environment),
        _ => Err(unknown_format(format)),
    }
}

pub(crate) fn decode_base64(text: &str) -> SqlResult<Datum> {
    let text = text.replace([' ', '\t', '\n', '\r'], "");
    if let Some(symbol) =
        text.chars().find(|&symbol| !symbol.is_ascii_alphanumeric() && !"+/=".contains(symbol))
    {
        return Err(invalid_parameter(format!(
            "invalid symbol \"{symbol}\" found while decoding base64 sequence"
        )));
    }
    // PostgreSQL ignores the unused bits before the padding, but the library requires them to be zero.
    let unpadded = text.strip_suffix("==").or(text.strip_suffix('=')).unwrap_or(&text);
    let padding = text.len() - unpadded.len();
    let bytes = Base64::decode_vec(&(unpadded.to_owned() + &"A".repeat(padding)));
    let bytes = bytes.map_err(|_| invalid_parameter("invalid base64 end sequence"))?;
    Ok(Datum::bytes(&bytes[..bytes.len().saturating_sub(padding)]))
}

fn convert_to(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let text = call.text(0)?;
    let Some(charset) = sql_types::Charset::named(call.text(1)?)? else {
        return Ok(Datum::bytes(text.as_bytes()));
    };
    Ok(Datum::bytes(charset.encode(text)?))
}

fn convert_from(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let bytes = call.bytes(0)?;
    let Some(charset) = sql_types::Charset::named(call.text(1)?)? else {
        return parse_binary(SqlType::TEXT, bytes);
    };
    let text = charset.decode(bytes)?;
    check_value_size(text.len())?;
    parse_binary(SqlType::TEXT, text.as_bytes())
}
