//! Reads the keys of all ranges as they were at a timestamp, with the prepared writes that had committed by then.

use std::sync::Arc;

use api::{ReadTier, ScanDirection};
use bytes::Bytes;
use core_types::{Decoder, is_injected};
use replicated_state::{Merge, read_blocking};

use crate::{
    error::KvError,
    formats::{
        queries::Query,
        records::{AttemptId, Decision, HistoryRecord, KeyChange, MAX_KEY_BYTES, RELEASED, RangeId},
    },
    group_link::GroupLink,
    ranges::RangeMap,
    reads::fetcher::Fetcher,
    replica::{Replica, prepared::Prepared, versions::Versions},
    settings::InjectedKvBug,
};

/// Keys with their values. After an error, the caller must not read on.
pub(crate) type KeyScan<'a> = Box<dyn Iterator<Item = Result<(Bytes, Bytes), KvError>> + 'a>;

/// Returns the keys of `stored` with `changes`, in which `None` stands for a deletion.
pub(crate) fn with_changes<'a>(
    direction: ScanDirection,
    changes: impl Iterator<Item = Result<(Bytes, Option<Bytes>), KvError>> + 'a,
    stored: KeyScan<'a>,
) -> KeyScan<'a> {
    let mut changes = changes.peekable();
    if changes.peek().is_none() {
        return stored;
    }
    let stored = stored.map(|found| found.map(|(key, value)| (key, Some(value))));
    let merged = Merge::in_direction(direction, changes, stored);
    Box::new(merged.filter_map(|found| found.map(|(key, value)| Some((key, value?))).transpose()))
}

/// All keys at one timestamp. The methods that take a replica need one that may serve this timestamp.
#[derive(Clone, Copy)]
pub(crate) struct Snapshot<'a> {
    pub(crate) fetcher: &'a Fetcher,
    pub(crate) timestamp: u64,
    pub(crate) tier: ReadTier,
    /// `true` if the reader will probably write the keys that it gets.
    pub(crate) is_for_update: bool,
}

impl Fetcher {
    pub(crate) fn snapshot(&self, timestamp: u64, tier: ReadTier) -> Snapshot<'_> {
        Snapshot { fetcher: self, timestamp, tier, is_for_update: false }
    }
}

impl<'a> Snapshot<'a> {
    pub(crate) fn first(self) -> &'a Arc<Replica> {
        &self.fetcher.link.node.replica
    }

    /// Returns the map of the ranges, or `None` if the first range has all keys.
    pub(crate) fn map(self) -> Result<Option<Arc<RangeMap>>, KvError> {
        if self.timestamp > self.first().readable_until() {
            self.replica(RangeId::FIRST)?;
        }
        Ok(self.first().has_splits().then(|| self.first().map()))
    }

    /// Returns the local replica of a range, or `None` if its leader must be asked.
    pub(crate) fn replica(self, range: RangeId) -> Result<Option<Arc<Replica>>, KvError> {
        self.fetcher.replica(range, self.timestamp, self.tier)
    }

    /// Returns the result of `read` for the local replica of a range, or `None` if its leader must be asked.
    pub(crate) fn locally<T>(
        self,
        range: RangeId,
        read: impl FnOnce(&Arc<Replica>) -> Result<T, KvError>,
    ) -> Result<Option<T>, KvError> {
        self.replica(range)?
            .map(|replica| read(&replica))
            .transpose()
            .or_else(|error| self.fetcher.avoid(range, error).map(|()| None))
    }

    fn ask_for_value(self, range: RangeId, query: Query<'_>) -> Result<Option<Bytes>, KvError> {
        Ok(self.fetcher.ask(range, self.timestamp, query, self.tier)?.value())
    }

    pub(crate) fn get(self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        let Some(map) = self.map()?.filter(|_| key.len() <= MAX_KEY_BYTES) else {
            return self.get_in(self.first(), key);
        };
        let range = map.of_key(key, self.timestamp).id;
        self.locally(range, |replica| self.get_in(replica, key))?
            .map_or_else(|| self.ask_for_value(range, Query::Get(key)), Ok)
    }

    pub(crate) fn get_in(self, replica: &Arc<Replica>, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        for prepared in self.prepared(replica)? {
            let change = match &prepared.intents {
                Some(intents) => intents.get(replica, key, self.tier)?,
                None => prepared.write_of(key).cloned(),
            };
            if let Some(value) = change
                && self.committed_at(&prepared)?.is_some()
            {
                return Ok(value);
            }
        }
        let versions = self.versions(replica);
        if self.is_for_update { versions.get_for_update(key) } else { versions.get(key) }
    }

    pub(crate) fn scan_in(
        self,
        replica: &Arc<Replica>,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
    ) -> Result<KeyScan<'a>, KvError> {
        let mut committed = Vec::new();
        let mut large = Vec::new();
        for prepared in self.prepared(replica)? {
            let writes = prepared.writes_in(from, to);
            let intents = prepared.intents.as_ref().filter(|intents| intents.overlaps(from, to));
            if (!writes.is_empty() || intents.is_some()) && self.committed_at(&prepared)?.is_some() {
                committed.extend_from_slice(writes);
                large.extend(
                    intents.map(|it| it.scan(replica, direction, (from, to), self.tier)).transpose()?,
                );
            }
        }
        committed.sort_unstable();
        let changes = direction.arrange(committed.into_iter()).map(Ok);
        let keys =
            with_changes(direction, changes, Box::new(self.versions(replica).scan(direction, from, to)?));
        Ok(large.into_iter().fold(keys, |keys, intents| with_changes(direction, intents, keys)))
    }

    /// Returns the prepared parts of a replica. Those that have committed within this snapshot have their timestamp fields filled.
    pub(crate) fn prepared(self, replica: &Replica) -> Result<Vec<Arc<Prepared>>, KvError> {
        let mut parts = replica.prepared();
        for part in parts.iter_mut().filter(|part| part.has_fields()) {
            if let Some(timestamp) = self.committed_at(part)? {
                *part = part.clone().filled(timestamp)?;
            }
        }
        Ok(parts)
    }

    fn versions(self, replica: &Arc<Replica>) -> Versions {
        Versions { replica: replica.clone(), timestamp: self.timestamp, tier: self.tier }
    }

    /// Returns whether a commit after the timestamp `after`, and within this snapshot, has made a change that `conflicts`.
    /// `reaches` returns whether a key between two bounds could conflict.
    pub(crate) fn has_conflict_in(
        self,
        replica: &Replica,
        after: u64,
        reaches: impl Fn(&[u8], &[u8]) -> bool,
        conflicts: impl Fn(KeyChange<'_>) -> bool,
    ) -> Result<bool, KvError> {
        self.find_change(replica, after, reaches, &conflicts, &conflicts)
    }

    /// Calls `is_found` with the changes of such commits, until it returns `true`. A prepared part that is not large is
    /// left out unless one of its changes `is_relevant`, and a large one unless the search `reaches` its bounds.
    pub(crate) fn find_change(
        self,
        replica: &Replica,
        after: u64,
        reaches: impl Fn(&[u8], &[u8]) -> bool,
        is_relevant: impl Fn(KeyChange<'_>) -> bool,
        mut is_found: impl FnMut(KeyChange<'_>) -> bool,
    ) -> Result<bool, KvError> {
        let is_ignored =
            is_injected!(self.fetcher.link.node.settings.injected_bug, InjectedKvBug::ValidateOnlyHistory);
        for prepared in self.prepared(replica)? {
            let intents = prepared
                .intents
                .as_ref()
                .filter(|intents| !intents.is_empty() && reaches(&intents.from, &intents.to));
            if is_ignored
                || !(intents.is_some() || prepared.changes().any(&is_relevant))
                || self.committed_at(&prepared)?.is_none_or(|timestamp| timestamp <= after)
            {
                continue;
            }
            for intent in
                intents.map(|intents| intents.all(replica, self.tier)).transpose()?.into_iter().flatten()
            {
                let (key, value) = intent?;
                if is_found(KeyChange::of_write(&key, value.as_deref())) {
                    return Ok(true);
                }
            }
            if prepared.changes().any(&mut is_found) {
                return Ok(true);
            }
        }
        let find = |record: &HistoryRecord| record.changes().any(&mut is_found).then_some(());
        Ok(replica.search_history((after, self.timestamp), self.tier, find)?.is_some())
    }

    /// Returns the timestamp at which a prepared part has committed, unless it has not done so within this snapshot.
    ///
    /// This reads the deciding range at the snapshot. A transaction that is undecided there will get a later timestamp.
    pub(crate) fn committed_at(self, prepared: &Prepared) -> Result<Option<u64>, KvError> {
        let Prepared { attempt, decider, after, .. } = *prepared;
        if self.timestamp <= after {
            return Ok(None);
        }
        match self.locally(decider, |replica| self.decision_in(replica, attempt))? {
            Some(timestamp) => Ok(timestamp),
            None => decode_timestamp(self.ask_for_value(decider, Query::Decision(attempt))?),
        }
    }

    pub(crate) fn decision_in(self, decider: &Replica, attempt: AttemptId) -> Result<Option<u64>, KvError> {
        let decided_at = match decider.decision(attempt) {
            None => {
                let released = decider.get(&attempt.key(RELEASED), self.tier)?;
                decider.confirm(self.timestamp)?;
                decode_timestamp(released)?
            }
            Some(Decision { is_pending: true, .. })
                if is_injected!(
                    self.fetcher.link.node.settings.injected_bug,
                    InjectedKvBug::IgnorePending
                ) =>
            {
                None
            }
            Some(Decision { timestamp, is_pending: true, .. }) if timestamp <= self.timestamp => {
                self.fetcher.await_resolution(attempt, self.tier)?;
                return self.decision_in(decider, attempt);
            }
            Some(decision) => Some(decision.timestamp),
        };
        Ok(decided_at.filter(|timestamp| *timestamp <= self.timestamp))
    }
}

fn decode_timestamp(record: Option<Bytes>) -> Result<Option<u64>, KvError> {
    Ok(record.map(|record| Decoder::new(&record).u64("decision")).transpose()?)
}

/// Runs `job` on the snapshot at `timestamp`. After `WouldBlock`, fetches from other nodes or reads the disk, and repeats it.
pub(crate) async fn read<T, F>(link: &Arc<GroupLink>, timestamp: u64, mut job: F) -> Result<T, KvError>
where
    T: Send + 'static,
    F: Fn(Snapshot<'_>) -> Result<T, KvError> + Send + 'static,
{
    let mut fetcher = Fetcher::new(link.clone());
    let mut tier = ReadTier::Memory;
    loop {
        let outcome = if tier == ReadTier::Memory {
            job(fetcher.snapshot(timestamp, tier))
        } else {
            let on_thread =
                move |_: &dyn Fn() -> bool| (job(fetcher.snapshot(timestamp, tier)), fetcher, job);
            let outcome;
            (outcome, fetcher, job) = read_blocking(&link.node.replica.store(), on_thread).await?;
            outcome
        };
        if !matches!(outcome, Err(KvError::WouldBlock)) {
            return outcome;
        }
        if !Box::pin(fetcher.fetch_missing()).await? {
            tier = ReadTier::Disk;
        }
    }
}
