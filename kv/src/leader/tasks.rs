//! Runs a leader for each replica of this node. While its replica leads, it answers calls, ends transactions, and splits the range.

use std::{collections::BTreeMap, pin::pin, sync::Arc};

use api::{Completion, Proposal};
use bytes::Bytes;
use core_types::Error;
use futures_util::{
    future::{AbortHandle, Either, abortable, join3, select},
    stream::FuturesUnordered,
};
use tokio::sync::mpsc;

use crate::{
    formats::{
        calls::{Answer, Call},
        records::RangeId,
    },
    group_link::GroupLink,
    leader::{Issued, Leader, endings::end_transactions, task_set::next_of, timestamps::TimestampService},
    reads::{
        query_answers,
        snapshot::{Snapshot, read},
    },
    replica::Replica,
    split::splitter::Splitter,
};

/// Starts the leader tasks of each new replica, and stops those of removed replicas. Never returns.
pub(crate) async fn run(link: &Arc<GroupLink>) {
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

/// Answers the calls to the leader of one range.
struct Services<'a> {
    leader: &'a Leader<'a>,
    /// Only the first range gets calls for it.
    timestamps: TimestampService<'a>,
    splitter: Splitter<'a>,
}

async fn lead(link: &Arc<GroupLink>, replica: Arc<Replica>) {
    let leader = &Leader::new(link, &replica);
    let services = Services {
        leader,
        timestamps: TimestampService::new(leader),
        splitter: Splitter::new(link, &replica),
    };
    let (sender, mut receiver) = mpsc::unbounded_channel();
    // If the replica leaves or the node stops, the dropped completion tells the caller.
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
            answers.push(services.respond(request, completion));
        }
    };
    join3(serve, end_transactions(link, &replica), services.splitter.run()).await;
}

impl Services<'_> {
    async fn respond(&self, request: Bytes, completion: Completion<Bytes>) {
        completion.complete(self.answer(request).await.map(|answer| answer.encode()));
    }

    async fn answer(&self, request: Bytes) -> Result<Answer, Error> {
        let Leader { link, replica, .. } = *self.leader;
        match Call::decode(&request)? {
            Call::Snapshot => self.timestamps.snapshot().await,
            Call::Timestamps(count) => {
                let Issued { first, metadata_changed_at } = self.timestamps.issue(count).await?;
                Ok(Answer { timestamp: first, ..Answer::of_numbers([metadata_changed_at]) })
            }
            Call::ReadIndex => Ok(Answer { index: self.read_index().await?, ..Answer::default() }),
            Call::Stamp { entry, frees_memory, metadata } => {
                let issue = |count, changes_metadata| self.issue(count, changes_metadata);
                let verdict =
                    self.leader.stamp(Proposal { frees_memory, ..entry.into() }, metadata, issue).await?;
                Ok(Answer { timestamp: replica.newest(), index: replica.index(), content: verdict.encode() })
            }
            Call::Propose { entry, frees_memory } => Ok(Answer::of(
                link.propose(replica.id, Proposal { frees_memory, leader_only: true, ..entry.into() })
                    .await?
                    .encode(),
            )),
            Call::Query { timestamp, query } => {
                if replica.readable_until() < timestamp {
                    let latest = link.node.latest().max(timestamp);
                    replica.set_readable(latest, self.read_index().await?);
                }
                let replica = replica.clone();
                let answer = move |snapshot: Snapshot<'_>| query_answers::answer(snapshot, &replica, &query);
                Ok(Answer::of(read(link, timestamp, answer).await?))
            }
            Call::OldestPin => Ok(Answer { timestamp: link.node.oldest_pin(), ..Answer::default() }),
            Call::Describe => {
                let leader = link.group_of(replica.id).status().leader.unwrap_or_default();
                Ok(Answer::of_numbers([replica.progress().bytes, leader.0]))
            }
            Call::Split(key) => self.splitter.request(key).map(|()| Answer::default()),
        }
    }

    async fn read_index(&self) -> Result<u64, Error> {
        self.leader.read_index(self.leader.epoch().await?).await
    }

    async fn issue(&self, count: u32, changes_metadata: bool) -> Result<Issued, Error> {
        if self.leader.replica.id == RangeId::FIRST {
            return self.timestamps.issue_own(count, changes_metadata).await;
        }
        let answer = self.leader.link.call(RangeId::FIRST, Call::Timestamps(count)).await?;
        let [metadata_changed_at] = answer.numbers()?;
        Ok(Issued { first: answer.timestamp, metadata_changed_at })
    }
}
