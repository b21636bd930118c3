//! Reads and writes values of the type `macaddr`. A datum holds their six bytes.

use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::scan::{append, trim_space};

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

pub(crate) fn write(bytes: &[u8], out: &mut Vec<u8>) {
    for (place, byte) in bytes.iter().enumerate() {
        append(out, format_args!("{}{byte:02x}", if place > 0 { ":" } else { "" }));
    }
}
