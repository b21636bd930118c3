//! The queue of appends between the callers of the log and the thread that writes it.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::atomic::AtomicUsize,
};

use core_types::{Error, Lsn, StreamId};
use runtime::sync::{Condvar, Mutex, MutexGuard};

use crate::{LogStats, PauseCallback};

/// Receives the result of one append. Callbacks run on the log's thread, in the order of the appends, so they must be
/// fast and must not block.
pub trait AppendCallback: Send {
    /// Called once, when the records are durable or the log has ended. `outcome` is the LSN of the first record, or an
    /// error. After an [`core_types::ErrorKind::Uncertain`] error, the records may be on the disk. After a
    /// [`core_types::ErrorKind::Busy`] error, they are not.
    fn on_durable(self: Box<Self>, outcome: Result<Lsn, Error>);
}

impl<F: FnOnce(Result<Lsn, Error>) + Send> AppendCallback for F {
    fn on_durable(self: Box<Self>, outcome: Result<Lsn, Error>) {
        self(outcome);
    }
}

/// Queue that callers share with the owner of the log.
pub(crate) struct SharedQueue {
    pub(crate) queue: Mutex<Queue>,
    /// Wakes the log's thread if it sleeps and there is work.
    pub(crate) wakeup: Condvar,
    /// Number of waiting appends, or 0 if none of them is urgent. The log's thread can read it without the lock.
    pub(crate) waiting: AtomicUsize,
}

pub(crate) struct Queue {
    /// Encoded records, as they are written to the log.
    pub(crate) body: Vec<u8>,
    pub(crate) appends: Vec<PendingAppend>,
    pub(crate) trims: BTreeMap<StreamId, Lsn>,
    /// Id of a segment that must get no further records.
    pub(crate) ending_segment: Option<u64>,
    /// `true` if the log must measure the disk, even if it has written too little for the next measurement to be due.
    pub(crate) wants_measurement: bool,
    /// LSN of the next accepted record.
    pub(crate) next: Lsn,
    /// Number of bytes that were accepted and are not durable yet, including the batch that is being written.
    pub(crate) unwritten: u64,
    /// Number of bytes for which the log had space after its last batch.
    pub(crate) available_bytes: u64,
    pub(crate) stats: LogStats,
    /// `Some` while the log's thread sleeps: the number of appends that wakes the thread, or 0 if any work wakes it.
    /// `None` while the thread is awake.
    pub(crate) asleep: Option<usize>,
    /// Callers that wait for a pause.
    pub(crate) wanted_pauses: VecDeque<PauseCallback>,
    /// `true` while a [`crate::LogPause`] exists.
    pub(crate) is_paused: bool,
    pub(crate) closing: bool,
    /// Error that all appends get after the log has ended.
    pub(crate) ended: Option<Error>,
}

/// An append that waits for the log's thread. Its records must be in the same batch.
pub(crate) struct PendingAppend {
    pub(crate) bytes: usize,
    pub(crate) records: u32,
    pub(crate) callback: Box<dyn AppendCallback>,
}

impl SharedQueue {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock()
    }

    /// Wakes the log's thread if it sleeps and the work for which it waits has arrived.
    pub(crate) fn notify(&self, mut queue: MutexGuard<'_, Queue>) {
        if queue.asleep.is_some_and(|wanted| queue.appends.len() >= wanted || queue.closing) {
            queue.asleep = None;
            drop(queue);
            self.wakeup.notify_one();
        }
    }

    pub(crate) fn close(&self) {
        let mut queue = self.lock();
        queue.closing = true;
        self.notify(queue);
    }
}
