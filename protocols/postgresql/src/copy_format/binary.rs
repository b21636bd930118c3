//! Reads COPY's format `binary`.
//!
//! ```text
//! data = signature | flags u32 | length u32 | extension | row... | -1 i16
//! row  = count i16 | (length i32 | value)...
//! ```

use sql_types::{SqlError, SqlResult};

use super::fields::{Fields, bad_format};

/// The signature, no flags, and an empty extension.
pub(crate) const BINARY_HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
pub(crate) const BINARY_TRAILER: &[u8] = b"\xff\xff";
const SIGNATURE_BYTES: usize = 11;

pub(super) fn unknown_signature() -> SqlError {
    bad_format("COPY file signature not recognized")
}

/// Returns the size of the header, or `None` if it is incomplete.
pub(super) fn header_size(data: &[u8]) -> SqlResult<Option<usize>> {
    let Some((signature, mut rest)) = data.split_at_checked(SIGNATURE_BYTES) else { return Ok(None) };
    if !BINARY_HEADER.starts_with(signature) {
        return Err(unknown_signature());
    }
    let (Some(flags), Some(length)) = (take(&mut rest), take(&mut rest)) else { return Ok(None) };
    // A reader may ignore the lower 16 flags.
    if u32::from_be_bytes(flags) >> 16 != 0 {
        return Err(bad_format("unrecognized critical flags in COPY file header"));
    }
    let length = u32::from_be_bytes(length) as usize;
    Ok((length <= rest.len()).then(|| BINARY_HEADER.len() + length))
}

/// Returns the first row and its size, or `None` if it is incomplete.
pub(super) fn read_row(data: &[u8], columns: usize) -> SqlResult<Option<(Fields, usize)>> {
    let mut rest = data;
    let Some(count) = take(&mut rest).map(i16::from_be_bytes) else { return Ok(None) };
    if usize::try_from(count) != Ok(columns) {
        return Err(bad_format(format!("row field count is {count}, expected {columns}")));
    }
    // The values are copied only when the row is complete, because each piece of it causes another call.
    let mut values = Vec::with_capacity(columns);
    for _ in 0..columns {
        let Some(length) = take(&mut rest).map(i32::from_be_bytes) else { return Ok(None) };
        if length == -1 {
            values.push(None);
            continue;
        }
        let length = usize::try_from(length).map_err(|_| bad_format("invalid field size"))?;
        let Some(value) = rest.split_off(..length) else { return Ok(None) };
        values.push(Some(value));
    }
    Ok(Some((values.into_iter().map(|value| value.map(<[u8]>::to_vec)).collect(), data.len() - rest.len())))
}

fn take<const N: usize>(data: &mut &[u8]) -> Option<[u8; N]> {
    data.split_off(..N)?.try_into().ok()
}
