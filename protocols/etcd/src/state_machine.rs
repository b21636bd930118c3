//! Implements the state machine that a Raft group replicates, on the [`KeyStore`].

use std::sync::Arc;

use api::{RaftRole, StateChanges, StateStore};
use bytes::Bytes;
use core_types::{Error, NodeId};

use crate::key_store::KeyStore;

/// Applies the entries of the log to the keys.
pub(crate) struct EtcdStateMachine {
    pub(crate) keys: Arc<KeyStore>,
}

impl api::StateMachine for EtcdStateMachine {
    fn apply(&mut self, _index: u64, entry: &[u8], _: &mut StateChanges) -> Result<Bytes, Error> {
        self.keys.apply(entry)
    }

    fn finish_batch(&mut self, changes: &mut StateChanges) {
        self.keys.finish_batch(changes);
    }

    fn restore(&mut self, state: Arc<dyn StateStore>) -> Result<(), Error> {
        self.keys.restore(state)
    }

    fn memory_bytes(&self) -> usize {
        self.keys.memory_bytes()
    }

    fn on_role_change(&mut self, raft_role: RaftRole) {
        self.keys.deadlines.on_role_change(raft_role);
    }

    fn on_notification(&mut self, _: NodeId, note: &[u8]) -> Bytes {
        self.keys.deadlines.on_notification(note)
    }
}
