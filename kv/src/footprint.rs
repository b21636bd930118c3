//! Compares the reads and writes of a transaction with the commits of others.

use std::{ops::Bound, sync::Arc};

use api::ReadTier;
use core_types::is_injected;
use replicated_state::read_blocking;

use crate::{
    changes::Changes,
    checks::Checks,
    error::KvError,
    group_link::{GroupLink, LocalNode},
    ranges::{Range, Ranges},
    records::{HistoryRecord, KeyChange},
    settings::InjectedKvBug,
    snapshot::Snapshot,
};

/// The write set and the checked read set of a transaction.
#[derive(Clone, Default)]
pub(crate) struct Footprint {
    pub(crate) changes: Changes,
    pub(crate) checks: Checks,
}

impl Footprint {
    pub(crate) fn is_written(&self, key: &[u8]) -> bool {
        self.changes.writes.values.contains_key(key)
    }

    /// Returns the ranges in which another commit can conflict with the transaction.
    pub(crate) fn ranges<'a>(&self, ranges: &'a Ranges) -> impl Iterator<Item = &'a Range> {
        ranges.all().iter().filter(|range| {
            let bounds = (Bound::Included(&range.start[..]), Bound::Excluded(range.end()));
            self.changes.writes.values.range::<[u8], _>(bounds).next().is_some()
                || self.checks.overlap(&range.start, range.end())
        })
    }

    /// Fails if a commit with `after < timestamp <= until` conflicts with the transaction.
    fn validate(&self, node: &LocalNode, (after, until): (u64, u64), tier: ReadTier) -> Result<(), KvError> {
        let conflicts = |change: KeyChange<'_>| self.is_written(change.key) || self.checks.forbids(change);
        let snapshot = Snapshot { ranges: &node.ranges, timestamp: until, tier };
        for range in self.ranges(&node.ranges) {
            range.require_readable(until)?;
            for prepared in range.replica.prepared() {
                if prepared.changes().any(conflicts)
                    && !is_injected!(node.settings.injected_bug, InjectedKvBug::ValidateOnlyHistory)
                    && snapshot.committed_at(&prepared)?.is_some_and(|timestamp| timestamp > after)
                {
                    return Err(KvError::Conflict);
                }
            }
            let find = |record: &HistoryRecord| record.changes().any(conflicts).then_some(KvError::Conflict);
            range.replica.search_history((after, until), tier, find)?.map_or(Ok(()), Err)?;
        }
        Ok(())
    }
}

/// Fails if a commit with `after < timestamp <= until` conflicts with `footprint`. Returns the later of both timestamps.
pub(crate) async fn validate(
    link: &GroupLink,
    footprint: &Arc<Footprint>,
    (after, until): (u64, u64),
) -> Result<u64, KvError> {
    if until <= after {
        return Ok(after);
    }
    loop {
        let mut outcome = footprint.validate(&link.node, (after, until), ReadTier::Memory);
        if outcome == Err(KvError::WouldBlock) {
            let (store, node, footprint) = (link.node.replica.store(), link.node.clone(), footprint.clone());
            outcome =
                read_blocking(&store, move |_| footprint.validate(&node, (after, until), ReadTier::Disk))
                    .await?;
        }
        match outcome {
            Err(KvError::ReplicaBehind(range)) => link.make_readable(range, until).await?,
            outcome => return outcome.map(|()| until),
        }
    }
}
