//! Limits the size of the texts and arrays that functions build.

use sql_types::{Datum, SqlResult, check_value_size};

pub(crate) fn append(text: &mut String, more: &str) -> SqlResult<()> {
    check_value_size(text.len() + more.len())?;
    text.push_str(more);
    Ok(())
}

pub(crate) fn checked_text(text: String) -> SqlResult<Datum> {
    check_value_size(text.len())?;
    Ok(text.into())
}

/// Collects values, such as the elements of an array.
pub(crate) fn collect_values(values: impl Iterator<Item = Datum>) -> SqlResult<Vec<Datum>> {
    let mut bytes = 0;
    values
        .map(|value| {
            bytes += value.memory_bytes();
            check_value_size(bytes).map(|()| value)
        })
        .collect()
}

pub(crate) fn collect_array(values: impl Iterator<Item = Datum>) -> SqlResult<Datum> {
    collect_values(values).map(Datum::array)
}
