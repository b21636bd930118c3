//! Reads znodes in order, without the lock on the state and without filling the cache.

use std::{collections::BTreeMap, iter::Peekable};

use api::{ReadTier, StateIterator};
use core_types::Error;

use super::{Znode, ZnodeTree, encoding};

/// Returns znodes with their paths, as they were when the scan began. Waits for the disk if necessary.
pub(crate) struct ZnodeScan {
    stored: Peekable<StateIterator>,
    /// Changes that the store may not have yet, by key. `None` stands for a deletion.
    unsettled: BTreeMap<Vec<u8>, Option<Znode>>,
}

impl ZnodeTree {
    /// Begins a scan of the one znode at a valid path.
    pub(crate) fn scan_znode(&self, path: &str) -> Result<ZnodeScan, Error> {
        let key = key_of(path);
        self.scan(&key, &[&key[..], &[0]].concat())
    }

    /// Begins a scan of the children of a znode, from the name `first` on.
    pub(crate) fn scan_children(&self, path: &str, first: &[u8]) -> Result<ZnodeScan, Error> {
        let (from, to) = encoding::children_keys(path.trim_end_matches('/'));
        self.scan(&[&from, first].concat(), &to)
    }

    fn scan(&self, from: &[u8], to: &[u8]) -> Result<ZnodeScan, Error> {
        let changes = self.cache.unsettled().map(|(path, znode)| (key_of(path), znode));
        let within = changes.filter(|(key, _)| (from..to).contains(&&key[..]));
        let unsettled = within.map(|(key, znode)| (key, znode.cloned())).collect();
        Ok(ZnodeScan { stored: self.store.scan(from, Some(to), ReadTier::Disk)?.peekable(), unsettled })
    }
}

fn key_of(path: &str) -> Vec<u8> {
    let mut key = Vec::new();
    encoding::node_key(path, &mut key);
    key
}

impl ZnodeScan {
    pub(crate) fn read_next(&mut self) -> Result<Option<(String, Znode)>, Error> {
        loop {
            let changed = self.unsettled.keys().next();
            let is_later = |key: &[u8]| changed.is_some_and(|changed| key > &changed[..]);
            let stored = self.stored.next_if(|record| !record.as_ref().is_ok_and(|(key, _)| is_later(key)));
            let (key, znode) = match stored.transpose()? {
                Some((key, value)) if !self.unsettled.contains_key(&*key) => {
                    (key.to_vec(), Znode::decode(&value)?)
                }
                _ => match self.unsettled.pop_first() {
                    Some((key, Some(znode))) => (key, znode),
                    Some((_, None)) => continue,
                    None => return Ok(None),
                },
            };
            let path = if key == key_of("/") { "/".to_owned() } else { encoding::path_of(&key)? };
            return Ok(Some((path, znode)));
        }
    }
}
