//! Test utilities of this crate: a store that applies entries at once or on request, and clients without sockets.
#![allow(clippy::unwrap_used)]

pub(crate) mod client;
#[cfg(test)]
mod compatibility;
#[cfg(test)]
mod malformed_input;
#[cfg(test)]
mod many_clients;
mod memory_state;
#[cfg(test)]
mod replay;
#[cfg(test)]
mod roles;
#[cfg(test)]
mod slow_disk;
#[cfg(test)]
mod sockets;
pub(crate) mod test_connection;
#[cfg(test)]
mod transcripts;

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
};

use api::{
    Action, Authorizer, Catalog, Completion, Permit, Proposal, RaftRole, RaftStatus, Resource, StateChanges,
    StateMachine, StateMachines, Store, completion,
};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use protocol_common::{
    Authenticator,
    testing::{NoTables, RoleCatalog},
};
use runtime::{Clock, Entropy};

pub(crate) use memory_state::MemoryState;
#[cfg(test)]
pub(crate) use memory_state::UnreadableState;

use crate::{Settings, client_connection::Service, server_state::ServerState};

/// Runs a state machine without a replicated log. Entries are applied when they are proposed, or later if they are held
/// back.
pub(crate) struct LocalStateMachines {
    state: Mutex<Inner>,
}

struct Inner {
    machine: Box<dyn StateMachine>,
    state: MemoryState,
    index: u64,
    held: Option<VecDeque<(Bytes, Completion<Bytes>)>>,
    /// Barriers that are not completed yet. `None` if barriers complete at once.
    unsure: Option<Vec<Completion<()>>>,
    refuse: Option<Error>,
    log: Vec<Bytes>,
    /// Number of reads from disk that happened while an entry was applied.
    waits: u64,
}

impl LocalStateMachines {
    /// Creates the store, and restores `machine` from `state`.
    fn over(mut machine: Box<dyn StateMachine>, state: MemoryState) -> Arc<LocalStateMachines> {
        machine.restore(state.handle()).unwrap();
        machine.on_role_change(RaftRole::Standalone);
        let (held, unsure, refuse) = (None, None, None);
        let inner = Inner { machine, state, index: 0, held, unsure, refuse, log: Vec::new(), waits: 0 };
        Arc::new(LocalStateMachines { state: Mutex::new(inner) })
    }

    /// Returns a store with this state machine and no tables.
    fn store(self: &Arc<Self>, authorizer: Authorizer, catalog: Arc<dyn Catalog>) -> Store {
        let (authorizer, tables) = (Arc::new(authorizer), Arc::new(NoTables));
        Store { authorizer, catalog, tables, state_machines: self.clone() }
    }

    /// Holds back all entries from now on.
    pub(crate) fn hold(&self) {
        self.state.lock().unwrap().held = Some(VecDeque::new());
    }

    /// Applies the oldest entry that was held back.
    pub(crate) fn release_one(&self) {
        let mut inner = self.state.lock().unwrap();
        let next = inner.held.as_mut().and_then(VecDeque::pop_front);
        if let Some((entry, done)) = next {
            inner.apply(entry, done);
        }
    }

    /// Applies all entries that were held back. Later entries are applied at once.
    pub(crate) fn release(&self) {
        let mut inner = self.state.lock().unwrap();
        for (entry, done) in inner.held.take().unwrap_or_default() {
            inner.apply(entry, done);
        }
    }

    /// Leaves all barriers incomplete from now on.
    #[cfg(test)]
    pub(crate) fn doubt(&self) {
        self.state.lock().unwrap().unsure = Some(Vec::new());
    }

    /// Completes all barriers. Later barriers complete at once.
    #[cfg(test)]
    pub(crate) fn assure(&self) {
        let unsure = self.state.lock().unwrap().unsure.take();
        unsure.into_iter().flatten().for_each(|done| done.complete(Ok(())));
    }

    /// Rejects all proposals with `error` from now on. `None` accepts proposals again.
    pub(crate) fn refuse(&self, error: Option<Error>) {
        self.state.lock().unwrap().refuse = error;
    }

    /// Returns all entries that were applied.
    pub(crate) fn log(&self) -> Vec<Bytes> {
        self.state.lock().unwrap().log.clone()
    }

    /// Returns the number of reads from disk that happened while an entry was applied.
    #[cfg(test)]
    pub(crate) fn waits(&self) -> u64 {
        self.state.lock().unwrap().waits
    }

    /// Returns a copy of the durable state.
    pub(crate) fn state(&self) -> MemoryState {
        self.state.lock().unwrap().state.clone()
    }
}

impl Inner {
    fn apply(&mut self, entry: Bytes, completion: Completion<Bytes>) {
        self.index += 1;
        self.log.push(entry.clone());
        let mut changes = StateChanges::new();
        let waits = self.state.waits();
        completion.before_apply();
        let result = self.machine.apply(self.index, &entry, &mut changes).unwrap();
        self.waits += self.state.waits() - waits;
        self.machine.finish_batch(&mut changes);
        self.state.take(&mut changes);
        completion.complete(Ok(result));
    }
}

impl StateMachines for LocalStateMachines {
    fn propose(&self, permit: Permit, group: GroupId, proposal: Proposal, completion: Completion<Bytes>) {
        let entry = proposal.entry;
        permit.check(Action::Write, Resource::StateMachine(group)).unwrap();
        let mut inner = self.state.lock().unwrap();
        if let Some(cause) = inner.refuse.clone() {
            drop(inner);
            return completion.complete(Err(cause));
        }
        match &mut inner.held {
            Some(held) => held.push_back((entry, completion)),
            None => inner.apply(entry, completion),
        }
    }

    fn barrier(&self, permit: Permit, group: GroupId, completion: Completion<()>) {
        permit.check(Action::Read, Resource::StateMachine(group)).unwrap();
        if let Some(unsure) = &mut self.state.lock().unwrap().unsure {
            return unsure.push(completion);
        }
        completion.complete(Ok(()));
    }

    fn notify_leader(&self, permit: Permit, group: GroupId, note: Bytes, completion: Completion<Bytes>) {
        permit.check(Action::Write, Resource::StateMachine(group)).unwrap();
        let answer = self.state.lock().unwrap().machine.on_notification(&note);
        completion.complete(Ok(answer));
    }

    fn raft_status(&self, _: GroupId) -> Result<RaftStatus, Error> {
        Err(Error::unsupported("there is no Raft group"))
    }

    fn transfer_leadership(&self, _: Permit, _: GroupId, _: NodeId, completion: Completion<()>) {
        completion.complete(Err(Error::unsupported("there is no Raft group")));
    }
}

/// A ZooKeeper server with a simulated clock, no sockets and a [`LocalStateMachines`] as its store.
pub(crate) struct TestServer {
    pub(crate) clock: Clock,
    pub(crate) machine: Arc<LocalStateMachines>,
    pub(crate) service: Arc<Service>,
}

impl TestServer {
    pub(crate) fn new(settings: Settings) -> TestServer {
        TestServer::after(settings, MemoryState::default(), &[])
    }

    /// Creates a server as after a restart: from a durable state and the entries of the log that follow it.
    pub(crate) fn after(settings: Settings, state: MemoryState, log: &[Bytes]) -> TestServer {
        TestServer::with(settings, state, log, Authorizer::allow_all(), Arc::new(RoleCatalog::default()))
    }

    fn with(
        settings: Settings,
        state: MemoryState,
        log: &[Bytes],
        authorizer: Authorizer,
        catalog: Arc<dyn Catalog>,
    ) -> TestServer {
        let clock = Clock::simulated(1_700_000_000_000_000);
        let (machine, server) = crate::serve::create(settings, clock.clone(), Entropy::seeded(1));
        let machine = LocalStateMachines::over(machine, state);
        log.iter().for_each(|entry| machine.state.lock().unwrap().apply(entry.clone(), completion().0));
        let store = machine.store(authorizer, catalog);
        let authenticator = Authenticator::new(&store, clock.clone(), &Entropy::seeded(2));
        let service = Arc::new(server.service(store, authenticator));
        TestServer { clock, machine, service }
    }

    pub(crate) fn server_state(&self) -> &ServerState {
        &self.service.server
    }
}
