//! Updates the tables of this node when the catalog changes.
//!
//! New tables become usable before the new schema is published, and dropped tables stay usable until afterwards. So if a
//! request fails because its table id is unknown, the new schema is already published. It contains the new id if the
//! table was truncated or created again. Writes also create the entries of an index as long as queries may use it.

use std::sync::Arc;

use api::Schema;
use catalog::CatalogObserver;
use core_types::TableId;

use crate::{
    context::TablesContext,
    host::TablesEvent,
    table_info::{data_table, tables_of},
};

impl CatalogObserver for TablesContext {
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
            self.post(TablesEvent::SchemaChanged);
        }
        self.schema_waiters.on_published(schema.epoch);
    }

    fn on_table_dropped(&self, table: TableId) {
        self.drop_table(table);
    }

    /// This node has data of removed tables if it got the catalog's state as a snapshot instead of applying the
    /// removal, or if it stopped before it had dropped the data.
    fn on_restored(&self, last: TableId) {
        for table in self.store.tables() {
            // A table with a higher id was not removed. The node will soon apply the entry that creates it.
            let owner = data_table(table);
            if owner <= last && self.check_table(owner).is_err() {
                self.schedule_table_drop(table);
            }
        }
        self.wake_maintenance();
    }
}
