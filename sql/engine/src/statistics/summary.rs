//! Summarizes the rows of a table for the optimizer, from a random sample. The encoded form is on disk.

use std::hash::BuildHasher;

use core_types::ReadTier;
use kv::KvTransaction;
use runtime::Entropy;
use sql_types::{Datum, SqlResult, count_steps, read_stored, sort_in_steps, write_key, write_stored};

use crate::{
    interruption::RunResult,
    keys::{prefix_range, storage_prefix},
    rows::StoredRow,
    schema::{DatabaseSchema, Table},
};

/// Maximum number of rows of a sample, and of its values in all columns.
const SAMPLE_ROWS: usize = 10_000;
const SAMPLE_VALUES: usize = 200_000;
/// A summary keeps one value of this many in a full sample.
const ROWS_PER_QUANTILE: usize = 100;
/// Size from which a sample has only the beginning and a hash of a value, in bytes.
const MAX_VALUE_BYTES: usize = 128;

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
        let (from, to) = prefix_range(storage_prefix(table.storage));
        let (mut sample, mut rows, random) = (Vec::new(), 0, Entropy::seeded(entropy.u64()));
        for found in transaction.scan(&from, &to, ReadTier::Disk)? {
            count_steps(32)?;
            let (key, stored) = found?;
            rows += 1;
            // Each row so far is in the sample with the same probability.
            let place = if sample.len() < size { sample.len() } else { random.below(rows) as usize };
            if place < size {
                sample.resize(sample.len().max(place + 1), Vec::new());
                sample[place] = StoredRow::decode(schema, table, key, &stored)?
                    .values
                    .into_iter()
                    .map(shortened)
                    .collect();
            }
        }
        let column = |position: usize| {
            let values = sample.iter().map(|row: &Vec<(Datum, bool)>| row[position].clone());
            ColumnSummary::of(values.collect(), rows as f64, (size / ROWS_PER_QUANTILE).max(2))
        };
        let columns = (0..table.columns.len()).filter(|_| rows > 0).map(column).collect::<SqlResult<_>>()?;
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

/// Returns a small value that is equal for equal values, and whether it still has the type and about the order of `value`.
fn shortened(value: Datum) -> (Datum, bool) {
    if value.memory_bytes() <= MAX_VALUE_BYTES && !matches!(value, Datum::Array(_) | Datum::Jsonb(_)) {
        return (value, true);
    }
    let mut key = Vec::new();
    write_key(&value, &mut key);
    let hash = foldhash::fast::FixedState::default().hash_one(&key);
    match value.as_str() {
        Some(text) => {
            (format!("{}{hash:x}", &text[..text.floor_char_boundary(MAX_VALUE_BYTES / 2)]).into(), true)
        }
        None => (Datum::Int(hash.cast_signed()), false),
    }
}

impl ColumnSummary {
    /// Summarizes the [`shortened`] values of a sample of a table with `rows` rows.
    fn of(sample: Vec<(Datum, bool)>, rows: f64, quantile_count: usize) -> SqlResult<ColumnSummary> {
        let (size, has_order) = (sample.len() as f64, sample.iter().all(|(_, has_order)| *has_order));
        let mut values: Vec<Datum> =
            sample.into_iter().map(|(value, _)| value).filter(|value| !value.is_null()).collect();
        sort_in_steps(&mut values, Datum::cmp)?;
        let runs = || values.chunk_by(Datum::eq);
        let (known, seen) = (values.len() as f64, runs().count() as f64);
        let seen_once = runs().filter(|run| run.len() == 1).count() as f64;
        // This is the estimator Duj1 of Haas and Stokes (1998).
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
