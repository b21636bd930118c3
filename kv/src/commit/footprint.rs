//! Compares the reads and writes of a transaction with the commits of others.

use std::{cell::OnceCell, collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::is_injected;
use futures_util::future::try_join_all;
use replicated_state::read_blocking;

use crate::{
    commit::parts::PartLimits,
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
    settings::InjectedKvBug,
    uncommitted::{
        changes::Changes,
        checks::{Checks, Demand},
        write_map::FRAMING_BYTES,
    },
};

/// Approximate size of the keys that one query to a leader compares, in bytes.
const QUERY_BYTES: usize = 1 << 20;

/// See [`KvTransaction::cancel_when`](crate::KvTransaction::cancel_when).
type CancelCheck = Arc<dyn Fn(Option<Duration>) -> bool + Send + Sync>;

/// The write set and the checked read set of a transaction.
#[derive(Clone, Default)]
pub(crate) struct Footprint {
    pub(crate) changes: Changes,
    pub(crate) checks: Checks,
    /// The request for the deciding group, if that group decides.
    pub(crate) request: Option<Bytes>,
    /// Pairs of a written key and a field that gets the commit timestamp, in ascending order.
    pub(crate) fields: Vec<(Vec<u8>, TimestampField)>,
    /// See [`KvTransaction::count_as_deletion`](crate::KvTransaction::count_as_deletion).
    pub(crate) counts_as_deletion: bool,
    pub(crate) is_cancelled: Option<CancelCheck>,
}

impl AsRef<Changes> for Footprint {
    fn as_ref(&self) -> &Changes {
        &self.changes
    }
}

impl Footprint {
    pub(crate) fn borrowed_fields(&self) -> Vec<(&[u8], TimestampField)> {
        self.fields.iter().map(|(key, field)| (&key[..], *field)).collect()
    }

    pub(crate) fn check_cancel(&self) -> Result<(), KvError> {
        self.check_wait(None)
    }

    /// Fails if the commit is cancelled, or if it has `waited` too long for another commit.
    pub(crate) fn check_wait(&self, waited: Option<Duration>) -> Result<(), KvError> {
        if self.is_cancelled.as_ref().is_some_and(|is_cancelled| is_cancelled(waited)) {
            Err(KvError::Cancelled)
        } else {
            Ok(())
        }
    }

    /// Returns whether `key` has a change in memory.
    pub(crate) fn is_written(&self, key: &[u8]) -> bool {
        self.changes.writes.get_in_memory(key).is_some()
    }

    /// Calls `search` with a function that says whether a change conflicts with this transaction. That function may
    /// read spilled writes from the disk.
    fn has_conflict(
        &self,
        snapshot: Snapshot<'_>,
        search: impl FnOnce(&dyn Fn(KeyChange<'_>) -> bool) -> Result<bool, KvError>,
    ) -> Result<bool, KvError> {
        let writes = &self.changes.writes;
        let failure = OnceCell::new();
        let reads_runs = writes.has_runs()
            && !is_injected!(
                snapshot.fetcher.link.node.settings.injected_bug,
                InjectedKvBug::ValidateWithoutRuns
            );
        let is_spilled = |key: &[u8]| {
            !matches!(writes.get(key, snapshot.tier).map_err(|error| failure.set(error)), Ok(None))
        };
        let found = search(&|change| {
            self.is_written(change.key)
                || self.checks.forbids(change)
                || (reads_runs && is_spilled(change.key))
        });
        failure.into_inner().map_or(found, Err)
    }

    /// Returns the lowest key from `from` on that the transaction may have written or checked.
    fn first_from<'a>(&'a self, from: &'a [u8]) -> Option<&'a [u8]> {
        self.changes.writes.first_from(from).into_iter().chain(self.checks.first_from(from)).min()
    }

    /// Returns the ranges that have its keys at `timestamp`.
    pub(crate) fn ranges(&self, map: &RangeMap, timestamp: u64) -> Vec<Range> {
        let range_from = |from: &[u8]| self.first_from(from).map(|key| map.of_key(key, timestamp));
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
    /// The queries do not contain the spilled writes.
    fn queries(&self, range: &Range, after: u64) -> Vec<Bytes> {
        let lists = [Demand::Unchanged, Demand::NotDeleted]
            .map(|demand| self.checks.spans(demand, |key| self.is_written(key)));
        let spans = lists
            .each_ref()
            .map(|list| Vec::from_iter(list.spans().into_iter().filter(|span| range.overlaps(span))));
        let written = self.changes.writes.in_memory(&range.start).take_while(|(key, _)| range.contains(key));
        let written = Vec::from_iter(written.map(|(from, _)| Span { from, to: &[][..] }));
        let size = |span: &Span<&[u8]>| FRAMING_BYTES + span.from.len() + span.to.len();
        let count = 1 + spans.iter().chain([&written]).flatten().map(size).sum::<usize>() / QUERY_BYTES;
        let query = |number: usize| {
            let [unchanged, not_deleted, written] = [&spans[0], &spans[1], &written]
                .map(|all| all[number * all.len() / count..(number + 1) * all.len() / count].to_vec());
            let writes = written.iter().map(|span| (span.from, None)).collect();
            conflict_query(Commit { checked_at: after, unchanged, not_deleted, writes, ..Commit::default() })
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
    } else if footprint.first_from(&[]).is_some() {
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
            let reaches = |from: &[u8], to: &[u8]| own.first_from(from).is_some_and(|key| key < to);
            own.has_conflict(snapshot, |conflicts| {
                snapshot.has_conflict_in(replica, after, reaches, conflicts)
            })
        })
    };
    let has_conflict = match read(link, until, compare).await? {
        Some(has_conflict) => has_conflict,
        None => Box::pin(has_conflict_on_leader(link, footprint, range, (after, until))).await?,
    };
    if has_conflict { Err(KvError::Conflict) } else { Ok(()) }
}

async fn has_conflict_on_leader(
    link: &Arc<GroupLink>,
    footprint: &Arc<Footprint>,
    range: Range,
    (after, until): (u64, u64),
) -> Result<bool, KvError> {
    let id = range.id;
    let own = footprint.clone();
    let writes = &footprint.changes.writes;
    let ask = |query| async move { Page::decode(&get_answer(link, (id, until, query)).await?) };
    let queries = if writes.entry_bytes() > MAX_PAGE_BYTES as usize {
        // Others have usually changed fewer keys meanwhile, and a COPY validates after each megabyte.
        let page = ask(Query::Changes(after).encode()).await?;
        if page.resume.is_none() {
            let compare = move |snapshot: Snapshot<'_>| {
                let mut changes = page
                    .keys
                    .iter()
                    .map(|(key, value)| KeyChange::of_write(key, value.first().map(|_| &[][..])));
                own.has_conflict(snapshot, |conflicts| Ok(changes.any(conflicts)))
            };
            return read(link, until, compare).await;
        }
        let range = range.clone();
        read_blocking(&link.node.replica.store(), move |_| own.queries(&range, after)).await?
    } else {
        footprint.queries(&range, after)
    };
    for query in queries {
        if ask(query).await?.value().is_some() {
            return Ok(true);
        }
    }
    if writes.has_runs() {
        let mut limits = PartLimits::of_writes(&range, usize::MAX, QUERY_BYTES);
        while let part = limits.read(link, footprint).await?
            && let Some(end) = part.end()
        {
            let writes = part.changes.iter().map(|(key, _)| (&key[..], None)).collect();
            if ask(conflict_query(Commit { checked_at: after, writes, ..Commit::default() }))
                .await?
                .value()
                .is_some()
            {
                return Ok(true);
            }
            limits.from = end;
        }
    }
    Ok(false)
}

fn conflict_query(part: Commit<'_>) -> Bytes {
    Query::Conflict(&Entry::Commit(part).encode()).encode()
}
