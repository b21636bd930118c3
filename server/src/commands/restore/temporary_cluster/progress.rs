//! Waits for the nodes of a temporary cluster, says what they are doing, and gives up if they make no progress.

use std::{collections::BTreeSet, time::Duration};

use core_types::Error;
use runtime::Clock;

use crate::exit::{ExitError, ExitReason};

/// Time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Time after which a check without an answer is repeated.
const CHECK_LIMIT: Duration = Duration::from_secs(3);
/// Time between two lines that say what the command waits for.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Repeats `check` until it succeeds. A temporary error says what the nodes still have to do, and a new text counts as
/// progress. Fails at any other error, or if there is no progress for the time `stall_limit`.
pub(super) async fn wait_until<T>(
    stall_limit: Duration,
    mut check: impl AsyncFnMut() -> Result<T, Error>,
) -> Result<T, ExitError> {
    let (clock, mut earlier_reasons) = (Clock::real(), BTreeSet::new());
    let (mut progress_at, mut reported_at) = (clock.time_since_boot(), clock.time_since_boot());
    loop {
        let reason = match runtime::time::timeout(CHECK_LIMIT, check()).await {
            Some(Ok(value)) => return Ok(value),
            Some(Err(cause)) if cause.kind.is_transient() => cause.message,
            Some(Err(cause)) => return Err(cause.into()),
            None => "the restored nodes do not answer yet".into(),
        };
        let now = clock.time_since_boot();
        if earlier_reasons.insert(reason.clone()) {
            progress_at = now;
        } else if now - progress_at >= stall_limit {
            let message =
                format!("the restore has made no progress for {} s: {reason}", stall_limit.as_secs());
            return Err(ExitError::new(ExitReason::Data, message));
        }
        if now - reported_at >= REPORT_INTERVAL {
            eprintln!("holdfast: {reason}");
            reported_at = now;
        }
        runtime::time::sleep(CHECK_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// Waits for a check that gives these answers, and then repeats the last one.
    fn wait(answers: &[Result<u32, Error>]) -> Result<u32, String> {
        let mut answers = answers.iter().chain(answers.last().into_iter().cycle());
        let waiting = wait_until(CHECK_INTERVAL * 2, async || answers.next().unwrap().clone());
        runtime::task::runtime(1).unwrap().block_on(waiting).map_err(|error| error.message)
    }

    #[test]
    fn a_wait_lasts_as_long_as_there_is_progress() {
        let steps = (0..6).map(|left| Err(Error::busy(format!("step {left}"))));
        assert_eq!(wait(&steps.chain([Ok(7)]).collect::<Vec<_>>()), Ok(7));
        let stalled = wait(&[Err(Error::busy("rows are moving"))]);
        assert_eq!(stalled.unwrap_err(), "the restore has made no progress for 0 s: rows are moving");
        assert_eq!(wait(&[Err(Error::corrupt("damaged")), Ok(7)]).unwrap_err(), "damaged");
    }
}
