//! Provides what an interrupted piece of work has lacked, so that the session can repeat it.

use std::time::Duration;

use core_types::ReadTier;
use runtime::compute::{ComputePermit, is_compute_thread};
use sql_types::SqlResult;

use super::{
    SqlSession,
    boxing::boxed,
    control::{OpenTransaction, open_transaction},
};
use crate::{
    executor::{Attempts, Executor, refuse_waits},
    interruption::{Interruption, RunResult, Wait, sql_error},
    schema::is_temporary,
};

/// Time for which a statement waits until it may wait on its thread. Those who may could be waiting for its locks.
const PLACE_PATIENCE: Duration = Duration::from_millis(100);
/// Number of times that a statement runs again with data from other nodes. Then it waits for them on a thread instead.
const MAX_FETCHES: u32 = 8;

/// Holds what the session has provided for the runs of one piece of work.
pub(super) struct Retry {
    pub(super) tier: ReadTier,
    /// The permission to wait on a thread.
    pub(super) place: Option<ComputePermit>,
    /// Number of the runs on this snapshot that have lacked data.
    pub(super) fetches: u32,
    has_waited: bool,
}

impl Retry {
    pub(super) fn new(tier: ReadTier) -> Retry {
        Retry { tier, place: None, fetches: 0, has_waited: false }
    }
}

impl SqlSession {
    /// Removes the cause of an interruption, or returns it if it is an error. The future is large, so callers box it.
    pub(super) async fn provide(
        &mut self,
        need: Interruption,
        retry: &mut Retry,
        attempts: &mut Attempts,
    ) -> SqlResult<()> {
        match need {
            Interruption::Error(error) => return Err(error),
            // Only the runs of a statement can change their snapshot. Other work goes on with its own.
            Interruption::NeedsSnapshot => {}
            Interruption::NeedsWait(wait) => {
                let is_granted = self.wait(&wait).await?;
                attempts.record(wait, is_granted);
                // A statement that waits again gets a thread to wait on. Its runs may never ask for the same lock twice.
                if std::mem::replace(&mut retry.has_waited, true) && retry.place.is_none() {
                    let free_place = self.services.waiting_threads.acquire(self.services.user.as_deref());
                    retry.place = runtime::time::timeout(PLACE_PATIENCE, free_place).await;
                    retry.tier = ReadTier::Disk;
                }
            }
            Interruption::NeedsThread => {
                retry.fetches += 1;
                if !self.fetch_missing().await? || retry.fetches > MAX_FETCHES {
                    retry.tier = ReadTier::Disk;
                }
            }
            Interruption::NeedsNumbers(sequence, wanted) => {
                if is_temporary(sequence.oid) {
                    self.admit_temporary_sequence()?;
                }
                let own = self.engine.sequences.reserve(&self.client, sequence.clone(), wanted).await?;
                attempts.add_numbers(sequence.storage, own);
            }
        }
        self.supervisor.check_stop()
    }

    /// Repeats `work` on the transaction's snapshot until nothing interrupts it. Its locks and other effects are dropped.
    pub(super) async fn with_executor<T>(
        &mut self,
        attempts: &mut Attempts,
        mut work: impl FnMut(&Executor<'_>) -> RunResult<T>,
    ) -> SqlResult<T> {
        let mut retry = Retry::new(ReadTier::Memory);
        loop {
            if retry.tier == ReadTier::Disk {
                self.supervisor.leave_worker().await?;
            }
            let tier = if is_compute_thread() { ReadTier::Disk } else { retry.tier };
            let OpenTransaction { transaction, writer, .. } = open_transaction(&mut self.block)?;
            let run = || {
                work(&Executor::new(
                    transaction,
                    writer,
                    &self.state,
                    &self.services,
                    attempts,
                    &refuse_waits,
                    tier,
                ))
            };
            let need = match self.supervisor.attempt(tier == ReadTier::Memory, run) {
                Ok(Ok(output)) => return Ok(output),
                Ok(Err(need)) => need,
                Err(stop) => stop.into(),
            };
            boxed(|| self.provide(need, &mut retry, attempts)).await?;
        }
    }

    /// Gets what the last run has lacked from another node. Returns `false` if it has lacked nothing of this kind.
    async fn fetch_missing(&mut self) -> SqlResult<bool> {
        let transaction = &open_transaction(&mut self.block)?.transaction;
        self.supervisor.wait_for(transaction.fetch_missing()).await?.map_err(sql_error)
    }

    /// Waits without a thread, between two runs of a statement.
    pub(super) async fn wait(&mut self, wait: &Wait) -> SqlResult<bool> {
        let (open, host) = self.transaction_and_host()?;
        host.wait(&open.transaction, wait).await
    }
}
