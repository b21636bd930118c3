//! Changes to one partition of one table, and their encoding in the write-ahead log.
//!
//! Clustering keys are opaque, order-preserving bytes (see [`crate::key_encoding`]). A range of rows is therefore a
//! range of bytes, and "all rows that begin with this prefix" is `[prefix, prefix + 0xFF)`.
//!
//! ```text
//! mutation = table u64 | key bytes | changes count | change...
//! change   = 1 | clustering bytes | cells                    write a row
//!          | 2 | from bytes | to range_end | deletion        delete rows
//!          | 3 | deletion                                    delete partition
//!          | 4 | clustering bytes | cells | elements         write a row with elements
//! deletion = timestamp i64 | time of death u32
//! cells    = count | (column varint | cell)...
//! elements = count | (column varint | key bytes | cell)...
//! cell     = flags u8 (1 value, 2 expires) | timestamp i64 | [ttl u32 | expires u32] | [value bytes]
//!            A tombstone has the time of its death where other cells have their expiry.
//! range_end = 0 | 1 bytes
//! ```

use bytes::Bytes;

use crate::{Cell, ColumnId, DecodeError, Decoder, Element, Encoder, TableId};

/// Maximum length of a partition key, in bytes; the same as in Cassandra.
pub const MAX_PARTITION_KEY_BYTES: usize = 65_535;
/// Maximum length of an encoded clustering key, in bytes. Cassandra limits the values of a clustering key to 65,535
/// bytes in total. The order-preserving encoding makes the values up to 2.7 times as long: it escapes zeros in text,
/// writes decimals as digits, and marks each column. The end of a range may be one byte longer than this limit, because
/// the smallest key after a given key has one more byte.
pub const MAX_CLUSTERING_KEY_BYTES: usize = 176 << 10;

/// Exclusive end of a range of clustering keys; `None` means that the range has no end.
pub type RangeEnd = Option<Bytes>;

/// One change within a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PartitionChange {
    /// Writes or deletes cells of one row.
    Row {
        /// Clustering key of the row; empty for the static row and in tables without clustering columns.
        clustering: Bytes,
        /// Changed cells, by column.
        cells: Vec<(ColumnId, Cell)>,
        /// Changed elements of columns that consist of several cells.
        elements: Vec<Element>,
    },
    /// Deletes all cells with a timestamp up to and including `timestamp`, in rows with `from <= clustering < to`.
    DeleteRows {
        /// First clustering key, inclusive.
        from: Bytes,
        /// End of the range, exclusive.
        to: RangeEnd,
        /// Timestamp of the deletion, in microseconds since 1970.
        timestamp: i64,
        /// Time of death: see [`Mutation::date_deletions`].
        died_at_seconds: u32,
    },
    /// Deletes all cells of the partition with a timestamp up to and including `timestamp`.
    DeletePartition {
        /// Timestamp of the deletion, in microseconds since 1970.
        timestamp: i64,
        /// Time of death: see [`Mutation::date_deletions`].
        died_at_seconds: u32,
    },
}

/// Changes to one partition of one table, which are applied together.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mutation {
    /// Table that the partition belongs to.
    pub table: TableId,
    /// Serialized partition key (see [`crate::token_of`]).
    pub key: Bytes,
    /// Changes to the partition. Their order does not matter, because merging cells is commutative.
    pub changes: Vec<PartitionChange>,
}

const ROW: u8 = 1;
const DELETE_ROWS: u8 = 2;
const DELETE_PARTITION: u8 = 3;
const ROW_WITH_ELEMENTS: u8 = 4;
const HAS_VALUE: u8 = 1;
const EXPIRES: u8 = 2;

impl Mutation {
    /// Appends the encoded mutation to `out`.
    pub fn encode(&self, out: &mut Encoder) {
        out.u64(self.table.0);
        out.bytes(&self.key);
        out.varint(self.changes.len() as u64);
        for change in &self.changes {
            match change {
                PartitionChange::Row { clustering, cells, elements } => {
                    out.u8(if elements.is_empty() { ROW } else { ROW_WITH_ELEMENTS });
                    out.bytes(clustering);
                    encode_cells(cells, out);
                    if !elements.is_empty() {
                        encode_elements(elements, out);
                    }
                }
                PartitionChange::DeleteRows { from, to, timestamp, died_at_seconds } => {
                    out.u8(DELETE_ROWS);
                    out.bytes(from);
                    out.option(to.as_ref(), |out, to| out.bytes(to));
                    out.i64(*timestamp);
                    out.u32(*died_at_seconds);
                }
                PartitionChange::DeletePartition { timestamp, died_at_seconds } => {
                    out.u8(DELETE_PARTITION);
                    out.i64(*timestamp);
                    out.u32(*died_at_seconds);
                }
            }
        }
    }

    /// Decodes a mutation that [`Mutation::encode`] wrote. Copies all keys and values, so the mutation does not borrow
    /// the input.
    pub fn decode(reader: &mut Decoder<'_>) -> Result<Mutation, DecodeError> {
        let table = TableId(reader.u64("mutation table")?);
        let key = copied(reader.bytes("mutation key")?);
        let changes = reader.list("mutation changes", decode_change)?;
        Ok(Mutation { table, key, changes })
    }

    /// Stores in each deletion when it has *died*, unless the deletion already says so. `now_seconds` is the time at
    /// which the client's write was accepted, in seconds since 1970. If the client has chosen a later timestamp, this
    /// time counts.
    ///
    /// Tables with several owners keep a deletion until all owners are known to have everything that was accepted
    /// before its death. The timestamp of the deletion would not do, because clients may choose old ones.
    pub fn date_deletions(&mut self, now_seconds: u32) {
        let date = |timestamp: i64, died_at_seconds: &mut u32| {
            if *died_at_seconds == 0 {
                let chosen = u32::try_from(timestamp.max(0) / 1_000_000).unwrap_or(u32::MAX);
                *died_at_seconds = now_seconds.max(chosen);
            }
        };
        for change in &mut self.changes {
            match change {
                PartitionChange::Row { cells, elements, .. } => {
                    let cells = cells.iter_mut().map(|(_, cell)| cell);
                    let all = cells.chain(elements.iter_mut().map(|element| &mut element.cell));
                    for cell in all.filter(|cell| cell.value.is_none()) {
                        date(cell.timestamp, &mut cell.expires_at_seconds);
                    }
                }
                PartitionChange::DeleteRows { timestamp, died_at_seconds, .. }
                | PartitionChange::DeletePartition { timestamp, died_at_seconds } => {
                    date(*timestamp, died_at_seconds);
                }
            }
        }
    }

    /// Returns whether the mutation writes a value, and does not only delete. A value that expires at second 1 of the
    /// Unix epoch counts as a deletion, because the indexes of CQL remove their entries by writing such values.
    pub fn adds_data(&self) -> bool {
        self.changes.iter().any(|change| match change {
            PartitionChange::Row { cells, elements, .. } => {
                let cells = cells.iter().map(|(_, cell)| cell);
                cells.chain(elements.iter().map(|element| &element.cell)).any(|cell| cell.is_live(1))
            }
            PartitionChange::DeleteRows { .. } | PartitionChange::DeletePartition { .. } => false,
        })
    }

    /// Returns the approximate size of the mutation in memory and in the write-ahead log, in bytes. Admission control
    /// uses this size to limit the memory of concurrent writes.
    pub fn memory_bytes(&self) -> usize {
        let changes = self.changes.iter().map(|change| match change {
            PartitionChange::Row { clustering, cells, elements } => {
                let value_bytes = |cell: &Cell| cell.value.as_ref().map_or(0, Bytes::len);
                let cells = cells.iter().map(|(_, cell)| 24 + value_bytes(cell));
                let elements =
                    elements.iter().map(|element| 32 + element.key.len() + value_bytes(&element.cell));
                16 + clustering.len() + cells.sum::<usize>() + elements.sum::<usize>()
            }
            PartitionChange::DeleteRows { from, to, .. } => {
                36 + from.len() + to.as_ref().map_or(0, Bytes::len)
            }
            PartitionChange::DeletePartition { .. } => 20,
        });
        32 + self.key.len() + changes.sum::<usize>()
    }
}

impl PartitionChange {
    /// Creates the deletion of a range of rows, without the time of its death.
    pub fn delete_rows(from: Bytes, to: RangeEnd, timestamp: i64) -> PartitionChange {
        PartitionChange::DeleteRows { from, to, timestamp, died_at_seconds: 0 }
    }

    /// Creates the deletion of a partition, without the time of its death.
    pub fn delete_partition(timestamp: i64) -> PartitionChange {
        PartitionChange::DeletePartition { timestamp, died_at_seconds: 0 }
    }

    /// Removes the deletions and expired cells that died before the time `seconds`. Returns `false` if nothing is left
    /// of the change.
    pub fn remove_dead(&mut self, seconds: u32) -> bool {
        match self {
            PartitionChange::Row { cells, elements, .. } => {
                cells.retain(|(_, cell)| !cell.died_before(seconds));
                elements.retain(|element| !element.cell.died_before(seconds));
                !cells.is_empty() || !elements.is_empty()
            }
            PartitionChange::DeleteRows { died_at_seconds, .. }
            | PartitionChange::DeletePartition { died_at_seconds, .. } => *died_at_seconds >= seconds,
        }
    }
}

fn decode_change(reader: &mut Decoder<'_>) -> Result<PartitionChange, DecodeError> {
    Ok(match reader.u8("change kind")? {
        kind @ (ROW | ROW_WITH_ELEMENTS) => PartitionChange::Row {
            clustering: copied(reader.bytes("clustering key")?),
            cells: decode_cells(reader)?,
            elements: if kind == ROW { Vec::new() } else { decode_elements(reader)? },
        },
        DELETE_ROWS => PartitionChange::DeleteRows {
            from: copied(reader.bytes("range start")?),
            to: reader.option("range end", |reader| reader.bytes("range end").map(copied))?,
            timestamp: reader.i64("range timestamp")?,
            died_at_seconds: reader.u32("range death")?,
        },
        DELETE_PARTITION => PartitionChange::DeletePartition {
            timestamp: reader.i64("partition timestamp")?,
            died_at_seconds: reader.u32("partition death")?,
        },
        _ => return Err(DecodeError("change kind")),
    })
}

pub(crate) fn copied(bytes: &[u8]) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

fn encode_cell(cell: &Cell, out: &mut Encoder) {
    let expires = cell.expires_at_seconds != 0;
    out.u8(if cell.value.is_some() { HAS_VALUE } else { 0 } | if expires { EXPIRES } else { 0 });
    out.i64(cell.timestamp);
    if expires {
        out.u32(cell.ttl_seconds);
        out.u32(cell.expires_at_seconds);
    }
    if let Some(value) = &cell.value {
        out.bytes(value);
    }
}

pub(crate) fn encode_cells(cells: &[(ColumnId, Cell)], out: &mut Encoder) {
    out.list(cells, |out, (column, cell)| {
        out.varint(u64::from(column.0));
        encode_cell(cell, out);
    });
}

pub(crate) fn encode_elements(elements: &[Element], out: &mut Encoder) {
    out.list(elements, |out, element| {
        out.varint(u64::from(element.column.0));
        out.bytes(&element.key);
        encode_cell(&element.cell, out);
    });
}

fn decode_column(reader: &mut Decoder<'_>) -> Result<ColumnId, DecodeError> {
    u32::try_from(reader.varint("column")?).map(ColumnId).map_err(|_| DecodeError("column"))
}

pub(crate) fn decode_cells(reader: &mut Decoder<'_>) -> Result<Vec<(ColumnId, Cell)>, DecodeError> {
    reader.list("cells", |reader| Ok((decode_column(reader)?, decode_cell(reader)?)))
}

pub(crate) fn decode_elements(reader: &mut Decoder<'_>) -> Result<Vec<Element>, DecodeError> {
    reader.list("elements", |reader| {
        Ok(Element {
            column: decode_column(reader)?,
            key: copied(reader.bytes("element key")?),
            cell: decode_cell(reader)?,
        })
    })
}

fn decode_cell(reader: &mut Decoder<'_>) -> Result<Cell, DecodeError> {
    let flags = reader.u8("cell flags")?;
    if flags & !(HAS_VALUE | EXPIRES) != 0 {
        return Err(DecodeError("cell flags"));
    }
    let timestamp = reader.i64("cell timestamp")?;
    let (ttl_seconds, expires_at_seconds) = match flags & EXPIRES {
        0 => (0, 0),
        _ => (reader.u32("cell ttl")?, reader.u32("cell expiry")?),
    };
    let value = match flags & HAS_VALUE {
        0 => None,
        _ => Some(copied(reader.bytes("cell value")?)),
    };
    Ok(Cell { timestamp, ttl_seconds, expires_at_seconds, value })
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;

    use super::*;

    pub(crate) fn bytes() -> impl Strategy<Value = Bytes> {
        proptest::collection::vec(any::<u8>(), 0..12).prop_map(Bytes::from)
    }

    fn cell() -> impl Strategy<Value = Cell> {
        let expiry = prop_oneof![Just((0, 0)), (any::<u32>(), 1..u32::MAX)];
        (any::<i64>(), expiry, proptest::option::of(bytes())).prop_map(
            |(timestamp, (ttl, expires), value)| Cell {
                timestamp,
                ttl_seconds: ttl,
                expires_at_seconds: expires,
                value,
            },
        )
    }

    /// Generates the clustering key, cells and elements of a row.
    pub(crate) fn row() -> impl Strategy<Value = (Bytes, Vec<(ColumnId, Cell)>, Vec<Element>)> {
        let column = || any::<u32>().prop_map(ColumnId);
        let cells = proptest::collection::vec((column(), cell()), 0..4);
        let element =
            (column(), bytes(), cell()).prop_map(|(column, key, cell)| Element { column, key, cell });
        (bytes(), cells, proptest::collection::vec(element, 0..4))
    }

    fn change() -> impl Strategy<Value = PartitionChange> {
        prop_oneof![
            row().prop_map(|(clustering, cells, elements)| PartitionChange::Row {
                clustering,
                cells,
                elements
            }),
            (bytes(), proptest::option::of(bytes()), any::<(i64, u32)>()).prop_map(
                |(from, to, (timestamp, died_at_seconds))| {
                    PartitionChange::DeleteRows { from, to, timestamp, died_at_seconds }
                }
            ),
            any::<(i64, u32)>().prop_map(|(timestamp, died_at_seconds)| {
                PartitionChange::DeletePartition { timestamp, died_at_seconds }
            }),
        ]
    }

    /// Checks the format byte by byte, because existing logs contain rows in this format.
    #[test]
    fn rows_have_the_documented_bytes() {
        let cell = Cell::live(5, Bytes::from_static(b"v"));
        let element = Element { column: ColumnId(3), key: Bytes::from_static(b"e"), cell: cell.clone() };
        let encoded = |elements: Vec<Element>| {
            let cells = vec![(ColumnId(2), cell.clone())];
            let change = PartitionChange::Row { clustering: Bytes::from_static(b"c"), cells, elements };
            let mutation =
                Mutation { table: TableId(7), key: Bytes::from_static(b"k"), changes: vec![change] };
            let mut out = Encoder::new();
            mutation.encode(&mut out);
            out.into_vec().escape_ascii().to_string()
        };
        let start = b"\x07\0\0\0\0\0\0\0\x01k\x01";
        let cells = b"\x01c\x01\x02\x01\x05\0\0\0\0\0\0\0\x01v";
        let plain = [&start[..], b"\x01", cells].concat();
        assert_eq!(encoded(Vec::new()), plain.escape_ascii().to_string());
        let elements = b"\x01\x03\x01e\x01\x05\0\0\0\0\0\0\0\x01v";
        let with_element = [&start[..], b"\x04", cells, elements].concat();
        assert_eq!(encoded(vec![element]), with_element.escape_ascii().to_string());
    }

    #[test]
    fn a_deletion_dies_when_it_is_accepted_or_at_its_own_later_timestamp() {
        let partition =
            |timestamp, died_at_seconds| PartitionChange::DeletePartition { timestamp, died_at_seconds };
        let row = |cells: [Cell; 3]| PartitionChange::Row {
            clustering: Bytes::new(),
            cells: cells.into_iter().map(|cell| (ColumnId(1), cell)).collect(),
            elements: Vec::new(),
        };
        let live = Cell::live(5, Bytes::new());
        let expiring = Cell { ttl_seconds: 1, expires_at_seconds: 99, ..live.clone() };
        let tombstone = Cell::tombstone(5);
        let changes = vec![
            partition(-7, 0),
            partition(250_000_000, 0),
            partition(i64::MAX, 0),
            partition(5, 60),
            row([live.clone(), expiring.clone(), tombstone.clone()]),
        ];
        let mut mutation = Mutation { table: TableId(1), key: Bytes::new(), changes };
        mutation.date_deletions(200);
        let deleted = Cell { expires_at_seconds: 200, ..tombstone };
        let expected = [
            partition(-7, 200),
            partition(250_000_000, 250),
            partition(i64::MAX, u32::MAX),
            partition(5, 60),
            row([live.clone(), expiring, deleted]),
        ];
        assert_eq!(mutation.changes, expected);
        mutation.changes.retain_mut(|change| change.remove_dead(201));
        let PartitionChange::Row { cells, .. } = &mutation.changes[2] else { panic!("a row is left") };
        assert_eq!((mutation.changes.len(), &cells[..]), (3, &[(ColumnId(1), live)][..]));
    }

    proptest! {
        #[test]
        fn encoding_round_trips_and_truncated_input_fails(table: u64, key in bytes(), changes in proptest::collection::vec(change(), 0..4)) {
            let mutation = Mutation { table: TableId(table), key, changes };
            let mut out = Encoder::new();
            mutation.encode(&mut out);
            let encoded = out.into_vec();
            let mut reader = Decoder::new(&encoded);
            prop_assert_eq!(Mutation::decode(&mut reader), Ok(mutation));
            prop_assert!(reader.is_empty());
            for cut in 0..encoded.len() {
                prop_assert!(Mutation::decode(&mut Decoder::new(&encoded[..cut])).is_err());
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = Mutation::decode(&mut Decoder::new(&bytes));
        }
    }
}
