//! Builds the records of a change stream: structs in GoogleSQL, and JSON in the dialect of PostgreSQL.

use std::collections::BTreeMap;

use sql::ChangedRow;
use sql_types::{Datum, Environment, SqlResult, SqlType, check_value_size, write_json_string};

use crate::{
    messages::StructField,
    values::{self, ELEMENTS, WireValue, encode_list, field_of, type_json, type_of},
    wire,
};

/// Maximum number of changed rows in one record.
const MAX_MODS: usize = 256;
/// The kinds of records, in the order of their fields.
const KINDS: [&str; 3] = ["data_change_record", "heartbeat_record", "child_partitions_record"];
const GOOGLESQL_TYPE: &str = "ARRAY<STRUCT<
    data_change_record ARRAY<STRUCT<commit_timestamp TIMESTAMP, record_sequence STRING, server_transaction_id STRING,
        is_last_record_in_transaction_in_partition BOOL, table_name STRING,
        column_types ARRAY<STRUCT<name STRING, type JSON, is_primary_key BOOL, ordinal_position INT64>>,
        mods ARRAY<STRUCT<keys JSON, new_values JSON, old_values JSON>>, mod_type STRING, value_capture_type STRING,
        number_of_records_in_transaction INT64, number_of_partitions_in_transaction INT64, transaction_tag STRING,
        is_system_transaction BOOL>>,
    heartbeat_record ARRAY<STRUCT<timestamp TIMESTAMP>>,
    child_partitions_record ARRAY<STRUCT<start_timestamp TIMESTAMP, record_sequence STRING,
        child_partitions ARRAY<STRUCT<token STRING, parent_partition_tokens ARRAY<STRING>>>>>>>";

/// Describes the only column of the result.
pub(super) fn column(stream: &str, is_googlesql: bool) -> SqlResult<StructField> {
    if !is_googlesql {
        return Ok(field_of(&format!("read_json_{stream}"), type_of(SqlType::JSONB, &[], false)));
    }
    let tree = sql_syntax::googlesql::parse_type(GOOGLESQL_TYPE)?;
    Ok(field_of("ChangeRecord", type_of(tree.sql_type, &tree.fields, true)))
}

/// A row of the result. Times are microseconds since 2000.
pub(super) enum Record {
    /// Rows of one table with the same kind of change, and the record's position among those of its transaction.
    Changes(Vec<ChangedRow>, [usize; 2]),
    Heartbeat(i64),
    /// A partition, with its start and its token.
    Partition(i64, &'static str),
}

fn mod_type(row: &ChangedRow) -> &'static str {
    match (&row.old, &row.new) {
        (None, _) => "INSERT",
        (_, None) => "DELETE",
        _ => "UPDATE",
    }
}

/// Returns whether the new and the old values of a record have the column at this place, which is not in the key.
fn captured(row: &ChangedRow, place: usize) -> [bool; 2] {
    let is_modified = row.columns[place].is_written
        || row.old.as_ref().zip(row.new.as_ref()).is_none_or(|(old, new)| old[place] != new[place]);
    let kind = row.capture_type.as_str();
    [
        row.new.is_some() && (is_modified || kind.starts_with("NEW_ROW")),
        row.old.is_some() && is_modified && kind.contains("OLD"),
    ]
}

impl Record {
    /// Groups the rows that one transaction has changed. `DELETE` sorts before `INSERT`, as a replaced row needs.
    pub(super) fn of_transaction(rows: Vec<ChangedRow>) -> Vec<Record> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for row in rows {
            let columns = Vec::from_iter((0..row.columns.len()).map(|place| captured(&row, place)));
            groups
                .entry((row.table.clone(), mod_type(&row), row.columns.len(), columns))
                .or_default()
                .push(row);
        }
        let parts = Vec::from_iter(groups.values().flat_map(|rows| rows.chunks(MAX_MODS)));
        parts
            .iter()
            .enumerate()
            .map(|(place, rows)| Record::Changes(rows.to_vec(), [place, parts.len()]))
            .collect()
    }

    /// Returns the encoded value of the row.
    pub(super) fn encode(&self, environment: &dyn Environment) -> SqlResult<Vec<u8>> {
        let time = |micros| values::timestamp_text(micros, 0).map(Part::Text);
        let (kind, fields) = match self {
            Record::Changes(rows, place) => (0, changes(rows, *place, environment)?),
            Record::Heartbeat(micros) => (1, vec![("timestamp", time(*micros)?)]),
            Record::Partition(start, token) => {
                let child = Part::Struct(vec![
                    ("token", text(token)),
                    ("parent_partition_tokens", Part::List(Vec::new())),
                ]);
                (
                    2,
                    vec![
                        ("start_timestamp", time(*start)?),
                        ("record_sequence", sequence(0)),
                        ("child_partitions", Part::List(vec![child])),
                    ],
                )
            }
        };
        if !environment.is_googlesql() {
            return Ok(
                WireValue::Text(&Part::Struct(vec![(KINDS[kind], Part::Struct(fields))]).json()).encode()
            );
        }
        let mut lists = KINDS.map(|name| (name, Part::List(Vec::new())));
        lists[kind].1 = Part::List(vec![Part::Struct(fields)]);
        Part::List(vec![Part::Struct(lists.into())]).encode()
    }
}

/// A part of a record, which has a form in each dialect.
enum Part {
    Bool(bool),
    Int(i64),
    Text(String),
    Json(String),
    List(Vec<Part>),
    Struct(Vec<(&'static str, Part)>),
}

fn text(text: &str) -> Part {
    Part::Text(text.to_owned())
}

fn sequence(number: usize) -> Part {
    Part::Text(format!("{number:08}"))
}

fn json_string(text: &str) -> String {
    let mut json = String::new();
    write_json_string(text, &mut json);
    json
}

fn json_object<'a>(members: impl Iterator<Item = (&'a str, String)>) -> String {
    format!(
        "{{{}}}",
        Vec::from_iter(
            BTreeMap::from_iter(members).iter().map(|(name, json)| format!("{}:{json}", json_string(name)))
        )
        .join(",")
    )
}

/// Returns the JSON of an encoded `google.protobuf.Value`.
fn json_of_value(encoded: &[u8]) -> SqlResult<String> {
    let json = match WireValue::parse(encoded)? {
        WireValue::Null => "null".to_owned(),
        WireValue::Bool(value) => value.to_string(),
        WireValue::Number(number) => format!("{number:?}"),
        WireValue::Text(text) => json_string(text),
        WireValue::List(list) => {
            format!(
                "[{}]",
                wire::repeated(list, ELEMENTS)
                    .map(|element| json_of_value(element?))
                    .collect::<SqlResult<Vec<_>>>()?
                    .join(",")
            )
        }
    };
    check_value_size(json.len()).map(|()| json)
}

impl Part {
    fn encode(&self) -> SqlResult<Vec<u8>> {
        match self {
            Part::Bool(value) => Ok(WireValue::Bool(*value).encode()),
            Part::Int(number) => Ok(WireValue::Text(&number.to_string()).encode()),
            Part::Text(text) | Part::Json(text) => Ok(WireValue::Text(text).encode()),
            Part::List(parts) => encode_list(parts.iter().map(Part::encode)),
            Part::Struct(fields) => encode_list(fields.iter().map(|(_, part)| part.encode())),
        }
    }

    fn json(&self) -> String {
        match self {
            Part::Bool(value) => value.to_string(),
            Part::Int(number) => number.to_string(),
            Part::Text(text) => json_string(text),
            Part::Json(json) => json.clone(),
            Part::List(parts) => format!("[{}]", Vec::from_iter(parts.iter().map(Part::json)).join(",")),
            Part::Struct(fields) => json_object(fields.iter().map(|(name, part)| (*name, part.json()))),
        }
    }
}

/// Returns the fields of a `data_change_record`. The changed rows must all have the same columns.
fn changes(
    rows: &[ChangedRow],
    [place, count]: [usize; 2],
    environment: &dyn Environment,
) -> SqlResult<Vec<(&'static str, Part)>> {
    let first = &rows[0];
    let places =
        |test: &dyn Fn(usize) -> bool| Vec::from_iter((0..first.columns.len()).filter(|place| test(*place)));
    let keys = places(&|place| first.columns[place].is_key);
    let [new, old] =
        [0, 1].map(|side| places(&|place| !first.columns[place].is_key && captured(first, place)[side]));
    let object = |values: Option<&Vec<Datum>>, places: &[usize]| {
        let member = |place: &usize| {
            let (column, value) =
                (&first.columns[*place], values.map_or(&Datum::Null, |values| &values[*place]));
            // A client of PostgreSQL can write values that Spanner cannot express. They must not end the stream.
            let as_text =
                |_| WireValue::Text(&sql_types::to_text(value, column.sql_type, environment)).encode();
            Ok((
                column.name.as_str(),
                json_of_value(&values::encode(value, column.sql_type, environment).unwrap_or_else(as_text))?,
            ))
        };
        places
            .iter()
            .map(member)
            .collect::<SqlResult<Vec<_>>>()
            .map(|members| Part::Json(json_object(members.into_iter())))
    };
    let change = |ChangedRow { old: old_values, new: new_values, .. }: &ChangedRow| {
        let (old_values, new_values) = (old_values.as_ref(), new_values.as_ref());
        Ok(Part::Struct(vec![
            ("keys", object(new_values.or(old_values), &keys)?),
            ("new_values", object(new_values, &new)?),
            ("old_values", object(old_values, &old)?),
        ]))
    };
    let mut shown = Vec::from_iter(
        places(&|place| [&keys, &new, &old].iter().any(|list| list.contains(&place)))
            .into_iter()
            .map(|place| &first.columns[place]),
    );
    shown.sort_by_key(|column| column.number);
    let types = shown.into_iter().map(|column| {
        let json = Part::Json(type_json(&type_of(column.sql_type, &[], environment.is_googlesql())));
        Part::Struct(vec![
            ("name", text(&column.name)),
            ("type", json),
            ("is_primary_key", Part::Bool(column.is_key)),
            ("ordinal_position", Part::Int(column.number)),
        ])
    });
    Ok(vec![
        ("commit_timestamp", Part::Text(values::timestamp_text(first.committed_at, 0)?)),
        ("record_sequence", sequence(place)),
        // No two commits have the same timestamp.
        ("server_transaction_id", Part::Text(first.committed_at.to_string())),
        ("is_last_record_in_transaction_in_partition", Part::Bool(place + 1 == count)),
        ("table_name", text(&first.table)),
        ("column_types", Part::List(types.collect())),
        ("mods", Part::List(rows.iter().map(change).collect::<SqlResult<_>>()?)),
        ("mod_type", text(mod_type(first))),
        ("value_capture_type", text(&first.capture_type)),
        ("number_of_records_in_transaction", Part::Int(count as i64)),
        ("number_of_partitions_in_transaction", Part::Int(1)),
        ("transaction_tag", text("")),
        ("is_system_transaction", Part::Bool(false)),
    ])
}
