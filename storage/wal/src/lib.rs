//! The write-ahead log (WAL) of a disk.
//!
//! Everything that must survive a restart is first written here, such as Raft entries and changes of tables. Each
//! record belongs to a *stream*: the records of one owner. A disk has only one log, so that one `fdatasync` can make
//! the work of many requests durable.
//!
//! - [`Log`] is the log itself, without threads: open and replay, write, trim, close.
//! - [`LogWriter`] accepts records from many callers. A single thread writes them in batches, with one sync per batch,
//!   and reports each result in order.
//! - [`LogPause`] keeps the files unchanged for a moment, for a restore point.
//! - [`RoomGauge`] shows which writes the disk still takes.
//! - `format` and `control` describe the bytes on disk. `recovery` decides what is kept after a crash.
//! - [`verify()`] reads the whole log and reports every fault. [`check_segment`] checks a part of a log that is in use.
//!
//! `src/tests/usage.rs` is a short example.

#![warn(missing_docs)]

mod control;
mod disk_room;
mod error;
mod format;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod log;
mod pause;
mod queue;
mod recovery;
mod segment_check;
mod settings;
mod verify;
mod worker;
mod writer;
mod writer_thread;

pub use disk_room::{DiskRoom, RoomGauge};
pub use error::LogError;
pub use log::{FOLDER, Log, LogStats, segment_name};
pub use pause::{LogPause, PauseCallback};
pub use queue::AppendCallback;
pub use recovery::{RecordVisitor, read_records};
pub use segment_check::{check_segment, check_segment_length};
pub use settings::LogSettings;
pub use verify::{LogFinding, LogVerifyStats, verify};
pub use worker::LogWorker;
pub use writer::{AppendRejected, LogWriter, Payload};

#[cfg(test)]
mod tests;
