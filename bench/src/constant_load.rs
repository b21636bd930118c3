//! Writes or reads rows at a constant rate, however fast the servers answer, and keeps the outcome of each request.
//!
//! Latencies count from the time at which a write was due. So if the servers pause, this shows in all writes that were
//! due during the pause.

use std::{
    mem,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use tokio::task::JoinHandle;

/// Time between two writes. A Cassandra node that syncs each write needs up to 0.6 ms of CPU time for it. So three
/// nodes use at most half of two cores, and one of them can start on the other half.
const INTERVAL: Duration = Duration::from_millis(2);

/// A running load. Dropping it stops it.
pub(crate) struct ConstantLoad {
    outcomes: Arc<Mutex<Vec<Outcome>>>,
    writer: JoinHandle<()>,
}

/// A write that was acknowledged or has failed.
struct Outcome {
    row: i64,
    due: Instant,
    ended: Instant,
    error: Option<String>,
}

impl ConstantLoad {
    /// Begins the load. `request` writes or reads the row with an id. The ids ascend, beginning with 0.
    pub(crate) fn start<R>(request: impl Fn(u64) -> R + Send + 'static) -> ConstantLoad
    where
        R: Future<Output = Result<(), String>> + Send + 'static,
    {
        let outcomes = Arc::new(Mutex::new(Vec::new()));
        let writer = tokio::spawn(send_requests(request, Arc::clone(&outcomes)));
        ConstantLoad { outcomes, writer }
    }

    /// Returns the rows whose writes began after `from` and were acknowledged before `until`.
    pub(crate) fn rows(&self, from: Instant, until: Instant) -> Vec<i64> {
        rows(&lock(&self.outcomes), from, until)
    }

    /// Summarizes the writes that ended between `from` and `until`: their number, their errors, the longest time
    /// without an acknowledgement, and the longest time that a client has waited.
    pub(crate) fn summary(&self, from: Instant, until: Instant) -> Value {
        summary(&lock(&self.outcomes), from, until)
    }

    /// Returns the 99th percentile of the latencies of the requests that ended between `from` and `until`.
    pub(crate) fn p99_ms(&self, from: Instant, until: Instant) -> f64 {
        let outcomes = lock(&self.outcomes);
        let ended = outcomes.iter().filter(|request| (from..until).contains(&request.ended));
        let mut waits: Vec<Duration> =
            ended.map(|request| request.ended.duration_since(request.due)).collect();
        waits.sort_unstable();
        longest_ms(waits.iter().copied().take(waits.len() - waits.len() / 100))
    }
}

impl Drop for ConstantLoad {
    fn drop(&mut self) {
        self.writer.abort();
    }
}

async fn send_requests<R>(request: impl Fn(u64) -> R, outcomes: Arc<Mutex<Vec<Outcome>>>)
where
    R: Future<Output = Result<(), String>> + Send + 'static,
{
    // After a delay, the interval makes up for the writes that were due.
    let mut interval = tokio::time::interval(INTERVAL);
    for row in 0_u64.. {
        let due = interval.tick().await.into_std();
        let (answer, outcomes) = (request(row), Arc::clone(&outcomes));
        drop(tokio::spawn(async move {
            let error = answer.await.err();
            let mut outcomes = lock(&outcomes);
            outcomes.push(Outcome { row: row as i64, due, ended: Instant::now(), error });
        }));
    }
}

fn lock(outcomes: &Mutex<Vec<Outcome>>) -> MutexGuard<'_, Vec<Outcome>> {
    outcomes.lock().unwrap_or_else(PoisonError::into_inner)
}

fn rows(outcomes: &[Outcome], from: Instant, until: Instant) -> Vec<i64> {
    let acknowledged = outcomes.iter().filter(|write| write.error.is_none());
    acknowledged.filter(|write| write.due >= from && write.ended < until).map(|write| write.row).collect()
}

/// `outcomes` must be in the order in which the writes ended.
fn summary(outcomes: &[Outcome], from: Instant, until: Instant) -> Value {
    let ended = || outcomes.iter().filter(move |write| (from..until).contains(&write.ended));
    let errors: Vec<&String> = ended().filter_map(|write| write.error.as_ref()).collect();
    let acknowledged = ended().filter(|write| write.error.is_none()).map(|write| write.ended);
    let mut last = from;
    let pauses = acknowledged.chain([until]).map(|at| at.duration_since(mem::replace(&mut last, at)));
    let waits = ended().map(|write| write.ended.duration_since(write.due));
    json!({
        "writes": ended().count(),
        "errors": errors.len(),
        "first_error": errors.first(),
        "longest_pause_ms": longest_ms(pauses),
        "longest_wait_ms": longest_ms(waits),
    })
}

fn longest_ms(times: impl Iterator<Item = Duration>) -> f64 {
    times.max().unwrap_or_default().as_secs_f64() * 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_has_the_errors_and_the_longest_times_of_its_period() {
        let begin = Instant::now();
        let at = |ms| begin + Duration::from_millis(ms);
        let write = |row, due_ms, ended_ms, error: Option<&str>| Outcome {
            row,
            due: at(due_ms),
            ended: at(ended_ms),
            error: error.map(str::to_owned),
        };
        let outcomes = [
            write(1, 0, 90, None),
            write(2, 100, 110, None),
            write(3, 95, 150, None),
            write(4, 120, 420, Some("timeout")),
            write(5, 400, 450, None),
            write(6, 480, 510, Some("late")),
        ];
        assert_eq!(rows(&outcomes, at(100), at(500)), [2, 5]);
        let summary = summary(&outcomes, at(100), at(500));
        let expected = json!({
            "writes": 4, "errors": 1, "first_error": "timeout", "longest_pause_ms": 300.0, "longest_wait_ms": 300.0,
        });
        assert_eq!(summary, expected);
    }
}
