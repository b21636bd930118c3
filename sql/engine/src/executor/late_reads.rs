//! Records the late reads of a run: what its functions read at READ COMMITTED after a request for a new lock, or after a sleep.
//!
//! PostgreSQL would wait, and then take a new snapshot. So the session checks that these reads are current once it has the locks.

use core_types::is_injected;
use kv::LockMode;
use sql_types::SqlResult;

use super::{Effects, Executor, RareEffects, ReadCheck, RecordedReads};
use crate::{injected_bugs::InjectedSqlBug, variables::Isolation};

#[derive(Default)]
pub(crate) struct LateReads {
    pub(crate) reads: RecordedReads,
    /// `true` if a statement has recorded nothing, because the transaction had all requested locks before the snapshot.
    pub(crate) relies_on_held_locks: bool,
    /// For each list of locks in [`Effects`], the number of its first locks that the transaction has.
    pub(super) held_counts: [usize; 3],
}

impl Executor<'_> {
    /// Returns whether the reads of a statement that a volatile function begins now are late.
    pub(super) fn follows_new_lock(&self) -> bool {
        if !self.allows_changes.get()
            || self.state.variables.isolation() != Isolation::ReadCommitted
            || is_injected!(self.services.injected_bug, InjectedSqlBug::KeepLateReads)
        {
            return false;
        } else if self.attempts.since_snapshot.has_new_lock.get() {
            return true;
        }
        let large_locks = self.large_locks(&self.effects.borrow());
        let Effects { locks, rare, .. } = &mut *self.effects.borrow_mut();
        let RareEffects { immediate_locks, optional_locks, late_reads, .. } = &mut **rare;
        // No transaction keeps a lock of the mode `Presence`.
        let is_held =
            |(key, mode): &&(Vec<u8>, _)| *mode == LockMode::Presence || self.transaction().holds(key, *mode);
        for (list, held) in
            [locks, immediate_locks, optional_locks].into_iter().zip(&mut late_reads.held_counts)
        {
            *held += list.iter().skip(*held).take_while(is_held).count();
            if *held < list.len() {
                return true;
            }
        }
        if !large_locks.iter().all(|lock| is_held(&lock)) {
            return true;
        }
        late_reads.relies_on_held_locks |= late_reads.held_counts != [0; 3];
        false
    }

    /// Returns whether reads must be passed to [`Executor::record_read`].
    pub(super) fn records_reads(&self) -> bool {
        self.nesting.reads_late || self.is_serializable()
    }

    /// Records a late read, or one that the commit of a serializable transaction checks.
    pub(super) fn record_read(&self, read: ReadCheck) -> SqlResult<()> {
        if self.is_serializable() {
            return self.check(read);
        }
        let reads = &mut self.rare_effects().late_reads.reads;
        reads.add(read, &self.services.spill, &mut self.memory.borrow_mut())
    }
}
