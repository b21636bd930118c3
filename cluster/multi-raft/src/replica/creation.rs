//! Creates a Raft group.
//!
//! A replica creates its group when it starts, if the caller names the initial members, or later, if the catalog has
//! chosen its node ([`RaftReplica::create_group`]). All other replicas start without members, and wait for the group's
//! leader.

use raft::eraftpb::ConfState;

use super::{Content, OutgoingRecord, RaftReplica, membership::Members};
use crate::{
    raft_storage::RaftStorage,
    wal_records::{BOOTSTRAP_INDEX, BOOTSTRAP_TERM, RaftRecord, bootstrap_hard_state},
};

/// Makes `storage` the log of a new group with these initial members. Returns the record for the WAL.
pub(super) fn begin_log(storage: &mut RaftStorage, initial_members: &ConfState) -> OutgoingRecord {
    storage.hard_state = bootstrap_hard_state();
    storage.compact(BOOTSTRAP_INDEX, BOOTSTRAP_TERM);
    let record = RaftRecord::Bootstrap { members: initial_members.clone() }.encode();
    OutgoingRecord { record, content: Content::Other, durable_effect: None }
}

impl RaftReplica {
    /// Creates the group, with this replica as the only member. Does nothing if this replica belongs to the group
    /// already, or has got a message from one of its members.
    ///
    /// The caller must make sure that no other replica creates the same group. The group exists as soon as this replica
    /// has applied an entry. After a crash before that, the caller may have to call this method again.
    pub fn create_group(&mut self) {
        if !self.core.store().is_new() || !self.can_rebuild_core() {
            return;
        }
        self.initial_members = Members::of([self.node]).to_conf();
        self.outgoing.push_back(begin_log(self.core.mut_store(), &self.initial_members));
        self.applied = BOOTSTRAP_INDEX;
        self.truncated_state = (BOOTSTRAP_INDEX, BOOTSTRAP_TERM);
        self.written_truncated_state = BOOTSTRAP_INDEX;
        if let Err(error) = self.rebuild_core(BOOTSTRAP_INDEX, self.initial_members.clone()) {
            self.failed = Some(error);
            return;
        }
        self.save_members();
        self.campaign_if_sole();
    }
}
