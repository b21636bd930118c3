//! Members of a Raft group, and their changes by joint consensus (Raft paper, section 6).
//!
//! A caller specifies the members that the group should have. The difference from the current members becomes one log
//! entry. A change of a single member takes effect in one step. Any other change first leads to a joint configuration.
//!
//! The `raft` crate requires a proposed change in protobuf. But entries also arrive through sockets, and for safety,
//! the protobuf decoder must never read bytes from a socket. So the context of the entry contains the change a second
//! time, in our own format, and replicas read only the context.

use std::collections::BTreeSet;

use core_types::{DecodeError, Decoder, Encoder, NodeId};
use raft::eraftpb::{ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Members that vote. There is at least one.
    pub voters: BTreeSet<NodeId>,
    /// Members that receive the log but do not vote.
    pub learners: BTreeSet<NodeId>,
}

impl From<api::Placement> for Members {
    fn from(api::Placement { voters, learners }: api::Placement) -> Members {
        Members { voters: voters.into_iter().collect(), learners: learners.into_iter().collect() }
    }
}

impl Members {
    pub fn of(voters: impl IntoIterator<Item = NodeId>) -> Members {
        Members { voters: voters.into_iter().collect(), learners: BTreeSet::new() }
    }

    /// Returns whether there is a voter, and no node is both voter and learner.
    pub(crate) fn is_valid(&self) -> bool {
        !self.voters.is_empty() && self.voters.is_disjoint(&self.learners)
    }

    /// Converts the members to the configuration type of the `raft` crate.
    pub(crate) fn to_conf(&self) -> ConfState {
        let ids = |nodes: &BTreeSet<NodeId>| nodes.iter().map(|node| node.0).collect();
        ConfState { voters: ids(&self.voters), learners: ids(&self.learners), ..ConfState::default() }
    }

    /// Returns the members of a configuration of the `raft` crate. For a joint configuration, these are the new
    /// members.
    pub fn of_conf(conf: &ConfState) -> Members {
        let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
        let mut members = Members { voters: nodes(&conf.voters), learners: nodes(&conf.learners) };
        members.learners.extend(nodes(&conf.learners_next));
        members
    }
}

pub(crate) fn is_joint(conf: &ConfState) -> bool {
    !conf.voters_outgoing.is_empty()
}

pub(crate) fn is_sole_voter(conf: &ConfState, node: NodeId) -> bool {
    conf.voters_outgoing.is_empty() && conf.voters[..] == [node.0]
}

/// Returns the change that turns the members `now` into `wanted`.
pub(crate) fn difference(now: &ConfState, wanted: &Members) -> ConfChangeV2 {
    let mut changes = Vec::new();
    let mut change = |kind, node: u64| {
        changes.push(ConfChangeSingle { change_type: kind, node_id: node, ..ConfChangeSingle::default() });
    };
    for node in wanted.voters.iter().filter(|node| !now.voters.contains(&node.0)) {
        change(ConfChangeType::AddNode, node.0);
    }
    for node in wanted.learners.iter().filter(|node| !now.learners.contains(&node.0)) {
        change(ConfChangeType::AddLearnerNode, node.0);
    }
    let stays = |id: &u64| wanted.voters.contains(&NodeId(*id)) || wanted.learners.contains(&NodeId(*id));
    for id in now.voters.iter().chain(&now.learners).filter(|id| !stays(id)) {
        change(ConfChangeType::RemoveNode, *id);
    }
    change_of(changes)
}

/// Creates a change. A change of several members leads to a joint configuration, which the leader ends later (see
/// [`super::RaftReplica::leave_joint_config`]).
fn change_of(changes: Vec<ConfChangeSingle>) -> ConfChangeV2 {
    let transition =
        if changes.len() > 1 { ConfChangeTransition::Explicit } else { ConfChangeTransition::Auto };
    ConfChangeV2 { transition, changes: changes.into(), ..ConfChangeV2::default() }
}

/// Encodes a change for the context of its log entry. The change that ends a joint configuration has an empty encoding.
pub(crate) fn encode(change: &ConfChangeV2) -> Vec<u8> {
    let mut out = Encoder::new();
    for single in &change.changes {
        out.u8(match single.change_type {
            ConfChangeType::AddNode => 0,
            ConfChangeType::RemoveNode => 1,
            ConfChangeType::AddLearnerNode => 2,
        });
        out.varint(single.node_id);
    }
    out.into_vec()
}

/// Decodes a change that [`encode`] wrote.
pub(crate) fn decode(context: &[u8]) -> Result<ConfChangeV2, DecodeError> {
    let mut reader = Decoder::new(context);
    let mut changes = Vec::new();
    while !reader.is_empty() {
        let change_type = match reader.u8("change of members")? {
            0 => ConfChangeType::AddNode,
            1 => ConfChangeType::RemoveNode,
            2 => ConfChangeType::AddLearnerNode,
            _ => return Err(DecodeError("change of members")),
        };
        let node_id = reader.varint("member")?;
        changes.push(ConfChangeSingle { change_type, node_id, ..ConfChangeSingle::default() });
    }
    Ok(change_of(changes))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_change_round_trips_and_leads_to_the_wanted_members(
            voters in proptest::collection::btree_set(1u64..9, 1..5),
            learners in proptest::collection::btree_set(1u64..9, 0..4),
            now in proptest::collection::btree_set(1u64..9, 1..5),
        ) {
            let voters: BTreeSet<NodeId> = voters.into_iter().map(NodeId).collect();
            let learners = learners.into_iter().map(NodeId).filter(|node| !voters.contains(node)).collect();
            let wanted = Members { voters, learners };
            let mut conf = ConfState { voters: now.into_iter().collect(), ..ConfState::default() };
            let change = difference(&conf, &wanted);
            prop_assert_eq!(decode(&encode(&change)), Ok(change.clone()));
            for single in &change.changes {
                conf.voters.retain(|id| *id != single.node_id);
                conf.learners.retain(|id| *id != single.node_id);
                match single.change_type {
                    ConfChangeType::AddNode => conf.voters.push(single.node_id),
                    ConfChangeType::AddLearnerNode => conf.learners.push(single.node_id),
                    ConfChangeType::RemoveNode => {}
                }
            }
            prop_assert_eq!(Members::of_conf(&conf), wanted.clone());
            prop_assert!(difference(&conf, &wanted).changes.is_empty());
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = decode(&bytes);
        }
    }
}
