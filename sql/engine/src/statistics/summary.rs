//! Summarizes the rows of a table for the optimizer, from a random sample. The encoded form is on disk.

use std::{hash::BuildHasher, mem};

use core_types::ReadTier;
use foldhash::fast::FixedState;
use kv::KvTransaction;
use runtime::Entropy;
use sql_types::{Datum, SqlResult, count_steps, read_stored, sort_in_steps, write_key, write_stored};

use crate::{
    interruption::RunResult,
    keys::{prefix_range, storage_prefix},
    rows::{StoredRow, decode_into},
    schema::{DatabaseSchema, Table},
};

/// Maximum number of rows of a sample, and of its values in all columns.
const SAMPLE_ROWS: usize = 10_000;
const SAMPLE_VALUES: usize = 200_000;
/// A summary keeps one value of this many in a full sample.
const ROWS_PER_QUANTILE: usize = 100;
/// Size from which a sample has only the beginning and a hash of a value, in bytes.
const MAX_VALUE_BYTES: usize = 128;
/// A sample keeps the stored form of a row up to this size for each column, in bytes.
const STORED_BYTES_PER_COLUMN: usize = 64;

/// Holds the statistics of a table's rows and columns.
#[derive(Debug)]
pub(crate) struct TableSummary {
    /// The time at which the rows were read, in microseconds since 1970.
    pub(super) time_us: u64,
    pub(crate) rows: f64,
    /// By position. Empty if the table had no rows, and without the columns that were added since.
    pub(crate) columns: Vec<ColumnSummary>,
}

#[derive(Debug, PartialEq)]
pub(crate) struct ColumnSummary {
    /// The share of the rows that have NULL, from 0 to 1.
    pub(crate) null_share: f64,
    /// Estimated number of different values.
    pub(crate) distinct: f64,
    /// Values at equal distances in the sorted sample, without NULL. A common value appears several times.
    pub(crate) quantiles: Vec<Datum>,
}

/// A row of a sample. Later rows replace most rows, so decoding waits until the sample is final.
enum SampledRow {
    /// A copy of the stored form. The scan's own buffer would keep a whole block in memory.
    Stored(Vec<u8>),
    /// The [`shortened`] values of a row whose stored form is too large to keep.
    Shortened(Vec<(Datum, bool)>),
}

/// The [`shortened`] values of one column in a sample.
struct ColumnSample {
    /// The values without NULL.
    values: Vec<Datum>,
    has_order: bool,
}

impl TableSummary {
    /// Reads all rows that the transaction sees. Waits for the disk.
    pub(crate) fn gather(
        transaction: &KvTransaction,
        schema: &DatabaseSchema,
        table: &Table,
        entropy: &Entropy,
        time_us: u64,
    ) -> RunResult<TableSummary> {
        let size = SAMPLE_ROWS.min(SAMPLE_VALUES / table.columns.len().max(1));
        let (sample, rows) = sample_rows(transaction, schema, table, size, &Entropy::seeded(entropy.u64()))?;
        if rows == 0 {
            return Ok(TableSummary { time_us, rows: 0.0, columns: Vec::new() });
        }

        let (sampled_rows, quantile_count) = (sample.len() as f64, (size / ROWS_PER_QUANTILE).max(2));
        let columns = columns_of(schema, table, sample)?
            .into_iter()
            .map(|column| ColumnSummary::of(column, sampled_rows, rows as f64, quantile_count))
            .collect::<SqlResult<_>>()?;
        Ok(TableSummary { time_us, rows: rows as f64, columns })
    }

    pub(super) fn memory_bytes(&self) -> usize {
        let of_column =
            |column: &ColumnSummary| 64 + column.quantiles.iter().map(Datum::memory_bytes).sum::<usize>();
        self.columns.iter().map(of_column).sum()
    }

    /// Returns the stored forms of the time and the number of rows, and then of three values for each column.
    pub(super) fn encode(&self) -> Vec<u8> {
        let columns = self.columns.iter().flat_map(|column| {
            [column.null_share.into(), column.distinct.into(), Datum::array(column.quantiles.clone())]
        });
        let mut stored = Vec::new();
        let values = [Datum::Int(self.time_us.cast_signed()), self.rows.into()].into_iter().chain(columns);
        values.for_each(|value| write_stored(&value, &mut stored));
        stored
    }

    /// Returns `None` for a damaged summary, because plans can do without it.
    pub(super) fn decode(mut stored: &[u8]) -> Option<TableSummary> {
        let mut next = || read_stored(&mut stored).ok();
        let (Datum::Int(time_us), Datum::Float(rows)) = (next()?, next()?) else { return None };
        let column = || match (next()?, next()?, next()?) {
            (Datum::Float(null_share), Datum::Float(distinct), Datum::Array(quantiles)) => {
                Some(ColumnSummary { null_share, distinct, quantiles: quantiles.to_vec() })
            }
            _ => None,
        };
        Some(TableSummary {
            time_us: time_us.cast_unsigned(),
            rows,
            columns: std::iter::from_fn(column).collect(),
        })
    }
}

/// Returns up to `size` random rows of a table, and the number of all its rows.
fn sample_rows(
    transaction: &KvTransaction,
    schema: &DatabaseSchema,
    table: &Table,
    size: usize,
    random: &Entropy,
) -> RunResult<(Vec<SampledRow>, u64)> {
    let (from, to) = prefix_range(storage_prefix(table.storage));
    let mut sample = Vec::new();
    let mut rows = 0;
    for found in transaction.scan(&from, &to, ReadTier::Disk)? {
        count_steps(32)?;
        let (key, stored) = found?;
        rows += 1;

        // Each row so far is in the sample with the same probability.
        let place = if sample.len() < size { sample.len() } else { random.below(rows) as usize };
        if place >= size {
            continue;
        }

        let row = if stored.len() <= STORED_BYTES_PER_COLUMN * table.columns.len() {
            SampledRow::Stored(stored.to_vec())
        } else {
            let values = StoredRow::decode(schema, table, key, &stored)?.values;
            SampledRow::Shortened(values.into_iter().map(shortened).collect())
        };
        if place < sample.len() {
            sample[place] = row;
        } else {
            sample.push(row);
        }
    }
    Ok((sample, rows))
}

/// Decodes the rows of a sample, and returns their values by column.
fn columns_of(
    schema: &DatabaseSchema,
    table: &Table,
    sample: Vec<SampledRow>,
) -> SqlResult<Vec<ColumnSample>> {
    let mut columns = Vec::from_iter(table.columns.iter().map(|_| ColumnSample::with_capacity(sample.len())));
    let mut decoded = vec![Datum::Null; columns.len()];
    for row in sample {
        match row {
            SampledRow::Stored(stored) => {
                decode_into(schema, table, &stored, &mut decoded, |position| {
                    !table.columns[position].is_dropped
                })?;
                for (column, value) in columns.iter_mut().zip(&mut decoded) {
                    column.add(shortened(mem::take(value)));
                }
            }
            SampledRow::Shortened(values) => {
                for (column, value) in columns.iter_mut().zip(values) {
                    column.add(value);
                }
            }
        }
    }
    Ok(columns)
}

/// Returns a small value that is equal for equal values, and whether it still has the type and about the order of `value`.
fn shortened(value: Datum) -> (Datum, bool) {
    if value.memory_bytes() <= MAX_VALUE_BYTES && !matches!(value, Datum::Array(_) | Datum::Jsonb(_)) {
        return (value, true);
    }

    // Equal values of other types may have different bytes, but they have the same key.
    let hash = if let Datum::Text(text) | Datum::Padded(text, _) = &value {
        FixedState::default().hash_one(text.as_bytes())
    } else {
        let mut key = Vec::new();
        write_key(&value, &mut key);
        FixedState::default().hash_one(&key)
    };
    let Some(text) = value.as_str() else { return (Datum::Int(hash.cast_signed()), false) };

    let mut short = String::with_capacity(MAX_VALUE_BYTES);
    short.push_str(&text[..text.floor_char_boundary(MAX_VALUE_BYTES / 2)]);
    short.extend(hash.to_be_bytes().map(|byte| char::from(b'0' + byte % 64)));
    (Datum::text(short), true)
}

impl ColumnSample {
    fn with_capacity(rows: usize) -> ColumnSample {
        ColumnSample { values: Vec::with_capacity(rows), has_order: true }
    }

    fn add(&mut self, (value, has_order): (Datum, bool)) {
        self.has_order &= has_order;
        if !value.is_null() {
            self.values.push(value);
        }
    }
}

impl ColumnSummary {
    /// Summarizes a sample with `size` of a table's `rows` rows.
    fn of(sample: ColumnSample, size: f64, rows: f64, quantile_count: usize) -> SqlResult<ColumnSummary> {
        let ColumnSample { mut values, has_order } = sample;
        sort_in_steps(&mut values, Datum::cmp)?;

        // This is the estimator Duj1 of Haas and Stokes (1998).
        let (mut seen, mut seen_once) = (0.0_f64, 0.0_f64);
        for run in values.chunk_by(Datum::eq) {
            seen += 1.0;
            seen_once += f64::from(run.len() == 1);
        }
        let known = values.len() as f64;
        let distinct = known * seen / (known - seen_once + seen_once * size / rows).max(f64::MIN_POSITIVE);

        let count = if has_order { quantile_count.min(values.len()) } else { 0 };
        let quantiles =
            (0..count).map(|number| values[number * (values.len() - 1) / (count - 1).max(1)].clone());
        Ok(ColumnSummary {
            null_share: 1.0 - known / size,
            distinct: distinct.max(1.0),
            quantiles: quantiles.collect(),
        })
    }
}
