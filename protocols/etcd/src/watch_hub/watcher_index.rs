//! Finds the watchers of a key.
//!
//! The index stores each watcher under the longest common prefix of the bounds of its interval. All keys of the
//! interval begin with this prefix. So the watchers of a key are stored under prefixes of the key, and a lookup visits
//! few other watchers.

use std::{
    collections::BTreeMap,
    ops::Bound::{Included, Unbounded},
    sync::Arc,
};

use api::KeyInterval;

use super::Watcher;

#[derive(Default)]
pub(super) struct WatcherIndex(BTreeMap<Vec<u8>, Vec<Arc<Watcher>>>);

impl WatcherIndex {
    pub(super) fn insert(&mut self, watcher: Arc<Watcher>) {
        self.0.entry(common_prefix(&watcher.keys).to_vec()).or_default().push(watcher);
    }

    pub(super) fn remove(&mut self, watcher: &Arc<Watcher>) {
        let prefix = common_prefix(&watcher.keys);
        let Some(watchers) = self.0.get_mut(prefix) else { return };
        watchers.retain(|other| !Arc::ptr_eq(other, watcher));
        if watchers.is_empty() {
            self.0.remove(prefix);
        }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Watcher>> {
        self.0.values().flatten()
    }

    pub(super) fn for_each(&self, key: &[u8], mut visit: impl FnMut(&Watcher)) {
        let last_until = |prefix: &[u8]| self.0.range::<[u8], _>((Unbounded, Included(prefix))).next_back();
        // All longer prefixes of `key` have been visited, or have no watchers.
        let mut prefix = key;
        while let Some((stored, watchers)) = last_until(prefix) {
            let shared = shared_len(stored, prefix);
            if shared < stored.len() {
                // Every stored prefix of the key that is longer than the shared part would come after `stored`.
                prefix = &prefix[..shared];
                continue;
            }
            for watcher in watchers.iter().filter(|watcher| contains_key(&watcher.keys, key)) {
                visit(watcher);
            }
            let Some(shorter) = shared.checked_sub(1) else { return };
            prefix = &prefix[..shorter];
        }
    }
}

pub(super) fn contains_key(keys: &KeyInterval, key: &[u8]) -> bool {
    *keys.start <= *key && keys.end.as_ref().is_none_or(|end| *key < **end)
}

fn common_prefix(keys: &KeyInterval) -> &[u8] {
    let end = keys.end.as_deref().unwrap_or_default();
    &keys.start[..shared_len(&keys.start, end)]
}

fn shared_len(a: &[u8], b: &[u8]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, option, prelude::*};

    use super::*;
    use crate::watch_hub::EventQueue;

    proptest! {
        #[test]
        fn the_index_finds_exactly_the_watchers_whose_interval_contains_the_key(
            intervals in vec((vec(0..3u8, 0..4), option::of(vec(0..3u8, 0..4))), 0..20),
            removed in 0..20usize,
            key in vec(0..3u8, 0..5),
        ) {
            let queue = Arc::new(EventQueue::default());
            let watchers: Vec<_> = intervals
                .into_iter()
                .map(|(start, end)| KeyInterval { start, end })
                .filter(|keys| !keys.is_empty())
                .zip(0..)
                .map(|(keys, id)| Arc::new(Watcher::new(id, keys, queue.clone())))
                .collect();
            let mut index = WatcherIndex::default();
            watchers.iter().for_each(|watcher| index.insert(watcher.clone()));
            watchers.iter().take(removed).for_each(|watcher| index.remove(watcher));
            let mut found = Vec::new();
            index.for_each(&key, |watcher| found.push(watcher.id));
            found.sort_unstable();
            let remaining = watchers.iter().skip(removed);
            let expected = remaining.filter(|watcher| contains_key(&watcher.keys, &key));
            prop_assert_eq!(found, expected.map(|watcher| watcher.id).collect::<Vec<_>>());
        }
    }
}
