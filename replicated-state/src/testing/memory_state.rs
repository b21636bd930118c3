//! The durable state of a state machine under test, in memory.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Bound,
    sync::Arc,
};

use api::{BlockingTask, ReadError, ReadTier, StateChanges, StateIterator, StateStore};
use bytes::Bytes;
use core_types::{Error, ScanDirection};
use runtime::{
    Entropy,
    sync::{Mutex, MutexGuard},
};

/// A state store in memory, whose reads can behave as if the data were only on the disk. A clone is an independent copy.
#[derive(Default)]
pub struct MemoryState(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    records: BTreeMap<Bytes, Bytes>,
    cache: Cache,
    /// Number of existing keys that were read from a [cold](MemoryState::cold) disk.
    waits: u64,
    /// Number of single keys and of ranges that were read.
    reads: (u64, u64),
    /// Background work that is held back. `None` if background work runs at once.
    held: Option<VecDeque<BlockingTask>>,
    /// Shared with all snapshots of this state.
    snapshots: Arc<()>,
}

/// Decides which reads from memory succeed.
#[derive(Default)]
enum Cache {
    /// All of them.
    #[default]
    Complete,
    /// One read of each of these keys, which were read from the disk.
    Once(BTreeSet<Bytes>),
    /// All but this percentage.
    Random(u64, Entropy),
}

impl MemoryState {
    /// Creates a state with these keys and values.
    pub fn of(records: BTreeMap<Bytes, Bytes>) -> MemoryState {
        MemoryState(Arc::new(Mutex::new(Inner { records, ..Inner::default() })))
    }

    /// Returns a copy in which a key can be read from memory only once, after it was read from the disk.
    pub fn cold(&self) -> MemoryState {
        let copy = MemoryState::of(self.records());
        copy.lock().cache = Cache::Once(BTreeSet::new());
        copy
    }

    /// Lets this percentage of all reads from memory fail from now on, also in the middle of a scan.
    pub fn set_cold(&self, percent: u64) {
        self.lock().cache = Cache::Random(percent, Entropy::seeded(3));
    }

    /// Returns a second handle to the same data.
    pub fn same(&self) -> MemoryState {
        MemoryState(self.0.clone())
    }

    /// Returns the store for [`api::StateMachine::restore`].
    pub fn handle(&self) -> Arc<dyn StateStore> {
        Arc::new(self.same())
    }

    /// Returns a copy of all keys and values.
    pub fn records(&self) -> BTreeMap<Bytes, Bytes> {
        self.lock().records.clone()
    }

    /// Returns the number of existing keys that were read from a [cold](MemoryState::cold) disk.
    pub fn waits(&self) -> u64 {
        self.lock().waits
    }

    /// Returns how many single keys were read so far, and how many ranges.
    pub fn reads(&self) -> (u64, u64) {
        self.lock().reads
    }

    /// Returns how many snapshots of this state exist.
    pub fn snapshots(&self) -> usize {
        Arc::strong_count(&self.lock().snapshots) - 1
    }

    /// Holds back all background work from now on.
    pub fn hold(&self) {
        self.lock().held.get_or_insert_default();
    }

    /// Runs the oldest background work that was held back. Returns `false` if there is none.
    pub fn run_one(&self) -> bool {
        let job = self.lock().held.as_mut().and_then(VecDeque::pop_front);
        job.map(|job| job(Ok(()))).is_some()
    }

    /// Writes the changes of a batch of entries.
    pub fn write(&self, changes: &mut StateChanges) {
        let records = &mut self.lock().records;
        for (key, value) in changes.drain() {
            assert!(key.len() <= StateChanges::MAX_KEY_BYTES);
            match value {
                Some(value) => records.insert(key, value),
                None => records.remove(&key),
            };
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock()
    }
}

impl Clone for MemoryState {
    fn clone(&self) -> MemoryState {
        let is_cold = matches!(self.lock().cache, Cache::Once(_));
        if is_cold { self.cold() } else { MemoryState::of(self.records()) }
    }
}

impl PartialEq for MemoryState {
    fn eq(&self, other: &MemoryState) -> bool {
        self.records() == other.records()
    }
}

impl Inner {
    /// Fails if `key` would have to be read from the disk, and `tier` does not allow it.
    fn check(&mut self, key: &[u8], tier: ReadTier) -> Result<(), ReadError> {
        let is_readable = match (&mut self.cache, tier) {
            (Cache::Once(warm), ReadTier::Memory) => warm.remove(key),
            (Cache::Once(warm), ReadTier::Disk) => {
                self.waits += u64::from(self.records.contains_key(key));
                warm.insert(Bytes::copy_from_slice(key));
                true
            }
            (Cache::Random(percent, entropy), ReadTier::Memory) => entropy.below(100) >= *percent,
            (Cache::Complete | Cache::Random(..), _) => true,
        };
        if is_readable { Ok(()) } else { Err(ReadError::WouldBlock) }
    }
}

impl StateStore for MemoryState {
    fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, ReadError> {
        let mut inner = self.lock();
        inner.reads.0 += 1;
        inner.check(key, tier)?;
        Ok(inner.records.get(key).cloned())
    }

    fn scan_in(
        &self,
        direction: ScanDirection,
        from: &[u8],
        to: Option<&[u8]>,
        tier: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        let mut inner = self.lock();
        inner.reads.1 += 1;
        inner.check(from, tier)?;
        let end = to.map_or(Bound::Unbounded, |to| Bound::Excluded(to.max(from)));
        let within = inner.records.range::<[u8], _>((Bound::Included(from), end));
        let mut found: Vec<_> =
            direction.arrange(within).map(|(key, value)| Ok((key.clone(), value.clone()))).collect();
        if matches!(inner.cache, Cache::Random(..))
            && let Err(error) = inner.check(from, tier)
        {
            found.truncate(found.len() / 2);
            found.push(Err(error));
        }
        Ok(Box::new(found.into_iter()))
    }

    fn snapshot(&self) -> Arc<dyn StateStore> {
        let copy = MemoryState::of(self.records());
        copy.lock().snapshots = self.lock().snapshots.clone();
        Arc::new(copy)
    }

    fn spawn_blocking(&self, job: BlockingTask) {
        if let Some(held) = &mut self.lock().held {
            return held.push_back(job);
        }
        job(Ok(()));
    }
}

/// A state store in which every read fails.
pub struct UnreadableState;

impl StateStore for UnreadableState {
    fn get(&self, _: &[u8], _: ReadTier) -> Result<Option<Bytes>, ReadError> {
        Err(ReadError::Failed(Error::corrupt("a bad block")))
    }

    fn scan_in(
        &self,
        _: ScanDirection,
        _: &[u8],
        _: Option<&[u8]>,
        _: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        Err(ReadError::Failed(Error::corrupt("a bad block")))
    }

    fn snapshot(&self) -> Arc<dyn StateStore> {
        Arc::new(UnreadableState)
    }

    fn spawn_blocking(&self, job: BlockingTask) {
        job(Ok(()));
    }
}

impl std::fmt::Debug for MemoryState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.records().fmt(f)
    }
}
