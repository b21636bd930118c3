//! Executes OffsetCommit, OffsetFetch and OffsetDelete.
//!
//! Offsets are stored by the ids of their topics. So a topic that is created again has none.

use std::{collections::BTreeMap, sync::Arc};

use api::{Permission, Topic};
use core_types::is_injected;

use super::call::{Call, Response, distinct, respond};
use crate::{
    errors::{ErrorCode, KafkaError},
    groups::{Change, CommittedOffset, Leadership, MemberName, PartitionKey},
    messages::*,
    settings::InjectedKafkaBug,
    target::Target,
};

/// Maximum size of the text that a consumer stores with an offset, in bytes.
const MAX_METADATA_BYTES: usize = 4096;
/// Maximum size of all offsets and their metadata in one OffsetCommit request, in bytes.
const MAX_COMMIT_BYTES: usize = 4 << 20;

pub(super) fn partition_key(
    topic: &Result<Arc<Topic>, KafkaError>,
    index: i32,
) -> Result<PartitionKey, ErrorCode> {
    let topic = topic.as_ref().map_err(|error| error.code)?;
    let exists = usize::try_from(index).is_ok_and(|index| index < topic.partitions.len());
    exists.then_some((topic.id, index)).ok_or(ErrorCode::UnknownTopicOrPartition)
}

/// Offsets that a client wants to commit, and the answers for their partitions.
pub(super) struct NewOffsets {
    pub(super) accepted: Vec<(PartitionKey, CommittedOffset)>,
    pub(super) topics: Vec<OffsetCommitResponseTopic>,
}

impl NewOffsets {
    /// Checks the offsets of a request. If `allowed` is an error, all partitions get it. Of several offsets for one
    /// partition, the last one counts.
    pub(super) async fn check(
        call: &Call,
        allowed: Result<(), KafkaError>,
        wanted: Vec<OffsetCommitRequestTopic>,
    ) -> NewOffsets {
        let (mut topics, mut accepted, committed_ms) =
            (Vec::new(), BTreeMap::new(), call.service.clock.wall_millis());
        for wanted in wanted {
            call.pause().await;
            let topic = allowed
                .clone()
                .and_then(|()| call.topic(&wanted.name, wanted.topic_id, Some(Permission::Read)));
            let accept = |partition: OffsetCommitRequestPartition| {
                let (partition_index, metadata) =
                    (partition.partition_index, partition.committed_metadata.unwrap_or_default());
                let fits = (metadata.len() <= MAX_METADATA_BYTES)
                    .then_some(())
                    .ok_or(ErrorCode::OffsetMetadataTooLarge);
                let result = fits.and(partition_key(&topic, partition_index)).map(|key| {
                    let (offset, leader_epoch) =
                        (partition.committed_offset, partition.committed_leader_epoch);
                    accepted.insert(
                        key,
                        CommittedOffset {
                            offset,
                            leader_epoch,
                            metadata,
                            committed_ms,
                            ..Default::default()
                        },
                    );
                });
                OffsetCommitResponsePartition { partition_index, error_code: ErrorCode::of(result) }
            };
            let partitions = wanted.partitions.into_iter().map(accept).collect();
            topics.push(OffsetCommitResponseTopic {
                name: wanted.name,
                topic_id: wanted.topic_id,
                partitions,
            });
        }
        let mut checked = NewOffsets { accepted: accepted.into_iter().collect(), topics };
        if checked.accepted.iter().map(|(_, offset)| offset.metadata.len() + 64).sum::<usize>()
            > MAX_COMMIT_BYTES
        {
            checked.accepted.clear();
            checked.answer(Err(ErrorCode::InvalidCommitOffsetSize));
        }
        checked
    }

    /// Gives `result` to the partitions whose offsets were accepted.
    pub(super) fn answer(&mut self, result: Result<(), ErrorCode>) {
        let partitions = self.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        let accepted = partitions.filter(|partition| partition.error_code == ErrorCode::None);
        accepted.for_each(|partition| partition.error_code = ErrorCode::of(result));
    }
}

pub(super) async fn offset_commit(call: Call, mut request: OffsetCommitRequest) -> Response {
    let allowed = call.check(Permission::Read, Target::Group(&request.group_id));
    let mut offsets = NewOffsets::check(&call, allowed, std::mem::take(&mut request.topics)).await;
    if !offsets.accepted.is_empty() {
        let result = commit(&call, &request, std::mem::take(&mut offsets.accepted)).await;
        offsets.answer(result);
    }
    respond(OffsetCommitResponse { topics: offsets.topics, ..Default::default() })
}

async fn commit(
    call: &Call,
    request: &OffsetCommitRequest,
    offsets: Vec<(PartitionKey, CommittedOffset)>,
) -> Result<(), ErrorCode> {
    let name = MemberName { id: &request.member_id, instance_id: request.group_instance_id.as_deref() };
    let leadership = call.service.coordinator.confirm_leadership().await?;
    let user = call.user();
    let committed = leadership.change((&request.group_id, user.as_deref()), |group, now| {
        let generation = match group.check_commit(name, request.generation_id_or_member_epoch, now) {
            Err(_) if is_injected!(call.service.settings.injected_bug, InjectedKafkaBug::SkipFencing) => {
                i32::MAX
            }
            checked => checked?,
        };
        Ok(Change::Commit { generation, offsets })
    });
    committed.await
}

pub(super) async fn offset_fetch(call: Call, request: OffsetFetchRequest) -> Response {
    if call.version >= 8 {
        let mut groups = Vec::new();
        for group in distinct(request.groups, |group| group.group_id.clone()) {
            call.pause().await;
            let (topics, error_code) =
                match fetch(&call, &group.group_id, group.topics, request.require_stable).await {
                    Ok(topics) => (topics, ErrorCode::None),
                    Err(code) => (Vec::new(), code),
                };
            groups.push(OffsetFetchResponseGroup { group_id: group.group_id, topics, error_code });
        }
        return respond(OffsetFetchResponse { groups, ..Default::default() });
    }
    let wanted = request.topics;
    let (topics, error_code) = match fetch(&call, &request.group_id, wanted.clone(), request.require_stable)
        .await
    {
        Ok(topics) => (topics, ErrorCode::None),
        // Version 1 has no field for the error of the group.
        Err(code) => {
            let refuse = |topic: OffsetFetchRequestTopics| OffsetFetchResponseTopics {
                partitions: topic.partition_indexes.iter().map(|index| describe(*index, Err(code))).collect(),
                name: topic.name,
                topic_id: topic.topic_id,
            };
            (wanted.into_iter().flatten().map(refuse).collect(), code)
        }
    };
    respond(OffsetFetchResponse { topics, error_code, ..Default::default() })
}

/// Returns the offsets of the `wanted` partitions, or all offsets of the group.
async fn fetch(
    call: &Call,
    group_id: &str,
    wanted: Option<Vec<OffsetFetchRequestTopics>>,
    must_be_stable: bool,
) -> Result<Vec<OffsetFetchResponseTopics>, ErrorCode> {
    call.check_visible(Target::Group(group_id))?;
    let leadership = call.service.coordinator.confirm_leadership().await?;
    // A new coordinator may not know all topics yet. It would report no offsets for them, and consumers would start over.
    call.service.store.catalog_barrier().await.map_err(|_| ErrorCode::CoordinatorLoadInProgress)?;
    let wanted = wanted.unwrap_or_else(|| visible_partitions(call, &leadership, group_id));
    let mut topics = Vec::new();
    for wanted in distinct(wanted, |topic| (topic.name.clone(), topic.topic_id)) {
        call.pause().await;
        let (topic, mut partitions) = (call.topic(&wanted.name, wanted.topic_id, None), Vec::new());
        for index in distinct(wanted.partition_indexes, i32::clone) {
            call.pause().await;
            let offset = match partition_key(&topic, index) {
                Err(ErrorCode::UnknownTopicOrPartition) => Ok(None),
                key => key.and_then(|key| leadership.offset(group_id, key, must_be_stable)),
            };
            partitions.push(describe(index, offset));
        }
        topics.push(OffsetFetchResponseTopics { name: wanted.name, topic_id: wanted.topic_id, partitions });
    }
    Ok(topics)
}

/// Returns the partitions with offsets of a group whose topics exist, and may be seen by the client.
pub(super) fn visible_partitions(
    call: &Call,
    leadership: &Leadership<'_>,
    group_id: &str,
) -> Vec<OffsetFetchRequestTopics> {
    let keys = leadership.committed_partitions(group_id);
    let of_topic = |keys: &[PartitionKey]| {
        let topic =
            call.service.topic_with_id(keys[0].0).filter(|topic| call.may_see(Target::Topic(&topic.name)))?;
        let partition_indexes = keys.iter().map(|(_, index)| *index).collect();
        Some(OffsetFetchRequestTopics { name: topic.name.clone(), topic_id: topic.id, partition_indexes })
    };
    keys.chunk_by(|one, next| one.0 == next.0).filter_map(of_topic).collect()
}

fn describe(
    partition_index: i32,
    offset: Result<Option<CommittedOffset>, ErrorCode>,
) -> OffsetFetchResponsePartitions {
    let none = OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        metadata: Some(String::new()),
        ..Default::default()
    };
    match offset {
        Ok(Some(found)) => OffsetFetchResponsePartitions {
            committed_offset: found.offset,
            committed_leader_epoch: found.leader_epoch,
            metadata: Some(found.metadata),
            ..none
        },
        result => OffsetFetchResponsePartitions { error_code: ErrorCode::of(result), ..none },
    }
}

pub(super) async fn offset_delete(call: Call, request: OffsetDeleteRequest) -> Response {
    respond(match delete(&call, request).await {
        Ok(topics) => OffsetDeleteResponse { topics, ..Default::default() },
        Err(error_code) => OffsetDeleteResponse { error_code, ..Default::default() },
    })
}

async fn delete(
    call: &Call,
    request: OffsetDeleteRequest,
) -> Result<Vec<OffsetDeleteResponseTopic>, ErrorCode> {
    call.check(Permission::Drop, Target::Group(&request.group_id))?;
    let leadership = call.service.coordinator.confirm_leadership().await?;
    leadership.check_exists(&request.group_id)?;
    let (mut topics, mut checked) = (Vec::new(), Vec::new());
    // The checks of permissions may take long, so they need to be outside of the coordinator's lock.
    for wanted in request.topics {
        call.pause().await;
        checked.push((call.topic(&wanted.name, 0, Some(Permission::Read)), wanted));
    }
    let deleted = leadership.change((&request.group_id, None), |group, _| {
        let (subscribed, mut partitions) = (
            group.subscribed_topics(&call.service.store.logs.topics()).ok_or(ErrorCode::NonEmptyGroup)?,
            Vec::new(),
        );
        for (topic, wanted) in checked {
            let topic = match topic {
                Ok(_) if subscribed.contains(&wanted.name) => Err(ErrorCode::GroupSubscribedToTopic.into()),
                topic => topic,
            };
            let accept = |OffsetDeleteRequestPartition { partition_index }| {
                let accepted = partition_key(&topic, partition_index).map(|key| partitions.push(key));
                OffsetDeleteResponsePartition { partition_index, error_code: ErrorCode::of(accepted) }
            };
            topics.push(OffsetDeleteResponseTopic {
                partitions: wanted.partitions.into_iter().map(accept).collect(),
                name: wanted.name,
            });
        }
        Ok(Change::DeleteOffsets { partitions, before_ms: u64::MAX })
    });
    deleted.await.map(|()| topics)
}
