//! Reads the versions that one replica has, as they were at a timestamp. It ignores prepared writes.

use std::sync::Arc;

use api::{ReadError, ReadTier, StateIterator};
use bytes::{Buf, Bytes};
use core_types::ScanDirection;

use crate::{
    error::KvError,
    formats::records::{MAX_KEY_BYTES, Version, current_key, replaced_key},
    replica::Replica,
};

/// Number of deleted or newer keys after which a scan from memory gives up. The caller sees none of these
/// keys, so it could not limit the time for which the scan occupies its thread.
const MAX_SKIPPED_KEYS: usize = 4_096;

/// The keys of a replica at one timestamp.
pub(crate) struct Versions {
    pub(crate) replica: Arc<Replica>,
    pub(crate) timestamp: u64,
    pub(crate) tier: ReadTier,
}

impl Versions {
    pub(crate) fn get(self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.get_with(key, Replica::get)
    }

    /// Works like [`Versions::get`], for a key that the reader will probably write.
    pub(crate) fn get_for_update(self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.get_with(key, Replica::get_ahead)
    }

    fn get_with(
        self,
        key: &[u8],
        read: impl FnOnce(&Replica, &[u8], ReadTier) -> Result<Option<Bytes>, ReadError>,
    ) -> Result<Option<Bytes>, KvError> {
        if key.len() > MAX_KEY_BYTES {
            return Ok(None);
        }
        let current = read(&self.replica, &current_key(key), self.tier)?;
        self.replica.confirm(self.timestamp)?;
        current.map_or(Ok(None), |current| self.visible_value(key, current))
    }

    /// Returns the keys with `from <= key < to` and their values. After an error, the caller must not read
    /// on.
    pub(crate) fn scan(
        self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
    ) -> Result<VersionScan, KvError> {
        let current = self.replica.current_versions(self.timestamp, direction, (from, to), self.tier)?;
        self.replica.confirm(self.timestamp)?;
        Ok(VersionScan { versions: self, current, skipped: 0 })
    }

    /// Returns the value of a key whose current version is the record `current`.
    fn visible_value(&self, key: &[u8], current: Bytes) -> Result<Option<Bytes>, KvError> {
        let current = Version::decode(current)?;
        if current.timestamp <= self.timestamp {
            return Ok(current.value);
        }
        let from = replaced_key(key, self.timestamp + 1);
        let to = replaced_key(key, current.timestamp.saturating_add(1));
        let first = self.replica.scan(&from, &to, self.tier)?.next().transpose()?;
        self.replica.confirm(self.timestamp)?;
        // If the first version that was replaced later is itself too new, the key did not exist.
        let first = first.map(|(_, record)| Version::decode(record)).transpose()?;
        Ok(first.filter(|version| version.timestamp <= self.timestamp).and_then(|version| version.value))
    }
}

/// Iterator over a range of a [`Versions`].
pub(crate) struct VersionScan {
    versions: Versions,
    current: StateIterator,
    skipped: usize,
}

impl VersionScan {
    fn next_visible(&mut self) -> Result<Option<(Bytes, Bytes)>, KvError> {
        while let Some((mut key, current)) = self.current.next().transpose()? {
            key.advance(1);
            if let Some(value) = self.versions.visible_value(&key, current)? {
                return Ok(Some((key, value)));
            }
            self.skipped += 1;
            if self.skipped > MAX_SKIPPED_KEYS && self.versions.tier == ReadTier::Memory {
                return Err(KvError::WouldBlock);
            }
        }
        Ok(None)
    }
}

impl Iterator for VersionScan {
    type Item = Result<(Bytes, Bytes), KvError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_visible().transpose()
    }
}
