//! The state that the state machine and the client connections share.
//!
//! One lock protects the tree of znodes, the watches and the sessions. The state machine holds this lock while it
//! applies an entry and collects the watch events. A connection holds the lock while it reads a znode, sets a watch and
//! appends the response to its outbox. So no change can be missed between the read and the watch. Applying an entry
//! takes microseconds, a read takes less.
//!
//! Watch events are delivered after the lock is released, and before the next entry is applied. A connection with a
//! pending event waits for the delivery before it reads the state ([`ServerState::lock_for`]). So a client receives the
//! event of a change before it can see the change. Connections without pending events do not wait, even if ten thousand
//! other clients receive an event.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use api::{EmptyStateStore, RaftRole, StateChanges, StateStore};
use core_types::{Error, is_injected};
use runtime::{
    Clock, Entropy,
    sync::{Mutex, MutexGuard},
};

use crate::{
    InjectedSessionBug, Settings,
    errors::ErrorCode,
    replicated_state::{Effects, ReplicatedState},
    request_stats::RequestStats,
    session_tracker::SessionTracker,
    shared_state::SharedState,
    transaction::Transaction,
    watches::{ConnectionId, PendingEvent, Watcher, Watches},
    wire::reply,
    znode_tree::PrefetchList,
};

/// State of the ZooKeeper server, shared by the state machine and all connections.
pub(crate) struct ServerState {
    state: Mutex<SharedState>,
    /// Held while watch events are delivered. See [`ServerState::event_delivery_lock`].
    event_delivery: Mutex<()>,
    /// `true` if all znodes were in memory after the last batch of entries. New entries then never have to wait for the
    /// disk.
    is_fully_cached: AtomicBool,
    pub(crate) settings: Settings,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    pub(crate) request_stats: RequestStats,
    /// The trace mask, which `stmk` sets and `gtmk` shows.
    pub(crate) trace_mask: AtomicI64,
    /// The last zxid of the durable state from which this node started.
    pub(crate) restored_zxid: AtomicI64,
    /// Time at which the server was created, in milliseconds of the boot clock.
    pub(crate) since_ms: u64,
    /// The port of the first listener.
    pub(crate) port: OnceLock<u16>,
    last_connection: AtomicU64,
    /// Added to a connection's id to make it unique in the cluster. See [`ServerState::global_connection_id`].
    first_connection: u64,
}

impl ServerState {
    pub(crate) fn new(settings: Settings, clock: Clock, entropy: Entropy) -> ServerState {
        // The state is empty until the store passes the durable state to [`ServerState::restore`].
        let mut replica = ReplicatedState::new(Arc::new(EmptyStateStore), settings.cache_bytes);
        replica.injected_bug = settings.injected_bug;
        let state = SharedState {
            replica,
            watches: Watches::new(settings.watch_bytes),
            sessions: SessionTracker::default(),
            role: RaftRole::default(),
            led_ms: 0,
        };
        // The first id is random, so that connections of two nodes, or of two starts of a node, get different ids.
        let first_connection = entropy.u64();
        ServerState {
            state: Mutex::new(state),
            event_delivery: Mutex::default(),
            is_fully_cached: AtomicBool::new(true),
            settings,
            since_ms: millis(clock.time_since_boot()),
            clock,
            entropy,
            request_stats: RequestStats::default(),
            trace_mask: AtomicI64::new(TRACE_MASK),
            restored_zxid: AtomicI64::new(0),
            port: OnceLock::new(),
            last_connection: AtomicU64::new(0),
            first_connection,
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, SharedState> {
        self.state.lock()
    }

    /// Locks the delivery of watch events. The state machine holds this lock until all events of an entry are
    /// delivered. The lock must be taken before the state's lock.
    pub(crate) fn event_delivery_lock(&self) -> MutexGuard<'_, ()> {
        self.event_delivery.lock()
    }

    /// Locks the state once `watcher` has received the events of all changes that the state shows.
    pub(crate) fn lock_for(&self, watcher: &Watcher) -> MutexGuard<'_, SharedState> {
        loop {
            let state = self.lock();
            if !watcher.has_pending_events() {
                return state;
            }
            drop(state);
            drop(self.event_delivery_lock());
        }
    }

    /// Returns an id for a new connection, which is unique on this node.
    pub(crate) fn new_connection_id(&self) -> ConnectionId {
        self.last_connection.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Converts a connection's id to an id that is unique in the cluster. Log entries contain this id.
    pub(crate) fn global_connection_id(&self, id: ConnectionId) -> u64 {
        self.first_connection.wrapping_add(id).max(1)
    }

    /// Returns the time of the boot clock, in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        millis(self.clock.time_since_boot())
    }

    /// Returns the wall-clock time, in milliseconds since 1970. Znodes store such times.
    pub(crate) fn wall_ms(&self) -> i64 {
        self.clock.wall_millis() as i64
    }

    /// Returns the znodes that an entry needs and that are not in memory. `None` if there are none.
    pub(crate) fn znodes_to_load(&self, entry: &Transaction<'_>) -> Option<PrefetchList> {
        if self.is_fully_cached.load(Ordering::Relaxed) {
            return None;
        }
        self.lock().replica.tree.znodes_to_load(&entry.transaction_kind, entry.session)
    }

    /// Adds to `changes` everything that the entries since the last call have changed in the durable state.
    pub(crate) fn finish_batch(&self, changes: &mut StateChanges) {
        let mut state = self.lock();
        state.replica.finish_batch(changes);
        self.is_fully_cached.store(state.replica.tree.is_fully_cached(), Ordering::Relaxed);
    }

    /// Applies an entry of the log, delivers the watch events and updates the sessions. Returns the response to the
    /// client.
    ///
    /// # Errors
    /// If the state store cannot be read.
    pub(crate) fn apply(&self, bytes: &[u8]) -> Result<Vec<u8>, Error> {
        let delivery = self.event_delivery_lock();
        let mut locked = self.lock();
        let state = &mut *locked;
        let entry = match Transaction::decode(bytes) {
            Ok(entry) => entry,
            Err(error) => {
                // The entry fails in the same way on all nodes, so their states stay equal. The client receives the
                // error.
                tracing::error!(%error, "cannot decode an entry of the log");
                let mut result = Vec::new();
                reply::tail(&mut result, state.replica.zxid, ErrorCode::SYSTEM_ERROR);
                return Ok(result);
            }
        };
        let mut effects = Effects::default();
        effects.tree_effects.is_unwatched = state.watches.len() == 0;
        let result = state.replica.apply(&entry, &mut effects)?;
        for event in &effects.tree_effects.events {
            state.watches.trigger(event, state.replica.zxid);
        }
        if let Some(id) = effects.opened {
            let timeout_ms = state.replica.sessions.get(&id).map_or(0, |session| session.timeout_ms);
            state.sessions.open(id, timeout_ms, self.now_ms());
        }
        if let Some(id) = effects.reattached
            && let Some(session) = state.replica.sessions.get(&id)
        {
            let is_on = |connection_id| self.global_connection_id(connection_id) == session.connection;
            state.sessions.reattach(id, session.timeout_ms, self.now_ms(), is_on);
        }
        let pending_events = state.watches.take_pending_events();
        drop(locked);
        pending_events.into_iter().for_each(PendingEvent::deliver);
        drop(delivery);
        if let Some(id) = effects.closed {
            // Closing a session also closes its connection, so it must happen after the session's last watch events are
            // delivered.
            self.lock().sessions.close(id);
        }
        Ok(result)
    }

    /// Called when this node's Raft role changes. A new leader has not received any heartbeats yet, so it gives every
    /// session a full timeout.
    pub(crate) fn on_role_change(&self, raft_role: RaftRole) {
        let now_ms = self.now_ms();
        let mut state = self.lock();
        let began = raft_role.is_leader() && !state.role.is_leader();
        let has_company = state.role == RaftRole::Standalone && raft_role == RaftRole::Leader;
        state.role = raft_role;
        state.sessions.on_role_change(raft_role, now_ms);
        if began || has_company {
            state.sessions.reset_timeouts(now_ms);
            state.sessions.confirm_all(now_ms);
        }
    }

    /// Replaces the current state by the durable state in `state`. Called at the start, and when this node installs a
    /// snapshot.
    pub(crate) fn restore(&self, state: Arc<dyn StateStore>) -> Result<(), Error> {
        let mut replica = ReplicatedState::restore(state, self.settings.cache_bytes)?;
        replica.injected_bug = self.settings.injected_bug;
        if is_injected!(replica.injected_bug, InjectedSessionBug::StateWithoutSessions) {
            replica.sessions.clear();
        }
        let now_ms = self.now_ms();
        let mut state = self.lock();
        state.sessions.clear();
        for (id, session) in &replica.sessions {
            state.sessions.open(*id, session.timeout_ms, now_ms);
        }
        self.is_fully_cached.store(replica.tree.is_fully_cached(), Ordering::Relaxed);
        self.restored_zxid.store(replica.zxid, Ordering::Relaxed);
        state.replica = replica;
        Ok(())
    }
}

/// Converts a duration to whole milliseconds.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// ZooKeeper's default trace mask: requests, packets between servers, sessions and warnings.
pub(crate) const TRACE_MASK: i64 = 0x132;
