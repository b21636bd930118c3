//! The leader's table of row locks: grants them, queues waiting transactions, and finds deadlocks.
//!
//! As in PostgreSQL, a request that conflicts with no holder is granted at once, even if others wait. So a
//! transaction waits only for holders, and only a new wait can complete a cycle.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use tokio::sync::Notify;

use crate::{
    lock_notes::{LockAnswer, LockRequest, RowLockMode},
    records::TransactionId,
};

/// Time without a request or renewal after which a transaction loses its locks.
const LOCK_LIFETIME: Duration = Duration::from_secs(5);

/// Memory use of the table from which free locks are granted without being recorded, in bytes. The check at
/// the commit still finds every conflict.
const MAX_TABLE_BYTES: usize = 64 << 20;

/// Like [`MAX_TABLE_BYTES`], for one transaction, so that a large transaction leaves room for the others.
const MAX_OWNER_BYTES: usize = 24 << 20;

/// Approximate memory use of a lock without its key, and of a transaction, in bytes.
const LOCK_BYTES: usize = 256;

type Key = Arc<[u8]>;

#[derive(Default)]
struct Row {
    holders: Vec<(TransactionId, RowLockMode)>,
    /// Waiting transactions, in the order of their arrival.
    queue: VecDeque<(TransactionId, RowLockMode)>,
}

impl Row {
    /// Returns the other holders whose locks conflict with `mode`.
    fn blockers(&self, id: TransactionId, mode: RowLockMode) -> impl Iterator<Item = TransactionId> {
        let blocks = move |(holder, held): &&(_, RowLockMode)| *holder != id && held.conflicts_with(mode);
        self.holders.iter().filter(blocks).map(|(holder, _)| *holder)
    }

    fn mode_of(&self, id: TransactionId) -> Option<RowLockMode> {
        self.holders.iter().find(|(holder, _)| *holder == id).map(|(_, mode)| *mode)
    }

    fn set_mode(&mut self, id: TransactionId, mode: Option<RowLockMode>) {
        self.holders.retain(|(holder, _)| *holder != id);
        self.holders.extend(mode.map(|mode| (id, mode)));
    }
}

/// A lock that the request with `number` has taken or strengthened.
struct Grant {
    number: u64,
    key: Key,
    previous: Option<RowLockMode>,
}

struct Wait {
    number: u64,
    key: Key,
    mode: RowLockMode,
    /// Wakes the transaction, if it runs on this node.
    wakeup: Option<Arc<Notify>>,
}

#[derive(Default)]
struct Owner {
    grants: Vec<Grant>,
    wait: Option<Wait>,
    renewed_at: Duration,
    bytes: usize,
}

/// Row locks by key, and by transaction.
#[derive(Default)]
pub(crate) struct LockTable {
    rows: BTreeMap<Key, Row>,
    owners: BTreeMap<TransactionId, Owner>,
    grant_bytes: usize,
}

impl LockTable {
    /// Takes the locks of `request` up to the first one for which it must wait. `wakeup` is notified when
    /// that lock is granted.
    pub(crate) fn acquire(
        &mut self,
        request: &LockRequest<'_>,
        now: Duration,
        wakeup: Option<&Arc<Notify>>,
    ) -> LockAnswer {
        let (id, number) = (request.transaction, request.number);
        self.owners.entry(id).or_default().renewed_at = now;
        let mut refused = Vec::new();
        for (position, &(key, mode)) in (0..).zip(&request.locks) {
            let row = self.rows.get(key);
            if row.and_then(|row| row.mode_of(id)) >= Some(mode) {
                continue;
            }
            let blocker = row.and_then(|row| row.blockers(id, mode).next());
            match blocker {
                Some(blocker) if request.waits => {
                    return self.wait(
                        id,
                        Wait { number, key: key.into(), mode, wakeup: wakeup.cloned() },
                        blocker,
                    );
                }
                Some(_) => refused.push(position),
                None if self.has_room(id) => self.grant(id, number, key.into(), mode),
                None => {}
            }
        }
        self.end_wait(id);
        LockAnswer::Granted { refused }
    }

    fn has_room(&self, id: TransactionId) -> bool {
        self.memory_bytes() < MAX_TABLE_BYTES
            && self.owners.get(&id).is_some_and(|it| it.bytes < MAX_OWNER_BYTES)
    }

    fn grant(&mut self, id: TransactionId, number: u64, key: Key, mode: RowLockMode) {
        let (row, owner) = (self.rows.entry(key.clone()).or_default(), self.owners.entry(id).or_default());
        let previous = row.mode_of(id);
        row.set_mode(id, previous.max(Some(mode)));
        owner.bytes += LOCK_BYTES + key.len();
        self.grant_bytes += LOCK_BYTES + key.len();
        owner.grants.push(Grant { number, key, previous });
    }

    /// Queues `id` unless it is queued already, or would wait for itself. `blocker` holds the lock.
    fn wait(&mut self, id: TransactionId, wait: Wait, blocker: TransactionId) -> LockAnswer {
        let (key, mode) = (wait.key.clone(), wait.mode);
        let earlier = self.owners.get(&id).and_then(|owner| owner.wait.as_ref());
        if earlier.is_none_or(|earlier| earlier.key != key || earlier.mode != mode) {
            self.end_wait(id);
            if self.leads_back_to(id, &wait) {
                return LockAnswer::Deadlock;
            }
            self.rows.entry(key.clone()).or_default().queue.push_back((id, mode));
        }
        self.owners.entry(id).or_default().wait = Some(wait);
        let ahead = self.rows.get(&key).into_iter().flat_map(|row| &row.queue).take_while(|it| it.0 != id);
        let predecessor = ahead.filter(|(_, wanted)| wanted.conflicts_with(mode)).last();
        LockAnswer::Waiting { behind: predecessor.map_or(blocker, |(waiter, _)| *waiter) }
    }

    /// Returns whether a holder that blocks `wait` waits for `id`, directly or through others.
    fn leads_back_to(&self, id: TransactionId, wait: &Wait) -> bool {
        let (mut visited, mut open) = (BTreeSet::new(), vec![(id, wait)]);
        while let Some((waiter, wait)) = open.pop() {
            for blocker in
                self.rows.get(&wait.key).into_iter().flat_map(|row| row.blockers(waiter, wait.mode))
            {
                if blocker == id {
                    return true;
                }
                if let Some(next) = self.owners.get(&blocker).and_then(|owner| owner.wait.as_ref())
                    && visited.insert(blocker)
                {
                    open.push((blocker, next));
                }
            }
        }
        false
    }

    /// Takes `id` out of the queue in which it waits.
    fn end_wait(&mut self, id: TransactionId) -> Option<Wait> {
        let wait = self.owners.get_mut(&id)?.wait.take()?;
        let queue = &mut self.rows.get_mut(&wait.key)?.queue;
        queue.remove(queue.iter().position(|(waiter, _)| *waiter == id)?);
        Some(wait)
    }

    /// Undoes the requests of `id` from the number `first` on, and passes their locks to waiting transactions.
    pub(crate) fn release(&mut self, id: TransactionId, first: u64) {
        let Some(owner) = self.owners.get(&id) else { return };
        if owner.wait.as_ref().is_some_and(|wait| wait.number >= first) {
            self.end_wait(id);
        }
        while let Some(owner) = self.owners.get_mut(&id) {
            let Some(Grant { key, previous, .. }) = owner.grants.pop_if(|grant| grant.number >= first) else {
                if owner.grants.is_empty() && owner.wait.is_none() {
                    self.owners.remove(&id);
                }
                return;
            };
            owner.bytes -= LOCK_BYTES + key.len();
            self.grant_bytes -= LOCK_BYTES + key.len();
            let Some(row) = self.rows.get_mut(&key) else { continue };
            row.set_mode(id, previous);
            if !row.queue.is_empty() {
                self.serve_queue(&key);
            } else if row.holders.is_empty() {
                self.rows.remove(&key);
            }
        }
    }

    /// Grants the lock on `key` to the waiting transactions that no holder blocks, oldest first.
    fn serve_queue(&mut self, key: &[u8]) {
        while let Some(row) = self.rows.get(key)
            && let Some(&(id, _)) =
                row.queue.iter().find(|(id, mode)| row.blockers(*id, *mode).next().is_none())
            && let Some(wait) = self.end_wait(id)
        {
            self.grant(id, wait.number, wait.key, wait.mode);
            wait.wakeup.inspect(|wakeup| wakeup.notify_one());
        }
    }

    /// Renews the locks of `running`, and releases those that were not renewed in time.
    pub(crate) fn renew(&mut self, running: &[TransactionId], now: Duration) {
        for id in running {
            if let Some(owner) = self.owners.get_mut(id) {
                owner.renewed_at = now;
            }
        }
        let expired = self.owners.iter().filter(|(_, owner)| owner.renewed_at + LOCK_LIFETIME <= now);
        let expired: Vec<TransactionId> = expired.map(|(id, _)| *id).collect();
        expired.into_iter().for_each(|id| self.release(id, 0));
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.grant_bytes + self.owners.len() * LOCK_BYTES
    }
}
