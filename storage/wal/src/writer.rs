//! Accepts records from many callers for one log.
//!
//! Callers put records into a queue with a limited size in bytes. The single owner of the [`Log`] takes everything that
//! is waiting, writes and syncs it once, and answers all callers in the order of their calls. The owner is a thread
//! ([`LogWriter::start`]). In a simulation, the test takes the place of this thread by calling [`LogWorker::step`],
//! which runs the same code.
//!
//! **Every accepted record has space on the disk.** The queue accepts no more bytes than fit into the reserve segment
//! or, without a reserve, into the rest of the active segment. If the disk is full, an append is therefore rejected
//! before anything has happened, and no accepted record can be missing from the middle of a stream. Records can
//! therefore get their LSNs already when they are accepted.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread::JoinHandle,
    time::Duration,
};

use core_types::{Error, Lsn, StreamId};
use runtime::{
    Clock,
    sync::{Condvar, Mutex},
};

use crate::{
    Log, LogError, LogStats, LogWorker, PauseCallback, RoomGauge, format,
    queue::{AppendCallback, PendingAppend, Queue, SharedQueue},
    writer_thread::WriterThread,
};

/// Gives the bytes of a record, which may be in several places. The log joins them, so the caller need not copy them.
pub trait Payload {
    /// Returns the parts, in order.
    fn parts(&self) -> &[&[u8]];
}

impl Payload for &[u8] {
    fn parts(&self) -> &[&[u8]] {
        std::slice::from_ref(self)
    }
}

impl<const N: usize> Payload for [&[u8]; N] {
    fn parts(&self) -> &[&[u8]] {
        self
    }
}

/// An append that was not accepted. None of its records was written.
pub struct AppendRejected {
    /// Reason: [`core_types::ErrorKind::Busy`] if the append may succeed later, [`core_types::ErrorKind::Invalid`] if
    /// it can never succeed.
    pub error: Error,
    /// Callback of the append, which has not been called.
    pub callback: Box<dyn AppendCallback>,
}

impl From<AppendRejected> for Error {
    fn from(append_rejected: AppendRejected) -> Error {
        append_rejected.error
    }
}

impl std::fmt::Debug for AppendRejected {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Refused").field(&self.error).finish()
    }
}

/// Appends to a log that another thread owns. Clones append to the same log. Dropping the last clone closes the log
/// like [`LogWriter::close`], but without waiting.
#[derive(Clone)]
pub struct LogWriter(Arc<Handle>);

struct Handle {
    shared: Arc<SharedQueue>,
    max_record_bytes: u64,
    max_batch_bytes: u64,
    queue_bytes: u64,
    room: RoomGauge,
    segment_ids: Arc<Mutex<BTreeSet<u64>>>,
    thread: Mutex<Option<JoinHandle<Result<(), LogError>>>>,
}

impl LogWriter {
    /// Gives `log` to a new thread. `clock` measures how long the thread waits for more records before it writes, and
    /// how long syncs take.
    ///
    /// # Errors
    /// If the operating system cannot start a thread.
    pub fn start(mut log: Log, clock: Clock) -> Result<LogWriter, Error> {
        log.log_metrics.clock = Some(clock.clone());
        let max_wait = Duration::from_micros(log.settings.group_commit_wait_us);
        let (writer, worker) = LogWriter::manual(log);
        let thread = WriterThread::new(worker, clock, max_wait);
        let joined = runtime::task::spawn_thread("holdfast-wal", move || thread.run())
            .map_err(|error| Error::busy(format!("cannot start the log's thread: {error}")))?;
        *writer.0.thread.lock() = Some(joined);
        Ok(writer)
    }

    /// Creates a writer without a thread. Records are written only by [`LogWorker::step`].
    pub fn manual(mut log: Log) -> (LogWriter, LogWorker) {
        let available_bytes = log.available_bytes();
        log.measure_room(available_bytes);
        let queue = Queue {
            body: Vec::new(),
            appends: Vec::new(),
            trims: BTreeMap::new(),
            next: log.next_lsn(),
            unwritten: 0,
            available_bytes,
            stats: log.stats(),
            asleep: None,
            wanted_pauses: VecDeque::new(),
            ending_segment: None,
            wants_measurement: false,
            is_paused: false,
            closing: false,
            ended: None,
        };
        let shared = Arc::new(SharedQueue {
            queue: Mutex::new(queue),
            wakeup: Condvar::new(),
            waiting: AtomicUsize::new(0),
        });
        let handle = Handle {
            shared: shared.clone(),
            max_record_bytes: log.settings.max_record_bytes,
            max_batch_bytes: log.limits.batch_bytes,
            queue_bytes: log.settings.queue_bytes,
            room: log.room.clone(),
            segment_ids: log.segment_ids.clone(),
            thread: Mutex::new(None),
        };
        let log_worker = LogWorker::new(log, shared);
        (LogWriter(Arc::new(handle)), log_worker)
    }

    /// Appends one record, and calls `callback` when it is durable. The log contains the records in the order of the
    /// calls. Returns the record's LSN, which is valid once `callback` has confirmed it.
    pub fn append(
        &self,
        stream: StreamId,
        payload: &[u8],
        callback: Box<dyn AppendCallback>,
    ) -> Result<Lsn, AppendRejected> {
        self.append_many(&[(stream, payload)], callback)
    }

    /// Appends several records atomically: after a power cut, the log contains either all of these records or none.
    /// Returns the LSN of the first record. The LSNs of the other records follow without a gap.
    pub fn append_many(
        &self,
        records: &[(StreamId, impl Payload)],
        callback: Box<dyn AppendCallback>,
    ) -> Result<Lsn, AppendRejected> {
        self.enqueue(records, callback, true)
    }

    /// Works like [`LogWriter::append`], but the record is not urgent: the log's thread writes it together with the
    /// next append, so it needs no sync of its own. [`LogWriter::write_now`] ends the wait.
    pub fn append_with_next(
        &self,
        stream: StreamId,
        payload: &[u8],
        callback: Box<dyn AppendCallback>,
    ) -> Result<Lsn, AppendRejected> {
        self.enqueue(&[(stream, payload)], callback, false)
    }

    /// Lets the log's thread write the records that wait for the next append.
    pub fn write_now(&self) {
        let shared = &self.0.shared;
        let queue = shared.lock();
        if !queue.appends.is_empty() {
            shared.waiting.store(queue.appends.len(), Ordering::Relaxed);
            shared.notify(queue);
        }
    }

    fn enqueue(
        &self,
        records: &[(StreamId, impl Payload)],
        callback: Box<dyn AppendCallback>,
        is_urgent: bool,
    ) -> Result<Lsn, AppendRejected> {
        let bytes = records
            .iter()
            .map(|(stream, payload)| format::record_len(*stream, format::payload_len(payload.parts())))
            .sum();
        if let Err(error) = self.check(records, bytes) {
            return Err(AppendRejected { error, callback });
        }
        let shared = &self.0.shared;
        let mut queue = shared.lock();
        let cost = bytes as u64 + Log::BATCH_OVERHEAD;
        if let Some(error) = self.rejection(&queue, cost) {
            drop(queue);
            return Err(AppendRejected { error, callback });
        }
        let lsn = queue.next;
        for (stream, payload) in records {
            format::put_record(&mut queue.body, *stream, payload.parts());
        }
        queue.next = Lsn(lsn.0 + records.len() as u64);
        queue.unwritten += cost;
        queue.appends.push(PendingAppend { bytes, records: records.len() as u32, callback });
        if is_urgent {
            shared.waiting.store(queue.appends.len(), Ordering::Relaxed);
            shared.notify(queue);
        }
        Ok(lsn)
    }

    /// Returns the maximum size of one append, in bytes. This size includes the length and the stream number of each
    /// record.
    pub fn max_append_bytes(&self) -> usize {
        self.0.max_batch_bytes.min(self.0.queue_bytes - Log::BATCH_OVERHEAD) as usize
    }

    /// Marks records as obsolete: see [`Log::trim`]. The log's thread does this later.
    pub fn trim(&self, stream: StreamId, up_to: Lsn) {
        let mut queue = self.0.shared.lock();
        let point = queue.trims.entry(stream).or_insert(up_to);
        *point = up_to.max(*point);
        self.0.shared.notify(queue);
    }

    /// Asks the log's thread to begin a new segment, if `segment` is still active. Has no effect on a full disk.
    pub fn end_segment(&self, segment: u64) {
        let mut queue = self.0.shared.lock();
        queue.ending_segment = Some(segment);
        self.0.shared.notify(queue);
    }

    /// Pauses the log after its current batch, and passes the pause to `callback`. If the log ends first, drops
    /// `callback` instead.
    pub fn pause(&self, callback: PauseCallback) {
        let mut queue = self.0.shared.lock();
        if queue.ended.is_none() {
            queue.wanted_pauses.push_back(callback);
            self.0.shared.notify(queue);
        }
    }

    /// Returns statistics of the log, updated after each batch.
    pub fn stats(&self) -> LogStats {
        self.0.shared.lock().stats
    }

    /// Returns the ids of the segments that the log needs, whether or not their files exist.
    pub fn segment_ids(&self) -> BTreeSet<u64> {
        self.0.segment_ids.lock().clone()
    }

    /// Returns the gauge that shows which writes the disk still takes.
    pub fn room(&self) -> &RoomGauge {
        &self.0.room
    }

    /// Asks the log's thread to update [`LogWriter::room`], because other files may have filled the disk.
    pub fn measure_room(&self) {
        let mut queue = self.0.shared.lock();
        queue.wants_measurement = true;
        self.0.shared.notify(queue);
    }

    /// Returns the number of bytes that are accepted and not yet durable.
    pub fn queued_bytes(&self) -> u64 {
        self.0.shared.lock().unwritten
    }

    /// Writes all accepted records, closes the log and ends its thread. Later appends are rejected.
    ///
    /// # Errors
    /// If the log could not be closed cleanly. Acknowledged records are durable even then.
    pub fn close(&self) -> Result<(), Error> {
        self.0.shared.close();
        match self.0.thread.lock().take().map(JoinHandle::join) {
            Some(Ok(closed)) => Ok(closed?),
            Some(Err(_)) => Err(Error::bug("the log's thread panicked")),
            None => Ok(()),
        }
    }

    /// Checks whether the append is valid, independently of the state of the log.
    fn check(&self, records: &[(StreamId, impl Payload)], bytes: usize) -> Result<(), Error> {
        let handle = &self.0;
        if records.is_empty() {
            return Err(Error::invalid("an append to the log needs at least one record"));
        }
        let longest =
            records.iter().map(|(_, payload)| format::payload_len(payload.parts())).max().unwrap_or(0) as u64;
        if longest > handle.max_record_bytes {
            let limit = handle.max_record_bytes;
            return Err(Error::invalid(format!(
                "a log record has {longest} bytes, but at most {limit} are allowed"
            )));
        }
        let limit = self.max_append_bytes();
        if bytes > limit {
            return Err(Error::invalid(format!(
                "an append to the log has {bytes} bytes, but at most {limit} are allowed"
            )));
        }
        Ok(())
    }

    /// Returns the reason why an append of `cost` bytes cannot be accepted now, or `None`.
    fn rejection(&self, queue: &Queue, cost: u64) -> Option<Error> {
        let wanted = queue.unwritten + cost;
        if let Some(error) = &queue.ended {
            Some(error.clone())
        } else if queue.closing {
            Some(Error::busy("the log is shutting down"))
        } else if wanted > self.0.queue_bytes {
            Some(Error::busy("too many bytes are waiting for the log"))
        } else if wanted > queue.available_bytes {
            let message = if queue.stats.has_reserve {
                "too many bytes are waiting for the log"
            } else {
                "the disk is full: free some space, so that writes can continue"
            };
            Some(Error::busy(message))
        } else {
            None
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.shared.close();
    }
}
