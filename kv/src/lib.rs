//! Ordered keys with versions, changed in transactions (`docs/adr/0036-transactions-in-one-range.md`).
//!
//! Each *range* of keys is a Raft group. The first one is on all nodes, and has all keys until it is split
//! (`docs/adr/0055-splits-and-moves-of-ranges.md`). A [`KvStore`] has a node's replicas, and a [`KvClient`] begins transactions.
//! A [`KvTransaction`] reads a snapshot and keeps its changes, in memory or in files. Its commit is one log entry, which every replica checks
//! against the commits since the snapshot. With several ranges, the others prepare before that entry
//! (`docs/adr/0054-rules-of-two-phase-commit.md`). A large commit is prepared in parts
//! (`docs/adr/0056-large-transactions.md`), and a group outside the ranges may decide one (`docs/adr/0057-etcd-decides.md`).
//!
//! Each folder begins with its idea and an example. Read them in this order. The first six explain the design for one range.
//!
//! | folder | task |
//! |---|---|
//! | `formats` | the stored records, the log entries, and the calls between nodes |
//! | `replica` | the state of a range on this node, with its versions |
//! | `machine` | applies entries, and removes the versions that nobody needs |
//! | `uncommitted` | the changes and checks of a running transaction |
//! | `locks` | the leader's table of locks |
//! | `transaction` | what a caller uses |
//! | `reads` | snapshots over all ranges. `ranges.rs` finds the range of a key, and `range_changes.rs` spares questions to its leader |
//! | `commit` | the coordinator of each commit, with two phases for several ranges |
//! | `leader` | timestamps, and the end of prepared parts |
//! | `split` | chooses and runs splits |
//! | `client` | assembles all this. `local_node.rs` has the shared state, and `group_link.rs` reaches the Raft groups, or a `local_leader.rs` |
//!
//! # Tests of other crates
//!
//! `kv::testing::store_of(machine)` returns an [`api::Store`] that applies each
//! entry at once, in memory. It accepts any group id, and needs no background task:
//!
//! ```text
//! let engine = SqlEngine::new(clock, entropy, disk, Settings::default());
//! let store = kv::testing::store_of(engine.state_machine());
//! let session = engine.open_session(&store, GroupId(9), start).await?;
//! ```

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_types))]

mod client;
mod commit;
mod error;
mod formats;
mod group_link;
mod leader;
mod local_leader;
mod local_node;
mod locks;
mod machine;
mod range_changes;
mod ranges;
mod reads;
mod replica;
mod settings;
mod snapshot_pins;
mod split;
mod stored_keys;
pub mod testing;
#[cfg(test)]
mod tests;
mod timestamp_ages;
mod transaction;
mod uncommitted;

pub use client::change_feed::ChangedKeys;
pub use client::queues::Queues;
pub use client::range_admin::RangeStatus;
pub use client::{KvClient, KvStore};
pub use error::KvError;
pub use formats::records::{
    MAX_KEY_BYTES, MAX_VALUE_BYTES, QueueBounds, QueuePosition, TransactionId, session_of,
};
pub use formats::timestamp_fields::TimestampField;
pub use group_link::with_patience;
pub use locks::interval::LockInterval;
pub use locks::modes::LockMode;
pub use locks::report::ReportedLock;
pub use replica::window::MAX_WINDOW_BYTES;
pub use settings::{InjectedKvBug, Settings, SplitSettings};
pub use snapshot_pins::SnapshotPin;
pub use stored_keys::{StoredKeys, StoredValue};
pub use transaction::{KvSavepoint, KvTransaction};
pub use uncommitted::changes::check_sizes;
pub use uncommitted::private_keys::PRIVATE_KEYS;
pub use uncommitted::read_set::ReadSet;
pub use uncommitted::sorted_keys::{KeyIterator, SortedKeys, SpillWriter};
