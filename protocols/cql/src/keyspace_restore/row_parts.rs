//! Encodes the live cells of a table in parts of a bounded size, and decodes a part into batches for the store.
//!
//! ```text
//! part    = columns | entry...
//! columns = count | (id varint | name bytes)...      the copy has other ids if columns were added or dropped
//! entry   = 1 | key bytes                            the following rows belong to this partition
//!         | 2 | clustering bytes                     the following cells belong to this row
//!         | 3 | column varint | cell
//!         | 4 | column varint | key bytes | cell     an element
//! cell    = timestamp i64 | ttl u32 | expires u32 | value bytes
//! ```
//!
//! Parts and batches may end after any cell, because a row can grow larger than a single write may be.

use std::{collections::BTreeMap, mem};

use api::{Page, Table};
use bytes::Bytes;
use core_types::{
    Cell, ColumnId, DecodeError, Decoder, Element, Encoder, Error, Mutation, PartitionChange, TableId,
};

use super::row_check::{self, COUNTER_KEY};
use crate::{
    cql_error::CqlError,
    table_metadata::{ColumnMetadata, TableMetadata, is_counter_table},
};

const PARTITION: u8 = 1;
const ROW: u8 = 2;
const CELL: u8 = 3;
const ELEMENT: u8 = 4;

/// Size of a part's entries, in bytes. Only a part with a single cell may be larger.
const PART_BYTES: usize = 1 << 20;
/// Size of a batch without its first keys, in bytes. It fits into a record of the log also if `log.max_record_bytes` is
/// low. Only a batch with a single cell may be larger.
const BATCH_BYTES: usize = 32 << 10;
/// Size with which a partition, a row or a cell counts towards these limits, besides its key and value, in bytes. No
/// encoding needs more.
const ENTRY_BYTES: usize = 32;
/// Maximum number of cells in a part. A decoded cell takes several times the memory of an encoded one.
const MAX_CELLS: usize = PART_BYTES / ENTRY_BYTES;

/// A cell, and its place in a table.
struct PlacedCell<'a> {
    key: &'a Bytes,
    clustering: &'a Bytes,
    column: ColumnId,
    /// Key of the cell if it is an element.
    element: Option<&'a Bytes>,
    cell: &'a Cell,
}

impl PlacedCell<'_> {
    /// Returns the size of the cell, including the keys that differ from those of the previous cell.
    fn bytes_after(&self, previous: Option<(&Bytes, &Bytes)>) -> usize {
        let own =
            ENTRY_BYTES + self.element.map_or(0, Bytes::len) + self.cell.value.as_ref().map_or(0, Bytes::len);
        let (has_new_key, has_new_row) = self.changes_after(previous);
        own + usize::from(has_new_key) * (ENTRY_BYTES + self.key.len())
            + usize::from(has_new_row) * (ENTRY_BYTES + self.clustering.len())
    }

    /// Returns whether the cell begins another partition, and whether it begins another row.
    fn changes_after(&self, previous: Option<(&Bytes, &Bytes)>) -> (bool, bool) {
        let has_new_key = previous.is_none_or(|(key, _)| key != self.key);
        (has_new_key, has_new_key || previous.is_some_and(|(_, clustering)| clustering != self.clustering))
    }
}

/// Collects the rows of one table in parts.
pub(super) struct PartEncoder {
    /// The encoded columns, with which each part begins.
    columns: Vec<u8>,
    has_counters: bool,
    full_parts: Vec<Bytes>,
    entries: Encoder,
    /// Size of `entries`, as the limit of a part counts it.
    counted_bytes: usize,
    /// Partition key and clustering key of the last cell in `entries`.
    last_row: Option<(Bytes, Bytes)>,
}

impl PartEncoder {
    pub(super) fn new(table: &Table) -> PartEncoder {
        let mut columns = Encoder::new();
        columns.list(&table.columns, |out, column| {
            out.varint(column.id.0.into());
            out.str(&column.name);
        });
        PartEncoder {
            columns: columns.into_vec(),
            has_counters: is_counter_table(table),
            full_parts: Vec::new(),
            entries: Encoder::new(),
            counted_bytes: 0,
            last_row: None,
        }
    }

    /// Adds the rows of a page. Returns the parts that have become full, and after the last page also the rest.
    ///
    /// # Errors
    /// `Corrupt` if a counter is malformed.
    pub(super) fn add_page(&mut self, page: &Page) -> Result<Vec<Bytes>, Error> {
        for partition in &page.partitions {
            for row in &partition.rows {
                let (key, clustering) = (&partition.key, &row.clustering);
                for (column, cell) in &row.cells {
                    self.add(&PlacedCell { key, clustering, column: *column, element: None, cell });
                }
                let totals = self.has_counters.then(|| counter_totals(&row.elements)).transpose()?;
                for Element { column, key: element, cell } in totals.as_ref().unwrap_or(&row.elements) {
                    self.add(&PlacedCell { key, clustering, column: *column, element: Some(element), cell });
                }
            }
        }
        if page.resume_from.is_none() {
            self.end_part();
        }
        Ok(mem::take(&mut self.full_parts))
    }

    fn last_row(&self) -> Option<(&Bytes, &Bytes)> {
        self.last_row.as_ref().map(|(key, clustering)| (key, clustering))
    }

    fn add(&mut self, placed: &PlacedCell<'_>) {
        if self.counted_bytes + placed.bytes_after(self.last_row()) > PART_BYTES {
            self.end_part();
        }
        self.counted_bytes += placed.bytes_after(self.last_row());
        let (has_new_key, has_new_row) = placed.changes_after(self.last_row());
        let out = &mut self.entries;
        if has_new_key {
            out.u8(PARTITION);
            out.bytes(placed.key);
        }
        if has_new_row {
            out.u8(ROW);
            out.bytes(placed.clustering);
            self.last_row = Some((placed.key.clone(), placed.clustering.clone()));
        }
        out.u8(if placed.element.is_some() { ELEMENT } else { CELL });
        out.varint(placed.column.0.into());
        if let Some(element) = placed.element {
            out.bytes(element);
        }
        out.i64(placed.cell.timestamp);
        out.u32(placed.cell.ttl_seconds);
        out.u32(placed.cell.expires_at_seconds);
        out.bytes(placed.cell.value.as_deref().unwrap_or_default());
    }

    fn end_part(&mut self) {
        if self.last_row.take().is_some() {
            let entries = mem::take(&mut self.entries).into_vec();
            self.full_parts.push([&self.columns[..], &entries].concat().into());
            self.counted_bytes = 0;
        }
    }
}

/// Replaces the subtotals of each counter by their sum: see [`COUNTER_KEY`].
fn counter_totals(subtotals: &[Element]) -> Result<Vec<Element>, Error> {
    let total_of = |subtotals: &[Element]| {
        let (mut total, mut timestamp) = (0i64, i64::MIN);
        for Element { cell, .. } in subtotals {
            let subtotal = cell.value.as_deref().and_then(|value| value.try_into().ok());
            let subtotal = subtotal.ok_or(Error::corrupt("the value of a counter does not have 8 bytes"))?;
            total = total.wrapping_add(i64::from_be_bytes(subtotal));
            timestamp = timestamp.max(cell.timestamp);
        }
        let cell = Cell::live(timestamp, Bytes::copy_from_slice(&total.to_be_bytes()));
        Ok(Element { column: subtotals[0].column, key: Bytes::from_static(&COUNTER_KEY), cell })
    };
    subtotals.chunk_by(|one, next| one.column == next.column).map(total_of).collect()
}

/// Decodes and checks a part for `table`, whose data has the id `id`. Returns batches, each small enough for one write.
///
/// # Errors
/// `Invalid` if the part is malformed, or does not fit the table.
pub(super) fn decode_part(
    table: &TableMetadata,
    id: TableId,
    part: &[u8],
) -> Result<Vec<Vec<Mutation>>, Error> {
    let mut batches = Batches { table: id, batches: Vec::new(), counted_bytes: 0 };
    match decode_entries(table, &mut Decoder::new(part), &mut batches) {
        Ok(()) => Ok(batches.batches),
        Err(PartError(why)) => Err(Error::invalid(format!("the rows for {table} are invalid: {why}"))),
    }
}

/// The reason for which a part is rejected.
struct PartError(String);

impl From<DecodeError> for PartError {
    fn from(error: DecodeError) -> PartError {
        PartError(error.to_string())
    }
}

impl From<CqlError> for PartError {
    fn from(error: CqlError) -> PartError {
        PartError(error.to_string())
    }
}

fn decode_entries(
    table: &TableMetadata,
    reader: &mut Decoder<'_>,
    batches: &mut Batches,
) -> Result<(), PartError> {
    let columns = decode_columns(table, reader)?;
    // Values are copied, because a slice would keep the whole part in memory as long as the memtable has the value.
    let copy = |reader: &mut Decoder<'_>, what| reader.bytes(what).map(Bytes::copy_from_slice);
    let (mut key, mut clustering, mut cells) = (None, None, 0);
    while !reader.is_empty() {
        match reader.u8("entry")? {
            PARTITION => {
                row_check::partition(table, key.insert(copy(reader, "partition key")?))?;
                clustering = None;
            }
            ROW => row_check::clustering(table, clustering.insert(copy(reader, "clustering key")?))?,
            kind @ (CELL | ELEMENT) => {
                let (key, clustering) =
                    key.as_ref().zip(clustering.as_ref()).ok_or(DecodeError("order of entries"))?;
                cells += 1;
                if cells > MAX_CELLS {
                    return Err(PartError(format!("a part may have at most {MAX_CELLS} cells")));
                }
                let id = ColumnId(reader.varint("column")?.try_into().map_err(|_| DecodeError("column"))?);
                let column =
                    *columns.get(&id.annotated().unwrap_or(id).0.into()).ok_or(DecodeError("column"))?;
                let element = (kind == ELEMENT).then(|| copy(reader, "key of an element")).transpose()?;
                let cell = Cell {
                    timestamp: reader.i64("timestamp")?,
                    ttl_seconds: reader.u32("time to live")?,
                    expires_at_seconds: reader.u32("expiry")?,
                    value: Some(copy(reader, "value")?),
                };
                let check = if id.annotated().is_some() { row_check::written_form } else { row_check::cell };
                check(table, clustering, column, element.as_deref(), &cell)?;
                let column = column.map_or(ColumnId::ROW_MARKER, |column| column.id);
                let column = id.annotated().map_or(column, |_| column.annotation());
                batches.add(&PlacedCell { key, clustering, column, element: element.as_ref(), cell: &cell });
            }
            _ => return Err(DecodeError("entry").into()),
        }
    }
    Ok(())
}

/// Returns the columns of `table` by their ids in the part. The row marker has no column.
fn decode_columns<'t>(
    table: &'t TableMetadata,
    reader: &mut Decoder<'_>,
) -> Result<BTreeMap<u64, Option<&'t ColumnMetadata>>, PartError> {
    if reader.count("columns")? != table.columns.len() {
        return Err(PartError("the table has other columns".to_owned()));
    }
    let mut columns = BTreeMap::from([(ColumnId::ROW_MARKER.0.into(), None)]);
    for _ in &table.columns {
        let id = reader.varint("column")?;
        let position = table.find(reader.str("name of a column")?).ok_or(DecodeError("name of a column"))?;
        if columns.insert(id, Some(&table.columns[position])).is_some() {
            return Err(DecodeError("column").into());
        }
    }
    Ok(columns)
}

/// Collects cells in batches of mutations.
struct Batches {
    table: TableId,
    batches: Vec<Vec<Mutation>>,
    /// Size of the last batch, as its limit counts it.
    counted_bytes: usize,
}

impl Batches {
    fn last_row(&self) -> Option<(&Bytes, &Bytes)> {
        let mutation = self.batches.last()?.last()?;
        let PartitionChange::Row { clustering, .. } = mutation.changes.last()? else { return None };
        Some((&mutation.key, clustering))
    }

    fn add(&mut self, placed: &PlacedCell<'_>) {
        self.counted_bytes += placed.bytes_after(self.last_row());
        if self.batches.is_empty() || self.counted_bytes > BATCH_BYTES {
            self.batches.push(Vec::new());
            // If the first keys counted, each cell of a row with long keys would be a batch of its own.
            self.counted_bytes = placed.bytes_after(Some((placed.key, placed.clustering)));
        }
        let (has_new_key, has_new_row) = placed.changes_after(self.last_row());
        let batch = self.batches.last_mut().expect("the first cell begins a batch");
        if has_new_key {
            batch.push(Mutation { table: self.table, key: placed.key.clone(), changes: Vec::new() });
        }
        let changes = &mut batch.last_mut().expect("the first cell of a batch begins a partition").changes;
        if has_new_row {
            let clustering = placed.clustering.clone();
            changes.push(PartitionChange::Row { clustering, cells: Vec::new(), elements: Vec::new() });
        }
        if let Some(PartitionChange::Row { cells, elements, .. }) = changes.last_mut() {
            let (column, cell) = (placed.column, placed.cell.clone());
            match placed.element {
                Some(key) => elements.push(Element { column, key: key.clone(), cell }),
                None => cells.push((column, cell)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use api::Row;
    use core_types::ErrorKind;
    use runtime::fuzz_inputs::FuzzInputs;

    use super::{
        super::fuzzing::{cell, decode, element, encode, id, key_of, row, sample, static_row},
        *,
    };

    #[test]
    fn cells_get_the_ids_of_the_new_table_and_keep_their_times() {
        let batches = decode(&sample()).unwrap();
        let [Mutation { table: TableId(9), changes, .. }] = &batches.concat()[..] else {
            panic!("{batches:?}")
        };
        let [_, PartitionChange::Row { cells, elements, .. }] = &changes[..] else { panic!("{changes:?}") };
        let expiring = Cell { ttl_seconds: 60, expires_at_seconds: 99, ..cell(b"text") };
        assert_eq!(cells[..], [(ColumnId::ROW_MARKER, cell(b"")), (ColumnId(6), expiring)]);
        assert_eq!(elements.iter().map(|element| element.column.0).collect::<Vec<_>>(), [4, 5, 7]);
    }

    #[test]
    fn a_large_row_is_cut_into_parts_and_batches() {
        let elements = (0..50_000u128).map(|index| element("l", &index.to_be_bytes(), &[0; 4])).collect();
        let parts = encode(&[0, 0, 0, 1], vec![row(vec![(id("v"), cell(&vec![b'x'; 2 << 20]))], elements)]);
        assert!(parts.len() == 4 && parts[1..].iter().all(|part| part.len() <= PART_BYTES));
        let batches: Vec<_> = parts[1..].iter().flat_map(|part| decode(part).unwrap()).collect();
        let mut count = 0;
        for mutation in batches.concat() {
            assert!(mutation.memory_bytes() < BATCH_BYTES + 100);
            let [PartitionChange::Row { elements, .. }] = &mutation.changes[..] else { panic!() };
            count += elements.len();
        }
        assert_eq!((count, decode(&parts[0]).unwrap().len()), (50_000, 1));
    }

    #[test]
    fn cells_that_no_statement_could_write_are_rejected() {
        let key = [0, 0, 0, 1];
        let with_cell = |column, cell| row(vec![(column, cell)], Vec::new());
        let with_element = |element| row(Vec::new(), vec![element]);
        let valid = with_cell(id("v"), cell(b"x"));
        let other_true = [&valid.clustering[..valid.clustering.len() - 2], &[!2, !1]].concat();
        let invalid = [
            (&key[..3], valid.clone()),
            (&[], valid.clone()),
            (&key, Row { clustering: valid.clustering.slice(1..), ..valid.clone() }),
            (&key, Row { clustering: [&valid.clustering[..], &[0]].concat().into(), ..valid.clone() }),
            (&key, Row { clustering: other_true.into(), ..valid.clone() }),
            (&key, with_cell(id("v"), cell(b"\xff"))),
            (&key, with_cell(id("v"), Cell { ttl_seconds: 1, ..cell(b"x") })),
            (&key, with_cell(id("v"), Cell { timestamp: i64::MIN, ..cell(b"x") })),
            (&key, with_cell(id("k"), cell(&key))),
            (&key, with_cell(id("s"), cell(b"x"))),
            (&key, with_cell(id("l"), cell(&[0; 4]))),
            (&key, with_cell(ColumnId(3), cell(b"x"))),
            (&key, with_cell(ColumnId::ROW_MARKER, cell(b"x"))),
            (&key, static_row(vec![(id("v"), cell(b"x"))])),
            (&key, static_row(vec![(ColumnId::ROW_MARKER, cell(b""))])),
            (&key, with_element(element("v", b"", b"x"))),
            (&key, with_element(element("l", &[7; 15], &[0; 4]))),
            (&key, with_element(element("l", &[7; 16], &[0; 3]))),
            (&key, with_element(element("m", b"key", b"x"))),
            (&key, with_element(element("w", &key_of("set<text>", b"\xff"), b""))),
            (&key, with_element(element("w", &key_of("set<text>", b"a"), b"x"))),
        ];
        assert!(decode(&encode(&key, vec![valid])[0]).is_ok());
        for (key, row) in invalid {
            let decoded = decode(&encode(key, vec![row.clone()])[0]);
            assert_eq!(decoded.map_err(|error| error.kind), Err(ErrorKind::Invalid), "{key:?} {row:?}");
        }
    }

    #[test]
    fn the_number_of_cells_is_limited() {
        let part =
            encode(&[0, 0, 0, 1], vec![row(vec![(ColumnId::ROW_MARKER, cell(b""))], Vec::new())]).remove(0);
        let with_cells = |count: usize| [&part[..], &part[part.len() - 19..].repeat(count - 1)].concat();
        assert!(decode(&with_cells(MAX_CELLS)).is_ok());
        assert!(decode(&with_cells(MAX_CELLS + 1)).is_err());
    }

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn damaged_parts_never_panic() {
        for part in FuzzInputs::new(1, vec![sample().to_vec()]).take(20_000) {
            assert!(decode(&part).err().is_none_or(|error| error.kind == ErrorKind::Invalid));
        }
    }
}
