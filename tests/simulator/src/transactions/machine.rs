//! Wraps a state machine, so that the safety checker compares the result of each entry on all replicas.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use api::{RaftRole, RangeMachines, StateChanges, StateMachine, StateStore};
use bytes::Bytes;
use core_types::{Error, NodeId};
use runtime::sync::Mutex;

use crate::safety_checker::SafetyChecker;

/// The stored states of the replicas of one process.
#[derive(Default)]
pub(super) struct StoredStates {
    /// The state of each range by its number.
    pub(super) stores: BTreeMap<u32, Arc<dyn StateStore>>,
    /// True if a Raft snapshot has replaced a state with which a replica started.
    pub(super) was_replaced: bool,
}

pub(crate) struct CheckedMachine {
    machine: Box<dyn StateMachine>,
    node: u64,
    range: u32,
    pub(super) states: Arc<Mutex<StoredStates>>,
    safety_checker: SafetyChecker,
}

impl CheckedMachine {
    pub(crate) fn new(
        machine: Box<dyn StateMachine>,
        node: u64,
        safety_checker: SafetyChecker,
    ) -> CheckedMachine {
        CheckedMachine { machine, node, range: 0, states: Arc::default(), safety_checker }
    }
}

impl Drop for CheckedMachine {
    fn drop(&mut self) {
        self.states.lock().stores.remove(&self.range);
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
        // One checker has the entries of all ranges.
        self.safety_checker.applied(
            self.node,
            u64::from(self.range) << 32 | index,
            hash(entry),
            hash(&result),
        );
        Ok(result)
    }

    fn finish_batch(&mut self, changes: &mut StateChanges) {
        self.machine.finish_batch(changes);
    }

    fn restore(&mut self, store: Arc<dyn StateStore>) -> Result<(), Error> {
        let states = &mut *self.states.lock();
        states.was_replaced |= states.stores.insert(self.range, store.clone()).is_some();
        self.machine.restore(store)
    }

    fn range_machines(&self) -> Option<RangeMachines> {
        let (machines, node) = (self.machine.range_machines()?, self.node);
        let (states, checker) = (self.states.clone(), self.safety_checker.clone());
        Some(Arc::new(move |range| {
            Box::new(CheckedMachine {
                machine: machines(range),
                node,
                range,
                states: states.clone(),
                safety_checker: checker.clone(),
            })
        }))
    }

    fn memory_bytes(&self) -> usize {
        self.machine.memory_bytes()
    }

    fn on_role_change(&mut self, raft_role: RaftRole) {
        self.machine.on_role_change(raft_role);
    }

    fn on_notification(&mut self, sender: NodeId, note: &[u8]) -> Bytes {
        self.machine.on_notification(sender, note)
    }

    fn confirms_notifications(&self) -> bool {
        self.machine.confirms_notifications()
    }

    fn on_node_lost(&mut self, node: NodeId) {
        self.machine.on_node_lost(node);
    }
}
