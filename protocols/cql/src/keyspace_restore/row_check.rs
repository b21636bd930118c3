//! Checks that a statement could have written the keys and cells of a part to its table.
//!
//! The store accepts any bytes, but queries and indexes rely on the types of the columns.

use api::ColumnKind;
use bytes::Bytes;
use core_types::{Cell, MAX_CLUSTERING_KEY_BYTES, MIN_TIMESTAMP};

use crate::{
    cql_error::CqlError,
    planner::MAX_TTL_SECONDS,
    table_metadata::{ColumnMetadata, TableMetadata},
    types::{
        CqlType, Native, compare,
        composite::split_tuple,
        elements::{element_key, value_of_key},
        keys,
        partition_key::{check_partition_key, split_partition_key},
        validate,
        written_forms::annotated_key_type,
    },
};

/// Key of the element that contains the value of a restored counter. No node has this id.
///
/// A node adds to the subtotal on its own disk. If the subtotals kept their keys, a node that has missed the restored
/// row would overwrite its subtotal with a smaller one.
pub(super) const COUNTER_KEY: [u8; 8] = [0; 8];
/// Length of the key of a list's element, in bytes.
const LIST_KEY_BYTES: usize = 16;

pub(super) fn partition(table: &TableMetadata, key: &Bytes) -> Result<(), CqlError> {
    check_partition_key(key)?;
    let components =
        split_partition_key(key, table.partition_len).ok_or_else(|| malformed("partition key"))?;
    table.partition().iter().zip(components).try_for_each(|(column, component)| value(&column.ty, &component))
}

/// Checks a clustering key. The key of the static row is empty.
pub(super) fn clustering(table: &TableMetadata, key: &[u8]) -> Result<(), CqlError> {
    if key.is_empty() {
        return Ok(());
    }
    require(key.len() <= MAX_CLUSTERING_KEY_BYTES, "clustering key")?;
    let (mut rest, mut encoded) = (key, Vec::with_capacity(key.len()));
    for column in table.clustering() {
        let taken = keys::take(&column.ty, column.is_descending(), rest);
        let (component, after) = taken.ok_or_else(|| malformed("clustering key"))?;
        value(&column.ty, &component)?;
        keys::put(&column.ty, column.is_descending(), &component, &mut encoded);
        rest = after;
    }
    // No query would find a row under another encoding of the same values.
    require(encoded == key, "clustering key")
}

/// Checks a live cell in the row with the key `clustering`. `column` is `None` for the row marker. `element` is the key
/// of the cell if it is an element.
pub(super) fn cell(
    table: &TableMetadata,
    clustering: &[u8],
    column: Option<&ColumnMetadata>,
    element: Option<&[u8]>,
    cell: &Cell,
) -> Result<(), CqlError> {
    let bytes = live_value(table, cell)?;
    let is_static_row = clustering.is_empty() && table.clustering_len > 0;
    let Some(column) = column else {
        return require(
            !is_static_row && !table.is_counter && element.is_none() && bytes.is_empty(),
            "row marker",
        );
    };
    if column.kind != if is_static_row { ColumnKind::Static } else { ColumnKind::Regular } {
        return Err(CqlError::Invalid(format!("the row cannot have a cell of the column {}", column.name)));
    }
    let checked = match element {
        Some(key) => element_of(&column.ty, key, bytes),
        None => require(!column.is_multi_cell(), "cell").and_then(|()| value(&column.ty, bytes)),
    };
    checked.map_err(|error| CqlError::Invalid(format!("column {}: {error}", column.name)))
}

/// Works like [`cell`], for an element in the annotation of `column`.
pub(super) fn written_form(
    table: &TableMetadata,
    clustering: &[u8],
    column: Option<&ColumnMetadata>,
    element: Option<&[u8]>,
    cell: &Cell,
) -> Result<(), CqlError> {
    let wrong = || malformed("written form of a key");
    let (form, key) = (live_value(table, cell)?, element.filter(|_| !table.is_counter).ok_or_else(wrong)?);
    if let Some(column) = column {
        value(annotated_key_type(&column.ty).ok_or_else(wrong)?, form)?;
        return (element_key(&column.ty, form) == key).then_some(()).ok_or_else(wrong);
    }

    // Each form must be equal to its value in the key, because a query finds the row by that value.
    let forms = split_tuple(form).filter(|forms| key.len() == 4 && forms.len() <= table.clustering_len);
    let mut rest = clustering;
    for (column, form) in table.clustering().iter().zip(forms.ok_or_else(wrong)?) {
        let (stored, after) = keys::take(&column.ty, column.is_descending(), rest).ok_or_else(wrong)?;
        rest = after;
        if let Some(form) = form {
            value(&column.ty, &form)?;
            compare(&column.ty, &form, &stored).is_eq().then_some(()).ok_or_else(wrong)?;
        }
    }
    Ok(())
}

/// Checks the times of a cell, and returns its value.
fn live_value<'c>(table: &TableMetadata, cell: &'c Cell) -> Result<&'c Bytes, CqlError> {
    let bytes = cell.value.as_ref().ok_or_else(|| malformed("cell"))?;
    require(cell.timestamp != MIN_TIMESTAMP, "timestamp")?;
    let max_ttl_seconds = if table.is_counter { 0 } else { MAX_TTL_SECONDS.cast_unsigned() };
    let is_consistent = (cell.ttl_seconds == 0) == (cell.expires_at_seconds == 0);
    require(is_consistent && cell.ttl_seconds <= max_ttl_seconds, "time to live")?;
    Ok(bytes)
}

/// Checks an element of a column with the type `ty`. [`crate::types::elements`] describes keys and values.
fn element_of(ty: &CqlType, key: &[u8], bytes: &[u8]) -> Result<(), CqlError> {
    let check_key = |key_type: &CqlType| {
        let decoded = value_of_key(ty, key).ok_or_else(|| malformed("key of an element"))?;
        value(key_type, &decoded)?;
        require(element_key(ty, &decoded) == key, "key of an element")
    };
    match ty {
        CqlType::Set(key_type) => check_key(key_type).and(require(bytes.is_empty(), "element")),
        CqlType::Map(key_type, value_type) => check_key(key_type).and(value(value_type, bytes)),
        CqlType::List(value_type) => {
            require(key.len() == LIST_KEY_BYTES, "key of an element").and(value(value_type, bytes))
        }
        CqlType::Udt(udt) => {
            let field =
                key.try_into().ok().and_then(|key| udt.fields.get(usize::from(u16::from_be_bytes(key))));
            value(&field.ok_or_else(|| malformed("key of a field"))?.1, bytes)
        }
        CqlType::Native(Native::Counter) => require(key == COUNTER_KEY && bytes.len() == 8, "counter"),
        _ => Err(malformed("element")),
    }
}

fn value(ty: &CqlType, bytes: &[u8]) -> Result<(), CqlError> {
    // INSERT JSON stores the empty value also for types for which clients cannot send it.
    if bytes.is_empty() && ty.native().is_some() { Ok(()) } else { validate(ty, bytes) }
}

fn require(condition: bool, what: &str) -> Result<(), CqlError> {
    if condition { Ok(()) } else { Err(malformed(what)) }
}

fn malformed(what: &str) -> CqlError {
    CqlError::Invalid(format!("malformed {what}"))
}
