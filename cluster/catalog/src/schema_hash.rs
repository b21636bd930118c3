//! Appends the parts of a schema to the input of a hash.
//!
//! Replicas compare such hashes, so all builds must get the same ones. That is why the input is not a
//! [record](crate::record), which changes with every new field.

use std::collections::BTreeMap;

use api::{Column, ColumnKind, Table, UserType};
use core_types::Encoder;

/// Appends the definition of a table as clients see it.
pub(crate) fn put_definition(out: &mut Encoder, table: &Table) {
    out.str(&table.name);
    out.u128(table.uuid);
    out.list(&table.columns, put_column);
    put_map(out, &table.options);
    if !table.dropped_columns.is_empty() {
        out.list(&table.dropped_columns, |out, dropped| {
            put_column(out, &dropped.column);
            out.i64(dropped.dropped_at_micros);
        });
    }
    for index in &table.indexes {
        out.str(&index.name);
        out.str(&index.target);
        put_map(out, &index.options);
    }
}

pub(crate) fn put_user_type(out: &mut Encoder, user_type: &UserType) {
    out.str(&user_type.name);
    put_pairs(out, user_type.fields.iter().map(|(name, type_name)| (name, type_name)));
}

pub(crate) fn put_map(out: &mut Encoder, map: &BTreeMap<String, String>) {
    put_pairs(out, map.iter());
}

fn put_pairs<'p>(out: &mut Encoder, pairs: impl ExactSizeIterator<Item = (&'p String, &'p String)>) {
    out.varint(pairs.len() as u64);
    for (name, value) in pairs {
        out.str(name);
        out.str(value);
    }
}

fn put_column(out: &mut Encoder, column: &Column) {
    out.varint(u64::from(column.id.0));
    out.str(&column.name);
    out.u8(match column.kind {
        ColumnKind::PartitionKey => 0,
        ColumnKind::Clustering { descending: false } => 1,
        ColumnKind::Clustering { descending: true } => 2,
        ColumnKind::Static => 3,
        ColumnKind::Regular => 4,
    });
    out.str(&column.type_name);
}
