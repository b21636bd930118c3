//! Methods that only tests and the simulator need: they change the nodes in the catalog without the protocol for
//! joining, and read what a single node stores.

use std::collections::BTreeSet;

use api::{FoundBatches, LOGS_LISTENER, NodeDescriptor, NodeState, Page, ReplicaSet, Topic};
use bytes::Bytes;
use catalog::{
    CatalogCommand, CommandProposer,
    replica_moves::{MoveAction, MoveStep},
};
use core_types::{Error, GroupId, Mutation, NodeId, TableId};
use lsm::{
    ReadSpec, TableStore,
    tree::{GcHorizon, ReadTier},
};
use tables::{batch_log_record::BatchRecord, table_info::BATCH_LOG};

use crate::{
    AdvertisedAddresses, DamagedFile, FileCheck, Finding, ManualNode, scrubber::service::ScrubRequest, verify,
};

impl ManualNode {
    /// Returns the addresses of a node that takes partitions of topics.
    pub fn broker_addresses() -> AdvertisedAddresses {
        [(LOGS_LISTENER.to_owned(), ([0; 4].into(), 0))].into()
    }

    /// Adds a node to the catalog, as if it had joined the cluster and started. Its host UUID must be the same number
    /// as its id. The catalog assigns ids in ascending order, so the nodes must be added in this order, beginning with
    /// this one. The new node takes the place of the node `replaces`, which is removed. Repeating a call does no harm.
    pub fn admit(&self, id: NodeId, replaces: Option<NodeId>) {
        let addresses = self.store().catalog.cluster().nodes.first().map(|first| first.addresses.clone());
        let own = self.node_core.describe(addresses.unwrap_or_default());
        let node = NodeDescriptor { id, host_uuid: id.0.into(), ..own };
        let register = CatalogCommand::RegisterNode {
            cluster: self.node_core.identity.cluster,
            cluster_name: self.node_core.context.settings.cluster_name.clone(),
            node: node.clone(),
        };
        // The first node does not join, so one command fails.
        self.propose_command(&CatalogCommand::JoinNode { node, replaces });
        self.propose_command(&register);
    }

    /// Repeats the registration of this node's start, which may have been lost.
    pub fn register_again(&self, addresses: AdvertisedAddresses) {
        drop(self.node_core.register(self.node_core.describe(addresses)));
    }

    /// Sets the state of a node in the catalog. A node that is being decommissioned gives its rows to other nodes.
    /// Repeating a call does no harm.
    pub fn set_node_state(&self, id: NodeId, state: NodeState) {
        self.propose_command(&CatalogCommand::SetNodeState { id, state });
    }

    /// Begins to move a partition to the nodes `target`.
    pub fn move_partition(&self, topic: &Topic, partition: usize, target: Vec<NodeId>) {
        let ReplicaSet { group, moves, .. } = &topic.partitions[partition];
        let action = MoveAction::Begin(target);
        let step = MoveStep { topic: Some(topic.id), partition, group: *group, number: moves.number, action };
        self.propose_command(&CatalogCommand::MoveReplicas(vec![step]));
    }

    /// Begins to move the range at this position of the catalog's list to the nodes `target`.
    pub fn move_range(&self, position: usize, target: Vec<NodeId>) {
        let cluster = self.store().catalog.cluster();
        let ReplicaSet { group, moves, .. } = &cluster.ranges[position];
        let step = MoveStep {
            topic: None,
            partition: position,
            group: *group,
            number: moves.number,
            action: MoveAction::Begin(target),
        };
        self.propose_command(&CatalogCommand::MoveReplicas(vec![step]));
    }

    /// Lets all nodes check their files, unless they know this id.
    pub fn check_files(&self, id: u64) {
        self.node_core.ask_scrubbers(&ScrubRequest::Check(id), api::on_completion(drop));
    }

    /// Like [`ManualNode::check_files`], but only on this node. Returns the progress.
    pub fn check_own_files(&self, id: u64) -> FileCheck {
        self.node_core.ask_own_scrubber(&ScrubRequest::Check(id))
    }

    /// Returns the files in which [`verify`] finds faults.
    ///
    /// # Panics
    /// If it cannot list them.
    pub fn faulty_files(&self) -> BTreeSet<String> {
        let mut files = BTreeSet::new();
        let mut note = |finding| {
            if let Finding::Fault { file, .. } = finding {
                files.insert(file);
            }
        };
        verify(&self.node_core.catalog.reporter.disk, &mut note)
            .expect("a running node has a data directory");
        files
    }

    /// Returns the files of this node that are known to be damaged.
    pub fn damaged_files(&self) -> Vec<DamagedFile> {
        self.node_core.context.damage.report()
    }

    /// Returns the offsets and the batches of a partition as this node stores them.
    pub fn stored_batches(&self, partition: GroupId) -> Result<FoundBatches, Error> {
        self.event_loop.partitions().stored_batches(partition)
    }

    /// Proposes a command to the catalog. The caller sees the result in the catalog.
    fn propose_command(&self, command: &CatalogCommand) {
        let (completion, _answer) = api::completion();
        self.node_core.catalog.propose_command(command, completion);
    }

    /// Returns the live rows of a partition as this node stores them, without asking other nodes.
    pub fn stored_rows(&self, table: TableId, key: Bytes, now_seconds: u32) -> Result<Page, Error> {
        let spec = ReadSpec::partition(table, key, now_seconds);
        Ok(self.node_core.context.tables.store.read(&spec, ReadTier::Disk)?)
    }

    /// Returns everything that this node stores of a partition, including deletions.
    pub fn stored_changes(&self, table: TableId, key: Bytes) -> Result<Vec<Mutation>, Error> {
        let spec = ReadSpec::partition(table, key, 0);
        Ok(self.node_core.context.tables.store.read_raw(&spec, ReadTier::Disk)?.mutations)
    }

    /// Returns which deletions this node may purge from a table. Returns `None` if it may purge nothing.
    pub fn gc_horizon(&self, table: TableId) -> Option<GcHorizon> {
        self.maintenance_worker.horizon(TableStore::table_tree(table))
    }

    /// Returns the parts of logged batches that are not finished, as far as this node knows.
    pub fn unfinished_batch_parts(&self) -> Result<Vec<Mutation>, Error> {
        let page = self.stored_rows(BATCH_LOG, Bytes::new(), 0)?;
        let mut parts = Vec::new();
        for row in page.partitions.iter().flat_map(|partition| &partition.rows) {
            parts.extend(BatchRecord::decode(row)?.parts.into_iter().map(|(_, part)| part));
        }
        Ok(parts)
    }
}
