//! Executes DeleteTopics and DeleteRecords.

use std::sync::Arc;

use api::{Action, Permission, Retention, Topic, TopicChange, completion};

use crate::{
    errors::{ErrorCode, KafkaError},
    messages::{
        DeletableTopicResult, DeleteRecordsPartition, DeleteRecordsPartitionResult, DeleteRecordsRequest,
        DeleteRecordsResponse, DeleteRecordsTopicResult, DeleteTopicState, DeleteTopicsRequest,
        DeleteTopicsResponse,
    },
    ops::call::{Call, Response, respond},
    target::Target,
    topic_settings,
};

/// The offset that stands for the end of a partition.
const HIGH_WATERMARK: i64 = -1;

pub(crate) async fn delete_topics(call: Call, request: DeleteTopicsRequest) -> Response {
    let named =
        request.topic_names.into_iter().map(|name| DeleteTopicState { name: Some(name), topic_id: 0 });
    let mut responses = Vec::new();
    for wanted in request.topics.into_iter().chain(named) {
        call.pause().await;
        responses.push(match delete(&call, &wanted).await {
            Ok(topic) => DeletableTopicResult {
                name: Some(topic.name.clone()),
                topic_id: topic.id,
                ..Default::default()
            },
            Err(KafkaError { code, message }) => DeletableTopicResult {
                name: wanted.name,
                topic_id: wanted.topic_id,
                error_code: code,
                error_message: message,
            },
        });
    }
    respond(DeleteTopicsResponse { responses, ..Default::default() })
}

async fn delete(call: &Call, wanted: &DeleteTopicState) -> Result<Arc<Topic>, KafkaError> {
    let topic = match &wanted.name {
        Some(name) => {
            call.check(Permission::Drop, Target::Topic(name))?;
            call.service.current_topic(name).await?
        }
        None => call.topic("", wanted.topic_id, Some(Permission::Drop))?,
    };
    call.change_topic(&topic.name, TopicChange::Delete { id: topic.id }).await?;
    Ok(topic)
}

pub(crate) async fn delete_records(call: Call, request: DeleteRecordsRequest) -> Response {
    let mut topics = Vec::new();
    for wanted in request.topics {
        call.pause().await;
        let (topic, mut partitions) = (call.topic(&wanted.name, 0, Some(Permission::Drop)), Vec::new());
        for partition in &wanted.partitions {
            call.pause().await;
            let (low_watermark, error_code) = match trim(&call, &topic, partition).await {
                Ok(start) => (start, ErrorCode::None),
                Err(error) => (-1, error.code),
            };
            partitions.push(DeleteRecordsPartitionResult {
                partition_index: partition.partition_index,
                low_watermark,
                error_code,
            });
        }
        topics.push(DeleteRecordsTopicResult { name: wanted.name, partitions });
    }
    respond(DeleteRecordsResponse { topics, ..Default::default() })
}

/// Returns the offset of the first record that remains.
async fn trim(
    call: &Call,
    topic: &Result<Arc<Topic>, KafkaError>,
    wanted: &DeleteRecordsPartition,
) -> Result<i64, KafkaError> {
    let logs = &call.service.store.logs;
    let (permit, group) = call.partition(topic, wanted.partition_index, Action::Read)?;
    let end = logs.bounds(permit, group).map_err(KafkaError::of_partition)?.offsets.end;
    if topic.as_ref().is_ok_and(|topic| !topic_settings::has_policy(topic, topic_settings::DELETE)) {
        return Err(ErrorCode::PolicyViolation.into());
    }
    let offset = if wanted.offset == HIGH_WATERMARK { end } else { wanted.offset };
    if !(0..=end).contains(&offset) {
        return Err(ErrorCode::OffsetOutOfRange.into());
    }
    let ((permit, _), (completion, start)) =
        (call.partition(topic, wanted.partition_index, Action::Write)?, completion());
    logs.trim(permit, group, Retention::FromOffset(offset), completion);
    start.await.map_err(KafkaError::of_partition)
}
