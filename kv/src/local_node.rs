//! Holds the parts of the store that all clients of a node share: its replicas, its locks, and the latest timestamp.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use core_types::is_injected;
use runtime::{
    Clock, Entropy,
    sync::{Mutex, RwLock},
};
use tokio::sync::{Notify, Semaphore};

use crate::{
    formats::{
        entry::Commit,
        range_slots::RangeSlots,
        records::{RangeId, SESSION_BITS, TransactionId},
    },
    locks::{node_locks::NodeLocks, report::LockReport},
    range_changes::RangeChanges,
    replica::Replica,
    settings::{InjectedKvBug, Settings},
    timestamp_ages::TimestampAges,
};

/// Maximum number of requests for locks in flight. The cluster allows a node 64 notifications, and releases
/// and renewals need some of them.
const MAX_LOCK_REQUESTS: usize = 28;

/// The answer to the last successful request for a snapshot.
#[derive(Default)]
pub(crate) struct LastSnapshot {
    /// Number of the request. The first one has the number 1.
    pub(crate) request: u64,
    pub(crate) timestamp: u64,
}

pub(crate) struct LocalNode {
    pub(crate) clock: Clock,
    pub(crate) settings: Settings,
    pub(crate) entropy: Entropy,
    /// The replica of the first range.
    pub(crate) replica: Arc<Replica>,
    /// The replicas of the other ranges that are on this node.
    others: RwLock<BTreeMap<RangeId, Arc<Replica>>>,
    /// Wakes the one task that runs the leaders, when a replica comes or goes.
    pub(crate) replicas_changed: Notify,
    /// The ranges that have not answered the last blocking read.
    pub(crate) failing_ranges: Mutex<BTreeSet<RangeId>>,
    /// The latest snapshot that this node has heard of, apart from those in the first range's log.
    latest_heard: AtomicU64,
    /// Number of the requests for a snapshot that this node has begun.
    pub(crate) snapshot_requests: AtomicU64,
    /// The last snapshot from the leader. A task holds this mutex while it requests the next one.
    pub(crate) last_snapshot: tokio::sync::Mutex<LastSnapshot>,
    /// The snapshot for readers with a staleness: the time since boot at which this node has asked for it, and its timestamp.
    pub(crate) recent_snapshot: Mutex<Option<(Duration, u64)>>,
    /// Wakes the task that renews this snapshot.
    pub(crate) renewal_wanted: Notify,
    /// Lets one task propose an entry that advances the timestamp, while the others wait.
    pub(crate) advance_turn: tokio::sync::Mutex<()>,
    /// Counts the running commits by its reference count: each of them holds a clone.
    pub(crate) running_commits: Arc<()>,
    /// No change of [metadata](crate::SplitSettings::metadata_end) that this node has applied or stamped is later.
    pub(crate) metadata_changed_at: AtomicU64,
    pub(crate) range_changes: RangeChanges,
    pub(crate) locks: Arc<NodeLocks>,
    pub(crate) lock_report: LockReport,
    pub(crate) lock_requests: Semaphore,
    pub(crate) timestamp_ages: Mutex<TimestampAges>,
    process: u64,
    sessions: AtomicU64,
}

impl LocalNode {
    pub(crate) fn new(clock: Clock, entropy: Entropy, settings: Settings) -> LocalNode {
        let process = entropy.id();
        LocalNode {
            locks: Arc::new(NodeLocks::new(clock.clone(), process)),
            clock,
            settings,
            replica: Arc::new(Replica::new(RangeId::FIRST)),
            others: RwLock::default(),
            failing_ranges: Mutex::default(),
            replicas_changed: Notify::new(),
            latest_heard: AtomicU64::new(0),
            snapshot_requests: AtomicU64::new(0),
            last_snapshot: Default::default(),
            recent_snapshot: Mutex::default(),
            renewal_wanted: Notify::new(),
            advance_turn: Default::default(),
            running_commits: Arc::default(),
            metadata_changed_at: AtomicU64::new(0),
            range_changes: RangeChanges::new(),
            lock_report: LockReport::default(),
            lock_requests: Semaphore::new(MAX_LOCK_REQUESTS),
            timestamp_ages: Mutex::default(),
            process,
            sessions: AtomicU64::new(0),
            entropy,
        }
    }

    /// Returns the replica for a new state machine. That of the first range is always the same.
    pub(crate) fn add_replica(&self, range: RangeId) -> Arc<Replica> {
        if range == RangeId::FIRST {
            return self.replica.clone();
        }
        let replica = Arc::new(Replica::new(range));
        self.others.write().insert(range, replica.clone());
        self.replicas_changed.notify_one();
        replica
    }

    pub(crate) fn remove_replica(&self, replica: &Arc<Replica>) {
        self.others.write().retain(|_, other| !Arc::ptr_eq(other, replica));
        self.replicas_changed.notify_one();
    }

    pub(crate) fn replica_of(&self, range: RangeId) -> Option<Arc<Replica>> {
        if range == RangeId::FIRST {
            Some(self.replica.clone())
        } else {
            self.others.read().get(&range).cloned()
        }
    }

    /// Returns all replicas of this node.
    pub(crate) fn replicas(&self) -> Vec<Arc<Replica>> {
        [&self.replica].into_iter().chain(self.others.read().values()).cloned().collect()
    }

    /// Returns the latest snapshot that this node knows of. Every commit that begins later gets a higher timestamp.
    pub(crate) fn latest(&self) -> u64 {
        self.replica.newest().max(self.latest_heard.load(Ordering::SeqCst))
    }

    /// Returns the time that this node proposes for a timestamp. It is 0 while the clock is not confirmed, because
    /// timestamps never go back.
    pub(crate) fn time_us(&self) -> u64 {
        if is_injected!(self.settings.injected_bug, InjectedKvBug::ProposeUnconfirmedTime) {
            return self.clock.wall_micros();
        }
        self.clock.confirmed().map_or(0, runtime::ConfirmedTime::micros)
    }

    /// Returns by how much the timestamps are ahead of the clock, if a wrong clock has moved them far ahead.
    pub(crate) fn time_ahead(&self) -> Option<Duration> {
        let ahead_us = self.latest().saturating_sub(self.clock.wall_micros());
        (ahead_us > runtime::CLOCK_DIFFERENCE_MAX_US).then(|| Duration::from_micros(ahead_us))
    }

    /// Returns whether commits could share a sync. Otherwise waiting for other commits would only delay a lone client.
    pub(crate) fn has_several_commits(&self) -> bool {
        Arc::strong_count(&self.running_commits) - 1 > 1
    }

    pub(crate) fn hear_of(&self, timestamp: u64) {
        self.latest_heard.fetch_max(timestamp, Ordering::SeqCst);
    }

    /// Returns the other ranges that a decision changes.
    pub(crate) fn participants_of(&self, decision: &Commit<'_>) -> RangeSlots {
        if is_injected!(self.settings.injected_bug, InjectedKvBug::ForgetParticipants) {
            return RangeSlots::default();
        }
        RangeSlots::of(&decision.participants)
    }

    /// Returns the timestamp of the oldest pinned snapshot, or `u64::MAX` if none is pinned. Only the leader of the first range
    /// also knows the pins of other nodes.
    pub(crate) fn oldest_pin(&self) -> u64 {
        self.locks.pins.oldest(self.clock.time_since_boot()).unwrap_or(u64::MAX)
    }

    /// Returns the id of the first transaction of a new session.
    pub(crate) fn next_session(&self) -> TransactionId {
        let number = self.sessions.fetch_add(1, Ordering::Relaxed);
        (u128::from(self.process) << 64).wrapping_add(u128::from(number) << SESSION_BITS)
    }
}
