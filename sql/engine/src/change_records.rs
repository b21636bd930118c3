//! Defines the table that has the records of a change stream, and turns changes of rows into its rows and back (ADR 59).
//!
//! A transaction adds one row for each row that it changes. The key begins with the commit timestamp, so the order of the keys
//! is that of the commits. A row names its columns and their types, and so stays readable after schema changes.

use sql_types::{Datum, SqlError, SqlResult, SqlType, read_stored, write_stored};

use crate::{
    key_operations::FIRST_PLACEHOLDER,
    schema::{ChangeStream, ColumnDefault, Table},
};

/// The columns of the table. The first three are its primary key.
pub(crate) const COLUMNS: [(&str, SqlType); 11] = [
    ("commit_timestamp", SqlType::TIMESTAMPTZ),
    ("table_oid", SqlType::INT8),
    ("row_key", SqlType::BYTEA),
    ("table_name", SqlType::TEXT),
    ("value_capture_type", SqlType::TEXT),
    ("key_count", SqlType::INT8),
    ("column_names", SqlType::TEXT.array()),
    ("column_facts", SqlType::INT8.array()),
    ("old_values", SqlType::BYTEA),
    ("new_values", SqlType::BYTEA),
    ("written", SqlType::BOOL.array()),
];
pub(crate) const KEY_COLUMNS: usize = 3;
pub(crate) const TABLE_OID: usize = 1;
/// The column is NULL in a record that an option excludes. The commit removes such a record.
pub(crate) const TABLE_NAME: usize = 3;
pub(crate) const OLD_VALUES: usize = 8;
pub(crate) const NEW_VALUES: usize = 9;
/// One flag for each column. If the transaction has deleted the row and inserted it again, two more say whether the stream shows
/// the deletion and the insertion.
pub(crate) const WRITTEN: usize = 10;

/// The values of the option `value_capture_type`. The first one is the default.
pub(crate) const CAPTURE_TYPES: [&str; 4] =
    ["OLD_AND_NEW_VALUES", "NEW_VALUES", "NEW_ROW", "NEW_ROW_AND_OLD_VALUES"];

/// A column in a [`ChangedRow`].
#[derive(Clone, Debug, PartialEq)]
pub struct ChangedColumn {
    /// Name of the column.
    pub name: String,
    /// Type of its values.
    pub sql_type: SqlType,
    /// Place in the table, from 1.
    pub number: i64,
    /// `true` if it is in the primary key.
    pub is_key: bool,
    /// `true` if the transaction has assigned a value, which may be the old one.
    pub is_written: bool,
}

/// The change of one row by one transaction.
#[derive(Clone, Debug)]
pub struct ChangedRow {
    /// The commit timestamp, in microseconds since 2000.
    pub committed_at: i64,
    /// Name of the table, after its schema if it has one.
    pub table: String,
    /// The `value_capture_type` of the stream.
    pub capture_type: String,
    /// The columns of the key, and then the other watched ones.
    pub columns: Vec<ChangedColumn>,
    /// A value for each column. `None` if the row was inserted.
    pub old: Option<Vec<Datum>>,
    /// A value for each column. `None` if the row was deleted.
    pub new: Option<Vec<Datum>>,
}

impl ChangeStream {
    pub(crate) fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    /// Returns the time for which records are kept, in hours, or `None` if the option is not valid.
    pub(crate) fn retention_hours(&self) -> Option<u32> {
        let period = self.option("retention_period").unwrap_or("1d");
        let units = [("d", 86_400), ("h", 3_600), ("m", 60), ("s", 1)];
        let seconds = units.iter().find_map(|(unit, seconds)| {
            period.strip_suffix(unit)?.parse::<u32>().ok()?.checked_mul(*seconds)
        })?;
        (86_400..=30 * 86_400).contains(&seconds).then(|| seconds.div_ceil(3_600))
    }

    /// Returns the positions of the columns of a table that the records have, and the number of those of its key.
    pub(crate) fn recorded_columns(&self, table: &Table) -> (Vec<usize>, usize) {
        let key = Vec::from_iter(table.key_positions());
        let listed = self.tables.as_ref().and_then(|tables| tables.get(&table.oid)?.as_ref());
        let others = table.live_columns().filter(|(position, column)| {
            let is_watched = listed
                .map_or(!matches!(column.default, ColumnDefault::Generated(_)), |listed| {
                    listed.contains(position)
                });
            is_watched && !key.contains(position)
        });
        (key.iter().copied().chain(others.map(|(position, _)| position)).collect(), key.len())
    }
}

/// Returns the values of a record from `table_name` to `column_facts`.
pub(crate) fn describe(
    stream: &ChangeStream,
    name: String,
    table: &Table,
    (positions, key_count): &(Vec<usize>, usize),
) -> [Datum; 5] {
    let mut numbers = vec![0_i64; table.columns.len()];
    table.live_columns().zip(1..).for_each(|((position, _), number)| numbers[position] = number);
    let facts = positions
        .iter()
        .flat_map(|position| [table.columns[*position].sql_type.oid().into(), numbers[*position].into()]);
    [
        name.into(),
        stream.option("value_capture_type").unwrap_or(CAPTURE_TYPES[0]).into(),
        Datum::Int(*key_count as i64),
        Datum::array(
            positions.iter().map(|position| table.columns[*position].name.as_str().into()).collect(),
        ),
        Datum::array(facts.collect()),
    ]
}

/// Returns the old or the new values of a record. Without a row, they are NULL.
pub(crate) fn pack(row: Option<&[Datum]>, positions: &[usize]) -> Datum {
    row.map_or(Datum::Null, |row| {
        let mut stored = Vec::new();
        positions.iter().for_each(|position| write_stored(&row[*position], &mut stored));
        Datum::bytes(stored)
    })
}

impl ChangedRow {
    /// Decodes a row of [`SqlSession::read_changes`](crate::SqlSession::read_changes). A replaced row gives a deletion and an insertion.
    ///
    /// # Errors
    /// XX000 if the row is damaged.
    pub fn decode(row: &[Datum]) -> SqlResult<Vec<ChangedRow>> {
        let damaged = || SqlError::internal("a record of a change stream is damaged");
        let [
            Datum::Timestamp(committed_at),
            _,
            _,
            Datum::Text(table),
            Datum::Text(capture_type),
            Datum::Int(key_count),
            Datum::Array(names),
            Datum::Array(facts),
            old,
            new,
            Datum::Array(written),
        ] = row
        else {
            return Err(damaged());
        };
        let column = |(place, (name, [oid, number])): (i64, (&Datum, &[Datum; 2]))| {
            let sql_type = SqlType::try_from(u32::try_from(oid.as_int()?).ok()?).ok()?;
            Some(ChangedColumn {
                name: name.as_str()?.to_owned(),
                sql_type,
                number: number.as_int()?,
                is_key: place < *key_count,
                is_written: written.get(place as usize)?.as_bool()?,
            })
        };
        let columns: Vec<_> = (0..)
            .zip(names.iter().zip(facts.as_chunks().0))
            .map(column)
            .collect::<Option<_>>()
            .ok_or_else(damaged)?;
        // The commit fills its timestamp into whole columns only, so the packed values still have the placeholder.
        let filled = |value| {
            if matches!(value, Datum::Timestamp(micros @ FIRST_PLACEHOLDER..) if micros < 2 * FIRST_PLACEHOLDER)
            {
                Datum::Timestamp(*committed_at)
            } else {
                value
            }
        };
        let unpack = |packed: &Datum| {
            let Datum::Bytes(bytes) = packed else { return Ok(None) };
            let mut rest = &bytes[..];
            columns.iter().map(|_| read_stored(&mut rest).map(filled)).collect::<SqlResult<_>>().map(Some)
        };
        let (old, new) = (unpack(old)?, unpack(new)?);
        let whole = ChangedRow {
            committed_at: *committed_at,
            table: table.to_string(),
            capture_type: capture_type.to_string(),
            columns,
            old,
            new,
        };

        let [Datum::Bool(shows_deletion), Datum::Bool(shows_insertion)] = written[whole.columns.len()..]
        else {
            return Ok(vec![whole]);
        };
        let deletion = shows_deletion.then(|| ChangedRow { new: None, ..whole.clone() });
        Ok(deletion.into_iter().chain(shows_insertion.then_some(ChangedRow { old: None, ..whole })).collect())
    }
}
