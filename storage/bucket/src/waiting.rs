//! Repeats a request for minutes, while the store is overloaded or down.
//!
//! Only the operator's commands wait so long. A waiting node would hold on to the files of its restore point, and delay
//! the other nodes.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use core_types::{Error, ErrorKind};
use runtime::{Clock, sync::Mutex};

use crate::failure::is_temporary;

/// Maximum time for which a command repeats one failing request.
pub const WAIT_MAX: Duration = Duration::from_secs(600);
/// Pause before the first repetition. Each further pause is twice as long.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// Shortest time between two reports. Many requests may wait at once.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// Decides for all requests to one bucket whether they are repeated.
pub(crate) struct Waiting {
    report: Box<dyn Fn(&Error) + Send + Sync>,
    clock: Clock,
    /// Time since boot before which no wait is reported.
    next_report: Mutex<Duration>,
    /// `true` once the store has served a request. Until then, a refused connection more likely means a wrong URL.
    has_served: AtomicBool,
}

impl Waiting {
    pub(crate) fn new(report: impl Fn(&Error) + Send + Sync + 'static, clock: Clock) -> Waiting {
        Waiting { report: Box::new(report), clock, next_report: Mutex::default(), has_served: false.into() }
    }

    pub(crate) fn has_served(&self) -> bool {
        self.has_served.load(Ordering::Relaxed)
    }

    /// Sends a request until it succeeds, fails for good, or has failed for [`WAIT_MAX`].
    pub(crate) async fn repeat<T, F: Future<Output = Result<T, Error>>>(
        &self,
        request: impl Fn() -> F,
    ) -> Result<T, Error> {
        let end = self.clock.time_since_boot() + WAIT_MAX;
        let mut pause = PAUSE_MIN;
        loop {
            let error = match request().await {
                Ok(answer) => {
                    self.has_served.store(true, Ordering::Relaxed);
                    return Ok(answer);
                }
                Err(error) => error,
            };

            let is_down = matches!(error.kind, ErrorKind::Unavailable { .. }) && self.has_served();
            if !(is_down || is_temporary(&error.message)) || self.clock.time_since_boot() >= end {
                return Err(error);
            }

            if self.is_report_due() {
                (self.report)(&error);
            }
            runtime::time::sleep(pause).await;
            pause = PAUSE_MAX.min(2 * pause);
        }
    }

    fn is_report_due(&self) -> bool {
        let now = self.clock.time_since_boot();
        let mut next_report = self.next_report.lock();
        let is_due = now >= *next_report;
        if is_due {
            *next_report = now + REPORT_INTERVAL;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use std::{
        future::ready,
        sync::{Arc, atomic::AtomicU64},
    };

    use runtime::simulation;

    use super::*;
    use crate::failure::{Failure, unavailable};

    /// Sends a request that fails `failures` times, each after a minute. Returns whether the request has succeeded in
    /// the end, and the number of reports.
    fn send(has_served: bool, error: &Error, failures: u64) -> (bool, u64) {
        let clock = Clock::simulated(0);
        let reports = Arc::new(AtomicU64::new(0));
        let counted = reports.clone();
        let waiting = Waiting::new(move |_| _ = counted.fetch_add(1, Ordering::Relaxed), clock.clone());
        if has_served {
            assert_eq!(simulation::run(waiting.repeat(|| ready(Ok(())))), Ok(()));
        }

        let attempts = AtomicU64::new(0);
        let request = || {
            clock.advance(Duration::from_secs(60));
            ready(if attempts.fetch_add(1, Ordering::Relaxed) < failures {
                Err(error.clone())
            } else {
                Ok(())
            })
        };
        (simulation::run(waiting.repeat(request)).is_ok(), reports.load(Ordering::Relaxed))
    }

    #[test]
    fn a_request_waits_for_ten_minutes_unless_its_failure_will_last() {
        let slow_down = Failure::overloaded("503 SlowDown").error;
        assert_eq!(send(false, &slow_down, 9), (true, 9));
        assert_eq!(send(false, &slow_down, 10), (false, 9));

        let refused = unavailable("Connection refused".into());
        assert_eq!(send(false, &refused, 1), (false, 0));
        assert_eq!(send(true, &refused, 9), (true, 9));
        assert_eq!(send(true, &Error::not_found("no such object"), 1), (false, 0));
    }
}
