//! Describes a Raft group as its leader sees it, for the next change of its members.

use catalog::reconcile::{CAUGHT_UP_ENTRIES, ObservedGroup};
use core_types::NodeId;
use multi_raft::replica::ReplicaStatus;

/// Returns the members of a group as its leader on the node `local` sees them.
pub(crate) fn observe(group: &ReplicaStatus, local: NodeId) -> ObservedGroup {
    let near = group.commit_index.saturating_sub(CAUGHT_UP_ENTRIES);
    ObservedGroup {
        leader: local,
        voters: group.members.voters.clone(),
        learners: group.members.learners.clone(),
        caught_up: group
            .match_indexes
            .iter()
            .filter(|(_, matched)| *matched >= near && *matched > 0)
            .map(|(node, _)| *node)
            .collect(),
    }
}
