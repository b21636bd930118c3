//! The replicated state. Changes are made only by entries, so all replicas have the same state.

use std::{collections::BTreeMap, mem, sync::Arc};

use api::{EmptyStateStore, ReadError, ReadTier, StateChanges, StateStore};
use bytes::Bytes;
use core_types::Error;
use prost::Message;
use replicated_state::Overlay;

use super::{
    Revisions,
    needed_keys::NeededKeys,
    records::{self, COUNTERS, Change, Counters, EarlierVersion, KeyRange, decode},
    view::{QueryError, View},
};
use crate::messages::{Event, KeyValue, LeaseGrantRequest, PutRequest, event::EventType};

/// Approximate memory use of a lease here and in `LeaseDeadlines`, in bytes.
const LEASE_BYTES: usize = 256;

/// Maximum number of keys that are loaded for one entry while the state is locked.
const MAX_LOADED_KEYS: usize = 16;

/// The replicated state; see the [module](self).
pub(super) struct State {
    pub(super) records: Overlay,
    pub(super) counters: Counters,
    /// The counters in the state store.
    saved: Counters,
    /// Time to live of each lease, in seconds.
    pub(super) leases: BTreeMap<i64, i64>,
    /// Events of the entry that is being applied.
    events: Vec<Event>,
}

impl State {
    /// Creates the state before the first entry. Its first revision is 1, as in etcd.
    pub(super) fn empty() -> State {
        State {
            records: Overlay::new(Arc::new(EmptyStateStore)),
            counters: Counters { revision: 1, compacted: -1, removed: -1, ..Counters::default() },
            saved: Counters::default(),
            leases: BTreeMap::new(),
            events: Vec::new(),
        }
    }

    /// Restores the state from `store`.
    pub(super) fn restore(store: Arc<dyn StateStore>) -> Result<State, Error> {
        let mut state = State::empty();
        if let Some(counters) = store.get(&COUNTERS, ReadTier::Disk)? {
            state.counters = decode(counters)?;
            state.saved = state.counters.clone();
        } else if store.scan(&[], None, ReadTier::Disk)?.next().is_some() {
            return Err(Error::corrupt("the counters of the etcd state are missing"));
        }
        state.records = Overlay::new(store);
        // The leases of a snapshot exist once all of it is restored.
        if !state.is_restoring() {
            state.read_leases()?;
        }
        Ok(state)
    }

    /// Reads the leases from their records.
    pub(super) fn read_leases(&mut self) -> Result<(), ReadError> {
        let (from, to) = records::leases();
        for record in self.records.scan(&from, &to, ReadTier::Disk)? {
            self.add_lease(&decode(record?.1)?);
        }
        Ok(())
    }

    /// Returns whether a snapshot is being restored. The records are then incomplete, and nobody may read them.
    pub(super) fn is_restoring(&self) -> bool {
        self.counters.restoration.as_ref().is_some_and(|restoration| !restoration.is_complete)
    }

    /// Returns the keys as they are now. Later entries do not change them. The copy has no leases.
    pub(super) fn snapshot(&self) -> State {
        State { records: self.records.snapshot(), counters: self.counters.clone(), ..State::empty() }
    }

    /// Passes all changes since the last call to the cluster.
    pub(super) fn finish_batch(&mut self, changes: &mut StateChanges) {
        self.records.finish_batch(changes);
        if self.counters != self.saved {
            changes.put(COUNTERS, self.counters.encode_to_vec());
            self.saved = self.counters.clone();
        }
    }

    pub(super) fn revisions(&self) -> Revisions {
        Revisions { current: self.counters.revision, compacted: self.counters.compacted }
    }

    /// Returns the memory of the leases. The changes of the last entries are left out, because the store counts them.
    pub(super) fn memory_bytes(&self) -> usize {
        self.leases.len() * LEASE_BYTES
    }

    /// Returns the events of the applied entry. The next change gets a new revision.
    pub(super) fn take_events(&mut self) -> Vec<Event> {
        mem::take(&mut self.events)
    }

    /// Loads the current versions of the keys that an entry will read. Returns false for a range, for more than
    /// [`MAX_LOADED_KEYS`] keys, or if a key is not in memory.
    pub(super) fn load(&mut self, keys: &[NeededKeys]) -> bool {
        let load = |NeededKeys { key, range_end, .. }: &NeededKeys| {
            range_end.is_empty() && self.records.load(records::of_key(records::CURRENT, key)).is_ok()
        };
        keys.len() <= MAX_LOADED_KEYS && keys.iter().all(load)
    }

    /// Sets a key. Returns the version that was replaced.
    pub(super) fn put(&mut self, request: &PutRequest) -> Result<Option<KeyValue>, ReadError> {
        let previous = self.current(&request.key)?;
        let revision = self.begin_change();
        let old = previous.clone().unwrap_or_default();
        let version = KeyValue {
            key: request.key.clone(),
            create_revision: if previous.is_some() { old.create_revision } else { revision },
            mod_revision: revision,
            version: old.version + 1,
            value: if request.ignore_value { old.value.clone() } else { request.value.clone() },
            lease: if request.ignore_lease { old.lease } else { request.lease },
        };
        self.replace(&old, version, EventType::Put);
        Ok(previous)
    }

    /// Sets a key to a version that another store has created, or deletes it. There is no event, and the previous
    /// version does not become part of the history.
    pub(super) fn adopt(&mut self, version: &KeyValue) -> Result<(), ReadError> {
        let old = self.current(&version.key)?.unwrap_or_default();
        self.set_current(&old, version);
        Ok(())
    }

    pub(super) fn delete_range(&mut self, keys: KeyRange<'_>) -> Result<Vec<KeyValue>, QueryError> {
        let mut found = Vec::new();
        View::of_entry(self).visit(keys, None, |version| {
            found.push(version);
            true
        })?;
        found.iter().for_each(|version| self.delete(version));
        Ok(found)
    }

    /// Removes a lease with all keys that are attached to it. They are deleted in ascending order, all with one
    /// revision.
    pub(super) fn revoke(&mut self, lease: i64) -> Result<(), QueryError> {
        let (from, to) = records::attached_to(lease);
        let attached: Result<Vec<Bytes>, ReadError> =
            self.records.scan(&from, &to, ReadTier::Disk)?.map(|record| Ok(record?.0)).collect();
        for record in attached? {
            self.delete_range(KeyRange::One(&records::attached_key(&record)))?;
        }
        self.records.set(records::lease(lease), None);
        self.leases.remove(&lease);
        Ok(())
    }

    /// Adds a lease.
    pub(super) fn grant(&mut self, lease: &LeaseGrantRequest) {
        self.records.set(records::lease(lease.id), Some(lease.encode_to_vec()));
        self.add_lease(lease);
    }

    fn add_lease(&mut self, lease: &LeaseGrantRequest) {
        self.leases.insert(lease.id, lease.ttl);
    }

    fn current(&self, key: &[u8]) -> Result<Option<KeyValue>, ReadError> {
        let record = self.records.get(&records::of_key(records::CURRENT, key), ReadTier::Disk)?;
        record.map(decode).transpose()
    }

    /// Returns the revision of the next change. All changes of an entry have the same revision.
    fn begin_change(&mut self) -> i64 {
        self.counters.revision += i64::from(self.events.is_empty());
        self.counters.revision
    }

    fn delete(&mut self, old: &KeyValue) {
        let mod_revision = self.begin_change();
        let tombstone = KeyValue { key: old.key.clone(), mod_revision, ..KeyValue::default() };
        self.replace(old, tombstone, EventType::Delete);
    }

    /// Replaces the current version of a key. The version number 0 means that the key does not exist.
    fn set_current(&mut self, old: &KeyValue, new: &KeyValue) {
        let (existed, exists) = (old.version > 0, new.version > 0);
        let record = exists.then(|| new.encode_to_vec());
        self.counters.bytes += record.as_ref().map_or(0, |record| record.len() as u64);
        self.records.set(records::of_key(records::CURRENT, &new.key), record);
        if existed {
            self.counters.bytes -= old.encoded_len() as u64;
        }
        if existed != exists {
            self.counters.keys = self.counters.keys + u64::from(exists) - u64::from(existed);
            self.records.set(records::of_key(records::NAME, &new.key), exists.then(Vec::new));
        }
        if old.lease != new.lease {
            for (lease, value) in [(old.lease, None), (new.lease, Some(Vec::new()))] {
                if lease != 0 {
                    self.records.set(records::attached(lease, &new.key), value);
                }
            }
        }
    }

    /// Replaces the current version of a key, moves the old one to the history, and adds the event.
    fn replace(&mut self, old: &KeyValue, new: KeyValue, event_type: EventType) {
        self.set_current(old, &new);
        let (key, until, previous) = (new.key.clone(), new.mod_revision, old.mod_revision);
        let exists = old.version > 0;
        if exists {
            let earlier = EarlierVersion { until, version: Some(old.clone()) };
            self.records.set(records::earlier(&key, previous), Some(earlier.encode_to_vec()));
        }
        let change = Change { key, previous, is_delete: event_type == EventType::Delete };
        self.records.set(records::change(until, self.events.len()), Some(change.encode_to_vec()));
        self.events.push(Event {
            r#type: event_type.into(),
            kv: Some(new),
            prev_kv: exists.then(|| old.clone()),
        });
    }
}
