//! Decodes arbitrary bytes as a step that restores a keyspace, for a fuzz target. The tests of parts use the same
//! table.

use std::collections::BTreeMap;

use api::{Column, ColumnKind, Page, PartitionRows, Row, Table};
use bytes::Bytes;
use core_types::{Cell, ColumnId, Element, Error, ErrorKind, Mutation, TableId};

use super::{
    row_parts::{PartEncoder, decode_part},
    step::KeyspaceStep,
};
use crate::{
    table_metadata::TableMetadata,
    types::{CqlType, elements::element_key, keys},
};

const COLUMNS: [(&str, ColumnKind, &str); 7] = [
    ("k", ColumnKind::PartitionKey, "int"),
    ("c", ColumnKind::Clustering { descending: true }, "frozen<tuple<decimal, varint, boolean>>"),
    ("s", ColumnKind::Static, "text"),
    ("l", ColumnKind::Regular, "list<int>"),
    ("m", ColumnKind::Regular, "map<uuid, text>"),
    ("v", ColumnKind::Regular, "text"),
    ("w", ColumnKind::Regular, "set<text>"),
];

/// Returns the id of a column in the original table. The copy has the ids from 1 on.
pub(super) fn id(name: &str) -> ColumnId {
    ColumnId(20 - COLUMNS.iter().position(|column| column.0 == name).expect("a column of the table") as u32)
}

pub(super) fn encode(key: &[u8], rows: Vec<Row>) -> Vec<Bytes> {
    let column = |(name, kind, ty): (&str, ColumnKind, &str)| Column {
        id: id(name),
        name: name.to_owned(),
        kind,
        type_name: ty.to_owned(),
    };
    let table = Table {
        id: TableId(1),
        uuid: 1,
        keyspace: "shop".to_owned(),
        name: "t".to_owned(),
        columns: COLUMNS.map(column).to_vec(),
        options: BTreeMap::new(),
        dropped_columns: Vec::new(),
        indexes: Vec::new(),
    };
    let partitions = vec![PartitionRows { key: Bytes::copy_from_slice(key), rows }];
    PartEncoder::new(&table)
        .add_page(&Page { partitions, ..Page::default() })
        .expect("the table has no counters")
}

pub(super) fn decode(part: &[u8]) -> Result<Vec<Vec<Mutation>>, Error> {
    decode_part(&TableMetadata::define("copy", "t", COLUMNS).expect("valid columns"), TableId(9), part)
}

pub(super) fn cell(value: &[u8]) -> Cell {
    Cell::live(5, Bytes::copy_from_slice(value))
}

pub(super) fn element(column: &str, key: &[u8], value: &[u8]) -> Element {
    Element { column: id(column), key: Bytes::copy_from_slice(key), cell: cell(value) }
}

pub(super) fn key_of(ty: &str, value: &[u8]) -> Bytes {
    element_key(&CqlType::parse(ty).expect("a valid type"), value)
}

pub(super) fn row(cells: Vec<(ColumnId, Cell)>, elements: Vec<Element>) -> Row {
    let mut clustering = Vec::new();
    let tuple = b"\0\0\0\x05\0\0\0\x01\x0f\0\0\0\x01\x07\0\0\0\x01\x01";
    keys::put(&CqlType::parse(COLUMNS[1].2).expect("a valid type"), true, tuple, &mut clustering);
    Row { clustering: clustering.into(), cells, elements }
}

pub(super) fn static_row(cells: Vec<(ColumnId, Cell)>) -> Row {
    Row { clustering: Bytes::new(), cells, elements: Vec::new() }
}

/// Returns an encoded static row and an encoded regular row, which together set every column.
pub(super) fn sample() -> Bytes {
    let expiring = Cell { ttl_seconds: 60, expires_at_seconds: 99, ..cell(b"text") };
    let elements = vec![
        element("l", &[7; 16], &[0, 0, 0, 1]),
        element("m", &key_of("map<uuid, text>", &[0x41; 16]), b"value"),
        element("w", &key_of("set<text>", b"a\0b"), b""),
    ];
    let cells = vec![(ColumnId::ROW_MARKER, cell(b"")), (id("v"), expiring)];
    encode(&[0, 0, 0, 1], vec![static_row(vec![(id("s"), cell(b"static"))]), row(cells, elements)]).remove(0)
}

/// Returns an encoded step of each kind.
pub(crate) fn steps() -> Vec<Vec<u8>> {
    let steps = [
        KeyspaceStep::Check,
        KeyspaceStep::Begin { statement: "CREATE".to_owned(), copies: 3 },
        KeyspaceStep::Define("CREATE".to_owned()),
        KeyspaceStep::Finish,
        KeyspaceStep::Cancel,
        KeyspaceStep::InspectIndex("i".to_owned()),
    ];
    // Most damaged inputs should contain rows, because their decoder is by far the largest.
    let rows = std::iter::repeat_n(KeyspaceStep::WriteRows { table: "t".to_owned(), part: sample() }, 18);
    steps.into_iter().chain(rows).map(|step| step.encode()).collect()
}

/// Decodes a step and its rows, and checks that encoding and decoding the step again changes nothing. Returns true if
/// the step is valid.
pub(crate) fn step(bytes: &[u8]) -> bool {
    let Ok(step) = KeyspaceStep::decode(&Bytes::copy_from_slice(bytes)) else { return false };
    assert_eq!(KeyspaceStep::decode(&step.encode().into()).as_ref(), Ok(&step));
    // The audit log relies on this function.
    assert_eq!(KeyspaceStep::is_begin(bytes), matches!(step, KeyspaceStep::Begin { .. }));
    let KeyspaceStep::WriteRows { part, .. } = step else { return true };
    decode(&part).inspect_err(|error| assert_eq!(error.kind, ErrorKind::Invalid)).is_ok()
}
