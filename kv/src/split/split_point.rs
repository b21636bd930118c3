//! Measures a range from its highest key downwards, and chooses the key at which to split it.

use std::sync::Arc;

use api::{ReadTier, ScanDirection};
use bytes::Bytes;
use replicated_state::read_blocking;

use crate::{
    error::KvError,
    formats::records::{PREFIXES, PrefixState, Version},
    ranges::Range,
    replica::Replica,
    settings::SplitSettings,
};

/// Number of slices into which a search divides a range of the maximum size.
const SLICES: u64 = 16;
/// Limits how much one job reads, in bytes.
const SEARCH_BYTES: u64 = 4 << 20;

/// Lists the prefixes that are dropped (`false`) or still being loaded (`true`), in ascending order.
type UnusedPrefixes = Arc<[(Bytes, bool)]>;

/// Summarizes consecutive keys of a range, from `start` on.
#[derive(Default)]
struct Slice {
    start: Bytes,
    /// Size of the keys in use, with their values.
    bytes: u64,
    /// Sum of the keys' timestamps, each multiplied by the key's size. Divided by `bytes`, this is their mean
    /// timestamp.
    timestamps: u128,
}

/// Describes a range in which the last search has found no key for a split.
struct LastSearch {
    /// The lowest size of the range since that search.
    bytes: u64,
    /// The range must grow by more than this before the next search, in bytes.
    room_bytes: u64,
    unused: UnusedPrefixes,
}

/// Searches for the key of a split, unless an earlier search shows that the range still has room.
#[derive(Default)]
pub(crate) struct SplitPoints {
    last: Option<LastSearch>,
    /// An injected bug: a committed load causes no new search.
    #[cfg(test)]
    pub(crate) ignores_loads: bool,
}

impl SplitPoints {
    /// Returns the lowest key that should move to a new range. Returns `None` if the keys in use are few enough.
    pub(crate) async fn find(
        &mut self,
        replica: &Arc<Replica>,
        settings: &SplitSettings,
    ) -> Result<Option<Bytes>, KvError> {
        let bytes = replica.progress().bytes;
        let source = replica.clone();
        let unused = read_blocking(&replica.store(), move |_| unused_prefixes(&source)).await??;
        if let Some(last) = &mut self.last {
            last.bytes = last.bytes.min(bytes);
            let has_loaded =
                last.unused.iter().any(|prefix| prefix.1 && unused.binary_search(prefix).is_err());
            let has_collected = unused.is_empty() && !last.unused.is_empty();
            let has_changed = has_loaded || has_collected;
            #[cfg(test)]
            let has_changed = has_changed && !self.ignores_loads;
            if !has_changed && bytes <= last.bytes + last.room_bytes {
                return Ok(None);
            }
        }
        let (key, used_bytes) = search(replica, settings, &unused).await?;
        let room_bytes = settings.range_bytes.saturating_sub(used_bytes).max(settings.range_bytes / SLICES);
        self.last = key.is_none().then_some(LastSearch { bytes, room_bytes, unused });
        Ok(key)
    }
}

fn unused_prefixes(replica: &Replica) -> Result<UnusedPrefixes, KvError> {
    let records = replica.scan(&[PREFIXES], &[PREFIXES + 1], ReadTier::Disk)?;
    let prefixes = records.map(|record| {
        let (key, state) = record?;
        Ok((
            Bytes::copy_from_slice(&key[1..]),
            matches!(PrefixState::decode(&state)?, PrefixState::Loading { .. }),
        ))
    });
    prefixes.collect()
}

/// Returns the part of a range that a split may give away.
fn movable_part(replica: &Replica, settings: &SplitSettings) -> Result<Range, KvError> {
    let bounds = replica.bounds().ok_or_else(|| KvError::Unavailable("the range is not in use".into()))?;
    Ok(Range { start: bounds.start.clone().max(settings.lowest_split.clone().into()), ..bounds })
}

/// Returns whether a range has any key that a split may give away.
pub(super) async fn has_movable_keys(
    replica: &Arc<Replica>,
    settings: &SplitSettings,
) -> Result<bool, KvError> {
    let part = movable_part(replica, settings)?;
    if part.start == part.end {
        return Ok(false);
    }
    let source = replica.clone();
    let last =
        read_blocking(&replica.store(), move |_| measure_end(&source, &part, &Arc::default(), 0)).await??;
    Ok(!last.start.is_empty())
}

/// Returns the key of a split, and the size of the keys in use that it has measured.
async fn search(
    replica: &Arc<Replica>,
    settings: &SplitSettings,
    unused: &UnusedPrefixes,
) -> Result<(Option<Bytes>, u64), KvError> {
    let mut rest = movable_part(replica, settings)?;
    let slice_bytes = settings.range_bytes / SLICES + 1;
    let mut slices = Vec::new();
    let mut slice = Slice::default();
    let mut bytes = 0;
    while bytes <= settings.range_bytes {
        let source = replica.clone();
        let part = rest.clone();
        let unused = unused.clone();
        let max_bytes = SEARCH_BYTES.min(slice_bytes - slice.bytes);
        let measured =
            read_blocking(&replica.store(), move |_| measure_end(&source, &part, &unused, max_bytes))
                .await??;
        if measured.start.is_empty() {
            return Ok((None, bytes));
        }
        (bytes, rest.end) = (bytes + measured.bytes, measured.start.clone());
        slice = Slice {
            bytes: slice.bytes + measured.bytes,
            timestamps: slice.timestamps + measured.timestamps,
            ..measured
        };
        if slice.bytes >= slice_bytes {
            slices.push(std::mem::take(&mut slice));
        }
    }
    // Ascending keys will fill only the new range, so the old one may stay almost full.
    let excess = replica.progress().bytes.saturating_sub(settings.range_bytes);
    let wanted = (settings.range_bytes / 2).min(if are_ascending(&slices) { excess } else { u64::MAX });
    let mut moved = 0;
    let last = slices.into_iter().find(|slice| {
        moved += slice.bytes;
        moved > wanted
    });
    Ok((last.map(|slice| slice.start).filter(|key| rest.start < key), bytes))
}

/// Returns whether the keys in the upper half were written in ascending order, and the range still grows there.
/// `slices` begin with the highest keys.
fn are_ascending(slices: &[Slice]) -> bool {
    let times = Vec::from_iter(slices.iter().map(|slice| slice.timestamps / u128::from(slice.bytes)));
    let upper = times.get(..SLICES as usize / 2).unwrap_or_default();
    upper.iter().rev().is_sorted() && upper.first() > upper.last() && upper.first() == times.iter().max()
}

/// Reads about `max_bytes` of the highest keys of `range`. The result has an empty `start` if there are none.
fn measure_end(
    replica: &Replica,
    range: &Range,
    unused: &UnusedPrefixes,
    max_bytes: u64,
) -> Result<Slice, KvError> {
    let mut slice = Slice::default();
    let mut read_bytes = 0;
    for found in replica.current_versions(
        u64::MAX,
        ScanDirection::Backward,
        (&range.start, range.limit()),
        ReadTier::Disk,
    )? {
        let (record_key, version) = found?;
        let key = record_key.slice(1..);
        let before = unused[..unused.partition_point(|(prefix, _)| *prefix <= key)].last();
        if let Some((prefix, _)) = before.filter(|(prefix, _)| key.starts_with(prefix)) {
            return Ok(Slice { start: prefix.clone(), ..slice });
        }
        let bytes = Version::size(&key, &version) as u64;
        read_bytes += (key.len() + version.len()) as u64;
        slice.timestamps += u128::from(Version::decode(version)?.timestamp) * u128::from(bytes);
        (slice.start, slice.bytes) = (key, slice.bytes + bytes);
        if slice.bytes >= max_bytes || read_bytes >= SEARCH_BYTES {
            break;
        }
    }
    Ok(slice)
}
