//! Creates the tables before the faults begin.
//!
//! Node 1 founds the cluster alone, as in the real product. It adds the first members to the catalog and creates the
//! tables, whose rows then get their owners. After that, all nodes become members of the catalog's Raft group. Each
//! call of [`Simulation::set_up_tables`] looks at the current state and takes the next step.

use std::collections::BTreeMap;

use api::{
    Action, Column, ColumnKind, NewTable, NodeState, Principal, Resource, Schema, SchemaChange, Store,
};
use core_types::{ColumnId, NodeId, TableId};
use node::Members;

use super::TableIds;
use crate::{
    plan::{GC_GRACE_SECONDS, Scenario},
    run::Simulation,
    simulated_node::{CATALOG, SimulatedNode},
};

/// Name of the keyspace that contains all tables.
pub(super) const KEYSPACE: &str = "simulation";
/// Names of the tables, each with the type of its values.
const TABLES: [(&str, &str); 2] = [("cells", "blob"), ("counters", "counter")];

impl<N: SimulatedNode> Simulation<N> {
    /// Takes the next step towards the tables. Returns true if all nodes have them.
    pub(crate) fn set_up_tables(&mut self) -> bool {
        if self.has_tables_everywhere() {
            return true;
        }
        let Some(node) = &mut self.hosts[0].node else { return false };
        let Some(store) = node.row_store().cloned() else { return false };
        let (cluster, schema) = (store.catalog.cluster(), store.catalog.schema());
        let members = cluster.nodes.iter().filter(|node| node.state == NodeState::Active).count() as u64;
        if members < self.plan.first_members {
            (members + 1..=self.plan.first_members).for_each(|id| node.admit(NodeId(id), None));
        } else if let Some(change) = next_change(&schema, &self.plan) {
            change_schema(&store, change, &schema);
        } else {
            node.change(CATALOG, Members::of((1..=self.plan.nodes).map(NodeId)));
        }
        self.schedule_event_loop(0);
        false
    }

    /// Returns true if all nodes have the tables and are members of the catalog's group. Then also remembers the schema
    /// and the ids of the tables.
    fn has_tables_everywhere(&mut self) -> bool {
        let plan = &self.plan;
        let is_complete = |store: &Store| next_change(&store.catalog.schema(), plan).is_none();
        let mut stores = self.hosts.iter().map(|host| host.node.as_ref()?.row_store());
        if !stores.all(|store| store.is_some_and(is_complete)) || !self.all_vote_in_catalog() {
            return false;
        }
        let schema = self.hosts[0].node.as_ref().and_then(|node| Some(node.row_store()?.catalog.schema()));
        let Some(schema) = schema else { return false };
        let id_of = |(name, _)| schema.table(KEYSPACE, name).map_or(TableId(0), |table| table.id);
        let [rows, counters] = TABLES.map(id_of);
        self.rows.tables = TableIds { rows, counters };
        self.rows.schema = schema;
        true
    }
}

/// Returns the next change that the schema needs, or `None` if it contains all tables.
fn next_change(schema: &Schema, plan: &Scenario) -> Option<SchemaChange> {
    let Some(keyspace) = schema.keyspaces.get(KEYSPACE) else {
        let factor = plan.owners.to_string();
        let settings = [("class", "SimpleStrategy".to_owned()), ("replication_factor", factor)];
        return Some(SchemaChange::CreateKeyspace {
            name: KEYSPACE.to_owned(),
            replication: settings.map(|(name, value)| (name.to_owned(), value)).into(),
            durable_writes: true,
        });
    };
    let missing = TABLES.iter().zip(1..).find(|((name, _), _)| !keyspace.tables.contains_key(*name));
    let gc_grace = plan.purges.then(|| ("gc_grace_seconds".to_owned(), GC_GRACE_SECONDS.to_string()));
    missing.map(|((name, type_name), uuid)| {
        let options = gc_grace.into_iter().collect();
        SchemaChange::CreateTable(NewTable { options, ..new_table(name, type_name, uuid) })
    })
}

/// Returns the definition of a table. The catalog assigns the ids of the columns in their order, from 1 on.
fn new_table(name: &str, type_name: &str, uuid: u128) -> NewTable {
    let column = |name: &str, kind, type_name: &str| Column {
        id: ColumnId(0),
        name: name.to_owned(),
        kind,
        type_name: type_name.to_owned(),
    };
    NewTable {
        keyspace: KEYSPACE.to_owned(),
        name: name.to_owned(),
        columns: vec![
            column("key", ColumnKind::PartitionKey, "blob"),
            column("row", ColumnKind::Clustering { descending: false }, "blob"),
            column("a", ColumnKind::Regular, type_name),
            column("b", ColumnKind::Regular, type_name),
        ],
        options: BTreeMap::new(),
        uuid,
    }
}

/// Requests a change of the schema. The next step finds out whether it was made.
fn change_schema(store: &Store, change: SchemaChange, schema: &Schema) {
    if let Ok(permit) = store.authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster) {
        let (completion, _answer) = api::completion();
        store.catalog.change_schema(permit, change, schema, completion);
    }
}
