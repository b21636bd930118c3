//! Tells the operator when the replicas of each table were last compared.

use std::collections::{BTreeMap, BTreeSet};

use core_types::{NodeId, TableId};

use super::{Repairer, schedule::RangeState};

/// State of a table's replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableRepairStatus {
    pub table: TableId,
    /// Name of the keyspace that contains the table.
    pub keyspace: String,
    pub name: String,
    /// `true` if this node stores rows of the table that other nodes store too. The next two fields are about these
    /// rows.
    pub is_shared: bool,
    /// Number of seconds since the oldest of the latest complete repair sessions began. `None` if a range has had none
    /// since this node has started.
    pub compared_seconds_ago: Option<u64>,
    /// Nodes that did not take part in the latest sessions, so that these were incomplete. Ascending.
    pub absent: Vec<NodeId>,
    /// Number of deleted and expired rows that this node keeps on disk. While a node is absent, this number grows,
    /// because such rows are not purged.
    pub deletions: u64,
}

impl Repairer {
    /// Returns the state of all tables, ordered by keyspace and name.
    pub fn status(&self) -> Vec<TableRepairStatus> {
        let schema = self.context.published.schema();
        let now_micros = self.context.clock.wall_micros();
        let schedule = self.schedule();
        let mut tables = Vec::new();
        for table in schema.tables() {
            let ranges: Vec<&RangeState> = schedule.states_of(table.id).collect();
            // `None` is the minimum if a range has had no complete session.
            let oldest = ranges.iter().map(|range| range.completed_micros).min().flatten();
            let absent: BTreeSet<NodeId> = ranges.iter().flat_map(|range| &range.absent).copied().collect();
            tables.push(TableRepairStatus {
                table: table.id,
                keyspace: table.keyspace.clone(),
                name: table.name.clone(),
                is_shared: !ranges.is_empty(),
                compared_seconds_ago: oldest.map(|began| now_micros.saturating_sub(began) / 1_000_000),
                absent: absent.into_iter().collect(),
                deletions: self.rows_on_disk(table.id).1,
            });
        }
        tables
    }

    /// Updates the gauges that are computed only when metrics are requested.
    pub fn update_gauges(&self) {
        let cluster = self.context.published.cluster();
        let others = cluster.remaining_nodes().filter(|node| node.id != self.local);
        let mut incomplete: BTreeMap<NodeId, u32> = others.map(|node| (node.id, 0)).collect();
        for table in self.status() {
            for node in &table.absent {
                *incomplete.entry(*node).or_default() += 1;
            }
        }
        for (node, tables) in incomplete {
            let node = node.to_string();
            metrics::gauge!("holdfast_tables_waiting_for_node", "node" => node).set(f64::from(tables));
        }
    }
}
