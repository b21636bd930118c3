//! [`MergeOperator`] defines how the values of a key are merged into one.
//!
//! For each key, a tree stores one value for each batch that wrote the key. Memtables, flushes and compactions merge
//! some of these values, and a read merges the rest. What a reader sees must not depend on when values are merged. So a
//! merge operator must obey six laws:
//!
//! 1. `merge` is associative. `merge` need not be commutative, because the caller always says which value is older.
//! 2. `apply_deletion` distributes over `merge`: `apply_deletion(merge(a, b), t) = merge(apply_deletion(a, t),
//!    apply_deletion(b, t))`, with "nothing" as the neutral element. Two deletions, at `t` and at `u`, have the effect
//!    of the later one. So a deletion removes the same parts of a value, whether the deletion or the value is written
//!    first.
//! 3. `purge(v, horizon)` does not change what readers see. Readers must also see the same result if the rest of `v` is
//!    later merged with other values, older or newer, as long as all their timestamps are at or above
//!    `horizon.before`.
//! 4. If `filter_prefix(k)` returns `p`, it must return `p` for every key that begins with `p`.
//! 5. All functions accept each value that `min_timestamp` accepts. Batches are validated with `min_timestamp` before
//!    they are applied.
//! 6. At the time `lifetime(v).expires_at` or later, `purge` removes the whole value `v` if the horizon allows it for
//!    this time and `lifetime(v).max_timestamp`.

use std::{borrow::Cow, fmt};

use core_types::{CellView, DecodeError};

use super::GcHorizon;

/// Defines the meaning of a tree's values, which are opaque bytes to the tree. The code that writes to the tree chooses
/// the timestamps, which determine what a deletion covers. An implementation must obey the six laws at the top of
/// `merge_operator.rs`.
pub trait MergeOperator: Send + Sync + fmt::Debug {
    /// Merges two values into one. `older` has the lower sequence number.
    fn merge(&self, older: &[u8], newer: &[u8]) -> Result<Vec<u8>, DecodeError>;

    /// Removes all parts of `value` whose timestamps are at or before `deleted_at`. Returns `None` if nothing is left.
    fn apply_deletion<'v>(
        &self,
        value: &'v [u8],
        deleted_at: i64,
    ) -> Result<Option<Cow<'v, [u8]>>, DecodeError>;

    /// Returns the lowest timestamp in `value`. A deletion with an earlier timestamp has no effect on the value.
    fn min_timestamp(&self, value: &[u8]) -> Result<i64, DecodeError>;

    /// Removes from `value` the tombstones and expired cells that may be purged. The caller must ensure that they no
    /// longer hide any other value. Returns `None` if nothing is left of the value.
    fn purge<'v>(&self, value: &'v [u8], gc_horizon: GcHorizon)
    -> Result<Option<Cow<'v, [u8]>>, DecodeError>;

    /// Returns the conditions under which the whole `value` can be purged (see law 6). The store summarizes these
    /// conditions for each SST. So it can delete an SST with only purgeable data without reading it.
    fn lifetime(&self, _value: &[u8]) -> Result<Lifetime, DecodeError> {
        Ok(Lifetime { max_timestamp: i64::MAX, expires_at: None, is_tombstone: false })
    }

    /// Returns whether `value` has only tombstones. A value that cannot be decoded counts as live.
    fn is_tombstone(&self, value: &[u8]) -> bool {
        self.lifetime(value).is_ok_and(|lifetime| lifetime.is_tombstone)
    }

    /// Returns true if a newer value always replaces all older ones, so that timestamps have no meaning.
    ///
    /// The condition of law 3 then applies only to older values. Tombstones may be purged without a GC horizon, as soon
    /// as no older SST may contain the key. Range deletions are rejected.
    fn newest_replaces_all(&self) -> bool {
        false
    }

    /// Returns the prefix of `key` for prefix filters, or `None` if the key has no such prefix. A scan within one
    /// prefix skips SSTs that do not contain this prefix.
    fn filter_prefix<'k>(&self, _key: &'k [u8]) -> Option<&'k [u8]> {
        None
    }
}

/// Conditions under which a whole value can be purged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Lifetime {
    /// Highest timestamp in the value.
    pub max_timestamp: i64,
    /// Time when the last part of the value has died or will expire, in seconds since 1970. `None` if the value never
    /// expires completely.
    pub expires_at: Option<u32>,
    /// True if the value consists of tombstones only.
    pub is_tombstone: bool,
}

impl Lifetime {
    /// Returns the lifetime of one cell.
    pub(crate) fn of(cell: &CellView<'_>) -> Lifetime {
        let is_tombstone = cell.value.is_none();
        let dies = is_tombstone || cell.expires_at_seconds != 0;
        let expires_at = dies.then_some(cell.expires_at_seconds);
        Lifetime { max_timestamp: cell.timestamp, expires_at, is_tombstone }
    }
}
