//! Creates and drops secondary indexes in the catalog's state.
//!
//! An index belongs to its table, but the name of an index is unique within the whole keyspace.

use std::{collections::BTreeMap, sync::Arc};

use api::{Index, Ring, StateChanges, Table};
use core_types::{Error, NodeId, TableId};

use crate::{
    durable_state,
    state::{CatalogState, check_name_length},
};

impl CatalogState {
    /// Adds an index to a table. The id of the index must be the next one after [`CatalogState::last_table`].
    pub(crate) fn create_index(
        &mut self,
        keyspace_name: &str,
        table_name: &str,
        index: Index,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        check_name_length(&index.name)?;
        let id = index.id;
        let keyspace = self.keyspace_mut(keyspace_name)?;
        let mut indexes = keyspace.tables.values().flat_map(|table| &table.indexes);
        if indexes.any(|other| other.name == index.name) {
            return Err(Error::already_exists(format!(
                "the index {keyspace_name}.{} already exists",
                index.name
            )));
        }
        let (keyspace, table) = self.table_mut(keyspace_name, table_name)?;
        let mut altered = Table::clone(table);
        let position = altered.indexes.partition_point(|other| other.name < index.name);
        altered.indexes.insert(position, index);
        durable_state::replace_table(keyspace, table, altered, changes)?;
        self.last_table = id.0;
        Ok(())
    }

    /// Records that `node` has built an index. The index is ready when all nodes that store rows of the keyspace
    /// have built it.
    pub(crate) fn set_index_ready(
        &mut self,
        keyspace_name: &str,
        table_name: &str,
        id: TableId,
        node: NodeId,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let ring = self.keyspace_mut(keyspace_name)?.ring.clone();
        let (keyspace, table) = self.table_mut(keyspace_name, table_name)?;
        let mut altered = Table::clone(table);
        let index = altered.indexes.iter_mut().find(|index| index.id == id).ok_or_else(|| {
            Error::not_found(format!("the table {keyspace_name}.{table_name} has no index with the id {id}"))
        })?;
        if !index.is_ready {
            index.built_on.insert(node);
            if is_built(index, &ring) {
                index.set_ready();
            }
        }
        durable_state::replace_table(keyspace, table, altered, changes)
    }

    /// Removes an index. Returns its id.
    pub(crate) fn drop_index(
        &mut self,
        keyspace_name: &str,
        name: &str,
        changes: &mut StateChanges,
    ) -> Result<TableId, Error> {
        let keyspace = self.keyspace_mut(keyspace_name)?;
        for table in keyspace.tables.values_mut() {
            if let Some(position) = table.indexes.iter().position(|index| index.name == name) {
                let mut altered = Table::clone(table);
                let index = altered.indexes.remove(position);
                durable_state::replace_table(keyspace.id, table, altered, changes)?;
                return Ok(index.id);
            }
        }
        Err(Error::not_found(format!("the index {keyspace_name}.{name} does not exist")))
    }
}

/// Adapts the unfinished indexes of a keyspace to its new ring. `before` is the previous one.
pub(crate) fn follow_ring(tables: &mut BTreeMap<String, Arc<Table>>, before: &Ring, ring: &Ring) {
    // A node without rows need not build an index: it creates each entry when it gets the row.
    let added = ring.regions.keys().filter(|node| !before.regions.contains_key(*node));
    let is_unfinished = |index: &Index| !index.is_ready;
    for table in tables.values_mut().filter(|table| table.indexes.iter().any(is_unfinished)) {
        for index in Arc::make_mut(table).indexes.iter_mut().filter(|index| is_unfinished(index)) {
            index.built_on.extend(added.clone());
            if is_built(index, ring) {
                index.set_ready();
            }
        }
    }
}

/// Returns whether all nodes that store rows have built an index.
fn is_built(index: &Index, ring: &Ring) -> bool {
    ring.regions.keys().all(|owner| index.built_on.contains(owner))
}

#[cfg(test)]
mod tests {
    use api::{NewTable, NodeState, SchemaChange};

    use super::*;
    use crate::placement::tests::node;

    /// Returns a state whose keyspace `s` has the tables `t` and `u`, with the ids 1 and 2.
    fn two_tables() -> CatalogState {
        let mut state = CatalogState::default();
        let keyspace =
            SchemaChange::CreateKeyspace { name: "s".into(), replication: [].into(), durable_writes: true };
        let table = |name: &str| {
            let (keyspace, name) = ("s".into(), name.into());
            SchemaChange::CreateTable(NewTable {
                keyspace,
                name,
                columns: Vec::new(),
                options: [].into(),
                uuid: 1,
            })
        };
        for change in [keyspace, table("t"), table("u")] {
            assert!(apply(&mut state, change).is_empty());
        }
        state
    }

    /// Applies a change that is possible. Returns the ids of the dropped data.
    fn apply(state: &mut CatalogState, change: SchemaChange) -> Vec<u64> {
        let dropped = state.change(&change, &mut StateChanges::new()).expect("the change is possible");
        dropped.into_iter().map(|id| id.0).collect()
    }

    fn create(table: &str, name: &str) -> SchemaChange {
        let (keyspace, table, name) = ("s".into(), table.into(), name.into());
        SchemaChange::CreateIndex { keyspace, table, name, target: "c".into(), options: [].into() }
    }

    fn set_ready(index: u64, node: u64) -> SchemaChange {
        let (keyspace, table) = ("s".into(), "t".into());
        SchemaChange::SetIndexReady { keyspace, table, index: TableId(index), node: NodeId(node) }
    }

    /// Returns name, id and readiness of each index of a table.
    fn indexes<'s>(state: &'s CatalogState, table: &str) -> Vec<(&'s str, u64, bool)> {
        let indexes = &state.keyspaces["s"].tables[table].indexes;
        indexes.iter().map(|index| (index.name.as_str(), index.id.0, index.is_ready)).collect()
    }

    #[test]
    fn truncating_a_table_empties_and_completes_its_indexes() {
        let mut state = two_tables();
        for change in [create("t", "b"), create("t", "a"), create("u", "c")] {
            assert!(apply(&mut state, change).is_empty());
        }
        assert_eq!(indexes(&state, "t"), [("a", 4, false), ("b", 3, false)]);
        assert!(apply(&mut state, set_ready(3, 1)).is_empty());
        assert_eq!(indexes(&state, "t"), [("a", 4, false), ("b", 3, true)]);
        let truncate = SchemaChange::TruncateTable { keyspace: "s".into(), name: "t".into() };
        assert_eq!(apply(&mut state, truncate), [1, 4, 3]);
        assert_eq!(indexes(&state, "t"), [("a", 7, true), ("b", 8, true)]);
        assert_eq!(indexes(&state, "u"), [("c", 5, false)]);
    }

    #[test]
    fn an_index_is_ready_when_all_owners_have_built_it() {
        let mut state = two_tables();
        let owners = [1, 2, 3].map(|node| (NodeId(node), String::new()));
        let keyspace = state.keyspace_mut("s").expect("the keyspace exists");
        Arc::make_mut(&mut keyspace.ring).regions = owners.into();
        assert!(apply(&mut state, create("t", "a")).is_empty());
        for (node, is_ready) in [(2, false), (2, false), (9, false), (1, false), (3, true), (1, true)] {
            assert!(apply(&mut state, set_ready(3, node)).is_empty());
            assert_eq!(indexes(&state, "t"), [("a", 3, is_ready)], "after node {node}");
        }
        assert!(state.keyspaces["s"].tables["t"].indexes[0].built_on.is_empty());
    }

    #[test]
    fn an_index_follows_the_ring() {
        let mut state = two_tables();
        assert!(apply(&mut state, create("t", "a")).is_empty());
        assert!(apply(&mut state, set_ready(3, 7)).is_empty());
        let ring = |owners: &[u64]| {
            let regions = owners.iter().map(|node| (NodeId(*node), String::new())).collect();
            Ring { regions, ..Ring::of_one(NodeId(1), String::new()) }
        };
        let mut tables = state.keyspaces["s"].tables.clone();
        follow_ring(&mut tables, &ring(&[1, 7]), &ring(&[1, 7, 8]));
        assert!(tables["t"].indexes[0].built_on.contains(&NodeId(8)), "node 8 has no rows yet");
        follow_ring(&mut tables, &ring(&[1, 7, 8]), &ring(&[7, 8]));
        assert!(tables["t"].indexes[0].is_ready, "node 1 stores no rows any more");
    }

    #[test]
    fn an_index_is_ready_if_only_a_node_remains_that_has_built_it() {
        let (mut state, mut changes) = (two_tables(), StateChanges::new());
        let survivor = node(1, "a", NodeState::Active);
        let mut register = |state: &mut CatalogState, cluster| {
            let registered = state.register(cluster, "c".to_owned(), survivor.clone(), &mut changes);
            registered.expect("the node may register");
        };
        register(&mut state, 5);
        let owners = [1, 2].map(|node| (NodeId(node), String::new()));
        let keyspace = state.keyspace_mut("s").expect("the keyspace exists");
        Arc::make_mut(&mut keyspace.ring).regions = owners.into();
        assert!(apply(&mut state, create("t", "a")).is_empty());
        assert!(apply(&mut state, set_ready(3, 1)).is_empty());
        assert_eq!(indexes(&state, "t"), [("a", 3, false)]);
        register(&mut state, 6);
        assert_eq!(indexes(&state, "t"), [("a", 3, true)], "node 2 was lost for good");
    }

    #[test]
    fn indexes_are_dropped_by_name_or_with_their_table_or_keyspace() {
        let mut state = two_tables();
        for change in [create("t", "a"), create("t", "b"), create("u", "c"), create("u", "d")] {
            assert!(apply(&mut state, change).is_empty());
        }
        let drop_index = SchemaChange::DropIndex { keyspace: "s".into(), name: "c".into() };
        assert_eq!(apply(&mut state, drop_index), [5]);
        let drop_table = SchemaChange::DropTable { keyspace: "s".into(), name: "t".into() };
        assert_eq!(apply(&mut state, drop_table), [1, 3, 4]);
        assert_eq!(apply(&mut state, SchemaChange::DropKeyspace { name: "s".into() }), [2, 6]);
    }

    #[test]
    fn an_index_name_is_unique_within_its_keyspace() {
        let mut state = two_tables();
        apply(&mut state, create("t", "a"));
        let rejected = state.change(&create("u", "a"), &mut StateChanges::new());
        assert_eq!(rejected.map_err(|error| error.kind), Err(core_types::ErrorKind::AlreadyExists));
    }
}
