//! The definitions of partitioned tables (ADR 63).
//!
//! A partition is a table with storage of its own. Each of its columns has the same position as in the partitioned table.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use sql_syntax::ast::PartitionStrategy;

use super::{DatabaseSchema, ForeignKey, Index, IndexedColumn, Table};

/// Maximum number of partitioned tables above a partition.
pub(crate) const MAX_PARTITION_DEPTH: usize = 16;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Partitioning {
    pub(crate) strategy: PartitionStrategy,
    pub(crate) key: Vec<IndexedColumn>,
    /// See [`Index::follows_collations`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) follows_collations: bool,
    /// The bound of each partition, by its OID.
    pub(crate) partitions: BTreeMap<u32, PartitionBound>,
}

/// Says which values of the key belong to a partition. The values have their stored form.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum PartitionBound {
    /// Takes the rows that no other partition takes.
    Default,
    /// The first key, and the first key after the partition.
    Range([Vec<RangeLimit<Vec<u8>>>; 2]),
    List(Vec<Vec<u8>>),
    Hash {
        modulus: i64,
        remainder: i64,
    },
}

/// One column of a key that limits a range.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum RangeLimit<T> {
    MinValue,
    Value(T),
    MaxValue,
}

/// Links a partition to its partitioned table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Parentage {
    pub(crate) parent: u32,
    /// Maps the OID of each index, check, foreign key and trigger of the parent to that of the partition's copy.
    pub(crate) copies: BTreeMap<u32, u32>,
}

impl Table {
    /// Lists the OIDs of the table's own partitions.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = u32> {
        self.partitioning.iter().flat_map(|partitioning| partitioning.partitions.keys().copied())
    }

    pub(crate) fn remove_partition(&mut self, oid: u32) {
        if let Some(partitioning) = &mut self.partitioning {
            partitioning.partitions.remove(&oid);
        }
    }

    /// Returns the partition key as the columns of an index. A table without partitions has none.
    pub(crate) fn partition_key(&self) -> Index {
        Index {
            columns: self.partitioning.iter().flat_map(|partitioning| partitioning.key.clone()).collect(),
            follows_collations: self.partitioning.as_ref().is_some_and(|own| own.follows_collations),
            ..Index::default()
        }
    }

    /// Returns the OID of the parent's index, check, foreign key or trigger of which this one is a copy.
    pub(crate) fn original_of(&self, copy: u32) -> Option<u32> {
        self.partition_of
            .as_ref()?
            .copies
            .iter()
            .find(|(_, own)| **own == copy)
            .map(|(original, _)| *original)
    }

    pub(crate) fn copy_of(&self, original: u32) -> Option<u32> {
        self.partition_of.as_ref()?.copies.get(&original).copied()
    }
}

impl DatabaseSchema {
    /// Lists the partitions of a table, their partitions, and so on. Each comes after its parent.
    pub(crate) fn descendants(&self, table: &Table) -> Vec<&Arc<Table>> {
        let children =
            |table: &Table| Vec::from_iter(table.partitions().filter_map(|oid| self.tables.get(&oid)));
        let (mut all, mut next) = (children(table), 0);
        while let Some(partition) = all.get(next) {
            all.extend(children(partition));
            next += 1;
        }
        all
    }

    /// Lists a table and its descendants.
    pub(crate) fn with_descendants<'a>(&'a self, table: &'a Arc<Table>) -> Vec<&'a Arc<Table>> {
        [vec![table], self.descendants(table)].concat()
    }

    /// Lists the descendants that have rows.
    pub(crate) fn leaves(&self, table: &Table) -> Vec<&Arc<Table>> {
        self.descendants(table).into_iter().filter(|partition| partition.partitioning.is_none()).collect()
    }

    /// Lists the indexes that have the entries of an index, each with its table. Those of newer partitions come first.
    pub(crate) fn stored_indexes<'a>(&'a self, table: &'a Table, index: u32) -> Vec<(&'a Table, &'a Index)> {
        let (mut pending, mut found) = (vec![(table, index)], Vec::new());
        while let Some((table, index)) = pending.pop() {
            found.extend(
                table.index(index).filter(|_| table.partitioning.is_none()).map(|index| (table, index)),
            );
            let partitions = table.partitions().filter_map(|oid| self.tables.get(&oid));
            pending
                .extend(partitions.filter_map(|partition| Some((&**partition, partition.copy_of(index)?))));
        }
        found
    }

    /// Lists the foreign keys that may refer to rows of a table: its own, and those of its ancestors.
    pub(crate) fn references_to_rows<'a>(
        &'a self,
        table: &'a Table,
    ) -> impl Iterator<Item = (&'a Arc<Table>, &'a ForeignKey)> {
        [table.oid]
            .into_iter()
            .chain(self.ancestors(table).map(|ancestor| ancestor.oid))
            .flat_map(|oid| self.references_to(oid))
    }

    pub(crate) fn parent_of(&self, table: &Table) -> Option<&Arc<Table>> {
        self.tables.get(&table.partition_of.as_ref()?.parent)
    }

    /// Lists the parent of a partition, its parent, and so on.
    pub(crate) fn ancestors(&self, table: &Table) -> impl Iterator<Item = &Arc<Table>> {
        std::iter::successors(self.parent_of(table), |child| self.parent_of(child))
    }
}
