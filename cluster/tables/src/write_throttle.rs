//! Delays the answers to writes when flushes and compactions fall behind, so that clients slow down.
//!
//! Data that still has to be flushed or compacted is *compaction debt*. There are three kinds: memtables, sorted runs
//! in level 0, and bytes that wait for compaction. Each kind has a limit. Above half of a limit, answers to writes are
//! delayed, although the writes are already durable. The delay grows quadratically from zero at half of the limit to
//! its maximum at the limit. So clients that wait for their answers write more and more slowly, until the debt no
//! longer grows, and no client is stopped abruptly. Delayed answers wait in a queue and block no thread.
//!
//! The limit for memtables protects the memory of the node, so the node rejects writes above this limit as busy. To
//! make rejections rare, the delay for memtables grows much more steeply near the limit, up to one second. Clients that
//! wait for their answers therefore reach the limit only if the disk is full or hangs. A maximum of 50 ms was too
//! short: a busy machine with slow flushes rejected even such clients.

use std::{collections::VecDeque, sync::Arc, thread::JoinHandle, time::Duration};

use api::Completion;
use core_types::MemoryReservation;
use lsm::tree::CompactionDebt;
use runtime::{
    Clock,
    sync::{Condvar, Mutex},
};

/// Number of sorted runs in level 0 of a tree at which the delay reaches its maximum. More runs would make reads slow.
const LEVEL0_RUNS_MAX: f64 = 24.0;
/// Number of bytes waiting for compaction at which the delay reaches its maximum. Even a slow disk can compact this
/// amount in a minute.
const PENDING_BYTES_MAX: f64 = (4u64 << 30) as f64;
/// Maximum delay caused by runs in level 0 and by bytes that wait for compaction.
const DELAY_MAX: Duration = Duration::from_millis(50);
/// Maximum delay caused by memtables. The delay must be shorter than the timeouts of clients, because the write is
/// already durable.
const DELAY_LONGEST: Duration = Duration::from_secs(1);
/// Interval at which the delay of waiting answers is calculated again, because a flush or a compaction may have
/// shortened it.
const LOOK: Duration = Duration::from_millis(10);

/// Returns the delay of answers to writes for this compaction debt.
pub(crate) fn delay(debt: &CompactionDebt, memtables_max: usize) -> Duration {
    // Converts the used part of a limit to a number that grows quadratically from 0 at half of the limit to 1 at the
    // limit.
    let over = |part: f64| ((part - 0.5) * 2.0).clamp(0.0, 1.0).powi(2);
    let memtables = over(debt.memtable_bytes as f64 / memtables_max.max(1) as f64);
    let runs = over(debt.level0_runs as f64 / LEVEL0_RUNS_MAX);
    let pending = over(debt.pending_compaction_bytes as f64 / PENDING_BYTES_MAX);
    let steep = (memtables / (1.0 - memtables)).min(DELAY_LONGEST.div_duration_f64(DELAY_MAX));
    DELAY_MAX.mul_f64(steep.max(runs).max(pending))
}

/// A delayed answer, and the memory that stays reserved for its request.
type DelayedAnswer = (Completion<()>, MemoryReservation);

/// Delays answers to writes, depending on the compaction debt.
#[derive(Default)]
pub struct WriteThrottle {
    queue: Mutex<Queue>,
    bell: Condvar,
}

#[derive(Default)]
struct Queue {
    /// Delayed answers, each with the time at which the write was complete, oldest first. The current debt determines
    /// how long they wait.
    held: VecDeque<(Duration, DelayedAnswer)>,
    /// Thread that sends the delayed answers. If there is none, as in simulations, no answer is delayed.
    thread: Option<JoinHandle<()>>,
    closed: bool,
}

impl WriteThrottle {
    /// Starts the thread that sends delayed answers. `delay` returns by how much answers are currently delayed.
    pub(crate) fn start(
        self: &Arc<Self>,
        clock: Clock,
        delay: impl Fn() -> Duration + Send + 'static,
    ) -> std::io::Result<()> {
        let own = self.clone();
        let thread = runtime::task::spawn_thread("holdfast-delay", move || own.serve(&clock, delay))?;
        self.lock().thread = Some(thread);
        Ok(())
    }

    /// Answers a completed write. If `delay` is zero, the answer is sent at once.
    pub(crate) fn answer(
        &self,
        completion: Completion<()>,
        reservation: MemoryReservation,
        clock: &Clock,
        delay: Duration,
    ) {
        if !delay.is_zero() {
            let mut queue = self.lock();
            if !queue.closed && queue.thread.is_some() {
                queue.held.push_back((clock.time_since_boot(), (completion, reservation)));
                let first = queue.held.len() == 1;
                drop(queue);
                if first {
                    self.bell.notify_one();
                }
                return;
            }
        }
        drop(reservation);
        completion.complete(Ok(()));
    }

    /// Sends all delayed answers and stops the thread.
    pub fn stop(&self) {
        let (held, thread) = {
            let mut queue = self.lock();
            queue.closed = true;
            (std::mem::take(&mut queue.held), queue.thread.take())
        };
        self.bell.notify_all();
        for (_since, (completion, _reservation)) in held {
            completion.complete(Ok(()));
        }
        if let Some(thread) = thread {
            // If the thread has panicked, the panic was already reported.
            let _ = thread.join();
        }
    }

    fn serve(&self, clock: &Clock, delay: impl Fn() -> Duration) {
        let mut queue = self.lock();
        while !queue.closed {
            let (now, delay) = (clock.time_since_boot(), delay());
            let due = queue.held.partition_point(|(since, _)| *since + delay <= now);
            if due > 0 {
                let due: Vec<_> = queue.held.drain(..due).collect();
                drop(queue);
                for (_since, (completion, _reservation)) in due {
                    completion.complete(Ok(()));
                }
                queue = self.lock();
                continue;
            }
            queue = match queue.held.front() {
                None => self.bell.wait(queue),
                Some((since, _)) => {
                    let wait = (*since + delay).saturating_sub(now).min(LOOK);
                    self.bell.wait_timeout(queue, wait).0
                }
            };
        }
    }

    fn lock(&self) -> runtime::sync::MutexGuard<'_, Queue> {
        self.queue.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_begins_at_half_of_the_limit_and_grows_up_to_the_limit() {
        let at =
            |memtable_bytes| delay(&CompactionDebt { memtable_bytes, ..CompactionDebt::default() }, 1000);
        assert_eq!(at(500), Duration::ZERO);
        assert!(at(600) > Duration::ZERO && at(600) < at(700) && at(700) < at(900));
        assert!(at(600) < DELAY_MAX / 20, "the delay must be small at first");
        assert!(at(950) > 4 * DELAY_MAX, "the delay must grow steeply near the limit");
        assert_eq!([at(1_000), at(5_000)], [DELAY_LONGEST; 2]);
        let runs = |level0_runs| delay(&CompactionDebt { level0_runs, ..CompactionDebt::default() }, 1000);
        assert_eq!([runs(12), runs(18), runs(100)], [Duration::ZERO, DELAY_MAX / 4, DELAY_MAX]);
    }
}
