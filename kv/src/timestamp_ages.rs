//! Measures the age of timestamps with the boot clock, while they are ahead of the time by which data expires.
//!
//! A wrong clock may have moved the timestamps ahead by years. Without these notes, the history would grow until then.

use std::{collections::VecDeque, time::Duration};

/// Number of notes that cover the longest age.
const NOTES: u32 = 64;

/// Notes which timestamp was the latest at a time since boot.
#[derive(Default)]
pub(crate) struct TimestampAges(VecDeque<(Duration, u64)>);

impl TimestampAges {
    /// Notes the latest timestamp, unless there is a recent note. No caller will ask for more than `max_age`.
    pub(crate) fn note(&mut self, now: Duration, latest: u64, max_age: Duration) {
        if self.0.back().is_none_or(|(time, _)| now >= *time + max_age / NOTES) {
            self.0.push_back((now, latest));
        }
        while self.0.get(1).is_some_and(|(time, _)| *time + max_age <= now) {
            self.0.pop_front();
        }
    }

    /// Returns the latest timestamp that is known to be `age` old, or 0.
    pub(crate) fn older_than(&self, age: Duration, now: Duration) -> u64 {
        self.0.iter().rfind(|(time, _)| *time + age <= now).map_or(0, |(_, timestamp)| *timestamp)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_notes_give_a_timestamp_that_is_old_enough() {
        let mut ages = TimestampAges::default();
        let at = Duration::from_secs;
        (0..10_000).for_each(|second| ages.note(at(second), 1 + second, at(640)));
        assert_eq!(
            [0, 100, 640, 700].map(|age| ages.older_than(at(age), at(9_999))),
            [9_991, 9_891, 9_351, 0]
        );
        assert!(ages.0.len() <= NOTES as usize + 1);
    }
}
