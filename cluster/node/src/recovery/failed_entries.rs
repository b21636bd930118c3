//! Remembers the Raft entries that this node must not apply, in the file `FAILED_ENTRIES` (ADR 46).
//!
//! ```text
//! entry <group> <index> <term> <build id> <failures>\n ...     an entry that has failed in a state machine
//! entry <group> <index> <term>\n ...                           an entry that the operator skips
//! checksum <crc-32c of the lines above, 8 hex digits>\n
//! ```
//! The oldest line comes first. A line has no effect once the replica is past the entry, so none needs to be removed.

use std::sync::Arc;

use api::CATALOG_GROUP;
use core_types::{Error, GroupId};
use multi_raft::replica::{EntryId, apply::entry_being_applied};
use runtime::{Disk, sync::Mutex};

use crate::identity::{self, damaged, field, unusable, with_checksum};

pub(crate) const FILE: &str = "FAILED_ENTRIES";

/// Number of failures after which an entry halts its replica. The first failure may have had another cause.
const HALTING_FAILURES: u64 = 2;
/// Number of lines that the file keeps. They fit into the size limit of [`identity::read`].
const RECORDS_MAX: usize = 40;

/// Says why an entry is in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    Failed { build_id: u64, failures: u64 },
    Skipped,
}

/// Holds the content of the file, and updates the file.
pub(crate) struct FailedEntries {
    disk: Disk,
    /// See [`crate::Settings::build_id`].
    build_id: Option<u64>,
    records: Mutex<Vec<(EntryId, Reason)>>,
}

impl FailedEntries {
    pub(crate) fn load(disk: Disk, build_id: Option<u64>) -> Result<FailedEntries, Error> {
        let records = Mutex::new(identity::read(&disk, FILE, parse)?.unwrap_or_default());
        Ok(FailedEntries { disk, build_id, records })
    }

    /// Returns the entries before which a new replica of `group` must halt.
    pub(crate) fn halting(&self, group: GroupId) -> Vec<EntryId> {
        let halts = |reason: &Reason| match *reason {
            Reason::Failed { build_id, failures } => {
                Some(build_id) == self.build_id && failures >= HALTING_FAILURES
            }
            Reason::Skipped => true,
        };
        let records = self.records.lock();
        records
            .iter()
            .filter(|(entry, reason)| entry.group == group && halts(reason))
            .map(|(entry, _)| *entry)
            .collect()
    }

    /// Returns the entries of `group` that any build has failed to apply.
    pub(crate) fn of_any_build(&self, group: GroupId) -> Vec<EntryId> {
        self.records.lock().iter().map(|(entry, _)| *entry).filter(|entry| entry.group == group).collect()
    }

    /// Counts each fatal panic in a state machine as a failure of its entry, from now on.
    pub(crate) fn record_panics(self: &Arc<Self>) {
        if self.build_id.is_none() {
            return;
        }
        let own = Arc::downgrade(self);
        runtime::panics::on_fatal(move || {
            if let Some((own, entry)) = own.upgrade().zip(entry_being_applied()) {
                own.record_failure(entry);
            }
        });
    }

    /// Counts a failure of `entry`. Ignores the catalog, because a node cannot work without it.
    pub(crate) fn record_failure(&self, entry: EntryId) {
        let Some(build_id) = self.build_id.filter(|_| entry.group != CATALOG_GROUP) else { return };
        tracing::error!("the entry {} of Raft group {} has failed", entry.index, entry.group);
        let count = |before| match before {
            Some(Reason::Skipped) => Reason::Skipped,
            Some(Reason::Failed { build_id: earlier, failures }) if earlier == build_id => {
                Reason::Failed { build_id, failures: failures.saturating_add(1) }
            }
            _ => Reason::Failed { build_id, failures: 1 },
        };
        if let Err(cause) = self.update(entry, count) {
            tracing::error!("cannot record the failure: {cause}");
        }
    }

    /// Records durably that the operator skips `entry`, so that no build applies it.
    pub(crate) fn record_skip(&self, entry: EntryId) -> Result<(), Error> {
        self.update(entry, |_| Reason::Skipped)
    }

    /// Writes the file again, from memory.
    pub(crate) fn rewrite(&self) -> Result<(), Error> {
        self.store(&self.records.lock())
    }

    fn store(&self, records: &[(EntryId, Reason)]) -> Result<(), Error> {
        self.disk.replace_atomically(FILE, print(records).as_bytes()).map_err(unusable)
    }

    fn update(&self, entry: EntryId, change: impl FnOnce(Option<Reason>) -> Reason) -> Result<(), Error> {
        let mut records = self.records.lock();
        let before = records.iter().position(|(known, _)| *known == entry).map(|nth| records.remove(nth).1);
        records.push((entry, change(before)));
        if records.len() > RECORDS_MAX {
            records.remove(0);
        }
        self.store(&records)
    }
}

fn print(records: &[(EntryId, Reason)]) -> String {
    let line = |(EntryId { group, index, term }, reason): &(EntryId, Reason)| match reason {
        Reason::Failed { build_id, failures } => {
            format!("entry {} {index} {term} {build_id} {failures}\n", group.0)
        }
        Reason::Skipped => format!("entry {} {index} {term}\n", group.0),
    };
    with_checksum(records.iter().map(line).collect())
}

pub(crate) fn parse(bytes: &[u8]) -> Result<Vec<(EntryId, Reason)>, Error> {
    let record = |line| {
        let numbers =
            field(Some(line), "entry")?.split(' ').map(|number| number.parse().map_err(|_| damaged()));
        let (group, index, term, reason) = match numbers.collect::<Result<Vec<u64>, Error>>()?[..] {
            [group, index, term] => (group, index, term, Reason::Skipped),
            [group, index, term, build_id, failures] => {
                (group, index, term, Reason::Failed { build_id, failures })
            }
            _ => return Err(damaged()),
        };
        Ok((EntryId { group: GroupId(group), index, term }, reason))
    };
    let lines = std::str::from_utf8(bytes).map_err(|_| damaged())?.lines();
    let records: Vec<_> =
        lines.take_while(|line| !line.starts_with("checksum ")).map(record).collect::<Result<_, _>>()?;
    if print(&records).as_bytes() == bytes { Ok(records) } else { Err(damaged()) }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const ENTRY: EntryId = EntryId { group: GroupId(3), index: 7, term: 2 };

    #[test]
    fn two_failures_halt_only_the_build_that_had_them() {
        let (disk, _sim) = Disk::simulated(1);
        let start = |build_id| FailedEntries::load(disk.clone(), Some(build_id)).unwrap();
        [1, 2].into_iter().for_each(|build_id| start(build_id).record_failure(ENTRY));
        assert_eq!(start(2).halting(ENTRY.group), []);
        start(2).record_failure(ENTRY);
        assert_eq!(start(2).halting(ENTRY.group), [ENTRY]);
        assert_eq!([start(2).halting(GroupId(4)), start(3).halting(ENTRY.group)], [[], []]);
        start(2).record_skip(ENTRY).unwrap();
        assert_eq!(start(3).halting(ENTRY.group), [ENTRY]);
    }

    #[test]
    fn the_catalog_never_halts() {
        let failed = FailedEntries::load(Disk::simulated(1).0, Some(1)).unwrap();
        (0..3).for_each(|_| failed.record_failure(EntryId { group: CATALOG_GROUP, ..ENTRY }));
        assert_eq!(failed.halting(CATALOG_GROUP), []);
    }

    #[test]
    fn the_longest_file_can_be_read_and_a_changed_one_cannot() {
        let (disk, _sim) = Disk::simulated(1);
        let failed = FailedEntries::load(disk.clone(), Some(u64::MAX)).unwrap();
        for index in u64::MAX - 50..u64::MAX {
            failed.record_failure(EntryId { group: GroupId(u64::MAX), index, term: u64::MAX });
        }
        let records = identity::read(&disk, FILE, parse).unwrap().unwrap();
        assert_eq!((records.len(), records[RECORDS_MAX - 1].0.index), (RECORDS_MAX, u64::MAX - 1));
        assert!(parse(print(&records).replacen(" 1\n", " 2\n", 1).as_bytes()).is_err());
    }
}
