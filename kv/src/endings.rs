//! Ends the transactions of a range whenever this node leads it: finishes and releases decisions, and withdraws orphans.

use std::{collections::BTreeSet, pin::pin, sync::Arc, time::Duration};

use futures_util::{
    FutureExt,
    future::{Either, join_all, join3, select},
    stream::FuturesUnordered,
};
use runtime::{sync::Mutex, time};

use crate::{
    calls::{Call, MetadataUse},
    entry::{Entry, Verdict},
    group_link::GroupLink,
    prepared::Prepared,
    records::{AttemptId, Decision, RangeId},
    replica::Replica,
    snapshot::{Snapshot, read},
    task_set::next_of,
};

/// Time after which a prepared range asks for the outcome, and so aborts a transaction that is still undecided.
const ORPHAN_TIME: Duration = Duration::from_secs(1);
/// Time between two releases of finished decisions, and pause after a finish has failed.
const RELEASE_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of decisions that one entry releases. They fit into the smallest log record.
const RELEASED_PER_ENTRY: usize = 32;

/// Finishes decided transactions and ends orphans whenever `replica` leads. Never returns.
pub(crate) async fn end_transactions(link: &Arc<GroupLink>, replica: &Replica) {
    // The entries of a single range need not wake these tasks.
    while link.group.ranges().is_empty() {
        time::sleep(RELEASE_INTERVAL).await;
    }
    let finished = &Mutex::new(BTreeSet::new());
    let prepared = || replica.prepared().into_iter().map(|part| (part.attempt, part)).collect();
    let unfinished = || {
        let finished = finished.lock();
        replica.decisions(|attempt| !finished.contains(attempt))
    };
    join3(
        work_on_each(replica, prepared, |_, part| end_orphan(link, replica, part)),
        work_on_each(replica, unfinished, |attempt, decision| finish(link, attempt, decision, finished)),
        release(link, replica.id, finished),
    )
    .await;
}

/// Keeps one task running for each attempt that `list` returns, while this node leads. Never returns.
async fn work_on_each<T, F: Future<Output = ()>>(
    replica: &Replica,
    list: impl Fn() -> Vec<(AttemptId, T)>,
    work: impl Fn(AttemptId, T) -> F,
) {
    let (mut tasks, mut running) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        let advanced = pin!(replica.advanced.notified());
        for (attempt, item) in if replica.is_leader() { list() } else { Vec::new() } {
            if running.insert(attempt) {
                tasks.push(work(attempt, item).map(move |()| attempt));
            }
        }
        if let Either::Left((ended, _)) = select(pin!(next_of(&mut tasks)), advanced).await {
            running.remove(&ended);
        }
    }
}

/// Ends a part that stays prepared, as its deciding range says.
async fn end_orphan(link: &Arc<GroupLink>, replica: &Replica, part: Arc<Prepared>) {
    let (attempt, decider, checked_at) = (part.attempt, part.decider, part.checked_at);
    drop(part);
    time::sleep(ORPHAN_TIME).await;
    let Some(part) = replica.prepared_part(attempt) else { return };
    let entry = match link.force_outcome(decider, attempt, checked_at).await {
        // A decision to commit is never too old while this part is prepared.
        Ok(Verdict::Aborted | Verdict::TooOld) => Entry::Withdraw(attempt),
        // The deciding range finishes the part too, unless this range has lost that entry with most of its replicas.
        Ok(Verdict::Done) if link.learn_latest().await.is_ok() => {
            let find = move |snapshot: Snapshot<'_>| snapshot.committed_at(&part);
            let Ok(Some(timestamp)) = read(link, link.node.latest(), find).await else { return };
            Entry::Finish { attempt, timestamp }
        }
        _ => return,
    };
    // After an error, the next task tries again.
    let _ = link.propose(replica.id, entry.freeing()).await;
}

/// Lets all prepared ranges finish a decision, and then adds it to `finished`.
async fn finish(
    link: &GroupLink,
    attempt: AttemptId,
    decision: Decision,
    finished: &Mutex<BTreeSet<AttemptId>>,
) {
    let proposal = Entry::Finish { attempt, timestamp: decision.timestamp }.freeing();
    let finishes =
        decision.participants.iter().map(|range| link.propose_repeatedly(*range, proposal.clone()));
    if join_all(finishes).await.iter().all(|verdict| matches!(verdict, Ok(Verdict::Done))) {
        finished.lock().insert(attempt);
    } else {
        time::sleep(RELEASE_INTERVAL).await;
    }
}

/// Releases the `finished` decisions at intervals. Never returns.
async fn release(link: &GroupLink, range: RangeId, finished: &Mutex<BTreeSet<AttemptId>>) {
    loop {
        time::sleep(RELEASE_INTERVAL).await;
        let attempts = Vec::from_iter(finished.lock().iter().copied());
        let releases = attempts.chunks(RELEASED_PER_ENTRY).map(|part| {
            link.call(
                range,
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
    }
}
