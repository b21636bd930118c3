//! [`BlockCache`] keeps verified blocks in memory, within a budget in bytes.
//!
//! While there is free space, the cache admits every block that is read. When the cache is full, it admits only blocks
//! that were also requested shortly before. The [`AdmissionFilter`] remembers the keys of these requests. The filter
//! has room for about as many keys as a full cache has blocks.
//!
//! Cached blocks are evicted in the order in which they were added (FIFO). Each use gives a block an extra turn in the
//! eviction queue, up to three. With these rules, a scan of all data does not evict blocks in use, a lookup only has to
//! change a counter, and a full cache does not insert blocks that are requested only once. The price is that a full
//! cache admits a block only after it was read from the disk twice.
//!
//! S3-FIFO (Yang et al., SOSP 2023) was slower in measurements, for two reasons. First, it admits every block, into a
//! small queue before the main queue. If random reads cover more data than fits into the cache, blocks constantly enter
//! and leave the small queue, which took a tenth of the time of these reads. Second, it remembers as many evicted keys
//! as the main queue has entries. Merged rows are small, so a queue that contains rows has many entries. S3-FIFO then
//! remembered every block, admitted it on its next read, and evicted rows for it.
//!
//! There are up to 16 shards, selected by the hash of the key, each with its own lock. (The crate `quick_cache` is
//! similar, but its hash function is seeded randomly in each process. Runs of the simulator would not be repeatable.)

use std::{
    collections::{HashMap, VecDeque},
    hash::{BuildHasherDefault, Hasher},
};

use bytes::Bytes;
use runtime::{
    request_memory,
    sync::{Mutex, MutexGuard},
};

use super::admission_filter::AdmissionFilter;

/// File id and offset of a block, or the key that `row_cache` gives to a merged row.
type CacheKey = (u64, u64);

/// Memory of a cached block in addition to its contents, in bytes: the [`Bytes`] value, and the entries in the map and
/// the queue.
const ENTRY_COST: usize = 128;
/// Minimum budget of a shard, in bytes. Smaller shards would not be worth the additional locks.
const PART_BYTES: usize = 4 << 20;
const MAX_PARTS: usize = 16;
/// Maximum value of [`Entry::uses`]. For each counted use, a block gets another turn in the eviction queue.
const MAX_USES: u8 = 3;
/// The admission filter remembers one key for each `BYTES_A_NAME` bytes of the cache budget.
const BYTES_A_NAME: usize = if cfg!(test) { 128 } else { 4 << 10 };

#[derive(Debug)]
pub(crate) struct BlockCache {
    parts: Vec<Mutex<CacheShard>>,
    /// Remembers the keys of blocks that were requested but not admitted.
    admission: AdmissionFilter,
}

impl BlockCache {
    pub(crate) fn new(budget_bytes: usize) -> BlockCache {
        let count = (budget_bytes / PART_BYTES).clamp(1, MAX_PARTS);
        let shard = || Mutex::new(CacheShard { budget_bytes: budget_bytes / count, ..CacheShard::default() });
        let admission = AdmissionFilter::of(budget_bytes.div_ceil(BYTES_A_NAME));
        BlockCache { parts: (0..count).map(|_| shard()).collect(), admission }
    }

    fn shard(&self, key: CacheKey) -> MutexGuard<'_, CacheShard> {
        // The upper bits select the shard, because the shard's map uses the lower ones.
        lock(&self.parts[(mix(key) >> 32) as usize % self.parts.len()])
    }

    pub(crate) fn get(&self, file_id: u64, offset: u64) -> Option<Bytes> {
        let mut shard = self.shard((file_id, offset));
        let entry = shard.entries.get_mut(&(file_id, offset))?;
        entry.uses = (entry.uses + 1).min(MAX_USES);
        Some(entry.block.clone())
    }

    /// Adds a block that was read from the disk, if it is admitted.
    pub(crate) fn put(&self, file_id: u64, offset: u64, block: &Bytes) {
        let key = (file_id, offset);
        let hash = mix((file_id, offset));
        if !self.shard(key).put(key, block, self.admission.contains(hash)) {
            self.admission.insert(hash);
        }
    }

    /// Returns the block of an entry that the caller wants to update, and subtracts one use from the entry's counter.
    /// If the counter is 0, the entry was not used recently, so updating it is not worthwhile. In this case, the entry
    /// is emptied, and the result is `None`.
    pub(crate) fn take_if_hot(&self, key: CacheKey) -> Option<Bytes> {
        let mut shard = self.shard(key);
        let entry = shard.entries.get_mut(&key).filter(|entry| !entry.block.is_empty())?;
        if entry.uses > 0 {
            entry.uses -= 1;
            return Some(entry.block.clone());
        }
        shard.exchange(key, Bytes::new());
        None
    }

    /// Adds an entry, or replaces the entry with the same key, if `is_current` returns true. `is_current` runs under
    /// the same lock as [`BlockCache::replace_if_present`]. The entry need not pass the admission filter, because the
    /// caller knows that it is used repeatedly. A new entry starts with one extra turn in the eviction queue.
    pub(crate) fn replace(&self, key: CacheKey, block: Bytes, is_current: impl FnOnce() -> bool) {
        let mut shard = self.shard(key);
        if !is_current() {
            return;
        }
        if shard.entries.contains_key(&key) {
            shard.exchange(key, block);
        } else {
            shard.insert(key, Entry { block, uses: 1 });
        }
    }

    /// Replaces the block of the entry with this key, if there is one. An empty `block` frees the memory of the old
    /// block. The entry keeps its position in the eviction queue, so an entry that is emptied and filled repeatedly
    /// appears only once in the queue.
    pub(crate) fn replace_if_present(&self, key: CacheKey, block: Bytes) {
        self.shard(key).exchange(key, block);
    }

    /// Removes the blocks of a deleted file.
    pub(crate) fn evict_file(&self, file_id: u64) {
        for shard in &self.parts {
            shard.lock().evict_file(file_id);
        }
    }

    /// Returns the memory of all entries, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.parts.iter().map(|shard| shard.lock().bytes).sum()
    }
}

fn lock(cache_shard: &Mutex<CacheShard>) -> MutexGuard<'_, CacheShard> {
    // A shard is still usable after a panic. At worst, its byte count is wrong.
    cache_shard.lock()
}

#[derive(Debug)]
struct Entry {
    block: Bytes,
    uses: u8,
}

impl Entry {
    fn bytes(&self) -> usize {
        self.block.len() + ENTRY_COST
    }
}

/// A part of the cache with its own lock. The queue determines which entry is evicted next, and the map finds entries
/// by key.
#[derive(Debug, Default)]
struct CacheShard {
    budget_bytes: usize,
    entries: HashMap<CacheKey, Entry, BuildHasherDefault<CacheKeyHasher>>,
    /// Keys in the order of eviction.
    queue: VecDeque<CacheKey>,
    bytes: usize,
}

impl CacheShard {
    /// Adds a block if there is free space, or if the admission filter knows its key (`is_known`). Returns false if the
    /// block is not cached afterwards.
    fn put(&mut self, key: CacheKey, block: &Bytes, is_known: bool) -> bool {
        if let Some(entry) = self.entries.get_mut(&key) {
            // Two readers missed the same block at the same time.
            entry.uses = (entry.uses + 1).min(MAX_USES);
            return true;
        }
        let entry = Entry { block: block.clone(), uses: 0 };
        let fits = is_known || self.bytes + entry.bytes() <= self.budget_bytes;
        fits && self.insert(key, entry)
    }

    /// Adds an entry that is not cached yet, unless it alone exceeds the budget.
    fn insert(&mut self, key: CacheKey, entry: Entry) -> bool {
        if entry.bytes() > self.budget_bytes {
            return false;
        }
        // The cache has its own budget, so its blocks do not count for the request that has read or evicted them.
        request_memory::exclude(entry.bytes().cast_signed());
        self.bytes += entry.bytes();
        self.queue.push_back(key);
        self.entries.insert(key, entry);
        self.shrink();
        true
    }

    /// Replaces the block of an entry, if there is one.
    fn exchange(&mut self, key: CacheKey, block: Bytes) {
        let Some(entry) = self.entries.get_mut(&key) else { return };
        request_memory::exclude(block.len().cast_signed() - entry.block.len().cast_signed());
        self.bytes -= entry.bytes();
        entry.block = block;
        self.bytes += entry.bytes();
        self.shrink();
    }

    fn shrink(&mut self) {
        while self.bytes > self.budget_bytes {
            let key = self.queue.pop_front().expect("a shard above its budget has entries");
            let entry = self.entries.get_mut(&key).expect("each key in the queue has an entry");
            if entry.uses > 0 {
                entry.uses -= 1;
                self.queue.push_back(key);
            } else {
                request_memory::exclude(-entry.bytes().cast_signed());
                self.bytes -= entry.bytes();
                self.entries.remove(&key);
            }
        }
    }

    fn evict_file(&mut self, file_id: u64) {
        let of_file = |key: &CacheKey| key.0 == file_id;
        self.queue.retain(|key| {
            if of_file(key) {
                let entry = self.entries.remove(key).expect("each key in the queue has an entry");
                self.bytes -= entry.bytes();
            }
            !of_file(key)
        });
    }
}

fn mix((file_id, offset): CacheKey) -> u64 {
    let product = u128::from(file_id ^ 0x243f_6a88_85a3_08d3) * u128::from(offset ^ 0x1319_8a2e_0370_7344);
    product as u64 ^ (product >> 64) as u64
}

/// Hashes cache keys, with the same result in every process. The hash function does not protect against keys that were
/// chosen to collide.
#[derive(Debug, Default)]
struct CacheKeyHasher(u64);

impl Hasher for CacheKeyHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("a cache key consists of two numbers")
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = mix((self.0, number));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(len: usize) -> Bytes {
        Bytes::from(vec![1; len])
    }

    const ONE: usize = 100 + ENTRY_COST;

    /// Reads a block through the cache. Returns true if it was cached.
    fn read(cache: &BlockCache, file_id: u64, offset: u64) -> bool {
        let found = cache.get(file_id, offset).is_some();
        if !found {
            cache.put(file_id, offset, &block(100));
        }
        found
    }

    #[test]
    fn a_scan_does_not_evict_blocks_in_use() {
        let cache = BlockCache::new(100 * ONE);
        for offset in 0..100 {
            assert!(!read(&cache, 1, offset));
            assert!(offset >= 80 || read(&cache, 1, offset), "there is room");
        }
        for offset in 0..10_000 {
            assert!(!read(&cache, 2, offset));
        }
        let kept = (0..80).filter(|&offset| cache.get(1, offset).is_some()).count();
        assert_eq!(kept, 80, "each block was used after it was cached");
        assert!(cache.bytes() <= 100 * ONE && cache.bytes() > 95 * ONE);
    }

    #[test]
    fn blocks_that_are_no_longer_used_are_evicted() {
        let cache = BlockCache::new(100 * ONE);
        for file in 0..10 {
            for _ in 0..5 {
                for offset in 0..80 {
                    read(&cache, file, offset);
                }
            }
            let kept = (0..80).filter(|&offset| cache.get(file, offset).is_some()).count();
            assert!(kept > 60, "only {kept} of the last 80 blocks in use are cached");
        }
    }

    #[test]
    fn an_entry_keeps_its_position_when_it_is_emptied_and_filled() {
        let cache = BlockCache::new(10 * ONE);
        cache.replace((1, 1), block(100), || false);
        assert!(cache.get(1, 1).is_none());
        for len in 1..10_000 {
            cache.replace((1, 1), block(len % 1000), || true);
            assert_eq!(cache.get(1, 1).map(|block| block.len()), Some(len % 1000));
            cache.replace_if_present((1, 1), Bytes::new());
            assert_eq!(cache.get(1, 1).map(|block| block.len()), Some(0));
            assert_eq!(cache.bytes(), ENTRY_COST);
        }
        assert_eq!(cache.parts[0].lock().queue.len(), 1);
        cache.replace((1, 1), block(10 * ONE), || true);
        assert_eq!(cache.bytes(), 0, "the entry exceeded the budget");
    }

    #[test]
    fn an_entry_can_be_taken_as_often_as_it_was_used() {
        let cache = BlockCache::new(10 * ONE);
        assert_eq!(cache.take_if_hot((1, 1)), None);
        cache.replace((1, 1), block(7), || true);
        for _ in 0..9 {
            cache.get(1, 1);
        }
        for _ in 0..MAX_USES {
            assert_eq!(cache.take_if_hot((1, 1)), Some(block(7)));
        }
        assert_eq!(cache.take_if_hot((1, 1)), None);
        assert_eq!(cache.get(1, 1), Some(Bytes::new()), "the entry was emptied");
    }

    #[test]
    fn a_full_cache_admits_a_block_on_its_second_read() {
        let cache = BlockCache::new(100 * ONE);
        for offset in 0..200 {
            assert!(!read(&cache, 1, offset));
        }
        // The first half fitted into the cache. The admission filter still remembers offset 195, which was among the
        // last reads.
        assert!(!read(&cache, 1, 195) && read(&cache, 1, 195));
    }

    #[test]
    fn the_budget_holds_and_files_can_be_evicted() {
        for budget in [0, 1_000, 1 << 20, 100 << 20] {
            let cache = BlockCache::new(budget);
            for offset in 0..3_000 {
                cache.put(offset % 7, offset, &block(offset as usize));
                cache.get(offset % 7, offset / 2);
            }
            cache.put(1, 1 << 40, &block(200 << 20));
            assert!(cache.get(1, 1 << 40).is_none(), "larger than the budget");
            assert!(cache.bytes() <= budget);
            for file in 0..7 {
                cache.evict_file(file);
                assert!((0..3_000).filter(|n| n % 7 == file).all(|n| cache.get(file, n).is_none()));
            }
            assert_eq!(cache.bytes(), 0);
        }
    }
}
