//! Plans the use of secondary indexes by a SELECT.
//!
//! [`GatheredRelations::index_use`] decides if the query needs `ALLOW FILTERING`. By Cassandra's rules, an index counts
//! as soon as it exists. [`usable`] returns the indexes that can find the rows. Such an index must already contain all
//! rows of the table.

use std::{iter, ops::Range};

use super::{GatheredRelations, PlannedClustering};
use crate::{
    cql_error::CqlError,
    planner::{IndexPlan, Predicate},
    sasi::SasiOptions,
    syntax::Operator,
    table_metadata::{IndexKind, IndexMetadata, IndexTarget, TableMetadata},
};

/// The degree to which the indexes of a table support a query, by Cassandra's rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IndexUse {
    /// Cassandra would not use an index.
    None,
    /// Indexes support all relations that the primary key does not cover.
    Sufficient,
    /// Indexes support only some of these relations, so the query needs `ALLOW FILTERING`.
    Insufficient,
}

impl GatheredRelations<'_> {
    /// Returns the degree to which the indexes of the table support the query, by Cassandra's rules. `is_scan` is true
    /// if the WHERE clause does not select partitions by their keys.
    ///
    /// # Errors
    /// Fails if an index would be used together with an IN relation on the partition key.
    pub(super) fn index_use(
        &self,
        is_scan: bool,
        clustering: &PlannedClustering,
    ) -> Result<IndexUse, CqlError> {
        let metadata = self.metadata;
        let keys = self.restricted_columns(0..metadata.partition_len);
        let rows = self.restricted_columns(metadata.partition_len..metadata.key_len());
        let values = self.restricted_columns(metadata.key_len()..metadata.columns.len());
        let has_index = |columns: &[usize]| columns.iter().any(|column| self.has_index(*column));
        if !has_index(&keys) && !has_index(&rows) && !has_index(&values) {
            return Ok(IndexUse::None);
        }
        // The clustering key selects rows without an index within partitions, and also within a range of tokens.
        let selects_partitions = !is_scan || (keys.is_empty() && self.token.is_some());
        let filters_clustering =
            !selects_partitions || clustering.rejection.is_some() || (is_scan && has_index(&rows));
        if !filters_clustering && values.is_empty() {
            return Ok(IndexUse::None);
        }
        let has_key_list = keys.iter().any(|column| self.columns[*column].list.is_some());
        if has_key_list && (!is_scan || self.token.is_none()) {
            return Err(CqlError::invalid(
                "Select on indexed columns and with IN clause for the PRIMARY KEY are not supported",
            ));
        }
        let mut filtered = values;
        if is_scan {
            filtered.extend(keys);
        }
        if filters_clustering {
            filtered.extend(rows);
        }
        Ok(if self.are_indexed(&filtered) { IndexUse::Sufficient } else { IndexUse::Insufficient })
    }

    /// Returns true if the table has an index that supports a relation on the column.
    pub(super) fn has_index(&self, column: usize) -> bool {
        self.metadata.indexes.iter().any(|index| self.is_supported(column, index))
    }

    fn restricted_columns(&self, columns: Range<usize>) -> Vec<usize> {
        columns.filter(|column| self.relation_kind(*column).is_some()).collect()
    }

    /// Returns true if this index supports a relation on the column.
    fn is_supported(&self, column: usize, index: &IndexMetadata) -> bool {
        let mut predicates = Vec::new();
        self.columns[column].predicates(column, &mut predicates);
        predicates.iter().any(|predicate| supports(index, predicate, self.metadata))
    }

    /// Returns true if no relation on these columns needs `ALLOW FILTERING`. Cassandra can combine storage-attached
    /// indexes with each other, but no other indexes. An index of another kind also supports only one CONTAINS,
    /// CONTAINS KEY or map entry relation on its column.
    fn are_indexed(&self, columns: &[usize]) -> bool {
        let (sai, others): (Vec<_>, Vec<_>) = self.metadata.indexes.iter().partition(|index| index.is_sai());
        let is_indexed = |column: usize, index: &IndexMetadata| {
            self.is_supported(column, index)
                && (index.is_sai() || self.columns[column].on_elements.len() <= 1)
        };
        let is_sufficient = |group: Vec<&IndexMetadata>| {
            columns.iter().all(|column| group.iter().any(|index| is_indexed(*column, index)))
        };
        iter::once(sai).chain(others.into_iter().map(|index| vec![index])).any(is_sufficient)
    }
}

/// Returns true if Cassandra can use an index for a predicate.
fn supports(index: &IndexMetadata, predicate: &Predicate, metadata: &TableMetadata) -> bool {
    if predicate.column() != index.column || matches!(index.kind, IndexKind::Vectors(_)) {
        return false;
    }
    match (predicate, index.target) {
        (Predicate::Compare { operator: Operator::Eq, .. }, IndexTarget::Value | IndexTarget::Full) => {
            index.sasi().is_none_or(SasiOptions::has_equality)
        }
        (Predicate::Contains { .. }, IndexTarget::Values)
        | (Predicate::ContainsKey { .. }, IndexTarget::Keys)
        | (Predicate::Entry { .. }, IndexTarget::Entries) => true,
        (Predicate::Compare { .. }, _) => index.has_ranges(metadata),
        (Predicate::Like { .. }, _) => index.sasi().is_some_and(SasiOptions::has_like),
        _ => false,
    }
}

/// Returns true if an index has an entry for each row that passes the filter `predicate`. An index with the exact values
/// does not find all rows if another index on the same column determines which values are equal.
fn finds_all(index: &IndexMetadata, predicate: &Predicate, metadata: &TableMetadata) -> bool {
    let has_own_equality = metadata.sasi(index.column).is_some_and(SasiOptions::has_own_equality);
    let has_same_equality = match metadata.folding(index.column, index.target) {
        Some(_) if matches!(predicate, Predicate::Like { .. }) => true,
        Some(_) => index.is_sai(),
        None => index.sasi().is_some() || !has_own_equality,
    };
    index.is_ready && supports(index, predicate, metadata) && has_same_equality
}

/// Returns the indexes that can find the rows of a table scan, at most one for each predicate.
pub(super) fn usable(predicates: &[Predicate], metadata: &TableMetadata) -> Vec<IndexPlan> {
    let plans = predicates.iter().enumerate().filter_map(|(position, predicate)| {
        let index = metadata.indexes.iter().position(|index| finds_all(index, predicate, metadata))?;
        Some(IndexPlan { index, predicate: position })
    });
    plans.collect()
}
