//! Pauses the log between two batches, so that a restore point can capture its files.
//!
//! During a pause, the log accepts appends as usual, but neither writes nor trims. Its callers only notice that appends
//! take longer.

use std::sync::Arc;

use crate::{Log, log::segment_name, queue::SharedQueue};

/// Receives a pause when it begins. Runs on the log's thread.
pub type PauseCallback = Box<dyn FnOnce(LogPause) + Send>;

/// Keeps the log from changing its files, until this value is dropped or the log is closed.
pub struct LogPause {
    shared: Arc<SharedQueue>,
    /// Paths of the segments that never change again, oldest first.
    pub closed_segments: Vec<String>,
    /// Path of the segment that is being filled.
    pub active_segment: String,
    /// Number of bytes of the active segment that are in use. All of them are durable.
    pub active_bytes: u64,
}

impl LogPause {
    /// Describes the files of `log`, which the caller has paused.
    pub(crate) fn new(shared: Arc<SharedQueue>, log: &Log) -> LogPause {
        LogPause {
            shared,
            closed_segments: log.segments.range(..log.active.id).map(|(id, _)| segment_name(*id)).collect(),
            active_segment: segment_name(log.active.id),
            active_bytes: log.active.end,
        }
    }

    /// Ends the pause. Returns `false` if it had ended before, because the log was closed.
    pub fn end(self) -> bool {
        !self.shared.lock().closing
    }
}

impl Drop for LogPause {
    fn drop(&mut self) {
        let mut queue = self.shared.lock();
        queue.is_paused = false;
        self.shared.notify(queue);
    }
}
