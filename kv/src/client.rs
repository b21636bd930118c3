//! Creates the state machine of a node, and the clients that begin transactions.
//!
//! A [`KvStore`] exists before the node has read its data, because the node needs its state machine for that. A
//! [`KvClient`] also needs the running Raft group. SQL and the index of objects each create a store like this:
//!
//! ```text
//! let store = KvStore::new(clock, entropy, settings);
//! let machine = store.state_machine();         the node restores and runs it
//! let client = store.client(group);            begins transactions
//! client.run_background(is_stopped).await;     on every node
//! ```
//!
//! Read this module first, then [`background`] with its [`gauges`]. The other submodules serve single features:
//! [`commit_times`] is for commit timestamps and reads at a chosen time, and [`change_feed`] for `LISTEN`.
//! [`queues`] is for the outbox, and [`range_admin`] for `SPLIT AT` and `SHOW RANGES`.
//! [`recent_snapshot`] is for reads with a staleness, and for background work.

pub(crate) mod background;
pub(crate) mod change_feed;
mod commit_times;
mod gauges;
pub(crate) mod queues;
pub(crate) mod range_admin;
mod recent_snapshot;

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use api::{DecidingGroup, StateMachine};
use replicated_state::GroupClient;
use runtime::{Clock, Entropy, sync::Mutex};

use crate::{
    client::queues::Queues,
    error::KvError,
    formats::records::{RangeId, TransactionId},
    group_link::GroupLink,
    local_node::LocalNode,
    locks::{
        modes::LockMode,
        notes::{LockNote, LockRequest},
        report::ReportedLock,
    },
    machine::KvMachine,
    settings::Settings,
    split::size_limit::nodes_if_large,
    transaction::KvTransaction,
    uncommitted::private_keys::{PrivateChanges, PrivateKeys},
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

    /// Returns the state machine of the first range, which exactly one Raft group must run. It makes those of the other ranges.
    pub fn state_machine(&self) -> Box<dyn StateMachine> {
        Box::new(KvMachine::new(&self.node, RangeId::FIRST))
    }

    /// Lists the locks for which transactions of this node wait, and their locks of tables whose keys begin with one of
    /// the bytes `prefixes`.
    pub fn locks(&self, prefixes: &[u8]) -> Vec<ReportedLock> {
        self.node.lock_report.list(prefixes)
    }

    /// Returns a client of the group that runs the state machine. This costs one allocation.
    pub fn client(&self, group: GroupClient) -> KvClient {
        self.client_with(group, None)
    }

    /// Returns a client whose [background work](KvClient::run_background) asks `deciding_group` whether
    /// [conditional transactions](KvTransaction::commit_if) commit.
    pub fn client_with(
        &self,
        group: GroupClient,
        deciding_group: Option<Arc<dyn DecidingGroup>>,
    ) -> KvClient {
        KvClient {
            link: Arc::new(GroupLink { node: self.node.clone(), group, deciding_group }),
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
        // A later snapshot would need another question to the leader.
        Ok(self.begin_at(self.link.node.replica.readable_until()))
    }

    /// Begins a transaction at the latest snapshot that this node knows of, which may lack acknowledged commits.
    pub fn begin_local(&self) -> KvTransaction {
        self.begin_at(self.link.node.latest())
    }

    pub(crate) fn begin_at(&self, snapshot: u64) -> KvTransaction {
        let id = match self.session.as_deref() {
            Some((first, count)) => first | u128::from(count.fetch_add(1, Ordering::Relaxed)),
            None => self.link.node.next_session(),
        };
        KvTransaction::new(self.link.clone(), id, PrivateChanges::new(self.private_keys.clone()), snapshot)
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

    /// Returns whether the cluster is so large that each node has only some of the ranges.
    pub fn is_cluster_large(&self) -> bool {
        nodes_if_large(&self.link.group.cluster()).is_some()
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
