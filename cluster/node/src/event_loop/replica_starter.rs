//! Creates the Raft replica of a state machine from its records in the WAL and its tree.

use std::sync::Arc;

use api::StateMachine;
use core_types::{Error, GroupId, NodeId};
use multi_raft::{
    replica::{RaftReplica, RecoveredReplica, ReplicaConfig, membership::Members},
    state_store::LsmStateStore,
};
use runtime::Entropy;

use crate::context::NodeContext;

/// Holds what all replicas of one start of a node have in common.
#[derive(Clone)]
pub(crate) struct ReplicaStarter {
    pub(crate) context: Arc<NodeContext>,
    pub(crate) incarnation: u64,
    pub(crate) entropy: Entropy,
}

/// Describes one replica. See [`ReplicaConfig`] for the fields.
pub(crate) struct ReplicaStart {
    pub(crate) id: GroupId,
    pub(crate) machine: Box<dyn StateMachine>,
    pub(crate) recovered: RecoveredReplica,
    pub(crate) initial_members: Option<Members>,
    pub(crate) known_nodes: Vec<NodeId>,
    pub(crate) recovered_from: u64,
}

impl ReplicaStarter {
    pub(crate) fn start(&self, start: ReplicaStart) -> Result<RaftReplica, Error> {
        let ReplicaStart { id, machine, recovered, initial_members, known_nodes, recovered_from } = start;
        let context = &self.context;
        let injected_bug = self.context.settings.injected_bug;
        let lsm = context.tables.store.lsm().clone();
        let state = LsmStateStore::new(lsm, id, recovered.generation, context.read_pool.clone());
        // Drop trees with an incomplete snapshot, which this node was receiving when it stopped, and trees whose state
        // was replaced by a newer one.
        state.orphans().into_iter().for_each(|tree| context.tables.schedule_tree_drop(tree));
        let config = ReplicaConfig {
            group: id,
            node: context.published.local,
            incarnation: self.incarnation,
            initial_members,
            known_nodes,
            recovered_from,
            halting_entries: context.failed_entries.halting(id),
            seed: self.entropy.u64(),
            clock: context.clock.clone(),
            settings: context.settings.groups,
            injected_bug,
        };
        RaftReplica::new(config, machine, recovered, state.with_bug(injected_bug))
    }
}
