//! Coordinates consumer groups. The leader of one Raft group does this for all of them.
//!
//! - `store` is the replicated state: offsets, and the last complete generation of each group.
//! - `group` has the rules by which members join, get assignments and leave. A rebalance is only in the leader's memory.
//! - `coordinator` connects the two, and runs the timers.

mod coordinator;
mod group;
mod store;

pub(crate) use self::{
    coordinator::GroupCoordinator,
    group::{Group, Join, MemberName, Now},
    store::{Change, CommittedOffset, GroupStore, MemberRecord, PartitionKey},
};
