//! Lets a running statement wait: for a lock that decides what it returns, for etcd, or for `pg_sleep`.
//!
//! A run waits on its statement thread. If it has none, or too many wait already, it ends. The session then waits without a
//! thread, and runs the statement again with the outcome.

use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use api::ReadTier;
use core_types::NodeId;
use kv::{KvClient, KvTransaction};
use runtime::compute::is_compute_thread;
use sql_types::SqlResult;

use super::{
    SqlSession, Supervisor,
    control::{OpenTransaction, open_transaction},
};
use crate::{
    advisory::AdvisoryLocks,
    executor::Services,
    interruption::{Interruption, RunResult, Wait, sql_error},
    statement_threads::wait_on_thread,
    system::SessionState,
};

/// Holds what the waits of one statement need.
pub(super) struct StatementHost<'a> {
    pub(super) services: &'a Services,
    pub(super) supervisor: &'a Supervisor,
    pub(super) state: &'a SessionState,
    client: &'a KvClient,
    advisory_locks: &'a Arc<AdvisoryLocks>,
    node: NodeId,
}

impl SqlSession {
    pub(super) fn transaction_and_host(&mut self) -> SqlResult<(&mut OpenTransaction, StatementHost<'_>)> {
        let host = StatementHost {
            services: &self.services,
            supervisor: &self.supervisor,
            state: &self.state,
            client: &self.client,
            advisory_locks: &self.engine.advisory_locks,
            node: self.node,
        };
        Ok((open_transaction(&mut self.block)?, host))
    }
}

impl StatementHost<'_> {
    /// Takes the lock or sleeps, as `wait` says. Returns `false` if a lock is refused.
    pub(super) async fn wait(&self, transaction: &KvTransaction, wait: &Wait) -> SqlResult<bool> {
        match wait {
            Wait::Sleep(time) => {
                let _wait = runtime::request_waits::IntendedWait::begin();
                self.supervisor.wait_for(runtime::time::sleep(*time)).await.map(|()| true)
            }
            Wait::Topics => {
                let barrier =
                    kv::with_patience(&self.services.clock, || self.state.rights.store.catalog_barrier());
                self.supervisor
                    .wait_for(barrier)
                    .await?
                    .map(|()| true)
                    .map_err(|cause| sql_error(cause.into()))
            }
            Wait::Etcd => {
                let etcd = self.state.rights.etcd()?;
                let barrier = kv::with_patience(&self.services.clock, || etcd.barrier());
                self.supervisor
                    .wait_for(barrier)
                    .await?
                    .map(|()| true)
                    .map_err(|cause| sql_error(cause.into()))
            }
            Wait::Commits => self
                .supervisor
                .wait_for(transaction.reader().barrier())
                .await?
                .map(|()| true)
                .map_err(sql_error),
            Wait::RowLock(key, mode) => {
                let refused =
                    self.supervisor.wait_for(transaction.lock(&[(key.clone(), *mode)], false)).await?;
                Ok(refused.map_err(sql_error)?.is_empty())
            }
            Wait::Advisory(name, waits) => {
                let place = (self.node, self.services.user.as_deref());
                let timeout = self.state.variables.lock_timeout();
                let acquire = self.advisory_locks.acquire(self.client, place, name, *waits, timeout);
                let lock = self.supervisor.wait_for(acquire).await??;
                Ok(lock.map(|lock| self.services.advisory_locks.lock().add(name.clone(), lock)).is_some())
            }
        }
    }

    /// Works like [`StatementHost::wait`], in the middle of a run that reads from `tier`. With `has_place`, the
    /// statement is already one of those that may wait on their threads.
    pub(super) fn wait_in_run(
        &self,
        transaction: &KvTransaction,
        wait: &Wait,
        tier: ReadTier,
        has_place: bool,
    ) -> RunResult<bool> {
        let Services { waiting_threads, threads, user, .. } = self.services;
        let new_place = (is_compute_thread() && !has_place)
            .then(|| at_once(waiting_threads.acquire(user.as_deref())))
            .flatten();
        if is_compute_thread() && (has_place || new_place.is_some()) {
            let permit = self.supervisor.wait_for(threads.acquire(user.as_deref()));
            return Ok(wait_on_thread(self.wait(transaction, wait), permit)?);
        }
        if matches!(wait, Wait::RowLock(..))
            && transaction.has_local_locks()
            && let Some(outcome) = at_once(self.wait(transaction, wait))
        {
            return Ok(outcome?);
        }
        // Most statements take only one advisory lock, and may wait long for it. They need no thread.
        Err(match wait {
            Wait::Sleep(_) | Wait::RowLock(..) if tier == ReadTier::Memory => Interruption::NeedsThread,
            _ => Interruption::NeedsWait(wait.clone()),
        })
    }
}

/// Returns the output of a future that need not wait.
pub(super) fn at_once<T>(future: impl Future<Output = T>) -> Option<T> {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}
