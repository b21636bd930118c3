//! Executes ListOffsets and OffsetForLeaderEpoch, which find offsets in partitions.

use std::{ops::Range, sync::Arc};

use api::{Action, BatchSelection, CompletionFuture, PartitionBounds, Topic, future_of};
use bytes::Bytes;
use core_types::MemoryReservation;
use record_batch::{RecordBatchHeader, records};

use super::{
    call::{Call, Response, respond},
    counted_read::CountedBatches,
};
use crate::{
    codec_threads::Allowance,
    epoch_end,
    errors::{ErrorCode, KafkaError},
    messages::{
        EpochEndOffset, ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest,
        ListOffsetsResponse, ListOffsetsTopicResponse, OffsetForLeaderEpochRequest,
        OffsetForLeaderEpochResponse, OffsetForLeaderPartition, OffsetForLeaderTopicResult,
    },
    offsets_topic,
};

/// Timestamps with a special meaning. Lower ones concern tiered storage, and find nothing.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;

/// Maximum number of barriers that a request passes to the event loop together.
const MAX_BARRIERS: usize = 1024;

/// The value of `isolation_level` for `read_committed`.
pub(super) const READ_COMMITTED: i8 = 1;

/// The partition of a request.
#[derive(Clone, Copy)]
pub(super) struct Searched<'a> {
    pub(super) call: &'a Call,
    pub(super) topic: &'a Result<Arc<Topic>, KafkaError>,
    pub(super) index: i32,
}

/// The answer of [`Logs::barrier`](api::Logs::barrier), unless the request is invalid.
type Barrier = Result<CompletionFuture<()>, KafkaError>;

/// Begins the barriers of up to [`MAX_BARRIERS`] partitions whenever the iterator reaches the first of them.
fn with_barriers<'a, P: Sync>(
    partitions: &'a [P],
    searched: impl Fn(&P) -> Searched<'a> + Send,
) -> impl Iterator<Item = (&'a P, Barrier)> + Send {
    partitions.chunks(MAX_BARRIERS).flat_map(move |chunk| {
        chunk.iter().map(|partition| (partition, searched(partition).barrier())).collect::<Vec<_>>()
    })
}

pub(super) async fn list_offsets(call: Call, request: ListOffsetsRequest) -> Response {
    let mut topics = Vec::new();
    for wanted in request.topics {
        call.pause().await;
        let (topic, mut partitions) = (call.topic(&wanted.name, 0, None), Vec::new());
        let searched = |wanted: &ListOffsetsPartition| Searched {
            call: &call,
            topic: &topic,
            index: wanted.partition_index,
        };
        for (partition, barrier) in with_barriers(&wanted.partitions, searched) {
            call.pause().await;
            let partition_index = partition.partition_index;
            let mut response = ListOffsetsPartitionResponse { partition_index, ..Default::default() };
            let found = async {
                if searched(partition).is_offsets_topic() {
                    return Ok((-1, find_in_offsets_topic(&call, partition.timestamp).await?));
                }
                let bounds =
                    searched(partition).bounds_after(barrier, partition.current_leader_epoch).await?;
                let end = if request.isolation_level == READ_COMMITTED {
                    bounds.stable_end
                } else {
                    bounds.offsets.end
                };
                Ok((
                    bounds.leader_epoch,
                    searched(partition).find(bounds.offsets.start..end, partition.timestamp).await?,
                ))
            };
            match found.await {
                Ok((leader_epoch, Some(found))) => {
                    (response.offset, response.timestamp) = found;
                    response.leader_epoch = leader_epoch;
                }
                Ok((_, None)) => {}
                Err(KafkaError { code, .. }) => response.error_code = code,
            }
            partitions.push(response);
        }
        topics.push(ListOffsetsTopicResponse { name: wanted.name, partitions });
    }
    respond(ListOffsetsResponse { topics, ..Default::default() })
}

async fn find_in_offsets_topic(call: &Call, timestamp: i64) -> Result<Option<(i64, i64)>, KafkaError> {
    let end = super::offsets_records::confirmed_end(&call.service).await?;
    Ok(match timestamp {
        LATEST => Some((end, -1)),
        EARLIEST | EARLIEST_LOCAL => Some((0, -1)),
        0.. => super::offsets_records::find_time(call, timestamp).await,
        _ => None,
    })
}

impl Searched<'_> {
    fn is_offsets_topic(self) -> bool {
        self.topic.as_ref().is_ok_and(|topic| topic.id == offsets_topic::ID) && self.index == 0
    }

    /// Returns the bounds as this node knows them. Fails if the client knows another epoch of the leader than this node.
    pub(super) fn bounds(self, known_epoch: i32) -> Result<PartitionBounds, KafkaError> {
        let (permit, group) = self.call.partition(self.topic, self.index, Action::Read)?;
        let bounds = self.call.service.store.logs.bounds(permit, group).map_err(KafkaError::of_partition)?;
        match known_epoch {
            // The consumer then learns the new epoch, and checks its position with OffsetForLeaderEpoch.
            0.. if known_epoch < bounds.leader_epoch => Err(ErrorCode::FencedLeaderEpoch.into()),
            _ if known_epoch > bounds.leader_epoch => Err(ErrorCode::UnknownLeaderEpoch.into()),
            _ => Ok(bounds),
        }
    }

    /// Begins to make sure that no other node has become the leader.
    pub(super) fn barrier(self) -> Barrier {
        let (permit, group) = self.call.partition(self.topic, self.index, Action::Read)?;
        let reached = future_of(|completion| self.call.service.store.logs.barrier(permit, group, completion));
        Ok(reached)
    }

    /// Returns bounds that include all batches which were acknowledged before `barrier` began.
    pub(super) async fn bounds_after(
        self,
        barrier: Barrier,
        known_epoch: i32,
    ) -> Result<PartitionBounds, KafkaError> {
        barrier?.await.map_err(|error| KafkaError::new(ErrorCode::NotLeaderOrFollower, error.message))?;
        self.bounds(known_epoch)
    }

    /// Returns one of the `offsets` or their end, and its timestamp.
    pub(super) async fn find(
        self,
        offsets: Range<i64>,
        wanted: i64,
    ) -> Result<Option<(i64, i64)>, KafkaError> {
        let timestamp = match wanted {
            LATEST => return Ok(Some((offsets.end, -1))),
            EARLIEST | EARLIEST_LOCAL => return Ok(Some((offsets.start, -1))),
            MAX_TIMESTAMP => {
                self.read(BatchSelection::Latest).await?.map_or(-1, |(header, ..)| header.max_timestamp)
            }
            timestamp => timestamp,
        };
        // The record with the highest timestamp of a batch may have been deleted, so the search may need further batches.
        let mut offset = offsets.start;
        while timestamp >= 0
            && let Some((header, batch, _memory)) =
                self.read(BatchSelection::AtTime { timestamp, offset }).await?
        {
            self.call.pause().await;
            let find = move |allowance: &mut Allowance| {
                allowance.spend_on_check(&batch).ok()?;
                records::find(&header, &allowance.open(&header, &batch).ok()?, offset, timestamp).ok()
            };
            let found = self.call.service.codec_threads.run(|| self.call.user(), find).await?;
            match found.ok_or(ErrorCode::CorruptMessage)? {
                Some(found) => return Ok(Some(found).filter(|(offset, _)| *offset < offsets.end)),
                None => offset = header.end_offset(),
            }
        }
        Ok(None)
    }

    /// Returns the offset at which an epoch has ended, or `None` if the partition has not reached this epoch.
    async fn end_of_epoch(
        self,
        barrier: Barrier,
        wanted: &OffsetForLeaderPartition,
    ) -> Result<Option<i64>, KafkaError> {
        if self.is_offsets_topic() {
            return super::offsets_records::confirmed_end(&self.call.service).await.map(Some);
        }
        let bounds = self.bounds_after(barrier, wanted.current_leader_epoch).await?;
        if !(0..=bounds.leader_epoch).contains(&wanted.leader_epoch) {
            return Ok(None);
        }
        if wanted.leader_epoch == bounds.leader_epoch || !self.call.service.is_restored() {
            return Ok(Some(bounds.offsets.end));
        }
        let batch_from = move |offset| async move {
            let found = self.read(BatchSelection::From { offset, max_bytes: 0, is_stable: false }).await;
            found.map(|found| found.map(|(header, ..)| header))
        };
        epoch_end::find(wanted.leader_epoch, bounds.offsets, batch_from).await.map(Some)
    }

    /// Returns the first batch that a read finds, with the reservation for its memory.
    async fn read(
        self,
        selection: BatchSelection,
    ) -> Result<Option<(RecordBatchHeader, Bytes, MemoryReservation)>, KafkaError> {
        let (logs, pool) = (&*self.call.service.store.logs, self.call.budget.pool().clone());
        let partition = self.call.partition(self.topic, self.index, Action::Read)?;
        let read = CountedBatches::read(logs, partition, selection, pool);
        let CountedBatches { found, memory, .. } = read.await.map_err(KafkaError::of_partition)?;
        let memory = memory.ok_or_else(KafkaError::short_of_memory)?;
        let first = found.pieces.into_iter().flat_map(RecordBatchHeader::split).next();
        Ok(first.map(|(header, batch)| (header, batch, memory)))
    }
}

/// Tells consumers whether records that they have read were taken back. Only a restoration does that. In a cluster
/// that was never restored, the answer for each epoch is therefore the end of the log.
pub(super) async fn offset_for_leader_epoch(call: Call, request: OffsetForLeaderEpochRequest) -> Response {
    let mut topics = Vec::new();
    for wanted in request.topics {
        call.pause().await;
        let (topic, mut partitions) = (call.topic(&wanted.topic, 0, None), Vec::new());
        let searched = |wanted: &OffsetForLeaderPartition| Searched {
            call: &call,
            topic: &topic,
            index: wanted.partition,
        };
        for (wanted, barrier) in with_barriers(&wanted.partitions, searched) {
            call.pause().await;
            let unknown = EpochEndOffset { partition: wanted.partition, ..Default::default() };
            partitions.push(match searched(wanted).end_of_epoch(barrier, wanted).await {
                Ok(None) => unknown,
                Ok(Some(end_offset)) => {
                    EpochEndOffset { leader_epoch: wanted.leader_epoch, end_offset, ..unknown }
                }
                Err(error) => EpochEndOffset { error_code: error.code, ..unknown },
            });
        }
        topics.push(OffsetForLeaderTopicResult { partitions, topic: wanted.topic });
    }
    respond(OffsetForLeaderEpochResponse { topics, ..Default::default() })
}
