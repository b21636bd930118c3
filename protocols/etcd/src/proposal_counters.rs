//! Counts the proposals of this node that wait for their results, and those that have failed.

use std::sync::atomic::{AtomicU64, Ordering};

use core_types::Error;

/// Counters of the proposals that this node has made.
#[derive(Default)]
pub(crate) struct ProposalCounters {
    pending: AtomicU64,
    failed: AtomicU64,
}

impl ProposalCounters {
    /// Waits for the result of a proposal, and counts the proposal. If the caller stops waiting, the proposal counts as
    /// failed, as in etcd.
    pub(crate) async fn count<T>(&self, result: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        self.pending.fetch_add(1, Ordering::Relaxed);
        let mut proposal = PendingProposal { counters: self, has_failed: true };
        let result = result.await;
        proposal.has_failed = result.is_err();
        result
    }

    /// Returns how many proposals are pending, and how many have failed.
    pub(crate) fn counts(&self) -> (u64, u64) {
        (self.pending.load(Ordering::Relaxed), self.failed.load(Ordering::Relaxed))
    }
}

/// A proposal without a result. Dropping it ends the wait.
struct PendingProposal<'a> {
    counters: &'a ProposalCounters,
    has_failed: bool,
}

impl Drop for PendingProposal<'_> {
    fn drop(&mut self) {
        self.counters.pending.fetch_sub(1, Ordering::Relaxed);
        self.counters.failed.fetch_add(u64::from(self.has_failed), Ordering::Relaxed);
    }
}
