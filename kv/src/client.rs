//! Creates the state machine of a node, and the clients that begin transactions.

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use api::StateMachine;
use replicated_state::GroupClient;
use runtime::{Clock, Entropy, sync::Mutex};

use crate::{
    background,
    error::KvError,
    group_link::{GroupLink, LocalNode},
    lock_modes::LockMode,
    lock_notes::{LockNote, LockRequest},
    lock_report::ReportedLock,
    machine::KvMachine,
    private_keys::{PrivateChanges, PrivateKeys},
    queues::Queues,
    records::TransactionId,
    settings::Settings,
    snapshot::Snapshot,
    transaction::KvTransaction,
};

/// The keys of one node. Clones refer to the same keys.
#[derive(Clone)]
pub struct KvStore {
    pub(crate) node: Arc<LocalNode>,
}

impl KvStore {
    /// Creates a store, which is empty until the cluster restores its state machine.
    pub fn new(clock: Clock, entropy: Entropy, settings: Settings) -> KvStore {
        KvStore { node: Arc::new(LocalNode::new(clock, entropy, settings)) }
    }

    /// Returns the state machine of the first range, which exactly one Raft group must run.
    pub fn state_machine(&self) -> Box<dyn StateMachine> {
        self.state_machines().swap_remove(0)
    }

    /// Returns the state machine of each range, in the order of their keys.
    pub fn state_machines(&self) -> Vec<Box<dyn StateMachine>> {
        self.node.ranges.all().iter().map(|range| Box::new(KvMachine::new(&self.node, range)) as _).collect()
    }

    /// Returns whether the local replica has a key with `from <= key < to`. May wait for the disk.
    ///
    /// # Errors
    /// If the keys cannot be read.
    pub fn has_keys(&self, from: &[u8], to: &[u8]) -> Result<bool, KvError> {
        let snapshot =
            Snapshot { ranges: &self.node.ranges, timestamp: self.node.latest(), tier: api::ReadTier::Disk };
        Ok(snapshot.scan(api::ScanDirection::Forward, from, to)?.next().transpose()?.is_some())
    }

    /// Lists the locks for which transactions of this node wait, and their locks of tables whose keys begin with one of
    /// the bytes `prefixes`.
    pub fn locks(&self, prefixes: &[u8]) -> Vec<ReportedLock> {
        self.node.lock_report.list(prefixes)
    }

    /// Returns a client of the group that runs the state machine. This costs one allocation.
    pub fn client(&self, group: GroupClient) -> KvClient {
        self.client_of_ranges(group, Vec::new())
    }

    /// Returns a client of the groups that run the [state machines](KvStore::state_machines) of several ranges.
    pub fn client_of_ranges(&self, group: GroupClient, other_groups: Vec<GroupClient>) -> KvClient {
        assert_eq!(other_groups.len(), self.node.settings.splits.len(), "each range needs a group");
        KvClient {
            link: Arc::new(GroupLink { node: self.node.clone(), group, other_groups }),
            session: None,
            private_keys: None,
        }
    }
}

/// Begins transactions. All requests are made as the node, so the caller must check permissions.
#[derive(Clone)]
pub struct KvClient {
    pub(crate) link: Arc<GroupLink>,
    /// The id of the session's first transaction, and the number of its transactions. Without it, each has its own session.
    session: Option<Arc<(TransactionId, AtomicU32)>>,
    private_keys: Option<Arc<Mutex<PrivateKeys>>>,
}

impl KvClient {
    /// Begins a transaction whose snapshot has every commit that was acknowledged before the call.
    ///
    /// # Errors
    /// `Unavailable` if no leader answers for ten seconds.
    pub async fn begin(&self) -> Result<KvTransaction, KvError> {
        self.link.learn_latest().await?;
        Ok(self.begin_local())
    }

    /// Begins a transaction at the latest snapshot that this node knows of, which may lack acknowledged commits.
    pub fn begin_local(&self) -> KvTransaction {
        let id = match self.session.as_deref() {
            Some((first, count)) => first | u128::from(count.fetch_add(1, Ordering::Relaxed)),
            None => self.link.node.next_session(),
        };
        KvTransaction::new(self.link.clone(), id, PrivateChanges::new(self.private_keys.clone()))
    }

    /// Returns a client whose transactions belong to one new session.
    ///
    /// They never wait for each other's locks. While one of them waits, the search for deadlocks assumes that all do.
    pub fn for_session(&self) -> KvClient {
        let session = (self.link.node.next_session(), AtomicU32::new(0));
        KvClient {
            link: self.link.clone(),
            session: Some(Arc::new(session)),
            private_keys: Some(Arc::default()),
        }
    }

    /// Returns the id of a transaction of this client's session, for [`session_of`](crate::session_of).
    pub fn session(&self) -> Option<TransactionId> {
        self.session.as_deref().map(|(first, _)| *first)
    }

    /// Returns the approximate memory use of the session's committed [private keys](crate::PRIVATE_KEYS), in bytes.
    pub fn private_bytes(&self) -> usize {
        self.private_keys.as_ref().map_or(0, |keys| keys.lock().bytes)
    }

    /// Removes all committed private keys of the session.
    pub fn clear_private_keys(&self) {
        self.private_keys.iter().for_each(|keys| *keys.lock() = PrivateKeys::default());
    }

    /// Tells the leader about a lock that another transaction has taken from an earlier leader. Others then wait for it
    /// in the queue. Has no effect if the lock is not free, or if the leader does not answer.
    pub async fn restore_lock(&self, holder: TransactionId, key: &[u8], mode: LockMode) {
        let request = LockRequest { transaction: holder, number: 0, waits: false, locks: vec![(key, mode)] };
        let _ = self.link.request_locks(LockNote::Acquire(request).encode()).await;
    }

    /// Returns the reader of all queues.
    pub fn queues(&self) -> Queues {
        Queues { link: self.link.clone() }
    }

    /// Renews the locks of all clients of this node, and does the work of the ranges that it leads. Each
    /// node must run this once. Returns soon after `is_stopped` has become true.
    pub async fn run_background(&self, is_stopped: impl Fn() -> bool + Send) {
        background::run(&self.link, is_stopped).await;
    }
}
