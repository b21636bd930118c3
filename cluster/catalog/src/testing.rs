//! Test data for the tests of this crate and of those that use it.

use std::{collections::BTreeMap, sync::Arc};

use api::{Cluster, Keyspace, Locality, NodeDescriptor, NodeState, Ring, Schema, Table, VersionRange};
use core_types::{KeyspaceId, NodeId, TableId, Token};

/// Returns the ids of nodes with these numbers.
pub fn ids(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Returns a cluster of nodes with these states. The ids of the nodes count from 1.
pub fn cluster(states: &[NodeState]) -> Cluster {
    let node = |(id, state): (u64, &NodeState)| NodeDescriptor {
        id: NodeId(id),
        host_uuid: id.into(),
        locality: Locality::default(),
        state: *state,
        version_range: VersionRange::BUILD,
        tokens: vec![id as Token],
        addresses: [].into(),
        security: None,
    };
    Cluster {
        version: VersionRange::BUILD.max,
        nodes: (1..).zip(states).map(node).collect(),
        ..Cluster::default()
    }
}

/// Returns a schema with the table `t.t`. Its rows should be on two nodes, and their present owners are in `ring`.
pub fn schema(ring: Ring) -> Schema {
    let name = || "t".to_owned();
    let table = Table {
        id: TableId(1),
        uuid: 1,
        keyspace: name(),
        name: name(),
        columns: Vec::new(),
        options: BTreeMap::new(),
        dropped_columns: Vec::new(),
        indexes: Vec::new(),
    };
    let keyspace = Keyspace {
        id: KeyspaceId(1),
        name: name(),
        replication: [("replication_factor".to_owned(), "2".to_owned())].into(),
        durable_writes: true,
        ring: Arc::new(ring),
        tables: [(name(), Arc::new(table))].into(),
        types: BTreeMap::new(),
    };
    Schema { keyspaces: [(name(), Arc::new(keyspace))].into(), ..Schema::default() }
}

/// Returns a catalog without topics that counts as confirmed.
pub fn current(cluster: &Cluster, schema: &Schema) -> crate::CurrentCatalog {
    crate::CurrentCatalog {
        cluster: cluster.clone().into(),
        schema: schema.clone().into(),
        topics: Arc::default(),
    }
}
