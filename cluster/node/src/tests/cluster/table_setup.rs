//! Helpers for the tests of tables on several nodes.

use std::ops::RangeInclusive;

use api::{Column, ColumnKind, NewTable};
use core_types::token_of;

use super::*;

/// Number of ticks after which all nodes know that a node is dead.
pub(super) const DETECTION_TICKS: u32 = 40;
/// Number of ticks after which a node that has returned has everything that it has missed.
pub(super) const RECOVERY_TICKS: u32 = 100;

/// Returns the key of the partition to which [`write_number`] writes a number.
pub(super) fn key(number: u64) -> Bytes {
    Bytes::copy_from_slice(&number.to_le_bytes())
}

/// Writes a number through the node `id`, at the level ONE.
pub(super) fn write_number(cluster: &mut Cluster, id: u64, table: TableId, number: u64) {
    let answer = future_of(|done| power_cut::write(cluster.node(id).store(), table, number, done));
    cluster.run_until_idle();
    answer.result_now().unwrap();
}

impl Cluster {
    /// Creates a cluster of `size` nodes, all of which are in the catalog.
    pub(super) fn registered(seed: u64, size: u64, settings: Settings) -> Cluster {
        Cluster::registered_with(seed, size, settings, &[GroupId(0), TALLY_GROUP])
    }

    /// Works like [`Cluster::registered`], but the nodes create only these groups when they start.
    pub(super) fn registered_with(seed: u64, size: u64, settings: Settings, groups: &[GroupId]) -> Cluster {
        let mut cluster = Cluster::founded(seed, size, settings, groups);
        cluster.admit(2..=size);
        cluster
    }

    /// Works like [`Cluster::registered_with`], but only node 1 is in the catalog.
    pub(super) fn founded(seed: u64, size: u64, settings: Settings, groups: &[GroupId]) -> Cluster {
        // Only node 1 can become the leader, so it is also the first node that registers.
        let learners = (2..=size).map(NodeId).collect();
        let members = Members { learners, ..Members::of([NodeId(1)]) };
        let initial_members = groups.iter().map(|group| (*group, members.clone())).collect();
        let mut cluster = Cluster::with_groups(seed, size, initial_members, settings);
        cluster.run_ticks(20);
        cluster
    }

    /// Adds nodes to the catalog.
    pub(super) fn admit(&mut self, ids: RangeInclusive<u64>) {
        for id in ids {
            self.node(1).admit(NodeId(id), None);
            self.run_ticks(2);
        }
    }

    /// Creates a cluster of `size` nodes with a table. Each of its rows is stored by `factor` nodes.
    pub(super) fn with_table(seed: u64, size: u64, factor: u32) -> (Cluster, TableId) {
        let mut cluster = Cluster::registered(seed, size, tiny());
        let table = cluster.create_table(&[("replication_factor", factor.to_string().as_str())]);
        (cluster, table)
    }

    /// Creates a keyspace with these replication settings, and a table in it. Returns the id of the table.
    pub(super) fn create_table(&mut self, replication: &[(&str, &str)]) -> TableId {
        let replication =
            replication.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let keyspace = SchemaChange::CreateKeyspace { name: "s".into(), replication, durable_writes: true };
        let column =
            |name: &str, kind| Column { id: ColumnId(0), name: name.into(), kind, type_name: "blob".into() };
        let table = SchemaChange::CreateTable(NewTable {
            keyspace: "s".into(),
            name: "t".into(),
            columns: vec![column("k", ColumnKind::PartitionKey), column("a", ColumnKind::Regular)],
            options: BTreeMap::new(),
            uuid: 1,
        });
        [keyspace, table].into_iter().for_each(|change| self.change_schema(change));
        power_cut::table(self.node(1).store()).unwrap()
    }

    /// Changes the schema through node 1.
    pub(super) fn change_schema(&mut self, change: SchemaChange) {
        let store = self.node(1).store().clone();
        let (done, answer) = completion();
        let permit = permit(&store, Action::Alter, Resource::Cluster);
        store.catalog.change_schema(permit, change, &store.catalog.schema(), done);
        self.run_ticks(5);
        answer.result_now().unwrap();
    }

    /// Creates an index on the column `a`. Returns its id.
    pub(super) fn create_index(&mut self) -> TableId {
        self.change_schema(SchemaChange::CreateIndex {
            keyspace: "s".to_owned(),
            table: "t".to_owned(),
            name: "i".to_owned(),
            target: "a".to_owned(),
            options: BTreeMap::new(),
        });
        let schema = self.node(1).store().catalog.schema();
        schema.table("s", "t").unwrap().indexes[0].id
    }

    /// Returns the nodes that should store a partition.
    pub(super) fn owners(&mut self, partition: &[u8]) -> Vec<u64> {
        let schema = self.node(1).store().catalog.schema();
        let range = schema.keyspaces["s"].ring.range_of(token_of(partition));
        range.owners.iter().map(|owner| owner.0).collect()
    }
}
