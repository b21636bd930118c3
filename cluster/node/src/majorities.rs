//! Decides whether the nodes that are present hold a majority of a set of replicas.

use core_types::NodeId;
use multi_raft::replica::ReplicaStatus;

/// Returns whether the present nodes can elect a leader of a Raft group. During a change of its members, this takes a
/// majority of the old voters and of the new ones.
pub fn has_majority_of_voters(group: &ReplicaStatus, is_present: &dyn Fn(NodeId) -> bool) -> bool {
    has_majority(&group.members.voters, is_present) && has_majority(&group.outgoing_voters, is_present)
}

/// Returns whether more than half of `replicas` are present, or `replicas` is empty. Any two majorities overlap, so
/// at least one present replica then has each committed write.
pub(crate) fn has_majority<'a>(
    replicas: impl IntoIterator<Item = &'a NodeId>,
    is_present: &dyn Fn(NodeId) -> bool,
) -> bool {
    let (present, absent): (Vec<NodeId>, Vec<NodeId>) =
        replicas.into_iter().partition(|node| is_present(**node));
    absent.is_empty() || present.len() > absent.len()
}
