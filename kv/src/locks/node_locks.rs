//! Keeps a node's part of the row locks: the table if the node leads, and the transactions that must be
//! renewed.
//!
//! Transactions on the leader use the table directly, without a notification. A leader that was replaced
//! without knowing it then grants locks that mean nothing, which costs at most a conflict at the commit.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
};

use api::RaftRole;
use bytes::Bytes;
use core_types::NodeId;
use runtime::{
    Clock,
    sync::{Mutex, MutexGuard},
};
use tokio::sync::Notify;

use crate::{
    formats::records::TransactionId,
    locks::{
        notes::{LockAnswer, LockNote, LockRequest},
        table::{LockTable, Requester},
    },
    snapshot_pins::SnapshotPins,
};

/// Maximum number of failed releases that are sent again. The locks of further transactions expire.
const MAX_UNRELEASED: usize = 4_096;

#[derive(Default)]
struct State {
    role: RaftRole,
    table: LockTable,
    /// The last generation of locks that this node has seen in the fence.
    fenced: Option<u64>,
    /// Transactions of this node that have requested locks.
    running: BTreeSet<TransactionId>,
    /// Transactions that have ended, but whose release the leader has not confirmed.
    unreleased: Vec<TransactionId>,
    /// Wakes transactions that wait for a lock of another node's table. The key is the transaction ahead in
    /// the queue, and then the waiting one.
    watchers: BTreeMap<(TransactionId, TransactionId), Arc<Notify>>,
}

impl State {
    fn wake_watchers(&self, ended: TransactionId) {
        let watchers = self.watchers.range((ended, 0)..=(ended, TransactionId::MAX));
        watchers.for_each(|(_, wakeup)| wakeup.notify_one());
    }
}

/// The row locks as one node knows them.
pub(crate) struct NodeLocks {
    clock: Clock,
    state: Mutex<State>,
    pub(crate) pins: Arc<SnapshotPins>,
}

impl NodeLocks {
    pub(crate) fn new(clock: Clock, process: u64) -> NodeLocks {
        let state = Mutex::new(State { table: LockTable::new(process), ..State::default() });
        NodeLocks { clock, state, pins: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.state().role.is_leader()
    }

    /// Called when the role of the replica changes. A new leader starts without locks.
    pub(crate) fn set_role(&self, role: RaftRole) {
        let mut state = self.state();
        if mem::replace(&mut state.role, role).is_leader() != role.is_leader() {
            state.table.clear();
        }
    }

    pub(crate) fn fenced(&self) -> Option<u64> {
        self.state().fenced
    }

    pub(crate) fn set_fenced(&self, generation: u64) {
        self.state().fenced = Some(generation);
    }

    /// Called when the commit of `transaction` has become visible on this node.
    pub(crate) fn on_commit(&self, transaction: TransactionId) {
        let mut state = self.state();
        state.table.release(transaction, 0);
        state.wake_watchers(transaction);
    }

    /// Releases the locks that `node` has requested. If it still runs, its commits find any conflict.
    pub(crate) fn on_node_lost(&self, node: NodeId) {
        self.state().table.release_all_of(node);
    }

    /// Executes a [`LockNote`]. `newest` is the timestamp of this replica. A malformed note gets an empty
    /// answer.
    pub(crate) fn on_notification(&self, sender: NodeId, note: &[u8], newest: u64) -> Bytes {
        let Ok(note) = LockNote::decode(note) else { return Bytes::new() };
        let now = self.clock.time_since_boot();
        let table = &mut self.state().table;
        match note {
            LockNote::Acquire(request) => {
                return table.acquire(&request, now, Requester::Node(sender)).encode(newest);
            }
            // A release that a later request has overtaken would also undo that request.
            LockNote::Release { transaction, next: Some(next), .. }
                if table.has_request(transaction, next) => {}
            LockNote::Release { transaction, first, .. } => table.release(transaction, first),
            LockNote::Renew { running, ended } => {
                ended.into_iter().for_each(|transaction| table.release(transaction, 0));
                table.renew(&running, now);
            }
            LockNote::Pin { timestamp } => self.pins.add_report(timestamp, now),
        }
        Bytes::new()
    }

    /// Begins to renew the locks of a transaction of this node. Executes its request if this node is the
    /// leader.
    pub(crate) fn acquire_here(&self, request: &LockRequest<'_>, wakeup: &Arc<Notify>) -> Option<LockAnswer> {
        let now = self.clock.time_since_boot();
        let mut state = self.state();
        state.running.insert(request.transaction);
        state.role.is_leader().then(|| state.table.acquire(request, now, Requester::Local(wakeup)))
    }

    /// Undoes the requests of `transaction` from the number `first` on. Returns `false` if another node
    /// leads.
    pub(crate) fn release_here(&self, transaction: TransactionId, first: u64) -> bool {
        let mut state = self.state();
        state.table.release(transaction, first);
        state.role.is_leader()
    }

    /// Called when another node has answered a release, or has failed to.
    pub(crate) fn on_release_answer(&self, transaction: TransactionId, has_ended: bool, is_confirmed: bool) {
        let mut state = self.state();
        if is_confirmed {
            state.wake_watchers(transaction);
        } else if has_ended && state.unreleased.len() < MAX_UNRELEASED {
            state.unreleased.push(transaction);
        }
    }

    pub(crate) fn has_unreleased(&self) -> bool {
        !self.state().unreleased.is_empty()
    }

    /// Stops renewing the locks of `transaction`.
    pub(crate) fn forget(&self, transaction: TransactionId) {
        self.state().running.remove(&transaction);
    }

    /// Renews the locks of this node's transactions. On a follower, returns the notification for the leader.
    pub(crate) fn renew(&self) -> Option<Bytes> {
        let now = self.clock.time_since_boot();
        let mut state = self.state();
        let running = Vec::from_iter(state.running.iter().copied());
        let ended = mem::take(&mut state.unreleased);
        if state.role.is_leader() {
            state.table.renew(&running, now);
            return None;
        }
        (!running.is_empty() || !ended.is_empty()).then(|| LockNote::Renew { running, ended }.encode())
    }

    /// Notifies `wakeup` when this node learns that `ahead` has ended, until the returned guard is dropped.
    pub(crate) fn watch(
        &self,
        ahead: TransactionId,
        waiter: TransactionId,
        wakeup: &Arc<Notify>,
    ) -> Watch<'_> {
        self.state().watchers.insert((ahead, waiter), wakeup.clone());
        Watch { locks: self, key: (ahead, waiter) }
    }

    /// Returns the number of locks in the table, which is 0 on a follower.
    pub(crate) fn count(&self) -> usize {
        self.state().table.count()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.state().table.memory_bytes()
    }
}

/// Ends a [`NodeLocks::watch`] when it is dropped.
pub(crate) struct Watch<'a> {
    locks: &'a NodeLocks,
    key: (TransactionId, TransactionId),
}

impl Drop for Watch<'_> {
    fn drop(&mut self) {
        self.locks.state().watchers.remove(&self.key);
    }
}
