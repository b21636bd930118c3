//! Encodes a row as the value of its key: the stored form of each column, in the order of the table's columns.
//!
//! A value of an enum type is stored without its label, so that the label can be renamed.

use bytes::Bytes;
use kv::MAX_VALUE_BYTES;
use sql_types::{
    Datum, SqlError, SqlRecord, SqlResult, SqlState, SqlType, count_bytes, read_stored, skip_stored,
    write_stored,
};

use crate::schema::{DatabaseSchema, Table, fields_of};

/// A row with its key. It has one value for each column of its table, also for dropped ones.
#[derive(Clone, Debug)]
pub(crate) struct StoredRow {
    pub(crate) key: Bytes,
    pub(crate) values: Vec<Datum>,
}

impl StoredRow {
    pub(crate) fn decode(
        schema: &DatabaseSchema,
        table: &Table,
        key: Bytes,
        stored: &[u8],
    ) -> SqlResult<StoredRow> {
        let mut values = vec![Datum::Null; table.columns.len()];
        decode_into(schema, table, stored, &mut values, |position| !table.columns[position].is_dropped)?;
        Ok(StoredRow { key, values })
    }
}

/// Fails as soon as the row is too large. Its columns may share one large value.
pub(crate) fn encode(values: &[Datum]) -> SqlResult<Vec<u8>> {
    let mut stored = Vec::with_capacity(16 * values.len());
    for value in values {
        let first = value
            .as_array()
            .map_or(Some(value), |elements| elements.iter().find(|element| !element.is_null()));
        match first {
            Some(Datum::Enum(_)) => write_stored(&without_labels(value.clone())?, &mut stored),
            _ => write_stored(value, &mut stored),
        }
        if stored.len() > MAX_VALUE_BYTES {
            let message = format!("a row may have at most {MAX_VALUE_BYTES} bytes");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
    }
    count_bytes(stored.len()).map(|()| stored)
}

fn without_labels(value: Datum) -> SqlResult<Datum> {
    match value {
        Datum::Enum(value) => Ok(Datum::enum_value(value.rank, "")),
        other => other.map_elements(without_labels),
    }
}

/// Reads a stored value of this type, and moves the slice past it. Labels and fields get their present names.
#[inline]
pub(crate) fn read_value(schema: &DatabaseSchema, sql_type: SqlType, stored: &mut &[u8]) -> SqlResult<Datum> {
    if sql_type.base.is_user_defined() {
        with_names(schema, sql_type, read_stored(stored)?)
    } else {
        read_stored(stored)
    }
}

fn with_names(schema: &DatabaseSchema, sql_type: SqlType, value: Datum) -> SqlResult<Datum> {
    match value {
        _ if !sql_type.base.is_user_defined() => Ok(value),
        Datum::Enum(value) => {
            let labels = sql_type
                .enum_oid()
                .and_then(|oid| schema.types.get(&oid))
                .map_or(&[][..], |found| found.labels());
            // Another session can drop the type of a temporary table.
            let place = labels
                .binary_search_by_key(&value.rank, |label| label.rank)
                .map_err(|_| SqlError::undefined_type(sql_type.oid()))?;
            count_bytes(labels[place].text.len()).map(|()| Datum::enum_value(value.rank, &labels[place].text))
        }
        Datum::Record(row) => {
            let fields = fields_of(schema.attributes(sql_type)?);
            let stored = row.values().iter().cloned().chain(std::iter::repeat(Datum::Null));
            let values = fields
                .iter()
                .zip(stored)
                .map(|(field, value)| with_names(schema, field.sql_type, value))
                .collect::<SqlResult<_>>()?;
            SqlRecord::new(fields, values).map(Datum::from)
        }
        other => other.map_elements(|element| with_names(schema, sql_type, element)),
    }
}

/// Decodes the columns for which `is_needed` returns `true`. A row lacks the columns that were added after it.
pub(crate) fn decode_into(
    schema: &DatabaseSchema,
    table: &Table,
    mut stored: &[u8],
    values: &mut [Datum],
    is_needed: impl Fn(usize) -> bool,
) -> SqlResult<()> {
    count_bytes(stored.len())?;
    for (position, (column, value)) in table.columns.iter().zip(values).enumerate() {
        match (stored.is_empty(), is_needed(position)) {
            (false, true) => *value = read_value(schema, column.sql_type, &mut stored)?,
            (false, false) => skip_stored(&mut stored)?,
            (true, true) => {
                let missing = column.missing_value.as_deref();
                *value = missing
                    .map_or(Ok(Datum::Null), |mut bytes| read_value(schema, column.sql_type, &mut bytes))?;
            }
            (true, false) => {}
        }
    }
    Ok(())
}

/// Returns the stored form of some columns of a row, which also differs for equal values such as 1.0 and 1.00.
pub(crate) fn stored_form(columns: impl Iterator<Item = usize>, row: &[Datum]) -> Vec<u8> {
    let mut stored = Vec::new();
    columns.for_each(|position| write_stored(&row[position], &mut stored));
    stored
}
