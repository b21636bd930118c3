//! Runs a leader for each replica of this node. While its replica leads, it answers calls, ends transactions, and splits the range.

use std::{collections::BTreeMap, future::poll_fn, pin::pin, sync::Arc};

use api::Completion;
use bytes::Bytes;
use futures_util::{
    future::{AbortHandle, Either, abortable, join3, select},
    stream::FuturesUnordered,
};
use runtime::deferred_wakeups::coalesce_wakeups;
use tokio::sync::mpsc;

use crate::{
    formats::{calls::Call, records::RangeId},
    group_link::GroupLink,
    leader::{Leader, endings::end_transactions, task_set::next_of},
    local_leader::LocalLeader,
    replica::Replica,
    split::splitter::Splitter,
};

/// Runs all leaders of this node. Never returns.
pub(crate) async fn run(link: &Arc<GroupLink>) {
    let mut leaders = pin!(follow_replicas(link));

    // The entries of all calls that arrive together share a sync, whatever their ranges are.
    poll_fn(|context| coalesce_wakeups(|| leaders.as_mut().poll(context))).await;
}

/// Starts the leader tasks of each new replica, and stops those of removed replicas. Never returns.
async fn follow_replicas(link: &Arc<GroupLink>) {
    let mut running: BTreeMap<RangeId, (Arc<Replica>, AbortHandle)> = BTreeMap::new();
    let mut leaders = FuturesUnordered::new();
    loop {
        let is_gone = |replica: &Arc<Replica>| {
            link.node.replica_of(replica.id).is_none_or(|now| !Arc::ptr_eq(&now, replica))
        };
        running
            .extract_if(.., |_, (replica, _)| is_gone(replica))
            .for_each(|(_, (_, leader))| leader.abort());
        for replica in link.node.replicas() {
            running.entry(replica.id).or_insert_with(|| {
                let (leader, handle) = abortable(lead(link, replica.clone()));
                leaders.push(leader);
                (replica, handle)
            });
        }
        select(pin!(link.node.replicas_changed.notified()), pin!(next_of(&mut leaders))).await;
    }
}

async fn lead(link: &Arc<GroupLink>, replica: Arc<Replica>) {
    let leader = Arc::new(Leader::new(link.clone(), replica.clone()));
    let splitter = Splitter::new(link, &replica);
    let local: Arc<dyn LocalLeader> = leader.clone();
    *replica.leader.write() = Some(Arc::downgrade(&local));

    // If the replica leaves or the node stops, the dropped completion tells the caller.
    let (sender, mut receiver) = mpsc::unbounded_channel();
    link.group_of(replica.id)
        .serve_calls(Arc::new(move |request, completion| drop(sender.send((request, completion)))));
    let serve = async {
        let mut answers = FuturesUnordered::new();
        loop {
            let called = match select(pin!(next_of(&mut answers)), pin!(receiver.recv())).await {
                Either::Left(_) => continue,
                Either::Right((called, _)) => called,
            };
            // The handler of a later replica has replaced this one.
            let Some((request, completion)) = called else { return };
            answers.push(respond(&leader, &splitter, request, completion));
        }
    };
    join3(serve, end_transactions(link, &replica), splitter.run()).await;
}

async fn respond(leader: &Leader, splitter: &Splitter<'_>, request: Bytes, completion: Completion<Bytes>) {
    let answer = async { leader.answer(Call::decode(&request)?, splitter).await };
    completion.complete(answer.await.map(|answer| answer.encode()));
}
