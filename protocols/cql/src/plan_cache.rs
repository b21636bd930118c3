//! Caches the plans of statements that clients send repeatedly as text, without preparing them.
//!
//! Many drivers send the same text again and again, with separate values, and never prepare it. The plan of a text is
//! cached when the text is used for the second time. A text that contains its values as literals is usually sent only
//! once. Such a text costs one lookup, and does not remove other plans from the cache.
//!
//! A plan is valid only until a keyspace, table or type changes, which is checked at each use.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use core_types::token_of;
use runtime::sync::RwLock;

use crate::{
    cql_error::CqlError,
    executor::{Executor, PreparedStatement},
    limits::{CACHED_TEXT_BYTES_MAX, PLAN_CACHE_BYTES},
    traces::Trace,
};

/// Number of slots for hashes of recently used texts. The second use of a text is recognized if no more than about
/// 4,096 other texts were used in between.
const SEEN: usize = 4096;

/// Caches execution plans by the text of their statement.
pub(crate) struct PlanCache {
    max_bytes: usize,
    /// Number of uses of all cached plans so far. An entry's `last_use` is the value of this counter at its last use.
    uses: AtomicU64,
    /// Hashes of recently used texts. Each hash has a fixed slot, and replaces the hash that was there before.
    seen: Box<[AtomicU64]>,
    plans: RwLock<CachedPlans>,
}

#[derive(Default)]
struct CachedPlans {
    /// Cached plans by the hash of their keyspace and text. If two texts have the same hash, only the later one is
    /// cached.
    by_hash: BTreeMap<u64, Entry>,
    /// Total length of the cached texts, in bytes.
    bytes: usize,
}

struct Entry {
    keyspace: Option<Arc<str>>,
    text: Box<str>,
    prepared: Arc<PreparedStatement>,
    last_use: AtomicU64,
}

impl Default for PlanCache {
    fn default() -> PlanCache {
        PlanCache::bounded(PLAN_CACHE_BYTES)
    }
}

fn hash_of(keyspace: Option<&str>, text: &str) -> u64 {
    let keyspace = keyspace.map_or(0, |keyspace| token_of(keyspace.as_bytes()));
    (token_of(text.as_bytes()) ^ keyspace.rotate_left(17)) as u64
}

impl PlanCache {
    fn bounded(max_bytes: usize) -> PlanCache {
        let seen = (0..SEEN).map(|_| AtomicU64::new(0)).collect();
        PlanCache { max_bytes, uses: AtomicU64::new(0), seen, plans: RwLock::default() }
    }

    /// Returns the plan of `text` for a connection that uses `keyspace`. Creates the plan if it is not in the cache.
    ///
    /// # Errors
    /// See [`Executor::prepare`].
    pub(crate) fn prepare(
        &self,
        executor: &Executor,
        keyspace: Option<&Arc<str>>,
        text: &str,
        trace: Option<&Trace>,
    ) -> Result<Arc<PreparedStatement>, CqlError> {
        if text.len() > CACHED_TEXT_BYTES_MAX {
            return executor.prepare(keyspace.map(AsRef::as_ref), text, trace);
        }
        let hash = hash_of(keyspace.map(AsRef::as_ref), text);
        if let Some(prepared) = self.get(executor, hash, keyspace, text) {
            if let Some(trace) = trace {
                trace.event("Found the plan of the statement in the cache");
            }
            return Ok(prepared);
        }
        let prepared = executor.prepare(keyspace.map(AsRef::as_ref), text, trace)?;
        let seen = &self.seen[hash as usize % SEEN];
        if seen.swap(hash, Ordering::Relaxed) == hash && prepared.uses_rows() {
            self.put(hash, keyspace.cloned(), text, prepared.clone());
        }
        Ok(prepared)
    }

    fn get(
        &self,
        executor: &Executor,
        hash: u64,
        keyspace: Option<&Arc<str>>,
        text: &str,
    ) -> Option<Arc<PreparedStatement>> {
        let plans = self.plans.read();
        let entry = plans.by_hash.get(&hash)?;
        let is_same = *entry.text == *text && entry.keyspace.as_ref() == keyspace;
        if !is_same || !executor.is_current(&entry.prepared) {
            return None;
        }
        entry.last_use.store(self.uses.fetch_add(1, Ordering::Relaxed), Ordering::Relaxed);
        Some(entry.prepared.clone())
    }

    /// Adds a plan to the cache. Removes the least recently used plans if the cache is full.
    fn put(&self, hash: u64, keyspace: Option<Arc<str>>, text: &str, prepared: Arc<PreparedStatement>) {
        let last_use = AtomicU64::new(self.uses.fetch_add(1, Ordering::Relaxed));
        let mut plans = self.plans.write();
        plans.bytes += text.len();
        let before = plans.by_hash.insert(hash, Entry { keyspace, text: text.into(), prepared, last_use });
        plans.bytes -= before.map_or(0, |before| before.text.len());
        while plans.bytes > self.max_bytes {
            let oldest = plans.by_hash.iter().min_by_key(|(_, entry)| entry.last_use.load(Ordering::Relaxed));
            let Some(oldest) = oldest.map(|(hash, _)| *hash) else { break };
            plans.bytes -= plans.by_hash.remove(&oldest).map_or(0, |oldest| oldest.text.len());
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::tests::test_server;

    fn cached_texts(plan_cache: &PlanCache) -> Vec<String> {
        let plans = plan_cache.plans.read();
        assert_eq!(plans.bytes, plans.by_hash.values().map(|entry| entry.text.len()).sum::<usize>());
        let mut cached_texts: Vec<String> =
            plans.by_hash.values().map(|entry| entry.text.to_string()).collect();
        cached_texts.sort();
        cached_texts
    }

    const A: &str = "SELECT key FROM system.local";
    const B: &str = "SELECT rack FROM system.local";

    #[test]
    fn a_text_is_cached_when_it_is_used_twice() {
        let (server, cache) = (test_server(), PlanCache::default());
        let prepare =
            |keyspace: Option<&Arc<str>>, text| cache.prepare(&server.executor, keyspace, text, None);
        prepare(None, A).unwrap();
        prepare(None, B).unwrap();
        assert!(cached_texts(&cache).is_empty());
        let second = prepare(None, A).unwrap();
        assert_eq!(cached_texts(&cache), [A]);
        assert!(Arc::ptr_eq(&second, &prepare(None, A).unwrap()));
        // The same text in another keyspace is a different statement.
        let sample = Arc::from("sample");
        assert!(!Arc::ptr_eq(&second, &prepare(Some(&sample), A).unwrap()));
        // Invalid statements, statements that neither read nor write rows, and very long texts are not cached.
        let long = format!("{A} WHERE key = '{}'", "x".repeat(CACHED_TEXT_BYTES_MAX));
        for _ in 0..3 {
            assert!(prepare(None, "SELEC").is_err());
            prepare(None, "USE system").unwrap();
            prepare(None, &long).unwrap();
        }
        assert_eq!(cached_texts(&cache), [A]);
    }

    #[test]
    fn the_least_recently_used_text_is_removed_first() {
        let (server, cache) = (test_server(), PlanCache::bounded(2 * B.len()));
        let twice = |text: &str| {
            cache.prepare(&server.executor, None, text, None).unwrap();
            cache.prepare(&server.executor, None, text, None).unwrap();
        };
        twice(A);
        twice(B);
        twice(A);
        let other = "SELECT rack FROM system.peers";
        twice(other);
        assert_eq!(cached_texts(&cache), [A, other]);
    }

    /// Simulates a hash collision, by storing the plan of `B` with the hash of `A`.
    #[test]
    fn texts_with_the_same_hash_are_distinguished() {
        let (server, cache) = (test_server(), PlanCache::default());
        let prepared = server.executor.prepare(None, B, None).unwrap();
        cache.put(hash_of(None, A), None, B, prepared.clone());
        let found = cache.prepare(&server.executor, None, A, None).unwrap();
        assert!(!Arc::ptr_eq(&found, &prepared));
        cache.prepare(&server.executor, None, A, None).unwrap();
        assert_eq!(cached_texts(&cache), [A]);
    }
}
