//! Transfers the state of a state machine to a follower that needs entries which the leader no longer has.
//!
//! ```text
//! leader                                       follower
//! MsgSnapshot (index, term, snapshot id) ----> keeps the message, starts to build a new tree
//!                                        <---- requests a chunk (snapshot id, chunk number, first key)
//! chunk (records, checksum)              ----> writes the records to SSTs of the new tree
//!                                         ...
//!                                              after the last chunk: installs the new tree in one step
//!                                              passes MsgSnapshot to the `raft` crate
//!                                              writes the record `SnapshotInstalled` to the WAL
//!                                              drops the old tree
//! ```
//! The message `MsgSnapshot` of the `raft` crate contains no state here, only the id of a *held snapshot*. A held
//! snapshot is the leader's tree as it was after a certain entry (module `held_snapshots`). The follower requests the
//! state in chunks, one after the other and at its own pace (module `fetcher`). So a leader has at most one chunk per
//! follower in memory, and a lost chunk is simply requested again.
//!
//! The follower passes the message to its `raft` crate only when the whole state is durable in the new tree. The old
//! tree stays in use until then. The record [`SnapshotInstalled`](crate::wal_records::RaftRecord::SnapshotInstalled)
//! makes the new tree the valid one. After a crash, the replica continues with the new state if this record is durable,
//! and otherwise with the old state. The other tree is dropped.
//!
//! The types of this module use neither clock nor disk. [`crate::replica`] passes events to them and executes the
//! actions that they return.

mod codec;
mod fetcher;
mod held_snapshots;
#[cfg(test)]
mod tests;
mod transfer;

pub use codec::{ChunkRequest, SnapshotChunk, SnapshotMessage};
pub use fetcher::{FetchAction, SnapshotFetcher};
pub(crate) use held_snapshots::HELD_TICKS;
pub use held_snapshots::{HeldSnapshots, SnapshotOffer, SnapshotTree, read_chunk};
pub(crate) use transfer::Transfer;
