//! Finds the tables in which many deletions wait for a repair session.
//!
//! Compactions purge a deletion only below the purge floor (`purge_floors` in the crate `tables`), which rises after each complete
//! session. In a table that is used as a queue, there may soon be more deletions than rows, and every read has to skip
//! them. So the sessions of such a table come early.
//!
//! A session reads the whole table. Therefore it comes early only if enough deletions can be purged afterwards,
//! compared with the size of the table. Deletions that are too young do not count. Deletions that may be purged since
//! an earlier session do not count either: they wait for a compaction, and another session would not help.

use std::{collections::BTreeMap, time::Duration};

use core_types::TableId;

use crate::RepairSettings;

/// Maximum number of rows that an early session reads for each deletion that can be purged afterwards.
const ROWS_PER_DELETION: u64 = 10;

/// Numbers of deletions in the tables that this node stores together with other nodes. Expired rows count too.
#[derive(Default)]
pub(super) struct DeletionGrowth(BTreeMap<TableId, Counts>);

/// Numbers of deletions in one table. None of them exceeds the number of deletions that are still stored.
struct Counts {
    /// Time since the start of the computer at which sessions were last requested.
    requested_at: Duration,
    /// Deletions that could be purged after these sessions.
    covered: u64,
    /// Deletions that are old enough to be purged after another session.
    old: u64,
    /// Time of an earlier count, and its result. When the time `kept` has passed since then, the result becomes `old`.
    counted: (Duration, u64),
}

impl DeletionGrowth {
    /// Records the number of rows of a table, and how many of them are deletions. Returns `true` if the table's
    /// sessions should be requested now. Deletions are kept for the time `kept` in any case.
    pub(super) fn observe(
        &mut self,
        table: TableId,
        (rows, deletions): (u64, u64),
        kept: Duration,
        now: Duration,
        settings: &RepairSettings,
    ) -> bool {
        // The sessions of a new table are requested in any case, and so are all sessions after the start of a node.
        let counts = self.0.entry(table).or_insert(Counts {
            requested_at: now,
            covered: deletions,
            old: deletions,
            counted: (now, deletions),
        });
        for count in [&mut counts.covered, &mut counts.old, &mut counts.counted.1] {
            *count = deletions.min(*count);
        }
        if now.saturating_sub(counts.counted.0) >= kept {
            counts.old = counts.counted.1;
            counts.counted = (now, deletions);
        }
        let waiting = counts.old.saturating_sub(counts.covered);
        let is_early = waiting >= settings.early_deletions
            && waiting.saturating_mul(ROWS_PER_DELETION) >= rows
            && now.saturating_sub(counts.requested_at) >= settings.early_interval;
        if is_early {
            (counts.requested_at, counts.covered) = (now, counts.old);
        }
        is_early
    }

    /// Forgets the tables that do not exist any more.
    pub(super) fn retain_tables(&mut self, exists: impl Fn(TableId) -> bool) {
        self.0.retain(|table, _| exists(*table));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the minutes at which sessions are requested. `deletions` returns the number of deletions after a minute,
    /// in a table with 1,000 live rows. Deletions are kept for 10 minutes in any case.
    fn requested(deletions: impl Fn(u64) -> u64) -> Vec<u64> {
        let settings = RepairSettings { early_deletions: 100, ..RepairSettings::default() };
        let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
        let mut growth = DeletionGrowth::default();
        let is_requested = |minute: &u64| {
            let rows = (1_000 + deletions(*minute), deletions(*minute));
            growth.observe(TableId(1), rows, minutes(10), minutes(*minute), &settings)
        };
        (0..400).filter(is_requested).collect()
    }

    #[test]
    fn sessions_come_early_if_many_deletions_are_old_enough() {
        // These are less than a tenth of the rows.
        assert_eq!(requested(|minute| if minute < 55 { 0 } else { 110 }), [0; 0]);
        // The deletions are purged 20 minutes after the request.
        assert_eq!(requested(|minute| if (55..90).contains(&minute) { 500 } else { 0 }), [70]);
        // Compactions leave the deletions where they are, and another session would not change this.
        assert_eq!(requested(|minute| if minute < 55 { 0 } else { 500 }), [70]);
    }

    /// Each minute, 50 rows are deleted. After a session, only the deletions of the last 20 minutes are left.
    #[test]
    fn the_sessions_of_a_queue_come_about_once_an_hour() {
        let age = |minute: u64| if minute < 80 { minute } else { 20 + minute % 60 };
        assert_eq!(requested(|minute| 50 * age(minute)), [60, 140, 200, 260, 320, 380]);
    }
}
