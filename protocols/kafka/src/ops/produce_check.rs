//! Checks all batches of a Produce request against the rules of their topics, before any of them is appended.

use std::sync::Arc;

use api::{Permission, Topic};
use bytes::Bytes;
use record_batch::rules::TopicRules;

use super::call::Call;
use crate::{
    batch_check::{self, BatchRules, Rejection},
    codec_threads::Allowance,
    errors::{ErrorCode, KafkaError},
    messages::ProduceRequest,
};

/// First version of Produce that allows Zstandard.
const ZSTD_VERSION: i16 = 7;

/// A request, with the result of the check for each of its topics and batches.
pub(super) struct CheckedRequest {
    pub(super) request: ProduceRequest,
    /// Each topic, if it exists and the client may write to it.
    pub(super) topics: Vec<Result<Arc<Topic>, KafkaError>>,
    /// One result for each partition of each topic, in the order of the request.
    pub(super) batches: Vec<Result<CheckedBatch, Rejection>>,
}

impl CheckedRequest {
    /// Returns the size of the batches as the client has sent them.
    pub(super) fn sent_bytes(&self) -> usize {
        let partitions = self.request.topic_data.iter().flat_map(|topic| &topic.partition_data);
        partitions.flat_map(|data| &data.records).map(Bytes::len).sum()
    }
}

/// A batch as it is to be stored.
pub(super) struct CheckedBatch {
    pub(super) bytes: Bytes,
    pub(super) append_time: Option<i64>,
}

/// The batches for one topic, before their check.
struct SentBatches {
    rules: Result<BatchRules, ErrorCode>,
    batches: Vec<Bytes>,
}

/// Checks a request. Waits for another thread only if the batches have many records.
pub(super) async fn check(call: &Call, request: ProduceRequest) -> CheckedRequest {
    let (mut topics, mut sent) = (Vec::new(), Vec::new());
    for data in &request.topic_data {
        call.pause().await;
        let topic = call.topic(&data.name, data.topic_id, Some(Permission::Write));
        let rules = topic.as_ref().map(|topic| rules_of(call, &request, topic)).map_err(|error| error.code);
        let batches =
            data.partition_data.iter().map(|partition| partition.records.clone().unwrap_or_default());
        sent.push(SentBatches { rules, batches: batches.collect() });
        topics.push(topic);
    }
    let job = move |allowance: &mut Allowance| check_all(&sent, allowance);
    let batches = call.service.codec_threads.run(|| call.user(), job).await.unwrap_or_else(|error| {
        let (partitions, mut rejected) = (request.topic_data.iter().flat_map(|data| &data.partition_data), 0);
        partitions.map(|_| Err(Rejection::from(error.clone()).counted(&mut rejected))).collect()
    });
    CheckedRequest { request, topics, batches }
}

fn rules_of(call: &Call, request: &ProduceRequest, topic: &Topic) -> BatchRules {
    let now_ms = call.service.clock.wall_millis() as i64;
    BatchRules {
        topic: TopicRules::new(&topic.settings, now_ms),
        allows_zstd: call.version >= ZSTD_VERSION,
        allows_transaction: request.transactional_id.is_some(),
    }
}

fn check_all(topics: &[SentBatches], allowance: &mut Allowance) -> Vec<Result<CheckedBatch, Rejection>> {
    let mut check_batch = |batch, rules: Result<BatchRules, ErrorCode>| {
        let rules = rules.map_err(KafkaError::from)?;
        let bytes = batch_check::check(batch, rules, allowance)?;
        Ok(CheckedBatch { bytes, append_time: rules.topic.append_time })
    };
    let mut rejected = 0;
    let batches = topics.iter().flat_map(|sent| sent.batches.iter().map(|batch| (batch, sent.rules)));
    batches
        .map(|(batch, rules)| check_batch(batch, rules).map_err(|why: Rejection| why.counted(&mut rejected)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_rejected_batches_get_a_message() {
        let topic = TopicRules::new(&Default::default(), 0);
        let rules = BatchRules { topic, allows_zstd: true, allows_transaction: false };
        let sent = SentBatches { rules: Ok(rules), batches: vec![Bytes::new(); 1000] };
        let checked = check_all(&[sent], &mut Allowance::full());
        let errors: Vec<_> = checked.into_iter().filter_map(|batch| Some(batch.err()?.error)).collect();
        assert_eq!(errors.iter().filter(|error| error.code == ErrorCode::InvalidRecord).count(), 1000);
        assert_eq!(errors.iter().filter(|error| error.message.is_some()).count(), 100);
    }
}
