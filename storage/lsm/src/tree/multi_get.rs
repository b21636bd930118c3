//! Reads many keys of a tree. Where they ascend and lie close together, one scan replaces their lookups.

use bytes::Bytes;

use super::{LsmStore, ReadTier, ReadView, TreeError, TreeId, sst_builder::successor};

/// Beginning a scan costs about as much as this number of lookups.
const LOOKUPS_PER_SCAN: usize = 16;
/// A scan ends if it has to pass more than this number of other keys in a row. A lookup is then cheaper.
const MAX_PASSED_KEYS: usize = 8;

impl LsmStore {
    /// Returns the value of each key, as [`LsmStore::get`] does, but faster if many keys ascend.
    pub fn get_many(&self, tree: TreeId, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>, TreeError> {
        let view = self.inner.view_or_empty(tree, None);
        let mut values = Vec::with_capacity(keys.len());
        let mut next_scan = if keys.is_sorted_by(|a, b| a < b) { 0 } else { keys.len() };
        let mut pause = 0;
        while let rest @ [key, ..] = &keys[values.len()..] {
            let first = values.len();
            if first < next_scan || rest.len() < LOOKUPS_PER_SCAN {
                values.push(view.get(key, ReadTier::Disk)?);
                continue;
            }
            read_neighbours(&view, rest, &mut values)?;
            // After each short scan, more lookups precede the next one.
            pause = if values.len() - first < LOOKUPS_PER_SCAN { 4 * pause + 4 } else { 0 };
            next_scan = values.len() + pause;
        }
        Ok(values)
    }
}

/// Adds the values of the first `keys` to `values`, up to the first large gap. It adds at least one.
fn read_neighbours(
    view: &ReadView,
    keys: &[Bytes],
    values: &mut Vec<Option<Bytes>>,
) -> Result<(), TreeError> {
    let end = keys.last().map(|last| successor(last));
    let mut scan = view.clone().scan(keys[0].clone(), end, false, ReadTier::Disk)?;
    let mut found = scan.advance()?;
    for key in keys {
        let mut passed = 0;
        while found.as_ref().is_some_and(|entry| entry.key < *key) {
            if passed > MAX_PASSED_KEYS {
                return Ok(());
            }
            passed += 1;
            found = scan.advance()?;
        }
        values.push(found.as_mut().filter(|entry| entry.key == *key).and_then(|entry| entry.value.take()));
    }
    Ok(())
}
