//! Moves the counters of a state machine ahead after the cluster was restored or forked.
//!
//! Clients may have seen later states of the old cluster. If the restored cluster gave the same numbers to other
//! changes, these clients would trust their caches. So each such state machine applies one entry, the *jump*, before it
//! serves clients. The state machine stores the id of the restoration, and ignores further jumps with this id.

use std::time::Duration;

use api::{Principal, Proposal, Restoration, Store, completion};
use bytes::Bytes;
use runtime::Clock;

use crate::GroupClient;

/// Distance of a jump at the time of the restore point. It covers clocks that differ by a quarter of an hour.
const MIN_DISTANCE: u64 = 1_000_000_000;
/// Pause before a jump is proposed again.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Returns once the local replica has applied the jump of the cluster's restoration. Returns at once if the cluster was
/// never restored. Otherwise, it may wait for a majority without limit, so the caller drops the future at shutdown.
///
/// `has_jumped` looks up the id of a restoration in the local state. `encode_jump` returns the entry for a restoration
/// and a distance. Any node proposes the entry, so several copies may reach the log.
pub async fn jump_ahead(
    store: &Store,
    group: &GroupClient,
    clock: &Clock,
    has_jumped: impl Fn(u64) -> bool,
    encode_jump: impl Fn(Restoration, u64) -> Vec<u8>,
) {
    let Some(restoration) = store.catalog.cluster().restoration else { return };
    while !has_jumped(restoration.id) {
        let entry =
            Bytes::from(encode_jump(restoration, distance(restoration.point_us, clock.wall_micros())));
        let (completion, applied) = completion();
        // A node whose memory is used up must start too, so that clients can delete data.
        group.propose(&Principal::Node, Proposal { frees_memory: true, ..entry.into() }, completion);
        if let Err(cause) = applied.await {
            tracing::debug!(%cause, "could not jump ahead of the old cluster, will try again");
        }
        if !has_jumped(restoration.id) {
            runtime::time::sleep(RETRY_PAUSE).await;
        }
    }
}

/// Returns the distance of a jump. It grows by one each microsecond, which is faster than any counter. So a second
/// restoration of a point also gets ahead of the first one.
fn distance(point_us: u64, now_us: u64) -> u64 {
    now_us.saturating_sub(point_us).saturating_add(MIN_DISTANCE)
}

/// Returns a counter after a jump. The counter never decreases, and the jump ends at `limit`.
pub fn counter_after_jump(counter: i64, distance: u64, limit: i64) -> i64 {
    counter.saturating_add_unsigned(distance).min(limit).max(counter)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_distance_grows_with_the_age_of_the_point() {
        assert_eq!(distance(500, 507), MIN_DISTANCE + 7);
        assert_eq!(distance(500, 3), MIN_DISTANCE, "the clock is behind the point");
        assert_eq!(distance(0, u64::MAX), u64::MAX);
    }

    #[test]
    fn a_counter_neither_overflows_nor_decreases() {
        assert_eq!(counter_after_jump(5, 10, 100), 15);
        assert_eq!(counter_after_jump(5, u64::MAX, 100), 100);
        assert_eq!(counter_after_jump(200, 10, 100), 200);
    }
}
