//! Limits the size of the texts and arrays that functions build, and the work of their searches.

use sql_types::{Datum, SqlError, SqlResult, SqlState, check_value_size};

/// Counts the comparisons of a search that can take quadratic time, because a call cannot be cancelled.
#[derive(Default)]
pub(crate) struct Steps(usize);

impl Steps {
    /// This many comparisons take a few seconds.
    const MAX: usize = 1 << 29;

    pub(crate) fn count(&mut self, steps: usize) -> SqlResult<()> {
        self.0 += steps;
        if self.0 > Self::MAX {
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "search needs too many comparisons"));
        }
        Ok(())
    }
}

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
