//! Runs transactions on the index, and repeats them after conflicts.
//!
//! The modules below contain the bodies of the transactions. A body first runs on the calling thread. If it needs a record
//! from another node, it runs again when this has arrived. If it needs the disk or many records, it runs on a compute thread.

pub(crate) mod access;
pub(crate) mod buckets;
pub(crate) mod contents;
pub(crate) mod copies;
pub(crate) mod events;
pub(crate) mod expiry;
pub(crate) mod extents;
pub(crate) mod files;
mod key_lengths;
pub(crate) mod listing;
mod locks;
pub(crate) mod metadata;
mod modes;
#[cfg(test)]
mod tests;
pub(crate) mod transaction;
mod tree;
pub(crate) mod uploads;
pub(crate) mod versions;

use std::{any::Any, sync::Arc, time::Duration};

use api::{ObjectCaller, ObjectError, ObjectResult, ReadTier};
use core_types::Error;
use kv::{KvClient, KvError, KvTransaction};
use runtime::{Clock, Entropy, compute::ComputeQueue};
use transaction::{IndexError, IndexResult, IndexState, IndexTransaction, Inputs};

/// Number of bodies that run on compute threads at the same time.
const THREADS: usize = 4;
/// Number of answers from other nodes for which a body runs again. Then it waits for further ones on a compute thread.
const MAX_FETCHES: usize = 16;
/// Time for which a transaction is repeated after conflicts.
const PATIENCE: Duration = Duration::from_secs(20);
/// Upper bound of the random pause after a conflict, in microseconds. It doubles from the first value to the second.
const PAUSES_US: (u64, u64) = (1_000, 200_000);

type Output = Box<dyn Any + Send>;
type Body = Arc<dyn Fn(&mut IndexTransaction) -> IndexResult<Output> + Send + Sync>;

/// Selects the snapshot of a transaction. A commit is checked against all later commits in both cases.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Freshness {
    /// The snapshot has all acknowledged commits.
    Current,
    /// The snapshot has all commits that earlier transactions of this process have seen. It usually lags by a second at most.
    Local,
}

/// Runs the transactions of one user, or of the node itself.
#[derive(Clone)]
pub(crate) struct Index {
    kv: KvClient,
    clock: Clock,
    entropy: Entropy,
    state: Arc<IndexState>,
    threads: Arc<ComputeQueue>,
    pub(crate) caller: Arc<ObjectCaller>,
    /// The name under which the caller gets threads and files.
    pub(crate) user: Option<Arc<str>>,
    /// `true` if a transaction is repeated after an unknown outcome too.
    repeats_unknown: bool,
}

impl Index {
    pub(crate) fn new(kv: KvClient, clock: Clock, entropy: Entropy) -> Index {
        let (state, threads) = (Arc::new(IndexState::new(&entropy)), Arc::new(ComputeQueue::new(THREADS)));
        Index {
            kv,
            clock,
            entropy,
            state,
            threads,
            caller: Arc::new(ObjectCaller::node()),
            user: None,
            repeats_unknown: false,
        }
    }

    pub(crate) fn for_caller(&self, caller: ObjectCaller) -> Index {
        let user = caller.authorizer.share_name(&caller.principal).map(Arc::from);
        Index { caller: Arc::new(caller), user, ..self.clone() }
    }

    /// Returns an index that also repeats a transaction whose outcome is unknown. Each body must notice if an earlier
    /// attempt has committed.
    pub(crate) fn repeating_unknown(self) -> Index {
        Index { repeats_unknown: true, ..self }
    }

    /// Returns the timestamp of the snapshot that [`Freshness::Local`] selects now.
    pub(crate) fn local_snapshot(&self) -> u64 {
        self.kv.latest()
    }

    /// Runs `body` and commits its changes. An error of `body` discards them.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        freshness: Freshness,
        body: impl Fn(&mut IndexTransaction) -> IndexResult<T> + Send + Sync + 'static,
    ) -> ObjectResult<T> {
        // The box keeps the loop below from being compiled once for each body.
        let output =
            self.repeat(freshness, Arc::new(move |transaction| Ok(Box::new(body(transaction)?)))).await?;
        Ok(*output.downcast().expect("the body has returned this type"))
    }

    /// Works like [`Index::run`], for the node's own work, whose only errors are those of the store. Its transactions
    /// count as deletions, which a full disk accepts, because only this work frees the space of deleted objects.
    pub(crate) async fn run_task<T: Send + 'static>(
        &self,
        freshness: Freshness,
        body: impl Fn(&mut IndexTransaction) -> IndexResult<T> + Send + Sync + 'static,
    ) -> Result<T, Error> {
        let body = move |transaction: &mut IndexTransaction| {
            transaction.is_deletion = true;
            body(transaction)
        };
        self.run(freshness, body).await.map_err(|error| match error {
            ObjectError::Store(error) => error,
            other => Error::bug(format!("a task of the index has failed with {other:?}")),
        })
    }

    async fn repeat(&self, mut freshness: Freshness, body: Body) -> ObjectResult<Output> {
        let (deadline, mut pause_us) = (self.clock.time_since_boot() + PATIENCE, PAUSES_US.0);
        let mut unknown = None;
        loop {
            let cause = match self.attempt(freshness, &body).await {
                Ok(output) => return Ok(output),
                Err(IndexError::Object(error)) => return Err(unknown.unwrap_or(error)),
                Err(IndexError::Kv(cause)) => cause,
            };
            let may_repeat = matches!(cause, KvError::Conflict | KvError::SnapshotTooOld);
            let is_unknown = self.repeats_unknown && matches!(cause, KvError::OutcomeUnknown(_));
            if !(may_repeat || is_unknown) || self.clock.time_since_boot() >= deadline {
                return Err(unknown.unwrap_or_else(|| store_error(cause).into()));
            }
            if is_unknown {
                unknown = Some(store_error(cause).into());
            }
            metrics::counter!("holdfast_objects_conflicts_total").increment(1);
            runtime::time::sleep(Duration::from_micros(self.entropy.below(pause_us))).await;
            (freshness, pause_us) = (Freshness::Current, PAUSES_US.1.min(2 * pause_us));
        }
    }

    fn inputs(&self) -> Inputs {
        Inputs {
            state: self.state.clone(),
            caller: self.caller.clone(),
            now_us: self.clock.wall_micros(),
            expiry: self.clock.expiry(),
            first_id: self.state.reserve_ids(),
            spreads_contents: self.kv.is_cluster_large(),
        }
    }

    async fn attempt(&self, freshness: Freshness, body: &Body) -> IndexResult<Output> {
        let mut kv = match freshness {
            Freshness::Current => self.kv.begin().await?,
            Freshness::Local => self.kv.begin_local(),
        };
        let start = kv.savepoint();
        let is_time_confirmed = self.clock.confirmed().is_some();
        let inputs = self.inputs();
        let body = body.clone();
        let execute = move |kv: KvTransaction, tier| {
            let mut transaction = IndexTransaction::new(kv, tier, inputs.clone());
            let mut output = transaction.find_metadata().and_then(|()| body(&mut transaction));
            // A stored time that is years off would make an object expire at once, or lock it for too long.
            if output.is_ok()
                && !is_time_confirmed
                && transaction.uses_time.get()
                && transaction.kv.has_changes()
            {
                output =
                    Err(Error::busy("this node does not know the time yet: see `holdfast status`").into());
            }
            if transaction.is_deletion {
                transaction.kv.count_as_deletion();
            }
            (output.map(|output| (output, transaction.audited)), transaction.kv)
        };
        let (mut output, mut kv) = execute(kv, ReadTier::Memory);
        let mut fetches = 0;
        let mut needs_thread = false;
        while matches!(output, Err(IndexError::Kv(KvError::WouldBlock))) {
            kv.undo(start);
            fetches += 1;
            needs_thread |= !Box::pin(kv.fetch_missing()).await? || fetches > MAX_FETCHES;
            (output, kv) = if needs_thread {
                let execute = execute.clone();
                let executed =
                    self.threads.run(self.user.as_deref(), move || execute(kv, ReadTier::Disk)).await;
                executed.ok_or_else(|| Error::busy("the transaction was interrupted"))?
            } else {
                execute(kv, ReadTier::Memory)
            };
        }
        let (output, audited) = output?;
        let committed = kv.commit().await;
        if matches!(committed, Ok(_) | Err(KvError::OutcomeUnknown(_))) {
            let ObjectCaller { authorizer, principal, .. } = &*self.caller;
            audited.into_iter().for_each(|description| authorizer.report_change(principal, || description));
        }
        committed?;
        Ok(output)
    }
}

/// Converts an error of the index. Only an unknown outcome gets the kind `Uncertain`.
pub(crate) fn store_error(cause: KvError) -> Error {
    match cause {
        KvError::Failed(error) => error,
        KvError::TooLarge(message) => Error::invalid(message),
        KvError::OutcomeUnknown(message) => Error::uncertain(message),
        other => Error::busy(other.to_string()),
    }
}
