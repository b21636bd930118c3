//! Compares the reads and writes of a transaction with the commits of others.

use std::{collections::BTreeMap, ops::Bound, sync::Arc};

use bytes::Bytes;
use futures_util::future::try_join_all;
use replicated_state::read_blocking;

use crate::{
    error::KvError,
    formats::{
        entry::{Commit, Entry, Span},
        queries::{MAX_PAGE_BYTES, Page, Query},
        records::KeyChange,
        timestamp_fields::TimestampField,
    },
    group_link::GroupLink,
    ranges::{Range, RangeMap},
    reads::{
        fetcher::get_answer,
        snapshot::{Snapshot, read},
    },
    uncommitted::{
        changes::{Changes, FRAMING_BYTES},
        checks::{Checks, Demand},
    },
};

/// Approximate size of the keys that one query to a leader compares, in bytes.
const QUERY_BYTES: usize = 1 << 20;

/// The write set and the checked read set of a transaction.
#[derive(Clone, Default)]
pub(crate) struct Footprint {
    pub(crate) changes: Changes,
    pub(crate) checks: Checks,
    /// The request for the deciding group, if that group decides.
    pub(crate) request: Option<Bytes>,
    /// Pairs of a written key and a field that gets the commit timestamp, in ascending order.
    pub(crate) fields: Vec<(Vec<u8>, TimestampField)>,
}

impl Footprint {
    pub(crate) fn borrowed_fields(&self) -> Vec<(&[u8], TimestampField)> {
        self.fields.iter().map(|(key, field)| (&key[..], *field)).collect()
    }

    pub(crate) fn is_written(&self, key: &[u8]) -> bool {
        self.changes.writes.values.contains_key(key)
    }

    fn conflicts_with(&self, change: KeyChange<'_>) -> bool {
        self.is_written(change.key) || self.checks.forbids(change)
    }

    /// Returns the ranges that have its keys at `timestamp`.
    pub(crate) fn ranges(&self, map: &RangeMap, timestamp: u64) -> Vec<Range> {
        let range_from = |from: &[u8]| {
            let mut written =
                self.changes.writes.values.range::<[u8], _>((Bound::Included(from), Bound::Unbounded));
            let first =
                written.next().map(|(key, _)| &**key).into_iter().chain(self.checks.first_from(from)).min();
            first.map(|key| map.of_key(key, timestamp))
        };
        std::iter::successors(range_from(&[]), |range| {
            range_from(Some(&range.end).filter(|end| !end.is_empty())?)
        })
        .collect()
    }

    /// Returns the ranges that had its keys at some time from `after` to `until`, each with its widest bounds of that time.
    fn ranges_between(&self, map: &RangeMap, (after, until): (u64, u64)) -> Vec<Range> {
        let mut times = Vec::from_iter(map.splits_in((after, until)).chain([after]));
        times.sort_unstable();
        let all = times.into_iter().rev().flat_map(|timestamp| self.ranges(map, timestamp));
        BTreeMap::from_iter(all.map(|range| (range.id, range))).into_values().collect()
    }

    /// Returns the queries with which a leader compares the keys in `range` with its commits after the timestamp `after`.
    fn queries(&self, range: &Range, after: u64) -> Vec<Bytes> {
        let lists = [Demand::Unchanged, Demand::NotDeleted]
            .map(|demand| self.checks.spans(demand, |key| self.is_written(key)));
        let spans = lists
            .each_ref()
            .map(|list| Vec::from_iter(list.spans().into_iter().filter(|span| range.overlaps(span))));
        let written = self
            .changes
            .writes
            .values
            .range::<[u8], _>((Bound::Included(&range.start[..]), Bound::Excluded(range.limit())));
        let written = Vec::from_iter(written.map(|(key, _)| Span { from: &**key, to: &[][..] }));
        let size = |span: &Span<&[u8]>| FRAMING_BYTES + span.from.len() + span.to.len();
        let count = 1 + spans.iter().chain([&written]).flatten().map(size).sum::<usize>() / QUERY_BYTES;
        let query = |number: usize| {
            let [unchanged, not_deleted, written] = [&spans[0], &spans[1], &written]
                .map(|all| all[number * all.len() / count..(number + 1) * all.len() / count].to_vec());
            let writes = written.iter().map(|span| (span.from, None)).collect();
            let part = Commit { checked_at: after, unchanged, not_deleted, writes, ..Commit::default() };
            Query::Conflict(&Entry::Commit(part).encode()).encode()
        };
        (0..count).map(query).collect()
    }
}

/// Fails if a commit with `after < timestamp <= until` conflicts with `footprint`. Returns the later of both timestamps.
pub(crate) async fn validate(
    link: &Arc<GroupLink>,
    footprint: &Arc<Footprint>,
    (after, until): (u64, u64),
) -> Result<u64, KvError> {
    let first = &link.node.replica;
    if until <= after {
        return Ok(after);
    }
    link.make_readable(first, until).await?;
    if first.has_splits() {
        let ranges = footprint.ranges_between(&first.map(), (after, until));
        let validations = Vec::from_iter(
            ranges.into_iter().map(|range| validate_in(link, footprint, range, (after, until))),
        );
        try_join_all(validations).await?;
    } else if !footprint.changes.writes.values.is_empty() || footprint.checks.first_from(&[]).is_some() {
        validate_in(link, footprint, Range::WHOLE, (after, until)).await?;
    }
    Ok(until)
}

async fn validate_in(
    link: &Arc<GroupLink>,
    footprint: &Arc<Footprint>,
    range: Range,
    (after, until): (u64, u64),
) -> Result<(), KvError> {
    let own = footprint.clone();
    let id = range.id;
    let compare = move |snapshot: Snapshot<'_>| {
        snapshot.locally(id, |replica| {
            snapshot.has_conflict_in(replica, after, |change| own.conflicts_with(change))
        })
    };
    if let Some(has_conflict) = read(link, until, compare).await? {
        return if has_conflict { Err(KvError::Conflict) } else { Ok(()) };
    }
    let queries = if footprint.changes.writes.entry_bytes > MAX_PAGE_BYTES as usize {
        // Others have usually changed fewer keys meanwhile, and a COPY validates after each megabyte.
        let page =
            Page::decode(&Box::pin(get_answer(link, (id, until, Query::Changes(after).encode()))).await?)?;
        let mut changes =
            page.keys.iter().map(|(key, value)| KeyChange::of_write(key, value.first().map(|_| &[][..])));
        if page.resume.is_none() {
            return if changes.any(|change| footprint.conflicts_with(change)) {
                Err(KvError::Conflict)
            } else {
                Ok(())
            };
        }
        let own = footprint.clone();
        read_blocking(&link.node.replica.store(), move |_| own.queries(&range, after)).await?
    } else {
        footprint.queries(&range, after)
    };
    for query in queries {
        if Page::decode(&Box::pin(get_answer(link, (id, until, query))).await?)?.value().is_some() {
            return Err(KvError::Conflict);
        }
    }
    Ok(())
}
