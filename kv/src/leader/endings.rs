//! Ends the transactions of a range whenever this node leads it: resolves, finishes and releases decisions, and withdraws orphans.

use std::{collections::BTreeSet, pin::pin, sync::Arc, time::Duration};

use futures_util::{
    FutureExt,
    future::{Either, join_all, join4, select},
    stream::FuturesUnordered,
};
use runtime::{sync::Mutex, time};

use crate::{
    formats::{
        calls::{Call, MetadataUse},
        entry::{Entry, Verdict},
        records::{AttemptId, Decision},
    },
    group_link::GroupLink,
    leader::task_set::next_of,
    local_leader::Announcement,
    reads::snapshot::{Snapshot, read},
    replica::{Replica, prepared::Prepared},
};

/// Time after which a prepared range asks for the outcome, and so aborts a transaction that is still undecided.
const ORPHAN_TIME: Duration = Duration::from_secs(1);
/// A large part counts as an orphan after this multiple of [`ORPHAN_TIME`] without a renewal.
/// A new attempt would cost much more.
const LARGE_ORPHAN_FACTOR: usize = 4;

/// Pause after a pending decision could not be resolved.
const RESOLVE_PAUSE: Duration = Duration::from_millis(50);

/// Time between two releases of finished decisions, and pause after a finish has failed.
const RELEASE_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of decisions that one entry releases. They fit into the smallest log record.
const RELEASED_PER_ENTRY: usize = 32;

/// Finishes decided transactions and ends orphans whenever `replica` leads. Never returns.
pub(crate) async fn end_transactions(link: &Arc<GroupLink>, replica: &Replica) {
    // A single range needs these tasks only once it prepares a transaction. Until then, its entries do not wake them.
    while !link.node.replica.has_splits()
        && replica.prepared().is_empty()
        && replica.decisions(|_, _| true).is_empty()
    {
        time::timeout(RELEASE_INTERVAL, replica.endings_changed.notified()).await;
    }
    let finished = &Mutex::new(BTreeSet::new());
    let prepared = || replica.prepared().into_iter().map(|part| (part.attempt, part)).collect();
    let unfinished = || {
        let finished = finished.lock();
        replica.decisions(|attempt, decision| !decision.is_pending && !finished.contains(attempt))
    };
    // The deciding group takes them only in the order of their timestamps.
    let pending = || {
        let mut decisions = replica.decisions(|_, decision| decision.is_pending);
        decisions.sort_by_key(|(_, decision)| decision.timestamp);
        decisions
    };
    join4(
        work_on_each(replica, prepared, |_, part| end_orphan(link, replica, part)),
        work_on_each(replica, unfinished, |attempt, decision| finish(link, attempt, decision, finished)),
        work_on_each(replica, pending, |attempt, decision| resolve(link, replica, attempt, decision)),
        release(link, replica, finished),
    )
    .await;
}

/// Keeps one task running for each attempt that `list` returns, while this node leads. Never returns.
async fn work_on_each<T, F: Future<Output = ()>>(
    replica: &Replica,
    list: impl Fn() -> Vec<(AttemptId, T)>,
    work: impl Fn(AttemptId, T) -> F,
) {
    let mut tasks = FuturesUnordered::new();
    let mut running = BTreeSet::new();
    loop {
        let changed = pin!(replica.endings_changed.notified());
        for (attempt, item) in if replica.is_leader() { list() } else { Vec::new() } {
            if running.insert(attempt) {
                tasks.push(work(attempt, item).map(move |()| attempt));
            }
        }
        if let Either::Left((ended, _)) = select(pin!(next_of(&mut tasks)), changed).await {
            running.remove(&ended);
        }
    }
}

/// Ends a part that stays prepared, as its deciding range says.
async fn end_orphan(link: &Arc<GroupLink>, replica: &Replica, part: Arc<Prepared>) {
    let attempt = part.attempt;
    let decider = part.decider;
    let checked_at = part.checked_at;
    let renewals = |part: &Prepared| part.intents.as_ref().map(|intents| intents.renewals);
    let earlier = renewals(&part);
    drop(part);
    let unchanged = || replica.prepared_part(attempt).filter(|part| renewals(part) == earlier);
    for _ in 0..if earlier.is_some() { LARGE_ORPHAN_FACTOR } else { 1 } {
        time::sleep(ORPHAN_TIME).await;
        if unchanged().is_none() {
            return;
        }
    }
    let Some(part) = unchanged() else { return };
    let entry = match link.force_outcome(decider, attempt, checked_at).await {
        // A decision to commit is never too old while this part is prepared.
        Ok(Verdict::Aborted | Verdict::Conflict | Verdict::TooOld) => Entry::Withdraw(attempt),
        // The deciding range finishes the part too, unless this range has lost that entry with most of its replicas.
        Ok(Verdict::Done) if link.learn_latest().await.is_ok() => {
            let find = move |snapshot: Snapshot<'_>| snapshot.committed_at(&part);
            let Ok(Some(timestamp)) = read(link, link.node.latest(), find).await else { return };
            Entry::Finish { attempt, timestamp }
        }
        _ => return,
    };
    // After an error, the next task tries again.
    link.end_part(replica.id, &entry).await;
}

/// Asks the deciding group about a pending decision, and records its answer. After a failure, the next task tries again.
async fn resolve(link: &GroupLink, replica: &Replica, attempt: AttemptId, decision: Decision) {
    let resolved = async {
        let request = replica.prepared_part(attempt)?.request.clone()?;
        let pending = replica.decisions(|_, decision| decision.is_pending);
        let oldest = pending.iter().map(|(_, other)| other.timestamp).fold(decision.timestamp, u64::min);
        let has_committed =
            link.deciding_group.as_ref()?.decide(decision.timestamp, oldest, request).await.ok()?;
        let time_us = link.node.time_us();
        let proposal = Entry::Resolve { attempt, time_us, has_committed }.freeing();
        link.propose_timed(replica.id, time_us, proposal, MetadataUse::None, Announcement::AtOnce).await.ok()
    };
    if resolved.await != Some(Verdict::Done) {
        time::sleep(RESOLVE_PAUSE).await;
    }
}

/// Lets all prepared ranges finish a decision, and then adds it to `finished`.
async fn finish(
    link: &GroupLink,
    attempt: AttemptId,
    decision: Decision,
    finished: &Mutex<BTreeSet<AttemptId>>,
) {
    if link.finish(attempt, &decision).await {
        finished.lock().insert(attempt);
    } else {
        time::sleep(RELEASE_INTERVAL).await;
    }
}

/// Releases the `finished` decisions at intervals. Never returns.
async fn release(link: &GroupLink, replica: &Replica, finished: &Mutex<BTreeSet<AttemptId>>) {
    loop {
        time::sleep(RELEASE_INTERVAL).await;
        let attempts = Vec::from_iter(finished.lock().iter().copied());
        let releases = attempts.chunks(RELEASED_PER_ENTRY).map(|part| {
            link.call(
                replica.id,
                Call::Stamp {
                    entry: Entry::Release(part.to_vec()).encode(),
                    frees_memory: true,
                    metadata: MetadataUse::None,
                },
            )
        });
        // A decision whose release fails is finished again.
        join_all(releases).await;
        finished.lock().retain(|attempt| attempts.binary_search(attempt).is_err());
        if !attempts.is_empty() {
            replica.endings_changed.notify_waiters();
        }
    }
}
