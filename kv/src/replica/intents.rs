//! Keeps the changes of a large prepared part on the disk, as *intents*: one record for each key (ADR 56).
//!
//! A reader must read the intents before the versions and the history, because a finish moves the keys in that direction.

use api::{ReadTier, ScanDirection};
use bytes::Bytes;

use crate::{
    error::KvError,
    formats::{
        entry::{Commit, Span, Write},
        queries::bound_after,
        records::{INTENTS, Version},
    },
    replica::{Replica, Update, intent_state::Intents},
};

/// Size of the intents after which an entry stops finishing or withdrawing them, in bytes.
const STEP_BYTES: usize = 1 << 20;

/// A key with its new value, or with `None` if the key is deleted.
pub(crate) type Intent = (Bytes, Option<Bytes>);

impl Intents {
    fn record_key(&self, key: &[u8]) -> Vec<u8> {
        [&self.attempt.key(INTENTS), key].concat()
    }

    /// Returns whether `key` is within the bounds.
    fn may_have(&self, key: &[u8]) -> bool {
        !self.is_withdrawn && self.from <= key && key < self.to
    }

    /// Returns the change of `key`, if it has an intent.
    pub(crate) fn get(
        &self,
        replica: &Replica,
        key: &[u8],
        tier: ReadTier,
    ) -> Result<Option<Option<Bytes>>, KvError> {
        if !self.may_have(key) {
            return Ok(None);
        }
        let version = replica.get(&self.record_key(key), tier)?.map(Version::decode).transpose()?;
        Ok(version.map(|version| version.value))
    }

    /// Returns the intents with `from <= key < to`. There may be very many, so only a thread that may wait can scan them.
    pub(crate) fn scan(
        &self,
        replica: &Replica,
        direction: ScanDirection,
        (from, to): (&[u8], &[u8]),
        tier: ReadTier,
    ) -> Result<impl Iterator<Item = Result<Intent, KvError>> + use<>, KvError> {
        if tier == ReadTier::Memory {
            return Err(KvError::WouldBlock);
        }
        let from = self.record_key(from.max(&self.from));
        let to = self.record_key(to.min(&self.to));
        let prefix_bytes = self.record_key(&[]).len();
        Ok(replica.scan_in(direction, &from, &to, tier)?.map(move |record| {
            let (key, version) = record?;
            Ok((key.slice(prefix_bytes..), Version::decode(version)?.value))
        }))
    }

    /// Returns all remaining intents in ascending order, as [`Intents::scan`] does.
    pub(crate) fn all(
        &self,
        replica: &Replica,
        tier: ReadTier,
    ) -> Result<impl Iterator<Item = Result<Intent, KvError>> + use<>, KvError> {
        self.scan(replica, ScanDirection::Forward, (&self.from, &self.to), tier)
    }

    /// Returns whether an intent conflicts with `part`. In a checked range, any intent counts as a deletion.
    pub(crate) fn blocks(&self, replica: &Replica, part: &Commit<'_>) -> Result<bool, KvError> {
        let written = part.writes.iter().map(|(key, _)| Span { from: *key, to: &[][..] });
        let unchanged = written.chain(part.unchanged.iter().copied()).map(|span| (span, true));
        for (Span { from, to }, forbids_all) in
            unchanged.chain(part.not_deleted.iter().map(|span| (*span, false)))
        {
            let is_blocked = if to.is_empty() {
                self.get(replica, from, ReadTier::Disk)?.is_some_and(|value| forbids_all || value.is_none())
            } else {
                self.overlaps(from, to)
                    && self
                        .scan(replica, ScanDirection::Forward, (from, to), ReadTier::Disk)?
                        .next()
                        .transpose()?
                        .is_some()
            };
            if is_blocked {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Adds ascending `writes` to `update`. Returns `false` unless there are some, and they follow all earlier ones.
    pub(crate) fn extend(&mut self, writes: &[Write<'_>], update: &mut Update) -> bool {
        let Some(((first, _), (last, _))) = writes.first().zip(writes.last()) else { return false };
        if *first < self.to {
            return false;
        } else if self.entries == 0 {
            self.from = Bytes::copy_from_slice(first);
        }
        self.to = bound_after(ScanDirection::Forward, last);
        self.step_keys = self.step_keys.max(writes.len() as u64);
        (self.entries, self.renewals) = (self.entries + 1, self.renewals + 1);
        writes.iter().for_each(|(key, value)| update.put(self.record_key(key), Version::encode(0, *value)));
        true
    }

    /// Returns the first intents, and adds their removal to `update`.
    pub(crate) fn take_step(
        &mut self,
        replica: &Replica,
        update: &mut Update,
    ) -> Result<Vec<Intent>, KvError> {
        let mut taken = Vec::new();
        let mut bytes = 0;
        let mut rest = self.to.clone();
        for intent in self.all(replica, ReadTier::Disk)? {
            let (key, value) = intent?;
            if taken.len() == self.step_keys as usize || bytes >= STEP_BYTES {
                rest = Bytes::copy_from_slice(&key);
                break;
            }
            bytes += key.len() + value.as_ref().map_or(0, Bytes::len);
            update.remove(self.record_key(&key));
            taken.push((key, value));
        }
        self.from = rest;
        Ok(taken)
    }
}
