//! Defines the interface through which the simulator delivers events to a node and makes the node take single steps.
//!
//! A simulated node consists of the code of the real product: event loop, Raft, WAL, LSM trees and recovery. The node
//! has no threads ([`node::ManualNode`]) and the state machines under test. The scheduler decides what happens
//! between two steps.

use std::sync::Arc;

use api::{Action, Completion, NodeState, Page, Permit, Principal, Resource, StateMachine, Store};
use bytes::Bytes;
use core_types::{Error, GroupId, Mutation, NodeId, TableId};
use lsm::tree::GcHorizon;
use node::{
    AdvertisedAddresses, BootstrapConfig, ManualNode, Members, NodeIdentity, NodeStatus, Settings,
    save_identity,
};
use runtime::{Disk, DiskKeys, Entropy, Env, MasterKey};
use transport::{MessageHandler, Transport};

use crate::injected_bugs::Bug;

/// The Raft group of the state machine under test.
pub(crate) const GROUP: GroupId = GroupId(7);
/// The Raft group of the catalog.
pub(crate) const CATALOG: GroupId = GroupId(0);

/// Everything that a node needs to start.
pub(crate) struct NodeSetup {
    /// Id of the cluster, for a node with an empty disk.
    pub(crate) cluster: u128,
    /// Id of the node, starting at 1.
    pub(crate) node: NodeId,
    /// The first nodes of the cluster; empty if this node is added later.
    pub(crate) founders: Vec<NodeId>,
    /// The first members of the catalog's group; empty if this node is added to them later.
    pub(crate) catalog_founders: Vec<NodeId>,
    pub(crate) addresses: AdvertisedAddresses,
    /// Set if the node encrypts its files.
    pub(crate) master_key: Option<MasterKey>,
    pub(crate) env: Env,
    pub(crate) settings: Settings,
    pub(crate) link: Arc<dyn Transport>,
    /// The state machine of [`GROUP`].
    pub(crate) machine: Box<dyn StateMachine>,
    /// The bug that is injected into the node.
    pub(crate) bug: Option<Bug>,
}

/// A node that takes one step at a time. If a step fails, the node has stopped.
pub(crate) trait SimulatedNode: Sized {
    /// Starts a node and recovers the data on its disk.
    fn start(node_setup: NodeSetup) -> Result<Self, Error>;
    /// Returns the handler for messages from other nodes.
    fn receiver(&self) -> Option<Arc<dyn MessageHandler>>;
    /// Returns the number of the node's incarnation, which is the number of starts from this disk.
    fn start_number(&self) -> u64;
    /// Lets the event loop handle everything that is waiting. Returns true if anything was waiting.
    fn turn(&mut self) -> Result<bool, Error>;
    /// Lets the WAL write and sync everything that is waiting. Returns true if anything was waiting.
    fn step_log(&mut self) -> Result<bool, Error>;
    /// Lets maintenance take a step. Returns true if there may be more to do.
    fn step_upkeep(&mut self) -> Result<bool, Error>;
    /// Begins or continues the removal of deleted data. Returns true once a round of erasure has ended.
    fn remove_deleted(&mut self) -> bool {
        false
    }
    /// Tells the node that one tick has passed.
    fn tick(&mut self) -> Result<(), Error>;
    /// Lets all nodes check their files. `id` identifies the check.
    fn check_files(&mut self, _id: u64) {}
    fn propose(&mut self, entry: Bytes, completion: Completion<Bytes>);
    /// Returns a readable description of a message between nodes.
    fn describe(message: &[u8]) -> String;
    /// Returns true if a message between nodes grants a vote.
    fn is_vote(message: &[u8]) -> bool;
    /// Completes `completion` when the local state is recent enough for a linearizable read.
    fn barrier(&mut self, completion: Completion<()>);

    // Nodes of a cluster whose members never change do not need the methods below.

    /// Returns the node's view of its Raft groups and its peers.
    fn standing(&mut self) -> NodeStatus {
        NodeStatus::default()
    }
    /// Asks the node to change the members of a group.
    fn change(&mut self, _group: GroupId, _members: Members) {}
    /// Asks the node to transfer the leadership of a group to `to`.
    fn transfer(&mut self, _group: GroupId, _to: NodeId) {}

    // Nodes without tables do not need the methods below.

    /// Returns the interface for clients of rows.
    fn row_store(&self) -> Option<&Store> {
        None
    }
    /// Adds a node to the catalog. If it `replaces` another one, that node is removed.
    fn admit(&self, _id: NodeId, _replaces: Option<NodeId>) {}
    /// Lets a node give its rows to others.
    fn decommission(&self, _id: NodeId) {}
    /// Returns the live rows of a partition as this node stores them.
    fn stored_rows(&self, _table: TableId, _key: Bytes, _now_seconds: u32) -> Result<Page, Error> {
        Ok(Page::default())
    }
    /// Returns the parts of logged batches that are not finished, as far as this node knows.
    fn unfinished_batch_parts(&self) -> Result<Vec<Mutation>, Error> {
        Ok(Vec::new())
    }
    /// Returns everything that this node stores of a partition, including deletions.
    fn stored_changes(&self, _table: TableId, _key: Bytes) -> Result<Vec<Mutation>, Error> {
        Ok(Vec::new())
    }
    /// Returns which deletions this node may purge from a table. Returns `None` if it may purge nothing.
    fn gc_horizon(&self, _table: TableId) -> Option<GcHorizon> {
        None
    }
    /// Returns the real node, which has topics.
    fn as_manual(&self) -> Option<&ManualNode> {
        None
    }
}

impl SimulatedNode for ManualNode {
    fn start(mut node_setup: NodeSetup) -> Result<ManualNode, Error> {
        let env = &mut node_setup.env;
        env.disk = open_disk(&env.disk, node_setup.master_key.as_ref(), &env.entropy)?;
        let disk = &env.disk;
        // The identity is missing at the first start, and after a first start that was interrupted.
        if node::load_identity(disk)?.is_none() {
            let host_uuid = u128::from(node_setup.node.0);
            save_identity(
                disk,
                NodeIdentity { cluster: node_setup.cluster, node: node_setup.node, host_uuid },
            )?;
        }
        let is_alone = node_setup.founders.len() == 1;
        let machines = vec![(GROUP, node_setup.machine)];
        let groups = [(CATALOG, node_setup.catalog_founders), (GROUP, node_setup.founders)].into_iter();
        let founded = groups.filter(|(_, founders)| !founders.is_empty());
        let bootstrap_config = BootstrapConfig {
            transport: (!is_alone).then_some(node_setup.link),
            initial_members: founded.map(|(group, founders)| (group, Members::of(founders))).collect(),
        };

        let settings =
            Settings { injected_bug: node_setup.bug.and_then(Bug::as_injected_bug), ..node_setup.settings };
        ManualNode::start_in_cluster(
            &node_setup.env,
            settings,
            machines,
            node_setup.addresses,
            bootstrap_config,
        )
    }

    fn receiver(&self) -> Option<Arc<dyn MessageHandler>> {
        Some(ManualNode::message_handler(self))
    }

    fn start_number(&self) -> u64 {
        ManualNode::incarnation(self)
    }

    fn turn(&mut self) -> Result<bool, Error> {
        let any = self.step_event_loop();
        check_running(self).map(|()| any)
    }

    fn step_log(&mut self) -> Result<bool, Error> {
        let any = ManualNode::step_log(self)?;
        check_running(self).map(|()| any)
    }

    fn step_upkeep(&mut self) -> Result<bool, Error> {
        let any = ManualNode::step_maintenance(self);
        check_running(self).map(|()| any)
    }

    fn remove_deleted(&mut self) -> bool {
        ManualNode::remove_deleted(self)
    }

    fn tick(&mut self) -> Result<(), Error> {
        ManualNode::tick(self);
        self.retry_rejected_records();
        while self.step_scrubber() {}
        check_running(self)
    }

    fn check_files(&mut self, id: u64) {
        ManualNode::check_files(self, id);
    }

    fn propose(&mut self, entry: Bytes, completion: Completion<Bytes>) {
        match permit(self, Action::Write) {
            Ok(permit) => self.store().state_machines.propose(permit, GROUP, entry.into(), completion),
            Err(error) => completion.complete(Err(error)),
        }
    }

    fn describe(message: &[u8]) -> String {
        node::explain(message).join("; ")
    }

    fn is_vote(message: &[u8]) -> bool {
        node::grants_vote(message)
    }

    fn barrier(&mut self, completion: Completion<()>) {
        match permit(self, Action::Read) {
            Ok(permit) => self.store().state_machines.barrier(permit, GROUP, completion),
            Err(error) => completion.complete(Err(error)),
        }
    }

    fn standing(&mut self) -> NodeStatus {
        ManualNode::status(self)
    }

    fn change(&mut self, group: GroupId, members: Members) {
        // The caller checks the result by looking at the group's members.
        drop(ManualNode::change_members(self, group, members));
    }

    fn transfer(&mut self, group: GroupId, to: NodeId) {
        drop(ManualNode::transfer_leadership(self, group, to));
    }

    fn row_store(&self) -> Option<&Store> {
        Some(ManualNode::store(self))
    }

    fn admit(&self, id: NodeId, replaces: Option<NodeId>) {
        ManualNode::admit(self, id, replaces);
    }

    fn decommission(&self, id: NodeId) {
        ManualNode::set_node_state(self, id, NodeState::Decommissioning);
    }

    fn stored_rows(&self, table: TableId, key: Bytes, now_seconds: u32) -> Result<Page, Error> {
        ManualNode::stored_rows(self, table, key, now_seconds)
    }

    fn unfinished_batch_parts(&self) -> Result<Vec<Mutation>, Error> {
        ManualNode::unfinished_batch_parts(self)
    }

    fn stored_changes(&self, table: TableId, key: Bytes) -> Result<Vec<Mutation>, Error> {
        ManualNode::stored_changes(self, table, key)
    }

    fn gc_horizon(&self, table: TableId) -> Option<GcHorizon> {
        ManualNode::gc_horizon(self, table)
    }

    fn as_manual(&self) -> Option<&ManualNode> {
        Some(self)
    }
}

/// Returns the disk through which a node sees its files.
pub(crate) fn open_disk(
    disk: &Disk,
    master_key: Option<&MasterKey>,
    entropy: &Entropy,
) -> Result<Disk, Error> {
    let Some(master_key) = master_key else { return Ok(disk.clone()) };
    Ok(disk.encrypted(DiskKeys::open(disk, master_key, entropy)?))
}

fn permit(node: &ManualNode, action: Action) -> Result<Permit, Error> {
    node.store().authorizer.authorize(&Principal::Node, action, Resource::StateMachine(GROUP))
}

fn check_running(node: &ManualNode) -> Result<(), Error> {
    node.failure().map_or(Ok(()), Err)
}
