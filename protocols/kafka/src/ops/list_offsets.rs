//! Executes ListOffsets and OffsetForLeaderEpoch, which find offsets in partitions.

use std::{ops::Range, sync::Arc};

use api::{Action, BatchSelection, RecordBatchHeader, Topic, completion};
use bytes::Bytes;

use super::call::{Call, Response, respond};
use crate::{
    errors::{ErrorCode, KafkaError},
    messages::{
        EpochEndOffset, ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest,
        ListOffsetsResponse, ListOffsetsTopicResponse, OffsetForLeaderEpochRequest,
        OffsetForLeaderEpochResponse, OffsetForLeaderPartition, OffsetForLeaderTopicResult,
    },
    records,
};

/// Timestamps with a special meaning. Lower ones concern tiered storage, and find nothing.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;

/// The partition of a request.
#[derive(Clone, Copy)]
struct Searched<'a> {
    call: &'a Call,
    topic: &'a Result<Arc<Topic>, KafkaError>,
    index: i32,
}

/// Fails if a client believes in a later leader than the present one.
pub(super) fn check_epoch(known_epoch: i32) -> Result<(), KafkaError> {
    if known_epoch > RecordBatchHeader::LEADER_EPOCH {
        Err(ErrorCode::UnknownLeaderEpoch.into())
    } else {
        Ok(())
    }
}

pub(super) async fn list_offsets(call: Call, request: ListOffsetsRequest) -> Response {
    let mut topics = Vec::new();
    for wanted in request.topics {
        let (topic, mut partitions) = (call.topic(&wanted.name, 0, None), Vec::new());
        for partition in &wanted.partitions {
            let partition_index = partition.partition_index;
            let mut response = ListOffsetsPartitionResponse { partition_index, ..Default::default() };
            match (Searched { call: &call, topic: &topic, index: partition_index }).find(partition).await {
                Ok(Some(found)) => {
                    (response.offset, response.timestamp) = found;
                    response.leader_epoch = RecordBatchHeader::LEADER_EPOCH;
                }
                Ok(None) => {}
                Err(error) => response.error_code = error.code,
            }
            partitions.push(response);
        }
        topics.push(ListOffsetsTopicResponse { name: wanted.name, partitions });
    }
    respond(ListOffsetsResponse { topics, ..Default::default() })
}

impl Searched<'_> {
    fn offsets(self, known_epoch: i32) -> Result<Range<i64>, KafkaError> {
        let (permit, group) = self.call.partition(self.topic, self.index, Action::Read)?;
        check_epoch(known_epoch)?;
        self.call.service.store.logs.offsets(permit, group).map_err(KafkaError::of_partition)
    }

    /// Returns an offset and its timestamp.
    async fn find(self, wanted: &ListOffsetsPartition) -> Result<Option<(i64, i64)>, KafkaError> {
        let offsets = self.offsets(wanted.current_leader_epoch)?;
        let timestamp = match wanted.timestamp {
            LATEST => return Ok(Some((offsets.end, -1))),
            EARLIEST | EARLIEST_LOCAL => return Ok(Some((offsets.start, -1))),
            MAX_TIMESTAMP => {
                self.read(BatchSelection::Latest).await?.map_or(-1, |(header, _)| header.max_timestamp)
            }
            timestamp => timestamp,
        };
        // The record with the highest timestamp of a batch may have been deleted, so the search may need further batches.
        let mut offset = offsets.start;
        while timestamp >= 0
            && let Some((header, batch)) = self.read(BatchSelection::AtTime { timestamp, offset }).await?
        {
            // Decompressing may take milliseconds.
            let found =
                runtime::task::spawn_blocking(move || records::find(&header, &batch, offset, timestamp))
                    .await;
            match found.map_err(|_| ErrorCode::UnknownServerError)?.map_err(|_| ErrorCode::CorruptMessage)? {
                Some(found) => return Ok(Some(found)),
                None => offset = header.end_offset(),
            }
        }
        Ok(None)
    }

    async fn read(self, selection: BatchSelection) -> Result<Option<(RecordBatchHeader, Bytes)>, KafkaError> {
        let (permit, group) = self.call.partition(self.topic, self.index, Action::Read)?;
        let (completion, found) = completion();
        self.call.service.store.logs.read(permit, group, selection, completion);
        let pieces = found.await.map_err(KafkaError::of_partition)?.pieces;
        Ok(pieces.into_iter().flat_map(RecordBatchHeader::split).next())
    }
}

/// Returns where the records of a leader end. Committed records are never taken back, so this is the end of the log.
pub(super) async fn offset_for_leader_epoch(call: Call, request: OffsetForLeaderEpochRequest) -> Response {
    let mut topics = Vec::new();
    for wanted in request.topics {
        let topic = call.topic(&wanted.topic, 0, None);
        let find = |wanted: &OffsetForLeaderPartition| {
            let (partition, leader_epoch) = (wanted.partition, RecordBatchHeader::LEADER_EPOCH);
            let unknown = EpochEndOffset { partition, ..Default::default() };
            match (Searched { call: &call, topic: &topic, index: partition })
                .offsets(wanted.current_leader_epoch)
            {
                Ok(_) if wanted.leader_epoch != leader_epoch => unknown,
                Ok(offsets) => EpochEndOffset { leader_epoch, end_offset: offsets.end, ..unknown },
                Err(error) => EpochEndOffset { error_code: error.code, ..unknown },
            }
        };
        topics.push(OffsetForLeaderTopicResult {
            partitions: wanted.partitions.iter().map(find).collect(),
            topic: wanted.topic,
        });
    }
    respond(OffsetForLeaderEpochResponse { topics, ..Default::default() })
}
