//! Test utilities of this crate: a store that applies entries at once or on request, and clients without sockets.
#![allow(clippy::unwrap_used)]

pub(crate) mod client;
#[cfg(test)]
mod compatibility;
#[cfg(test)]
mod jumps;
#[cfg(test)]
mod malformed_input;
#[cfg(test)]
mod many_clients;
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

use std::sync::Arc;

use api::{Authorizer, Catalog, Store};
use bytes::Bytes;
use protocol_common::Authenticator;
use replicated_state::testing::{NoLogs, NoTables, RoleCatalog, TestGroup};
use runtime::{Clock, Entropy};

pub(crate) use replicated_state::testing::MemoryState;
#[cfg(test)]
pub(crate) use replicated_state::testing::UnreadableState;

use crate::{Settings, client_connection::Service, server_state::ServerState};

/// Returns a store with one state machine and no tables.
fn store_of(group: &Arc<TestGroup>, authorizer: Authorizer, catalog: Arc<dyn Catalog>) -> Store {
    let (authorizer, tables) = (Arc::new(authorizer), Arc::new(NoTables));
    Store {
        authorizer,
        catalog,
        tables,
        state_machines: group.clone(),
        logs: Arc::new(NoLogs),
        objects: None,
        deciding_keys: None,
    }
}

/// A ZooKeeper server with a simulated clock, no sockets and a [`TestGroup`] as its store.
pub(crate) struct TestServer {
    pub(crate) clock: Clock,
    pub(crate) machine: Arc<TestGroup>,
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
        let clock = Clock::simulated(1_700_000_000_000_000).for_node();
        clock.set_source(runtime::TimeSource::System);
        let (machine, server) = crate::serve::create(settings, clock.clone(), Entropy::seeded(1));
        let machine = TestGroup::new(machine, state);
        log.iter().for_each(|entry| machine.replay(entry.clone()));
        let store = store_of(&machine, authorizer, catalog);
        let authenticator = Authenticator::new(&store, clock.clone(), &Entropy::seeded(2));
        let service = Arc::new(server.service(store, authenticator));
        TestServer { clock, machine, service }
    }

    pub(crate) fn server_state(&self) -> &ServerState {
        &self.service.server
    }
}
