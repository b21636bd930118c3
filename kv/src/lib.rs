//! Ordered keys with versions, changed in transactions (`docs/adr/0036-transactions-in-one-range.md`).
//!
//! All keys are in one Raft group. A [`KvStore`] is a node's replica of this group, and a [`KvClient`] begins
//! transactions on it. A [`KvTransaction`] reads a snapshot of the local replica and keeps its changes in
//! memory. Its commit is one log entry, which every replica checks against the commits since the snapshot.
//!
//! | modules | task |
//! |---|---|
//! | `records`, `entry`, `lock_notes` | formats of the stored state, of log entries and of notifications |
//! | `replica`, `unwritten`, `window`, `snapshot` | read the local replica while entries are applied |
//! | `machine`, `garbage`, `snapshot_pins` | apply entries, and remove the versions that nobody needs |
//! | `lock_modes`, `lock_table`, `node_locks`, `held_locks` | the modes of locks, and the locks of the leader, of a node and of a transaction |
//! | `transaction`, `changes`, `sorted_keys`, `checks`, `commit` | a transaction, from its first read to its outcome |
//! | `lock_report` | lists of locks, for monitoring |
//! | `private_keys` | keys that only one session sees |
//! | `queue_changes`, `queues` | values that commits append, and that the leader reads and removes |
//! | `client`, `group_link`, `background` | requests to the group, and periodic work |
//!
//! # Tests of other crates
//!
//! With the feature `testing`, `kv::testing::store_of(machine)` returns an [`api::Store`] that applies each
//! entry at once, in memory. It accepts any group id, and needs no background task:
//!
//! ```text
//! let engine = SqlEngine::new(clock, entropy, disk, Settings::default());
//! let store = kv::testing::store_of(engine.state_machine());
//! let session = engine.open_session(&store, GroupId(9), start).await?;
//! ```

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_types))]

mod background;
mod changes;
mod checks;
mod client;
mod commit;
mod entry;
mod error;
mod garbage;
mod group_link;
mod held_locks;
mod lock_modes;
mod lock_notes;
mod lock_report;
mod lock_table;
mod machine;
mod node_locks;
mod private_keys;
mod queue_changes;
mod queues;
mod records;
mod replica;
mod settings;
mod snapshot;
mod snapshot_pins;
mod sorted_keys;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
mod transaction;
mod unwritten;
mod window;

pub use changes::check_sizes;
pub use client::{KvClient, KvStore};
pub use error::KvError;
pub use group_link::with_patience;
pub use lock_modes::LockMode;
pub use lock_report::ReportedLock;
pub use private_keys::PRIVATE_KEYS;
pub use queues::Queues;
pub use records::{MAX_KEY_BYTES, MAX_VALUE_BYTES, QueueBounds, QueuePosition, TransactionId, session_of};
pub use settings::{InjectedKvBug, Settings};
pub use snapshot_pins::SnapshotPin;
pub use sorted_keys::{KeyIterator, SortedKeys};
pub use transaction::{KvSavepoint, KvTransaction};
pub use window::MAX_WINDOW_BYTES;
