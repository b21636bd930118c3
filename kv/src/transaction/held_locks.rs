//! Takes the row locks of one transaction, and remembers them.

use std::{collections::BTreeMap, mem, ops::Bound, sync::Arc, time::Duration};

use api::{CompletionFuture, ReadTier};
use bytes::Bytes;
use runtime::{request_waits::IntendedWait, sync::Mutex, time};
use tokio::sync::Notify;

use crate::{
    error::KvError,
    formats::records::{HistoryRecord, TransactionId},
    group_link::{GroupLink, Patience},
    locks::{
        modes::{Conflicts, LockMode},
        notes::{LockAnswer, LockNote, LockRequest},
        report::{LockSource, ReportedLock},
        table::{MAX_OWNER_LOCKS, MAX_TABLE_LOCKS},
    },
    transaction::lock_fence::{Fence, LockFences},
};

/// Time after which a waiting transaction asks again, if nothing wakes it earlier.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Size at which a request is full, in bytes. Each lock counts with its key and [`LOCK_BYTES`].
const REQUEST_BYTES: usize = 128 << 10;

/// Approximate memory use of a lock without its key, in bytes.
const LOCK_BYTES: usize = 112;

/// The locks of a transaction. Dropping this value releases them.
pub(crate) struct HeldLocks {
    link: Arc<GroupLink>,
    transaction: TransactionId,
    /// Has a mutex, so that a statement can take locks while its scans borrow the transaction.
    state: Arc<Mutex<State>>,
    needs_release: bool,
}

#[derive(Default)]
struct State {
    held: BTreeMap<Arc<[u8]>, Conflicts>,
    /// For each granted lock: the number of its request, its key, and what was held before.
    journal: Vec<(u64, Arc<[u8]>, Option<Conflicts>)>,
    /// The locks of tables in the request that waits, and then its first row.
    awaited: Vec<ReportedLock>,
    requests: u64,
    bytes: usize,
    /// The leader's answer to the last release. The next request waits for it, because notifications can overtake each other.
    release: Option<CompletionFuture<Bytes>>,
    /// The timestamp of the local replica before the first grant in the journal that needs the fence.
    granted_at: Option<u64>,
    /// See [`crate::KvTransaction::rely_on_locks`].
    is_relied_on: bool,
    /// See [`crate::KvTransaction::doubt_locks`].
    is_doubted: bool,
}

impl State {
    fn holds(&self, key: &[u8], mode: LockMode) -> bool {
        self.held.get(key).is_some_and(|held| held.covers(mode))
    }

    /// Records the locks of a request, except for those at the positions `refused`. Adds their keys to `refused_keys`.
    fn record(&mut self, request: &LockRequest<'_>, refused: &[u64], refused_keys: &mut Vec<Vec<u8>>) {
        self.awaited.clear();
        for (position, &(key, mode)) in (0..).zip(&request.locks) {
            if refused.binary_search(&position).is_ok() {
                refused_keys.push(key.to_vec());
            } else if mode != LockMode::Presence && !self.holds(key, mode) {
                let previous = self.held.get(key).copied();
                let key = Arc::<[u8]>::from(key);
                self.bytes += LOCK_BYTES + key.len();
                self.held.insert(key.clone(), previous.unwrap_or_default().with(mode));
                self.journal.push((request.number, key, previous));
            }
        }
    }
}

impl LockSource for Mutex<State> {
    fn report(&self, transaction: TransactionId, prefixes: &[u8], locks: &mut Vec<ReportedLock>) {
        let state = self.lock();
        for prefix in prefixes {
            let from_prefix =
                state.held.range::<[u8], _>((Bound::Included(&[*prefix][..]), Bound::Unbounded));
            for (key, held) in from_prefix.take_while(|(key, _)| key.first() == Some(prefix)) {
                let strongest =
                    LockMode::ALL.into_iter().rfind(|mode| mode.is_of_table() && held.covers(*mode));
                locks.extend(strongest.map(|mode| ReportedLock {
                    transaction,
                    key: key.to_vec(),
                    mode,
                    behind: None,
                }));
            }
        }
        locks.extend_from_slice(&state.awaited);
    }
}

impl HeldLocks {
    pub(crate) fn new(link: Arc<GroupLink>, transaction: TransactionId) -> HeldLocks {
        HeldLocks { link, transaction, state: Arc::default(), needs_release: true }
    }

    /// Returns the number of the next request, for [`HeldLocks::release_from`].
    pub(crate) fn position(&mut self) -> u64 {
        self.state.lock().requests
    }

    pub(crate) fn count(&self) -> usize {
        self.state.lock().held.len()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.state.lock().bytes
    }

    pub(crate) fn holds(&self, key: &[u8], mode: LockMode) -> bool {
        self.state.lock().holds(key, mode)
    }

    pub(crate) fn doubt(&self) {
        self.state.lock().is_doubted = true;
    }

    pub(crate) fn rely_on(&self) {
        self.state.lock().is_relied_on = true;
    }

    /// Returns the fence that the commit must pass, and the timestamp of the first grant. Returns `None` without locks.
    pub(crate) fn fence(&self, is_written: impl Fn(&[u8]) -> bool) -> Option<(Fence, u64)> {
        let state = self.state.lock();
        let is_needed = |(key, held): (&Arc<[u8]>, &Conflicts)| {
            held.covers(LockMode::Interval) || (held.covers(LockMode::KeyShare) && !is_written(key))
        };
        let is_locker = state.is_relied_on && state.held.iter().any(is_needed);
        let granted_at = state.granted_at.filter(|_| !state.held.is_empty())?;
        Some((if is_locker { Fence::Lockers } else { Fence::Writers }, granted_at))
    }

    /// Leaves the release to the entry of the commit. If that does not release the locks, they expire.
    pub(crate) fn skip_release(&mut self) {
        self.needs_release = false;
    }

    /// Takes the locks that are not held yet. Without `waits`, skips the locks that are not free and returns
    /// their keys. `timeout` limits the time for which each request waits for other transactions.
    pub(crate) async fn acquire(
        &self,
        mut locks: Vec<(&[u8], LockMode)>,
        waits: bool,
        timeout: Option<Duration>,
    ) -> Result<Vec<Vec<u8>>, KvError> {
        let has_key_share = locks.iter().any(|(_, mode)| *mode == LockMode::KeyShare);
        let is_doubted = mem::take(&mut self.state.lock().is_doubted);
        locks.retain(|(key, mode)| is_doubted || !self.holds(key, *mode));
        let mut rest = &locks[..];
        let mut refused_keys = Vec::new();
        while !rest.is_empty() {
            let mut bytes = 0;
            let fits = |(key, _): &&(&[u8], _)| {
                let before = bytes;
                bytes += LOCK_BYTES + key.len();
                before < REQUEST_BYTES
            };
            let locks: Vec<_> = rest.iter().take_while(fits).copied().collect();
            rest = &rest[locks.len()..];
            let release = self.state.lock().release.take();
            if let Some(release) = release {
                // After a failure, the transaction only keeps more locks than it needs.
                let _ = release.await;
            }
            let number = self.state.lock().requests;
            self.state.lock().requests += 1;
            if number == 0 {
                self.link.node.lock_report.add(self.transaction, self.state.clone());
            }
            let request = LockRequest { transaction: self.transaction, number, waits, locks };

            let unfinished = UnfinishedRequest { link: &self.link, request: &request, state: &self.state };
            let refused = ask_until_granted(&self.link, &request, &self.state, timeout).await?;
            mem::forget(unfinished);
            self.state.lock().record(&request, &refused, &mut refused_keys);
            if !rest.is_empty() {
                runtime::task::yield_now().await;
            }
        }
        // The check of such a row allows updates, so it cannot find the commit of a writer that has lost its lock.
        let stops_writers = has_key_share && self.state.lock().is_relied_on;
        if let Some(fences) = LockFences::of(&self.link).filter(|_| stops_writers) {
            Box::pin(fences.stop_writers()).await?;
        }
        Ok(refused_keys)
    }

    /// Undoes the requests from the number `first` on.
    pub(crate) fn release_from(&mut self, first: u64) {
        let mut guard = self.state.lock();
        let state = &mut *guard;
        let steps = state.journal.len();
        while let Some((_, key, previous)) = state.journal.pop_if(|(number, ..)| *number >= first) {
            state.bytes -= LOCK_BYTES + key.len();
            match previous {
                Some(held) => state.held.insert(key, held),
                None => state.held.remove(&key),
            };
        }
        let has_released = state.journal.len() < steps;
        let next = state.requests;
        drop(guard);
        if has_released {
            self.state.lock().release = self.link.release_locks(self.transaction, first, Some(next));
        }
    }
}

impl Drop for HeldLocks {
    fn drop(&mut self) {
        if self.position() > 0 {
            self.link.node.locks.forget(self.transaction);
            self.link.node.lock_report.remove(self.transaction);
            if self.needs_release {
                self.link.release_locks(self.transaction, 0, None);
            }
        }
    }
}

/// Undoes a request that fails or is cancelled: the leader may have granted or queued some of its locks.
struct UnfinishedRequest<'a> {
    link: &'a GroupLink,
    request: &'a LockRequest<'a>,
    state: &'a Mutex<State>,
}

impl Drop for UnfinishedRequest<'_> {
    fn drop(&mut self) {
        self.state.lock().awaited.clear();
        let LockRequest { transaction, number, .. } = *self.request;
        self.state.lock().release = self.link.release_locks(transaction, number, Some(number + 1));
    }
}

/// Repeats `request` until the leader grants it. Returns the positions of the locks that were refused.
///
/// `timeout` counts from the first answer that makes the request wait, so free locks never exceed it.
async fn ask_until_granted(
    link: &Arc<GroupLink>,
    request: &LockRequest<'_>,
    state: &Mutex<State>,
    timeout: Option<Duration>,
) -> Result<Vec<u64>, KvError> {
    let wakeup = Arc::new(Notify::new());
    let (mut answer, mut leader_timestamp) = ask_fenced(link, request, state, &wakeup).await?;
    if matches!(answer, LockAnswer::Waiting { .. }) {
        let _wait = IntendedWait::begin();
        let queue = async {
            while let LockAnswer::Waiting { behind } = answer {
                state.lock().awaited = awaited_locks(request, behind);
                pause(link, (request.transaction, behind), leader_timestamp, &wakeup).await;
                (answer, leader_timestamp) = ask_fenced(link, request, state, &wakeup).await?;
            }
            Ok(())
        };
        // The future is large, and most requests do not wait.
        let limited = Box::pin(time::timeout(timeout.unwrap_or(Duration::MAX), queue));
        limited.await.unwrap_or(Err(KvError::LockTimeout))?;
    }
    match (answer, leader_timestamp) {
        (LockAnswer::Granted { refused, .. }, None) => Ok(refused),
        (LockAnswer::Granted { refused, .. }, Some(timestamp)) => {
            link.catch_up(timestamp).await.map(|()| refused)
        }
        (LockAnswer::Deadlock, _) => Err(KvError::Deadlock),
        (LockAnswer::Full, _) => Err(KvError::TooLarge(format!(
            "too many row locks: a transaction can hold {MAX_OWNER_LOCKS}, and all transactions together \
             {MAX_TABLE_LOCKS}"
        ))),
        (LockAnswer::Waiting { .. }, _) => unreachable!("the loop ends with another answer"),
    }
}

/// Returns the locks of tables in a request that waits for the transaction `behind`, and then its first row.
fn awaited_locks(request: &LockRequest<'_>, behind: TransactionId) -> Vec<ReportedLock> {
    let of_kind =
        |is_of_table| request.locks.iter().filter(move |(_, mode)| mode.is_of_table() == is_of_table);
    let report = |(key, mode): &(&[u8], LockMode)| ReportedLock {
        transaction: request.transaction,
        key: key.to_vec(),
        mode: *mode,
        behind: Some(behind),
    };
    of_kind(true).chain(of_kind(false).take(1)).map(report).collect()
}

/// Waits until `behind` may have released the lock that `waiter` needs, but at most for [`POLL_INTERVAL`].
async fn pause(
    link: &GroupLink,
    (waiter, behind): (TransactionId, TransactionId),
    leader_timestamp: Option<u64>,
    wakeup: &Arc<Notify>,
) {
    let node = &*link.node;
    let _watch = leader_timestamp.map(|_| node.locks.watch(behind, waiter, wakeup));
    // This replica may have applied the awaited commit while the answer of another node was on its way.
    let is_awaited = |record: &HistoryRecord| (record.attempt.transaction == behind).then_some(());
    let has_committed = leader_timestamp.is_some_and(|timestamp| {
        node.replica.search_history((timestamp, node.replica.newest()), ReadTier::Memory, is_awaited)
            == Ok(Some(()))
    });
    if !has_committed {
        time::timeout(POLL_INTERVAL, wakeup.notified()).await;
    }
}

/// Works like [`ask`], but after a grant of a new generation, raises the fence and asks again.
async fn ask_fenced(
    link: &Arc<GroupLink>,
    request: &LockRequest<'_>,
    state: &Mutex<State>,
    wakeup: &Arc<Notify>,
) -> Result<(LockAnswer, Option<u64>), KvError> {
    // A dump takes only such locks. It must work even if the log accepts no entry.
    let needs_fence = request.locks.iter().any(|(_, mode)| *mode != LockMode::AccessShare);
    loop {
        let fenced = link.node.locks.fenced();
        // Unlike `latest`, this cannot pass the fence of a leader that this node does not know yet.
        let asked_at = link.node.replica.newest();
        let (answer, leader_timestamp) = ask(link, request, wakeup).await?;
        if let (LockAnswer::Granted { generation, .. }, Some(fences)) = (&answer, LockFences::of(link)) {
            if needs_fence && Some(*generation) != fenced {
                Box::pin(fences.enter(*generation)).await?;
                continue;
            }
            let mut state = state.lock();
            let earlier = state.granted_at.filter(|_| !state.journal.is_empty());
            state.granted_at = earlier.or(needs_fence.then_some(asked_at));
        }
        return Ok((answer, leader_timestamp));
    }
}

/// Returns the leader's answer to `request`. If another node leads, also returns that node's newest
/// timestamp.
async fn ask(
    link: &GroupLink,
    request: &LockRequest<'_>,
    wakeup: &Arc<Notify>,
) -> Result<(LockAnswer, Option<u64>), KvError> {
    let mut patience = None;
    loop {
        if let Some(answer) = link.node.locks.acquire_here(request, wakeup) {
            return Ok((answer, None));
        }
        let patience = patience.get_or_insert_with(|| Patience::new(&link.node.clock));
        match link.request_locks(LockNote::Acquire(request.clone()).encode()).await {
            Ok(answer) => return Ok(LockAnswer::decode(&answer).map(|(answer, at)| (answer, Some(at)))?),
            Err(cause) => patience.pause(cause).await?,
        }
    }
}
