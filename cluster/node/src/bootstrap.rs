//! Configuration of a node as a member of a cluster, and the operations that such a node offers beyond [`api`].
//!
//! A node starts from its disk and a [`BootstrapConfig`]. If the disk already contains a replica of a Raft group, the
//! configuration is ignored for this group. Otherwise there are two cases:
//!
//! - `initial_members` contains the group. The node then creates the group as one of its first members. All of these
//!   members must start with the same list.
//! - `initial_members` does not contain the group. The replica then starts empty, and waits until a leader adds it to
//!   the group and sends it the state, or until the catalog chooses this node to create the group
//!   ([`crate::membership::cluster_controller`]).
//!
//! # Running several nodes manually
//! ```text
//! save_identity(&disk, NodeIdentity { node, .. })    gives the node its id, once
//! let mut node = ManualNode::start_in_cluster(&env, settings, machines, addresses, bootstrap_config)
//! node.message_handler()     the transports of the other nodes pass their messages to this handler
//! node.step_event_loop()     handles events and messages, and sends messages  \
//! node.step_log()            writes and syncs one WAL batch                    > true: there may be more
//! node.step_maintenance()    flushes, compacts and truncates the WAL          /
//! node.tick()                advances the time of this node by 50 ms
//! node.status()              terms, leaders, members and indexes; which other nodes are alive
//! node.store()               for proposals and barriers
//! node.change_members(..), node.transfer_leadership(..)
//! ```
//! The node does nothing between these calls, and two runs with the same calls and seeds are identical. To simulate a
//! crash, drop the node and start another one on the data that the disk has kept. Tests set small limits in
//! `Settings::groups` and inject bugs with `Settings::injected_bug`.

use std::{collections::BTreeMap, sync::Arc};

use api::{CATALOG_GROUP, CompletionFuture};
use core_types::{Error, GroupId};
use multi_raft::replica::membership::Members;
use runtime::Disk;
use transport::{MessageHandler, Transport};

use crate::{
    FIRST_NODE, ManualNode, Node, context::NodeContext, event_loop::Event, load_identity,
    raft_transport::IncomingFrames, recovery::missing_files,
};

pub use crate::event_loop::NodeStatus;

/// Configuration of a node as a member of a cluster.
#[derive(Clone, Default)]
pub struct BootstrapConfig {
    /// Transport to the other nodes. `None` if there are no other nodes, and this node is the only member of all its
    /// groups.
    pub transport: Option<Arc<dyn Transport>>,
    /// First members of each Raft group that this node may create.
    pub initial_members: BTreeMap<GroupId, Members>,
}

impl BootstrapConfig {
    /// Returns the configuration for the next start of a node that reconciles itself with its cluster
    /// ([`Node::reconcile`]). `groups` contains the groups of the node's state machines.
    ///
    /// The first node of a cluster creates the catalog. At its first start, it also creates `groups`. At later starts it
    /// must not, because another node may have created such a group in the meantime.
    ///
    /// # Errors
    /// If the data directory cannot be read.
    pub fn for_next_start(
        disk: &Disk,
        transport: Arc<dyn Transport>,
        groups: impl IntoIterator<Item = GroupId>,
    ) -> Result<BootstrapConfig, Error> {
        let is_first_node = load_identity(disk)?.is_none_or(|identity| identity.node == FIRST_NODE);
        let is_first_start = !missing_files::has_log(disk)?;
        let created = groups.into_iter().filter(|_| is_first_start).chain([CATALOG_GROUP]);
        let initial_members =
            created.filter(|_| is_first_node).map(|group| (group, Members::of([FIRST_NODE])));
        Ok(BootstrapConfig { transport: Some(transport), initial_members: initial_members.collect() })
    }
}

impl NodeContext {
    /// Returns the status of the Raft groups and of the other nodes.
    pub(crate) fn status(&self) -> CompletionFuture<NodeStatus> {
        api::future_of(|completion| self.post(Event::GetStatus { completion }))
    }
}

impl Node {
    /// Returns the handler that the transport calls for messages from other nodes.
    pub fn message_handler(&self) -> Arc<dyn MessageHandler> {
        Arc::new(IncomingFrames { context: self.shared().clone() })
    }

    /// Returns the status of the Raft groups and of the other nodes.
    pub fn status(&self) -> CompletionFuture<NodeStatus> {
        self.shared().status()
    }

    /// Makes `members` the members of a Raft group. If this node is not the leader, it forwards the request. Completes
    /// when this replica has applied the change. Fails as busy if another change is in progress, or if the group has no
    /// leader.
    pub fn change_members(&self, group: GroupId, members: Members) -> CompletionFuture<()> {
        api::future_of(|completion| self.shared().post(Event::ChangeMembers { group, members, completion }))
    }

    /// Transfers the leadership of a Raft group to the voter `to`. The leader can transfer the leadership to any voter.
    /// A follower can only request the leadership for itself. Completes when this replica knows `to` as the leader.
    pub fn transfer_leadership(&self, group: GroupId, to: core_types::NodeId) -> CompletionFuture<()> {
        api::future_of(|completion| self.shared().post(Event::TransferLeadership { group, to, completion }))
    }
}

impl ManualNode {
    /// Returns the handler that the transport calls for messages from other nodes. [`ManualNode::step_event_loop`]
    /// processes the messages.
    pub fn message_handler(&self) -> Arc<dyn MessageHandler> {
        Arc::new(IncomingFrames { context: self.shared().clone() })
    }

    /// Advances the time of this node by 50 ms.
    pub fn tick(&mut self) {
        self.event_loop().tick();
        self.shared().all_rpcs().iter().for_each(|rpc| rpc.tick());
    }

    /// Returns the status of the Raft groups and of the other nodes.
    pub fn status(&mut self) -> NodeStatus {
        self.event_loop().status()
    }

    /// Like [`Node::change_members`].
    pub fn change_members(&self, group: GroupId, members: Members) -> CompletionFuture<()> {
        api::future_of(|completion| self.shared().post(Event::ChangeMembers { group, members, completion }))
    }

    /// Like [`Node::transfer_leadership`].
    pub fn transfer_leadership(&self, group: GroupId, to: core_types::NodeId) -> CompletionFuture<()> {
        api::future_of(|completion| self.shared().post(Event::TransferLeadership { group, to, completion }))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use catalog::NodeIdentity;
    use core_types::NodeId;
    use transport::NoPeers;

    use super::*;

    #[test]
    fn the_first_node_creates_the_groups_of_state_machines_only_at_its_first_start() {
        let created = |disk: &Disk| {
            let config = BootstrapConfig::for_next_start(disk, Arc::new(NoPeers), [GroupId(1)]).unwrap();
            config.initial_members.into_keys().collect::<Vec<_>>()
        };
        let identity = |node| NodeIdentity { cluster: 1, node, host_uuid: 1 };
        let disk = Disk::in_memory();
        assert_eq!(created(&disk), [CATALOG_GROUP, GroupId(1)]);
        crate::save_identity(&disk, identity(FIRST_NODE)).unwrap();
        assert_eq!(created(&disk), [CATALOG_GROUP, GroupId(1)], "the node has not started yet");
        disk.make_folder(crate::LOG_FOLDER).unwrap();
        disk.create("log/00000001.seg", 10).unwrap();
        assert_eq!(created(&disk), [CATALOG_GROUP], "an earlier version may not know group 1");
        crate::save_identity(&disk, identity(NodeId(2))).unwrap();
        assert_eq!(created(&disk), []);
    }
}
