//! Continues from what a disk contains: after a crash, after the loss of a majority, or from a backup.
//!
//! Every start replays the WAL over the SSTs. The rarer cases leave a small file in the data directory, which tells
//! each later start what to do differently. So a crash during such a start does no harm.
//!
//! For example, two of three nodes are lost. The operator's command writes the file `RECOVERY` on the third one. At its
//! next start, this node continues its Raft groups as their only member.
//!
//! Read [`replay`] first, then [`quorum_loss`], and [`restoration`], which builds on it. [`failed_entries`] prevents a
//! failing Raft entry from crashing the node at every start. [`missing_files`] prevents a start without the WAL or the
//! manifest. [`verify`] checks all files without changing them, and uses `named_chunks` to find the missing chunks.

pub(crate) mod failed_entries;
pub(crate) mod missing_files;
mod named_chunks;
pub(crate) mod quorum_loss;
pub(crate) mod replay;
pub(crate) mod restoration;
pub(crate) mod verify;
