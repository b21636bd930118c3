//! Runs the tasks of this node as the leader of ranges: it answers calls, finishes decisions, and ends orphans.

use std::{collections::BTreeSet, future::pending, pin::pin, sync::Arc, time::Duration};

use api::{Completion, Proposal};
use bytes::Bytes;
use core_types::Error;
use futures_util::{
    FutureExt, StreamExt,
    future::{Either, join, join_all, join3, select},
    stream::FuturesUnordered,
};
use runtime::{sync::Mutex, time};
use tokio::sync::mpsc;

use crate::{
    calls::{Answer, Call},
    entry::{Entry, Verdict},
    group_link::GroupLink,
    leader::Leader,
    prepared::Prepared,
    ranges::Range,
    records::{AttemptId, Decision, RangeId},
    timestamps::TimestampService,
};

/// Time after which a prepared range asks for the outcome, and so aborts a transaction that is still undecided.
const ORPHAN_TIME: Duration = Duration::from_secs(1);
/// Time between two releases of finished decisions, and pause after a finish has failed.
const RELEASE_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of decisions that one entry releases. They fit into the smallest log record.
const RELEASED_PER_ENTRY: usize = 32;

/// Answers calls and ends transactions for all ranges. Never returns.
pub(crate) async fn run(link: &GroupLink) {
    let leaders = Vec::from_iter(link.node.ranges.all().iter().map(|range| Leader::new(link, range)));
    let service = TimestampService::new(&leaders[0]);
    let (sender, mut receiver) = mpsc::unbounded_channel();
    for id in link.node.ranges.all().iter().map(|range| range.id) {
        let sender = sender.clone();
        // If the node stops, the dropped completion tells the caller.
        link.group_of(id)
            .serve_calls(Arc::new(move |request, completion| drop(sender.send((id, request, completion)))));
    }
    let serve = async {
        let mut answers = FuturesUnordered::new();
        loop {
            let called = match select(pin!(next_of(&mut answers)), pin!(receiver.recv())).await {
                Either::Left(_) => None,
                Either::Right((called, _)) => called,
            };
            if let Some((id, request, completion)) = called {
                answers.push(respond(&leaders[id.0 as usize], &service, request, completion));
            }
        }
    };
    let ending = Vec::from_iter(link.node.ranges.all().iter().map(|range| end_transactions(link, range)));
    join(serve, join_all(ending)).await;
}

/// Returns the result of the next task that ends. Never returns if there is none.
async fn next_of<F: Future>(tasks: &mut FuturesUnordered<F>) -> F::Output {
    match tasks.next().await {
        Some(result) => result,
        None => pending().await,
    }
}

async fn respond(
    leader: &Leader<'_>,
    service: &TimestampService<'_>,
    request: Bytes,
    completion: Completion<Bytes>,
) {
    completion.complete(answer(leader, service, request).await.map(|answer| answer.encode()));
}

async fn answer(
    leader: &Leader<'_>,
    service: &TimestampService<'_>,
    request: Bytes,
) -> Result<Answer, Error> {
    let (link, is_first) = (leader.link, leader.range.id == RangeId::FIRST);
    match Call::decode(&request)? {
        Call::Snapshot => service.snapshot().await,
        Call::Timestamps(count) => Ok(Answer { timestamp: service.issue(count).await?, ..Answer::default() }),
        Call::ReadIndex => {
            Ok(Answer { index: leader.read_index(leader.epoch().await?).await?, ..Answer::default() })
        }
        Call::Stamp { entry, frees_memory } => {
            let issue = |count| async move {
                match is_first {
                    true => service.issue_own(count).await,
                    false => Ok(link.call(RangeId::FIRST, Call::Timestamps(count)).await?.timestamp),
                }
            };
            let verdict = leader.stamp(Proposal { frees_memory, ..entry.into() }, issue).await?.encode();
            Ok(Answer {
                timestamp: leader.range.replica.newest(),
                index: leader.range.replica.index(),
                verdict,
            })
        }
    }
}

/// Withdraws the orphans of a range, and finishes and releases its decisions, whenever this node leads it. Never returns.
async fn end_transactions(link: &GroupLink, range: &Range) {
    let (replica, finished) = (&range.replica, &Mutex::new(BTreeSet::new()));
    let prepared = || replica.prepared().into_iter().map(|part| (part.attempt, part)).collect();
    let unfinished = || {
        let finished = finished.lock();
        replica.decisions(|attempt| !finished.contains(attempt))
    };
    join3(
        work_on_each(range, prepared, |_, part| end_orphan(link, range, part)),
        work_on_each(range, unfinished, |attempt, decision| finish(link, attempt, decision, finished)),
        release(link, range.id, finished),
    )
    .await;
}

/// Keeps one task running for each attempt that `list` returns, while this node leads `range`. Never returns.
async fn work_on_each<T, F: Future<Output = ()>>(
    range: &Range,
    list: impl Fn() -> Vec<(AttemptId, T)>,
    work: impl Fn(AttemptId, T) -> F,
) {
    let (mut tasks, mut running) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        let advanced = pin!(range.replica.advanced.notified());
        for (attempt, item) in if range.replica.is_leader() { list() } else { Vec::new() } {
            if running.insert(attempt) {
                tasks.push(work(attempt, item).map(move |()| attempt));
            }
        }
        if let Either::Left((ended, _)) = select(pin!(next_of(&mut tasks)), advanced).await {
            running.remove(&ended);
        }
    }
}

/// Withdraws a part that stays prepared, unless its deciding range has committed it. That range then finishes it.
async fn end_orphan(link: &GroupLink, range: &Range, part: Arc<Prepared>) {
    let (attempt, decider, checked_at) = (part.attempt, part.decider, part.checked_at);
    drop(part);
    time::sleep(ORPHAN_TIME).await;
    // A decision to commit is never too old while this part is prepared.
    if range.replica.prepared_part(attempt).is_some()
        && let Ok(Verdict::Aborted | Verdict::TooOld) = link.force_outcome(decider, attempt, checked_at).await
    {
        // After an error, the next task tries again.
        let _ = link.propose(range.id, Entry::Withdraw(attempt).freeing()).await;
    }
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
                Call::Stamp { entry: Entry::Release(part.to_vec()).encode(), frees_memory: true },
            )
        });
        // A decision whose release fails is finished again.
        join_all(releases).await;
        finished.lock().retain(|attempt| attempts.binary_search(attempt).is_err());
    }
}
