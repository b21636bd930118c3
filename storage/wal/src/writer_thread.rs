//! The thread that owns the log. It decides when to write, when to wait and when to end.
//!
//! **Group commit.** Many clients send a request only after the answer to their previous one. Their requests arrive at
//! about the same time, just after a batch has completed. If the thread wrote as soon as the first of these requests
//! arrived, the others would have to wait for the next sync, which would halve the throughput. After a batch of `n`
//! appends, during which `m` other appends have arrived, the thread therefore waits until `n + m` appends are in the
//! queue. It waits at most half as long as a sync takes.
//!
//! If the thread expects many appends, it sleeps until all of them have arrived or the time is over. For a few, it yields,
//! because tasks of this process send their next request sooner than the thread could sleep and wake up.
//!
//! Clients behind a socket, and other nodes, take longer than a sync to send their next request. Waiting for a few such
//! clients would only waste processor time. The thread therefore records how often a wait for few appends succeeded
//! ([`WaitHeuristic`]), and stops such waits if most of them fail.
//!
//! Large appends take longer to arrive, and each sync that they share saves much processor time. So the thread sleeps for
//! them for up to the time of a whole sync, while such waits succeed.

use std::{sync::atomic::Ordering, time::Duration};

use runtime::Clock;

use crate::{DiskRoom, LogError, LogWorker, worker::StepResult};

/// The thread that owns the log.
pub(crate) struct WriterThread {
    log_worker: LogWorker,
    clock: Clock,
    /// Maximum time to wait for more appends before a write.
    max_wait: Duration,
    /// Duration of writing and syncing a batch, as a moving average.
    sync: Duration,
    few: WaitHeuristic,
    large: WaitHeuristic,
}

/// Decides whether to wait if only few appends are expected.
#[derive(Debug)]
struct WaitHeuristic {
    /// Increases by one with each successful wait, and decreases by three with each unsuccessful one. The score stays
    /// above 0 only if more than three in four waits succeed. The thread waits only while the score is above 0.
    score: u8,
    /// Counts decisions, modulo `TRY_EVERY`. At 0, the thread waits even if the score is 0, to find out whether waits
    /// succeed again.
    skipped: u8,
}

impl WaitHeuristic {
    const MAX_SCORE: u8 = 12;
    /// While the score is 0, only one of this many decisions is to wait.
    const TRY_EVERY: u8 = 128;

    fn new() -> WaitHeuristic {
        WaitHeuristic { score: WaitHeuristic::MAX_SCORE, skipped: 0 }
    }

    fn try_now(&mut self) -> bool {
        self.skipped = (self.skipped + 1) % WaitHeuristic::TRY_EVERY;
        self.score > 0 || self.skipped == 0
    }

    fn record(&mut self, succeeded: bool) {
        self.score = if succeeded {
            (self.score + 1).min(WaitHeuristic::MAX_SCORE)
        } else {
            self.score.saturating_sub(3)
        };
    }
}

/// Maximum number of yields in one wait. This limit ends the wait if the clock stands still, as a simulated clock may.
/// With a real clock, no wait needs so many yields.
const GATHER_YIELDS_MAX: u32 = 10_000;

/// Minimum number of expected appends for which the thread sleeps. The cost of the wake-up is then shared by many
/// appends. For fewer appends, the thread only yields, and only while such waits succeed.
const MANY: usize = 8;

/// Maximum wait if only one append is expected, however long a sync takes. The thread yields all this time, only to
/// save one wake-up.
const MAX_SINGLE_WAIT: Duration = Duration::from_micros(40);

/// Average size from which on appends are large, and the factor by which the maximum wait for them is longer.
const LARGE_APPEND_BYTES: u64 = 12 << 10;
const LARGE_WAIT_FACTOR: u32 = 5;

/// Interval at which the thread checks whether a full disk has space again.
const FULL_DISK_POLL: Duration = Duration::from_millis(200);

impl WriterThread {
    pub(crate) fn new(log_worker: LogWorker, clock: Clock, max_wait: Duration) -> WriterThread {
        WriterThread {
            log_worker,
            clock,
            max_wait,
            sync: Duration::ZERO,
            few: WaitHeuristic::new(),
            large: WaitHeuristic::new(),
        }
    }

    pub(crate) fn run(mut self) -> Result<(), LogError> {
        let mut expected = 0;
        let mut are_large = false;
        let is_real = self.log_worker.log.disk.is_real();
        let ended = loop {
            if are_large && (2..MANY).contains(&expected) {
                self.wait_for_large(expected);
            } else {
                self.wait_for_group(expected);
            }
            if self.sleep_until_work() {
                break self.log_worker.close();
            }
            let begun = self.clock.time_since_boot();
            let written_bytes = self.log_worker.log.stats.bytes;
            match self.log_worker.advance() {
                Ok(StepResult::Done(done)) => {
                    let took = self.clock.time_since_boot().saturating_sub(begun);
                    self.sync = (self.sync * 7 + took) / 8;
                    expected = done + self.waiting();
                    are_large =
                        self.log_worker.log.stats.bytes - written_bytes > done as u64 * LARGE_APPEND_BYTES;
                }
                Ok(StepResult::DiskFull) => expected = 0,
                Err(error) => break Err(error),
            }
        };
        if let (true, Err(LogError::Fatal(why))) = (is_real, &ended) {
            runtime::process::abort(&format!("the log failed: {why}"));
        }
        ended
    }

    fn waiting(&self) -> usize {
        self.log_worker.shared.waiting.load(Ordering::Relaxed)
    }

    /// Waits until there are `expected` appends, for a limited time.
    fn wait_for_group(&mut self, expected: usize) {
        if self.waiting() >= expected {
            return;
        }
        let max_wait = if expected == 1 { self.max_wait.min(MAX_SINGLE_WAIT) } else { self.max_wait };
        let limit = max_wait.min(self.sync / 2);
        if expected >= MANY {
            self.sleep_for(expected, limit);
        } else if self.few.try_now() {
            self.yield_for(expected, limit);
            self.few.record(self.waiting() >= expected);
        }
    }

    /// Yields until there are `expected` appends, for at most `limit`.
    fn yield_for(&self, expected: usize, limit: Duration) {
        let begun = self.clock.time_since_boot();
        for _ in 0..GATHER_YIELDS_MAX {
            if self.waiting() >= expected || self.clock.time_since_boot().saturating_sub(begun) >= limit {
                break;
            }
            std::thread::yield_now();
        }
    }

    /// Works like [`WriterThread::wait_for_group`] for a few large appends.
    fn wait_for_large(&mut self, expected: usize) {
        if self.waiting() < expected && self.large.try_now() {
            self.sleep_for(expected, self.sync.min(LARGE_WAIT_FACTOR * self.max_wait));
            self.large.record(self.waiting() >= expected);
        }
    }

    /// Sleeps until there are `expected` appends, for at most `limit`.
    fn sleep_for(&self, expected: usize, limit: Duration) {
        let shared = &self.log_worker.shared;
        let mut queue = shared.lock();
        if queue.appends.len() >= expected || queue.closing || limit.is_zero() {
            return;
        }
        queue.asleep = Some(expected);
        shared.wakeup.wait_timeout(queue, limit).0.asleep = None;
    }

    /// Sleeps until there is something to do. Returns whether the log should be closed.
    fn sleep_until_work(&self) -> bool {
        let shared = &self.log_worker.shared;
        let is_disk_full = !self.log_worker.appends.is_empty();
        let mut queue = shared.lock();
        loop {
            if queue.closing {
                return true;
            }
            let has_appends = self.waiting() > 0 && !is_disk_full;
            if !queue.is_paused
                && (has_appends
                    || !queue.trims.is_empty()
                    || queue.ending_segment.is_some()
                    || queue.wants_measurement
                    || !queue.wanted_pauses.is_empty())
            {
                return false;
            }
            queue.asleep = Some(0);
            if self.log_worker.log.room.get() >= DiskRoom::ForData && !is_disk_full {
                queue = shared.wakeup.wait(queue);
            } else {
                let (woken, has_timed_out) = shared.wakeup.wait_timeout(queue, FULL_DISK_POLL);
                queue = woken;
                queue.asleep = None;
                if has_timed_out && !queue.closing {
                    return false;
                }
            }
            queue.asleep = None;
        }
    }
}
