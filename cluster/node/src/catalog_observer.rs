//! Keeps the tables of this node in step with the catalog.
//!
//! New tables become usable before the new schema is published, and dropped tables stay usable until afterwards. So if a
//! request fails because its table id is unknown, the new schema is already published. It contains the new id if the
//! table was truncated or created again. Writes also create the entries of an index as long as queries may use it.

use std::{collections::BTreeMap, sync::Arc};

use api::{ReplicationFactors, Schema, Table};
use catalog::CatalogObserver;
use core_types::{ColumnId, NodeId, TableId};

use crate::{
    context::{NodeContext, TableInfo},
    event_loop::Event,
    paxos::data_table,
    tables::batch_log_record::{BATCH_LOG, batch_log_info},
};

impl CatalogObserver for NodeContext {
    fn before_publishing(&self, schema: &Schema) {
        let mut both = self.all_tables();
        for (table, mut info) in tables_of(schema, self.published.local) {
            if !info.has_indexes && both.get(&table).is_some_and(|before| before.has_indexes) {
                Arc::make_mut(&mut info).has_indexes = true;
            }
            both.insert(table, info);
        }
        self.publish_tables(schema.epoch, both);
    }

    fn after_publishing(&self, schema: &Schema, before: &Schema) {
        self.publish_tables(schema.epoch, tables_of(schema, self.published.local));
        if self.can_have_peers && schema.version != before.version {
            self.post(Event::SendHeartbeats);
        }
        self.schema_waiters.on_published(schema.epoch);
    }

    fn on_table_dropped(&self, table: TableId) {
        self.drop_table(table);
    }

    /// This node has data of removed tables if it got the catalog's state as a snapshot instead of applying the
    /// removal, or if it stopped before it had dropped the data.
    fn on_restored(&self, last: TableId) {
        for table in self.tables.tables() {
            // A table with a higher id was not removed. The node will soon apply the entry that creates it.
            let owner = data_table(table);
            if owner <= last && self.check_table(owner).is_err() {
                self.schedule_table_drop(table);
            }
        }
        self.maintenance.notify();
    }
}

/// Default time for which a table keeps its tombstones, in seconds. A tombstone is needed until all replicas have it,
/// and until no writes with older timestamps can arrive. The value is the default of Cassandra's `gc_grace_seconds`.
const DELETIONS_KEPT_SECONDS: u64 = 864_000;

/// Returns the properties of all tables, of all indexes, whose entries are stored like rows, and of the batch log.
/// `local` is this node.
fn tables_of(schema: &Schema, local: NodeId) -> BTreeMap<TableId, Arc<TableInfo>> {
    let mut infos = BTreeMap::from([(BATCH_LOG, Arc::new(batch_log_info(local)))]);
    for keyspace in schema.keyspaces.values() {
        let ring = &keyspace.ring;
        let is_changing = ring.change.is_some() || !ring.former_owners.is_empty();
        let of_keyspace = TableInfo {
            factors: ReplicationFactors::of(&ring.replication),
            new_factors: ring.change.as_ref().map(|change| ReplicationFactors::of(&change.replication)),
            has_replicas: is_changing || ring.ranges.iter().any(|range| range.owners.len() > 1),
            deletions_kept_seconds: 0,
            dropped_columns: Arc::default(),
            ring: ring.clone(),
            is_only_here: ring.has_only(local),
            index_of: None,
            has_indexes: false,
        };
        for table in keyspace.tables.values() {
            let of_table = TableInfo {
                deletions_kept_seconds: deletions_kept_seconds(table),
                dropped_columns: dropped_columns(table),
                has_indexes: !table.indexes.is_empty(),
                ..of_keyspace.clone()
            };
            infos.insert(table.id, Arc::new(of_table));
            // An index may purge deletions at once: queries find out which entries are outdated. A deletion that is
            // kept for longer than those of the table could even hide an entry that the table needs again.
            let of_index = Arc::new(TableInfo { index_of: Some(table.id), ..of_keyspace.clone() });
            infos.extend(table.indexes.iter().map(|index| (index.id, of_index.clone())));
        }
    }
    infos
}

fn deletions_kept_seconds(table: &Table) -> u64 {
    let kept = table.options.get("gc_grace_seconds").and_then(|kept| kept.parse().ok());
    kept.unwrap_or(DELETIONS_KEPT_SECONDS)
}

/// Returns the ids of the columns that were removed from a table, ascending.
fn dropped_columns(table: &Table) -> Arc<[ColumnId]> {
    let mut ids: Vec<ColumnId> = table.dropped_columns.iter().map(|dropped| dropped.column.id).collect();
    ids.sort_unstable();
    ids.into()
}
