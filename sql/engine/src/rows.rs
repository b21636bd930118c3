//! Encodes a row as the value of its key: the stored form of each column, in the order of the table's columns.

use bytes::Bytes;
use kv::MAX_VALUE_BYTES;
use sql_types::{Datum, SqlError, SqlResult, SqlState, count_bytes, read_stored, skip_stored, write_stored};

use crate::schema::Table;

/// A row with its key. It has one value for each column of its table, also for dropped ones.
#[derive(Clone, Debug)]
pub(crate) struct StoredRow {
    pub(crate) key: Bytes,
    pub(crate) values: Vec<Datum>,
}

impl StoredRow {
    pub(crate) fn decode(table: &Table, key: Bytes, stored: &[u8]) -> SqlResult<StoredRow> {
        let mut values = vec![Datum::Null; table.columns.len()];
        decode_into(table, stored, &mut values, |position| !table.columns[position].is_dropped)?;
        Ok(StoredRow { key, values })
    }
}

/// Fails as soon as the row is too large. Its columns may share one large value.
pub(crate) fn encode(values: &[Datum]) -> SqlResult<Vec<u8>> {
    let mut stored = Vec::with_capacity(16 * values.len());
    for value in values {
        write_stored(value, &mut stored);
        if stored.len() > MAX_VALUE_BYTES {
            let message = format!("a row may have at most {MAX_VALUE_BYTES} bytes");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
    }
    count_bytes(stored.len()).map(|()| stored)
}

/// Decodes the columns for which `is_needed` returns `true`. A row lacks the columns that were added after it.
pub(crate) fn decode_into(
    table: &Table,
    mut stored: &[u8],
    values: &mut [Datum],
    is_needed: impl Fn(usize) -> bool,
) -> SqlResult<()> {
    count_bytes(stored.len())?;
    for (position, (column, value)) in table.columns.iter().zip(values).enumerate() {
        match (stored.is_empty(), is_needed(position)) {
            (false, true) => *value = read_stored(&mut stored)?,
            (false, false) => skip_stored(&mut stored)?,
            (true, true) => {
                let missing = column.missing_value.as_deref();
                *value = missing.map_or(Ok(Datum::Null), |mut bytes| read_stored(&mut bytes))?;
            }
            (true, false) => {}
        }
    }
    Ok(())
}
