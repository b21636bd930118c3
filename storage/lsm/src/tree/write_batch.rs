//! [`WriteBatch`]: changes to any number of trees. Readers see either all changes of a batch or none.

use bytes::Bytes;

use super::range_tombstones::DeletionTime;

/// Identifies a tree of an LSM store. While a store is open, the id of a dropped tree must not be used again, because
/// the row cache may still contain values of the dropped tree.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TreeId(pub u64);

/// Changes that are applied together, in the order in which they were added.
#[derive(Clone, Debug, Default)]
pub struct WriteBatch {
    pub(crate) changes: Vec<(TreeId, WriteOp)>,
}

/// A change to one tree.
#[derive(Clone, Debug)]
pub(crate) enum WriteOp {
    Put { key: Bytes, value: Bytes },
    DeleteRange { from: Bytes, to: Option<Bytes>, deletion_time: DeletionTime },
}

impl WriteBatch {
    /// Creates an empty batch.
    pub fn new() -> WriteBatch {
        WriteBatch::default()
    }

    /// Merges `value` into the value of `key`. To delete a key, write a tombstone, if the tree's merge operator
    /// supports tombstones.
    pub fn put(&mut self, tree: TreeId, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.changes.push((tree, WriteOp::Put { key: key.into(), value: value.into() }));
    }

    /// Works like [`WriteBatch::put`], for a key and a value in one buffer. The first `key_bytes` bytes of `joined` are
    /// the key. A common buffer halves the number of allocations, which another thread has to free later.
    pub fn put_contiguous(&mut self, tree: TreeId, joined: Vec<u8>, key_bytes: usize) {
        let mut value = Bytes::from(joined);
        let key = value.split_to(key_bytes);
        self.put(tree, key, value);
    }

    /// Deletes all values of keys with `from <= key < to` whose timestamps are not later than that of `deletion_time`.
    /// Without `to`, the range has no end. The deletion also covers such values if they are written later.
    pub fn delete_range(
        &mut self,
        tree: TreeId,
        from: impl Into<Bytes>,
        to: Option<Bytes>,
        deletion_time: impl Into<DeletionTime>,
    ) {
        let from = from.into();
        let deletion_time = deletion_time.into();
        self.changes.push((tree, WriteOp::DeleteRange { from, to, deletion_time }));
    }
}
