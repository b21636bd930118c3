//! Coordinates consumer groups and transactions. The leader of one Raft group does this for all of them.
//!
//! - `store` is the replicated state: offsets, the last complete generation of each group, and the quotas.
//!   `stored_group` is one of its groups, `records` defines what is stored, and `account` counts it for a user.
//!   `offsets_log` orders the records for the readers of `__consumer_offsets`.
//! - `group` is a group of either protocol, with the rules by which members join, get assignments and leave.
//!   `classic` has those of the classic protocol, and `consumer` and `assignors` those of the consumer protocol.
//!   `consumer_format` reads the subscriptions and assignments of classic consumers.
//! - `transaction` has the rules by which transactions begin and end. They are a part of the replicated state.
//! - `window` is the progress of a share group in a partition, which is stored as an offset.
//! - `coordinator` connects them, and runs the timers. `inspection` shows the state to operators.

mod account;
mod assignors;
mod classic;
mod consumer;
mod consumer_format;
mod consumer_record;
mod coordinator;
mod group;
mod inspection;
mod offsets_log;
mod records;
mod store;
mod stored_group;
mod transaction;
mod window;

pub(crate) use self::{
    assignors::ASSIGNORS,
    classic::{CONSUMER, Join, MAX_PROTOCOLS, MemberName},
    consumer::{Heartbeat, JOINING, MAX_MEMBER_ID_BYTES, classic_profile},
    consumer_format::{ClassicSubscription, by_topic, write_assignment},
    consumer_record::{Profile, Subscription},
    coordinator::{GroupCoordinator, Leadership},
    group::Group,
    offsets_log::{LogRecord, LogValue},
    records::{Change, CommittedOffset, Generation, MemberRecord, PartitionKey},
    store::GroupStore,
    transaction::{Producer, TRANSACTION_STATES, TransactionChange, TransactionStatus},
    window::{StoredWindow, WINDOW_RECORDS, Window},
};
