//! A Raft group without a log and without other replicas.

use std::{collections::VecDeque, sync::Arc};

use api::{
    Action, Completion, Permit, Proposal, RaftRole, RaftStatus, Resource, StateChanges, StateMachine,
    StateMachines,
};
use bytes::Bytes;
use core_types::{Error, ErrorKind, GroupId, NodeId};
use runtime::sync::{Mutex, MutexGuard};

use super::MemoryState;

/// Runs one state machine. Entries are applied when they are proposed, or later if they are held back.
pub struct TestGroup(Mutex<Inner>);

struct Inner {
    machine: Box<dyn StateMachine>,
    state: MemoryState,
    status: RaftStatus,
    /// Entries that are held back. `None` if entries are applied at once.
    held_entries: Option<VecDeque<(Bytes, Completion<Bytes>)>>,
    /// Barriers that are held back. `None` if barriers complete at once.
    held_barriers: Option<Vec<Completion<()>>>,
    /// If set, every request fails with this error.
    failure: Option<Error>,
    /// If set, proposals fail with this error.
    rejection: Option<Error>,
    log: Vec<Bytes>,
    barriers: u32,
    /// Number of reads from the disk while entries were applied.
    waits: u64,
}

impl TestGroup {
    /// Id of the node that runs the state machine.
    pub const LOCAL: NodeId = NodeId(1);

    /// Restores `machine` from `state`, which gets all later changes. This node is the leader.
    pub fn new(mut machine: Box<dyn StateMachine>, state: MemoryState) -> Arc<TestGroup> {
        machine.restore(state.handle()).unwrap();
        machine.on_role_change(RaftRole::Standalone);
        Arc::new(TestGroup(Mutex::new(Inner {
            machine,
            state,
            status: RaftStatus { term: 2, leader: Some(TestGroup::LOCAL), ..RaftStatus::default() },
            held_entries: None,
            held_barriers: None,
            failure: None,
            rejection: None,
            log: Vec::new(),
            barriers: 0,
            waits: 0,
        })))
    }

    /// Applies an entry without a proposal, as after a restart.
    pub fn replay(&self, entry: Bytes) {
        self.lock().apply(entry, api::completion().0);
    }

    /// Makes another node the leader, or none.
    pub fn set_leader(&self, leader: Option<NodeId>) {
        let mut inner = self.lock();
        inner.status.term += 1;
        inner.status.leader = leader;
        let is_leader = leader == Some(TestGroup::LOCAL);
        inner.machine.on_role_change(if is_leader { RaftRole::Leader } else { RaftRole::Follower });
    }

    /// Fails all proposals, barriers and notifications from now on. `None` ends this.
    pub fn fail_with(&self, failure: Option<Error>) {
        self.lock().failure = failure;
    }

    /// Fails all proposals from now on. `None` ends this.
    pub fn reject_proposals(&self, rejection: Option<Error>) {
        self.lock().rejection = rejection;
    }

    /// Holds back all entries from now on.
    pub fn hold(&self) {
        self.lock().held_entries = Some(VecDeque::new());
    }

    /// Applies the oldest entry that was held back.
    pub fn release_one(&self) {
        let mut inner = self.lock();
        if let Some((entry, completion)) = inner.held_entries.as_mut().and_then(VecDeque::pop_front) {
            inner.apply(entry, completion);
        }
    }

    /// Applies all entries that were held back. Later entries are applied at once.
    pub fn release(&self) {
        let mut inner = self.lock();
        for (entry, completion) in inner.held_entries.take().unwrap_or_default() {
            inner.apply(entry, completion);
        }
    }

    /// Holds back all barriers from now on.
    pub fn hold_barriers(&self) {
        self.lock().held_barriers = Some(Vec::new());
    }

    /// Completes all barriers. Later barriers complete at once.
    pub fn release_barriers(&self) {
        let held = self.lock().held_barriers.take();
        held.into_iter().flatten().for_each(|completion| completion.complete(Ok(())));
    }

    /// Returns how many barriers were requested so far.
    pub fn barriers(&self) -> u32 {
        self.lock().barriers
    }

    /// Returns all entries that were applied.
    pub fn log(&self) -> Vec<Bytes> {
        self.lock().log.clone()
    }

    /// Returns the number of reads from the disk while entries were applied.
    pub fn waits(&self) -> u64 {
        self.lock().waits
    }

    /// Returns a copy of the durable state.
    pub fn state(&self) -> MemoryState {
        self.lock().state.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock()
    }
}

impl Inner {
    /// Fails if the test wants it, or if there is no leader.
    fn check(&self) -> Result<(), Error> {
        match &self.failure {
            Some(failure) => Err(failure.clone()),
            None if self.status.leader.is_none() => Err(Error::busy("the group has no leader")),
            None => Ok(()),
        }
    }

    fn check_proposal(&self, proposal: &Proposal) -> Result<(), Error> {
        self.check()?;
        if proposal.leader_only && self.status.leader != Some(TestGroup::LOCAL) {
            return Err(Error::new(ErrorKind::Moved, "this node is not the leader"));
        }
        self.rejection.clone().map_or(Ok(()), Err)
    }

    fn apply(&mut self, entry: Bytes, completion: Completion<Bytes>) {
        self.status.committed_index += 1;
        self.status.applied_index += 1;
        let (mut changes, waits) = (StateChanges::new(), self.state.waits());
        completion.before_apply();
        let result = self.machine.apply(self.status.applied_index, &entry, &mut changes).unwrap();
        self.waits += self.state.waits() - waits;
        self.machine.finish_batch(&mut changes);
        self.state.write(&mut changes);
        self.log.push(entry);
        completion.complete(Ok(result));
    }
}

impl StateMachines for TestGroup {
    fn propose(&self, permit: Permit, group: GroupId, proposal: Proposal, completion: Completion<Bytes>) {
        permit.check(Action::Write, Resource::StateMachine(group)).unwrap();
        let mut inner = self.lock();
        if let Err(cause) = inner.check_proposal(&proposal) {
            drop(inner);
            return completion.complete(Err(cause));
        }
        match &mut inner.held_entries {
            Some(held) => held.push_back((proposal.entry, completion)),
            None => inner.apply(proposal.entry, completion),
        }
    }

    fn barrier(&self, permit: Permit, group: GroupId, completion: Completion<()>) {
        permit.check(Action::Read, Resource::StateMachine(group)).unwrap();
        let mut inner = self.lock();
        inner.barriers += 1;
        if let Some(held) = &mut inner.held_barriers {
            return held.push(completion);
        }
        let outcome = inner.check();
        drop(inner);
        completion.complete(outcome);
    }

    fn notify_leader(&self, permit: Permit, group: GroupId, note: Bytes, completion: Completion<Bytes>) {
        permit.check(Action::Write, Resource::StateMachine(group)).unwrap();
        let mut inner = self.lock();
        let answer = inner.check().map(|()| inner.machine.on_notification(NodeId(1), &note));
        drop(inner);
        completion.complete(answer);
    }

    fn raft_status(&self, _: GroupId) -> Result<RaftStatus, Error> {
        Ok(self.lock().status)
    }

    fn transfer_leadership(&self, permit: Permit, _: GroupId, to: NodeId, completion: Completion<()>) {
        permit.check(Action::Alter, Resource::Cluster).unwrap();
        self.set_leader(Some(to));
        completion.complete(Ok(()));
    }
}
