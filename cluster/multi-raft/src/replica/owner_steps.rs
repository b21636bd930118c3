//! Lets the owner of a replica with a tree remove it, or let it continue after the loss of a majority.

use raft::eraftpb::MessageType;

use super::{RaftReplica, membership::Members, message::GroupMessage};

impl RaftReplica {
    /// Returns whether this replica has no state yet, and `message` may be meant for an earlier replica on this node. The
    /// first state of this one must contain the entry at `least_index`.
    pub fn is_for_earlier_replica(&self, message: &GroupMessage, least_index: u64) -> bool {
        let (0, GroupMessage::Raft(message)) = (self.applied, message) else { return false };
        match message.msg_type {
            MessageType::MsgSnapshot => message.get_snapshot().get_metadata().index < least_index,
            _ => super::checkpoint::needs_earlier_entries(message),
        }
    }

    /// Returns the index of the last entry, if the whole log is durable.
    pub fn durable_end(&self) -> Option<u64> {
        self.can_rebuild_core().then(|| self.core.store().last())
    }

    /// Makes this replica the only member. It ignores the changes of members before the entry at `index`, and so must all its
    /// later starts ([`recovered_from`](super::ReplicaConfig::recovered_from)). Returns `false` if it must be called again later.
    pub fn continue_alone(&mut self, index: u64) -> bool {
        if self.recovered_from >= index || !self.can_rebuild_core() {
            return self.recovered_from >= index;
        }
        self.recovered_from = index;
        self.unquiesce();
        match self.rebuild_core(self.applied, Members::of([self.node]).to_conf()) {
            Ok(()) => {
                self.save_members();
                self.campaign_if_sole();
            }
            Err(error) => self.failed = Some(error),
        }
        true
    }

    /// Ends this replica, so that reads of its state fail. The caller must drop its trees and its records in the WAL.
    pub fn retire(self) {
        self.tree().retire();
    }
}
