//! Executes Produce. With every value of `acks`, a majority has synced a batch before it counts.

use std::{collections::VecDeque, sync::Arc};

use api::{Action, AppendOutcome, CompletionFuture, NewBatch, Topic, completion};
use futures_util::future::Either;
use record_batch::RecordBatchHeader;
use runtime::deferred_wakeups;

use super::{
    call::{Call, Response, respond},
    implicit_add::{self, Addition},
    produce_check::{CheckedBatch, CheckedRequest},
};
use crate::{
    batch_check::Rejection,
    errors::{ErrorCode, KafkaError},
    first_batches::TopicHash,
    messages::{
        BatchIndexAndErrorMessage, PartitionProduceData, PartitionProduceResponse, ProduceResponse,
        TopicProduceResponse,
    },
    quotas::Direction,
    topic_settings,
};

/// The value of `acks` that asks for all replicas in sync.
const ACKS_ALL: i16 = -1;

/// Maximum number of batches that a request passes to the event loop together, because other protocols need it too.
const MAX_APPENDS: usize = 1024;
/// A request holds back the next one if another codec has made its batches this many times larger.
const MAX_PIPELINED_GROWTH: usize = 8;

/// A batch that waits for the disk.
struct Append {
    outcome: CompletionFuture<AppendOutcome>,
    append_time: Option<i64>,
    start_offset: i64,
}

/// A topic of the request, with the answers that its partitions have so far.
struct ProducedTopic {
    topic: Result<Arc<Topic>, KafkaError>,
    hash: TopicHash,
    response: TopicProduceResponse,
}

/// A request whose batches are being appended. The number with each batch is the position of its topic.
struct Appends {
    call: Call,
    acks: i16,
    throttle_time_ms: i32,
    topics: Vec<ProducedTopic>,
    waiting: VecDeque<(usize, PartitionProduceData, Result<CheckedBatch, Rejection>)>,
    /// The batches that were passed on or rejected, each also with the number of its partition.
    begun: Vec<(usize, i32, Result<Append, Rejection>)>,
}

/// Begins a request. If it must first add partitions to its transaction, the connection's later requests wait for it.
pub(super) fn produce(call: Call, checked: CheckedRequest) -> impl Future<Output = Response> {
    match Addition::find(&call, &checked) {
        Ok(Some(addition)) => Either::Left(Box::pin(async move {
            let added = addition.execute(&call).await;
            Appends::begin(call, checked, added).finish().await
        })),
        found => {
            let stored_bytes: usize = checked.batches.iter().flatten().map(|batch| batch.bytes.len()).sum();
            if checked.batches.len() <= MAX_APPENDS
                && stored_bytes <= MAX_PIPELINED_GROWTH * checked.sent_bytes()
            {
                call.let_next_begin();
            }
            Either::Right(Appends::begin(call, checked, found.map(drop)).finish())
        }
    }
}

impl Appends {
    /// Appends the first batches at once, so that they are in the order of the requests. If `transaction` is an error,
    /// all batches fail with it.
    fn begin(call: Call, checked: CheckedRequest, transaction: Result<(), KafkaError>) -> Appends {
        let throttle_time_ms = call.charge(&call.client_id, Direction::Produce, checked.sent_bytes());
        let (acks, mut batches) = (checked.request.acks, checked.batches.into_iter());
        let (mut topics, mut waiting) = (Vec::new(), VecDeque::with_capacity(batches.len()));
        for (data, topic) in checked.request.topic_data.into_iter().zip(checked.topics) {
            let topic = match acks {
                -1..=1 => transaction.clone().and(topic),
                _ => Err(ErrorCode::InvalidRequiredAcks.into()),
            };
            let hash = TopicHash::of(&data);
            let partitions = data.partition_data.into_iter().zip(&mut batches);
            waiting.extend(partitions.map(|(partition, batch)| (topics.len(), partition, batch)));
            let response =
                TopicProduceResponse { name: data.name, topic_id: data.topic_id, ..Default::default() };
            topics.push(ProducedTopic { topic, hash, response });
        }
        let mut appends = Appends { call, acks, throttle_time_ms, topics, waiting, begun: Vec::new() };
        appends.begin_next();
        appends
    }

    fn begin_next(&mut self) {
        let Appends { call, acks, topics, waiting, begun, .. } = self;
        // The event loop gets these batches together.
        deferred_wakeups::coalesce_wakeups(|| {
            begun.extend(waiting.drain(..waiting.len().min(MAX_APPENDS)).map(|(nth, partition, batch)| {
                let follows_first = call.first_batches.on_batch(topics[nth].hash, &partition);
                let target = (&topics[nth].topic, *acks);
                (nth, partition.index, append(call, target, &partition, follows_first, batch))
            }));
        });
    }

    async fn finish(mut self) -> Response {
        let mut rejected = 0;
        loop {
            for (nth, index, append) in std::mem::take(&mut self.begun) {
                let partition =
                    finish(append).await.unwrap_or_else(|why| failure(why.counted(&mut rejected)));
                let ProducedTopic { hash, response, .. } = &mut self.topics[nth];
                if partition.error_code == ErrorCode::None {
                    self.call.first_batches.on_stored(*hash, index);
                }
                response.partition_responses.push(PartitionProduceResponse { index, ..partition });
            }
            if self.waiting.is_empty() {
                break;
            }
            self.call.pause().await;
            self.begin_next();
        }
        if self.acks != 0 {
            let responses = self.topics.into_iter().map(|topic| topic.response).collect();
            return respond(ProduceResponse { responses, throttle_time_ms: self.throttle_time_ms });
        }
        // A producer that reads no responses learns of an error only from the end of its connection.
        if rejected > 0 {
            self.call.dismiss();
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
    if let Some(header) = RecordBatchHeader::parse(&batch).filter(|header| header.producer_id >= 0) {
        call.admit_producer((topic.id, data.index), header.producer_id)?;
    }
    let (completion, outcome) = completion();
    let follows_first = implicit_add::check_batch(call, (topic.id, data.index), &batch)? || follows_first;
    call.service.traffic.count(topic.id, Direction::Produce, batch.len());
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
