//! Defines [`TableMetadata`], the definition of a table for the planner and the executor.
//!
//! Stored tables and system tables, whose rows are computed, have the same kind of metadata. Therefore the same planner
//! and executor can handle both.

use std::{borrow::Cow, collections::BTreeMap, fmt, iter, sync::Arc};

use api::{ColumnKind, DroppedColumn, Index, Keyspace, Schema, Table};
use core_types::{ColumnId, TableId};
use runtime::sync::RwLock;

use crate::cql_error::CqlError;
pub(crate) use crate::syntax::IndexTarget;
use crate::{
    sai::{Similarity, TextFolding},
    sasi::SasiOptions,
    types::{CqlType, Native},
};

/// Name of the index option in the catalog that stores Cassandra's kind of the index: `COMPOSITES` or `CUSTOM`.
pub(crate) const INDEX_KIND: &str = "kind";
/// Name of the index option in the catalog that stores the class after `USING` in the index's definition. Indexes of
/// the default kind do not have this option.
pub(crate) const INDEX_CLASS: &str = "class_name";
/// Value of [`INDEX_CLASS`] for SASI indexes. Storage-attached indexes have other values.
pub(crate) const SASI_CLASS: &str = "org.apache.cassandra.index.sasi.SASIIndex";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ColumnMetadata {
    /// Id of the column in the store. In a system table, the position of the column, counted from 1.
    pub(crate) id: ColumnId,
    pub(crate) name: Arc<str>,
    pub(crate) ty: CqlType,
    pub(crate) kind: ColumnKind,
}

impl ColumnMetadata {
    /// Returns true if rows store the column's value as several elements instead of one cell.
    pub(crate) fn is_multi_cell(&self) -> bool {
        self.ty.is_multi_cell()
    }

    /// Returns true if the column is part of the primary key.
    pub(crate) fn is_key(&self) -> bool {
        matches!(self.kind, ColumnKind::PartitionKey | ColumnKind::Clustering { .. })
    }

    /// Returns true if this is a clustering column in descending order.
    pub(crate) fn is_descending(&self) -> bool {
        matches!(self.kind, ColumnKind::Clustering { descending: true })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct IndexMetadata {
    /// Id of the index's entries in the store, which changes when the table is truncated.
    pub(crate) id: TableId,
    pub(crate) name: Arc<str>,
    /// Index of the column in [`TableMetadata::columns`].
    pub(crate) column: usize,
    pub(crate) target: IndexTarget,
    pub(crate) kind: IndexKind,
    /// True if the index has an entry for every row. Queries must not use an index that is not ready.
    pub(crate) is_ready: bool,
}

/// The kind of an index, which determines the relations that the index supports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum IndexKind {
    /// Cassandra's default kind, `legacy_local_table`.
    Legacy,
    /// A storage-attached index (SAI). Such indexes also support ranges, and a query can use several of them.
    Sai(Option<TextFolding>),
    /// A storage-attached index on vectors. It has no entries, because `ORDER BY … ANN OF` reads all rows.
    Vectors(Similarity),
    /// A SASI index, which also supports LIKE or ranges.
    Sasi(SasiOptions),
}

impl IndexMetadata {
    fn of(index: &Index, metadata: &TableMetadata) -> Result<IndexMetadata, CqlError> {
        let indexed = crate::syntax::parse_index_target(&index.target)?;
        let missing = || CqlError::Invalid(format!("the column of the index {} does not exist", index.name));
        let column = metadata.find(&indexed.column).ok_or_else(missing)?;
        let kind = match index.options.get(INDEX_CLASS).map(String::as_str) {
            None => IndexKind::Legacy,
            Some(SASI_CLASS) => {
                IndexKind::Sasi(SasiOptions::read(&index.options, &metadata.columns[column].ty)?)
            }
            Some(_) if matches!(metadata.columns[column].ty, CqlType::Vector(..)) => {
                IndexKind::Vectors(Similarity::read(&index.options)?)
            }
            Some(_) => IndexKind::Sai(TextFolding::read(&index.options)?),
        };
        Ok(IndexMetadata {
            id: index.id,
            name: index.name.as_str().into(),
            column,
            target: indexed.target,
            kind,
            is_ready: index.is_ready,
        })
    }

    pub(crate) fn value_type(&self, metadata: &TableMetadata) -> CqlType {
        self.target.value_type(&metadata.columns[self.column].ty)
    }

    /// Returns the options of a SASI index, and `None` for other indexes.
    pub(crate) fn sasi(&self) -> Option<&SasiOptions> {
        match &self.kind {
            IndexKind::Sasi(options) => Some(options),
            _ => None,
        }
    }

    pub(crate) fn is_sai(&self) -> bool {
        matches!(self.kind, IndexKind::Sai(_) | IndexKind::Vectors(_))
    }

    /// Returns the terms under which the index finds a value. Most indexes have only the value itself.
    pub(crate) fn terms<'v>(&self, value: &'v [u8]) -> Box<dyn Iterator<Item = Cow<'v, [u8]>> + 'v> {
        match &self.kind {
            IndexKind::Sasi(options) => options.terms(value),
            IndexKind::Sai(Some(folding)) => Box::new(iter::once(folding.apply(value).into())),
            IndexKind::Vectors(_) => Box::new(iter::empty()),
            IndexKind::Legacy | IndexKind::Sai(None) => Box::new(iter::once(Cow::Borrowed(value))),
        }
    }

    /// Returns true if the index supports `<`, `<=`, `>` and `>=`.
    pub(crate) fn has_ranges(&self, metadata: &TableMetadata) -> bool {
        let without_ranges = [Native::Ascii, Native::Boolean, Native::Text, Native::Uuid];
        let native = metadata.columns[self.column].ty.native();
        match &self.kind {
            IndexKind::Legacy | IndexKind::Vectors(_) => false,
            IndexKind::Sai(_) => {
                self.target == IndexTarget::Value
                    && native.is_some_and(|native| !without_ranges.contains(&native))
            }
            IndexKind::Sasi(options) => options.has_ranges(),
        }
    }

    /// Returns true if queries can search the index for a range of values, because it supports ranges or LIKE.
    pub(crate) fn has_range_searches(&self, metadata: &TableMetadata) -> bool {
        self.has_ranges(metadata) || self.sasi().is_some_and(SasiOptions::has_like)
    }
}

impl IndexTarget {
    /// Returns the data type of the values that an index with this target contains. `column` is the type of the indexed
    /// column. An entry of a map is indexed as a tuple of its key and value.
    pub(crate) fn value_type(self, column: &CqlType) -> CqlType {
        match (self, column) {
            (IndexTarget::Keys, CqlType::Map(key, _)) => CqlType::clone(key),
            (IndexTarget::Values, CqlType::List(value) | CqlType::Set(value) | CqlType::Map(_, value)) => {
                CqlType::clone(value)
            }
            (IndexTarget::Entries, CqlType::Map(key, value)) => {
                CqlType::Tuple(vec![CqlType::clone(key), CqlType::clone(value)])
            }
            _ => column.clone(),
        }
    }
}

/// Returns true if a stored table is a counter table, in which all columns outside the primary key are counters. A
/// counter table remains one when its last counter is dropped.
pub(crate) fn is_counter_table(table: &Table) -> bool {
    let counter = CqlType::Native(Native::Counter).to_string();
    table.present_and_dropped_columns().any(|column| column.type_name == counter)
}

/// Returns the columns that were dropped from a table, by name. If several columns with the same name were dropped,
/// only the last of them counts.
pub(crate) fn dropped_columns(table: &Table) -> BTreeMap<&str, &DroppedColumn> {
    table.dropped_columns.iter().map(|dropped| (dropped.column.name.as_str(), dropped)).collect()
}

/// The definition of a table.
///
/// Columns are in the order of `SELECT *`: partition key, clustering key, static columns, regular columns. Static
/// columns are sorted by name, and so are regular columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TableMetadata {
    pub(crate) keyspace: Arc<str>,
    pub(crate) name: Arc<str>,
    /// Id of the table's data in the store, which changes when the table is truncated. `None` for a system table.
    pub(crate) id: Option<TableId>,
    /// Id by which clients know the table. Truncating the table does not change this id. 0 for a system table.
    pub(crate) uuid: u128,
    pub(crate) columns: Vec<ColumnMetadata>,
    /// Number of partition key columns, which are the first of `columns`.
    pub(crate) partition_len: usize,
    /// Number of clustering key columns, which follow the partition key.
    pub(crate) clustering_len: usize,
    /// Table option `default_time_to_live`, in seconds. 0 means that rows do not expire.
    pub(crate) default_ttl_seconds: u32,
    /// True if queries may filter this table without `ALLOW FILTERING`, as with Cassandra's virtual tables.
    pub(crate) implicit_filtering: bool,
    pub(crate) has_static: bool,
    /// True if this is a counter table: see [`is_counter_table`].
    pub(crate) is_counter: bool,
    /// Secondary indexes of the table, sorted by name.
    pub(crate) indexes: Vec<IndexMetadata>,
    by_name: BTreeMap<Arc<str>, usize>,
}

impl TableMetadata {
    /// Returns the metadata of a system table. `columns` has the name, kind and CQL type of each column. Key columns
    /// must be in key order; the order of other columns does not matter.
    ///
    /// # Errors
    /// Fails if a column's type is not valid CQL.
    pub(crate) fn define<'a>(
        keyspace: &str,
        name: &str,
        columns: impl IntoIterator<Item = (&'a str, ColumnKind, &'a str)>,
    ) -> Result<TableMetadata, CqlError> {
        let mut parsed = Vec::new();
        for (name, kind, ty) in columns {
            parsed.push(ColumnMetadata { id: ColumnId(0), name: name.into(), ty: CqlType::parse(ty)?, kind });
        }
        let mut table = TableMetadata::new(keyspace, name, None, parsed);
        for (index, column) in table.columns.iter_mut().enumerate() {
            column.id = ColumnId(index as u32 + 1);
        }
        table.implicit_filtering = matches!(keyspace, "system_views" | "system_virtual_schema");
        Ok(table)
    }

    /// Returns the metadata of a table that is stored in `keyspace`.
    ///
    /// # Errors
    /// Fails if a column's type or an index's target is not valid CQL, or refers to a type or column that does not
    /// exist. A type may be missing if one client dropped the type while another client created a table with it.
    pub(crate) fn of(keyspace: &Keyspace, table: &Table) -> Result<TableMetadata, CqlError> {
        let mut columns = Vec::with_capacity(table.columns.len());
        for column in &table.columns {
            columns.push(ColumnMetadata {
                id: column.id,
                name: column.name.as_str().into(),
                ty: CqlType::parse(&column.type_name)?.with_user_types(&keyspace.name, &keyspace.types)?,
                kind: column.kind,
            });
        }
        let mut metadata = TableMetadata::new(&table.keyspace, &table.name, Some(table.id), columns);
        let ttl = table.options.get("default_time_to_live").and_then(|ttl| ttl.parse().ok());
        metadata.default_ttl_seconds = ttl.unwrap_or(0);
        metadata.uuid = table.uuid;
        metadata.is_counter = is_counter_table(table);
        let indexes = table.indexes.iter().map(|index| IndexMetadata::of(index, &metadata));
        metadata.indexes = indexes.collect::<Result<_, _>>()?;
        Ok(metadata)
    }

    fn new(
        keyspace: &str,
        name: &str,
        id: Option<TableId>,
        mut columns: Vec<ColumnMetadata>,
    ) -> TableMetadata {
        let rank = |column: &ColumnMetadata| match column.kind {
            ColumnKind::PartitionKey => 0,
            ColumnKind::Clustering { .. } => 1,
            ColumnKind::Static => 2,
            ColumnKind::Regular => 3,
        };
        columns.sort_by(|a, b| {
            let by_name = || if a.is_key() { std::cmp::Ordering::Equal } else { a.name.cmp(&b.name) };
            rank(a).cmp(&rank(b)).then_with(by_name)
        });
        TableMetadata {
            keyspace: keyspace.into(),
            name: name.into(),
            id,
            uuid: 0,
            partition_len: columns.iter().filter(|column| rank(column) == 0).count(),
            clustering_len: columns.iter().filter(|column| rank(column) == 1).count(),
            default_ttl_seconds: 0,
            implicit_filtering: false,
            has_static: columns.iter().any(|column| column.kind == ColumnKind::Static),
            is_counter: false,
            indexes: Vec::new(),
            by_name: columns.iter().enumerate().map(|(i, column)| (column.name.clone(), i)).collect(),
            columns,
        }
    }

    pub(crate) fn partition(&self) -> &[ColumnMetadata] {
        &self.columns[..self.partition_len]
    }

    pub(crate) fn clustering(&self) -> &[ColumnMetadata] {
        &self.columns[self.partition_len..self.key_len()]
    }

    /// Returns the number of primary key columns.
    pub(crate) fn key_len(&self) -> usize {
        self.partition_len + self.clustering_len
    }

    pub(crate) fn is_static(&self, index: usize) -> bool {
        self.columns[index].kind == ColumnKind::Static
    }

    /// Returns the options of the SASI index on the column with this index, or `None` if there is no such index.
    pub(crate) fn sasi(&self, column: usize) -> Option<&SasiOptions> {
        self.indexes.iter().filter(|index| index.column == column).find_map(IndexMetadata::sasi)
    }

    /// Returns the changes that a storage-attached index makes to the texts in this part of a column.
    pub(crate) fn folding(&self, column: usize, target: IndexTarget) -> Option<TextFolding> {
        let mut own = self.indexes.iter().filter(|index| (index.column, index.target) == (column, target));
        own.find_map(|index| if let IndexKind::Sai(folding) = index.kind { folding } else { None })
    }

    /// Returns the index of a column in `columns`, or `None` if there is no column of that name.
    pub(crate) fn find(&self, name: &str) -> Option<usize> {
        self.by_name.get(name).copied()
    }

    /// Returns the index of a column in `columns`.
    ///
    /// # Errors
    /// Fails if there is no column of that name.
    pub(crate) fn column(&self, name: &str) -> Result<usize, CqlError> {
        self.find(name).ok_or_else(|| {
            CqlError::Invalid(format!(
                "Undefined column name {} in table {self}",
                crate::syntax::quoted_name(name)
            ))
        })
    }
}

/// Caches the metadata of tables until a keyspace changes. The catalog stores column types as text, and parsing the
/// types of a table takes as long as parsing a statement.
#[derive(Default)]
pub(crate) struct TableMetadataCache(RwLock<(u64, BTreeMap<TableId, Arc<TableMetadata>>)>);

impl TableMetadataCache {
    /// Returns the metadata of a table in `keyspace`. `epoch` is the [`Schema::definitions_epoch`] of the schema that
    /// contains `keyspace` and `table`.
    ///
    /// # Errors
    /// See [`TableMetadata::of`].
    pub(crate) fn get(
        &self,
        epoch: u64,
        keyspace: &Keyspace,
        table: &Table,
    ) -> Result<Arc<TableMetadata>, CqlError> {
        if let Some(metadata) = self.known(epoch, table.id) {
            return Ok(metadata);
        }
        let metadata = Arc::new(TableMetadata::of(keyspace, table)?);
        let mut cache = self.0.write();
        if cache.0 < epoch {
            *cache = (epoch, BTreeMap::new());
        }
        // A statement that began before a schema change may still ask for metadata of the older epoch. Do not cache
        // such metadata.
        if cache.0 == epoch {
            cache.1.insert(table.id, metadata.clone());
        }
        Ok(metadata)
    }

    /// Returns the metadata of the table with this id, or `None` if `schema` does not contain it.
    ///
    /// # Errors
    /// See [`TableMetadata::of`].
    pub(crate) fn find(&self, schema: &Schema, id: TableId) -> Result<Option<Arc<TableMetadata>>, CqlError> {
        if let Some(metadata) = self.known(schema.definitions_epoch, id) {
            return Ok(Some(metadata));
        }
        let found = schema.keyspaces.values().find_map(|keyspace| {
            let table = keyspace.tables.values().find(|table| table.id == id)?;
            Some(self.get(schema.definitions_epoch, keyspace, table))
        });
        found.transpose()
    }

    fn known(&self, epoch: u64, id: TableId) -> Option<Arc<TableMetadata>> {
        let cache = self.0.read();
        cache.1.get(&id).filter(|_| cache.0 == epoch).cloned()
    }
}

impl fmt::Display for TableMetadata {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.keyspace, self.name)
    }
}
