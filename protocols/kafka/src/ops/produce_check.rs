//! Checks all batches of a Produce request against the rules of their topics, before any of them is appended.

use std::sync::Arc;

use api::{Permission, Topic};
use bytes::Bytes;

use super::call::Call;
use crate::{
    batch_check::{self, BatchRules, Rejection},
    errors::KafkaError,
    messages::{ProduceRequest, TopicProduceData},
    topic_settings,
};

/// First version of Produce that allows Zstandard.
const ZSTD_VERSION: i16 = 7;

/// A request, with the result of the check for each of its topics.
pub(super) struct CheckedRequest {
    pub(super) request: ProduceRequest,
    pub(super) topics: Vec<CheckedTopic>,
}

pub(super) struct CheckedTopic {
    /// The topic, if it exists and the client may write to it.
    pub(super) topic: Result<Arc<Topic>, KafkaError>,
    /// One result for each partition in the request.
    pub(super) batches: Vec<Result<CheckedBatch, Rejection>>,
}

/// A batch as it is to be stored.
pub(super) struct CheckedBatch {
    pub(super) bytes: Bytes,
    pub(super) append_time: Option<i64>,
}

/// The batches for one topic, before their check.
struct SentBatches {
    target: Result<(Arc<Topic>, BatchRules), KafkaError>,
    batches: Vec<Bytes>,
}

/// Checks a request. Waits for another thread only if a batch needs a codec.
pub(super) async fn check(call: &Call, request: ProduceRequest) -> CheckedRequest {
    let find_target = |data: &TopicProduceData| {
        let topic = call.topic(&data.name, data.topic_id, Some(Permission::Write))?;
        let rules = rules_of(call, &request, &topic);
        Ok((topic, rules))
    };
    let sent: Vec<_> =
        request.topic_data.iter().map(|data| SentBatches::new(data, find_target(data))).collect();
    let topics = if sent.iter().any(SentBatches::needs_codec) {
        call.service.codec_threads.run(|| check_all(sent)).await.unwrap_or_else(|code| {
            check_all(
                request.topic_data.iter().map(|data| SentBatches::new(data, Err(code.into()))).collect(),
            )
        })
    } else {
        check_all(sent)
    };
    CheckedRequest { request, topics }
}

fn rules_of(call: &Call, request: &ProduceRequest, topic: &Topic) -> BatchRules {
    let now_ms = call.service.clock.wall_millis() as i64;
    BatchRules {
        max_bytes: topic_settings::max_batch_bytes(topic),
        allows_zstd: call.version >= ZSTD_VERSION,
        allows_transaction: request.transactional_id.is_some(),
        needs_keys: topic_settings::has_policy(topic, topic_settings::COMPACT),
        codec: topic_settings::codec(topic),
        append_time: topic_settings::uses_append_time(topic).then_some(now_ms),
        timestamps: topic_settings::allowed_timestamps(topic, now_ms),
    }
}

fn check_all(topics: Vec<SentBatches>) -> Vec<CheckedTopic> {
    let mut opened_bytes = 0;
    topics.into_iter().map(|sent| sent.check(&mut opened_bytes)).collect()
}

impl SentBatches {
    fn new(data: &TopicProduceData, target: Result<(Arc<Topic>, BatchRules), KafkaError>) -> SentBatches {
        let batches =
            data.partition_data.iter().map(|partition| partition.records.clone().unwrap_or_default());
        SentBatches { target, batches: batches.collect() }
    }

    fn needs_codec(&self) -> bool {
        let Ok((_, rules)) = &self.target else { return false };
        self.batches.iter().any(|batch| batch_check::needs_codec(batch, *rules))
    }

    fn check(self, opened_bytes: &mut usize) -> CheckedTopic {
        let check_batch = |batch| {
            let (_, rules) = self.target.as_ref().map_err(|error| KafkaError::from(error.code))?;
            let bytes = batch_check::check(batch, *rules, opened_bytes)?;
            Ok(CheckedBatch { bytes, append_time: rules.append_time })
        };
        let batches = self.batches.iter().map(check_batch).collect();
        CheckedTopic { topic: self.target.map(|(topic, _)| topic), batches }
    }
}
