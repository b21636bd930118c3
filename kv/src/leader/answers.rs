//! Answers the calls to the leader of a range, from other nodes and from this one.

use api::Proposal;
use bytes::Bytes;
use core_types::Error;

use crate::{
    formats::{
        calls::{Answer, Call},
        records::RangeId,
    },
    leader::Leader,
    local_leader::{Announcement, Issued, TimestampRequest},
    reads::{
        query_answers,
        snapshot::{Snapshot, read},
    },
    split::splitter::Splitter,
};

impl Leader {
    pub(super) async fn answer(&self, call: Call, splitter: &Splitter<'_>) -> Result<Answer, Error> {
        let Leader { link, replica, .. } = self;
        match call {
            Call::Snapshot(caller) => {
                let Answer { timestamp, index, .. } = self.timestamps().snapshot(caller).await?;
                Ok(Answer { timestamp, index, ..Answer::of_numbers(link.node.range_changes.copy()) })
            }
            Call::Timestamps { count, ranges, caller } => {
                let request = TimestampRequest { count, ranges, changes_metadata: false };
                self.timestamps().issue(request, caller).await.map(answer_of)
            }
            Call::ReadIndex(caller) => {
                Ok(Answer { index: self.read_index(self.epoch().await?, caller).await?, ..Answer::default() })
            }
            Call::Stamp { entry, frees_memory, metadata } => {
                let verdict = self.stamp(Proposal { frees_memory, ..entry.into() }, metadata).await?;
                Ok(Answer { timestamp: replica.newest(), index: replica.index(), content: verdict.encode() })
            }
            Call::Propose { entry, frees_memory } => Ok(Answer::of(
                link.propose(replica.id, Proposal { frees_memory, leader_only: true, ..entry.into() })
                    .await?
                    .encode(),
            )),
            Call::Query { timestamp, query } => self.answer_query(timestamp, query).await,
            Call::OldestPin => Ok(Answer { timestamp: link.node.oldest_pin(), ..Answer::default() }),
            Call::Describe => {
                let leader = link.group_of(replica.id).status().leader.unwrap_or_default();
                Ok(Answer::of_numbers([replica.progress().bytes, leader.0]))
            }
            Call::Split(key) => splitter.request(key).map(|()| Answer::default()),
        }
    }

    async fn answer_query(&self, timestamp: u64, query: Bytes) -> Result<Answer, Error> {
        let replica = self.replica.clone();
        if replica.readable_until() < timestamp {
            let latest = self.link.node.latest().max(timestamp);
            replica.set_readable(latest, self.read_index(self.epoch().await?, None).await?);
        }
        let answer = move |snapshot: Snapshot<'_>| query_answers::answer(snapshot, &replica, &query);
        Ok(Answer::of(read(&self.link, timestamp, answer).await?))
    }

    /// Gets timestamps from the service. The entries must be marked already.
    pub(super) async fn issue(&self, request: TimestampRequest) -> Result<Issued, Error> {
        if self.replica.id == RangeId::FIRST {
            return self.timestamps().issue_own(request).await;
        }
        let service = self.link.local_leader(&self.link.node.replica);
        if let Some(issued) = service.and_then(|it| it.issue_at_once(request, Announcement::AtOnce)) {
            return Ok(issued);
        }

        let TimestampRequest { count, ranges, .. } = request;
        let caller = self.link.caller_term(RangeId::FIRST);
        let answer = self.link.call(RangeId::FIRST, Call::Timestamps { count, ranges, caller }).await?;
        let [metadata_changed_at] = answer.numbers()?;
        Ok(Issued { first: answer.timestamp, metadata_changed_at })
    }
}

fn answer_of(issued: Issued) -> Answer {
    Answer { timestamp: issued.first, ..Answer::of_numbers([issued.metadata_changed_at]) }
}
