//! Checks the entries of a split, and finds the records that they change (ADR 55).

use api::ReadTier;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

use crate::{
    error::KvError,
    formats::{
        entry::{Import, Split, Verdict},
        records::{
            AttemptId, CURRENT, IMPORT_KEY, MOVED, PREFIXES, PrefixState, RangeId, TransactionId, Version,
        },
    },
    ranges::Range,
    replica::{Replica, Update},
};

/// Number of records of an earlier importer that one entry removes.
const CLEARED_RECORDS: usize = 1_000;

/// The progress of the copy into a range.
#[derive(Default)]
struct ImportState {
    importer: TransactionId,
    parts: u64,
    /// While `parts` is 0, no record of an earlier importer is before this key.
    cleared: Vec<u8>,
}

impl ImportState {
    /// Returns the progress of `importer`. It has none if another one has begun since.
    fn of(replica: &Replica, importer: TransactionId) -> Result<ImportState, KvError> {
        let state = replica
            .get(IMPORT_KEY, ReadTier::Disk)?
            .map(|record| ImportState::decode(&record))
            .transpose()?;
        Ok(state.filter(|state| state.importer == importer).unwrap_or(ImportState {
            importer,
            parts: 0,
            cleared: vec![CURRENT],
        }))
    }

    fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        out.u128(self.importer);
        out.varint(self.parts);
        out.raw(&self.cleared);
        out.into_vec().into()
    }

    fn decode(record: &[u8]) -> Result<ImportState, DecodeError> {
        let reader = &mut Decoder::new(record);
        Ok(ImportState {
            importer: reader.u128("import")?,
            parts: reader.varint("import")?,
            cleared: reader.rest().to_vec(),
        })
    }
}

/// Returns the verdict and the effect of an `Import` entry. A range that is in use answers `Fenced`. Changes nothing.
pub(crate) fn plan_import(
    replica: &Replica,
    import: &Import<'_>,
) -> Result<(Verdict, Option<Update>), KvError> {
    let mut state = ImportState::of(replica, import.importer)?;
    let mut update = Update::default();
    if replica.bounds().is_some() {
        return Ok((Verdict::Fenced, None));
    } else if import.part != state.parts {
        return Ok((if import.part < state.parts { Verdict::Done } else { Verdict::Conflict }, None));
    } else if !replica.prepared().is_empty() {
        return Ok((Verdict::Aborted, None));
    }
    let remove = |update: &mut Update, key: &[u8], old: &[u8]| {
        if let [CURRENT, key @ ..] = key {
            update.added_bytes -= Version::size(key, old);
        }
        update.remove(key.to_vec());
    };
    if import.part == 0 {
        for (count, found) in
            replica.scan(&state.cleared.clone(), &[PREFIXES + 1], ReadTier::Disk)?.enumerate()
        {
            let (key, old) = found?;
            if count == CLEARED_RECORDS {
                state.cleared = key.to_vec();
                update.put(IMPORT_KEY.to_vec(), state.encode());
                return Ok((Verdict::Late, Some(update)));
            }
            remove(&mut update, &key, &old);
        }
    }
    for &(key, value) in &import.records {
        if let Some(old) = replica.get(key, ReadTier::Disk)? {
            remove(&mut update, key, &old);
        }
        match value.map(Bytes::copy_from_slice) {
            Some(version) if key[0] == CURRENT => update.put_version(key.to_vec(), version),
            Some(prefix_state) => update.put(key.to_vec(), prefix_state),
            None => {}
        }
    }
    update.put(
        IMPORT_KEY.to_vec(),
        ImportState { parts: state.parts + 1, cleared: Vec::new(), ..state }.encode(),
    );
    Ok((Verdict::Done, Some(update)))
}

/// Returns whether a transaction is loading a prefix that a split at `key` would divide. Its commit would miss one half.
pub(crate) fn divides_load(replica: &Replica, key: &[u8]) -> Result<bool, KvError> {
    for found in replica.scan(&[PREFIXES], &[&[PREFIXES], key].concat(), ReadTier::Disk)? {
        let (record_key, state) = found?;
        if key.starts_with(&record_key[1..])
            && matches!(PrefixState::decode(&state)?, PrefixState::Loading { .. })
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether a range can take its part in a split now.
pub(crate) fn accepts_split(
    replica: &Replica,
    attempt: AttemptId,
    split: &Split<'_>,
) -> Result<bool, KvError> {
    let has_other_split =
        replica.prepared().iter().any(|part| part.split_key.is_some() && part.attempt != attempt);
    let is_new = replica.map().start_of(split.child).is_none()
        && ![RangeId::FIRST, split.parent].contains(&split.child);
    Ok(match replica.bounds() {
        None => {
            replica.id == split.child
                && !has_other_split
                && split.imports > 0
                && ImportState::of(replica, attempt.transaction)?.parts == split.imports
        }
        Some(bounds) if replica.id == split.parent => {
            let is_inside = bounds.start < split.key && bounds.contains(split.key) && bounds.end == split.end;
            // A large part gets further keys later, and relies on the bounds of its first entry.
            let has_large_part = replica.prepared().iter().any(|part| part.intents.is_some());
            is_new && is_inside && !has_other_split && !has_large_part && !divides_load(replica, split.key)?
        }
        Some(_) => {
            replica.id == RangeId::FIRST
                && is_new
                && replica.map().of_key(split.key, u64::MAX).id == split.parent
        }
    })
}

/// Adds the effect that a split at `timestamp` has on `replica` to `update`.
pub(crate) fn plan_split(replica: &Replica, split: &Split<'_>, timestamp: u64, update: &mut Update) {
    let start = Bytes::copy_from_slice(split.key);
    let end = Bytes::copy_from_slice(split.end);
    let moved = Range { id: split.child, start, end, since: timestamp };
    match replica.bounds() {
        None => {
            update.remove(IMPORT_KEY);
            update.set_bounds(moved.clone());
        }
        Some(bounds) if replica.id == split.parent => {
            update.set_bounds(Range { end: moved.start.clone(), since: timestamp, ..bounds });
            update.put([&[MOVED], split.key].concat(), moved.encode());
            update.added_bytes -= split.bytes as i64;
        }
        Some(_) => {}
    }
    if replica.id == RangeId::FIRST {
        update.add_range(moved);
    }
}

/// Returns the effect of an `Adopt` entry that asks for `bounds`. It has none if a split has begun or ended since.
pub(crate) fn plan_adopt(replica: &Replica, bounds: Range) -> Result<Update, KvError> {
    let mut update = Update::default();
    if replica.id == RangeId::FIRST
        || replica.bounds().is_some_and(|known| known.since > bounds.since)
        || replica.prepared().iter().any(|part| part.split_key.is_some())
    {
        return Ok(update);
    }
    for found in replica.scan(&[MOVED], &[MOVED + 1], ReadTier::Disk)? {
        let (record_key, _) = found?;
        if bounds.contains(&record_key[1..]) {
            update.remove(record_key);
        }
    }
    update.remove(IMPORT_KEY);
    update.set_bounds(bounds);
    Ok(update)
}
