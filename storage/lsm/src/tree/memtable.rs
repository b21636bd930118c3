//! [`Memtable`]: sorted keys and values in memory, which no SST contains yet.
//!
//! For each key, a memtable stores the values that batches have written ([`VersionChain`]). There is one writer and any
//! number of readers. Each read is limited to a sequence number, so it never sees only a part of a batch.
//!
//! A memtable starts as one ordered map under a lock, which is enough for most trees. When it grows, it is split into
//! 64 maps by the highest bits of the abbreviated keys ([`KeyAbbreviator`]), so that readers and the writer rarely need
//! the same lock. Keys of tables begin with a token, so they are evenly distributed over the maps. Other keys may be
//! distributed unevenly, which only makes access slower. In measurements, a skip list took three times as long for
//! reads and writes (see `docs/engine.md`).

use std::{
    collections::{BTreeMap, btree_map},
    ops::Bound,
    sync::{
        OnceLock,
        atomic::{
            AtomicBool, AtomicI64, AtomicU64, AtomicUsize,
            Ordering::{Acquire, Release},
        },
    },
};

use bytes::Bytes;
use core_types::{DecodeError, MIN_TIMESTAMP};
use runtime::sync::{Mutex, RwLock, RwLockReadGuard};
use smallvec::SmallVec;

use super::{
    arena::Arena,
    memtable_key::{AbbreviatedKey, KeyAbbreviator, LookupKey, MemtableKey},
    merge_operator::MergeOperator,
    range_tombstones::{DeletionTime, RangeTombstones, TombstoneVersion},
    version_chain::{VersionChain, stripe},
};

/// Values of one key with their sequence numbers. Most keys have one or two values.
pub(crate) type VersionList = SmallVec<[(u64, Bytes); 2]>;

/// Sorted keys and values that no SST contains yet.
#[derive(Debug)]
pub(crate) struct Memtable {
    /// All keys, until they are split into shards.
    few: Shard,
    /// All keys, once they are split. Set while `few` is locked.
    shards: OnceLock<Shards>,
    /// Arena into which small keys and values are copied. There is only one writer, so no thread ever waits for this
    /// lock.
    chunks: Mutex<Arena>,
    deletions: RwLock<Deletions>,
    /// True if `deletions` is not empty. If false, readers need not lock `deletions`.
    has_deletions: AtomicBool,
    bytes: AtomicUsize,
    /// Lowest timestamp of a value; `i64::MAX` if there is none.
    oldest: AtomicI64,
    /// Lowest LSN of a change; `u64::MAX` if there is none.
    first_position: AtomicU64,
    last_position: AtomicU64,
    last_sequence: AtomicU64,
}

type Keys = BTreeMap<MemtableKey, VersionChain>;
type Shard = RwLock<Keys>;

#[derive(Debug)]
struct Shards {
    heads: KeyAbbreviator,
    /// In ascending order of keys.
    maps: Box<[Shard]>,
}

/// The single map or the shards, whichever contains the keys at present.
enum Where<'m> {
    Few(RwLockReadGuard<'m, Keys>),
    Shards(&'m Shards),
}

#[derive(Debug, Default)]
struct Deletions {
    range_tombstones: RangeTombstones,
    /// Memory of the range tombstones, in bytes.
    bytes: isize,
    /// When `bytes` reaches this value, the range tombstones that no reader needs any more are removed.
    fold_at: isize,
}

/// The number of shards is 2 to this power.
const SHARD_BITS: u32 = 6;
/// Number of keys at which a memtable is split into shards.
const FEW: usize = if cfg!(test) { 8 } else { 1024 };

/// Memory of a shared buffer ([`Bytes`]) besides its contents: rounding and header of the allocator, and the reference
/// count.
pub(crate) const SHARED_COST: isize = 48;
/// Memory of a key with one value, in addition to their bytes: one entry in a map whose nodes are 70 % full. The tests
/// in `tests/memory.rs` compare this estimate with the allocator's numbers.
const KEY_COST: isize = (size_of::<(MemtableKey, VersionChain)>() * 10 / 7) as isize;
/// Range tombstones that no reader needs are only removed when all range tombstones together take this many bytes.
const FOLD_BYTES: isize = 4 << 10;

/// Sequence number and LSN of a batch, and a function that returns the sequence numbers of all readers.
#[derive(Clone, Copy)]
pub(crate) struct WriteContext<'w> {
    pub(crate) sequence: u64,
    pub(crate) lsn: u64,
    pub(crate) pinned_sequences: &'w dyn Fn() -> &'w [u64],
}

impl Default for Memtable {
    fn default() -> Memtable {
        Memtable {
            few: Shard::default(),
            shards: OnceLock::new(),
            chunks: Mutex::default(),
            deletions: RwLock::default(),
            has_deletions: AtomicBool::new(false),
            bytes: AtomicUsize::new(0),
            oldest: AtomicI64::new(i64::MAX),
            first_position: AtomicU64::new(u64::MAX),
            last_position: AtomicU64::new(0),
            last_sequence: AtomicU64::new(0),
        }
    }
}

impl Memtable {
    /// Adds a value to `key`. The sequence number must not be lower than in any earlier call. Returns by how many bytes
    /// the memory of the memtable has grown.
    pub(crate) fn put(
        &self,
        rule: &dyn MergeOperator,
        write_context: WriteContext<'_>,
        key: Bytes,
        value: Bytes,
    ) -> Result<isize, DecodeError> {
        let oldest = rule.min_timestamp(&value)?;
        let copy_in = |key: &[u8], value: &[u8]| self.chunks.lock().copy_in(key, value, self.bytes());
        let grown = if let Some(shards) = self.shards.get() {
            let wanted = shards.heads.wanted(&key);
            let mut keys = shards.of(&wanted).write();
            put(&mut keys, (&key, wanted), rule, write_context, value, copy_in)?
        } else {
            let mut keys = self.few.write();
            let grown = put(
                &mut keys,
                (&key, KeyAbbreviator::PLAIN.wanted(&key)),
                rule,
                write_context,
                value,
                copy_in,
            )?;
            if keys.len() >= FEW {
                self.shards.get_or_init(|| Shards::new(std::mem::take(&mut keys)));
            }
            grown
        };
        if oldest < self.min_timestamp() {
            self.oldest.store(oldest, Release);
        }
        self.written(write_context, grown);
        Ok(grown)
    }

    /// Adds a deletion of the keys with `from <= key < to`. The sequence number must not be lower than in any earlier
    /// call. Returns by how many bytes the memory of the memtable has grown.
    pub(crate) fn delete_range(
        &self,
        write_context: WriteContext<'_>,
        from: &[u8],
        to: Option<&[u8]>,
        deletion_time: DeletionTime,
    ) -> isize {
        let mut deletions = self.deletions.write();
        let before = deletions.bytes;
        deletions.bytes += deletions.range_tombstones.add(from, to, (write_context.sequence, deletion_time));
        if deletions.bytes >= deletions.fold_at.max(FOLD_BYTES) {
            let watched = (write_context.pinned_sequences)();
            deletions.range_tombstones.retain_versions(|_, _, versions| last_of_stripes(versions, watched));
            deletions.bytes = deletions.range_tombstones.memory_bytes() as isize;
            deletions.fold_at = 2 * deletions.bytes;
        }
        let grown = deletions.bytes - before;
        drop(deletions);
        self.has_deletions.store(true, Release);
        self.written(write_context, grown);
        grown
    }

    fn written(&self, write_context: WriteContext<'_>, grown: isize) {
        // There is only one writer, so the value does not change between load and store.
        self.bytes.store(self.bytes().wrapping_add_signed(grown), Release);
        if write_context.lsn < self.first_position.load(Acquire) {
            self.first_position.store(write_context.lsn, Release);
        }
        if write_context.lsn > self.last_lsn() {
            self.last_position.store(write_context.lsn, Release);
        }
        self.last_sequence.store(write_context.sequence, Release);
    }

    fn keys(&self) -> Where<'_> {
        if let Some(shards) = self.shards.get() {
            return Where::Shards(shards);
        }
        let few = self.few.read();
        // The keys may have been split while this thread waited for the lock, so `shards` must be checked again. While
        // the lock is held, the keys cannot be split.
        self.shards.get().map_or(Where::Few(few), Where::Shards)
    }

    /// Adds the values of `key` up to `sequence` to `into`, oldest first.
    pub(crate) fn collect(&self, key: &[u8], sequence: u64, into: &mut VersionList) {
        let (wanted, keys) = match self.keys() {
            Where::Shards(shards) => {
                let wanted = shards.heads.wanted(key);
                (wanted, shards.of(&wanted).read())
            }
            Where::Few(few) => (KeyAbbreviator::PLAIN.wanted(key), few),
        };
        if let Some(values) = keys.get(&wanted as &dyn AbbreviatedKey) {
            values.up_to(sequence, into);
        }
    }

    /// Returns up to `limit` keys within the bounds, with their values. Starts at the lower bound, or at the upper
    /// bound if `backward` is true.
    pub(crate) fn chunk(
        &self,
        bounds: (Bound<&[u8]>, Bound<&[u8]>),
        backward: bool,
        limit: usize,
    ) -> Vec<(Bytes, VersionList)> {
        let mut chunk = Vec::new();
        let keys = self.keys();
        let heads = match &keys {
            Where::Shards(shards) => &shards.heads,
            Where::Few(_) => &KeyAbbreviator::PLAIN,
        };
        let wanted = (bounds.0.map(|key| heads.wanted(key)), bounds.1.map(|key| heads.wanted(key)));
        let range = (wanted.1.as_ref().map(as_abbreviated), wanted.0.as_ref().map(as_abbreviated));
        let owned = |(key, values): (&MemtableKey, &VersionChain)| (key.bytes.clone(), values.all());
        let mut add = |keys: &Keys| {
            let found = keys.range::<dyn AbbreviatedKey, _>(range).rev();
            let left = limit - chunk.len();
            if backward {
                chunk.extend(found.rev().take(left).map(owned));
            } else {
                chunk.extend(found.take(left).map(owned));
            }
            chunk.len() < limit
        };
        match keys {
            Where::Few(few) => {
                add(&few);
            }
            Where::Shards(shards) => {
                let first = head_of(&wanted.0).map_or(0, shard_of);
                let last = head_of(&wanted.1).map_or(shards.maps.len() - 1, shard_of);
                let within = &shards.maps[first..=last];
                let mut add = |shard: &Shard| add(&shard.read());
                if backward {
                    within.iter().rev().all(&mut add)
                } else {
                    within.iter().all(&mut add)
                };
            }
        }
        chunk
    }

    /// Returns all keys and values, so that the caller can free them in small steps.
    pub(crate) fn into_keys(self) -> impl Iterator<Item = btree_map::IntoIter<MemtableKey, VersionChain>> {
        let shards = self.shards.into_inner().map(|shards| shards.maps).unwrap_or_default();
        let shards = shards.into_iter().chain([self.few]);
        shards.map(|shard| shard.into_inner().into_iter())
    }

    /// See [`RangeTombstones::deleted_at`].
    pub(crate) fn deleted_at(&self, key: &[u8], sequence: u64) -> i64 {
        if !self.has_deletions.load(Acquire) {
            return MIN_TIMESTAMP;
        }
        self.deletions().range_tombstones.deleted_at(key, sequence)
    }

    pub(crate) fn ranges(&self) -> RangeTombstones {
        self.deletions().range_tombstones.clone()
    }

    /// See [`RangeTombstones::clip_some`].
    pub(crate) fn some_ranges(
        &self,
        from: &[u8],
        to: Option<&[u8]>,
        limit: usize,
    ) -> (RangeTombstones, Option<Bytes>) {
        self.deletions().range_tombstones.clip_some(from, to, limit)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.first_lsn().is_none()
    }

    /// Returns the lowest LSN of a change.
    pub(crate) fn first_lsn(&self) -> Option<u64> {
        Some(self.first_position.load(Acquire)).filter(|&first| first != u64::MAX)
    }

    /// Returns the highest LSN of a change.
    pub(crate) fn last_lsn(&self) -> u64 {
        self.last_position.load(Acquire)
    }

    /// Returns the highest sequence number of a change.
    pub(crate) fn last_sequence(&self) -> u64 {
        self.last_sequence.load(Acquire)
    }

    /// Returns the lowest timestamp of a value; `i64::MAX` if there is none.
    pub(crate) fn min_timestamp(&self) -> i64 {
        self.oldest.load(Acquire)
    }

    /// Returns the estimated memory of the memtable, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Acquire)
    }

    fn deletions(&self) -> RwLockReadGuard<'_, Deletions> {
        self.deletions.read()
    }
}

/// Adds a value to a key in one map; see [`Memtable::put`].
fn put(
    keys: &mut Keys,
    (key, wanted): (&Bytes, LookupKey<'_>),
    rule: &dyn MergeOperator,
    write_context: WriteContext<'_>,
    value: Bytes,
    copy_in: impl FnOnce(&[u8], &[u8]) -> Option<(Bytes, Bytes)>,
) -> Result<isize, DecodeError> {
    // A new key needs two searches: one to find out that the key is new, and one to insert it. The second search is
    // fast, because the same nodes are still in the processor's cache.
    if let Some(values) = keys.get_mut(&wanted as &dyn AbbreviatedKey) {
        return values.push(rule, write_context.sequence, value, write_context.pinned_sequences);
    }
    let bytes = (key.len() + value.len()) as isize + KEY_COST;
    let (cost, in_chunk, (key, value)) = match copy_in(key, &value) {
        Some(copies) => (bytes, true, copies),
        None => (bytes + 2 * SHARED_COST, false, (key.clone(), value)),
    };
    keys.insert(wanted.owned(key), VersionChain::new(write_context.sequence, value, in_chunk));
    Ok(cost)
}

impl Shards {
    /// Distributes keys to shards. Also chooses how keys are abbreviated: without the prefix that the middle three
    /// quarters of the keys share.
    fn new(keys: Keys) -> Shards {
        let nth = |nth: usize| keys.keys().nth_back(nth).map_or(&[][..], |key| &key.bytes);
        let heads = KeyAbbreviator::between(nth(keys.len() / 8), nth(keys.len() - keys.len() / 8 - 1));
        let mut shards: Vec<Vec<(MemtableKey, VersionChain)>> =
            (0..1 << SHARD_BITS).map(|_| Vec::new()).collect();
        for (key, values) in keys {
            let key = heads.key(key.bytes);
            shards[shard_of(key.head())].push((key, values));
        }
        Shards {
            heads,
            maps: shards.into_iter().map(|keys| RwLock::new(keys.into_iter().collect())).collect(),
        }
    }

    /// Returns the shard that a key belongs to.
    fn of(&self, key: &LookupKey<'_>) -> &Shard {
        &self.maps[shard_of(key.head())]
    }
}

fn shard_of(head: u64) -> usize {
    (head >> (u64::BITS - SHARD_BITS)) as usize
}

fn head_of(bound: &Bound<LookupKey<'_>>) -> Option<u64> {
    match bound {
        Bound::Included(wanted) | Bound::Excluded(wanted) => Some(wanted.head()),
        Bound::Unbounded => None,
    }
}

fn as_abbreviated<'k>(lookup_key: &'k LookupKey<'_>) -> &'k dyn AbbreviatedKey {
    lookup_key
}

/// Returns the range tombstones that readers need. `watched` contains the sequence numbers of the readers. If none of
/// these numbers separates two tombstones, only the newer tombstone is needed, because its time is later too.
fn last_of_stripes(versions: &[TombstoneVersion], watched: &[u64]) -> Vec<TombstoneVersion> {
    let stripes = versions.chunk_by(|a, b| stripe(watched, a.0) == stripe(watched, b.0));
    stripes.filter_map(|stripe| stripe.last().copied()).collect()
}
