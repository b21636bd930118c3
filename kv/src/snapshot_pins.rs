//! Keeps garbage collection from passing the snapshots that long reads still use.
//!
//! Each follower reports its oldest pinned snapshot to the leader once a second. A new leader knows none until then.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use runtime::sync::Mutex;

/// Time for which a report counts. Several reports in a row may be lost.
const REPORT_LIFETIME: Duration = Duration::from_secs(5);

/// Pins delay garbage collection until the history is this many times as long as usual.
pub(crate) const MAX_HISTORY_FACTOR: u64 = 6;

/// The pinned snapshots that one node knows of.
#[derive(Default)]
pub(crate) struct SnapshotPins {
    /// Counts this node's pins by their timestamp.
    local: Mutex<BTreeMap<u64, usize>>,
    /// The timestamps that other nodes have reported, each with the time since boot of its last report.
    reported: Mutex<BTreeMap<u64, Duration>>,
}

/// Delays the garbage collection of one snapshot until it is dropped.
pub struct SnapshotPin {
    pins: Arc<SnapshotPins>,
    timestamp: u64,
}

impl SnapshotPins {
    pub(crate) fn pin(self: &Arc<Self>, timestamp: u64) -> SnapshotPin {
        *self.local.lock().entry(timestamp).or_default() += 1;
        SnapshotPin { pins: self.clone(), timestamp }
    }

    pub(crate) fn oldest_local(&self) -> Option<u64> {
        self.local.lock().keys().next().copied()
    }

    pub(crate) fn add_report(&self, timestamp: u64, now: Duration) {
        self.reported.lock().insert(timestamp, now);
    }

    /// Returns the oldest pinned snapshot of all nodes, and forgets the reports that have expired.
    pub(crate) fn oldest(&self, now: Duration) -> Option<u64> {
        let local = self.oldest_local();
        let mut reported = self.reported.lock();
        reported.retain(|_, time| now < *time + REPORT_LIFETIME);
        reported.keys().next().copied().into_iter().chain(local).min()
    }
}

impl Drop for SnapshotPin {
    fn drop(&mut self) {
        let mut local = self.pins.local.lock();
        if let Some(count) = local.remove(&self.timestamp).filter(|count| *count > 1) {
            local.insert(self.timestamp, count - 1);
        }
    }
}
