//! Loads znodes from the disk into the memory of the state store, where the tree finds them without waiting.

use std::sync::Arc;

use api::{ReadTier, StateStore};
use core_types::Error;
use replicated_state::run_blocking;

use super::{
    OperationError, ZnodeTree,
    encoding::{children_keys, node_key},
};
use crate::{
    path,
    transaction::TransactionKind,
    wire::request::{ZnodeChange, is_sequential},
};

/// A part of the tree that an operation needs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PrefetchItem {
    /// The znode at this path.
    Znode(Box<str>),
    /// The names of the children of the znode at this path.
    Names(Box<str>),
}

/// Parts of the tree that an operation needs and that are not in memory, with the store from which they can be loaded.
pub(crate) struct PrefetchList {
    pub(crate) store: Arc<dyn StateStore>,
    pub(crate) wants: Vec<PrefetchItem>,
}

impl PrefetchList {
    /// Loads the parts on a thread that may wait for the disk, then calls `on_loaded` with the result.
    pub(crate) fn load_then(self, on_loaded: impl FnOnce(Result<(), Error>) + Send + 'static) {
        let PrefetchList { store, wants } = self;
        run_blocking(&store, move |store| on_loaded(store.and_then(|store| prefetch(store, &wants))));
    }
}

/// Loads the parts of the tree in `wants` into the store's memory, and waits for the disk if necessary.
pub(crate) fn prefetch(store: &dyn StateStore, wants: &[PrefetchItem]) -> Result<(), Error> {
    for want in wants {
        match want {
            PrefetchItem::Znode(path) => {
                let mut key = Vec::new();
                node_key(path, &mut key);
                store.get(&key, ReadTier::Disk)?;
            }
            PrefetchItem::Names(path) => {
                let (from, to) = children_keys(if &**path == "/" { "" } else { path });
                for record in store.scan(&from, Some(&to), ReadTier::Disk)? {
                    record?;
                }
            }
        }
    }
    Ok(())
}

impl ZnodeTree {
    /// Returns the parts that a transaction of this session would have to read from the disk; `None` if there are none.
    pub(crate) fn znodes_to_load(
        &mut self,
        transaction_kind: &TransactionKind<'_>,
        session: i64,
    ) -> Option<PrefetchList> {
        // The cache is trimmed before the lookups, so that the znodes found now stay in memory until the transaction is
        // applied. Trimming only after a transaction is applied is not enough: if the request is rejected after these
        // lookups, no transaction follows.
        self.cache.trim(&mut self.acls);
        let mut wants = Vec::new();
        match transaction_kind {
            TransactionKind::CreateSession { .. }
            | TransactionKind::ReattachSession { .. }
            | TransactionKind::JumpAhead { .. }
            | TransactionKind::Error(_) => {}
            TransactionKind::CloseSession => {
                let paths: Vec<String> = self.ephemerals(session).map(str::to_owned).collect();
                paths.iter().for_each(|path| self.want_both(path, &mut wants));
            }
            TransactionKind::DeleteExpired(path) => self.want_both(path, &mut wants),
            TransactionKind::Change(change) => self.want_for(change, &mut wants),
            TransactionKind::Multi(changes) => {
                changes.iter().for_each(|change| self.want_for(change, &mut wants))
            }
        }
        (!wants.is_empty()).then(|| PrefetchList { store: self.store.clone(), wants })
    }

    fn want_for(&mut self, change: &ZnodeChange<'_>, wants: &mut Vec<PrefetchItem>) {
        match change {
            // The name of a sequential znode is known only when the transaction is applied, so it cannot be looked up
            // now. When the transaction is applied, the store's filters usually show that the znode does not exist. A
            // read from disk is necessary only for the few names that the filters cannot rule out.
            ZnodeChange::Create { path, mode, .. } if is_sequential(*mode) => {
                let above = path::above(path);
                self.want(above, wants);
                self.want_quota_of(above, wants);
            }
            ZnodeChange::Create { path, .. } | ZnodeChange::Delete { path, .. } => {
                self.want_both(path, wants)
            }
            ZnodeChange::SetData { path, .. } => {
                self.want(path, wants);
                self.want_quota_of(path, wants);
            }
            ZnodeChange::SetAcl { path, .. } | ZnodeChange::Check { path, .. } => self.want(path, wants),
        }
    }

    /// Looks up a znode that is created or deleted, and its parent, which changes too. Adds them to `wants` if they are
    /// not in memory.
    fn want_both(&mut self, path: &str, wants: &mut Vec<PrefetchItem>) {
        self.want(path::above(path), wants);
        self.want(path, wants);
        self.want_quota_of(path, wants);
    }

    fn want_quota_of(&mut self, path: &str, wants: &mut Vec<PrefetchItem>) {
        for path in self.quotas.znodes_of(path).into_iter().flatten() {
            self.want(&path, wants);
        }
    }

    fn want(&mut self, path: &str, wants: &mut Vec<PrefetchItem>) {
        if self.find(path) == Err(OperationError::WouldBlock) {
            wants.push(PrefetchItem::Znode(path.into()));
        }
    }
}
