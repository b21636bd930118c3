//! Reads and writes values of the type `tid`. The `ctid` of a row is its key.
//!
//! Tools split a table into `ctid` ranges at `(PAGE,0)`, which is never a row.
//! Here, all rows are in the first range.
//! The binary format has only six bytes, so a row gets a [number](Environment::number_of_row) there.

use core_types::{from_hex, to_hex};

use crate::datum::Datum;
use crate::environment::Environment;
use crate::error::{SqlError, SqlResult};
use crate::scan::{append, trim_space};

/// First byte of the ids that sort after all rows. No row key begins with this byte.
const AFTER_ROWS: u8 = 0xff;

fn of_page(page: u32, offset: u16) -> SqlResult<Datum> {
    match (page, offset) {
        (0, 0) => Ok(Datum::bytes([])),
        (_, 0) | (u32::MAX, _) => {
            Ok(Datum::bytes([&[AFTER_ROWS][..], &page.to_be_bytes(), &offset.to_be_bytes()].concat()))
        }
        _ => Err(SqlError::unsupported("a ctid with the number of a row in a page")
            .with_hint("Read the ctid as text. In the binary format, it is valid only in its transaction.")),
    }
}

fn of_row_or_page(page: u32, offset: u16, environment: &dyn Environment) -> SqlResult<Datum> {
    let row = environment.row_with_number(u64::from(page) << 16 | u64::from(offset));
    row.map_or_else(|| of_page(page, offset), Ok)
}

/// Returns the six bytes of the page and the offset, unless the id is that of a row.
fn page_and_offset(bytes: &[u8]) -> Option<[u8; 6]> {
    if bytes.is_empty() { Some([0; 6]) } else { bytes.strip_prefix(&[AFTER_ROWS])?.try_into().ok() }
}

pub(crate) fn parse(text: &str, environment: &dyn Environment) -> SqlResult<Datum> {
    let trimmed = trim_space(text);
    if let Some(key) = trimmed.strip_prefix("\\x").and_then(from_hex) {
        return Ok(Datum::bytes(key));
    }
    // PostgreSQL ignores what stands around the parentheses, and DuckDB puts quotes there.
    let pair = text.split_once('(').and_then(|(_, rest)| rest.split_once(')')?.0.split_once(','));
    let numbers =
        pair.and_then(|(page, offset)| trim_space(page).parse().ok().zip(trim_space(offset).parse().ok()));
    let (page, offset) = numbers.ok_or_else(|| SqlError::invalid_text("tid", text))?;
    of_row_or_page(page, offset, environment)
}

pub(crate) fn write(bytes: &[u8], out: &mut Vec<u8>) {
    match page_and_offset(bytes) {
        Some([page @ .., high, low]) => {
            append(out, format_args!("({},{})", u32::from_be_bytes(page), u16::from_be_bytes([high, low])))
        }
        None => append(out, format_args!("\\x{}", to_hex(bytes))),
    }
}

/// Reads six bytes as a page and an offset, and other lengths as a row key.
/// Row keys are longer than six bytes.
pub(crate) fn parse_binary(bytes: &[u8]) -> SqlResult<Datum> {
    match <[u8; 6]>::try_from(bytes) {
        Ok([page @ .., high, low]) => of_page(u32::from_be_bytes(page), u16::from_be_bytes([high, low])),
        Err(_) => Ok(Datum::bytes(bytes)),
    }
}

/// Reads an id in the binary format, which may be the number of a row.
pub fn parse_binary_tuple_id(bytes: &[u8], environment: &dyn Environment) -> SqlResult<Datum> {
    match <[u8; 6]>::try_from(bytes) {
        Ok([page @ .., high, low]) => {
            of_row_or_page(u32::from_be_bytes(page), u16::from_be_bytes([high, low]), environment)
        }
        Err(_) => parse_binary(bytes),
    }
}

/// Returns the id, or the array of ids, that a client gets in the binary format.
pub fn numbered_tuple_id(id: &Datum, environment: &dyn Environment) -> SqlResult<Datum> {
    match id {
        Datum::Bytes(key) if page_and_offset(key).is_none() => {
            Ok(Datum::bytes(&environment.number_of_row(key)?.to_be_bytes()[2..]))
        }
        Datum::Array(_) => id.clone().map_elements(|element| numbered_tuple_id(&element, environment)),
        _ => Ok(id.clone()),
    }
}

pub(crate) fn write_binary(bytes: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(page_and_offset(bytes).as_ref().map_or(bytes, |numbers| numbers));
}
