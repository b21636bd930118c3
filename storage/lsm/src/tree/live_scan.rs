//! [`LiveScan`] reads the values of an [`Overwrite`](super::Overwrite) tree, and jumps over its empty intervals.
//!
//! A key is *dead* if its value is a tombstone, or one of the scan's [`Deletions`].

use bytes::Bytes;
use core_types::Deletions;

use super::{
    LsmStore, Scan, TreeError, decode_overwrite, empty_intervals::ReadPoint, sst_builder::successor,
};

/// Number of times that a scan looks for a known interval while it passes `empty_interval_keys` dead keys.
const LOOKUPS_PER_INTERVAL: u64 = 8;
/// Number of dead keys that one jump counts as, which is about its cost. So a scan with several jumps also reports the
/// few dead keys between the intervals.
const KEYS_PER_JUMP: u64 = 16;

/// The dead keys since the last live one, all with `from <= key < to`.
#[derive(Default)]
struct DeadKeys {
    from: Bytes,
    to: Bytes,
    /// Number of the keys that the scan has visited.
    count: u64,
    jumps: u64,
    newest_deletion: u64,
}

/// Iterator over keys and their decoded values. It leaves out all tombstones, and the deletions over which it jumps.
pub struct LiveScan {
    scan: Scan,
    deletions: Deletions,
    point: ReadPoint,
    interval_keys: u64,
    dead: DeadKeys,
    visited_dead_keys: u64,
}

impl LsmStore {
    /// Turns a scan of an [`Overwrite`](super::Overwrite) tree into one that jumps over dead keys.
    pub fn live_scan(&self, scan: Scan, deletions: Deletions) -> LiveScan {
        let settings = &self.inner.settings;
        let point = ReadPoint { sequence: scan.view.sequence, timestamp: deletions.until };
        #[cfg(test)]
        let point = match settings.injected_bug {
            Some(super::settings::InjectedBug::OldSnapshotJumps) => ReadPoint { sequence: u64::MAX, ..point },
            Some(super::settings::InjectedBug::OldTimestampJumps) => {
                ReadPoint { timestamp: u64::MAX, ..point }
            }
            _ => point,
        };
        let interval_keys = settings.empty_interval_keys;
        LiveScan { scan, deletions, point, interval_keys, dead: DeadKeys::default(), visited_dead_keys: 0 }
    }
}

impl LiveScan {
    /// Returns the number of the dead keys that the scan has visited.
    pub fn visited_dead_keys(&self) -> u64 {
        self.visited_dead_keys
    }

    fn next_value(&mut self) -> Result<Option<(Bytes, Bytes)>, TreeError> {
        while let Some((key, value)) = self.scan.next().transpose()? {
            let value = decode_overwrite(value)?;
            match value.as_deref().map_or(Some(0), |value| self.deletions.timestamp_of(value)) {
                Some(timestamp) => self.pass(&key, timestamp)?,
                None => self.report(),
            }
            if let Some(value) = value {
                return Ok(Some((key, value)));
            }
        }
        Ok(None)
    }

    /// Counts a key that is dead since `timestamp`, and jumps if it finds the key in an interval.
    fn pass(&mut self, key: &Bytes, timestamp: u64) -> Result<(), TreeError> {
        let dead = &mut self.dead;
        let is_backward = self.scan.is_backward;
        if dead.count == 0 || is_backward {
            dead.from = key.clone();
        }
        if dead.count == 0 || !is_backward {
            dead.to = successor(key);
        }
        dead.newest_deletion = dead.newest_deletion.max(timestamp);
        dead.count += 1;
        self.visited_dead_keys += 1;
        if !dead.count.is_multiple_of(self.interval_keys.div_ceil(LOOKUPS_PER_INTERVAL)) {
            return Ok(());
        }
        let jump = self.scan.view.super_version.empty_intervals.lock().jump(key, is_backward, self.point);
        let Some((bound, timestamp)) = jump else { return Ok(()) };
        *(if is_backward { &mut dead.from } else { &mut dead.to }) = bound.clone();
        dead.newest_deletion = dead.newest_deletion.max(timestamp);
        dead.jumps += 1;
        self.scan.continue_from(bound)
    }

    /// Ends the current series of dead keys. Reports a long series as an empty interval.
    fn report(&mut self) {
        if self.dead.count == 0 {
            return;
        }
        let DeadKeys { from, to, count, jumps, newest_deletion } = std::mem::take(&mut self.dead);
        if count + jumps * KEYS_PER_JUMP >= self.interval_keys {
            let point = ReadPoint { sequence: self.scan.view.sequence, timestamp: newest_deletion };
            self.scan.view.super_version.empty_intervals.lock().report(&from, &to, point);
        }
    }
}

impl Iterator for LiveScan {
    type Item = Result<(Bytes, Bytes), TreeError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_value().inspect_err(|_| self.scan.failed = true).transpose()
    }
}

impl Drop for LiveScan {
    fn drop(&mut self) {
        self.report();
    }
}
