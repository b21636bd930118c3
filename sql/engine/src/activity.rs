//! Tracks the sessions of this node, for `pg_stat_activity`, `pg_locks` and `pg_terminate_backend`.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use kv::{KvStore, ReportedLock, TransactionId, session_of};
use runtime::sync::Mutex;
use tokio::sync::Notify;

use crate::{keys::REPORTED_LOCKS, limits::Canceller, progress::Progress, schema::Database};

/// Maximum number of bytes of a statement in `pg_stat_activity`, as in PostgreSQL.
const MAX_TEXT_BYTES: usize = 1023;

/// Truncates a text to the length that `pg_stat_activity` shows.
pub(crate) fn shown_text(text: &str) -> Arc<str> {
    text[..text.floor_char_boundary(MAX_TEXT_BYTES)].into()
}

/// Describes a session for `pg_stat_activity`. Times are microseconds since 2000.
pub(crate) struct SessionActivity {
    pub(crate) process_id: i32,
    pub(crate) user: String,
    /// The name of the role that has logged in. `None` if clients need not log in.
    pub(crate) login: Option<String>,
    pub(crate) database: Database,
    pub(crate) address: Option<SocketAddr>,
    pub(crate) started_at: i64,
    pub(crate) canceller: Canceller,
    pub(crate) progress: Progress,
    pub(crate) termination: Arc<Notify>,
    pub(crate) status: Mutex<SessionStatus>,
}

#[derive(Clone, Default)]
pub(crate) struct SessionStatus {
    /// The value of `pg_stat_activity.state`.
    pub(crate) state: &'static str,
    pub(crate) changed_at: i64,
    pub(crate) application: Arc<str>,
    /// The running or the last statement, and the time at which it began.
    pub(crate) statement: Option<(Arc<str>, i64)>,
    pub(crate) transaction_time: Option<i64>,
    pub(crate) transactions: TransactionCounts,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct TransactionCounts {
    pub(crate) commits: u64,
    pub(crate) rollbacks: u64,
}

impl TransactionCounts {
    fn add(&mut self, other: TransactionCounts) {
        (self.commits, self.rollbacks) = (self.commits + other.commits, self.rollbacks + other.rollbacks);
    }
}

#[derive(Default)]
struct Sessions {
    /// The open sessions, by [`session_of`] their transactions.
    open: BTreeMap<TransactionId, Arc<SessionActivity>>,
    /// The counts of the closed sessions, by the OID of their database.
    closed: BTreeMap<u32, TransactionCounts>,
}

/// The sessions of a node.
pub(crate) struct Activity {
    pub(crate) started_at: i64,
    store: KvStore,
    sessions: Mutex<Sessions>,
}

/// Keeps a session in the [`Activity`] until it is dropped.
pub(crate) struct Registration {
    activity: Arc<Activity>,
    id: TransactionId,
    pub(crate) session: Arc<SessionActivity>,
}

impl Activity {
    pub(crate) fn new(store: KvStore, started_at: i64) -> Activity {
        Activity { started_at, store, sessions: Mutex::default() }
    }

    /// Adds the session to which `transaction` belongs.
    pub(crate) fn register(
        self: &Arc<Self>,
        transaction: TransactionId,
        session: SessionActivity,
    ) -> Registration {
        let (id, session) = (session_of(transaction), Arc::new(session));
        self.sessions.lock().open.insert(id, session.clone());
        Registration { activity: self.clone(), id, session }
    }

    pub(crate) fn sessions(&self) -> BTreeMap<TransactionId, Arc<SessionActivity>> {
        self.sessions.lock().open.clone()
    }

    /// Lists the locks of tables, the advisory locks, and all awaited locks.
    pub(crate) fn locks(&self) -> Vec<ReportedLock> {
        self.store.locks(&REPORTED_LOCKS)
    }

    /// Returns the number of open sessions of a database, and the counts of all its sessions since the node's start.
    pub(crate) fn counts(&self, database: u32) -> (usize, TransactionCounts) {
        let sessions = self.sessions.lock();
        let mut counts = sessions.closed.get(&database).copied().unwrap_or_default();
        let open = sessions.open.values().filter(|session| session.database.oid == database);
        (open.inspect(|session| counts.add(session.status.lock().transactions)).count(), counts)
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let (counts, mut sessions) = (self.session.status.lock().transactions, self.activity.sessions.lock());
        sessions.open.remove(&self.id);
        sessions.closed.entry(self.session.database.oid).or_default().add(counts);
    }
}
