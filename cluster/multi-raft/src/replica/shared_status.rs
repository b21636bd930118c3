//! Publishes the part of a replica's status that other threads read directly, without going through the event loop.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use api::{Cluster, DiskLevel, RaftStatus};
use core_types::NodeId;

use super::RaftReplica;

/// Status of a replica, for other threads.
#[derive(Debug, Default)]
pub struct ReplicaShared {
    /// `true` while this replica can answer linearizable reads from its local state without asking other replicas: it
    /// is the leader and the only voter, and has applied an entry of its own term. No other replica can commit entries
    /// then, and this replica has applied all acknowledged entries.
    pub is_sole_leader: AtomicBool,
    /// End of the leader's lease, in microseconds of the boot clock. Until then, this replica can answer linearizable
    /// reads from its local state without asking other replicas: no other replica can become leader, and this replica
    /// has applied all committed entries.
    pub lease_until_us: AtomicU64,
    /// `true` while the WAL has no space for a record of this replica. The replica offers the record again later. New
    /// proposals are rejected until the WAL has accepted the record.
    pub stalled: AtomicBool,
    /// Memory use of the state machine after the last applied entry, in bytes ([`api::StateMachine::memory_bytes`]).
    pub memory_bytes: AtomicUsize,
    /// Generation of the LSM tree that contains the state.
    pub generation: AtomicU64,
    /// `true` while the group must refuse new data: see [`RaftReplica::lacks_room`].
    pub lacks_room: AtomicBool,
    is_cut_off: AtomicBool,
    is_halted: AtomicBool,
    term: AtomicU64,
    /// Id of the leader, or [`raft::INVALID_ID`].
    leader: AtomicU64,
    leader_changes: AtomicU64,
    committed_index: AtomicU64,
    applied_index: AtomicU64,
}

impl ReplicaShared {
    pub fn raft_status(&self) -> RaftStatus {
        let leader = self.leader.load(Ordering::Relaxed);
        // The applied index is read first, and written last, so it is never higher than the commit index.
        let applied_index = self.applied_index.load(Ordering::Acquire);
        RaftStatus {
            term: self.term.load(Ordering::Acquire),
            leader: (leader != raft::INVALID_ID).then_some(NodeId(leader)),
            committed_index: self.committed_index.load(Ordering::Relaxed),
            applied_index,
            is_cut_off: self.is_cut_off.load(Ordering::Relaxed) || self.is_halted.load(Ordering::Relaxed),
            leader_changes: self.leader_changes.load(Ordering::Relaxed),
        }
    }
}

impl RaftReplica {
    /// Publishes [`RaftStatus::is_cut_off`]. A replica that knows no voters yet does not count as cut off.
    pub fn publish_cut_off(&self, is_alive: impl Fn(NodeId) -> bool) {
        self.shared.is_cut_off.store(!self.has_majority(is_alive), Ordering::Relaxed);
    }

    /// Returns whether a new entry could be committed only with the help of a full disk. A follower stores whatever its
    /// leader sends. So new data would use up the space that the group needs for deletions.
    pub fn lacks_room(&self, cluster: &Cluster) -> bool {
        let has_room = |node| cluster.disk_level(node) < DiskLevel::Full;
        !cluster.disk_levels.is_empty()
            && self.has_majority(|node| cluster.is_live(node))
            && !self.has_majority(|node| cluster.is_live(node) && has_room(node))
    }

    /// Publishes [`ReplicaShared::lacks_room`], and notes a slow learner. Must be called before each tick.
    pub fn follow_disks(&mut self, cluster: &Cluster) {
        self.follow_disk_of_learner(cluster);
        self.shared.lacks_room.store(self.lacks_room(cluster), Ordering::Relaxed);
    }

    /// Returns whether `counts` is true for a majority of the voters, or this replica knows no voters yet. A joint
    /// configuration needs a majority of the old voters and of the new ones.
    pub(super) fn has_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        let members = &self.core.store().conf_state;
        [&members.voters, &members.voters_outgoing].into_iter().all(|voters| {
            voters.is_empty() || 2 * voters.iter().filter(|id| counts(NodeId(**id))).count() > voters.len()
        })
    }

    /// Publishes the status in the Raft group, for [`ReplicaShared::raft_status`].
    pub(super) fn publish_raft_status(&self) {
        let raft = &self.core.raft;
        self.shared.is_halted.store(self.is_halted(), Ordering::Relaxed);
        self.shared.term.store(raft.term, Ordering::Release);
        let previous_leader = self.shared.leader.load(Ordering::Relaxed);
        if raft.leader_id != previous_leader && raft.leader_id != raft::INVALID_ID {
            self.shared.leader_changes.fetch_add(1, Ordering::Relaxed);
        }
        self.shared.leader.store(raft.leader_id, Ordering::Relaxed);
        self.shared.committed_index.store(raft.raft_log.committed, Ordering::Relaxed);
        self.shared.applied_index.store(self.applied, Ordering::Release);
    }
}
