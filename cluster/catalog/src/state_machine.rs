//! Implements the catalog's state machine: applies commands to the state and publishes the result on this node.

use std::sync::Arc;

use api::{Keyspace, ReadTier, Schema, SchemaEvent, StateChanges, StateMachine, StateStore, VersionRange};
use bytes::Bytes;
use core_types::{Error, TableId};

use crate::{
    command::{CatalogCommand, encode_result},
    durable_state, outdated_plan,
    published::PublishedCatalog,
    roles::memory_bytes_of,
    state::CatalogState,
};

/// Maximum size of a command, in bytes. The values that a command writes are hardly larger than the command itself, and
/// must fit into the state store.
const MAX_COMMAND_BYTES: usize = StateChanges::MAX_VALUE_BYTES / 2;

/// Memory of a partition, including its replica if this node has it, in bytes.
pub const PARTITION_BYTES: usize = 6 << 10;

/// Updates a node's tables when the catalog changes. The event loop calls the methods, so they must not wait.
pub trait CatalogObserver: Send + Sync {
    /// Makes the new tables of `schema` usable. Dropped tables must stay usable until the schema is published.
    fn before_publishing(&self, schema: &Schema);

    /// Stops using the tables and indexes that `schema` does not contain. `before` is the previous schema.
    fn after_publishing(&self, schema: &Schema, before: &Schema);

    /// Drops the data of a table or index. The schema without it is already published.
    fn on_table_dropped(&self, table: TableId);

    /// Drops the data of removed tables, after the state was read from the disk or from a snapshot. `last` is the
    /// highest table id that this state has assigned.
    fn on_restored(&self, last: TableId);
}

/// The catalog's state machine, which publishes every new state.
pub struct CatalogStateMachine {
    state: CatalogState,
    published: Arc<PublishedCatalog>,
    observer: Arc<dyn CatalogObserver>,
    version_range: VersionRange,
}

impl CatalogStateMachine {
    /// Creates an empty catalog for a node that supports the cluster versions in `version_range`.
    pub fn new(
        published: Arc<PublishedCatalog>,
        observer: Arc<dyn CatalogObserver>,
        version_range: VersionRange,
    ) -> CatalogStateMachine {
        CatalogStateMachine { state: CatalogState::default(), published, observer, version_range }
    }

    /// Executes a command. Returns the id that it assigned, or 0.
    fn run(&mut self, command: CatalogCommand, changes: &mut StateChanges) -> Result<u64, Error> {
        let state = &mut self.state;
        let mut assigned = 0;
        match command {
            CatalogCommand::ChangeSchema { change, fingerprint, author } => {
                outdated_plan::check(fingerprint, &change, &state.keyspaces)?;
                let dropped = state.change_by(author, &change, changes)?;
                let schema = self.publish();
                // The data is dropped only after the new schema is published. So a reader that finds a table empty can
                // check whether the table still exists.
                dropped.into_iter().for_each(|table| self.observer.on_table_dropped(table));
                self.published.announce(SchemaEvent { change, schema });
                return Ok(0);
            }
            CatalogCommand::RegisterNode { cluster, cluster_name, node } => {
                state.register(cluster, cluster_name, node, changes)?;
            }
            CatalogCommand::RegisterRestoredNode { cluster, restoration, time_ms, node } => {
                state.register_restored(cluster, restoration, time_ms, node, changes)?;
            }
            CatalogCommand::SetBackup { cluster, schedule } => {
                state.set_backup(cluster, schedule, changes)?
            }
            CatalogCommand::JoinNode { node, replaces } => assigned = state.join(node, replaces, changes)?.0,
            CatalogCommand::RemoveNode { id, groups, accepted, successor } => {
                assigned = state.remove_node(id, &groups, accepted, successor, changes)?
            }
            CatalogCommand::DefineGroup { id, name, creator } => {
                state.define_group(id, name, creator, changes)?
            }
            CatalogCommand::SetPlacement { group, wanted } => state.set_placement(group, wanted, changes)?,
            CatalogCommand::RaiseVersion(version) => state.raise_version(version, changes)?,
            CatalogCommand::SetNodeState { id, state: node_state } => {
                state.set_node_state(id, node_state, changes)?
            }
            CatalogCommand::DecommissionNodes(ids) => state.decommission_all(&ids, changes)?,
            CatalogCommand::ShrinkCluster { remaining, running } => {
                state.shrink_to(remaining, &running, changes)?
            }
            CatalogCommand::SetSetting { name, value } => state.set(name, value, changes)?,
            CatalogCommand::AnnounceNode { address, is_learner } => {
                assigned = state.announce_node(address, is_learner, changes)?.0
            }
            CatalogCommand::SetNodeAddress { id, address } => state.set_node_address(id, address, changes)?,
            CatalogCommand::StepRing { keyspace, version, step } => {
                state.step_ring(keyspace, version, step, changes)?
            }
            CatalogCommand::ChangeTopics(change) => {
                state.change_topics(change, changes)?;
                self.publish_topics_and_cluster();
                return Ok(0);
            }
            CatalogCommand::MoveReplicas(steps) => {
                state.move_partitions(steps, changes);
                self.publish_topics_and_cluster();
                return Ok(0);
            }
            CatalogCommand::CreateVolumes(replicas) => state.add_volumes(0, replicas, changes)?,
            CatalogCommand::AddVolumes { existing, replicas } => {
                state.add_volumes(existing, replicas, changes)?
            }
            CatalogCommand::CreateRange { store, number, replicas } => {
                state.create_range(store, number, replicas, changes)?
            }
            CatalogCommand::AcceptLostRanges => state.accept_lost_ranges(api::RangeStore::Sql, changes)?,
            CatalogCommand::AcceptLostObjects => {
                state.accept_lost_ranges(api::RangeStore::Objects, changes)?
            }
            CatalogCommand::RestoreBackup(records) => {
                *state = durable_state::restore_backup(state, &records, changes)?;
            }
        }
        self.publish();
        Ok(assigned)
    }

    /// Publishes the state, and returns the new schema.
    fn publish(&self) -> Arc<Schema> {
        let published = &self.published;
        let (before, mut schema) = (published.schema(), self.state.schema());
        if has_same_definitions(&schema, &before) {
            schema.definitions_epoch = before.definitions_epoch;
        }
        let schema = Arc::new(schema);
        self.observer.before_publishing(&schema);
        published.publish_schema(schema.clone());
        self.publish_topics_and_cluster();
        self.observer.after_publishing(&schema, &before);
        schema
    }

    fn publish_topics_and_cluster(&self) {
        self.published.publish_first_leader_epoch(self.state.first_leader_epoch.unwrap_or(0));
        self.published.publish_topics(self.state.topics.clone());
        self.published.publish_cluster(self.state.cluster(self.published.local));
    }
}

/// Returns whether two schemas have the same keyspaces, apart from the nodes that store the rows. While rows move, the
/// catalog changes again and again, but the statements of clients need not be planned again.
fn has_same_definitions(schema: &Schema, before: &Schema) -> bool {
    let is_same = |(one, other): (&Arc<Keyspace>, &Arc<Keyspace>)| {
        Arc::ptr_eq(one, other) || Keyspace { ring: other.ring.clone(), ..Keyspace::clone(one) } == **other
    };
    schema.keyspaces.len() == before.keyspaces.len()
        && schema.keyspaces.values().zip(before.keyspaces.values()).all(is_same)
}

impl StateMachine for CatalogStateMachine {
    fn apply(&mut self, _index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error> {
        let result = match CatalogCommand::decode(entry) {
            // The size limit does not apply to backups, because they contain many keyspaces and tables.
            Ok(command)
                if entry.len() > MAX_COMMAND_BYTES
                    && !matches!(command, CatalogCommand::RestoreBackup(_)) =>
            {
                Err(Error::invalid(format!(
                    "a change of the catalog may have at most {MAX_COMMAND_BYTES} bytes"
                )))
            }
            Ok(command) => self.run(command, changes),
            // The command comes from a newer build. Every replica that cannot decode it returns the same error.
            Err(error) => Err(Error::invalid(error.to_string())),
        };
        Ok(encode_result(&result).into())
    }

    fn restore(&mut self, state: Arc<dyn StateStore>) -> Result<(), Error> {
        let mut records = state.scan(&[], None, ReadTier::Disk)?.map(|record| record.map_err(Error::from));
        self.state = durable_state::restore(&mut records)?;
        // After a downgrade, this build may not support the cluster's version, and could misread the state.
        self.state.check_version(self.version_range)?;
        self.publish();
        self.observer.on_restored(TableId(self.state.last_table));
        Ok(())
    }

    fn memory_bytes(&self) -> usize {
        // People write schemas by hand, so they are small. A rough estimate for each table, index and type is enough.
        let keyspaces = self.state.keyspaces.values();
        let bytes_of = |keyspace: &Arc<Keyspace>| {
            let indexes: usize = keyspace.tables.values().map(|table| table.indexes.len()).sum();
            256 + keyspace.tables.len() * 2048 + (keyspace.types.len() + indexes) * 512
        };
        let roles = self.state.access.roles.values();
        let topics_bytes = self.state.topics.partitions() * PARTITION_BYTES;
        keyspaces.map(bytes_of).sum::<usize>()
            + topics_bytes
            + roles.map(|role| memory_bytes_of(role)).sum::<usize>()
    }
}
