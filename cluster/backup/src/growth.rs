//! Estimates how many bytes a node uploads in a day, from its uploads of the last day.

use std::{collections::VecDeque, time::Duration};

const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(86_400);

/// Samples of the total of the uploaded bytes, each with its time since boot. The samples are at least an hour apart.
#[derive(Default)]
pub(crate) struct Growth(VecDeque<(Duration, u64)>);

impl Growth {
    /// Records the total after an upload, and returns the estimated bytes per day. The first upload does not count,
    /// because it may contain all data of the node.
    pub(crate) fn on_uploaded(&mut self, now: Duration, total_bytes: u64) -> Option<u64> {
        if self.0.back().is_none_or(|(at, _)| now >= *at + HOUR) {
            self.0.push_back((now, total_bytes));
        }
        while self.0.get(1).is_some_and(|(at, _)| now >= *at + DAY) {
            self.0.pop_front();
        }

        let (since, earlier_bytes) = self.0[0];
        debug_assert!(since <= now && earlier_bytes <= total_bytes);
        let daily_bytes = (u128::from(total_bytes - earlier_bytes) * DAY.as_millis())
            .checked_div((now - since).as_millis());
        daily_bytes?.try_into().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_leaves_out_the_first_copy_and_follows_the_last_day() {
        let mut growth = Growth::default();
        let mut total_bytes = 1 << 40;
        assert_eq!(growth.on_uploaded(Duration::ZERO, total_bytes), None);

        let mut minutes = 1..;
        let mut upload = |count: usize, bytes: u64| {
            let rates = minutes.by_ref().take(count).map(|minute| {
                total_bytes += bytes;
                growth.on_uploaded(Duration::from_secs(60 * minute), total_bytes)
            });
            Vec::from_iter(rates).pop().flatten()
        };
        assert_eq!(upload(10, 100), Some(144_000));
        assert_eq!(upload(25 * 60, 1), Some(1_440));
    }
}
