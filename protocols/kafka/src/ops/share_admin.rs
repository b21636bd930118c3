//! Executes DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{Action, BatchSelection, Permission, Topic, completion};

use super::{
    call::{Call, Response, distinct, respond},
    offsets::{partition_key, visible_partitions},
};
use crate::{
    errors::{ErrorCode, KafkaError},
    groups::{Change, CommittedOffset, Group, StoredWindow},
    messages::*,
    shares::MAX_GROUP_BYTES,
    target::Target,
};

pub(super) async fn describe_share_group_offsets(
    call: Call,
    request: DescribeShareGroupOffsetsRequest,
) -> Response {
    let mut groups = Vec::new();
    for ShareGroupTopics { group_id, topics } in distinct(request.groups, |group| group.group_id.clone()) {
        call.pause().await;
        groups.push(match describe(&call, &group_id, topics).await {
            Ok(topics) => ShareGroupOffsets { group_id, topics, ..Default::default() },
            Err(error_code) => ShareGroupOffsets { group_id, error_code, ..Default::default() },
        });
    }
    respond(DescribeShareGroupOffsetsResponse { groups, ..Default::default() })
}

async fn describe(
    call: &Call,
    group_id: &str,
    wanted: Option<Vec<TopicPartitions>>,
) -> Result<Vec<ShareTopicOffsets>, ErrorCode> {
    call.check_visible(Target::Group(group_id))?;
    let (coordinator, mut topics) = (&call.service.coordinator, Vec::new());
    let leadership = coordinator.confirm_leadership().await?;
    let wanted = wanted.unwrap_or_else(|| {
        let all = visible_partitions(call, &leadership, group_id).into_iter();
        all.map(|topic| TopicPartitions { name: topic.name, partitions: topic.partition_indexes }).collect()
    });
    for TopicPartitions { name, partitions: indexes } in distinct(wanted, |topic| topic.name.clone()) {
        let (topic, mut partitions) = (call.topic(&name, 0, None), Vec::new());
        for partition_index in distinct(indexes, i32::clone) {
            call.pause().await;
            let mut described = SharePartitionOffset { partition_index, ..Default::default() };
            match partition_key(&topic, partition_index).map(|key| coordinator.window(group_id, key)) {
                Ok(Some(StoredWindow { window, .. })) => {
                    described.start_offset = window.start;
                    described.lag =
                        local_end(call, &topic, partition_index).await.map_or(-1, |end| window.lag(end));
                }
                Ok(None) | Err(ErrorCode::UnknownTopicOrPartition) => {}
                Err(code) => described.error_code = code,
            }
            partitions.push(described);
        }
        topics.push(ShareTopicOffsets { name, topic_id: topic.map_or(0, |topic| topic.id), partitions });
    }
    Ok(topics)
}

/// Returns the end of a partition, if this node has a replica.
async fn local_end(call: &Call, topic: &Result<Arc<Topic>, KafkaError>, index: i32) -> Option<i64> {
    let ((permit, group), (completion, found)) =
        (call.partition(topic, index, Action::Read).ok()?, completion());
    let nothing = BatchSelection::From { offset: -1, max_bytes: 0, is_stable: false };
    call.service.store.logs.read_replica(permit, group, nothing, completion);
    Some(found.await.ok()?.offsets.end)
}

/// Returns the epoch of a share group without members.
fn epoch_if_empty(group: &mut Group) -> Result<i32, ErrorCode> {
    let (is_empty, epoch) = (group.is_empty(), group.as_share().ok_or(ErrorCode::GroupIdNotFound)?.epoch());
    if is_empty { Ok(epoch) } else { Err(ErrorCode::NonEmptyGroup) }
}

pub(super) async fn alter_share_group_offsets(
    call: Call,
    request: AlterShareGroupOffsetsRequest,
) -> Response {
    respond(match alter(&call, request).await {
        Ok(responses) => AlterShareGroupOffsetsResponse { responses, ..Default::default() },
        Err(error_code) => AlterShareGroupOffsetsResponse { error_code, ..Default::default() },
    })
}

async fn alter(
    call: &Call,
    request: AlterShareGroupOffsetsRequest,
) -> Result<Vec<AlteredShareTopicResult>, ErrorCode> {
    let (group_id, user) = (&request.group_id, call.user());
    call.check(Permission::Read, Target::Group(group_id))?;
    if !(1..=MAX_GROUP_BYTES).contains(&group_id.len()) {
        return Err(ErrorCode::InvalidGroupId);
    }
    let (mut results, mut offsets, committed_ms) =
        (Vec::new(), BTreeMap::new(), call.service.clock.wall_millis());
    for AlteredShareTopic { name, partitions } in request.topics {
        call.pause().await;
        let topic = call.topic(&name, 0, Some(Permission::Read));
        let accept = |AlteredSharePartition { partition_index, start_offset }| {
            let key = partition_key(&topic, partition_index)
                .and_then(|key| (start_offset >= 0).then_some(key).ok_or(ErrorCode::InvalidRequest));
            let offset = CommittedOffset {
                offset: start_offset,
                leader_epoch: -1,
                committed_ms,
                ..CommittedOffset::default()
            };
            PartitionResult {
                partition_index,
                error_code: ErrorCode::of(key.map(|key| offsets.insert(key, offset))),
                error_message: None,
            }
        };
        let partitions = partitions.into_iter().map(accept).collect();
        results.push(AlteredShareTopicResult {
            name,
            topic_id: topic.map_or(0, |topic| topic.id),
            partitions,
        });
    }
    let leadership = call.service.coordinator.confirm_leadership().await?;
    call.service.coordinator.check_free_for_sharing(group_id)?;
    leadership.enlarge_group((group_id, user.as_deref()), |group, _, admit| {
        admit(0)?;
        group.share().map(|group| group.store_if_empty())
    })?;
    let commit = |group: &mut Group, _| {
        Ok(Change::Commit { generation: epoch_if_empty(group)?, offsets: offsets.into_iter().collect() })
    };
    leadership.change((group_id, user.as_deref()), commit).await.map(|()| results)
}

pub(super) async fn delete_share_group_offsets(
    call: Call,
    request: DeleteShareGroupOffsetsRequest,
) -> Response {
    respond(match delete(&call, request).await {
        Ok(responses) => DeleteShareGroupOffsetsResponse { responses, ..Default::default() },
        Err(error_code) => DeleteShareGroupOffsetsResponse { error_code, ..Default::default() },
    })
}

async fn delete(
    call: &Call,
    request: DeleteShareGroupOffsetsRequest,
) -> Result<Vec<DeletedShareTopicResult>, ErrorCode> {
    call.check(Permission::Drop, Target::Group(&request.group_id))?;
    let (leadership, mut results) = (call.service.coordinator.confirm_leadership().await?, Vec::new());
    for DeletedShareTopic { name } in distinct(request.topics, |topic| topic.name.clone()) {
        call.pause().await;
        results.push(match call.topic(&name, 0, Some(Permission::Read)) {
            Ok(topic) => DeletedShareTopicResult { name, topic_id: topic.id, ..Default::default() },
            Err(KafkaError { code, message }) => {
                DeletedShareTopicResult { name, topic_id: 0, error_code: code, error_message: message }
            }
        });
    }
    let (ids, mut partitions) = (
        BTreeSet::from_iter(results.iter().map(|own| own.topic_id)),
        leadership.committed_partitions(&request.group_id),
    );
    partitions.retain(|(topic_id, _)| ids.contains(topic_id));
    let deletion = |group: &mut Group, _| {
        epoch_if_empty(group).map(|_| Change::DeleteOffsets { partitions, before_ms: u64::MAX })
    };
    leadership.change((&request.group_id, None), deletion).await.map(|()| results)
}
