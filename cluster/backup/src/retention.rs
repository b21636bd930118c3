//! Decides which restore points have expired.
//!
//! All points of the last ten minutes stay. Of older ones, one stays for each minute of the last day, one for each hour
//! of the last week, and one for each day before.

use std::{collections::BTreeMap, time::Duration};

use runtime::Clock;

use crate::listing::ListedPoint;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
const WEEK_MS: u64 = 7 * DAY_MS;

/// Gives the time by which points expire. This time begins at the newest point of the first listing, and approaches the
/// wall clock at twice the normal speed. So a wall clock that jumps ahead by mistake does not erase the points.
#[derive(Default)]
pub(crate) struct ExpiryClock {
    /// Time of the newest point at the first listing, in milliseconds since 1970, and the boot clock at this listing.
    start: Option<(u64, Duration)>,
}

impl ExpiryClock {
    /// Starts this clock at the newest of `points`, which must ascend. Later calls have no effect.
    pub(crate) fn on_listed(&mut self, points: &[ListedPoint], clock: &Clock) {
        let newest_ms = points.last().map_or(clock.wall_millis(), |point| point.time_ms);
        self.start.get_or_insert((newest_ms, clock.time_since_boot()));
    }

    /// Returns the time by which points expire, in milliseconds since 1970. Returns 0 until the points were listed.
    pub(crate) fn now_ms(&self, clock: &Clock) -> u64 {
        let Some((start_ms, started_at)) = self.start else { return 0 };
        let passed_ms = clock.time_since_boot().saturating_sub(started_at).as_millis() as u64;
        clock.wall_millis().min(start_ms + 2 * passed_ms)
    }
}

/// Returns the points that have expired at the time `now_ms`. `points` must ascend. Points that are older than
/// `keep_ms` expire, except for the newest complete point, the newest uploaded point, and the unfinished points after
/// that one.
pub(crate) fn expired(points: &[ListedPoint], now_ms: u64, keep_ms: u64) -> Vec<&ListedPoint> {
    let uploaded = || points.iter().filter(|point| point.is_uploaded());
    let Some(newest) = uploaded().next_back() else { return Vec::new() };
    let newest_complete = uploaded().rfind(|point| point.is_complete);
    let [by_minute, hourly, daily] =
        [MINUTE_MS, HOUR_MS, DAY_MS].map(|period_ms| first_of_each(uploaded(), period_ms));
    let is_kept = |point: &ListedPoint| match now_ms.saturating_sub(point.time_ms) {
        _ if point.time_ms >= newest.time_ms || Some(point) == newest_complete => true,
        age_ms if age_ms > keep_ms => false,
        age_ms if age_ms <= 10 * MINUTE_MS => true,
        age_ms if age_ms <= DAY_MS => by_minute.get(&(point.time_ms / MINUTE_MS)) == Some(&point),
        age_ms if age_ms <= WEEK_MS => hourly.get(&(point.time_ms / HOUR_MS)) == Some(&point),
        _ => daily.get(&(point.time_ms / DAY_MS)) == Some(&point),
    };
    points.iter().filter(|point| !is_kept(point)).collect()
}

/// Counts the uploaded points that a new schedule with `keep_ms` removes within a minute of `now_ms`. Leaves out those
/// that the running schedule of their target, with `running_keep_ms`, would remove too.
pub(crate) fn count_removed(
    mut points: Vec<ListedPoint>,
    now_ms: u64,
    keep_ms: u64,
    running_keep_ms: Option<u64>,
) -> usize {
    let soon_ms = now_ms + MINUTE_MS;
    points.retain(|point| point.is_uploaded() && !point.is_ahead_of(now_ms));
    // The new schedule makes a point at once, so the point that is now the newest can expire too.
    points.push(ListedPoint::assumed(soon_ms, true));
    let count = |keep_ms| expired(&points, soon_ms, keep_ms).len();
    count(keep_ms).saturating_sub(running_keep_ms.map_or(0, count))
}

/// Returns for each period its first complete point, or else its first point. Later points do not change this choice.
fn first_of_each<'a>(
    points: impl Iterator<Item = &'a ListedPoint>,
    period_ms: u64,
) -> BTreeMap<u64, &'a ListedPoint> {
    let mut chosen = BTreeMap::new();
    for point in points {
        let first = chosen.entry(point.time_ms / period_ms).or_insert(point);
        if point.is_complete && !first.is_complete {
            *first = point;
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use core_types::NodeId;

    use super::*;

    fn point(time_ms: u64) -> ListedPoint {
        ListedPoint {
            time_ms,
            node_count: 1,
            bytes: 0,
            is_complete: true,
            parts: [(NodeId(1), String::new())].into(),
        }
    }

    fn expired_times(points: &[ListedPoint], now_ms: u64, keep_ms: u64) -> Vec<u64> {
        expired(points, now_ms, keep_ms).iter().map(|point| point.time_ms).collect()
    }

    #[test]
    fn old_points_become_hourly_and_then_daily() {
        let (mut points, end) = (Vec::new(), 40 * DAY_MS);
        for now in (0..=end).step_by(20 * 60_000) {
            points.push(point(now));
            let expired = expired_times(&points, now, 30 * DAY_MS);
            points.retain(|point| !expired.contains(&point.time_ms));
        }
        let count = |ages: std::ops::Range<u64>| {
            points.iter().filter(|it| ages.contains(&(end - it.time_ms))).count()
        };
        assert_eq!([0..DAY_MS, DAY_MS..WEEK_MS, WEEK_MS..end].map(count), [72, 6 * 24, 24]);
    }

    #[test]
    fn after_ten_minutes_one_point_of_each_minute_stays() {
        let points = Vec::from_iter((0..=HOUR_MS).step_by(5_000).map(point));
        assert_eq!(points.len() - expired_times(&points, HOUR_MS, DAY_MS).len(), 50 + 121);
    }

    #[test]
    fn a_change_counts_only_the_points_that_would_otherwise_stay() {
        let points = [1, 50, 60, 99].map(|day| point(day * DAY_MS));
        let count = |days: u64, running_days: Option<u64>| {
            count_removed(
                points.to_vec(),
                100 * DAY_MS,
                days * DAY_MS,
                running_days.map(|days| days * DAY_MS),
            )
        };
        assert_eq!(
            [None, Some(365), Some(90), Some(30), Some(7)].map(|days| count(30, days)),
            [3, 3, 2, 0, 0]
        );
        assert_eq!([count(365, None), count(1, None)], [0, 4]);
    }

    #[test]
    fn the_newest_points_never_expire() {
        let incomplete = |time_ms| ListedPoint { is_complete: false, ..point(time_ms) };
        let unfinished = |time_ms| ListedPoint { node_count: 2, ..point(time_ms) };
        let points = [point(1), point(2), incomplete(3), unfinished(4), incomplete(5), unfinished(6)];
        assert_eq!(expired_times(&points, WEEK_MS, 1_000), [1, 3, 4]);
        assert_eq!(expired_times(&[unfinished(1), unfinished(2)], WEEK_MS, 1_000), [0; 0]);
    }

    #[test]
    fn a_wall_clock_that_jumps_ahead_lets_points_expire_only_twice_as_fast() {
        let points = [7, 8, 9, 10].map(|day| point(day * DAY_MS));
        // The clock jumps before or after the first listing.
        for listing_day in [1_000, 10] {
            let (clock, mut expiry_clock) =
                (Clock::simulated(listing_day * DAY_MS * 1_000), ExpiryClock::default());
            expiry_clock.on_listed(&points, &clock);
            clock.set_wall_time(1_000 * DAY_MS * 1_000);
            expiry_clock.on_listed(&[point(clock.wall_millis())], &clock);
            let expired = || expired_times(&points, expiry_clock.now_ms(&clock), 3 * DAY_MS);
            assert_eq!(expired(), [0; 0]);
            clock.advance(Duration::from_millis(DAY_MS));
            assert_eq!(expired(), [7 * DAY_MS, 8 * DAY_MS]);
            clock.set_wall_time(11 * DAY_MS * 1_000);
            assert_eq!(expired(), [7 * DAY_MS], "the clock is right again");
        }
    }

    #[test]
    fn a_period_keeps_a_complete_point_if_it_has_one() {
        let points = [ListedPoint { is_complete: false, ..point(1) }, point(2), point(3), point(2 * DAY_MS)];
        assert_eq!(expired_times(&points, 2 * DAY_MS, WEEK_MS), [1, 3]);
    }
}
