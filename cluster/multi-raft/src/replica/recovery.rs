//! Rebuilds a replica from its records in the WAL at startup.

use std::collections::VecDeque;

use core_types::{Error, GroupId, Lsn};
use raft::eraftpb::{ConfState, Entry};

use crate::{
    raft_storage::RaftStorage,
    wal_records::{self, BOOTSTRAP_INDEX, BOOTSTRAP_TERM, RaftRecord, TruncatedState},
};

/// State of a replica that was read from its WAL records.
#[derive(Default)]
pub struct RecoveredReplica {
    /// Log entries and hard state.
    pub storage: RaftStorage,
    /// Initial members of the group. Empty if the WAL does not contain them.
    pub initial_members: ConfState,
    /// Locations of the entries after the truncated state.
    pub entry_locations: VecDeque<EntryLocation>,
    /// `true` if a truncated state, or another record with the same effect, covers all entries that are no longer in
    /// the WAL.
    pub has_truncated_state: bool,
    /// LSN of the last record that says where the log begins: a truncated state, an installed snapshot, or the
    /// bootstrap of the group.
    pub truncated_state_lsn: Lsn,
    /// Generation of the tree that contains the state.
    pub generation: u64,
    /// `true` if this replica was the only voter when the last truncated state was written.
    pub is_sole_voter: bool,
    /// Holds copied entries with their LSNs. They replace the originals when recovery reads the next `EndOfCopies`.
    pub(super) copies: Vec<(Lsn, Entry)>,
}

/// Location of a log entry in the WAL.
#[derive(Clone, Copy, Debug)]
pub struct EntryLocation {
    pub index: u64,
    pub term: u64,
    pub lsn: Lsn,
}

impl RecoveredReplica {
    /// Processes the next record of the group, which is at `lsn` in the WAL.
    ///
    /// # Errors
    /// If the record does not continue the log that the earlier records describe.
    pub fn visit(&mut self, lsn: Lsn, record: RaftRecord) -> Result<(), Error> {
        let RecoveredReplica {
            storage,
            initial_members,
            entry_locations,
            has_truncated_state: has_base,
            truncated_state_lsn,
            generation: current_generation,
            is_sole_voter: was_sole_voter,
            copies,
        } = self;
        let mut earlier_copies = std::mem::take(copies);
        match record {
            RaftRecord::EntryCopy(entry) => {
                if earlier_copies
                    .last()
                    .is_some_and(|(_, last)| last.index.checked_add(1) != Some(entry.index))
                {
                    earlier_copies.clear();
                }
                earlier_copies.push((lsn, entry));
                *copies = earlier_copies;
            }
            RaftRecord::EndOfCopies => {
                for (lsn, entry) in earlier_copies {
                    self.visit(lsn, RaftRecord::Entry(entry))?;
                }
            }
            RaftRecord::Bootstrap { members } => {
                *initial_members = members;
                storage.hard_state = wal_records::bootstrap_hard_state();
                storage.compact(BOOTSTRAP_INDEX, BOOTSTRAP_TERM);
                *has_base = true;
                *truncated_state_lsn = lsn;
            }
            RaftRecord::Entry(entry) => {
                // The log begins with this entry in two cases. First, truncation has dropped all entries before this
                // one. A later truncated state must then cover the dropped entries. Second, the entry is from a new
                // leader and replaces old entries, of which truncation has left only the last ones in the WAL.
                let gap = entry.index > storage.last() + 1 && storage.last() == storage.snapshot_index;
                let replaced = entry.index <= storage.snapshot_index && !*has_base;
                if gap || replaced {
                    // The term of the previous entry is unknown here. Only a truncated state contains it.
                    storage.reset_to(entry.index - 1, 0);
                    entry_locations.clear();
                    *has_base = false;
                }
                if entry.index <= storage.snapshot_index || entry.index > storage.last() + 1 {
                    return Err(Error::corrupt(format!(
                        "log entry {} does not follow entry {}",
                        entry.index,
                        storage.last()
                    )));
                }
                while entry_locations.pop_back_if(|location| location.index >= entry.index).is_some() {}
                entry_locations.push_back(EntryLocation { index: entry.index, term: entry.term, lsn });
                storage.append([entry]);
            }
            RaftRecord::HardState(hard_state) => storage.hard_state = hard_state,
            RaftRecord::TruncatedState(TruncatedState {
                index,
                term,
                members,
                hard_state,
                generation,
                is_sole_voter,
            }) => {
                // If truncation has dropped entries that this truncated state does not cover, the truncated state is
                // obsolete.
                if index < storage.snapshot_index {
                    return Ok(());
                }
                *has_base = true;
                *truncated_state_lsn = lsn;
                (*current_generation, *was_sole_voter) = (generation, is_sole_voter);
                storage.compact(index, term);
                while entry_locations.pop_front_if(|location| location.index <= index).is_some() {}
                *initial_members = members;
                if hard_state.term >= storage.hard_state.term {
                    storage.hard_state = hard_state;
                }
            }
            RaftRecord::SnapshotInstalled(TruncatedState {
                index,
                term,
                members,
                hard_state,
                generation,
                is_sole_voter,
            }) => {
                *has_base = true;
                *truncated_state_lsn = lsn;
                (*current_generation, *was_sole_voter) = (generation, is_sole_voter);
                storage.reset_to(index, term);
                entry_locations.clear();
                *initial_members = members;
                storage.hard_state = hard_state;
            }
        }
        Ok(())
    }

    /// Checks, after the last record, that the log of `group` is complete.
    ///
    /// # Errors
    /// If entries are missing at the beginning of the log, and no truncated state covers them.
    pub fn check(self, group: GroupId) -> Result<RecoveredReplica, Error> {
        if self.storage.snapshot_index > 0 && !self.has_truncated_state {
            return Err(Error::corrupt(format!(
                "the log of Raft group {group} lacks its first entries, and no truncated state covers them"
            )));
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::HardState;

    use super::*;

    fn entry(index: u64) -> RaftRecord {
        entry_of(index, 1)
    }

    fn entry_of(index: u64, term: u64) -> RaftRecord {
        RaftRecord::Entry(Entry { index, term, ..Entry::default() })
    }

    fn truncated_state(index: u64) -> RaftRecord {
        let hard_state = HardState { term: 1, vote: 1, commit: index, ..HardState::default() };
        let members = wal_records::voters_only(&[1]);
        RaftRecord::TruncatedState(TruncatedState {
            index,
            term: 1,
            members,
            hard_state,
            generation: 0,
            is_sole_voter: false,
        })
    }

    fn installed(index: u64, generation: u64) -> RaftRecord {
        let RaftRecord::TruncatedState(truncated_state) = truncated_state(index) else {
            unreachable!("`truncated_state` returns no other kind")
        };
        RaftRecord::SnapshotInstalled(TruncatedState { generation, ..truncated_state })
    }

    fn replay(records: Vec<RaftRecord>) -> Result<RecoveredReplica, Error> {
        let mut recovered_replica = RecoveredReplica::default();
        for (position, record) in (1..).zip(records) {
            recovered_replica.visit(Lsn(position), record)?;
        }
        recovered_replica.check(GroupId(7))
    }

    /// The WAL contains entry 5 and then an older truncated state, that of entry 3. Truncation has dropped entry 4.
    /// Only a truncated state of entry 4 covers the missing entry.
    #[test]
    fn an_old_truncated_state_does_not_cover_later_gaps() {
        let records = vec![entry(5), truncated_state(3), entry(6)];
        assert!(replay(records).is_err(), "nothing covers entry 4");
        let replayed = replay(vec![entry(5), truncated_state(3), entry(6), truncated_state(4), entry(7)])
            .expect("the truncated state of entry 4 covers it");
        assert_eq!((replayed.storage.snapshot_index, replayed.storage.last()), (4, 7));
        assert_eq!(
            replayed.entry_locations.iter().map(|location| location.index).collect::<Vec<_>>(),
            [5, 6, 7]
        );
    }

    #[test]
    fn a_gap_after_the_last_truncated_state_is_corruption() {
        assert!(replay(vec![truncated_state(3), entry(5)]).is_err());
    }

    /// Another leader has replaced entries 5 and 6 of term 1. Of these old entries, truncation has dropped 5 but left 6
    /// in the WAL.
    #[test]
    fn replaced_entries_that_truncation_has_left_are_ignored() {
        let records = vec![entry(6), entry_of(5, 2), entry_of(6, 2), truncated_state(4), entry_of(7, 2)];
        let replayed = replay(records).expect("entry 5 of term 2 replaces both of term 1");
        assert_eq!((replayed.storage.snapshot_index, replayed.storage.last()), (4, 7));
        assert_eq!(
            replayed.entry_locations.iter().map(|location| location.term).collect::<Vec<_>>(),
            [2, 2, 2]
        );
    }

    #[test]
    fn copies_replace_their_entries_only_when_they_are_complete() {
        let copy = |index| RaftRecord::EntryCopy(Entry { index, term: 1, ..Entry::default() });
        let lsns = |records| {
            let replayed = replay(records).expect("the log is complete");
            replayed.entry_locations.iter().map(|location| location.lsn.0).collect::<Vec<_>>()
        };
        let interrupted = || vec![truncated_state(3), entry(4), entry(5), copy(4)];
        assert_eq!(lsns(interrupted()), [2, 3]);
        let repeated = interrupted().into_iter().chain([copy(4), copy(5), RaftRecord::EndOfCopies]);
        assert_eq!(lsns(repeated.collect()), [5, 6]);
        // Truncation has dropped the first original.
        assert_eq!(
            lsns(vec![entry(5), copy(4), copy(5), RaftRecord::EndOfCopies, truncated_state(3)]),
            [2, 3]
        );
    }

    /// An installed snapshot replaces all earlier records, even entries after its index. The record also contains the
    /// generation of the tree with the new state.
    #[test]
    fn an_installed_snapshot_replaces_all_earlier_records() {
        let before = vec![truncated_state(3), entry(4), entry(5), entry(6)];
        let replayed = replay(before.into_iter().chain([installed(5, 2), entry_of(6, 2)]).collect());
        let replayed = replayed.expect("the log is complete");
        assert_eq!((replayed.storage.snapshot_index, replayed.storage.last()), (5, 6));
        assert_eq!(replayed.entry_locations.iter().map(|location| location.term).collect::<Vec<_>>(), [2]);
        assert_eq!(replayed.generation, 2);
        // Truncation may leave the last of the earlier entries in the WAL, without a truncated state before it.
        let replayed = replay(vec![entry(4), installed(90, 1), entry(91)]).expect("the log is complete");
        assert_eq!((replayed.storage.snapshot_index, replayed.storage.last()), (90, 91));
        assert!(replay(vec![entry(4), installed(90, 1), entry(92)]).is_err(), "a gap");
    }
}
