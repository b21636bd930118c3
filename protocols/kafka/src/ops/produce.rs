//! Executes Produce. With every value of `acks`, a majority has synced a batch before it counts.

use std::sync::Arc;

use api::{Action, AppendOutcome, CompletionFuture, NewBatch, Topic, completion};
use futures_util::future::Either;
use runtime::deferred_wakeups;

use super::{
    call::{Call, Response, respond},
    implicit_add::{self, Addition},
    produce_check::{CheckedBatch, CheckedRequest},
};
use crate::{
    batch_check::Rejection,
    errors::{ErrorCode, KafkaError},
    messages::{
        BatchIndexAndErrorMessage, PartitionProduceData, PartitionProduceResponse, ProduceResponse,
        TopicProduceResponse,
    },
    quotas::Direction,
    topic_settings,
};

/// The value of `acks` that asks for all replicas in sync.
const ACKS_ALL: i16 = -1;

/// A batch that waits for the disk.
struct Append {
    outcome: CompletionFuture<AppendOutcome>,
    append_time: Option<i64>,
    start_offset: i64,
}

/// Begins a request. If it must first add partitions to its transaction, the connection's later requests wait for it.
pub(super) fn produce(call: Call, checked: CheckedRequest) -> impl Future<Output = Response> {
    match Addition::find(&call, &checked.request) {
        Ok(Some(addition)) => Either::Left(Box::pin(async move {
            let added = addition.execute(&call).await;
            append_all(call, checked, added).await
        })),
        found => {
            call.let_next_begin();
            Either::Right(append_all(call, checked, found.map(drop)))
        }
    }
}

/// Appends the batches at once, so that they are in the order of the requests. Returns the future response.
/// If `transaction` is an error, all batches fail with it.
fn append_all(
    call: Call,
    checked: CheckedRequest,
    transaction: Result<(), KafkaError>,
) -> impl Future<Output = Response> {
    let request = checked.request;
    let acks = request.acks;
    let batches =
        request.topic_data.iter().flat_map(|topic| &topic.partition_data).flat_map(|data| &data.records);
    let throttle_time_ms =
        call.charge(&call.client_id, Direction::Produce, batches.map(|batch| batch.len()).sum());
    let mut topics = Vec::new();
    // The event loop gets all batches of the request together.
    deferred_wakeups::coalesce_wakeups(|| {
        for (data, checked) in request.topic_data.into_iter().zip(checked.topics) {
            let topic = match acks {
                -1..=1 => transaction.clone().and(checked.topic),
                _ => Err(ErrorCode::InvalidRequiredAcks.into()),
            };
            let appends: Vec<_> = (data.partition_data.iter().zip(checked.batches))
                .map(|(partition, batch)| {
                    let follows_first = call.first_batches.on_batch(&data, partition);
                    (partition.index, append(&call, (&topic, acks), partition, follows_first, batch))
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
    (topic, acks): (&Result<Arc<Topic>, KafkaError>, i16),
    data: &PartitionProduceData,
    follows_first: bool,
    checked: Result<CheckedBatch, Rejection>,
) -> Result<Append, Rejection> {
    let logs = &call.service.store.logs;
    let (permit, group) = call.partition(topic, data.index, Action::Read)?;
    let start_offset = logs.bounds(permit, group).map_err(KafkaError::of_partition)?.offsets.start;
    let (permit, _) = call.partition(topic, data.index, Action::Write)?;
    let topic = topic.as_ref().map_err(Clone::clone)?;
    if acks == ACKS_ALL {
        let replicas = topic.partitions[data.index as usize].replicas.len();
        topic_settings::check_min_in_sync(&topic.settings, replicas)
            .map_err(|error| KafkaError { code: ErrorCode::NotEnoughReplicas, ..error })?;
    }
    let CheckedBatch { bytes: batch, append_time } = checked?;
    let (completion, outcome) = completion();
    let follows_first = implicit_add::check_batch(call, (topic.id, data.index), &batch)? || follows_first;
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
