//! Serializes the values of system tables, and builds rows from them.

use std::{collections::BTreeMap, net::IpAddr};

use bytes::Bytes;

use crate::{
    table_metadata::TableMetadata,
    types::composite::{join_collection, join_map},
};

/// A row of a system table, with one serialized value, or `None` for null, for each column.
pub(super) type VirtualRow = Vec<Option<Bytes>>;

/// Builds a row from pairs of a column name and a value. All other columns are null.
pub(super) fn row<const N: usize>(
    metadata: &TableMetadata,
    values: [(&str, Option<Bytes>); N],
) -> VirtualRow {
    let mut row = vec![None; metadata.columns.len()];
    for (name, value) in values {
        let index = metadata.find(name).expect("the table has this column");
        row[index] = value;
    }
    row
}

pub(super) fn text(value: &str) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(value.as_bytes()))
}

pub(super) fn blob(value: &[u8]) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(value))
}

pub(super) fn int(value: i32) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(&value.to_be_bytes()))
}

pub(super) fn bigint(value: u64) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(&i64::try_from(value).unwrap_or(i64::MAX).to_be_bytes()))
}

pub(super) fn double(value: f64) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(&value.to_be_bytes()))
}

pub(super) fn boolean(value: bool) -> Option<Bytes> {
    Some(Bytes::from_static(if value { &[1] } else { &[0] }))
}

pub(super) fn uuid(value: u128) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(&value.to_be_bytes()))
}

pub(super) fn inet(value: IpAddr) -> Option<Bytes> {
    match value {
        IpAddr::V4(v4) => blob(&v4.octets()),
        IpAddr::V6(v6) => blob(&v6.octets()),
    }
}

/// Serializes a `timestamp` from microseconds since 1970.
pub(super) fn timestamp(micros: i64) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(&(micros / 1000).to_be_bytes()))
}

pub(super) fn text_list<'a>(values: impl Iterator<Item = &'a String>) -> Option<Bytes> {
    Some(join_collection(&values.collect::<Vec<_>>()).into())
}

/// Serializes a `set<text>`. The elements of a serialized set must be sorted.
pub(super) fn text_set(mut values: Vec<String>) -> Option<Bytes> {
    values.sort();
    text_list(values.iter())
}

pub(super) fn text_map(values: &BTreeMap<String, String>) -> Option<Bytes> {
    Some(join_map(&values.iter().collect::<Vec<_>>()).into())
}

/// Creates a map from a list of string constants.
pub(super) fn map_of(values: &[(&str, &str)]) -> BTreeMap<String, String> {
    values.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}
