//! Does the periodic work of a node: renews its locks, publishes metrics, and collects the garbage of the ranges that it leads.

use std::{pin::pin, sync::Arc, time::Duration};

use api::{Proposal, ReadTier};
use futures_util::future::{join_all, join3, select};
use replicated_state::read_blocking;
use runtime::time;

use crate::{
    client::{gauges, recent_snapshot},
    formats::{
        calls::Call,
        entry::{Collect, Entry},
        records::RangeId,
    },
    group_link::GroupLink,
    leader::tasks,
    machine::garbage::plan_step,
    replica::Replica,
    snapshot_pins::MAX_HISTORY_FACTOR,
};

/// Time between two renewals, and between two searches for garbage.
const INTERVAL: Duration = Duration::from_secs(1);

/// Number of times in each interval that a node checks whether it must stop.
const STOP_CHECKS: u32 = 4;

/// Number of keys that one step of garbage collection removes from the history, and from prefixes.
const STEP_KEYS: u32 = 1_000;

/// Minimum time without an entry after which a load counts as abandoned, in milliseconds.
const MIN_LOAD_PATIENCE_MS: u64 = 60_000;

pub(crate) async fn run(link: &Arc<GroupLink>, is_stopped: impl Fn() -> bool + Send) {
    let renew = async move {
        for tick in (0..STOP_CHECKS).cycle() {
            if is_stopped() {
                return;
            }
            if tick == 0 {
                link.renew_locks();
                link.report_pins();
                for replica in link.node.replicas() {
                    replica.free_written_batch();
                    replica.free_read_ahead();
                }
                if link.node.settings.splits.is_some() {
                    gauges::publish(&link.node, link.group.range_store());
                }
            }
            time::sleep(INTERVAL / STOP_CHECKS).await;
        }
    };
    let collect = async {
        loop {
            time::sleep(INTERVAL).await;
            while collect_garbage(link).await {
                runtime::task::yield_now().await;
            }
        }
    };
    let lead = async {
        // The entries of a single range choose their own timestamps, and nothing is ever prepared.
        if link.node.settings.splits.is_some() {
            tasks::run(link).await;
        }
    };
    // `select!` would poll in a random order, which the simulator of nodes could not repeat.
    select(pin!(renew), pin!(join3(collect, lead, recent_snapshot::renew(link)))).await;
}

/// Proposes one step of garbage collection for each range that this node leads, if it has garbage. Returns whether the next
/// step should follow at once.
pub(crate) async fn collect_garbage(link: &GroupLink) -> bool {
    let led = link.node.replicas().into_iter().filter(|replica| replica.is_leader());
    let steps = Vec::from_iter(led.map(|replica| collect_range(link, replica)));
    join_all(steps).await.contains(&true)
}

async fn collect_range(link: &GroupLink, replica: Arc<Replica>) -> bool {
    let node = &link.node;
    let range = replica.id;
    let history_ms = node.settings.history_ms;
    let load_patience_ms = history_ms.max(MIN_LOAD_PATIENCE_MS);
    let now_us = node.clock.expiry().micros();
    let now = node.clock.time_since_boot();
    // Timestamps do not show their age if they are ahead, or if no confirmed time has set them.
    if node.latest() > now_us + runtime::CLOCK_DIFFERENCE_MAX_US || node.clock.confirmed().is_none() {
        let max_age = Duration::from_millis(load_patience_ms.saturating_mul(MAX_HISTORY_FACTOR));
        node.timestamp_ages.lock().note(now, node.latest(), max_age);
    }
    let ago = |age_ms: u64| {
        let noted = node.timestamp_ages.lock().older_than(Duration::from_millis(age_ms), now);
        now_us.saturating_sub(age_ms.saturating_mul(1_000)).max(noted)
    };
    let unpinned = |pinned: u64, age_ms: u64| {
        pinned.max(ago(age_ms.saturating_mul(MAX_HISTORY_FACTOR))).min(ago(age_ms))
    };
    let collect_before = |pinned: u64| Collect {
        history_until: unpinned(pinned, history_ms),
        // A commit loads one range after the other. Its pinned snapshot keeps the earlier loads from being collected.
        loads_until_us: unpinned(pinned, load_patience_ms),
        keys: STEP_KEYS,
    };
    let mut collect = collect_before(node.oldest_pin());
    // A step without keys only finds out whether there is garbage, so an idle node wakes no other thread.
    if plan_step(&replica, Collect { keys: 0, ..collect }, ReadTier::Memory).is_ok_and(|step| !step.is_full) {
        return false;
    }
    if !node.replica.is_leader() {
        let Ok(oldest) = link.call(RangeId::FIRST, Call::OldestPin).await else { return false };
        collect = collect_before(oldest.timestamp.min(node.oldest_pin()));
    }
    // Planning the step here loads what the entry will read.
    let planned =
        read_blocking(&replica.store(), move |_| plan_step(&replica, collect, ReadTier::Disk)).await;
    let is_full = match planned {
        Ok(Ok(step)) if !step.update.is_empty() => step.is_full,
        _ => return false,
    };
    let proposal =
        Proposal { frees_memory: true, leader_only: true, ..Entry::Collect(collect).encode().into() };
    link.propose(range, proposal).await.is_ok() && is_full
}
