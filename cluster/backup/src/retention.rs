//! Decides which restore points have expired.
//!
//! All points of the last day stay. Of older ones, one stays for each hour of the last week, and one for each day before.

use std::collections::BTreeMap;

use crate::listing::ListedPoint;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const WEEK_MS: u64 = 7 * DAY_MS;

/// Returns the points that have expired at the time `now_ms`. `points` must ascend. No point is kept for longer than
/// `keep_ms`, except for the newest complete one and all after it that nothing replaces.
pub(crate) fn expired(points: &[ListedPoint], now_ms: u64, keep_ms: u64) -> Vec<&ListedPoint> {
    let uploaded = || points.iter().filter(|point| point.is_uploaded());
    let Some(newest) = uploaded().next_back() else { return Vec::new() };
    let newest_complete = uploaded().rfind(|point| point.is_complete);
    let [hourly, daily] = [HOUR_MS, DAY_MS].map(|period_ms| first_of_each(uploaded(), period_ms));
    let is_kept = |point: &ListedPoint| match now_ms.saturating_sub(point.time_ms) {
        _ if point.time_ms >= newest.time_ms || Some(point) == newest_complete => true,
        age_ms if age_ms > keep_ms => false,
        age_ms if age_ms <= DAY_MS => true,
        age_ms if age_ms <= WEEK_MS => hourly.get(&(point.time_ms / HOUR_MS)) == Some(&point),
        _ => daily.get(&(point.time_ms / DAY_MS)) == Some(&point),
    };
    points.iter().filter(|point| !is_kept(point)).collect()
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
    fn the_newest_points_never_expire() {
        let incomplete = |time_ms| ListedPoint { is_complete: false, ..point(time_ms) };
        let unfinished = |time_ms| ListedPoint { node_count: 2, ..point(time_ms) };
        let points = [point(1), point(2), incomplete(3), unfinished(4), incomplete(5), unfinished(6)];
        assert_eq!(expired_times(&points, WEEK_MS, 1_000), [1, 3, 4]);
        assert_eq!(expired_times(&[unfinished(1), unfinished(2)], WEEK_MS, 1_000), [0; 0]);
    }

    #[test]
    fn a_period_keeps_a_complete_point_if_it_has_one() {
        let points = [ListedPoint { is_complete: false, ..point(1) }, point(2), point(3), point(2 * DAY_MS)];
        assert_eq!(expired_times(&points, 2 * DAY_MS, WEEK_MS), [1, 3]);
    }
}
