//! Reads and writes values of the types `macaddr` and `macaddr8`. A datum holds their six or eight bytes.

use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::scan::{append, trim_space};
use crate::sql_state::SqlState;

/// Reads six bytes with `:` or `-` between them, or twelve hexadecimal digits in one, two or three groups.
pub(crate) fn parse(text: &str) -> SqlResult<Datum> {
    let trimmed = trim_space(text);
    let separator = trimmed.chars().find(|character| ":-.".contains(*character)).unwrap_or(':');
    let groups: Vec<&str> = trimmed.splitn(7, separator).collect();
    let width = 12 / groups.len();
    let is_known_form = matches!((groups.len(), separator), (1, _) | (2 | 6, ':' | '-') | (3, '.' | '-'));
    let number = groups.iter().try_fold(0, |number, group| {
        let fits = (group.len() == width || (width, group.len()) == (2, 1)) && !group.starts_with('+');
        Some(number << (4 * width) | u64::from_str_radix(group, 16).ok().filter(|_| fits && is_known_form)?)
    });
    number
        .map(|number: u64| Datum::bytes(&number.to_be_bytes()[2..]))
        .ok_or_else(|| SqlError::invalid_text("macaddr", text))
}

/// Reads six or eight pairs of hexadecimal digits. One kind of separator may follow any pair.
pub(crate) fn parse_long(text: &str) -> SqlResult<Datum> {
    let trimmed = trim_space(text);
    let separator = trimmed.chars().find(|character| ":-.".contains(*character)).unwrap_or(':');
    let groups = trimmed.strip_suffix(separator).unwrap_or(trimmed).splitn(9, separator);
    let bytes = groups
        .map(|group| core_types::from_hex(group).filter(|bytes| !bytes.is_empty()))
        .collect::<Option<Vec<_>>>();
    bytes.and_then(|bytes| widen(&bytes.concat())).ok_or_else(|| SqlError::invalid_text("macaddr8", text))
}

/// Returns the `macaddr8` for six or eight bytes.
pub(crate) fn widen(bytes: &[u8]) -> Option<Datum> {
    match bytes.len() {
        6 => Some(Datum::bytes([&bytes[..3], &[0xff, 0xfe], &bytes[3..]].concat())),
        8 => Some(Datum::bytes(bytes)),
        _ => None,
    }
}

/// Undoes [`widen`].
pub(crate) fn narrow(bytes: &[u8]) -> SqlResult<Datum> {
    if bytes.get(3..5) != Some(&[0xff, 0xfe]) {
        let message = "macaddr8 data out of range to convert to macaddr";
        return Err(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message));
    }
    Ok(Datum::bytes([&bytes[..3], &bytes[5..]].concat()))
}

pub(crate) fn write(bytes: &[u8], out: &mut Vec<u8>) {
    for (place, byte) in bytes.iter().enumerate() {
        append(out, format_args!("{}{byte:02x}", if place > 0 { ":" } else { "" }));
    }
}
