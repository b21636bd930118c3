//! Logs slow requests. A line contains nothing that the client has sent, so it reveals no secret and no value.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use runtime::sync::Mutex;

use super::failure_kind::FailureKind;

/// Each protocol logs at most this many lines in one [`PERIOD`].
const MAX_LINES: u32 = 10;
const PERIOD: Duration = Duration::from_secs(10);

static THRESHOLD_MS: AtomicU64 = AtomicU64::new(0);
static LIMITS: Mutex<BTreeMap<&str, LineLimit>> = Mutex::new(BTreeMap::new());

/// Sets the duration from which a request is logged. With 0, which is the first value, none is logged.
pub fn set_threshold_ms(threshold_ms: u64) {
    THRESHOLD_MS.store(threshold_ms, Ordering::Relaxed);
}

pub(super) fn is_slow(duration: Duration) -> bool {
    (1..=duration.as_millis() as u64).contains(&THRESHOLD_MS.load(Ordering::Relaxed))
}

pub(super) struct SlowRequest {
    pub(super) protocol: &'static str,
    pub(super) op: &'static str,
    pub(super) client: IpAddr,
    pub(super) duration: Duration,
    pub(super) failure: Option<FailureKind>,
}

impl SlowRequest {
    #[cold]
    pub(super) fn log(self, now: Duration) {
        let SlowRequest { protocol, op, client, duration, failure } = self;
        let Some(omitted) = LIMITS.lock().entry(protocol).or_default().admit(now) else { return };
        let (duration_ms, error) =
            (duration.as_millis() as u64, failure.map(|kind| FailureKind::NAMES[kind as usize]));
        tracing::warn!(protocol, op, duration_ms, %client, error, omitted, "slow request");
    }
}

#[derive(Default)]
struct LineLimit {
    period_end: Duration,
    lines: u32,
    omitted: u64,
}

impl LineLimit {
    /// Returns the number of requests that were omitted since the last line, or `None` if this one is omitted too.
    fn admit(&mut self, now: Duration) -> Option<u64> {
        if now >= self.period_end {
            (self.period_end, self.lines) = (now + PERIOD, 0);
        }
        if self.lines == MAX_LINES {
            self.omitted += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.omitted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_beyond_the_limit_are_counted_in_the_next_line() {
        let mut limit = LineLimit::default();
        assert_eq!((0..100).filter_map(|_| limit.admit(PERIOD)).count(), 10);
        assert_eq!([limit.admit(2 * PERIOD), limit.admit(2 * PERIOD)], [Some(90), Some(0)]);
    }
}
