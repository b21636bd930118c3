//! Decides how long a follower pauses between two polls of the target. Each request to a bucket costs money.

use std::time::Duration;

/// Shortest pause.
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// Longest pause while a point is overdue. The primary may have failed then, so a promotion may begin soon.
const OVERDUE_PAUSE_MAX: Duration = Duration::from_secs(2);
/// Upper limit for the time between two points that a follower assumes.
const INTERVAL_MAX: Duration = Duration::from_secs(5);
/// Time for which the pauses stay short after a sign of a promotion.
const PROMOTION_TIME: Duration = Duration::from_secs(60);

/// Predicts when the target gets the next restore point or the next step of a promotion. All times are since boot.
#[derive(Default)]
pub(super) struct Pacing {
    next_point_at: Duration,
    promotion_until: Duration,
}

impl Pacing {
    /// Called for a new point that was found at the time `found_at`, and was made `interval` after the previous one.
    pub(super) fn on_point(&mut self, found_at: Duration, interval: Duration) {
        // The next poll is a little early. Otherwise, a follower that has found one point late would find all later
        // ones late too.
        self.next_point_at = found_at + interval.min(INTERVAL_MAX).saturating_sub(PAUSE_MIN);
    }

    pub(super) fn on_promotion_step(&mut self, now: Duration) {
        self.promotion_until = now + PROMOTION_TIME;
    }

    pub(super) fn pause(&self, now: Duration) -> Duration {
        match self.next_point_at.checked_sub(now) {
            _ if now < self.promotion_until => PAUSE_MIN,
            Some(until_due) => until_due.max(PAUSE_MIN),
            None => ((now - self.next_point_at) / 2).clamp(PAUSE_MIN, OVERDUE_PAUSE_MAX),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_looks_twice_for_each_point_and_finds_it_within_half_a_second() {
        let mut pacing = Pacing::default();
        let mut now = Duration::from_secs(3);
        let mut looks = 0;
        for made_at in (0..100).map(|number| INTERVAL_MAX * number) {
            while now < made_at {
                looks += 1;
                now += pacing.pause(now);
            }
            assert!(now - made_at < PAUSE_MIN || made_at < 6 * INTERVAL_MAX, "{now:?}");
            looks += 1;
            pacing.on_point(now, INTERVAL_MAX);
            now += pacing.pause(now);
        }
        assert!(looks <= 200, "{looks}");

        now += Duration::from_secs(3_600);
        assert_eq!(pacing.pause(now), OVERDUE_PAUSE_MAX);
        pacing.on_promotion_step(now);
        assert_eq!(pacing.pause(now), PAUSE_MIN);
    }
}
