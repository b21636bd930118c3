//! Limits the memory in which the leaders of a node keep entries for followers that lag behind: the *catch-up pool* (ADR 78).
//!
//! A full pool first loses the entries of stalled followers, the largest group first. These followers then need a snapshot.
//! A follower that fetches a snapshot needs all later entries, or it would have to begin again. So if transfers fill half
//! of the pool, their groups delay proposals.

use std::{cmp::Reverse, collections::BTreeMap};

use api::CATALOG_GROUP;
use core_types::GroupId;

use crate::{
    TICK,
    replica::{RaftReplica, catch_up::Allowance, driver::RaftDriver},
};

/// A group that delays proposals may still append the size of the pool in this number of seconds.
const MIN_FILL_SECONDS: u64 = 1024;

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
    let allowance = (used_bytes > pool_bytes / 2).then(|| Allowance {
        // The last eighth is for `min_bytes`, and for wrong estimates.
        room_bytes: ((pool_bytes - pool_bytes / 8).saturating_sub(used_bytes) / transfers.max(1)) as u64,
        min_bytes: (pool_bytes as u64 * TICK.as_millis() as u64).div_ceil(MIN_FILL_SECONDS * 1_000),
    });
    for (id, replica) in leaders {
        // The operator must always be able to remove a node.
        let is_delayed = id != CATALOG_GROUP && replica.running_transfers() > 0 && replica.pooled_bytes() > 0;
        if replica.pace(allowance.filter(|_| is_delayed), transfers) {
            driver.touch(id);
        }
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
