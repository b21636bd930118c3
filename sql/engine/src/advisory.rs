//! Takes and releases the advisory locks of one node (ADR 49). They survive a change of the leader, because they are stored.
//!
//! A session holds a lock while the lock's key lists it. The session also holds the lock in the leader's table, where others
//! queue and deadlocks are found. `heartbeat` removes the locks of dead processes, and `session_locks` counts those of a session.

mod heartbeat;
mod session_locks;

use std::{mem, sync::Arc, time::Duration};

use core_types::{MemoryPool, MemoryReservation, MemoryShares, NodeId};
use kv::{KvClient, KvError, KvTransaction, LockMode, TransactionId, session_of};
use runtime::{Clock, Entropy, sync::Mutex, task, time::sleep};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use sql_types::{SqlError, SqlResult, SqlState};
use tokio::sync::{Notify, Semaphore};

use self::heartbeat::Heartbeat;
pub(crate) use self::session_locks::SessionLocks;
use crate::{
    interruption::{LockName, read_with, sql_error},
    schema_store::{encode, read},
};

/// Maximum number of locks that the sessions of a node hold or wait for. One user gets three quarters of them.
const MAX_LOCKS: usize = 10_000;

/// Number of abandoned locks that are released at the same time.
const PARALLEL_RELEASES: usize = 16;

/// Pause before a step is tried again.
const PAUSE: Duration = Duration::from_millis(50);

/// Describes one holder. The value of a lock's key is a list of them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Holder {
    /// The transaction that has the lock in the leader's table.
    transaction: TransactionId,
    is_shared: bool,
    /// The key of the heartbeat of the holder's process.
    heartbeat: Vec<u8>,
}

fn queue_mode(is_shared: bool) -> LockMode {
    if is_shared { LockMode::TableShare } else { LockMode::Exclusive }
}

/// The advisory locks of all sessions of a node.
pub(crate) struct AdvisoryLocks {
    heartbeat: Heartbeat,
    /// Limits the number of locks of each user. A lock reserves one byte.
    quota: MemoryShares,
    /// The locks that were dropped before their release was confirmed.
    abandoned: Mutex<Vec<Entry>>,
    has_abandoned: Notify,
}

/// Identifies a holder that may be in the stored list of a lock, and so must be removed from it.
struct Entry {
    key: Vec<u8>,
    holder: TransactionId,
    /// Has the lock in the leader's table. Its commit removes the holder, and so wakes those who wait on all nodes.
    transaction: Option<KvTransaction>,
    _quota: MemoryReservation,
}

/// An advisory lock. If it is dropped, the background task releases it.
pub(crate) struct AdvisoryLock {
    locks: Arc<AdvisoryLocks>,
    /// `None` after the release.
    entry: Option<Entry>,
    /// The epoch of the heartbeat at the time when the lock was stored.
    epoch: u64,
}

impl AdvisoryLocks {
    pub(crate) fn new(clock: Clock, entropy: Entropy) -> AdvisoryLocks {
        AdvisoryLocks {
            heartbeat: Heartbeat::new(clock, entropy),
            quota: MemoryShares::new(MemoryPool::new(MAX_LOCKS)),
            abandoned: Mutex::default(),
            has_abandoned: Notify::new(),
        }
    }

    /// Takes a lock for the session of `client`. Without `waits`, returns `None` unless it is free. The future may be dropped.
    ///
    /// `timeout` limits the wait for other holders, but not the time that it takes to store the lock.
    pub(crate) async fn acquire(
        self: &Arc<Self>,
        client: &KvClient,
        (node, user): (NodeId, Option<&str>),
        name: &LockName,
        waits: bool,
        mut timeout: Option<Duration>,
    ) -> SqlResult<Option<AdvisoryLock>> {
        loop {
            let quota = self.quota.of(user).try_reserve(1).ok_or_else(|| {
                SqlError::new(
                    SqlState::OUT_OF_MEMORY,
                    format!("a node can have at most {MAX_LOCKS} advisory locks"),
                )
            })?;
            let (transaction, wanted) =
                (client.begin_local(), [(name.key.clone(), queue_mode(name.is_shared))]);
            if !transaction.lock_within(&wanted, waits, timeout).await.map_err(sql_error)?.is_empty() {
                return Ok(None);
            }
            let heartbeat = self.heartbeat.key(node);
            let holder = Holder { transaction: transaction.id(), is_shared: name.is_shared, heartbeat };
            let entry = Entry {
                key: name.key.clone(),
                holder: holder.transaction,
                transaction: Some(transaction),
                _quota: quota,
            };
            let mut lock = AdvisoryLock { locks: self.clone(), entry: Some(entry), epoch: 0 };
            let others = match self.add_holder(client, &name.key, holder).await? {
                Ok(epoch) => {
                    lock.epoch = epoch;
                    return Ok(Some(lock));
                }
                Err(others) => others,
            };
            // The leader has forgotten these holders. If it knows them again, the next try waits in the queue.
            lock.entry = None;
            if !waits {
                return Ok(None);
            }
            if let Some(time_left) = &mut timeout {
                *time_left = time_left.checked_sub(PAUSE).ok_or_else(|| sql_error(KvError::LockTimeout))?;
            }
            sleep(PAUSE).await;
            for other in
                others.iter().filter(|other| !self.heartbeat.is_of_earlier_start(node, &other.heartbeat))
            {
                client.restore_lock(other.transaction, &name.key, queue_mode(other.is_shared)).await;
            }
        }
    }

    /// Stores a holder, and returns the epoch of the heartbeat. If other holders conflict with it, returns these instead.
    async fn add_holder(
        &self,
        client: &KvClient,
        key: &[u8],
        holder: Holder,
    ) -> SqlResult<Result<u64, Vec<Holder>>> {
        loop {
            let (transaction, mut holders) = lock_holders(client.begin_local(), key).await?;
            let conflicts = |other: &&Holder| {
                !(other.is_shared && holder.is_shared)
                    && session_of(other.transaction) != session_of(holder.transaction)
            };
            let others: Vec<Holder> = holders.iter().filter(conflicts).cloned().collect();
            if !others.is_empty() {
                return Ok(Err(others));
            }
            let (mut transaction, epoch) = self.heartbeat.join(transaction, &holder.heartbeat).await?;
            holders.push(holder.clone());
            store_holders(&mut transaction, key, &holders)?;
            match transaction.commit().await {
                Err(KvError::Conflict) => {}
                outcome => return outcome.map(|()| Ok(epoch)).map_err(sql_error),
            }
        }
    }

    /// Fails if a lock with one of these epochs was lost. Otherwise, lets `transaction` commit only while they are held.
    pub(crate) async fn confirm(
        &self,
        client: &KvClient,
        node: NodeId,
        epochs: &[u64],
        transaction: &mut KvTransaction,
    ) -> SqlResult<()> {
        let key = self.heartbeat.key(node);
        let current = heartbeat::epoch(client, &key).await?;
        if epochs.iter().any(|epoch| Some(*epoch) != current) {
            let message = "terminating connection, because its node was silent for so long that its advisory locks were released";
            return Err(SqlError::new(SqlState::ADMIN_SHUTDOWN, message));
        }
        current
            .into_iter()
            .for_each(|epoch| transaction.check_not_deleted(&heartbeat::epoch_key(&key, epoch)));
        Ok(())
    }

    /// Releases abandoned locks, keeps the others alive, and removes those of dead processes. It never returns.
    pub(crate) async fn run_background(&self, client: &KvClient, node: NodeId) {
        let places = Arc::new(Semaphore::new(PARALLEL_RELEASES));
        let release = async {
            loop {
                self.has_abandoned.notified().await;
                let abandoned = mem::take(&mut *self.abandoned.lock());
                for mut entry in abandoned {
                    let (client, place) = (client.clone(), places.clone().acquire_owned().await);
                    task::spawn(async move {
                        while entry.remove(&client).await.is_err() {
                            sleep(PAUSE).await;
                        }
                        drop(place);
                    });
                }
            }
        };
        let has_locks = || self.quota.of(None).used() > 0;
        runtime::select! {
            _ = release => {}
            () = self.heartbeat.run(client, node, has_locks) => {}
        }
    }
}

/// Returns the holders of an advisory lock, and keeps other transactions from changing their list.
async fn lock_holders(mut transaction: KvTransaction, key: &[u8]) -> SqlResult<(KvTransaction, Vec<Holder>)> {
    transaction.lock(&[(key.to_vec(), LockMode::Update)], true).await.map_err(sql_error)?;
    transaction.barrier().await.map_err(sql_error)?;
    transaction.refresh().await.map_err(sql_error)?;
    let (transaction, holders) = read_value(transaction, key).await?;
    Ok((transaction, holders.unwrap_or_default()))
}

/// Reads and decodes the value of a key, from the disk if necessary. Returns the transaction with it.
async fn read_value<T: DeserializeOwned + Send + 'static>(
    transaction: KvTransaction,
    key: &[u8],
) -> SqlResult<(KvTransaction, Option<T>)> {
    let key = key.to_vec();
    let (transaction, value) = read_with(transaction, move |it, tier| read(it, &key, tier)).await?;
    Ok((transaction, value?))
}

fn store_holders(transaction: &mut KvTransaction, key: &[u8], holders: &[Holder]) -> SqlResult<()> {
    match holders {
        [] => transaction.delete(key.to_vec()),
        _ => transaction.put(key.to_vec(), encode(&holders)?),
    }
    .map_err(sql_error)?;
    // A job that frees a full disk may need a lock first. The number of locks is limited.
    transaction.count_as_deletion();
    Ok(())
}

impl Entry {
    /// Removes the holder. The key is written even without it, so that a late commit that adds the holder fails.
    async fn remove(&mut self, client: &KvClient) -> SqlResult<()> {
        let transaction = self.transaction.take().unwrap_or_else(|| client.begin_local());
        let (mut transaction, mut holders) = lock_holders(transaction, &self.key).await?;
        holders.retain(|holder| holder.transaction != self.holder);
        store_holders(&mut transaction, &self.key, &holders)?;
        transaction.commit().await.map_err(sql_error)
    }
}

impl AdvisoryLock {
    /// Releases the lock. After a failure, the background task tries again.
    pub(crate) async fn release(mut self, client: &KvClient) {
        if let Some(entry) = &mut self.entry
            && entry.remove(client).await.is_ok()
        {
            self.entry = None;
        }
    }
}

impl Drop for AdvisoryLock {
    fn drop(&mut self) {
        if let Some(entry) = self.entry.take() {
            self.locks.abandoned.lock().push(entry);
            self.locks.has_abandoned.notify_one();
        }
    }
}
