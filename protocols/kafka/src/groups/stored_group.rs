//! Keeps the replicated state of one consumer group, and writes its changes. `store` lists the keys.

use std::{collections::BTreeMap, sync::Arc};

use api::StateChanges;
use bytes::Buf;
use core_types::{DecodeError, MemoryShares};
use sha2::{Digest, Sha256};

use super::{
    account::Account,
    consumer::SHARE,
    offsets_log::{LogKey, LogValue, OffsetsLog},
    records::{Change, CommittedOffset, GROUP_BYTES, Generation, PartitionKey, decode, encode},
};

const GENERATION: u8 = b'g';
const ACCOUNT: u8 = b'n';
const OFFSET: u8 = b'o';
const HASHED_OFFSET: u8 = b'p';
/// Length of the key of an offset without its group.
const OFFSET_KEY_BYTES: usize = 21;
/// Maximum length of a name that the keys of offsets repeat. For a longer name, they have its hash.
const SHORT_ID_BYTES: usize = 128;

#[derive(Debug, Default)]
pub(super) struct StoredGroup {
    pub(super) generation: Generation,
    pub(super) offsets: BTreeMap<PartitionKey, CommittedOffset>,
    pub(super) account: Account,
    /// The id that the group's keys in the log of offsets share, and the position of the generation there.
    logged_id: Option<Arc<str>>,
    generation_position: Option<i64>,
    /// Memory of `generation` and of `offsets`. A commit must not take time for the rest of its group.
    generation_bytes: usize,
    offset_bytes: usize,
}

fn hash_if_long(id: &str) -> Option<Vec<u8>> {
    (id.len() > SHORT_ID_BYTES).then(|| Sha256::digest(id).to_vec())
}

fn group_key(kind: u8, id: &str) -> Vec<u8> {
    [&[kind], id.as_bytes()].concat()
}

fn offset_key((kind, group): (u8, &[u8]), (topic, partition): PartitionKey) -> Vec<u8> {
    [&[kind][..], &topic.to_be_bytes(), &partition.to_be_bytes(), group].concat()
}

impl StoredGroup {
    /// Returns the memory of a group without its offsets and its generation.
    pub(super) fn base_bytes(id: &str) -> usize {
        GROUP_BYTES + 2 * id.len()
    }

    pub(super) fn is_share_group(&self) -> bool {
        // A classic member may choose any protocol type.
        self.generation.consumers.is_some() && self.generation.protocol_type == SHARE
    }

    pub(super) fn bytes_without_offsets(&self, id: &str) -> usize {
        StoredGroup::base_bytes(id) + self.generation_bytes
    }

    /// Returns the memory that the group needs in addition after a commit of distinct partitions.
    pub(super) fn growth(&self, offsets: &[(PartitionKey, CommittedOffset)]) -> usize {
        let replaced = offsets.iter().filter_map(|(key, _)| self.offsets.get(key));
        let added: usize = offsets.iter().map(|(_, offset)| offset.memory_bytes()).sum();
        added.saturating_sub(replaced.map(CommittedOffset::memory_bytes).sum())
    }

    /// Applies a change by `user`. Returns false if the group no longer exists.
    pub(super) fn apply(
        &mut self,
        (id, user): (&str, Option<&str>),
        change: Change,
        (shares, log): (&MemoryShares, &mut OffsetsLog),
        changes: &mut StateChanges,
    ) -> bool {
        let group = self.logged_id.get_or_insert_with(|| id.into()).clone();
        let log_key = |partition| LogKey { group: group.clone(), partition };
        let hash = hash_if_long(id);
        let prefix = hash.as_deref().map_or((OFFSET, id.as_bytes()), |hash| (HASHED_OFFSET, hash));
        // A restart finds the name for a hash in the key of the account.
        let needs_account = hash.is_some() && matches!(change, Change::Commit { .. });
        let deleted = match change {
            Change::Commit { offsets, .. } => {
                for (key, mut offset) in offsets {
                    offset.position =
                        log.append(log_key(Some(key)), self.offsets.get(&key).map(|old| old.position));
                    changes.put(offset_key(prefix, key), encode(&offset));
                    self.set_offset(key, offset);
                }
                Vec::new()
            }
            Change::SetGeneration(generation) => {
                let position = log.append(log_key(None), self.generation_position);
                self.generation_position = Some(position);
                changes.put(group_key(GENERATION, id), encode(&(position, &generation)));
                self.set_generation(generation);
                Vec::new()
            }
            Change::DeleteOffsets { mut partitions, before_ms } => {
                partitions.retain(|key| {
                    self.offsets.get(key).is_some_and(|offset| offset.committed_ms < before_ms)
                });
                partitions
            }
            Change::DeleteIfUnused if !self.offsets.is_empty() || self.generation.has_members() => Vec::new(),
            Change::DeleteIfUnused | Change::Delete => {
                self.set_generation(Generation::default());
                self.offsets.keys().copied().collect()
            }
        };
        for key in deleted {
            let Some(offset) = self.offsets.remove(&key) else { continue };
            self.offset_bytes -= offset.memory_bytes();
            log.append_tombstone(log_key(Some(key)), offset.position);
            changes.delete(offset_key(prefix, key));
        }
        let exists = !self.offsets.is_empty() || self.generation != Generation::default();
        if !exists {
            self.generation_position
                .take()
                .into_iter()
                .for_each(|old| log.append_tombstone(log_key(None), old));
            [GENERATION, ACCOUNT].into_iter().for_each(|kind| changes.delete(group_key(kind, id)));
        } else if self.count(id, user, shares) || needs_account {
            changes.put(group_key(ACCOUNT, id), encode(&self.account));
        }
        exists
    }

    /// Returns what the group has at a position of the log of offsets.
    pub(super) fn logged_value(group: Option<&StoredGroup>, position: i64, key: &LogKey) -> LogValue {
        match key.partition {
            Some(partition) => {
                let offset = group.and_then(|group| group.offsets.get(&partition));
                LogValue::Offset(partition, offset.filter(|offset| offset.position == position).cloned())
            }
            None => {
                let current = group.filter(|group| group.generation_position == Some(position));
                LogValue::Generation(current.map(|group| group.generation.clone()))
            }
        }
    }

    /// Updates the account. Returns true if it has a new user.
    fn count(&mut self, id: &str, user: Option<&str>, shares: &MemoryShares) -> bool {
        self.account.set(shares, user, self.bytes_without_offsets(id) + self.offset_bytes)
    }

    fn set_offset(&mut self, key: PartitionKey, offset: CommittedOffset) {
        self.offset_bytes += offset.memory_bytes();
        self.offset_bytes -= self.offsets.insert(key, offset).map_or(0, |replaced| replaced.memory_bytes());
    }

    fn set_generation(&mut self, generation: Generation) {
        (self.generation_bytes, self.generation) = (generation.memory_bytes(), generation);
    }
}

/// Collects the groups from their records, which must come in the order of their keys.
#[derive(Default)]
pub(super) struct GroupLoader {
    groups: BTreeMap<String, StoredGroup>,
    /// The groups with long names by their hashes, each with its name.
    hashed: BTreeMap<Vec<u8>, (String, StoredGroup)>,
}

impl GroupLoader {
    pub(super) fn load(&mut self, key: &[u8], value: &[u8]) -> Result<(), DecodeError> {
        match key {
            [GENERATION, id @ ..] => {
                let ((position, generation), group) = (decode(value)?, self.group(id));
                group.set_generation(generation);
                group.generation_position = Some(position);
            }
            [ACCOUNT, id @ ..] => self.group(id).account = decode(value)?,
            [kind @ (OFFSET | HASHED_OFFSET), rest @ ..] if key.len() >= OFFSET_KEY_BYTES => {
                let mut rest = rest;
                let partition = (rest.get_u128(), rest.get_i32());
                let group = match *kind {
                    OFFSET => self.group(rest),
                    _ => &mut self.hashed.get_mut(rest).ok_or(DecodeError("hash of a consumer group"))?.1,
                };
                group.set_offset(partition, decode(value)?);
            }
            _ => return Err(DecodeError("key of a consumer group")),
        }
        Ok(())
    }

    fn group(&mut self, id: &[u8]) -> &mut StoredGroup {
        let id = String::from_utf8_lossy(id).into_owned();
        match hash_if_long(&id) {
            Some(hash) => &mut self.hashed.entry(hash).or_insert_with(|| (id, StoredGroup::default())).1,
            None => self.groups.entry(id).or_default(),
        }
    }

    pub(super) fn finish(
        mut self,
        shares: &MemoryShares,
        log: &mut OffsetsLog,
    ) -> BTreeMap<String, StoredGroup> {
        self.groups.extend(self.hashed.into_values());
        for (id, stored) in &mut self.groups {
            stored.count(id, None, shares);
            let group = stored.logged_id.insert(id.as_str().into());
            let offsets = stored.offsets.iter().map(|(key, offset)| (offset.position, Some(*key)));
            for (position, partition) in
                offsets.chain(stored.generation_position.map(|position| (position, None)))
            {
                log.load(position, LogKey { group: group.clone(), partition });
            }
        }
        self.groups
    }
}
