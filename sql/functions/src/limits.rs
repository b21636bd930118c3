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

/// Collects an array from values whose calculation can fail.
pub(crate) fn try_collect_array(values: impl Iterator<Item = SqlResult<Datum>>) -> SqlResult<Datum> {
    let mut failure = None;
    let array = collect_array(values.map_while(|value| value.map_err(|error| failure = Some(error)).ok()));
    failure.map_or(array, Err)
}
