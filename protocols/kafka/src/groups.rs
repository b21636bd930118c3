//! Coordinates consumer groups and transactions. The leader of one Raft group does this for all of them.
//!
//! - `store` is the replicated state: offsets, and the last complete generation of each group.
//! - `group` has the rules by which members join, get assignments and leave. A rebalance is only in the leader's memory.
//! - `transaction` has the rules by which transactions begin and end. They are a part of the replicated state.
//! - `coordinator` connects them, and runs the timers.

mod coordinator;
mod group;
mod store;
mod transaction;

pub(crate) use self::{
    coordinator::GroupCoordinator,
    group::{Group, Join, MemberName, Now},
    store::{Change, CommittedOffset, GroupStore, MemberRecord, PartitionKey},
    transaction::{Producer, TransactionChange, TransactionStatus},
};
