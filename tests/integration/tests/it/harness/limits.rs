//! Decides how long a test waits.
//!
//! A test states the time within which the release build must react. Only `cargo xtask test --long` checks that time.
//! All other runs have an unoptimized server and maybe a busy machine, so their limits only end a hang.

use std::time::{Duration, Instant};

/// Time after which a wait counts as a hang. `python/helpers/checks.py` has the same.
const HANG: Duration = Duration::from_secs(180);

/// Returns the limit for a wait that should end within `stated`.
pub(crate) fn time_limit(stated: Duration) -> Duration {
    if std::env::var_os("HOLDFAST_CHECK_DELAYS").is_some() { stated } else { stated.max(HANG) }
}

/// Checks that the [`time_limit`] has not passed since `began`.
#[track_caller]
pub(crate) fn assert_in_time(what: &str, began: Instant, stated: Duration) {
    let (took, limit) = (began.elapsed(), time_limit(stated));
    assert!(took < limit, "not within {limit:?}, but {took:?}: {what}");
}
