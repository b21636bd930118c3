//! Reads the current keys from the replicas of a node that does not run, for checks of its files.
//!
//! Without a cluster there is no snapshot. Each range is read as far as its replica has got, and a key that a
//! prepared commit may change has no known value.

use std::sync::Arc;

use api::{ReadTier, StateStore};
use bytes::Bytes;
use core_types::Error;

use crate::{
    formats::records::{BOUNDARIES, BOUNDS_KEY, PREPARED, Version, current_end, current_key},
    ranges::Range,
};

/// The keys of one store that a node has.
pub struct StoredKeys {
    ranges: Vec<(Range, Arc<dyn StateStore>)>,
    /// The entries of all prepared parts, one after the other.
    prepared: Vec<u8>,
    has_all_ranges: bool,
}

/// The value of a key in [`StoredKeys`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredValue {
    /// The key has this value.
    Present(Bytes),
    /// The key does not exist.
    Absent,
    /// Only other nodes have the range of the key, or the outcome of a commit that may change it.
    Unknown,
}

impl StoredKeys {
    /// Combines the states of the first range and of the other ranges of a node.
    pub fn new(first: Arc<dyn StateStore>, others: Vec<Arc<dyn StateStore>>) -> Result<StoredKeys, Error> {
        let bounds_of = |state: &dyn StateStore| -> Result<_, Error> {
            Ok(state.get(BOUNDS_KEY, ReadTier::Disk)?.map(|record| Range::decode(&record)).transpose()?)
        };
        let splits = first.scan(&[BOUNDARIES], Some(&[BOUNDARIES + 1]), ReadTier::Disk)?.count();

        // Any other range without bounds is still being filled by a split.
        let mut ranges = vec![(bounds_of(&*first)?.unwrap_or(Range::WHOLE), first)];
        for state in others {
            ranges.extend(bounds_of(&*state)?.map(|bounds| (bounds, state)));
        }

        let mut prepared = Vec::new();
        for (_, state) in &ranges {
            for piece in state.scan(&[PREPARED], Some(&[PREPARED + 1]), ReadTier::Disk)? {
                prepared.extend_from_slice(&piece?.1);
            }
        }
        Ok(StoredKeys { has_all_ranges: ranges.len() > splits, ranges, prepared })
    }

    /// Returns whether the node has a replica of each range.
    pub fn has_all_ranges(&self) -> bool {
        self.has_all_ranges
    }

    /// Returns the current value of a key.
    pub fn get(&self, key: &[u8]) -> Result<StoredValue, Error> {
        // An entry contains the keys that it writes. A match by chance only makes one more value unknown.
        let is_prepared = self.prepared.windows(key.len().max(1)).any(|bytes| bytes == key);
        let range = self.ranges.iter().find(|(bounds, _)| bounds.contains(key));
        let Some((_, state)) = range.filter(|_| !is_prepared) else { return Ok(StoredValue::Unknown) };

        let version = state.get(&current_key(key), ReadTier::Disk)?.map(Version::decode).transpose()?;
        Ok(version.and_then(|version| version.value).map_or(StoredValue::Absent, StoredValue::Present))
    }

    /// Passes each key with this prefix to `visit`, range by range.
    pub fn for_each_key(
        &self,
        prefix: &[u8],
        visit: &mut dyn FnMut(&[u8]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        for (bounds, state) in &self.ranges {
            for record in state.scan(&current_key(prefix), Some(&current_end(prefix)), ReadTier::Disk)? {
                // A range keeps the keys that a split has moved away for some time.
                let (key, version) = record?;
                if bounds.contains(&key[1..]) && Version::has_value(&version) {
                    visit(&key[1..])?;
                }
            }
        }
        Ok(())
    }
}
