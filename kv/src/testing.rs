//! Builds a store with one state machine and without a node, for unit tests.

use std::sync::Arc;

use api::{Authorizer, StateMachine, StateMachines, Store};
pub use replicated_state::testing::{MemoryState, TestGroup};
use replicated_state::testing::{NoLogs, NoTables, RoleCatalog};

/// Returns a store that applies entries to `machine` at once, and allows everything to everyone.
pub fn store_of(machine: Box<dyn StateMachine>) -> Store {
    store_with(TestGroup::new(machine, MemoryState::default()))
}

/// Like [`store_of`], for tests that control their [`TestGroup`] or its [`MemoryState`].
pub fn store_with(state_machines: Arc<dyn StateMachines>) -> Store {
    let (authorizer, catalog) = (Arc::new(Authorizer::allow_all()), Arc::new(RoleCatalog::default()));
    Store {
        authorizer,
        catalog,
        tables: Arc::new(NoTables),
        state_machines,
        logs: Arc::new(NoLogs),
        objects: None,
        deciding_keys: None,
    }
}
