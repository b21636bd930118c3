//! Hands over the leadership of Raft groups while the disk of this node is full or slow. Such a leader would hold up
//! the clients of all nodes.

use std::time::Duration;

use api::{Cluster, on_completion};
use core_types::NodeId;
use multi_raft::replica::ReplicaStatus;

use super::EventLoop;

/// Time for which a node does not take back any leadership after its disk was full or slow. Such a condition often
/// returns.
const UNFIT_TIME: Duration = Duration::from_secs(60);

impl EventLoop {
    /// Begins to transfer the leadership of each state machine and range that has a better leader among its voters.
    pub(super) fn resign(&mut self, cluster: &Cluster) {
        let until = self.context.clock.time_since_boot() + UNFIT_TIME;
        let mut resigned_until = self.context.resigned_until.lock();
        *resigned_until = until.max(*resigned_until);
        drop(resigned_until);

        for (id, replica) in self.groups.iter_mut().filter(|(_, it)| it.is_leader() && !it.is_changing()) {
            // Two nodes with slow or full disks would pass the leadership back and forth. But any leader is better than
            // one whose WAL takes no more records.
            let is_stalled = self.driver.stalled().contains(id);
            let is_better = |node| {
                node != cluster.local
                    && cluster.is_live(node)
                    && (is_stalled || !cluster.is_unfit_to_lead(node))
            };
            if let Some(successor) = choose_successor(&replica.status(), is_better) {
                replica.transfer_leadership(successor, on_completion(drop));
                self.driver.touch(*id);
            }
        }
    }
}

/// Chooses the next leader of a group: the voter with the most entries among those that `may_lead`.
pub(crate) fn choose_successor(group: &ReplicaStatus, may_lead: impl Fn(NodeId) -> bool) -> Option<NodeId> {
    let is_candidate = |node: NodeId| group.members.voters.contains(&node) && may_lead(node);
    let voters = group.match_indexes.iter().filter(|(node, _)| is_candidate(*node));
    voters.max_by_key(|(_, matched)| *matched).map(|(node, _)| *node)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Members;

    #[test]
    fn the_fit_voter_with_the_most_entries_is_the_successor() {
        let group = ReplicaStatus {
            members: Members::of((1..=3).map(NodeId)),
            match_indexes: vec![(NodeId(1), 9), (NodeId(2), 7), (NodeId(3), 8)],
            ..ReplicaStatus::default()
        };
        let successor = |fit: &[u64]| choose_successor(&group, |node| fit.contains(&node.0));
        assert_eq!(
            [successor(&[2, 3]), successor(&[2]), successor(&[])],
            [Some(NodeId(3)), Some(NodeId(2)), None]
        );
    }
}
