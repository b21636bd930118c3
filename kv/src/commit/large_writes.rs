//! Sends the writes of a large commit to their ranges in parts, after these have prepared the rest (ADR 56).

use std::{pin::pin, sync::Arc, time::Duration};

use api::Proposal;
use core_types::Error;
use futures_util::future::select;
use runtime::time;

use crate::{
    commit::{
        footprint::{Footprint, validate},
        parts::PartLimits,
    },
    error::KvError,
    formats::{
        entry::{Commit, Entry, Verdict, Write},
        records::{AttemptId, RangeId},
    },
    group_link::GroupLink,
    ranges::Range,
};

/// Time between two entries that tell a prepared range that the coordinator is at work.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// Pause after a part has met prepared locks, and the number of such pauses. The other transaction may be waiting too.
const BLOCKED_PAUSES: (Duration, usize) = (Duration::from_millis(20), 100);

/// Divides [`part_keys`](crate::Settings::part_keys) to give the number of keys in one entry. Each entry delays other protocols.
const ENTRY_DIVISOR: usize = 8;

/// The writes of one attempt.
pub(crate) struct LargeWrites<'a> {
    pub(crate) link: &'a Arc<GroupLink>,
    pub(crate) footprint: &'a Arc<Footprint>,
    pub(crate) attempt: AttemptId,
    pub(crate) checked_at: u64,
    /// Size of the writes in one entry, in bytes.
    pub(crate) part_bytes: usize,
    /// The ranges that have the keys. None of them splits while its part is prepared.
    pub(crate) ranges: &'a [Range],
}

impl LargeWrites<'_> {
    /// Returns `Done` once all writes are intents. Meanwhile, it renews the parts of all `participants`.
    pub(crate) async fn prepare(self, participants: &[RangeId]) -> Result<Verdict, Error> {
        let link = self.link;
        let attempt = self.attempt;
        let renew = async {
            loop {
                time::sleep(RENEWAL_INTERVAL).await;
                participants.iter().for_each(|range| link.tell(*range, &Entry::Renew(attempt)));
            }
        };
        match select(pin!(self.extend_all()), pin!(renew)).await.factor_first().0 {
            Ok(verdict) => Ok(verdict),
            Err(KvError::Conflict) => Ok(Verdict::Conflict),
            Err(KvError::SnapshotTooOld) => Ok(Verdict::TooOld),
            Err(error) => Err(error.into()),
        }
    }

    async fn extend_all(mut self) -> Result<Verdict, KvError> {
        let node = &self.link.node;
        let max_keys = node.settings.part_keys.div_ceil(ENTRY_DIVISOR);
        for range in self.ranges {
            let mut limits = PartLimits::of_writes(range, max_keys, self.part_bytes);
            let mut number = 0;
            while let part = limits.read(self.link, self.footprint).await?
                && let Some(end) = part.end()
            {
                limits.from = end;
                self.footprint.check_cancel()?;
                // The entry then has to read only the commits that are in flight now.
                self.checked_at =
                    validate(self.link, self.footprint, (self.checked_at, node.latest())).await?;
                match self.extend(range.id, number, part.writes()).await? {
                    Verdict::Done => number += 1,
                    refusal => return Ok(refusal),
                }
                runtime::task::yield_now().await;
            }
        }
        Ok(Verdict::Done)
    }

    /// Proposes one entry, and repeats it for a while if it meets prepared locks.
    async fn extend(&self, range: RangeId, number: u64, writes: Vec<Write<'_>>) -> Result<Verdict, Error> {
        let frees_memory = writes.iter().all(|(_, value)| value.is_none());
        let part = Commit { attempt: self.attempt, checked_at: self.checked_at, writes, ..Commit::default() };
        let proposal = Proposal { frees_memory, ..Entry::Extend { number, part }.encode().into() };
        for _ in 0..BLOCKED_PAUSES.1 {
            match self.link.propose_repeatedly(range, proposal.clone()).await? {
                Verdict::Aborted => time::sleep(BLOCKED_PAUSES.0).await,
                verdict => return Ok(verdict),
            }
        }
        Ok(Verdict::Aborted)
    }
}
