//! Uploads restore points to a directory or a bucket, and restores them. The crate `node` makes the points.
//!
//! ```text
//! CLUSTER                                                    id of the cluster; a target has only one
//! INDEX                                                      the points that the target must have
//! points/2026-12-26T16-08-47.123Z_node2_of3_81920_complete   a *part*: lists the files of one node at one point
//! node-2/tree.00000017.tree_0_8388608_5b1e3c0a9d27f644       a *piece* of a file: its offset, length and checksum
//! node-2/LIST_0_40960_77c0f3d21a9be518                       a *list* of immutable files, to which parts refer
//! node-2-chunks-44/…                                         one of 256 folders over which a directory target spreads the pieces of chunks
//! standby/follower-2                                         see the module `standby`
//! ```
//! A node uploads the pieces that the target lacks, and then its part. A point exists when all its parts do. Pieces
//! never change, so later points share most of them with earlier ones. The master key signs the parts and the index.
//!
//! - [`BackupService`] runs on each node. It makes points (`scheduler`), uploads them (`uploads`, `uploader`), and
//!   removes old ones (`retention`, `cleanup`).
//! - [`PointHistory`], [`verify()`] and [`RestorePoint`] read a [`Target`] without a node.
//! - [`standby`] follows a target in another region, and replaces the cluster.
//! - [`snapshot`] keeps points of a single node in its own data directory.

#![warn(missing_docs)]

mod checksum;
mod cleanup;
mod disk_work;
mod empty_directory;
mod file_list;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod growth;
mod history;
mod index;
mod listing;
mod marker;
mod mirror;
mod part;
mod piece;
mod restore;
mod retention;
mod schedule_change;
mod scheduler;
mod service;
mod session;
mod signature;
pub mod snapshot;
pub mod standby;
mod target;
#[cfg(test)]
mod tests;
mod time_text;
mod uploader;
mod uploads;
mod url_check;
mod verify;

pub use bucket::{WAIT_MAX, is_temporary};
pub use disk_work::on_disk;
pub use empty_directory::{EmptyDirectory, reject_unfinished_restore};
pub use history::PointHistory;
pub use listing::{ListedPoint, is_ahead, list_points};
pub use restore::RestorePoint;
pub use schedule_change::ScheduleChange;
pub use service::BackupService;
pub use signature::Trust;
pub use target::Target;
pub use time_text::{format_duration, format_time, parse_duration, parse_time};
pub use uploader::Uploader;
pub use verify::{BackupFault, VerifiedBackup, VerifyScope, verify};
