//! A common interface to both table stores, so that the same property tests run on each.

use core_types::{Lsn, Mutation, Page};
use runtime::Disk;

use super::any::few_tokens;
use crate::{
    MemoryTableStore, RawPage, ReadSpec, TableStore,
    tree::{ReadTier, TreeSettings},
};

/// A table store under test.
pub(super) trait Subject {
    fn apply(&mut self, mutation: &Mutation);
    fn read(&self, spec: &ReadSpec) -> Page;
    fn read_raw(&self, spec: &ReadSpec) -> RawPage;
}

pub(super) fn memory() -> MemoryTableStore {
    MemoryTableStore::with(few_tokens)
}

impl Subject for MemoryTableStore {
    fn apply(&mut self, mutation: &Mutation) {
        self.apply(mutation);
    }

    fn read(&self, spec: &ReadSpec) -> Page {
        self.read(spec)
    }

    fn read_raw(&self, spec: &ReadSpec) -> RawPage {
        self.read_raw(spec)
    }
}

struct OnTrees {
    tables: TableStore,
    applied: u64,
}

impl OnTrees {
    fn new(settings: TreeSettings) -> OnTrees {
        let store = TableStore::with(Disk::in_memory(), settings, few_tokens).unwrap();
        OnTrees { tables: store, applied: 0 }
    }
}

impl Subject for OnTrees {
    /// Applies a mutation, then runs a little maintenance.
    fn apply(&mut self, mutation: &Mutation) {
        self.applied += 1;
        self.tables.apply(Lsn(self.applied), std::slice::from_ref(mutation)).unwrap();
        self.tables.lsm().run_maintenance(500, &|_| None).unwrap();
    }

    fn read(&self, spec: &ReadSpec) -> Page {
        self.tables.read(spec, ReadTier::Disk).unwrap()
    }

    fn read_raw(&self, spec: &ReadSpec) -> RawPage {
        self.tables.read_raw(spec, ReadTier::Disk).unwrap()
    }
}

/// Returns settings whose cache still holds all data of a test. Creating the default cache takes longer than most cases.
fn small_cache() -> TreeSettings {
    TreeSettings { cache_bytes: 8 << 20, ..TreeSettings::default() }
}

/// Returns settings whose limits are so low that a few writes already create SSTs and levels.
pub(super) fn tiny() -> TreeSettings {
    TreeSettings {
        block_bytes: 100,
        memtable_bytes: 1000,
        file_bytes: 400,
        level0_merge_runs: 2,
        base_level_bytes: 1200,
        level_size_multiplier: 2,
        ..small_cache()
    }
}

/// Creates the table stores to test: one in memory, one on LSM trees without SSTs, one on LSM trees with many SSTs.
pub(super) fn empty() -> [Box<dyn Subject>; 3] {
    [Box::new(memory()), Box::new(OnTrees::new(small_cache())), Box::new(OnTrees::new(tiny()))]
}

/// Creates the table stores to test, and applies these mutations to each.
pub(super) fn filled(mutations: &[Mutation]) -> Vec<Box<dyn Subject>> {
    let mut stores = empty();
    stores.iter_mut().for_each(|store| mutations.iter().for_each(|mutation| store.apply(mutation)));
    stores.into()
}
