//! Coordinates consumer groups and transactions. The leader of one Raft group does this for all of them.
//!
//! - `store` is the replicated state: offsets, the last complete generation of each group, and the quotas.
//! - `group` is a group of either protocol, with the rules by which members join, get assignments and leave.
//!   `classic` has those of the classic protocol, and `consumer` and `assignors` those of the consumer protocol.
//! - `transaction` has the rules by which transactions begin and end. They are a part of the replicated state.
//! - `coordinator` connects them, and runs the timers.

mod assignors;
mod classic;
mod consumer;
mod consumer_record;
mod coordinator;
mod group;
mod store;
mod transaction;

pub(crate) use self::{
    assignors::{ASSIGNORS, Partitions},
    classic::{Join, MemberName, Now},
    consumer::{Heartbeat, JOINING},
    consumer_record::{Profile, Subscription},
    coordinator::GroupCoordinator,
    group::Group,
    store::{Change, CommittedOffset, GroupStore, MemberRecord, PartitionKey},
    transaction::{Producer, TransactionChange, TransactionStatus},
};
