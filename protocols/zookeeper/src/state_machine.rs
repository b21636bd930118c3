//! Implements the state machine that a Raft group replicates. All calls go to [`ServerState`], which protects the
//! [replicated state](crate::replicated_state) with a lock.

use std::sync::Arc;

use api::{RaftRole, StateChanges, StateStore};
use bytes::Bytes;
use core_types::{Error, NodeId};

use crate::{client_connection::ConnectionList, server_state::ServerState, session_heartbeats};

pub(crate) struct ZooKeeperStateMachine {
    pub(crate) server: Arc<ServerState>,
    pub(crate) connections: Arc<ConnectionList>,
}

impl api::StateMachine for ZooKeeperStateMachine {
    fn apply(&mut self, _index: u64, entry: &[u8], _: &mut StateChanges) -> Result<Bytes, Error> {
        Ok(self.server.apply(entry)?.into())
    }

    fn finish_batch(&mut self, changes: &mut StateChanges) {
        self.server.finish_batch(changes);
    }

    fn restore(&mut self, state: Arc<dyn StateStore>) -> Result<(), Error> {
        // Changes between the old and the new state trigger no watches, so clients would miss events. Therefore all
        // connections are closed. A client that reconnects sends the last zxid that it has seen, and receives the
        // missed events.
        self.connections.all().iter().for_each(|connection| connection.context.outbox.close());
        self.server.restore(state)
    }

    fn memory_bytes(&self) -> usize {
        self.server.lock().replica.memory_bytes()
    }

    fn on_role_change(&mut self, raft_role: RaftRole) {
        self.server.on_role_change(raft_role);
    }

    fn on_notification(&mut self, _: NodeId, notification: &[u8]) -> Bytes {
        session_heartbeats::receive_heartbeats(&self.server, notification);
        Bytes::new()
    }
}
