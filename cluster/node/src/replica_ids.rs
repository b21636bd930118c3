//! Gives each replica of a range an id of its own on its node.
//!
//! A range may leave a node and return. The new replica has another id, and so another stream in the WAL and other trees.
//! Nothing of the earlier replica can then be taken for a part of the new one. Other nodes know only the id of the group.
//! The replica of any other state machine has the id of its group.

use std::collections::BTreeMap;

use api::ReplicaSet;
use core_types::GroupId;

/// Number of bits for the number of the move that has added a replica.
const MOVE_BITS: u32 = 20;
const MOVE_MASK: u64 = (1 << MOVE_BITS) - 1;

/// Returns the id of the replica of a range that the move `added_by` has added.
pub(crate) fn replica_id(group: GroupId, added_by: u32) -> GroupId {
    GroupId(group.0 << MOVE_BITS | u64::from(added_by) & MOVE_MASK)
}

/// Returns the group and the move that has added the replica, if it belongs to a range.
pub(crate) fn range_of(replica: GroupId) -> Option<(GroupId, u32)> {
    let group = GroupId(replica.0 >> MOVE_BITS);
    ReplicaSet::range_number(group).map(|_| (group, (replica.0 & MOVE_MASK) as u32))
}

/// Returns the group of any replica.
pub(crate) fn group_of(replica: GroupId) -> GroupId {
    range_of(replica).map_or(replica, |(group, _)| group)
}

/// Returns the id of the replica of `group` among `replicas`. Returns `group` if there is none.
pub(crate) fn find_replica<T>(replicas: &BTreeMap<GroupId, T>, group: GroupId) -> GroupId {
    let ids = ReplicaSet::range_number(group).map(|_| replica_id(group, 0)..=replica_id(group, u32::MAX));
    ids.and_then(|ids| replicas.range(ids).next()).map_or(group, |(id, _)| *id)
}
