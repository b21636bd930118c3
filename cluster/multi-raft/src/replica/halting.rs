//! Halts a replica before an entry that it must not apply, and skips such an entry for the operator (ADR 46).
//!
//! A halted replica keeps its log, accepts entries and votes. It applies nothing, never leads, and answers only reads that
//! may be stale. It continues when another replica sends a state that contains the entry ([`super::state_repair`]), or when
//! the entry is skipped. A skipped entry stays in the log, without data. The node decides which entries halt its replicas.

use api::Completion;
use core_types::{Error, GroupId};
use serde::{Deserialize, Serialize};

use super::RaftReplica;

/// Identifies an entry in the log of a Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryId {
    pub group: GroupId,
    pub index: u64,
    pub term: u64,
}

/// Names a step that skips an entry. All replicas must have finished a step before any replica begins the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SkipStep {
    /// Changes nothing, and ignores the term of the entry.
    Check,
    /// Halts the replica. Its node must halt it again after a restart.
    Halt,
    /// Removes the data of the entry durably, and lets the replica continue. A replica without the entry stays halted.
    Clear,
}

/// Holds a skipped entry, and the caller that waits until the skip is durable.
pub(super) struct PendingSkip {
    entry: EntryId,
    completion: Completion<Option<EntryId>>,
}

impl RaftReplica {
    pub fn is_halted(&self) -> bool {
        !self.repair.halting_entries.is_empty()
    }

    /// Returns the index of the first entry that halts this replica.
    pub fn halted_before(&self) -> Option<u64> {
        self.repair.halting_entries.iter().map(|entry| entry.index).min()
    }

    /// Executes a step of skipping `entry`. Answers with the entry at this index that had halted the replica before.
    ///
    /// # Errors
    /// `Conflict` if this replica has applied the entry, and `Busy` while it replaces its state.
    pub fn execute_skip_step(
        &mut self,
        step: SkipStep,
        entry: EntryId,
        completion: Completion<Option<EntryId>>,
    ) {
        if self.applied >= entry.index {
            let message = "its replica is past the entry, and halted replicas get its state by themselves";
            return completion.complete(Err(Error::new(core_types::ErrorKind::Conflict, message)));
        }
        if self.is_restarting_raft() || self.core.raft.snap().is_some() {
            return completion.complete(Err(Error::busy("its replica is replacing its state; try again")));
        }
        let halting = self.repair.halting_entries.iter().find(|own| own.index == entry.index).copied();
        match step {
            SkipStep::Halt => self.halt_before(entry),
            SkipStep::Clear if halting.is_some() && self.stored_data_bytes(entry).is_some() => {
                self.core.mut_store().clear_data(entry.index);
                return self.copy_entries(entry.index, Some(PendingSkip { entry, completion }));
            }
            SkipStep::Check | SkipStep::Clear => {}
        }
        completion.complete(Ok(halting));
    }

    /// Halts this replica, unless it is past `entry` or the entry was skipped.
    pub(super) fn halt_before(&mut self, entry: EntryId) {
        if self.applied >= entry.index || self.stored_data_bytes(entry) == Some(0) {
            return;
        }
        if !self.repair.halting_entries.contains(&entry) {
            tracing::error!(
                "Raft group {} is halted before its entry {}; `holdfast status` says how to continue",
                self.id,
                entry.index
            );
            self.repair.halting_entries.push(entry);
        }
        self.stop_serving();
    }

    /// Lets this replica continue, because the WAL now has the entry without its data.
    pub(super) fn finish_skip(&mut self, PendingSkip { entry, completion }: PendingSkip) {
        if let Some(nth) = self.repair.halting_entries.iter().position(|own| *own == entry) {
            tracing::warn!("Raft group {} has skipped its entry {}", self.id, entry.index);
            self.repair.halting_entries.remove(nth);
            self.schedule_resumption();
        }
        completion.complete(Ok(Some(entry)));
    }

    /// Returns the error for the requests to a halted replica.
    pub(super) fn check_not_halted(&self) -> Result<(), Error> {
        match self.is_halted() {
            true => Err(Error::busy("a bug has halted the Raft group of this data; see `holdfast status`")),
            false => Ok(()),
        }
    }

    /// Returns the size of the data of `entry`, or `None` if the log does not contain this entry.
    fn stored_data_bytes(&self, entry: EntryId) -> Option<usize> {
        let stored = self.core.store().get(entry.index).filter(|stored| stored.term == entry.term);
        stored.map(|stored| stored.data.len())
    }
}
