//! The tree of znodes, to which transactions are applied one after the other.
//!
//! [`ZnodeTree`] checks each operation in the order of ZooKeeper's `PrepRequestProcessor`, because clients see the
//! first check that fails. The operations of a multi run one after the other. If an operation fails, the undo log
//! ([`undo_log`]) reverts the whole multi.
//!
//! The state store holds every znode under a key made from its path ([`encoding`]). Memory holds the recently used
//! znodes ([`znode_cache`]) and an index of the znodes that expire ([`expiring_znodes`]) or have quotas. To find a
//! znode that is not in memory, the tree reads the store, which may have to wait for the disk. A caller that must not
//! wait gets [`OperationError::WouldBlock`]. The caller then has the missing znodes loaded into the store's memory by a
//! thread that may wait ([`mod@prefetch`]), and tries again.

mod encoding;
mod expired;
mod expiring_znodes;
mod lookup;
mod operation_error;
mod prefetch;
mod scan;
mod subtree_count;
mod undo_log;
mod znode;
mod znode_cache;

use std::{borrow::Cow, sync::Arc};

use api::{ReadTier, StateStore};
use core_types::Error;

pub(crate) use self::{
    operation_error::OperationError,
    prefetch::{PrefetchItem, PrefetchList, prefetch},
    subtree_count::SubtreeCount,
    znode::Znode,
    znode_cache::SlotIndex,
};

#[cfg(test)]
pub(crate) use self::encoding::node_key;

use self::{
    expiring_znodes::ExpiringZnodes,
    undo_log::{UndoLog, UndoStep},
    znode_cache::ZnodeCache,
};
use crate::{
    acl::{self, Acl, AclTable},
    auth::AuthId,
    ephemeral_type::EphemeralType,
    errors::ErrorCode,
    path,
    quota::{self, QuotaDelta, Quotas},
    wire::{
        reply::{EventKind, Stat},
        request::{Ace, CreateForm, is_sequential},
    },
};

/// Maximum length of a path, in bytes. A key of the store is slightly longer than the path.
pub(crate) const MAX_PATH_BYTES: usize = 60_000;

/// Maximum length of a znode's data, in bytes. A value of the store also holds the other fields of the znode.
const MAX_DATA_BYTES: usize = 7 << 20;

/// Describes the transaction that an operation belongs to: its zxid, its time and its client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TransactionContext<'a> {
    pub(crate) zxid: i64,
    /// Time of the transaction in milliseconds since 1970, by the proposer's clock.
    pub(crate) time_ms: i64,
    /// Session that sent the request.
    pub(crate) session: i64,
    /// Authentication ids of the client.
    pub(crate) ids: &'a [AuthId<'a>],
    /// True if hard limits of quotas are enforced.
    pub(crate) enforces_quotas: bool,
}

impl TransactionContext<'_> {
    /// Fails unless `acl` grants `perms` to the client.
    fn check(&self, acl: &Acl, perms: i32) -> Result<(), ErrorCode> {
        acl.check(perms, self.ids.iter().copied())
    }
}

/// A change of a znode that may trigger watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ZnodeEvent<'a> {
    /// Kind of the change: created, deleted or data changed.
    pub(crate) kind: EventKind,
    pub(crate) path: Cow<'a, str>,
    /// ACL of the znode. Watchers without read permission must not learn of the event.
    pub(crate) acl: Acl,
    /// ACL of the parent, if the change added or removed a child.
    pub(crate) parent_acl: Option<Acl>,
}

/// Collects the side effects of operations: the events for watches.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct TreeEffects<'a> {
    /// Changes that may trigger watches, in order.
    pub(crate) events: Vec<ZnodeEvent<'a>>,
    /// True if this node has no watches, so that events need not be recorded.
    pub(crate) is_unwatched: bool,
}

impl<'a> TreeEffects<'a> {
    /// Records an event, unless this node has no watches.
    fn note(&mut self, event: impl FnOnce() -> ZnodeEvent<'a>) {
        if !self.is_unwatched {
            self.events.push(event());
        }
    }
}

/// Parameters of a znode to be created.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewZnode<'a> {
    /// Path of the znode; for a sequential znode, without the sequence number.
    pub(crate) path: &'a str,
    pub(crate) data: Option<&'a [u8]>,
    /// ACL as the client sent it.
    pub(crate) acl: &'a [Ace<'a>],
    /// Create mode as the client sent it.
    pub(crate) mode: i32,
    /// Kind of create request that the client sent.
    pub(crate) form: CreateForm,
}

/// Returns the type of a new znode, and whether its name gets a sequence number. As in ZooKeeper, the kind of request
/// takes precedence over the create mode: a plain `create` with the mode of a container makes a persistent znode.
fn lifetime(mode: i32, form: CreateForm, session: i64) -> Result<(EphemeralType, bool), ErrorCode> {
    let has_ttl = matches!(mode, 5 | 6);
    let lifetime = match (mode, form) {
        (0..=4, CreateForm::Container) => Some(EphemeralType::Container),
        (1 | 3, CreateForm::Plain | CreateForm::WithStat) => Some(EphemeralType::Session(session)),
        (0..=4, CreateForm::Plain | CreateForm::WithStat) => Some(EphemeralType::Forever),
        (_, CreateForm::Ttl(ms)) if has_ttl => EphemeralType::ttl(ms),
        _ => None,
    };
    Ok((lifetime.ok_or(ErrorCode::BAD_ARGUMENTS)?, is_sequential(mode)))
}

/// Returns the version that follows `current`. Fails unless `expected` is `current` or -1, which means any version. The
/// result is never -1, because clients could not ask for that version (ZOOKEEPER-4743).
fn next_version(current: i32, expected: i32) -> Result<i32, ErrorCode> {
    if expected != -1 && expected != current {
        return Err(ErrorCode::BAD_VERSION);
    }
    Ok(match current.wrapping_add(1) {
        -1 => 0,
        next => next,
    })
}

/// Fails unless the path fits into a key of the store, and the data into a value. ZooKeeper has no such limits, only
/// the maximum message size, which the operator chooses.
fn fits(path: &str, data: Option<&[u8]>) -> Result<(), ErrorCode> {
    let fits = path.len() <= MAX_PATH_BYTES && data.is_none_or(|data| data.len() <= MAX_DATA_BYTES);
    if fits { Ok(()) } else { Err(ErrorCode::BAD_ARGUMENTS) }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TreeSize {
    /// Number of znodes, including the root.
    pub(crate) znodes: u64,
    /// Bytes of all paths and data.
    pub(crate) bytes: u64,
}

/// The tree of znodes; see the [module](self).
pub(crate) struct ZnodeTree {
    store: Arc<dyn StateStore>,
    cache: ZnodeCache,
    expiring_znodes: ExpiringZnodes,
    /// Index of the znodes that have quotas.
    pub(crate) quotas: Quotas,
    size: TreeSize,
    /// Shared ACLs of the znodes in memory.
    acls: AclTable,
    /// Undo log since [`ZnodeTree::begin_undo`]; `None` outside a multi.
    undo_log: Option<UndoLog>,
    /// Says whether lookups may wait for the disk.
    tier: ReadTier,
    /// Reused buffer for encoded keys.
    key: Vec<u8>,
}

impl ZnodeTree {
    /// Creates the tree as it is before the first transaction. `store` must be empty. The znodes in memory take about
    /// `cache_bytes`.
    pub(crate) fn new(store: Arc<dyn StateStore>, cache_bytes: usize) -> ZnodeTree {
        let mut tree = ZnodeTree::bare(store, cache_bytes);
        let root = tree.cache.put("", Znode::empty(Acl::open()));
        tree.size.znodes = 1;
        tree.cache.touch(root);
        let zookeeper = tree.attach(root, "/zookeeper", Znode::empty(Acl::open()));
        // ZooKeeper creates this znode with ACL version -1 too.
        let config = Znode { aversion: -1, ..Znode::empty(Acl::read_only()) };
        tree.attach(zookeeper, "/zookeeper/config", config);
        tree.attach(zookeeper, path::QUOTA, Znode::empty(Acl::open()));
        tree
    }

    /// Opens the tree in `store`, which has the given size. Reads only the permanent znodes, and the index of the
    /// znodes that expire or have quotas.
    pub(crate) fn restore(
        store: Arc<dyn StateStore>,
        cache_bytes: usize,
        size: TreeSize,
    ) -> Result<ZnodeTree, Error> {
        let mut tree = ZnodeTree::bare(store, cache_bytes);
        tree.size = size;
        tree.expiring_znodes = ExpiringZnodes::restore(&*tree.store)?;
        for (from, to) in [encoding::children_keys(path::QUOTA), encoding::deeper_keys(path::QUOTA)] {
            for record in tree.store.scan(&from, Some(&to), ReadTier::Disk)? {
                tree.quotas.note(&encoding::path_of(&record?.0)?);
            }
        }
        // Other code relies on the permanent znodes, so it is corruption if one is missing.
        tree.tier = ReadTier::Disk;
        for path in path::PERMANENT {
            tree.find(path)?.ok_or_else(|| Error::corrupt("a permanent znode is missing"))?;
        }
        tree.tier = ReadTier::Memory;
        Ok(tree)
    }

    fn bare(store: Arc<dyn StateStore>, cache_bytes: usize) -> ZnodeTree {
        ZnodeTree {
            store,
            cache: ZnodeCache::new(cache_bytes),
            expiring_znodes: ExpiringZnodes::default(),
            quotas: Quotas::default(),
            size: TreeSize::default(),
            acls: AclTable::default(),
            undo_log: None,
            tier: ReadTier::Memory,
            key: Vec::new(),
        }
    }

    pub(crate) fn size(&self) -> TreeSize {
        self.size
    }

    pub(crate) fn ephemeral_len(&self) -> usize {
        self.expiring_znodes.ephemeral_len()
    }

    /// Returns the sessions that own ephemeral znodes.
    pub(crate) fn owners(&self) -> impl ExactSizeIterator<Item = i64> {
        self.expiring_znodes.owners()
    }

    /// Returns the approximate memory use, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.cache.bytes() + self.acls.memory_bytes() + self.expiring_znodes.memory_bytes()
    }

    /// Creates a znode and returns its path. The path of a sequential znode includes the new sequence number.
    pub(crate) fn create<'a>(
        &mut self,
        transaction_context: TransactionContext<'_>,
        new_znode: NewZnode<'a>,
        tree_effects: &mut TreeEffects<'a>,
    ) -> Result<Cow<'a, str>, OperationError> {
        let (lifetime, sequential) = lifetime(new_znode.mode, new_znode.form, transaction_context.session)?;
        let (parent_path, _) = path::split(new_znode.path)?;
        let acl = Acl::from_entries(new_znode.acl, transaction_context.ids)?;
        let parent = self.find(parent_path)?.ok_or(ErrorCode::NO_NODE)?;
        let parent_znode = self.node(parent);
        transaction_context.check(&parent_znode.acl, acl::CREATE)?;
        let path = if sequential {
            // Java's "%010d" and this format agree on negative numbers, which the counter reaches when it wraps around.
            Cow::Owned(format!("{}{:010}", new_znode.path, parent_znode.creations))
        } else {
            Cow::Borrowed(new_znode.path)
        };
        path::validate(&path)?;
        fits(&path, new_znode.data)?;
        let has_ephemeral_parent = matches!(parent_znode.lifetime(), EphemeralType::Session(_));
        if self.find(&path)?.is_some() {
            return Err(ErrorCode::NODE_EXISTS.into());
        }
        if has_ephemeral_parent {
            return Err(ErrorCode::NO_CHILDREN_FOR_EPHEMERALS.into());
        }
        let quota_delta = QuotaDelta::made(new_znode.data);
        quota::check(self, transaction_context, &path, quota_delta)?;
        let parent_znode = self.node(parent);
        tree_effects.note(|| ZnodeEvent {
            kind: EventKind::Created,
            path: path.clone(),
            acl: acl.clone(),
            parent_acl: Some(parent_znode.acl.clone()),
        });
        let znode = Znode {
            data: new_znode.data.map(Box::from),
            czxid: transaction_context.zxid,
            mzxid: transaction_context.zxid,
            pzxid: transaction_context.zxid,
            ctime: transaction_context.time_ms,
            mtime: transaction_context.time_ms,
            owner: lifetime.owner(),
            ..Znode::empty(acl)
        };
        self.remember(lifetime, &path);
        let slot_index = self.attach(parent, &path, znode);
        let parent_znode = self.cache.node_mut(parent);
        let (creations, pzxid) = (parent_znode.creations, parent_znode.pzxid);
        parent_znode.creations = creations.wrapping_add(1);
        parent_znode.pzxid = transaction_context.zxid;
        self.record(|| UndoStep::Create { parent, slot_index, creations, pzxid });
        quota::count(self, &path, quota_delta)?;
        Ok(path)
    }

    /// Deletes a znode at the request of a client.
    pub(crate) fn delete<'a>(
        &mut self,
        transaction_context: TransactionContext<'_>,
        path: &'a str,
        version: i32,
        tree_effects: &mut TreeEffects<'a>,
    ) -> Result<(), OperationError> {
        let (parent_path, _) = path::split(path)?;
        if path::is_permanent(path) {
            return Err(ErrorCode::BAD_ARGUMENTS.into());
        }
        let parent = self.find(parent_path)?.ok_or(ErrorCode::NO_NODE)?;
        transaction_context.check(&self.node(parent).acl, acl::DELETE)?;
        let slot_index = self.find(path)?.ok_or(ErrorCode::NO_NODE)?;
        let node = self.node(slot_index);
        next_version(node.version, version)?;
        if node.children != 0 {
            return Err(ErrorCode::NOT_EMPTY.into());
        }
        self.remove(parent, slot_index, Cow::Borrowed(path), transaction_context.zxid, tree_effects)
    }

    /// Sets the data of a znode and returns its new Stat.
    pub(crate) fn set_data<'a>(
        &mut self,
        transaction_context: TransactionContext<'_>,
        path: &'a str,
        data: Option<&[u8]>,
        version: i32,
        tree_effects: &mut TreeEffects<'a>,
    ) -> Result<Stat, OperationError> {
        path::validate(path)?;
        let slot_index = self.find(path)?.ok_or(ErrorCode::NO_NODE)?;
        let node = self.node(slot_index);
        transaction_context.check(&node.acl, acl::WRITE)?;
        let quota_delta = QuotaDelta::replaced(node.data_len(), data);
        quota::check(self, transaction_context, path, quota_delta)?;
        let node = self.node(slot_index);
        let next = next_version(node.version, version)?;
        fits(path, data)?;
        self.put_data(slot_index, data.map(Box::from));
        let node = self.cache.node_mut(slot_index);
        node.version = next;
        node.mzxid = transaction_context.zxid;
        node.mtime = transaction_context.time_ms;
        let stat = node.stat();
        tree_effects.note(|| ZnodeEvent {
            kind: EventKind::DataChanged,
            path: Cow::Borrowed(path),
            acl: node.acl.clone(),
            parent_acl: None,
        });
        quota::count(self, path, quota_delta)?;
        Ok(stat)
    }

    /// Replaces the data of a znode, if the znode exists, without a new version, a new time or an event. The server
    /// uses this for data that it maintains itself, such as the usage of quotas.
    pub(crate) fn rewrite(&mut self, path: &str, data: String) -> Result<(), OperationError> {
        if let Some(slot_index) = self.find(path)? {
            self.put_data(slot_index, Some(data.into_bytes().into()));
        }
        Ok(())
    }

    /// Replaces the data of a znode and records the previous state in the undo log.
    fn put_data(&mut self, slot_index: SlotIndex, data: Option<Box<[u8]>>) {
        self.cache.touch(slot_index);
        let previous = self.set_bytes(slot_index, data);
        let node = self.cache.node(slot_index);
        let (mzxid, mtime, version) = (node.mzxid, node.mtime, node.version);
        self.record(|| UndoStep::SetData { slot_index, data: previous, mzxid, mtime, version });
    }

    /// Replaces the data of a znode and returns the previous data.
    fn set_bytes(&mut self, slot_index: SlotIndex, data: Option<Box<[u8]>>) -> Option<Box<[u8]>> {
        let node = self.cache.node_mut(slot_index);
        let previous_bytes = node.data_len() as u64;
        let previous = std::mem::replace(&mut node.data, data);
        self.size.bytes =
            self.size.bytes.saturating_sub(previous_bytes).saturating_add(node.data_len() as u64);
        self.cache.update_memory_bytes(slot_index);
        previous
    }

    /// Sets the ACL of a znode and returns its new Stat. Fails unless `version` is the current ACL version or -1.
    pub(crate) fn set_acl(
        &mut self,
        transaction_context: TransactionContext<'_>,
        path: &str,
        entries: &[Ace<'_>],
        version: i32,
    ) -> Result<Stat, OperationError> {
        path::validate(path)?;
        let acl = Acl::from_entries(entries, transaction_context.ids)?;
        let slot_index = self.find(path)?.ok_or(ErrorCode::NO_NODE)?;
        let node = self.node(slot_index);
        transaction_context.check(&node.acl, acl::ADMIN)?;
        let aversion = next_version(node.aversion, version)?;
        let acl = self.acls.intern(acl);
        let node = self.cache.node_mut(slot_index);
        node.aversion = aversion;
        let previous = std::mem::replace(&mut node.acl, acl);
        let stat = node.stat();
        self.acls.release(&previous);
        self.cache.touch(slot_index);
        Ok(stat)
    }

    /// Fails unless the znode exists, is readable for the client, and has this version; -1 means any version.
    pub(crate) fn check(
        &mut self,
        transaction_context: TransactionContext<'_>,
        path: &str,
        version: i32,
    ) -> Result<(), OperationError> {
        path::validate(path)?;
        let slot_index = self.find(path)?.ok_or(ErrorCode::NO_NODE)?;
        let node = self.node(slot_index);
        transaction_context.check(&node.acl, acl::READ)?;
        Ok(next_version(node.version, version).map(drop)?)
    }

    /// Deletes a container or a znode with a time to live, if it has expired.
    pub(crate) fn delete_expired<'a>(
        &mut self,
        transaction_context: TransactionContext<'_>,
        path: &'a str,
        tree_effects: &mut TreeEffects<'a>,
    ) -> Result<(), OperationError> {
        let slot_index = self.find(path)?.ok_or(ErrorCode::NO_NODE)?;
        // The znode may have got a child or new data since the transaction was proposed.
        if !self.node(slot_index).is_expired(transaction_context.time_ms) {
            return Err(ErrorCode::BAD_VERSION.into());
        }
        let parent = self.find(path::above(path))?.ok_or_else(orphan)?;
        self.remove(parent, slot_index, Cow::Borrowed(path), transaction_context.zxid, tree_effects)
    }

    /// Returns the paths of a session's ephemeral znodes, in order.
    pub(crate) fn ephemerals(&self, session: i64) -> impl Iterator<Item = &str> {
        self.expiring_znodes.ephemerals(session)
    }

    /// Deletes the ephemeral znodes of a session, in the order of their paths.
    pub(crate) fn remove_ephemerals<'a>(
        &mut self,
        session: i64,
        zxid: i64,
        tree_effects: &mut TreeEffects<'a>,
    ) -> Result<(), OperationError> {
        let paths: Vec<String> = self.expiring_znodes.ephemerals(session).map(str::to_owned).collect();
        for path in paths {
            let parent = self.find(path::above(&path))?.ok_or_else(orphan)?;
            let slot_index = self.find(&path)?.ok_or_else(orphan)?;
            self.remove(parent, slot_index, Cow::Owned(path), zxid, tree_effects)?;
        }
        Ok(())
    }

    /// Removes a znode without children, and records the event.
    fn remove<'a>(
        &mut self,
        parent: SlotIndex,
        slot_index: SlotIndex,
        path: Cow<'a, str>,
        zxid: i64,
        tree_effects: &mut TreeEffects<'a>,
    ) -> Result<(), OperationError> {
        let node = self.detach(parent, slot_index);
        self.forget(node.lifetime(), &path);
        let quota_delta = QuotaDelta::removed(node.data_len());
        let parent_znode = self.cache.node_mut(parent);
        let pzxid = std::mem::replace(&mut parent_znode.pzxid, zxid);
        let acls = (!tree_effects.is_unwatched).then(|| (node.acl.clone(), parent_znode.acl.clone()));
        self.record(|| UndoStep::Delete { parent, slot_index, znode: Box::new(node), pzxid });
        quota::count(self, &path, quota_delta)?;
        if let Some((acl, parent_acl)) = acls {
            tree_effects.note(|| ZnodeEvent {
                kind: EventKind::Deleted,
                path,
                acl,
                parent_acl: Some(parent_acl),
            });
        }
        Ok(())
    }

    /// Adds a znode to the index of expiring znodes and to the index of quotas, if the znode belongs there.
    fn remember(&mut self, ephemeral_type: EphemeralType, path: &str) {
        self.quotas.note(path);
        self.expiring_znodes.remember(ephemeral_type, path);
    }

    /// Reverts [`ZnodeTree::remember`].
    fn forget(&mut self, ephemeral_type: EphemeralType, path: &str) {
        self.quotas.forget(path);
        self.expiring_znodes.forget(ephemeral_type, path);
    }

    /// Adds a znode at `path` below `parent`, and updates the parent's children.
    fn attach(&mut self, parent: SlotIndex, path: &str, mut znode: Znode) -> SlotIndex {
        znode.acl = self.acls.intern(znode.acl);
        // Only a damaged state can make these counters overflow. The counters saturate, because an overflow would end
        // the process.
        self.size.znodes = self.size.znodes.saturating_add(1);
        self.size.bytes = self.size.bytes.saturating_add((path.len() + znode.data_len()) as u64);
        let slot_index = self.cache.put(path, znode);
        self.cache.node_mut(parent).children += 1;
        self.cache.change_name(parent, last_name(path), true);
        self.cache.touch(slot_index);
        self.cache.touch(parent);
        slot_index
    }

    /// Removes a znode from `parent` and returns it. Reverts [`ZnodeTree::attach`].
    fn detach(&mut self, parent: SlotIndex, slot_index: SlotIndex) -> Znode {
        let node = self.cache.take(slot_index);
        self.acls.release(&node.acl);
        let path = self.cache.slot(slot_index).path.clone();
        self.size.znodes = self.size.znodes.saturating_sub(1);
        self.size.bytes = self.size.bytes.saturating_sub((path.len() + node.data_len()) as u64);
        let parent_znode = self.cache.node_mut(parent);
        parent_znode.children = parent_znode.children.saturating_sub(1);
        if parent_znode.children == 0 && parent_znode.lifetime().expires() {
            let parent_path = self.cache.slot(parent).path.clone();
            self.expiring_znodes.look_at(&parent_path, 0);
        }
        self.cache.change_name(parent, last_name(&path), false);
        self.cache.touch(slot_index);
        self.cache.touch(parent);
        node
    }
}

fn last_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

fn orphan() -> OperationError {
    OperationError::Failed(Error::corrupt("an expiring znode or its parent is missing"))
}
