//! Decodes mutations and sets of keys while the engine executes them.

use bytes::Bytes;
use sql::{
    Encoded, KeySpan, Mutations, PENDING_COMMIT_TIMESTAMP, RowChange, RowWrite, SpanEnd, TableMutation,
};
use sql_types::{Datum, Environment, SqlError, SqlResult, SqlState, SqlType};

use crate::{
    values::{ELEMENTS, WireValue},
    wire::{self, Content, malformed},
};

/// The field of a `CommitRequest` that has its mutations.
pub(crate) const MUTATIONS: u32 = 4;
/// Maximum number of the columns of a mutation or a read, as in Spanner.
pub(crate) const MAX_COLUMNS: usize = 1_024;
/// Maximum number of the cells that the mutations of a commit write, as in Spanner. A deleted key or range counts as one.
const MAX_MUTATIONS: usize = 80_000;
/// The string with which a mutation asks for the timestamp of its commit.
const COMMIT_TIMESTAMP: &str = "spanner.commit_timestamp()";

// The fields of `Mutation.Write`, `Mutation.Delete` and `KeySet`.
const TABLE: u32 = 1;
const COLUMNS: u32 = 2;
const ROWS: u32 = 3;
const KEY_SET: u32 = 2;
const KEY: u32 = 1;
const RANGE: u32 = 2;
const ALL: u32 = 3;

/// The mutations in an encoded message, and the number of their field.
pub(crate) struct CommitMutations(pub(crate) Bytes, pub(crate) u32);

/// Returns the kind of write of an encoded `Mutation`, or `None` for a deletion, and its `Write` or `Delete` message.
fn operation(mutation: &[u8]) -> SqlResult<(Option<RowWrite>, &[u8])> {
    const WRITES: [RowWrite; 4] =
        [RowWrite::Insert, RowWrite::Update, RowWrite::InsertOrUpdate, RowWrite::Replace];
    match wire::fields(mutation).last().transpose()? {
        Some((number @ 1..=5, Content::Bytes(content))) => {
            Ok((WRITES.get(number as usize - 1).copied(), content))
        }
        Some((6 | 7, _)) => Err(SqlError::unsupported("a mutation of a queue")),
        _ => Err(malformed("a mutation has no operation")),
    }
}

fn check_count(count: usize) -> SqlResult<usize> {
    if count > MAX_MUTATIONS {
        let message = format!("the transaction contains too many mutations; the maximum is {MAX_MUTATIONS}");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    Ok(count)
}

impl CommitMutations {
    /// Returns `earlier` plus the number of these mutations as Spanner counts them, without index entries.
    /// Fails if the sum exceeds the limit of a transaction.
    pub(crate) fn count(&self, earlier: usize) -> SqlResult<usize> {
        let mut count = check_count(earlier)?;
        for mutation in wire::repeated(&self.0, self.1) {
            let (write, content) = operation(mutation?)?;
            let length = |message, number| {
                wire::repeated(message, number).try_fold(0, |count: usize, item| item.map(|_| count + 1))
            };
            count += match write {
                Some(_) => length(content, COLUMNS)?.max(1).saturating_mul(length(content, ROWS)?),
                None => wire::fields(wire::single(content, KEY_SET)?)
                    .try_fold(0, |count, field| field.map(|_| count + 1))?,
            };
            check_count(count)?;
        }
        Ok(count)
    }

    fn decode_one(&self, mutation: &[u8]) -> SqlResult<TableMutation> {
        let (write, content) = operation(mutation)?;
        let change = match write {
            None => RowChange::Delete(Box::new(KeySet(self.0.slice_ref(wire::single(content, KEY_SET)?)))),
            Some(write) => {
                let names = wire::repeated(content, COLUMNS).map(|name| name_of(name?));
                let columns: Vec<String> = names.take(MAX_COLUMNS + 1).collect::<SqlResult<_>>()?;
                if columns.len() > MAX_COLUMNS {
                    return Err(malformed(format_args!("a mutation has more than {MAX_COLUMNS} columns")));
                }
                RowChange::Write(write, columns, Box::new(WrittenRows(self.0.slice_ref(content))))
            }
        };
        Ok(TableMutation { table: name_of(wire::single(content, TABLE)?)?, change })
    }
}

fn name_of(name: &[u8]) -> SqlResult<String> {
    const MAX_NAME_BYTES: usize = 512;
    if name.len() > MAX_NAME_BYTES {
        Err(malformed("a name is too long"))
    } else {
        wire::text(name).map(str::to_owned)
    }
}

impl Mutations for CommitMutations {
    fn decode(&self) -> Box<dyn Iterator<Item = SqlResult<TableMutation>> + '_> {
        Box::new(wire::repeated(&self.0, self.1).map(|mutation| self.decode_one(mutation?)))
    }
}

/// Decodes the values of a `ListValue`. Returns `None` if there are more values than types.
fn decode_list(
    list: &[u8],
    types: &[SqlType],
    decode: impl Fn(WireValue<'_>, SqlType) -> SqlResult<Datum>,
) -> SqlResult<Option<Vec<Datum>>> {
    let mut elements = wire::repeated(list, ELEMENTS);
    let values = types
        .iter()
        .zip(&mut elements)
        .map(|(sql_type, element)| decode(WireValue::parse(element?)?, *sql_type));
    let values = values.collect::<SqlResult<_>>()?;
    Ok(elements.next().is_none().then_some(values))
}

/// The rows in an encoded `Mutation.Write`.
struct WrittenRows(Bytes);

impl Encoded<Vec<Datum>> for WrittenRows {
    fn decode<'a>(
        &'a self,
        types: &'a [SqlType],
        environment: &'a dyn Environment,
    ) -> Box<dyn Iterator<Item = SqlResult<Vec<Datum>>> + 'a> {
        let decode = move |value: WireValue<'_>, sql_type| match (value, sql_type) {
            (WireValue::Text(COMMIT_TIMESTAMP), SqlType::TIMESTAMPTZ) => Ok(PENDING_COMMIT_TIMESTAMP),
            _ => value.decode(sql_type, environment),
        };
        Box::new(wire::repeated(&self.0, ROWS).map(move |row| {
            let values = decode_list(row?, types, decode)?.filter(|values| values.len() == types.len());
            values.ok_or_else(|| {
                malformed(format_args!(
                    "a row of a mutation needs {} values, one for each column",
                    types.len()
                ))
            })
        }))
    }
}

/// An encoded `KeySet`.
pub(crate) struct KeySet(pub(crate) Bytes);

fn wrong_key(types: &[SqlType]) -> SqlError {
    SqlError::new(
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        format!("a key has the wrong number of parts; the index has {}", types.len()),
    )
}

/// Decodes one field of a `KeySet`.
fn decode_span(
    field: (u32, Content<'_>),
    types: &[SqlType],
    environment: &dyn Environment,
) -> SqlResult<Option<KeySpan>> {
    let key = |list| {
        decode_list(list, types, |value, sql_type| value.decode(sql_type, environment))?
            .ok_or_else(|| wrong_key(types))
    };
    let [mut start, mut end] = [(); 2].map(|()| SpanEnd { values: Vec::new(), is_inclusive: true });
    match field {
        (KEY, Content::Bytes(list)) => {
            let values = key(list)?;
            return if values.len() == types.len() {
                Ok(Some(KeySpan::Key(values)))
            } else {
                Err(wrong_key(types))
            };
        }
        (RANGE, Content::Bytes(range)) => {
            for field in wire::fields(range) {
                // The fields are `start_closed`, `start_open`, `end_closed` and `end_open`.
                if let (number @ 1..=4, Content::Bytes(list)) = field? {
                    *if number <= 2 { &mut start } else { &mut end } =
                        SpanEnd { values: key(list)?, is_inclusive: number % 2 == 1 };
                }
            }
        }
        (ALL, Content::Varint(1..)) => {}
        _ => return Ok(None),
    }
    Ok(Some(KeySpan::Range(start, end)))
}

impl Encoded<KeySpan> for KeySet {
    fn decode<'a>(
        &'a self,
        types: &'a [SqlType],
        environment: &'a dyn Environment,
    ) -> Box<dyn Iterator<Item = SqlResult<KeySpan>> + 'a> {
        Box::new(wire::fields(&self.0).filter_map(move |field| {
            field.and_then(|field| decode_span(field, types, environment)).transpose()
        }))
    }
}
