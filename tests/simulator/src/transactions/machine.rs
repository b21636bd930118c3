//! Wraps a state machine, so that the safety checker compares the result of each entry on all replicas.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use api::{RaftRole, StateChanges, StateMachine, StateStore};
use bytes::Bytes;
use core_types::Error;
use runtime::sync::{Mutex, MutexGuard};

use crate::safety_checker::SafetyChecker;

/// The stored state of the replica of one process.
#[derive(Default)]
pub(super) struct StoredState {
    pub(super) store: Option<Arc<dyn StateStore>>,
    /// True if a Raft snapshot has replaced the state with which the process started.
    pub(super) was_replaced: bool,
}

#[derive(Clone, Default)]
pub(super) struct SharedState(Arc<Mutex<StoredState>>);

impl SharedState {
    pub(super) fn lock(&self) -> MutexGuard<'_, StoredState> {
        self.0.lock()
    }
}

pub(crate) struct CheckedMachine {
    machine: Box<dyn StateMachine>,
    node: u64,
    pub(super) state: SharedState,
    safety_checker: SafetyChecker,
}

impl CheckedMachine {
    pub(crate) fn new(
        machine: Box<dyn StateMachine>,
        node: u64,
        safety_checker: SafetyChecker,
    ) -> CheckedMachine {
        CheckedMachine { machine, node, state: SharedState::default(), safety_checker }
    }
}

fn hash(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    bytes.hash(&mut hasher);
    hasher.finish()
}

impl StateMachine for CheckedMachine {
    fn apply(&mut self, index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error> {
        let result = self.machine.apply(index, entry, changes)?;
        self.safety_checker.applied(self.node, index, hash(entry), hash(&result));
        Ok(result)
    }

    fn finish_batch(&mut self, changes: &mut StateChanges) {
        self.machine.finish_batch(changes);
    }

    fn restore(&mut self, store: Arc<dyn StateStore>) -> Result<(), Error> {
        let mut state = self.state.lock();
        state.was_replaced = state.store.replace(store.clone()).is_some();
        self.machine.restore(store)
    }

    fn memory_bytes(&self) -> usize {
        self.machine.memory_bytes()
    }

    fn on_role_change(&mut self, raft_role: RaftRole) {
        self.machine.on_role_change(raft_role);
    }

    fn on_notification(&mut self, note: &[u8]) -> Bytes {
        self.machine.on_notification(note)
    }
}
