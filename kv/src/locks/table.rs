//! The leader's table of locks: grants them, queues waiting transactions, and finds deadlocks.
//!
//! As in PostgreSQL, a request for a row is granted if it conflicts with no holder, even if others wait. A request for a table
//! also waits for the conflicting requests before it, unless that would complete a cycle. Only a new wait can complete one.
//! In the same way, a request for a row waits behind the waiting requests for intervals that cover the row.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use core_types::NodeId;
use tokio::sync::Notify;

use crate::{
    formats::records::{SESSION_BITS, TransactionId, session_of},
    locks::{
        interval::{KeyHead, LockInterval},
        modes::{Conflicts, LockMode},
        notes::{LockAnswer, LockRequest},
    },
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
const LOCK_BYTES: usize = 128;

/// Approximate memory use of a transaction without its locks, in bytes.
const OWNER_BYTES: usize = 256;

/// The hash of a key, with which every lock has the same small size. Two keys with the same hash share their lock,
/// which is very rare and never lets a conflicting transaction pass.
type KeyHash = i64;

/// Says where the transaction of a request runs.
#[derive(Clone, Copy)]
pub(crate) enum Requester<'a> {
    /// The transaction runs on the leader. The table wakes it when it gets the lock for which it waits.
    Local(&'a Arc<Notify>),
    /// The request has arrived as a notification from the node with this id.
    Node(NodeId),
}

/// A lock for which a transaction asks.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Lock {
    key: KeyHash,
    mode: LockMode,
    keys: LockInterval,
}

/// A lock that the request with `number` has taken or strengthened.
struct Grant {
    number: u64,
    key: KeyHash,
    head: KeyHead,
    mode: LockMode,
    previous: Option<Conflicts>,
}

impl Grant {
    /// Returns whether this is the lock of a row that conflicts with `interval`.
    fn blocks(&self, interval: &LockInterval) -> bool {
        interval.conflicts_with(&LockInterval { first: self.head, last: self.head, mode: self.mode })
    }
}

struct Wait {
    number: u64,
    lock: Lock,
    /// `true` if the transaction waits only for holders, and not for the transactions before it in the queue.
    overtakes: bool,
    /// Wakes the transaction, if it runs on this node.
    wakeup: Option<Arc<Notify>>,
}

#[derive(Default)]
struct Owner {
    grants: Vec<Grant>,
    wait: Option<Wait>,
    /// The highest number of its requests.
    last_request: u64,
    renewed_at: Duration,
    /// The node that has sent the last lock request. `None` if the transaction runs on the leader itself.
    node: Option<NodeId>,
}

/// Row locks by key, and by transaction.
#[derive(Default)]
pub(crate) struct LockTable {
    holders: BTreeMap<(KeyHash, TransactionId), Conflicts>,
    /// Waiting transactions, in the order of their arrival. No queue is empty.
    queues: BTreeMap<KeyHash, VecDeque<(TransactionId, LockMode)>>,
    owners: BTreeMap<TransactionId, Owner>,
    /// The interval locks in `holders`. The next field has those in `queues`. Both are few, so searches visit them all.
    held_intervals: BTreeMap<(KeyHash, TransactionId), LockInterval>,
    awaited_intervals: BTreeMap<TransactionId, LockInterval>,
    grants: usize,
    /// See `lock_fence.rs`. Counts from a random number, so that no other table has the same generation.
    generation: u64,
    /// An injected bug: a request for an interval ignores the holders of rows.
    #[cfg(test)]
    ignores_rows: bool,
}

impl LockTable {
    pub(crate) fn new(generation: u64) -> LockTable {
        LockTable { generation, ..LockTable::default() }
    }

    /// Forgets all locks.
    pub(crate) fn clear(&mut self) {
        *self = LockTable::new(self.generation.wrapping_add(1));
    }

    /// Takes the locks of `request` up to the first one for which it must wait.
    pub(crate) fn acquire(
        &mut self,
        request: &LockRequest<'_>,
        now: Duration,
        requester: Requester<'_>,
    ) -> LockAnswer {
        let id = request.transaction;
        let number = request.number;
        let (node, wakeup) = match requester {
            Requester::Local(wakeup) => (None, Some(wakeup)),
            Requester::Node(node) => (Some(node), None),
        };
        let owner = self.owners.entry(id).or_default();
        (owner.renewed_at, owner.node) = (now, node);
        owner.last_request = owner.last_request.max(number);
        let mut refused = Vec::new();
        for (position, &(key, mode)) in (0..).zip(&request.locks) {
            let lock @ Lock { key, .. } =
                Lock { key: core_types::token_of(key), mode, keys: LockInterval::of_lock(key, mode) };
            if self.holds(key, id, mode) {
                continue;
            }
            // A request that does not wait ignores the queue if its session holds the key, because the queue may wait for it.
            let ignores_queue = !request.waits && self.is_held_by_session(&lock, id);
            let is_blocked = self.blockers(&lock, id, !ignores_queue).next().is_some();
            if is_blocked && request.waits {
                match self.wait(id, Wait { number, lock, overtakes: false, wakeup: wakeup.cloned() }) {
                    Some(answer) => return answer,
                    None => continue,
                }
            }
            if is_blocked {
                refused.push(position);
            } else if mode == LockMode::Presence || self.has_room(id) {
                self.grant(id, number, &lock);
            } else {
                return LockAnswer::Full;
            }
        }
        self.cancel_wait(id);
        LockAnswer::Granted { refused, generation: self.generation }
    }

    fn holds(&self, key: KeyHash, id: TransactionId, mode: LockMode) -> bool {
        self.holders.get(&(key, id)).is_some_and(|held| held.covers(mode))
    }

    /// Returns whether the session of `id` has any lock of this key, or an interval around it.
    fn is_held_by_session(&self, lock: &Lock, id: TransactionId) -> bool {
        let around = self.held_intervals.iter().filter(|(_, held)| held.overlaps(&lock.keys));
        let of_key = self.holders_of(lock.key).map(|(holder, _)| holder);
        of_key
            .chain(around.map(|((_, holder), _)| *holder))
            .any(|holder| session_of(holder) == session_of(id))
    }

    fn holders_of(&self, key: KeyHash) -> impl Iterator<Item = (TransactionId, Conflicts)> {
        self.holders.range((key, 0)..=(key, TransactionId::MAX)).map(|(&(_, holder), held)| (holder, *held))
    }

    /// Returns the holders in other sessions whose locks conflict with `lock`.
    fn holders_against(&self, lock: &Lock, id: TransactionId) -> impl Iterator<Item = TransactionId> {
        let is_other = move |holder: &TransactionId| session_of(*holder) != session_of(id);
        let of_key =
            self.holders_of(lock.key).filter_map(|(holder, held)| held.contains(lock.mode).then_some(holder));
        let of_intervals = self
            .held_intervals
            .iter()
            .filter_map(|((_, holder), held)| held.conflicts_with(&lock.keys).then_some(*holder));
        let owners = (lock.mode == LockMode::Interval).then_some(&self.owners).into_iter().flatten();
        #[cfg(test)]
        let owners = owners.filter(|_| !self.ignores_rows);
        let of_rows = owners.filter_map(move |(holder, owner)| {
            (is_other(holder) && owner.grants.iter().any(|grant| grant.blocks(&lock.keys))).then_some(*holder)
        });
        of_key.chain(of_intervals).filter(is_other).chain(of_rows)
    }

    /// Returns the transactions before `id` in the queue whose requests conflict with `mode`.
    fn waiters_before(
        &self,
        key: KeyHash,
        id: TransactionId,
        mode: LockMode,
    ) -> impl Iterator<Item = TransactionId> {
        let before = self.queues.get(&key).into_iter().flatten().take_while(move |(waiter, _)| *waiter != id);
        before.filter_map(move |(waiter, wanted)| wanted.conflicts_with(mode).then_some(*waiter))
    }

    /// Returns the waiting transactions that a request must not overtake.
    fn waiters_against(&self, lock: &Lock, id: TransactionId) -> impl Iterator<Item = TransactionId> {
        let of_table = lock.mode.is_of_table().then(|| self.waiters_before(lock.key, id, lock.mode));
        let of_intervals = self.awaited_intervals.iter().filter_map(move |(waiter, awaited)| {
            let is_other = lock.mode != LockMode::Interval && session_of(*waiter) != session_of(id);
            (is_other && awaited.conflicts_with(&lock.keys)).then_some(*waiter)
        });
        let overtakes =
            move || self.wait_of(id).is_some_and(|wait| wait.overtakes && wait.lock.key == lock.key);
        of_table.into_iter().flatten().chain(of_intervals).take_while(move |_| !overtakes())
    }

    /// Returns the transactions that keep a request from being granted: holders, and with `follows_queue` also earlier requests.
    fn blockers(
        &self,
        lock: &Lock,
        id: TransactionId,
        follows_queue: bool,
    ) -> impl Iterator<Item = TransactionId> {
        self.holders_against(lock, id)
            .chain(self.waiters_against(lock, id).take_while(move |_| follows_queue))
    }

    fn wait_of(&self, id: TransactionId) -> Option<&Wait> {
        self.owners.get(&id)?.wait.as_ref()
    }

    fn owners_in(&self, session: u128) -> impl Iterator<Item = (&TransactionId, &Owner)> {
        self.owners.range(session << SESSION_BITS..).take_while(move |(id, _)| session_of(**id) == session)
    }

    fn has_room(&self, id: TransactionId) -> bool {
        let held = self.owners.get(&id).map_or(0, |owner| owner.grants.len());
        held < if self.grants < MAX_TABLE_LOCKS { MAX_OWNER_LOCKS } else { MIN_OWNER_LOCKS }
    }

    fn grant(&mut self, id: TransactionId, number: u64, lock: &Lock) {
        let Lock { key, mode, keys } = *lock;
        let previous = self.holders.get(&(key, id)).copied();
        if mode == LockMode::Presence || self.holds(key, id, mode) {
            return;
        }
        debug_assert_eq!(
            self.holders_against(lock, id).next(),
            None,
            "no two sessions hold conflicting locks"
        );
        self.holders.insert((key, id), previous.unwrap_or_default().with(mode));
        if mode == LockMode::Interval {
            self.held_intervals.insert((key, id), keys);
        }
        self.grants += 1;
        let owner = self.owners.entry(id).or_default();
        owner.grants.push(Grant { number, key, head: keys.first, mode, previous });
    }

    /// Queues `id` unless it is queued already. Returns `None` if it has got the lock by overtaking others.
    fn wait(&mut self, id: TransactionId, mut wait: Wait) -> Option<LockAnswer> {
        let lock @ Lock { key, mode, keys } = wait.lock;
        let earlier = self.wait_of(id).filter(|earlier| earlier.lock == lock);
        let is_new = earlier.is_none();
        wait.overtakes = earlier.is_some_and(|earlier| earlier.overtakes);
        if is_new {
            self.cancel_wait(id);
            debug_assert!(self.wait_of(id).is_none(), "a transaction waits for one lock at a time");
            self.queues.entry(key).or_default().push_back((id, mode));
            self.awaited_intervals.extend((mode == LockMode::Interval).then_some((id, keys)));
        }
        self.owners.entry(id).or_default().wait = Some(wait);
        if is_new && !self.break_cycles(id) {
            self.cancel_wait(id);
            return Some(LockAnswer::Deadlock);
        }
        // The wait that was cancelled above may have been the only thing in the way.
        if is_new && mode.is_of_table() {
            self.serve_queue(key);
        }
        self.wait_of(id)?;
        let behind = self.waiters_before(key, id, mode).last().or(self.blockers(&lock, id, true).next());
        behind.map(|behind| LockAnswer::Waiting { behind })
    }

    /// Lets transactions overtake others until the wait of `id` is in no cycle. Returns `false` if that cannot help.
    fn break_cycles(&mut self, id: TransactionId) -> bool {
        // Nobody waits for a session that holds nothing and is the last in its queue.
        if !self.awaited_intervals.contains_key(&id)
            && self.owners_in(session_of(id)).all(|(_, owner)| owner.grants.is_empty())
        {
            return true;
        }
        if self.find_cycle(id, false).is_some() {
            return false;
        }
        while let Some(Some(queued)) = self.find_cycle(id, true)
            && let Some(wait) = self.owners.get_mut(&queued).and_then(|owner| owner.wait.as_mut())
        {
            wait.overtakes = true;
            let key = wait.lock.key;
            self.serve_queue(key);
        }
        true
    }

    /// Searches for sessions that wait for each other, beginning with that of `id`. `follows_queues` adds the waits that
    /// only the order of a queue causes. If there is a cycle, returns the transaction of its first such wait.
    fn find_cycle(&self, id: TransactionId, follows_queues: bool) -> Option<Option<TransactionId>> {
        let mut visited = BTreeSet::new();
        let mut open = vec![(session_of(id), None)];
        while let Some((session, queued)) = open.pop() {
            for (&waiter, owner) in self.owners_in(session) {
                let Some(Wait { lock, .. }) = &owner.wait else { continue };
                let holders = self.holders_against(lock, waiter).map(|holder| (holder, queued));
                let before = follows_queues.then(|| self.waiters_against(lock, waiter)).into_iter().flatten();
                for (blocker, queued) in holders.chain(before.map(|it| (it, queued.or(Some(waiter))))) {
                    if session_of(blocker) == session_of(id) {
                        return Some(queued);
                    }
                    if visited.insert(session_of(blocker)) {
                        open.push((session_of(blocker), queued));
                    }
                }
            }
        }
        None
    }

    /// Ends the wait of `id`, and serves the transactions that have waited only because of it.
    fn cancel_wait(&mut self, id: TransactionId) {
        match self.end_wait(id).map(|wait| wait.lock) {
            Some(Lock { mode: LockMode::Interval, .. }) => self.serve_all_queues(),
            Some(Lock { key, .. }) => self.serve_queue(key),
            None => {}
        }
    }

    /// Takes `id` out of the queue in which it waits.
    fn end_wait(&mut self, id: TransactionId) -> Option<Wait> {
        let wait = self.owners.get_mut(&id)?.wait.take()?;
        self.awaited_intervals.remove(&id);
        let queue = self.queues.get_mut(&wait.lock.key)?;
        queue.remove(queue.iter().position(|(waiter, _)| *waiter == id)?);
        if queue.is_empty() {
            self.queues.remove(&wait.lock.key);
        }
        Some(wait)
    }

    /// Returns whether the request `number` of `id`, or a later one, has arrived.
    pub(crate) fn has_request(&self, id: TransactionId, number: u64) -> bool {
        self.owners.get(&id).is_some_and(|owner| owner.last_request >= number)
    }

    /// Undoes the requests of `id` from the number `first` on, and passes their locks to waiting transactions.
    pub(crate) fn release(&mut self, id: TransactionId, first: u64) {
        let Some(owner) = self.owners.get(&id) else { return };
        if owner.wait.as_ref().is_some_and(|wait| wait.number >= first) {
            self.cancel_wait(id);
        }
        let mut concerns_intervals = false;
        while let Some(owner) = self.owners.get_mut(&id) {
            let Some(grant @ Grant { key, previous, .. }) =
                owner.grants.pop_if(|grant| grant.number >= first)
            else {
                if owner.grants.is_empty() && owner.wait.is_none() {
                    self.owners.remove(&id);
                }
                break;
            };
            concerns_intervals |= match grant.mode {
                LockMode::Interval => self.held_intervals.remove(&(key, id)).is_some(),
                _ => self.awaited_intervals.values().any(|interval| grant.blocks(interval)),
            };
            self.grants -= 1;
            match previous {
                Some(held) => self.holders.insert((key, id), held),
                None => self.holders.remove(&(key, id)),
            };
            self.serve_queue(key);
        }
        if concerns_intervals {
            self.serve_all_queues();
        }
    }

    fn serve_all_queues(&mut self) {
        Vec::from_iter(self.queues.keys().copied()).into_iter().for_each(|key| self.serve_queue(key));
    }

    fn is_blocked(&self, waiter: TransactionId) -> bool {
        self.wait_of(waiter).is_some_and(|wait| self.blockers(&wait.lock, waiter, true).next().is_some())
    }

    /// Grants the lock on `key` to the waiting transactions that nobody blocks, oldest first.
    fn serve_queue(&mut self, key: KeyHash) {
        while let Some(queue) = self.queues.get(&key)
            && let Some(&(id, _)) = queue.iter().find(|(id, _)| !self.is_blocked(*id))
            && let Some(wait) = self.end_wait(id)
        {
            self.grant(id, wait.number, &wait.lock);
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
        debug_assert_eq!(
            self.owners.values().map(|owner| owner.grants.len()).sum::<usize>(),
            self.grants,
            "each lock has an owner, and so can expire"
        );
        debug_assert_eq!(
            self.queues.values().map(VecDeque::len).sum::<usize>(),
            self.owners.values().filter(|owner| owner.wait.is_some()).count(),
            "the queues have exactly the waiting transactions"
        );
        self.release_where(|owner| owner.renewed_at + LOCK_LIFETIME <= now);
    }

    /// Releases the locks of all transactions whose last request has come from `node`.
    pub(crate) fn release_all_of(&mut self, node: NodeId) {
        self.release_where(|owner| owner.node == Some(node));
    }

    fn release_where(&mut self, has_ended: impl Fn(&Owner) -> bool) {
        let ended = self.owners.iter().filter(|(_, owner)| has_ended(owner));
        let ended: Vec<TransactionId> = ended.map(|(id, _)| *id).collect();
        if ended.iter().any(|id| !self.owners[id].grants.is_empty()) {
            self.generation = self.generation.wrapping_add(1);
        }
        ended.into_iter().for_each(|id| self.release(id, 0));
    }

    pub(crate) fn count(&self) -> usize {
        self.grants
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.grants * LOCK_BYTES + self.owners.len() * OWNER_BYTES
    }
}

#[cfg(test)]
mod tests {
    use runtime::Entropy;

    use super::*;

    impl LockTable {
        fn check(&self) {
            let rows = self.owners.iter().flat_map(|(id, owner)| {
                owner.grants.iter().map(|it| (*id, LockInterval::of_key(&it.head, it.mode)))
            });
            let intervals = self.held_intervals.iter().map(|((_, id), held)| (*id, *held));
            let all =
                Vec::from_iter(rows.filter(|(_, held)| held.mode != LockMode::Interval).chain(intervals));
            for (id, held) in &all {
                let mut others = all.iter().filter(|(other, _)| session_of(*other) != session_of(*id));
                assert!(!others.any(|(_, other)| held.conflicts_with(other)), "two holders conflict");
            }
            for queue in self.queues.values() {
                for &(id, _) in queue {
                    assert!(self.is_blocked(id), "a transaction waits for nobody");
                    assert_eq!(self.find_cycle(id, true), None, "a deadlock has remained");
                }
            }
        }
    }

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn random_requests_leave_no_conflict_and_no_endless_wait() {
        run_random_requests(false);
    }

    #[test]
    #[should_panic = "two holders conflict"]
    fn an_interval_that_ignores_a_holder_is_noticed() {
        run_random_requests(true);
    }

    fn run_random_requests(ignores_rows: bool) {
        for seed in 0..300 {
            let (entropy, mut table) =
                (Entropy::seeded(seed), LockTable { ignores_rows, ..LockTable::default() });
            let below = |limit: u64| entropy.u64() % limit;
            let interval = || LockInterval::of_key(&[below(3) as u8], LockMode::ALL[below(5) as usize]);
            for number in 0..200 {
                let session = u128::from(below(6));
                let transaction = session << SESSION_BITS | u128::from(below(2));
                let is_waiting = table.owners_in(session).any(|(_, owner)| owner.wait.is_some());
                if below(4) == 0 {
                    table.release(transaction, below(2) * below(number + 1));
                } else if !is_waiting {
                    let (key, mode) = match below(18) as usize {
                        code @ ..14 => (vec![below(3) as u8], LockMode::ALL[code]),
                        _ => interval().union(&interval()).to_lock(),
                    };
                    let request =
                        LockRequest { transaction, number, waits: below(5) > 0, locks: vec![(&key, mode)] };
                    table.acquire(&request, Duration::ZERO, Requester::Node(NodeId(1)));
                }
                table.check();
            }
        }
    }
}
