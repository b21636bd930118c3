//! Builds a store with one state machine and without a node, for unit tests.

use std::sync::Arc;

use api::{Authorizer, Cluster, StateMachine, StateMachines, Store, VersionRange};
use bytes::Bytes;
use core_types::ScanDirection;
pub use replicated_state::testing::{MemoryState, TestGroup};
use replicated_state::testing::{NoLogs, NoTables, RoleCatalog};

use crate::{KeyIterator, KvError, SortedKeys, SpillWriter};

/// Takes the place of a file for [`KvTransaction::spill`](crate::KvTransaction::spill).
#[derive(Default)]
pub struct MemoryFile(Vec<(Bytes, Bytes)>);

impl SpillWriter for MemoryFile {
    const GROUP_BYTES: usize = 1;
    type Error = KvError;

    fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), KvError> {
        assert!(self.0.last().is_none_or(|(last, _)| last < key), "the keys of a file ascend");
        self.0.push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
        Ok(())
    }

    fn into_keys(self) -> Result<Arc<dyn SortedKeys>, KvError> {
        Ok(Arc::new(self))
    }
}

impl SortedKeys for MemoryFile {
    fn scan(&self, direction: ScanDirection, from: &[u8], to: &[u8]) -> KeyIterator<'_> {
        let position = |bound: &[u8]| self.0.partition_point(|(key, _)| key < bound);
        Box::new(direction.arrange(self.0[position(from)..position(to.max(from))].iter()).cloned().map(Ok))
    }

    fn bytes(&self) -> usize {
        self.0.iter().map(|(key, value)| key.len() + value.len()).sum()
    }
}

/// Returns a store that applies entries to `machine` at once, and allows everything to everyone.
pub fn store_of(machine: Box<dyn StateMachine>) -> Store {
    store_with(TestGroup::new(machine, MemoryState::default()))
}

/// Like [`store_of`], for tests that control their [`TestGroup`] or its [`MemoryState`].
pub fn store_with(state_machines: Arc<dyn StateMachines>) -> Store {
    let cluster = Cluster { version: VersionRange::BUILD.max, ..Cluster::default() };
    let (authorizer, catalog) = (Arc::new(Authorizer::allow_all()), Arc::new(RoleCatalog::new(cluster)));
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
