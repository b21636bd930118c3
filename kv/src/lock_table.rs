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

/// Number of locks from which further ones are refused. The tests of this crate use a smaller table.
pub(crate) const MAX_TABLE_LOCKS: usize = if cfg!(test) { 10_000 } else { 1_000_000 };

/// Like [`MAX_TABLE_LOCKS`], for one transaction, so that a large transaction leaves room for the others.
pub(crate) const MAX_OWNER_LOCKS: usize = MAX_TABLE_LOCKS / 4 * 3;

/// Number of locks that a transaction gets even from a full table, so that large transactions cannot stop all writes.
const MIN_OWNER_LOCKS: usize = 100;

/// Approximate memory use of a lock, in bytes.
const LOCK_BYTES: usize = 88;

/// Approximate memory use of a transaction without its locks, in bytes.
const OWNER_BYTES: usize = 256;

/// The hash of a key, with which every lock has the same small size. Two keys with the same hash share their lock,
/// which is very rare and never lets a conflicting transaction pass.
type KeyHash = i64;

/// A lock that the request with `number` has taken or strengthened.
struct Grant {
    number: u64,
    key: KeyHash,
    previous: Option<RowLockMode>,
}

struct Wait {
    number: u64,
    key: KeyHash,
    mode: RowLockMode,
    /// Wakes the transaction, if it runs on this node.
    wakeup: Option<Arc<Notify>>,
}

#[derive(Default)]
struct Owner {
    grants: Vec<Grant>,
    wait: Option<Wait>,
    renewed_at: Duration,
}

/// Row locks by key, and by transaction.
#[derive(Default)]
pub(crate) struct LockTable {
    holders: BTreeMap<(KeyHash, TransactionId), RowLockMode>,
    /// Waiting transactions, in the order of their arrival. No queue is empty.
    queues: BTreeMap<KeyHash, VecDeque<(TransactionId, RowLockMode)>>,
    owners: BTreeMap<TransactionId, Owner>,
    grants: usize,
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
            let key = core_types::token_of(key);
            if self.holders.get(&(key, id)) >= Some(&mode) {
                continue;
            }
            let blocker = self.blockers(key, id, mode).next();
            match blocker {
                Some(blocker) if request.waits => {
                    return self.wait(id, Wait { number, key, mode, wakeup: wakeup.cloned() }, blocker);
                }
                Some(_) => refused.push(position),
                None if mode == RowLockMode::Presence || self.has_room(id) => {
                    self.grant(id, number, key, mode)
                }
                None => return LockAnswer::Full,
            }
        }
        self.end_wait(id);
        LockAnswer::Granted { refused }
    }

    /// Returns the holders of `key` other than `id` whose locks conflict with `mode`.
    fn blockers(
        &self,
        key: KeyHash,
        id: TransactionId,
        mode: RowLockMode,
    ) -> impl Iterator<Item = TransactionId> {
        let holders = self.holders.range((key, 0)..=(key, TransactionId::MAX));
        holders.filter_map(move |(&(_, holder), held)| {
            (holder != id && held.conflicts_with(mode)).then_some(holder)
        })
    }

    fn has_room(&self, id: TransactionId) -> bool {
        let held = self.owners.get(&id).map_or(0, |owner| owner.grants.len());
        held < if self.grants < MAX_TABLE_LOCKS { MAX_OWNER_LOCKS } else { MIN_OWNER_LOCKS }
    }

    fn grant(&mut self, id: TransactionId, number: u64, key: KeyHash, mode: RowLockMode) {
        let previous = self.holders.get(&(key, id)).copied();
        if mode == RowLockMode::Presence || previous >= Some(mode) {
            return;
        }
        self.holders.insert((key, id), mode);
        self.grants += 1;
        let owner = self.owners.entry(id).or_default();
        owner.grants.push(Grant { number, key, previous });
    }

    /// Queues `id` unless it is queued already, or would wait for itself. `blocker` holds the lock.
    fn wait(&mut self, id: TransactionId, wait: Wait, blocker: TransactionId) -> LockAnswer {
        let (key, mode) = (wait.key, wait.mode);
        let earlier = self.owners.get(&id).and_then(|owner| owner.wait.as_ref());
        if earlier.is_none_or(|earlier| earlier.key != key || earlier.mode != mode) {
            self.end_wait(id);
            if self.leads_back_to(id, &wait) {
                return LockAnswer::Deadlock;
            }
            self.queues.entry(key).or_default().push_back((id, mode));
        }
        self.owners.entry(id).or_default().wait = Some(wait);
        let ahead = self.queues.get(&key).into_iter().flatten().take_while(|it| it.0 != id);
        let predecessor = ahead.filter(|(_, wanted)| wanted.conflicts_with(mode)).last();
        LockAnswer::Waiting { behind: predecessor.map_or(blocker, |(waiter, _)| *waiter) }
    }

    /// Returns whether a holder that blocks `wait` waits for `id`, directly or through others.
    fn leads_back_to(&self, id: TransactionId, wait: &Wait) -> bool {
        let (mut visited, mut open) = (BTreeSet::new(), vec![(id, wait)]);
        while let Some((waiter, wait)) = open.pop() {
            for blocker in self.blockers(wait.key, waiter, wait.mode) {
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
        let queue = self.queues.get_mut(&wait.key)?;
        queue.remove(queue.iter().position(|(waiter, _)| *waiter == id)?);
        if queue.is_empty() {
            self.queues.remove(&wait.key);
        }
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
            self.grants -= 1;
            match previous {
                Some(mode) => self.holders.insert((key, id), mode),
                None => self.holders.remove(&(key, id)),
            };
            self.serve_queue(key);
        }
    }

    /// Grants the lock on `key` to the waiting transactions that no holder blocks, oldest first.
    fn serve_queue(&mut self, key: KeyHash) {
        while let Some(queue) = self.queues.get(&key)
            && let Some(&(id, _)) =
                queue.iter().find(|(id, mode)| self.blockers(key, *id, *mode).next().is_none())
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
        self.grants * LOCK_BYTES + self.owners.len() * OWNER_BYTES
    }
}
