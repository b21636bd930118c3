//! Limits the memory in which the leaders of a node keep entries for followers that lag behind: the *catch-up pool* (ADR 78).
//!
//! A full pool first loses the entries of stalled followers, the largest group first. These followers then need a snapshot.
//! A follower that fetches a snapshot needs all later entries, or it would have to begin again. So a Raft group delays its
//! proposals if snapshot transfers fill half of the pool, or if a full pool has restarted one of its transfers.

use std::{cmp::Reverse, collections::BTreeMap};

use api::CATALOG_GROUP;
use core_types::GroupId;

use crate::{
    TICK,
    replica::{RaftReplica, catch_up::Allowance, driver::RaftDriver},
};

/// Groups that delay proposals may always append at the rate that would fill the rest of the pool in this number of seconds.
/// This rate falls with the free memory. A constant one would fill the pool during each long copy.
const MIN_FILL_SECONDS: u64 = 512;

/// Creates the metrics of the pool, so that they exist before the first follower lags.
pub fn register_metrics() {
    metrics::gauge!("holdfast_raft_catch_up_bytes").set(0.0);
    metrics::counter!("holdfast_raft_snapshots_sent_total").increment(0);
    metrics::counter!("holdfast_raft_catch_up_overflows_total").increment(0);
}

/// Runs one tick for all replicas of a node, whose pool has `pool_bytes`. Touches those that have new work.
pub fn tick(replicas: &mut BTreeMap<GroupId, RaftReplica>, pool_bytes: usize, driver: &mut RaftDriver) {
    let mut leaders = Vec::from_iter(
        replicas.iter_mut().filter_map(|(id, replica)| replica.observe_followers().then_some((*id, replica))),
    );
    let transfers: usize = leaders.iter().map(|(_, replica)| replica.running_transfers()).sum();
    // Stalled followers must not cause delays, so they get only the first half while there are transfers.
    let for_stalled = if transfers > 0 { pool_bytes / 2 } else { pool_bytes };
    shrink(&mut leaders, for_stalled, RaftReplica::drop_entries_of_stalled);
    let used_bytes = shrink(&mut leaders, pool_bytes, RaftReplica::drop_pooled_entries);
    metrics::gauge!("holdfast_raft_catch_up_bytes").set(used_bytes as f64);
    let allowance = allowance(pool_bytes, used_bytes, transfers);
    for (id, replica) in leaders {
        // Delays last until the end of the transfer. Otherwise a slow follower would stay half a pool behind.
        // A burst of writes can fill the pool between two ticks. `shrink` then empties it, so `used_bytes` misses the burst.
        let is_short = (used_bytes > pool_bytes / 2 && replica.pooled_bytes() > 0)
            || replica.delays_proposals()
            || replica.has_overflowed_transfer();
        // The operator must always be able to remove a node.
        let is_delayed = is_short && id != CATALOG_GROUP && replica.running_transfers() > 0;
        if replica.pace(is_delayed.then_some(allowance), transfers) {
            driver.touch(id);
        }
    }
}

/// Returns the share of one transfer in the free memory of the pool.
fn allowance(pool_bytes: usize, used_bytes: usize, transfers: usize) -> Allowance {
    let share_below = |limit: usize| (limit.saturating_sub(used_bytes) / transfers.max(1)) as u64;
    Allowance {
        // The last eighth is for `min_bytes`, and for wrong estimates.
        room_bytes: share_below(pool_bytes - pool_bytes / 8),
        min_bytes: (share_below(pool_bytes) * TICK.as_millis() as u64).div_ceil(MIN_FILL_SECONDS * 1_000),
    }
}

/// Calls `drop_entries` for the largest groups until all together keep at most `max_bytes`. Returns what they keep then.
fn shrink(
    leaders: &mut [(GroupId, &mut RaftReplica)],
    max_bytes: usize,
    drop_entries: fn(&mut RaftReplica),
) -> usize {
    let mut used_bytes: usize = leaders.iter().map(|(_, replica)| replica.pooled_bytes()).sum();
    if used_bytes > max_bytes {
        leaders.sort_by_key(|(_, replica)| Reverse(replica.pooled_bytes()));
    }
    for (_, replica) in leaders {
        if used_bytes <= max_bytes {
            break;
        }
        used_bytes -= replica.pooled_bytes();
        drop_entries(replica);
        used_bytes += replica.pooled_bytes();
    }
    used_bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_that_use_all_their_allowance_never_fill_the_pool() {
        const POOL_BYTES: usize = 256 << 20;
        assert_eq!(allowance(POOL_BYTES, POOL_BYTES / 2, 1).min_bytes, (256u64 << 10).div_ceil(20));
        for (minutes, transfers) in [(1, 1), (10, 1), (60, 1), (10, 16)] {
            let mut used_bytes = POOL_BYTES / 2;
            for ticks_left in (1..=minutes * 60 * 20).rev() {
                let Allowance { room_bytes, min_bytes } = allowance(POOL_BYTES, used_bytes, transfers);
                used_bytes += transfers * (min_bytes + room_bytes / ticks_left) as usize;
            }
            assert!(
                (POOL_BYTES / 8 * 7..POOL_BYTES).contains(&used_bytes),
                "{minutes} minutes: {used_bytes}"
            );
        }
    }
}
