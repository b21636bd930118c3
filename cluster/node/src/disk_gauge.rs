//! Measures how full the disk of this node is, so that heartbeats can report it.
//!
//! ```text
//! default   the node …
//! 85 %      gives replicas away
//! 80 %      gets no new ones
//! 60 %      gets new ones again
//! ```
//! The gaps keep a replica from moving back and forth.

use std::{sync::Arc, time::Duration};

use api::DiskLevel;
use multi_raft::read_pool::ReadPool;
use runtime::{Disk, DiskSpace, sync::Mutex};

/// Time between two measurements.
const INTERVAL: Duration = Duration::from_secs(2);
/// Percentage points below [`crate::Settings::nearly_full_percent`] at which a disk stops being roomy.
const HIGH_GAP: u64 = 5;
/// Percentage points below the same setting at which it becomes roomy again.
const ROOMY_GAP: u64 = 25;

pub(crate) struct DiskGauge {
    disk: Disk,
    nearly_full_percent: u64,
    level: Mutex<DiskLevel>,
    /// Time since boot of the next measurement.
    due_at: Mutex<Duration>,
}

impl DiskGauge {
    pub(crate) fn new(disk: Disk, nearly_full_percent: u64) -> Arc<DiskGauge> {
        Arc::new(DiskGauge { disk, nearly_full_percent, level: Mutex::default(), due_at: Mutex::default() })
    }

    /// Returns the last measured level, and begins the next measurement in `pool` if it is due. `now` is the time since boot.
    pub(crate) fn poll(self: &Arc<Self>, now: Duration, pool: &ReadPool) -> DiskLevel {
        if now >= *self.due_at.lock() {
            *self.due_at.lock() = now + INTERVAL;
            let gauge = self.clone();
            pool.submit(Box::new(move |ready| {
                if let (Ok(()), Ok(space)) = (ready, gauge.disk.space()) {
                    let mut level = gauge.level.lock();
                    *level = next_level(*level, space, gauge.nearly_full_percent);
                }
            }));
        }
        *self.level.lock()
    }
}

/// Returns how full a device is, in percent of its bytes or of its inodes, whichever is higher.
pub(crate) fn used_percent(space: DiskSpace) -> u64 {
    let used_bytes = space.total_bytes.saturating_sub(space.usable_bytes());
    (u128::from(used_bytes) * 100 / u128::from(space.total_bytes.max(1))) as u64
}

fn next_level(before: DiskLevel, space: DiskSpace, nearly_full_percent: u64) -> DiskLevel {
    let gap = if before == DiskLevel::Roomy { HIGH_GAP } else { ROOMY_GAP };
    match used_percent(space) {
        used if used >= nearly_full_percent => DiskLevel::NearlyFull,
        used if used + gap >= nearly_full_percent => DiskLevel::High,
        _ => DiskLevel::Roomy,
    }
}

#[cfg(test)]
mod tests {
    use api::DiskLevel::{High, NearlyFull, Roomy};

    use super::*;

    #[test]
    fn a_disk_becomes_roomy_only_well_below_the_level_at_which_it_stopped() {
        let mut level = Roomy;
        let levels = [79, 80, 85, 84, 60, 59, 79].map(|used: u64| {
            let space =
                DiskSpace { total_bytes: 100 << 50, free_bytes: (100 - used) << 50, ..DiskSpace::default() };
            level = next_level(level, space, 85);
            level
        });
        assert_eq!(levels, [Roomy, High, NearlyFull, High, High, Roomy, Roomy]);
    }
}
