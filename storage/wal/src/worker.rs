//! Owns the log: takes waiting appends from the queue, makes them durable and answers them. The worker runs step by
//! step, so that a simulation can take the place of the log's thread.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, atomic::Ordering},
};

use core_types::{Error, Lsn, StreamId};
use runtime::deferred_wakeups;

use crate::{
    Log, LogError, LogPause,
    queue::{PendingAppend, SharedQueue},
};

/// Owner of the log. A thread or a simulation runs its steps.
pub struct LogWorker {
    pub(crate) log: Log,
    pub(crate) shared: Arc<SharedQueue>,
    /// Encoded records of `appends`.
    body: Vec<u8>,
    /// Appends that were taken from the queue and are not durable yet.
    pub(crate) appends: Vec<PendingAppend>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StepResult {
    /// Number of appends that became durable.
    Done(usize),
    /// Appends are waiting because the disk is full.
    DiskFull,
}

impl LogWorker {
    pub(crate) fn new(log: Log, shared: Arc<SharedQueue>) -> LogWorker {
        LogWorker { log, shared, body: Vec::new(), appends: Vec::new() }
    }

    /// Takes all waiting appends, makes them durable, answers them, and then trims the log. Returns the number of
    /// appends answered.
    ///
    /// # Errors
    /// [`LogError::Fatal`] after all callers have been informed. [`LogError::DiskFull`] if there is no space for
    /// accepted records, which should not happen; the next step tries again.
    pub fn step(&mut self) -> Result<usize, LogError> {
        match self.advance()? {
            StepResult::Done(count) => Ok(count),
            StepResult::DiskFull => Err(LogError::DiskFull),
        }
    }

    /// Makes a last step and closes the log.
    ///
    /// # Errors
    /// The same as for [`LogWorker::step`] and [`Log::close`].
    pub fn close(mut self) -> Result<(), LogError> {
        self.shared.lock().closing = true;
        let stepped = self.step();
        self.end(Error::busy("the log was closed"));
        match stepped {
            Ok(_) | Err(LogError::DiskFull) => self.log.close(),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn advance(&mut self) -> Result<StepResult, LogError> {
        if self.pause() {
            return Ok(StepResult::Done(0));
        }
        let (trims, ending_segment) = self.take();
        let advanced = self.write_all().and_then(|step| {
            for (stream, up_to) in trims {
                self.log.trim(stream, up_to)?;
            }
            ending_segment.map(|segment| self.log.end_segment(segment)).transpose()?;
            Ok(step)
        });
        if let Err(error) = &advanced {
            self.end(Error::from(error.clone()));
        }
        self.publish(0);
        advanced
    }

    /// Begins the next requested pause. If its callback ends it at once, begins the following one. Returns whether the
    /// log is paused now. A log that is closing ignores pauses.
    fn pause(&mut self) -> bool {
        loop {
            let mut queue = self.shared.lock();
            if queue.closing || queue.is_paused {
                return !queue.closing;
            }
            let Some(callback) = queue.wanted_pauses.pop_front() else { return false };
            queue.is_paused = true;
            drop(queue);
            debug_assert!(
                !self.log.dirty || self.log.failed.is_some(),
                "a restore point gets only durable bytes"
            );
            callback(LogPause::new(self.shared.clone(), &self.log));
        }
    }

    /// Moves the appends in the queue to this worker, behind the appends that the worker already has. Returns the
    /// requested trim points, and the segment that must end.
    fn take(&mut self) -> (BTreeMap<StreamId, Lsn>, Option<u64>) {
        let mut queue = self.shared.lock();
        if self.appends.is_empty() {
            self.body.clear();
            self.body.shrink_to(4 << 20);
            mem::swap(&mut self.body, &mut queue.body);
            mem::swap(&mut self.appends, &mut queue.appends);
        } else {
            self.body.append(&mut queue.body);
            self.appends.append(&mut queue.appends);
        }
        self.shared.waiting.store(0, Ordering::Relaxed);
        if mem::take(&mut queue.wants_measurement) {
            self.log.measures_at_bytes = 0;
        }
        (mem::take(&mut queue.trims), queue.ending_segment.take())
    }

    /// Writes all appends that were taken from the queue, in as few batches as the segments allow.
    fn write_all(&mut self) -> Result<StepResult, LogError> {
        let mut done = 0;
        while !self.appends.is_empty() {
            let (count, bytes, records) = self.next_batch();
            match self.log.write(&self.body[..bytes], records) {
                Ok(first) => self.finish(count, bytes, first)?,
                Err(LogError::DiskFull) => return Ok(StepResult::DiskFull),
                Err(error) => return Err(error),
            }
            done += count;
        }
        debug_assert!(self.body.is_empty(), "each record belongs to an append");
        Ok(StepResult::Done(done))
    }

    /// Returns the number of appends in the next batch, and their total number of bytes and of records. The batch has
    /// as many appends as fit into the active segment, or into the next segment if not even the first append fits.
    fn next_batch(&self) -> (usize, usize, u32) {
        let mut count = 0;
        let mut bytes = 0;
        let mut records = 0;
        let limit = self.log.limits.batch_bytes;
        let fits_active = self.log.fits(self.appends[0].bytes as u64);
        for append in &self.appends {
            let sum = (bytes + append.bytes) as u64;
            let fits = if fits_active { self.log.fits(sum) } else { sum <= limit };
            if !fits && count > 0 {
                break;
            }
            count += 1;
            bytes += append.bytes;
            records += append.records;
        }
        (count, bytes, records)
    }

    /// Syncs the batch that was just written, and answers its `count` appends.
    fn finish(&mut self, count: usize, bytes: usize, first: Lsn) -> Result<(), LogError> {
        #[cfg(test)]
        if core_types::is_injected!(self.log.settings.injected_bug, crate::settings::InjectedBug::EarlyAck) {
            // Hides the bug from the assertion, so that the test itself must find the lost records.
            self.log.dirty = false;
            self.answer(count, bytes, first);
            self.log.dirty = true;
            return self.log.sync();
        }
        self.log.sync()?;
        self.answer(count, bytes, first);
        Ok(())
    }

    fn answer(&mut self, count: usize, bytes: usize, first: Lsn) {
        assert!(!self.log.dirty, "no append is acknowledged before its sync");
        let cost = bytes as u64 + count as u64 * Log::BATCH_OVERHEAD;
        // Updates the available space first, so that a callback that appends again is not rejected.
        self.publish(cost);
        let mut lsn = first;
        // Several callbacks in a row may wake the same receiver. This scope combines these wake-ups.
        deferred_wakeups::coalesce_wakeups(|| {
            for append in self.appends.drain(..count) {
                append.callback.on_durable(Ok(lsn));
                lsn.0 += u64::from(append.records);
            }
        });
        debug_assert_eq!(lsn, self.log.next_lsn(), "each append of a batch is answered with its own LSN");
        self.body.drain(..bytes);
    }

    /// Updates the statistics and the available space that callers see. `written` is the size of the appends that
    /// became durable, in bytes.
    fn publish(&mut self, written: u64) {
        let available_bytes = self.log.available_bytes();
        self.log.measure_room(available_bytes);
        let stats = self.log.stats();
        let mut queue = self.shared.lock();
        queue.unwritten -= written;
        (queue.available_bytes, queue.stats) = (available_bytes, stats);
    }

    /// Stops accepting appends, and answers all waiting appends with `error`.
    fn end(&mut self, error: Error) {
        self.shared.lock().ended.get_or_insert(error.clone());
        // Dropping a callback may run code of its caller, so the lock must be free by then.
        let wanted_pauses = mem::take(&mut self.shared.lock().wanted_pauses);
        drop(wanted_pauses);
        self.take();
        self.body.clear();
        for append in mem::take(&mut self.appends) {
            append.callback.on_durable(Err(error.clone()));
        }
    }
}
