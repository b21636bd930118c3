//! Sends a node's requests to the group, and repeats them during an election.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use api::{Principal, Proposal, completion, on_completion};
use bytes::Bytes;
use core_types::Error;
use replicated_state::GroupClient;
use runtime::{Clock, Entropy, time};
use tokio::sync::Semaphore;

use crate::{
    entry::Verdict,
    error::{KvError, is_temporary},
    lock_notes::LockNote,
    lock_report::LockReport,
    node_locks::NodeLocks,
    records::{SESSION_BITS, TransactionId},
    replica::Replica,
    settings::Settings,
};

/// Time for which a request is repeated. An election takes a second or two.
const PATIENCE: Duration = Duration::from_secs(10);

/// Pauses between two tries. They grow from the first value to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(200));

/// Maximum number of requests for locks in flight. The cluster allows a node 64 notifications, and releases
/// and renewals need some of them.
const MAX_LOCK_REQUESTS: usize = 28;

/// Time for which a replica waits for a commit that the leader has applied, before it uses a barrier.
const CATCH_UP_TIME: Duration = Duration::from_millis(20);

/// The parts of the store that all clients of a node share.
pub(crate) struct LocalNode {
    pub(crate) clock: Clock,
    pub(crate) settings: Settings,
    pub(crate) replica: Arc<Replica>,
    pub(crate) locks: Arc<NodeLocks>,
    pub(crate) lock_report: LockReport,
    lock_requests: Semaphore,
    process: u64,
    sessions: AtomicU64,
}

impl LocalNode {
    pub(crate) fn new(clock: Clock, entropy: &Entropy, settings: Settings) -> LocalNode {
        LocalNode {
            locks: Arc::new(NodeLocks::new(clock.clone())),
            clock,
            settings,
            replica: Arc::new(Replica::new()),
            lock_report: LockReport::default(),
            lock_requests: Semaphore::new(MAX_LOCK_REQUESTS),
            process: entropy.u64(),
            sessions: AtomicU64::new(0),
        }
    }

    /// Returns the id of the first transaction of a new session.
    pub(crate) fn next_session(&self) -> TransactionId {
        let number = self.sessions.fetch_add(1, Ordering::Relaxed);
        (u128::from(self.process) << 64).wrapping_add(u128::from(number) << SESSION_BITS)
    }
}

/// Limits how long a request is repeated.
pub(crate) struct Patience<'a> {
    clock: &'a Clock,
    deadline: Duration,
    /// Sum of the pauses. It ends the tries if a test's clock stands still.
    paused: Duration,
}

impl<'a> Patience<'a> {
    pub(crate) fn new(clock: &'a Clock) -> Patience<'a> {
        Patience { clock, deadline: clock.time_since_boot() + PATIENCE, paused: Duration::ZERO }
    }

    /// Pauses before the next try. Returns `cause` instead if it is permanent, or if the time is over.
    pub(crate) async fn pause(&mut self, cause: Error) -> Result<(), Error> {
        if !is_temporary(&cause) || self.paused >= PATIENCE || self.clock.time_since_boot() >= self.deadline {
            return Err(cause);
        }
        let pause = self.paused.clamp(PAUSES.0, PAUSES.1);
        self.paused += pause;
        time::sleep(pause).await;
        Ok(())
    }
}

/// Repeats a request while its error is temporary, for up to ten seconds. So it survives an election.
///
/// # Errors
/// The last one of `request`.
pub async fn with_patience<T, F: Future<Output = Result<T, Error>>>(
    clock: &Clock,
    request: impl Fn() -> F,
) -> Result<T, Error> {
    let mut patience = Patience::new(clock);
    loop {
        match request().await {
            Ok(answer) => return Ok(answer),
            Err(cause) => patience.pause(cause).await?,
        }
    }
}

/// Sends the requests of the local node to the Raft group.
pub(crate) struct GroupLink {
    pub(crate) node: Arc<LocalNode>,
    pub(crate) group: GroupClient,
}

impl GroupLink {
    /// Returns when the local replica has every commit that was acknowledged before the call.
    pub(crate) async fn barrier(&self) -> Result<(), KvError> {
        let barrier = || {
            let (completion, reached) = completion();
            self.group.barrier(&Principal::Node, completion);
            reached
        };
        Ok(with_patience(&self.node.clock, barrier).await?)
    }

    /// Returns when the local replica has reached `timestamp`, which the leader has reached already.
    pub(crate) async fn catch_up(&self, timestamp: u64) -> Result<(), KvError> {
        let replica = &self.node.replica;
        while replica.newest() < timestamp {
            let advanced = pin!(replica.advanced.notified());
            if replica.newest() < timestamp && time::timeout(CATCH_UP_TIME, advanced).await.is_none() {
                return self.barrier().await;
            }
        }
        Ok(())
    }

    /// Proposes an entry once.
    pub(crate) async fn propose(&self, proposal: Proposal) -> Result<Verdict, Error> {
        let (completion, applied) = completion();
        self.group.propose(&Principal::Node, proposal, completion);
        Ok(Verdict::decode(&applied.await?))
    }

    /// Proposes an entry until it has an answer. The entry may be applied more than once.
    pub(crate) async fn propose_repeatedly(&self, proposal: Proposal) -> Result<Verdict, Error> {
        with_patience(&self.node.clock, || self.propose(proposal.clone())).await
    }

    /// Sends a request for locks to the leader once, and returns the encoded answer.
    pub(crate) async fn request_locks(&self, note: Bytes) -> Result<Bytes, Error> {
        let _permit = self.node.lock_requests.acquire().await;
        // The request may need a lock whose release has failed.
        if self.node.locks.has_unreleased() {
            self.renew_locks();
        }
        let (completion, answered) = completion();
        self.group.notify_leader(note, completion);
        answered.await
    }

    /// Renews the locks of this node's transactions, and repeats the releases that have failed.
    pub(crate) fn renew_locks(&self) {
        if let Some(note) = self.node.locks.renew() {
            // If the note is lost, the next one renews the locks, and those of ended transactions expire.
            self.group.notify_leader(note, completion().0);
        }
    }

    /// Tells the leader about the oldest snapshot that this node has pinned.
    pub(crate) fn report_pins(&self) {
        let locks = &self.node.locks;
        if let Some(timestamp) = locks.pins.oldest_local().filter(|_| !locks.is_leader()) {
            self.group.notify_leader(LockNote::Pin { timestamp }.encode(), completion().0);
        }
    }

    /// Undoes the requests for locks of `transaction` from the number `first` on. Does not wait for the
    /// leader.
    pub(crate) fn release_locks(&self, transaction: TransactionId, first: u64) {
        if !self.node.locks.release_here(transaction, first) {
            let locks = self.node.locks.clone();
            let completion =
                on_completion(move |answer| locks.on_release_answer(transaction, answer.is_ok()));
            self.group.notify_leader(LockNote::Release { transaction, first }.encode(), completion);
        }
    }
}
