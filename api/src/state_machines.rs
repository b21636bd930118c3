//! Replicated state machines: small and deterministic, each with one total order of entries.
//!
//! A protocol implements [`StateMachine`] for its state. The cluster replicates the state machine through a Raft group,
//! without knowing the meaning of its entries.

use std::sync::Arc;

use bytes::Bytes;
use core_types::{Deletions, Encoder, Error, GroupId, NodeId, ReadTier, ScanDirection};

use crate::{Completion, Permit};

/// A replicated state machine. `apply` is a pure function of the state and the entry. The proposer therefore puts the
/// current time, random numbers and current limits into the entry.
///
/// The durable state is a set of keys and values that belongs to this state machine alone ([`StateStore`]). An
/// implementation decides how much of the state to keep in memory.
pub trait StateMachine: Send {
    /// Applies the entry at `index` and returns the result, which is sent to the proposer. Adds the resulting changes
    /// of the durable state to `changes`. The cluster writes these changes together with `index`, so that state and
    /// index always agree.
    ///
    /// Entries arrive in order, each exactly once. After a restart, the state is restored first, and then the entries
    /// after the index stored with that state are applied again.
    ///
    /// Every replica must come to the same result. If an entry cannot be executed, the method must therefore return
    /// `Ok` with a result that describes the failure.
    ///
    /// # Errors
    /// If a needed part of the durable state cannot be read. The node then applies no further entries and stops.
    fn apply(&mut self, index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error>;

    /// Adds further changes that result from the entries applied since the last call.
    ///
    /// This method is called after the last entry of a batch whose changes are written together. A value that many
    /// entries change, such as a counter, is therefore written only once per batch. Before the next call, the changes
    /// of this batch are written to the durable state.
    fn finish_batch(&mut self, changes: &mut StateChanges) {
        let _ = changes;
    }

    /// Loads the durable state. This method is called before the first entry, and again whenever this replica has
    /// received a newer state from another replica. The state machine must then discard all state in memory.
    ///
    /// The state machine may keep `state` for later reads. These reads fail once a newer state has replaced `state`.
    fn restore(&mut self, state: Arc<dyn StateStore>) -> Result<(), Error>;

    /// Returns the approximate memory use of the state in bytes, which counts towards the memory budget.
    fn memory_bytes(&self) -> usize;

    /// Describes work of the state that is overdue, for `holdfast status`. The text follows the name of the Raft group.
    fn problem(&self) -> Option<String> {
        None
    }

    /// Works like [`StateMachine::problem`], for a condition that leaves the cluster healthy.
    fn warning(&self) -> Option<String> {
        None
    }

    /// Returns the maker of the state machines of further ranges, if this one is the first range of a
    /// [store](crate::RangeStore).
    fn range_machines(&self) -> Option<RangeMachines> {
        None
    }

    /// Called when this replica's Raft role changes. A replica starts as a follower.
    fn on_role_change(&mut self, raft_role: RaftRole) {
        let _ = raft_role;
    }

    /// Receives a notification ([`StateMachines::notify_leader`]) on the replica that is the leader. Returns the answer
    /// to `sender`, which may be empty and should be short. This method must not change replicated state.
    fn on_notification(&mut self, sender: NodeId, note: &[u8]) -> Bytes {
        let _ = (sender, note);
        Bytes::new()
    }

    /// Returns whether the answer to a notification must prove that this replica was still the leader. That costs a round
    /// trip to a majority.
    fn confirms_notifications(&self) -> bool {
        true
    }

    /// Called when another node has restarted, or has begun to count as down. It may still run. This method must not change
    /// replicated state.
    fn on_node_lost(&mut self, node: NodeId) {
        let _ = node;
    }
}

/// Makes the state machine for a new replica of the range with this number. The node drops it when the range has moved away.
pub type RangeMachines = Arc<dyn Fn(u32) -> Box<dyn StateMachine> + Send + Sync>;

/// The Raft role of a replica in its group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RaftRole {
    /// Leader of a group without other members.
    Standalone,
    /// Leader of a group with other members, as far as this replica knows.
    Leader,
    /// Follower with a vote.
    #[default]
    Follower,
    /// Follower without a vote.
    Learner,
}

impl RaftRole {
    /// Returns whether the replica is the leader.
    pub fn is_leader(self) -> bool {
        matches!(self, RaftRole::Standalone | RaftRole::Leader)
    }
}

/// Status of a Raft group, as this node's replica knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RaftStatus {
    /// Current term. It never decreases, and it rises before the replica sends any message of a later term.
    pub term: u64,
    /// The leader, if the replica knows one.
    pub leader: Option<NodeId>,
    /// Index of the last entry that the replica knows to be committed.
    pub committed_index: u64,
    /// Index of the last entry that the replica has applied.
    pub applied_index: u64,
    /// Number of times that the replica has learned of a new leader since the node started.
    pub leader_changes: u64,
    /// `true` if this node hears from no majority of the voters. An election alone cuts no node off.
    pub is_cut_off: bool,
}

/// Reads the durable state of a state machine, which contains all changes written so far.
pub trait StateStore: Send + Sync {
    /// Returns the value of `key`.
    fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, ReadError>;

    /// Returns the value of each key, and may wait for the disk. Many ascending keys are read faster than one by one.
    fn get_many(&self, keys: &[&[u8]]) -> Result<Vec<Option<Bytes>>, ReadError> {
        keys.iter().map(|key| self.get(key, ReadTier::Disk)).collect()
    }

    /// Returns the keys with `from <= key < to` and their values, in ascending order. If `to` is `None`, the range has
    /// no end. The iterator sees the state at the time of the call; later writes do not affect it. After an error, the
    /// iterator ends.
    fn scan(&self, from: &[u8], to: Option<&[u8]>, tier: ReadTier) -> Result<StateIterator, ReadError> {
        self.scan_in(ScanDirection::Forward, from, to, tier)
    }

    /// Works like [`StateStore::scan`], in either direction.
    fn scan_in(
        &self,
        direction: ScanDirection,
        from: &[u8],
        to: Option<&[u8]>,
        tier: ReadTier,
    ) -> Result<StateIterator, ReadError>;

    /// Works like [`StateStore::scan_in`], but may leave out `deletions`. Repeated scans then need not pass them all.
    fn scan_skipping(
        &self,
        _deletions: Deletions,
        direction: ScanDirection,
        (from, to): (&[u8], Option<&[u8]>),
        tier: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        self.scan_in(direction, from, to, tier)
    }

    /// Returns a snapshot: a store that shows the state as it is now, whatever is written later. Reads of the snapshot
    /// fail once this replica has received a newer state from another replica.
    ///
    /// Until the snapshot is dropped, the node keeps all data on its disk that it contains now, also that of tables and
    /// of other state machines. So the caller must limit how long the snapshot exists.
    fn snapshot(&self) -> Arc<dyn StateStore>;

    /// Runs `job` on a thread that may wait for the disk. If the job cannot be queued, calls `job` with an error
    /// instead. If the store has no such threads, runs `job` before returning.
    fn spawn_blocking(&self, job: BlockingTask);
}

/// A state store without any data. State machines can use it until they are restored.
pub struct EmptyStateStore;

impl StateStore for EmptyStateStore {
    fn get(&self, _: &[u8], _: ReadTier) -> Result<Option<Bytes>, ReadError> {
        Ok(None)
    }

    fn scan_in(
        &self,
        _: ScanDirection,
        _: &[u8],
        _: Option<&[u8]>,
        _: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        Ok(Box::new(std::iter::empty()))
    }

    fn snapshot(&self) -> Arc<dyn StateStore> {
        Arc::new(EmptyStateStore)
    }

    fn spawn_blocking(&self, job: BlockingTask) {
        job(Ok(()));
    }
}

/// Iterator over keys and values of a [`StateStore`].
pub type StateIterator = Box<dyn Iterator<Item = Result<(Bytes, Bytes), ReadError>> + Send>;

/// A task for [`StateStore::spawn_blocking`]. The argument is an error if the store cannot run the task.
pub type BlockingTask = Box<dyn FnOnce(Result<(), Error>) + Send>;

/// Error of a read from a [`StateStore`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// The read would have to wait for the disk.
    WouldBlock,
    /// The data cannot be read.
    Failed(Error),
}

impl From<ReadError> for Error {
    fn from(read_error: ReadError) -> Error {
        match read_error {
            ReadError::WouldBlock => Error::busy("a read would have to wait for the disk"),
            ReadError::Failed(error) => error,
        }
    }
}

/// Changes that entries make to the durable state of a state machine. If a key is changed twice, the later change wins.
///
/// Keys may have up to 64 KiB and values up to 8 MiB; a state machine must reject entries that would exceed these
/// limits.
///
/// Each key and each value is stored with a prefix byte before it ([`StateChanges::PREFIX`]). The storage layer needs
/// this byte to distinguish the keys of the state from other keys in the same tree. The byte is added here, so that the
/// storage layer does not have to copy large values to add it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateChanges {
    /// All keys in one buffer, so that they share one allocation. Most keys are needed only until the changes are
    /// written.
    keys: Vec<u8>,
    /// For each change, the end of its key in `keys`, and its value.
    each: Vec<(usize, Option<Bytes>)>,
}

impl StateChanges {
    /// Maximum length of a key, in bytes.
    pub const MAX_KEY_BYTES: usize = 64 << 10;
    /// Maximum length of a value, in bytes.
    pub const MAX_VALUE_BYTES: usize = 8 << 20;
    /// Byte before each key and value.
    pub const PREFIX: u8 = 1;

    /// Returns `key` with the prefix byte before it.
    pub fn prefixed(key: &[u8]) -> Bytes {
        [&[StateChanges::PREFIX], key].concat().into()
    }

    /// Creates an empty set of changes.
    pub fn new() -> StateChanges {
        StateChanges::default()
    }

    /// Sets `key` to `value`.
    pub fn put(&mut self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        let value = value.as_ref();
        self.put_with(key, value.len(), |out| out.raw(value));
    }

    /// Sets `key` to the value that `write` appends. `bytes` is the expected length of that value.
    pub fn put_with(&mut self, key: impl AsRef<[u8]>, bytes: usize, write: impl FnOnce(&mut Encoder)) {
        let mut out = Encoder::with_capacity(1 + bytes);
        out.u8(StateChanges::PREFIX);
        write(&mut out);
        self.push(key.as_ref(), Some(out.into_vec().into()));
    }

    /// Removes `key` if it exists.
    pub fn delete(&mut self, key: impl AsRef<[u8]>) {
        self.push(key.as_ref(), None);
    }

    fn push(&mut self, key: &[u8], value: Option<Bytes>) {
        self.keys.push(StateChanges::PREFIX);
        self.keys.extend_from_slice(key);
        self.each.push((self.keys.len(), value));
    }

    /// Returns whether there are no changes.
    pub fn is_empty(&self) -> bool {
        self.each.is_empty()
    }

    /// Removes and returns all changes, in the order in which they were made. A value of `None` deletes the key.
    pub fn drain(&mut self) -> impl Iterator<Item = (Bytes, Option<Bytes>)> {
        self.drain_prefixed().map(|(key, value)| (key.slice(1..), value.map(|value| value.slice(1..))))
    }

    /// Like [`StateChanges::drain`], but with the prefix byte before each key and value.
    pub fn drain_prefixed(&mut self) -> impl Iterator<Item = (Bytes, Option<Bytes>)> {
        let mut keys = Bytes::from(std::mem::take(&mut self.keys));
        let mut start = 0;
        self.each.drain(..).map(move |(end, value)| {
            let key = keys.split_to(end - start);
            start = end;
            (key, value)
        })
    }
}

/// An entry that is proposed to a state machine.
#[derive(Clone, Debug)]
pub struct Proposal {
    /// Entry for [`StateMachine::apply`].
    pub entry: Bytes,
    /// `true` if the entry does not enlarge the state. Such entries are accepted even if the memory budget is used up
    /// or the disk is full, because deleting data frees both, and the locks of disconnected clients must still be
    /// released.
    pub frees_memory: bool,
    /// `true` if clients can neither read nor delete without this entry, for example because it begins their session. A
    /// full disk accepts such entries too, but they must fit into the memory budget.
    pub admits_readers: bool,
    /// `true` if only the leader may propose this entry, because the entry contains a decision of the leader. Other
    /// replicas reject the proposal with `Moved` and never forward it.
    pub leader_only: bool,
}

impl From<Bytes> for Proposal {
    /// Creates a proposal that may enlarge the state and that any replica may forward.
    fn from(entry: Bytes) -> Proposal {
        Proposal { entry, frees_memory: false, admits_readers: false, leader_only: false }
    }
}

/// Takes a request from [`StateMachines::call_leader`]. It runs on a thread that serves all connections, so it must not block.
pub type CallHandler = Arc<dyn Fn(Bytes, Completion<Bytes>) + Send + Sync>;

/// The Raft term that a node's replica had when that node sent a [call](StateMachines::call_leader).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallerTerm {
    /// The calling node.
    pub node: NodeId,
    /// Its [`RaftStatus::term`].
    pub term: u64,
}

/// Gives access to the replicated state machines.
pub trait StateMachines: Send + Sync {
    /// Proposes an entry. The answer is the result of [`StateMachine::apply`], and is sent once the entry is durable
    /// and applied. Needs a `Write` permit on the state machine.
    ///
    /// Proposals from one thread are applied in the order of the calls. The answer to an entry is delivered *before the
    /// next entry is applied*, on the same thread. A protocol can therefore send events from `apply` and replies from
    /// the completion, and both are in log order.
    ///
    /// Fails with `Busy` if too many requests are in flight or memory is short. The entry is not applied in this case.
    fn propose(&self, permit: Permit, group: GroupId, proposal: Proposal, completion: Completion<Bytes>);

    /// Sends the answer once the local state includes every entry that was acknowledged before the call. A request that
    /// first calls this method and then reads the local state is therefore linearizable. Needs a `Read` permit on the
    /// state machine.
    fn barrier(&self, permit: Permit, group: GroupId, completion: Completion<()>);

    /// Works like [`StateMachines::barrier`], but covers only the entries that were acknowledged before `caller` read its term.
    ///
    /// A leader needs no round of messages for this if it is in that term, and forms a majority with the caller.
    fn barrier_for_call(
        &self,
        permit: Permit,
        group: GroupId,
        caller: CallerTerm,
        completion: Completion<()>,
    ) {
        let _ = caller;
        self.barrier(permit, group, completion);
    }

    /// Returns `true` if a [barrier](StateMachines::barrier) would complete at once, so that the caller needs none.
    fn is_current(&self, group: GroupId) -> bool {
        let _ = group;
        false
    }

    /// Sends `note` to the leader's state machine, without writing a log entry. The answer is the result of
    /// [`StateMachine::on_notification`]. When the leader's state machine gets the notification, its state includes
    /// every entry that was acknowledged before this call. Needs a `Write` permit on the state machine.
    ///
    /// The call succeeds only if the leader was still the leader after it had received the notification. Otherwise the
    /// answer is `Busy`, although the leader may have received the notification. A state machine may
    /// [waive](StateMachine::confirms_notifications) both promises about the leader.
    fn notify_leader(&self, permit: Permit, group: GroupId, note: Bytes, completion: Completion<Bytes>);

    /// Sends `request` to the [`CallHandler`] of the node that this one takes for the leader. Unlike a notification, the
    /// request may wait for other requests, and its answer proves nothing about the leadership. Needs a `Write` permit.
    /// This is the only request to a range that needs no replica on this node.
    ///
    /// A request is handled at most once. `Busy`, `Moved`, `NotFound` and `Unavailable` say that it was not, unless they are
    /// the handler's answer. `Corrupt` says that the range has [lost](crate::ReplicaMoves::is_lost) most of its replicas.
    /// A store without such handlers need not implement this method.
    fn call_leader(&self, permit: Permit, group: GroupId, request: Bytes, completion: Completion<Bytes>) {
        let _ = (permit, request);
        completion.complete(Err(Error::unsupported(format!("the group {group} takes no calls"))));
    }

    /// Sets the handler of this node for the calls to the leader of `group`.
    fn serve_calls(&self, group: GroupId, handler: CallHandler) {
        let _ = (group, handler);
    }

    /// Creates an empty range of `store`, unless any store has one with this number. Needs an `Alter` permit on the cluster.
    ///
    /// Fails with `Invalid` unless all lower numbers exist, or if there are too many ranges. A store without ranges need not
    /// implement this method.
    fn create_range(
        &self,
        permit: Permit,
        store: crate::RangeStore,
        number: u32,
        completion: Completion<()>,
    ) {
        let _ = (permit, store, number);
        completion.complete(Err(Error::unsupported("this store has only one range")));
    }

    /// Returns the status of a Raft group. This call is cheap. The values are read one after the other, so they may
    /// belong to slightly different moments.
    ///
    /// # Errors
    /// `NotFound` if this node has no replica of the group.
    fn raft_status(&self, group: GroupId) -> Result<RaftStatus, Error>;

    /// Transfers the leadership of a Raft group to the voter `to`. Completes when this node knows `to` as the leader.
    /// Needs an `Alter` permit on the cluster.
    ///
    /// Fails with `Invalid` if `to` is not a voter, and with `Moved` if this node is not the leader. But a follower may
    /// request the leadership for itself.
    fn transfer_leadership(&self, permit: Permit, group: GroupId, to: NodeId, completion: Completion<()>);
}
