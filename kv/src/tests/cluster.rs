//! Runs three replicas on one log. Followers lag, batches are written late, and proposals can fail.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, Waker},
    time::Duration,
};

use api::{
    Completion, Permit, Proposal, RaftRole, RaftStatus, ReadTier, ResourceName, StateChanges, StateMachine,
    StateMachines,
};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use replicated_state::{GroupClient, testing::MemoryState};
use runtime::{Clock, Entropy};

use crate::{
    KvClient, KvStore, KvTransaction, Settings, client::background::collect_garbage, testing::store_with,
};

pub(super) const NODES: usize = 3;

/// A fault that a test injects into one proposal.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    None,
    Refused,
    EntryLost,
    AnswerLost,
    /// The proposer gets no answer, and the entry enters the log after the next one.
    Late,
    Twice,
}

pub(super) struct Node {
    pub(super) kv: KvStore,
    pub(super) machine: Box<dyn StateMachine>,
    pub(super) disk: MemoryState,
    applied: usize,
    written: usize,
    /// A finished batch that is not written yet, with the number of entries up to its end.
    finished: Option<(StateChanges, usize)>,
}

impl Node {
    fn write(&mut self) {
        if let Some((mut changes, applied)) = self.finished.take() {
            self.disk.write(&mut changes);
            self.written = applied;
        }
    }

    fn finish_batch(&mut self) {
        self.write();
        let mut changes = StateChanges::new();
        self.machine.finish_batch(&mut changes);
        self.finished = Some((changes, self.applied));
    }

    fn restore(&mut self, disk: MemoryState, written: usize) {
        self.machine.restore(disk.handle()).unwrap();
        (self.disk, self.applied, self.written, self.finished) = (disk, written, written, None);
    }
}

pub(super) struct Group {
    pub(super) nodes: Vec<Node>,
    pub(super) leader: usize,
    pub(super) log: Vec<Proposal>,
    /// The result of each entry, on which all replicas must agree.
    results: Vec<Bytes>,
    /// Faults of the next proposals.
    pub(super) faults: VecDeque<Fault>,
    /// Number of the next barriers and notifications that fail.
    pub(super) refusals: usize,
    pub(super) notifications: usize,
    pub(super) last_notification: Vec<u8>,
    pub(super) max_entry_bytes: usize,
    late: Vec<Proposal>,
    clock: Clock,
    entropy: Entropy,
    settings: Settings,
}

impl Group {
    fn start_node(&self, disk: MemoryState, written: usize) -> Node {
        let kv = KvStore::new(self.clock.clone(), Entropy::seeded(self.entropy.u64()), self.settings.clone());
        let machine = kv.state_machine();
        let mut node =
            Node { kv, machine, disk: MemoryState::default(), applied: 0, written, finished: None };
        node.restore(disk, written);
        node
    }

    /// Applies all entries on a node, in batches of random sizes.
    pub(super) fn catch_up(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        while let Some(proposal) = self.log.get(node.applied) {
            let result = node.machine.apply(0, &proposal.entry, &mut StateChanges::new()).unwrap();
            match self.results.get(node.applied) {
                Some(first) => assert_eq!(result, *first, "replicas disagree"),
                None => self.results.push(result),
            }
            node.applied += 1;
            match self.entropy.below(4) {
                0 => node.finish_batch(),
                1 => node.write(),
                _ => {}
            }
        }
    }

    /// Applies and writes all entries on all nodes, and checks that the replicas are equal.
    pub(super) fn settle(&mut self) {
        for node in 0..NODES {
            self.catch_up(node);
            self.nodes[node].finish_batch();
            self.nodes[node].write();
            assert_eq!(self.nodes[node].kv.node.replica.window(), self.nodes[0].kv.node.replica.window());
            assert!(self.nodes[node].disk == self.nodes[0].disk);
        }
    }

    /// Appends an entry, and returns its result.
    pub(super) fn append(&mut self, proposal: Proposal) -> Bytes {
        self.log.push(proposal);
        self.catch_up(self.leader);
        self.results[self.log.len() - 1].clone()
    }

    pub(super) fn elect(&mut self, leader: usize) {
        self.nodes[self.leader].machine.on_role_change(RaftRole::Follower);
        self.leader = leader;
        self.catch_up(leader);
        self.nodes[leader].machine.on_role_change(RaftRole::Leader);
    }

    /// Replaces a node by a new process, which has only what was written.
    pub(super) fn restart(&mut self, node: usize) {
        self.nodes[node] = self.start_node(self.nodes[node].disk.same(), self.nodes[node].written);
        if node == self.leader {
            self.elect(node);
        }
    }

    /// Replaces the state of a running node by a copy of the leader's, if that is newer.
    pub(super) fn send_snapshot(&mut self, node: usize) {
        let (disk, written) = (self.nodes[self.leader].disk.clone(), self.nodes[self.leader].written);
        if written > self.nodes[node].applied {
            self.nodes[node].restore(disk, written);
        }
    }

    pub(super) fn notify(&mut self, sender: usize, note: &[u8]) -> Bytes {
        self.notifications += 1;
        self.last_notification = note.to_vec();
        self.nodes[self.leader].machine.on_notification(NodeId(sender as u64), note)
    }

    fn admit(&mut self) -> Result<(), Error> {
        let Some(left) = self.refusals.checked_sub(1) else { return Ok(()) };
        self.refusals = left;
        Err(Error::busy("the group has no leader"))
    }

    fn propose(&mut self, node: usize, proposal: Proposal) -> Result<Bytes, Error> {
        if proposal.entry.len() > self.max_entry_bytes {
            return Err(Error::invalid("the entry does not fit into a log record"));
        }
        let lost = Err(Error::uncertain("the leader has changed"));
        let result = match self.faults.pop_front().unwrap_or(Fault::None) {
            Fault::Refused => return Err(Error::busy("the group has no leader")),
            Fault::EntryLost => return lost,
            Fault::Late => {
                self.late.push(proposal);
                return lost;
            }
            Fault::None => Ok(self.append(proposal)),
            Fault::AnswerLost => lost.and(Ok(self.append(proposal))),
            Fault::Twice => {
                self.append(proposal.clone());
                Ok(self.append(proposal))
            }
        };
        while let Some(late) = self.late.pop() {
            self.append(late);
        }
        if result.is_ok() {
            self.catch_up(node);
        }
        result
    }
}

/// The group as one node reaches it.
struct NodeHandle(Arc<Mutex<Group>>, usize);

impl StateMachines for NodeHandle {
    fn propose(&self, _: Permit, _: GroupId, proposal: Proposal, completion: Completion<Bytes>) {
        completion.complete(self.0.lock().unwrap().propose(self.1, proposal));
    }

    fn barrier(&self, _: Permit, _: GroupId, completion: Completion<()>) {
        let mut group = self.0.lock().unwrap();
        completion.complete(group.admit().map(|()| group.catch_up(self.1)));
    }

    fn notify_leader(&self, _: Permit, _: GroupId, note: Bytes, completion: Completion<Bytes>) {
        let mut group = self.0.lock().unwrap();
        completion.complete(group.admit().map(|()| group.notify(self.1, &note)));
    }

    fn raft_status(&self, _: GroupId) -> Result<RaftStatus, Error> {
        Ok(RaftStatus::default())
    }

    fn transfer_leadership(&self, _: Permit, _: GroupId, _: NodeId, _: Completion<()>) {}
}

/// A group whose first leader is node 0.
pub(super) struct TestCluster {
    group: Arc<Mutex<Group>>,
    pub(super) clock: Clock,
}

impl TestCluster {
    pub(super) fn new() -> TestCluster {
        TestCluster::with(Settings::default(), 1)
    }

    pub(super) fn with(settings: Settings, seed: u64) -> TestCluster {
        let clock = Clock::simulated(0x0006_0000_0000_0000).for_node();
        clock.set_source(runtime::TimeSource::System);
        let mut group = Group {
            nodes: Vec::new(),
            leader: 0,
            log: Vec::new(),
            results: Vec::new(),
            faults: VecDeque::new(),
            refusals: 0,
            notifications: 0,
            last_notification: Vec::new(),
            max_entry_bytes: (16 << 20) - 96,
            late: Vec::new(),
            clock: clock.clone(),
            entropy: Entropy::seeded(seed),
            settings,
        };
        group.nodes = (0..NODES).map(|_| group.start_node(MemoryState::default(), 0)).collect();
        group.elect(0);
        TestCluster { group: Arc::new(Mutex::new(group)), clock }
    }

    pub(super) fn group(&self) -> MutexGuard<'_, Group> {
        self.group.lock().unwrap()
    }

    pub(super) fn client(&self, node: usize) -> KvClient {
        let store = store_with(Arc::new(NodeHandle(self.group.clone(), node)));
        self.group().nodes[node].kv.client(GroupClient::new(&store, GroupId(9), || ResourceName::Cluster))
    }

    pub(super) async fn begin(&self, node: usize) -> KvTransaction {
        self.client(node).begin().await.unwrap()
    }

    /// Commits changes on node 0. An empty value deletes its key.
    pub(super) async fn write(&self, changes: &[(&str, &str)]) {
        let mut transaction = self.begin(0).await;
        changes.iter().for_each(|(key, value)| set(&mut transaction, key, value));
        transaction.commit().await.unwrap();
    }

    /// Returns all current keys and values.
    pub(super) async fn contents(&self) -> String {
        contents(&self.begin(1).await)
    }

    /// Lets `seconds` pass, and collects all garbage.
    pub(super) async fn collect_after(&self, seconds: u64) {
        self.clock.advance(Duration::from_secs(seconds));
        let leader = self.group().leader;
        while collect_garbage(&self.client(leader).link).await {}
    }

    /// Returns the number of stored records.
    pub(super) fn records(&self) -> usize {
        let mut group = self.group();
        group.settle();
        group.nodes[0].disk.records().len()
    }
}

/// Sets a key, or deletes it if `value` is empty.
pub(super) fn set(transaction: &mut KvTransaction, key: &str, value: &str) {
    if value.is_empty() { transaction.delete(key.into()) } else { transaction.put(key.into(), value.into()) }
        .unwrap();
}

/// Returns all keys that a transaction sees, as `key=value` with spaces between.
pub(super) fn contents(transaction: &KvTransaction) -> String {
    let pair = |(key, value): (Bytes, Bytes)| format!("{}={}", key.escape_ascii(), value.escape_ascii());
    let all = transaction.scan(b"", &[0xff; 9], ReadTier::Disk).unwrap();
    all.map(|found| pair(found.unwrap())).collect::<Vec<_>>().join(" ")
}

/// Polls a future once. No timer fires between two calls, unless the test awaits something else.
pub(super) fn poll<F: Future + ?Sized>(future: Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}
