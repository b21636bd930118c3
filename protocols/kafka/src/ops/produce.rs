//! Executes Produce. With every value of `acks`, a majority has synced a batch before it counts.

use std::sync::Arc;

use api::{Action, AppendOutcome, CompletionFuture, NewBatch, Permission, Topic, completion};
use runtime::deferred_wakeups;

use super::call::{Call, Response, respond};
use crate::{
    batch_check::{self, BatchRules, Rejection},
    client::Target,
    errors::{ErrorCode, KafkaError},
    messages::{
        BatchIndexAndErrorMessage, PartitionProduceData, PartitionProduceResponse, ProduceRequest,
        ProduceResponse, TopicProduceResponse,
    },
    quotas::Direction,
    topic_settings,
};

/// First version of Produce that allows Zstandard.
const ZSTD_VERSION: i16 = 7;
/// The value of `acks` that asks for all replicas in sync.
const ACKS_ALL: i16 = -1;

/// The properties of a request that concern all its batches.
#[derive(Clone, Copy)]
struct Mode {
    acks: i16,
    is_transactional: bool,
}

/// A batch that waits for the disk.
struct Append {
    outcome: CompletionFuture<AppendOutcome>,
    append_time: Option<i64>,
    start_offset: i64,
}

/// Appends the batches at once, so that they are in the order of the requests. Returns the future response.
pub(super) fn produce(call: Call, request: ProduceRequest) -> impl Future<Output = Response> {
    let acks = request.acks;
    let batches =
        request.topic_data.iter().flat_map(|topic| &topic.partition_data).flat_map(|data| &data.records);
    let throttle_time_ms =
        call.charge(&call.client_id, Direction::Produce, batches.map(|batch| batch.len()).sum());
    let (mut topics, mut opened_bytes) = (Vec::new(), 0);
    let transaction = request
        .transactional_id
        .map(|id| call.check(Permission::Write, Target::Transaction(&id)))
        .transpose();
    let mode = Mode { acks, is_transactional: matches!(transaction, Ok(Some(()))) };
    // The event loop gets all batches of the request together.
    deferred_wakeups::coalesce_wakeups(|| {
        for data in request.topic_data {
            let topic = match acks {
                -1..=1 => transaction
                    .clone()
                    .and_then(|_| call.topic(&data.name, data.topic_id, Some(Permission::Write))),
                _ => Err(ErrorCode::InvalidRequiredAcks.into()),
            };
            let appends: Vec<_> = (data.partition_data.iter())
                .map(|partition| {
                    let follows_first = call.first_batches.on_batch(&data, partition);
                    (
                        partition.index,
                        append(&call, (&topic, mode), partition, follows_first, &mut opened_bytes),
                    )
                })
                .collect();
            topics.push((
                TopicProduceResponse { name: data.name, topic_id: data.topic_id, ..Default::default() },
                appends,
            ));
        }
    });
    async move {
        let (mut response, mut has_failed) =
            (ProduceResponse { throttle_time_ms, ..Default::default() }, false);
        for (mut topic, appends) in topics {
            for (index, append) in appends {
                let partition = finish(append).await.unwrap_or_else(failure);
                match partition.error_code {
                    ErrorCode::None => call.first_batches.on_stored(&topic, index),
                    _ => has_failed = true,
                }
                topic.partition_responses.push(PartitionProduceResponse { index, ..partition });
            }
            response.responses.push(topic);
        }
        if acks != 0 {
            return respond(response);
        }
        // A producer that reads no responses learns of an error only from the end of its connection.
        if has_failed {
            call.dismiss();
        }
        None
    }
}

fn append(
    call: &Call,
    (topic, mode): (&Result<Arc<Topic>, KafkaError>, Mode),
    data: &PartitionProduceData,
    follows_first: bool,
    opened_bytes: &mut usize,
) -> Result<Append, Rejection> {
    let logs = &call.service.store.logs;
    let (permit, group) = call.partition(topic, data.index, Action::Read)?;
    let start_offset = logs.bounds(permit, group).map_err(KafkaError::of_partition)?.offsets.start;
    let (permit, _) = call.partition(topic, data.index, Action::Write)?;
    let topic = topic.as_ref().map_err(Clone::clone)?;
    if mode.acks == ACKS_ALL {
        let replicas = topic.partitions[data.index as usize].replicas.len();
        topic_settings::check_min_in_sync(&topic.settings, replicas)
            .map_err(|error| KafkaError { code: ErrorCode::NotEnoughReplicas, ..error })?;
    }
    let append_time =
        topic_settings::uses_append_time(topic).then(|| call.service.clock.wall_millis() as i64);
    let (max_bytes, allows_zstd) = (topic_settings::max_batch_bytes(topic), call.version >= ZSTD_VERSION);
    let rules = BatchRules {
        max_bytes,
        allows_zstd,
        allows_transaction: mode.is_transactional,
        needs_keys: topic_settings::has_policy(topic, topic_settings::COMPACT),
        codec: topic_settings::codec(topic),
        append_time,
    };
    let batch = batch_check::check(data.records.as_deref().unwrap_or_default(), rules, opened_bytes)?;
    let (completion, outcome) = completion();
    logs.append(permit, group, NewBatch { bytes: &batch, follows_first }, completion);
    Ok(Append { outcome, append_time, start_offset })
}

fn failure(Rejection { error, records }: Rejection) -> PartitionProduceResponse {
    let describe = |batch_index| BatchIndexAndErrorMessage { batch_index, batch_index_error_message: None };
    PartitionProduceResponse {
        error_code: error.code,
        error_message: error.message,
        base_offset: -1,
        record_errors: records.into_iter().map(describe).collect(),
        ..Default::default()
    }
}

async fn finish(append: Result<Append, Rejection>) -> Result<PartitionProduceResponse, Rejection> {
    let Append { outcome, append_time, start_offset } = append?;
    let error = match outcome.await.map_err(KafkaError::of_partition)? {
        AppendOutcome::Stored(base_offset) => {
            return Ok(PartitionProduceResponse {
                base_offset,
                log_append_time_ms: append_time.unwrap_or(-1),
                log_start_offset: start_offset,
                ..Default::default()
            });
        }
        AppendOutcome::OutOfSequence => ErrorCode::OutOfOrderSequenceNumber.into(),
        AppendOutcome::OldEpoch => ErrorCode::InvalidProducerEpoch.into(),
        AppendOutcome::NotInTransaction => KafkaError::new(
            ErrorCode::InvalidTxnState,
            "the batch does not belong to an open transaction of its producer",
        ),
    };
    Err(error.into())
}
