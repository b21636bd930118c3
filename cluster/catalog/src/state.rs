//! Holds the catalog's state in memory and applies changes of the schema.
//!
//! Every method that changes the state in memory also adds the change to the durable state ([`durable_state`]). A
//! rejected change modifies neither of them. Changes of indexes are in [`indexes`](crate::indexes), those of roles in
//! [`roles`](crate::roles), and those of nodes and groups in [`nodes_and_groups`](crate::nodes_and_groups) and
//! [`announced_nodes`](crate::announced_nodes). If rows move to other nodes, [`ring_change`](crate::ring_change)
//! contains the steps.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{
    AccessRules, AnnouncedNode, Column, GroupDescriptor, Index, Keyspace, NewTable, NodeDescriptor,
    ResourceName, Ring, Schema, SchemaChange, StateChanges, Table, TableAlteration, Topics, UserType,
};
use core_types::{ColumnId, Encoder, Error, ErrorKind, KeyspaceId, TableId, token_of};
use serde::{Deserialize, Serialize};

use crate::{
    durable_state,
    ring_placement::{self, is_settled},
    schema_hash, table_alteration,
};

/// Maximum length of a name, in bytes. All protocols have much lower limits, and a key of the state store may be
/// longer.
const MAX_NAME_BYTES: usize = 1024;

/// Maximum number of fields of a user-defined type. A protocol may store each field under its index, as a u16.
const MAX_FIELDS: usize = u16::MAX as usize;

/// The catalog's state. Its record omits objects such as nodes, keyspaces and roles, which have their own records.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct CatalogState {
    /// Number that increases with every change of the schema.
    pub(crate) epoch: u64,
    /// Highest keyspace id assigned so far. Ids are never reused.
    pub(crate) last_keyspace: u64,
    /// Highest id assigned so far to the data of a table or index.
    pub(crate) last_table: u64,
    /// Highest node id assigned so far.
    pub(crate) last_node: u64,
    /// Highest role id assigned so far. A login with a dropped role is therefore never valid again.
    pub(crate) last_role: u64,
    /// Number of partitions of topics that were created so far. Their ids are never reused.
    #[serde(default)]
    pub(crate) created_partitions: u64,
    /// Id of the cluster; 0 until its first node has registered.
    pub(crate) cluster: u128,
    pub(crate) cluster_name: String,
    /// Cluster version, which every node supports; 0 until the first node has registered.
    pub(crate) version: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restoration: Option<api::Restoration>,
    /// Lowest leader epoch of all partitions since the last restoration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) first_leader_epoch: Option<i32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) backup: Option<api::BackupSchedule>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) stopped_backup: Option<api::BackupSchedule>,
    /// Nodes by ascending id. Removed nodes are kept, so that their ids are never reused.
    #[serde(skip)]
    pub(crate) nodes: Vec<NodeDescriptor>,
    /// Nodes that were announced and have not joined yet, by ascending id.
    #[serde(skip)]
    pub(crate) announced_nodes: Vec<AnnouncedNode>,
    /// Raft groups by ascending id.
    #[serde(skip)]
    pub(crate) groups: Vec<GroupDescriptor>,
    #[serde(skip)]
    pub(crate) keyspaces: BTreeMap<String, Arc<Keyspace>>,
    #[serde(skip)]
    pub(crate) topics: Arc<Topics>,
    /// Volumes of objects, by their numbers.
    #[serde(skip)]
    pub(crate) volumes: Arc<[api::ReplicaSet]>,
    /// Ranges, by their numbers from 1 on.
    #[serde(skip)]
    pub(crate) ranges: Arc<[api::ReplicaSet]>,
    /// Roles and their permissions.
    #[serde(skip)]
    pub(crate) access: Arc<AccessRules>,
    /// Cluster settings that differ from their defaults.
    #[serde(skip)]
    pub(crate) settings: BTreeMap<String, String>,
}

impl CatalogState {
    /// Applies a change of the schema. Returns the tables and indexes whose data must be dropped.
    ///
    /// # Errors
    /// If the change contradicts the current schema, for example because a table already exists.
    pub(crate) fn change(
        &mut self,
        change: &SchemaChange,
        changes: &mut StateChanges,
    ) -> Result<Vec<TableId>, Error> {
        let mut dropped = Vec::new();
        match change {
            SchemaChange::CreateKeyspace { name, replication, durable_writes } => {
                self.create_keyspace(name, replication, *durable_writes, changes)?;
            }
            SchemaChange::AlterKeyspace { name, replication, durable_writes } => {
                self.alter_keyspace(name, replication.as_ref(), *durable_writes, changes)?;
            }
            SchemaChange::DropKeyspace { name } => dropped = self.drop_keyspace(name, changes)?,
            SchemaChange::CreateTable(new_table) => self.create_table(new_table, changes)?,
            SchemaChange::AlterTable { keyspace, name, alteration } => {
                self.alter_table(keyspace, name, alteration, changes)?;
            }
            SchemaChange::DropTable { keyspace, name } => {
                dropped = self.drop_table(keyspace, name, changes)?;
            }
            SchemaChange::TruncateTable { keyspace, name } => {
                dropped = self.truncate_table(keyspace, name, changes)?;
            }
            SchemaChange::CreateType { keyspace, user_type } => {
                self.create_type(keyspace, user_type, changes)?;
            }
            SchemaChange::AlterType { keyspace, before, fields } => {
                self.alter_type(keyspace, before, fields, changes)?;
            }
            SchemaChange::DropType { keyspace, name } => self.drop_type(keyspace, name, changes)?,
            SchemaChange::CreateIndex { keyspace, table, name, target, options } => {
                let index = Index {
                    id: TableId(self.last_table + 1),
                    name: name.clone(),
                    target: target.clone(),
                    options: options.clone(),
                    is_ready: false,
                    built_on: BTreeSet::new(),
                };
                self.create_index(keyspace, table, index, changes)?;
            }
            SchemaChange::SetIndexReady { keyspace, table, index, node } => {
                self.set_index_ready(keyspace, table, *index, *node, changes)?;
            }
            SchemaChange::DropIndex { keyspace, name } => {
                dropped.push(self.drop_index(keyspace, name, changes)?);
            }
            SchemaChange::ChangeAccess(change) => self.change_access(change, changes)?,
        }
        self.epoch += 1;
        durable_state::put_counters(self, changes);
        Ok(dropped)
    }

    fn create_keyspace(
        &mut self,
        name: &str,
        replication: &BTreeMap<String, String>,
        durable_writes: bool,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        check_name_length(name)?;
        if self.keyspaces.contains_key(name) {
            return Err(Error::already_exists(format!("the keyspace {name} already exists")));
        }
        let ring = self.place_ring(replication, 1);
        self.last_keyspace += 1;
        let keyspace = Keyspace {
            id: KeyspaceId(self.last_keyspace),
            name: name.to_owned(),
            replication: replication.clone(),
            durable_writes,
            ring,
            tables: BTreeMap::new(),
            types: BTreeMap::new(),
        };
        durable_state::put_keyspace(&keyspace, changes);
        self.keyspaces.insert(name.to_owned(), Arc::new(keyspace));
        Ok(())
    }

    fn alter_keyspace(
        &mut self,
        name: &str,
        replication: Option<&BTreeMap<String, String>>,
        durable_writes: Option<bool>,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let current = self.keyspaces.get(name).ok_or_else(|| keyspace_not_found(name))?;
        let mut altered = Keyspace::clone(current);
        if let Some(replication) = replication {
            altered.ring = self.new_ring(current, replication);
            altered.replication.clone_from(replication);
        }
        if let Some(durable_writes) = durable_writes {
            altered.durable_writes = durable_writes;
        }
        durable_state::replace_keyspace(self, altered, changes)
    }

    /// Returns the ring of a keyspace just after a client has chosen other replication settings. If rows must move to
    /// other nodes, the ring stays the same, and then follows the settings step by step.
    fn new_ring(&self, keyspace: &Keyspace, replication: &BTreeMap<String, String>) -> Arc<Ring> {
        let ring = &keyspace.ring;
        let placed = ring_placement::place(&self.nodes, replication, ring.version);
        if !keyspace.tables.is_empty() {
            let next = ring_placement::joint(ring, placed);
            let moves_rows = ring.change.is_some() || next.change.is_some();
            return if moves_rows { ring.clone() } else { Arc::new(next) };
        }
        if placed.ranges == ring.ranges {
            return Arc::new(Ring { replication: replication.clone(), ..Ring::clone(ring) });
        }
        Arc::new(placed)
    }

    fn place_ring(&self, replication: &BTreeMap<String, String>, version: u64) -> Arc<Ring> {
        Arc::new(ring_placement::place(&self.nodes, replication, version))
    }

    fn drop_keyspace(&mut self, name: &str, changes: &mut StateChanges) -> Result<Vec<TableId>, Error> {
        let keyspace = self.keyspaces.remove(name).ok_or_else(|| keyspace_not_found(name))?;
        for table in keyspace.tables.keys() {
            durable_state::delete_table(keyspace.id, table, changes);
        }
        for user_type in keyspace.types.keys() {
            durable_state::delete_type(keyspace.id, user_type, changes);
        }
        durable_state::delete_keyspace(keyspace.id, changes);
        self.remove_grants(&ResourceName::Keyspace(name.to_owned()), changes);
        Ok(keyspace.tables.values().flat_map(|table| table.data_ids()).collect())
    }

    fn create_table(&mut self, new_table: &NewTable, changes: &mut StateChanges) -> Result<(), Error> {
        check_name_length(&new_table.name)?;
        let id = TableId(self.last_table + 1);
        self.update_ring(&new_table.keyspace)?;
        let keyspace = self.keyspace_mut(&new_table.keyspace)?;
        if keyspace.tables.contains_key(&new_table.name) {
            return Err(Error::already_exists(format!(
                "the table {}.{} already exists",
                new_table.keyspace, new_table.name
            )));
        }
        let columns = new_table.columns.iter().zip(1..);
        let table = Table {
            id,
            uuid: new_table.uuid,
            keyspace: new_table.keyspace.clone(),
            name: new_table.name.clone(),
            columns: columns.map(|(column, id)| Column { id: ColumnId(id), ..column.clone() }).collect(),
            options: new_table.options.clone(),
            dropped_columns: Vec::new(),
            indexes: Vec::new(),
        };
        if keyspace.tables.is_empty() {
            durable_state::put_keyspace(keyspace, changes);
        }
        durable_state::put_table(keyspace.id, &table, changes);
        keyspace.tables.insert(new_table.name.clone(), Arc::new(table));
        self.last_table = id.0;
        Ok(())
    }

    /// Chooses the nodes of a keyspace again if it has no tables yet, because nodes may have joined.
    fn update_ring(&mut self, name: &str) -> Result<(), Error> {
        let keyspace = self.keyspaces.get(name).ok_or_else(|| keyspace_not_found(name))?;
        if keyspace.tables.is_empty() {
            let ring = self.place_ring(&keyspace.replication, keyspace.ring.version);
            self.keyspace_mut(name)?.ring = ring;
        }
        Ok(())
    }

    fn alter_table(
        &mut self,
        keyspace_name: &str,
        name: &str,
        alteration: &TableAlteration,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let (keyspace, table) = self.table_mut(keyspace_name, name)?;
        let altered = table_alteration::apply(alteration, table)?;
        durable_state::replace_table(keyspace, table, altered, changes)
    }

    fn drop_table(
        &mut self,
        keyspace_name: &str,
        name: &str,
        changes: &mut StateChanges,
    ) -> Result<Vec<TableId>, Error> {
        let keyspace = self.keyspace_mut(keyspace_name)?;
        let table = keyspace.tables.remove(name).ok_or_else(|| table_not_found(keyspace_name, name))?;
        durable_state::delete_table(keyspace.id, name, changes);
        self.remove_grants(&ResourceName::Table(keyspace_name.to_owned(), name.to_owned()), changes);
        self.end_ring_change(keyspace_name, changes)?;
        Ok(table.data_ids().collect())
    }

    /// Ends the change of a keyspace's owners if the keyspace has no tables any more, and therefore no rows that could
    /// move.
    fn end_ring_change(&mut self, name: &str, changes: &mut StateChanges) -> Result<(), Error> {
        let keyspace = self.keyspaces.get(name).ok_or_else(|| keyspace_not_found(name))?;
        if keyspace.tables.is_empty() && !is_settled(keyspace) {
            let ring = self.place_ring(&keyspace.replication, keyspace.ring.version + 1);
            let keyspace = self.keyspace_mut(name)?;
            keyspace.ring = ring;
            durable_state::put_keyspace(keyspace, changes);
        }
        Ok(())
    }

    /// Truncates a table by giving it and its indexes new ids, under which they have no data yet. Returns the old ids.
    fn truncate_table(
        &mut self,
        keyspace_name: &str,
        name: &str,
        changes: &mut StateChanges,
    ) -> Result<Vec<TableId>, Error> {
        let new_id = self.last_table + 1;
        let (keyspace, table) = self.table_mut(keyspace_name, name)?;
        let old_ids: Vec<TableId> = table.data_ids().collect();
        let mut truncated = Table::clone(table);
        truncated.id = TableId(new_id);
        for (index, new_id) in truncated.indexes.iter_mut().zip(new_id + 1..) {
            index.id = TableId(new_id);
            // An index without entries is complete if the table has no rows.
            index.set_ready();
        }
        durable_state::replace_table(keyspace, table, truncated, changes)?;
        self.last_table += old_ids.len() as u64;
        Ok(old_ids)
    }

    fn create_type(
        &mut self,
        keyspace_name: &str,
        user_type: &UserType,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        check_name_length(&user_type.name)?;
        let keyspace = self.keyspace_mut(keyspace_name)?;
        if keyspace.types.contains_key(&user_type.name) {
            return Err(Error::already_exists(format!(
                "the type {keyspace_name}.{} already exists",
                user_type.name
            )));
        }
        put_type(keyspace, user_type.clone(), changes)
    }

    /// Replaces the fields of a type, provided that the type is still the same as `before`.
    fn alter_type(
        &mut self,
        keyspace_name: &str,
        before: &UserType,
        fields: &[(String, String)],
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let keyspace = self.keyspace_mut(keyspace_name)?;
        let name = &before.name;
        let current = keyspace.types.get(name).ok_or_else(|| type_not_found(keyspace_name, name))?;
        if **current != *before {
            return Err(Error::new(
                ErrorKind::Conflict,
                format!("another client has changed the type {keyspace_name}.{name} at the same time"),
            ));
        }
        put_type(keyspace, UserType { name: name.clone(), fields: fields.to_vec() }, changes)
    }

    fn drop_type(
        &mut self,
        keyspace_name: &str,
        name: &str,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let keyspace = self.keyspace_mut(keyspace_name)?;
        keyspace.types.remove(name).ok_or_else(|| type_not_found(keyspace_name, name))?;
        durable_state::delete_type(keyspace.id, name, changes);
        Ok(())
    }

    pub(crate) fn keyspace_mut(&mut self, name: &str) -> Result<&mut Keyspace, Error> {
        self.keyspaces.get_mut(name).map(Arc::make_mut).ok_or_else(|| keyspace_not_found(name))
    }

    /// Returns a table that is to be changed, and the id of its keyspace.
    pub(crate) fn table_mut(
        &mut self,
        keyspace_name: &str,
        name: &str,
    ) -> Result<(KeyspaceId, &mut Arc<Table>), Error> {
        let keyspace = self.keyspace_mut(keyspace_name)?;
        let table = keyspace.tables.get_mut(name).ok_or_else(|| table_not_found(keyspace_name, name))?;
        Ok((keyspace.id, table))
    }

    /// Returns the schema that is published to the rest of the node.
    pub(crate) fn schema(&self) -> Schema {
        Schema {
            epoch: self.epoch,
            definitions_epoch: self.epoch,
            version: self.version(),
            keyspaces: self.keyspaces.clone(),
            access: self.access.clone(),
        }
    }

    /// Returns a hash of the schema in the form of a UUID (version 3). Clients reload the schema when this value
    /// changes. Truncating a table does not change the hash, because clients need not reload the schema then.
    fn version(&self) -> u128 {
        let mut out = Encoder::new();
        for keyspace in self.keyspaces.values() {
            out.str(&keyspace.name);
            out.varint(keyspace.id.0);
            schema_hash::put_map(&mut out, &keyspace.replication);
            out.u8(u8::from(keyspace.durable_writes));
            out.varint(keyspace.tables.len() as u64);
            for table in keyspace.tables.values() {
                schema_hash::put_definition(&mut out, table);
            }
            for user_type in keyspace.types.values() {
                schema_hash::put_user_type(&mut out, user_type);
            }
        }
        let mut bytes = out.into_vec();
        let high = token_of(&bytes) as u64;
        bytes.push(1);
        let digest = u128::from(high) << 64 | u128::from(token_of(&bytes) as u64);
        digest & !(0xf << 76) & !(0x3 << 62) | (3 << 76) | (2 << 62)
    }
}

pub(crate) fn check_name_length(name: &str) -> Result<(), Error> {
    if name.len() > MAX_NAME_BYTES {
        return Err(Error::invalid(format!("a name may have at most {MAX_NAME_BYTES} bytes")));
    }
    Ok(())
}

/// Adds a type to a keyspace, or replaces the type with the same name.
fn put_type(keyspace: &mut Keyspace, user_type: UserType, changes: &mut StateChanges) -> Result<(), Error> {
    if user_type.fields.len() > MAX_FIELDS {
        return Err(Error::invalid(format!("a type may have at most {MAX_FIELDS} fields")));
    }
    durable_state::put_type(keyspace.id, &user_type, changes);
    keyspace.types.insert(user_type.name.clone(), Arc::new(user_type));
    Ok(())
}

fn table_not_found(keyspace: &str, name: &str) -> Error {
    Error::not_found(format!("the table {keyspace}.{name} does not exist"))
}

fn type_not_found(keyspace: &str, name: &str) -> Error {
    Error::not_found(format!("the type {keyspace}.{name} does not exist"))
}

fn keyspace_not_found(name: &str) -> Error {
    Error::not_found(format!("the keyspace {name} does not exist"))
}

#[cfg(test)]
mod tests {
    use api::ColumnKind;

    use super::*;

    #[test]
    fn the_version_is_the_same_as_before_types_and_indexes_existed() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        let mut version_after = |change: SchemaChange| {
            state.change(&change, &mut changes).expect("the change is possible");
            state.version()
        };
        let (keyspace, name) = (|| "s".to_owned(), || "t".to_owned());
        let column = |name: &str, kind| Column {
            id: ColumnId(0),
            name: name.to_owned(),
            kind,
            type_name: "int".to_owned(),
        };
        let columns = vec![column("a", ColumnKind::PartitionKey), column("b", ColumnKind::Regular)];
        version_after(SchemaChange::CreateKeyspace {
            name: keyspace(),
            replication: [("class".to_owned(), "S".to_owned())].into(),
            durable_writes: true,
        });
        let new_table = NewTable { keyspace: keyspace(), name: name(), columns, options: [].into(), uuid: 9 };
        let version = version_after(SchemaChange::CreateTable(new_table));
        assert_eq!(version, 0xd345_f1ee_bc6d_3f76_a8dd_5c5d_6aeb_b36a);

        let user_type = UserType { name: name(), fields: Vec::new() };
        assert_ne!(version_after(SchemaChange::CreateType { keyspace: keyspace(), user_type }), version);
        assert_eq!(version_after(SchemaChange::DropType { keyspace: keyspace(), name: name() }), version);

        let create_index = SchemaChange::CreateIndex {
            keyspace: keyspace(),
            table: name(),
            name: name(),
            target: "b".to_owned(),
            options: [].into(),
        };
        assert_ne!(version_after(create_index), version);
        assert_eq!(version_after(SchemaChange::DropIndex { keyspace: keyspace(), name: name() }), version);
    }
}
