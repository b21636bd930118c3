//! Creates the entries of secondary indexes.
//!
//! Each index is a table without a name in the store. It has a single partition, whose rows are the entries. An entry
//! says that a row of the indexed table has, or once had, a certain value ([`index_key`]). Queries therefore check the
//! row, and superfluous entries do no harm. But a row without its entry would not be found.
//!
//! Therefore each node that stores a row creates the entries itself, and writes both as one record ([`EntryBuilder`]).
//! An entry has copies of the cells with the value: their column, element, timestamp and expiry, but not the value
//! itself. So if several writes compete, the copies in the index win or lose as the cells in the table do, and an entry
//! expires with its cells.
//!
//! If the index is on a column of the primary key, an entry has a *hint* instead of copies: a cell that never expires
//! and has the time of the node. Such a column has no cell of its own, and keeps its value as long as the row has any
//! cell.
//!
//! [`super::index_cleanup`] removes copies and hints that are outdated.

use std::sync::Arc;

use api::{ColumnKind, EntryOrigin, IndexEntryBuilder, Schema};
use bytes::Bytes;
use core_types::{Cell, ColumnId, Element, Error, MAX_CLUSTERING_KEY_BYTES, Mutation, PartitionChange};
use runtime::Clock;

use super::{combined_rows::combine_rows, index_key, keys};
use crate::{
    sai::floats,
    table_metadata::{IndexKind, IndexMetadata, IndexTarget, TableMetadata, TableMetadataCache},
    types::{CqlType, composite::join_tuple, elements::value_of_key, partition_key::split_partition_key},
};

/// Column that contains the hints. No table has so many columns that one of them gets this id.
pub(super) const HINT: ColumnId = ColumnId(u32::MAX);
const _: () = assert!(HINT.annotated().is_none(), "a hint alone makes its entry live");
/// Length from which an index rejects values, in bytes, unless it is a SAI index. Cassandra has the same limit.
const REJECTED_VALUE_BYTES: usize = 65_535;
/// Maximum size of the entries for one mutation, in bytes. A short mutation can need long entries, because each entry
/// contains the primary key.
const MAX_BYTES: usize = 16 << 20;
/// Maximum size of the entries for one value, in bytes. A text has an entry for each word, and the entries must fit into a
/// record of the log together with the row.
const MAX_BYTES_OF_VALUE: usize = MAX_BYTES / 4;
/// Approximate size of an entry without its keys, in bytes.
const ENTRY_BYTES: usize = 64;

/// Returns the key of the partition that contains all entries of an index.
pub(super) fn entries_key() -> Bytes {
    Bytes::from_static(b"i")
}

/// Returns the object with which a node creates the entries of CQL's indexes. Every node needs it, even if it serves no
/// CQL clients.
pub(crate) fn index_entry_builder(clock: Clock) -> Arc<dyn IndexEntryBuilder> {
    Arc::new(EntryBuilder { clock, metadata_cache: TableMetadataCache::default() })
}

/// Creates the entries for everything that a node writes.
struct EntryBuilder {
    clock: Clock,
    metadata_cache: TableMetadataCache,
}

impl IndexEntryBuilder for EntryBuilder {
    fn entries(
        &self,
        schema: &Arc<Schema>,
        mutation: &Mutation,
        origin: EntryOrigin,
    ) -> Result<Vec<Mutation>, Error> {
        let metadata = self.metadata_cache.find(schema, mutation.table).map_err(|error| {
            Error::corrupt(format!("the definition of a table with indexes is invalid: {error}"))
        })?;
        let metadata = metadata.ok_or_else(|| Error::not_found("the table does not exist any more"))?;
        let now_micros = self.clock.wall_micros() as i64;
        let (mut mutations, mut bytes) = (Vec::new(), 0);
        for index in &metadata.indexes {
            let value_type = index.value_type(&metadata);
            let changes = Vec::new();
            let mut entries = IndexEntries { metadata: &metadata, index, value_type, origin, changes, bytes };
            entries.add(&mutation.key, &mutation.changes, now_micros)?;
            bytes = entries.bytes;
            let mut changes = entries.changes;
            combine_rows(&mut changes);
            if !changes.is_empty() {
                mutations.push(Mutation { table: index.id, key: entries_key(), changes });
            }
        }
        Ok(mutations)
    }
}

struct IndexEntries<'m> {
    metadata: &'m TableMetadata,
    index: &'m IndexMetadata,
    value_type: CqlType,
    origin: EntryOrigin,
    changes: Vec<PartitionChange>,
    /// Approximate size of the entries, including those of other indexes.
    bytes: usize,
}

impl IndexEntries<'_> {
    /// Adds the entries for changes of the partition `key`. `now_micros` is the timestamp of hints.
    ///
    /// # Errors
    /// Fails if a value is too long, or if the entries are too large.
    fn add(&mut self, key: &Bytes, changes: &[PartitionChange], now_micros: i64) -> Result<(), Error> {
        let (metadata, column) = (self.metadata, self.index.column);
        let hint = || vec![(HINT, Cell::live(now_micros, Bytes::new()))];
        for change in changes {
            let PartitionChange::Row { clustering, cells, elements } = change else { continue };
            if !has_values(cells, elements) {
                continue;
            }
            match metadata.columns[column].kind {
                // One entry stands for the whole partition.
                ColumnKind::PartitionKey => {
                    let components = split_partition_key(key, metadata.partition_len).unwrap_or_default();
                    if let Some(value) = components.get(column) {
                        self.put(value, &index_key::location(key, &[]), hint(), Vec::new())?;
                    }
                    return Ok(());
                }
                ColumnKind::Clustering { .. } => {
                    // The static row has no clustering key.
                    let values = keys::split_clustering(metadata.clustering(), clustering);
                    if let Some(value) = values.unwrap_or_default().get(column - metadata.partition_len) {
                        self.put(value, &index_key::location(key, clustering), hint(), Vec::new())?;
                    }
                }
                ColumnKind::Static | ColumnKind::Regular => {
                    let location = index_key::location(key, clustering);
                    for (value, source) in indexed_values(metadata, self.index, cells, elements) {
                        let (cells, elements) = self.copies(cells, source);
                        self.put(&value, &location, cells, elements)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the cells and elements of the entry for the value in `source`. `cells` contains the changed cells of the
    /// row.
    fn copies(
        &self,
        cells: &[(ColumnId, Cell)],
        source: Source<'_>,
    ) -> (Vec<(ColumnId, Cell)>, Vec<Element>) {
        let column = self.metadata.columns[self.index.column].id;
        match source {
            Source::Cell(cell) => (vec![(column, copy(cell))], Vec::new()),
            Source::Element(element) => {
                // If the write replaces the whole column, its tombstone removes the older elements of the entry.
                let own_cells = cells.iter().filter(|(id, _)| *id == column).cloned().collect();
                let element = Element { column, key: element.key.clone(), cell: copy(&element.cell) };
                (own_cells, vec![element])
            }
        }
    }

    /// Adds the entries for a value, one for each of its terms. `location` identifies the row or partition that has the
    /// value.
    fn put(
        &mut self,
        value: &[u8],
        location: &[u8],
        cells: Vec<(ColumnId, Cell)>,
        elements: Vec<Element>,
    ) -> Result<(), Error> {
        let has_limit = self.index.kind == IndexKind::Legacy && self.origin == EntryOrigin::NewWrite;
        if has_limit && value.len() >= REJECTED_VALUE_BYTES {
            return Err(Error::invalid(format!(
                "Cannot index value of size {} for index {} on {}({}) (maximum allowed \
                 size={REJECTED_VALUE_BYTES})",
                value.len(),
                self.index.name,
                self.metadata,
                self.metadata.columns[self.index.column].name,
            )));
        }
        if let (IndexKind::Vectors(similarity), EntryOrigin::NewWrite) = (&self.index.kind, self.origin) {
            similarity.check(&floats(value)).map_err(Error::invalid)?;
        }
        let (first, bytes_before) = (self.changes.len(), self.bytes);
        for term in self.index.terms(value) {
            let encoded = index_key::encoded_value(&self.value_type, &term);
            let clustering = index_key::entry_key(&encoded, location);
            let element_keys = elements.iter().map(|element| element.key.len());
            self.bytes += ENTRY_BYTES + clustering.len() + element_keys.sum::<usize>();
            let is_too_long = self.bytes - bytes_before > MAX_BYTES_OF_VALUE;
            if is_too_long && self.origin == EntryOrigin::Accepted {
                // Replicas leave out an entry whose key is too long, and an index with such an entry cannot be built. So
                // the row can still be copied to other nodes.
                self.changes.truncate(first);
                self.bytes = bytes_before;
                let clustering = vec![0; MAX_CLUSTERING_KEY_BYTES + 1].into();
                self.changes.push(PartitionChange::Row { clustering, cells, elements });
                return Ok(());
            }
            if is_too_long {
                return Err(Error::invalid(format!(
                    "The text has too many terms for index {}: its entries would need more than \
                     {MAX_BYTES_OF_VALUE} bytes",
                    self.index.name
                )));
            }
            if self.bytes > MAX_BYTES {
                return Err(Error::invalid(format!(
                    "A write may have at most {MAX_BYTES} bytes of index entries"
                )));
            }
            let (cells, elements) = (cells.clone(), elements.clone());
            self.changes.push(PartitionChange::Row { clustering, cells, elements });
        }
        Ok(())
    }
}

/// Returns true if a row gets a value, and not only deletions.
fn has_values(cells: &[(ColumnId, Cell)], elements: &[Element]) -> bool {
    cells.iter().any(|(_, cell)| cell.value.is_some())
        || elements.iter().any(|element| element.cell.value.is_some())
}

/// Returns a copy of `cell` for an index entry: with its timestamp and expiry, but without its value.
fn copy(cell: &Cell) -> Cell {
    Cell { value: Some(Bytes::new()), ..cell.clone() }
}

/// The cell or element that contains an indexed value.
#[derive(Clone, Copy)]
enum Source<'r> {
    Cell(&'r Cell),
    Element(&'r Element),
}

/// Returns the indexed values in the cells of a row, each with its source. The column must not be part of the primary
/// key.
fn indexed_values<'r>(
    metadata: &TableMetadata,
    index: &IndexMetadata,
    cells: &'r [(ColumnId, Cell)],
    elements: &'r [Element],
) -> Vec<(Bytes, Source<'r>)> {
    let column = &metadata.columns[index.column];
    if column.is_multi_cell() {
        let elements = elements.iter().filter(|element| element.column == column.id);
        let values = elements.filter_map(|element| {
            Some((value_in_element(&column.ty, index.target, element)?, Source::Element(element)))
        });
        return values.collect();
    }
    let cells = cells.iter().filter(|(id, _)| *id == column.id);
    cells.filter_map(|(_, cell)| Some((cell.value.clone()?, Source::Cell(cell)))).collect()
}

/// Returns the indexed value in an element of a collection that is not frozen.
fn value_in_element(ty: &CqlType, target: IndexTarget, element: &Element) -> Option<Bytes> {
    let value = element.cell.value.as_ref()?;
    match (ty, target) {
        (CqlType::Map(..), IndexTarget::Keys) | (CqlType::Set(_), _) => {
            value_of_key(ty, &element.key).map(Bytes::from)
        }
        (CqlType::Map(..), IndexTarget::Entries) => Some(map_entry(&value_of_key(ty, &element.key)?, value)),
        _ => Some(value.clone()),
    }
}

/// Returns the value by which a map entry is indexed: a tuple of its key and value.
pub(super) fn map_entry(key: &[u8], value: &[u8]) -> Bytes {
    join_tuple(&[Some(key), Some(value)]).into()
}
