//! Encodes a row as the value of its key: the stored form of each column, in the order of the table's columns.

use bytes::Bytes;
use sql_types::{Datum, SqlResult, read_stored, skip_stored, write_stored};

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

pub(crate) fn encode(values: &[Datum]) -> Vec<u8> {
    let mut stored = Vec::with_capacity(16 * values.len());
    for value in values {
        write_stored(value, &mut stored);
    }
    stored
}

/// Decodes the columns for which `is_needed` returns `true`. A row lacks the columns that were added after it.
pub(crate) fn decode_into(
    table: &Table,
    mut stored: &[u8],
    values: &mut [Datum],
    is_needed: impl Fn(usize) -> bool,
) -> SqlResult<()> {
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
