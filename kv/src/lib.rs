//! Ordered keys with versions, changed in transactions (`docs/adr/0036-transactions-in-one-range.md`).
//!
//! Each *range* of keys is a Raft group. The first one is on all nodes, and has all keys until it is split
//! (`docs/adr/0055-splits-and-moves-of-ranges.md`). A [`KvStore`] has a node's replicas, and a [`KvClient`] begins transactions.
//! A [`KvTransaction`] reads a snapshot and keeps its changes in memory. Its commit is one log entry, which every replica checks
//! against the commits since the snapshot. With several ranges, the others prepare before that entry
//! (`docs/adr/0054-rules-of-two-phase-commit.md`). A large commit is prepared in parts
//! (`docs/adr/0056-large-transactions.md`), and a group outside the ranges may decide one (`docs/adr/0057-etcd-decides.md`).
//!
//! | modules | task |
//! |---|---|
//! | `records`, `entry`, `lock_notes`, `calls`, `queries` | formats of the stored state, of log entries, of notifications, of calls and of remote reads |
//! | `replica`, `unwritten`, `window`, `resident`, `versions` | read a local replica while entries are applied |
//! | `ranges`, `prepared`, `intents`, `intent_state`, `snapshot` | find the range of a key, and read all ranges with their prepared writes |
//! | `fetcher`, `range_scan`, `query_answers` | read the ranges whose replicas lag, or are on other nodes |
//! | `range_admin`, `splitter`, `split`, `split_changes`, `watch` | ask for a split, choose one, run it, and apply its entries |
//! | `machine`, `commit_changes`, `ending_changes`, `garbage`, `snapshot_pins` | apply entries, and remove the versions that nobody needs |
//! | `lock_modes`, `lock_table`, `node_locks`, `held_locks` | the modes of locks, and the locks of the leader, of a node and of a transaction |
//! | `transaction`, `changes`, `sorted_keys`, `checks`, `footprint` | a transaction, with its changes and checks |
//! | `commit`, `attempt`, `large_writes` | coordinate a commit until its outcome is known |
//! | `leader`, `timestamps`, `leader_tasks`, `endings`, `task_set` | what the leaders of several ranges do: stamp entries, answer readers, finish decisions |
//! | `commit_times`, `timestamp_fields` | reads at a given time, and the timestamps of commits: for the client, and in keys and values |
//! | `lock_report` | lists of locks, for monitoring |
//! | `private_keys` | keys that only one session sees |
//! | `queue_changes`, `queues` | values that commits append, and that the leader reads and removes |
//! | `client`, `local_node`, `group_link`, `background` | the node's shared state, requests to the groups, and periodic work |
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
mod local_node;
mod locks;
mod machine;
mod ranges;
mod reads;
mod replica;
mod settings;
mod snapshot_pins;
mod split;
pub mod testing;
#[cfg(test)]
mod tests;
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
pub use locks::modes::LockMode;
pub use locks::report::ReportedLock;
pub use replica::window::MAX_WINDOW_BYTES;
pub use settings::{InjectedKvBug, Settings, SplitSettings};
pub use snapshot_pins::SnapshotPin;
pub use transaction::{KvSavepoint, KvTransaction};
pub use uncommitted::changes::check_sizes;
pub use uncommitted::private_keys::PRIVATE_KEYS;
pub use uncommitted::read_set::ReadSet;
pub use uncommitted::sorted_keys::{KeyIterator, SortedKeys};
