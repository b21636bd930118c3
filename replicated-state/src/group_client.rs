//! Sends the requests of a protocol to one Raft group.

use std::sync::Arc;

use api::{
    Action, Authorizer, CallHandler, CallerTerm, Catalog, Cluster, Completion, Permit, Principal, Proposal,
    RaftStatus, RangeStore, Resource, ResourceName, StateMachines, Store,
};
use bytes::Bytes;
use core_types::{Error, GroupId};

/// Proposes entries to a Raft group, waits for its state, and notifies its leader.
///
/// Every client that has logged in may send requests. The protocol must check before which parts of the state the
/// client may access ([`Authorizer::check`]). The completion of any other client gets `PermissionDenied`.
#[derive(Clone)]
pub struct GroupClient {
    state_machines: Arc<dyn StateMachines>,
    authorizer: Arc<Authorizer>,
    catalog: Arc<dyn Catalog>,
    group: GroupId,
    whole_state: fn() -> ResourceName,
}

impl GroupClient {
    /// Creates a client of `group`. `whole_state` returns the name of all its data, for errors and the audit log.
    pub fn new(store: &Store, group: GroupId, whole_state: fn() -> ResourceName) -> GroupClient {
        let (state_machines, authorizer) = (store.state_machines.clone(), store.authorizer.clone());
        GroupClient { state_machines, authorizer, catalog: store.catalog.clone(), group, whole_state }
    }

    /// Returns a permit for requests to the group.
    ///
    /// # Errors
    /// `PermissionDenied` if the client must log in and has not, or if its role may no longer log in.
    pub fn authorize(&self, principal: &Principal, action: Action) -> Result<Permit, Error> {
        self.authorizer.authorize_state(principal, action, self.group, self.whole_state)
    }

    /// Proposes an entry; see [`StateMachines::propose`]. All clients wait while an entry is applied, so the caller
    /// should first load what the entry needs from the disk ([`run_blocking`](crate::run_blocking)).
    pub fn propose(&self, principal: &Principal, proposal: Proposal, completion: Completion<Bytes>) {
        match self.authorize(principal, Action::Write) {
            Ok(permit) => self.state_machines.propose(permit, self.group, proposal, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Completes once the local state includes every entry that was acknowledged before this call.
    pub fn barrier(&self, principal: &Principal, completion: Completion<()>) {
        match self.authorize(principal, Action::Read) {
            Ok(permit) => self.state_machines.barrier(permit, self.group, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Passes a read barrier that counts the caller's Raft term towards the majority; see [`StateMachines::barrier_for_call`].
    pub fn barrier_for_call(&self, caller: CallerTerm, completion: Completion<()>) {
        match self.authorize(&Principal::Node, Action::Read) {
            Ok(permit) => self.state_machines.barrier_for_call(permit, self.group, caller, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Returns `true` if the local state is known to include every entry that was acknowledged before this call.
    pub fn is_current(&self) -> bool {
        self.state_machines.is_current(self.group)
    }

    /// Sends a notification of this node to the leader's state machine; see [`StateMachines::notify_leader`].
    pub fn notify_leader(&self, notification: Bytes, completion: Completion<Bytes>) {
        match self.authorize(&Principal::Node, Action::Write) {
            Ok(permit) => self.state_machines.notify_leader(permit, self.group, notification, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Sends a request of this node to the leader's handler; see [`StateMachines::call_leader`].
    pub fn call_leader(&self, request: Bytes, completion: Completion<Bytes>) {
        match self.authorize(&Principal::Node, Action::Write) {
            Ok(permit) => self.state_machines.call_leader(permit, self.group, request, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Sets the handler for the calls that this node gets as the leader.
    pub fn serve_calls(&self, handler: CallHandler) {
        self.state_machines.serve_calls(self.group, handler);
    }

    /// Returns the store to which this group belongs, if it is a range.
    pub fn range_store(&self) -> RangeStore {
        RangeStore::of(self.group)
    }

    /// Returns the client of the same store's range with this number, which is at least 1.
    pub fn of_range(&self, number: u32) -> GroupClient {
        GroupClient { group: self.range_store().group_of_range(number), ..self.clone() }
    }

    /// Returns the cluster as this node knows it.
    pub fn cluster(&self) -> Arc<Cluster> {
        self.catalog.cluster()
    }

    /// Creates a range of the same store; see [`StateMachines::create_range`].
    pub fn create_range(&self, number: u32, completion: Completion<()>) {
        match self.authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster) {
            Ok(permit) => self.state_machines.create_range(permit, self.range_store(), number, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Returns the status of the group. A node without a replica knows no leader and no entries.
    pub fn status(&self) -> RaftStatus {
        self.state_machines.raft_status(self.group).unwrap_or_default()
    }
}
