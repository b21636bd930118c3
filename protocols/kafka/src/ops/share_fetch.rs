//! Executes ShareFetch and ShareAcknowledge, with which the members of share groups get and finish records.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::Permission;
use futures_util::future::join_all;
use tokio::sync::Notify;

use super::{
    call::{Call, Response, respond},
    fetch::max_response_bytes,
    share_delivery::{Acquired, Member},
};
use crate::{
    errors::{ErrorCode, KafkaError},
    groups::{PartitionKey, WINDOW_RECORDS},
    messages::*,
    quotas::Direction,
    shares::{MAX_GROUP_BYTES, Room, ShareSession},
    target::Target,
    wire::Pieces,
};

/// Maximum number of partitions whose acknowledgements a request stores together.
const CONCURRENT_PARTITIONS: usize = 32;

/// Checks the sender of a request, and advances its session.
async fn member_of<'a>(
    call: &'a Call,
    (group_id, member_id): (&'a str, &str),
    epoch: i32,
) -> Result<Member<'a>, KafkaError> {
    call.check(Permission::Read, Target::Group(group_id))?;
    if ![group_id, member_id].iter().all(|id| (1..=MAX_GROUP_BYTES).contains(&id.len())) {
        return Err(KafkaError::invalid(format!(
            "the ids of the group and the member need 1 to {MAX_GROUP_BYTES} bytes"
        )));
    }
    let holder = ShareSession::advance(
        &mut call.share_session.lock(),
        (group_id, member_id),
        epoch,
        call.budget.pool(),
    )?;
    Ok(Member::new(call, group_id, holder).await)
}

fn partitions_of(
    topics: &[AcknowledgedTopic],
) -> impl Iterator<Item = (PartitionKey, &[AcknowledgementBatch])> {
    topics.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|own| ((topic.topic_id, own.partition_index), &own.acknowledgement_batches[..]))
    })
}

/// Returns the result for each partition with acknowledgements.
async fn acknowledge(
    member: &Member<'_>,
    topics: &[AcknowledgedTopic],
) -> BTreeMap<PartitionKey, KafkaError> {
    let mut results = BTreeMap::new();
    let named = Vec::from_iter(partitions_of(topics).filter(|(_, batches)| !batches.is_empty()));
    for chunk in named.chunks(CONCURRENT_PARTITIONS) {
        member.call.pause().await;
        let steps = Vec::from_iter(chunk.iter().map(|(key, batches)| member.acknowledge(*key, batches)));
        for (result, (key, _)) in join_all(steps).await.into_iter().zip(chunk) {
            // A request may name a partition twice. A success must not hide an error then.
            let answer = results.entry(*key).or_default();
            if let Err(error) = result {
                *answer = error;
            }
        }
    }
    results
}

/// Groups the answers for partitions by the ids of their topics.
fn by_topic<T>(partitions: impl Iterator<Item = (PartitionKey, T)>) -> impl Iterator<Item = (u128, Vec<T>)> {
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    partitions.for_each(|((topic_id, _), answer)| topics.entry(topic_id).or_default().push(answer));
    topics.into_iter()
}

pub(super) async fn share_acknowledge(call: Call, request: ShareAcknowledgeRequest) -> Response {
    let member = match ShareSession::is_opened_by(request.share_session_epoch) {
        true => Err(ErrorCode::InvalidShareSessionEpoch.into()),
        false => member_of(&call, (&request.group_id, &request.member_id), request.share_session_epoch).await,
    };
    let member = match member {
        Ok(member) => member,
        Err(KafkaError { code, message }) => {
            return respond(ShareAcknowledgeResponse {
                error_code: code,
                error_message: message,
                ..Default::default()
            });
        }
    };
    let mut results = acknowledge(&member, &request.topics).await;
    partitions_of(&request.topics).for_each(|(key, _)| _ = results.entry(key).or_default());
    let partitions = results.into_iter().map(|(key, KafkaError { code, message })| {
        (
            key,
            ShareAcknowledgedPartition {
                partition_index: key.1,
                error_code: code,
                error_message: message,
                ..Default::default()
            },
        )
    });
    respond(ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: member.lock_duration().as_millis() as i32,
        responses: by_topic(partitions)
            .map(|(topic_id, partitions)| ShareAcknowledgedTopic { topic_id, partitions })
            .collect(),
        ..Default::default()
    })
}

pub(super) async fn share_fetch(call: Call, request: ShareFetchRequest) -> Response {
    respond(fetch(&call, &request).await.unwrap_or_else(|KafkaError { code, message }| ShareFetchResponse {
        error_code: code,
        error_message: message,
        ..Default::default()
    }))
}

async fn fetch(call: &Call, request: &ShareFetchRequest) -> Result<ShareFetchResponse, KafkaError> {
    let member =
        member_of(call, (&request.group_id, &request.member_id), request.share_session_epoch).await?;
    let partitions = {
        let (mut session, forgotten) = (call.share_session.lock(), &request.forgotten_topics_data);
        let removed =
            forgotten.iter().flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)));
        let updated = session
            .as_mut()
            .map(|own| own.update(partitions_of(&request.topics).map(|(key, _)| key), removed));
        session.take_if(|_| updated == Some(None));
        updated.unwrap_or(Some(Vec::new())).ok_or(ErrorCode::ShareSessionNotFound)?
    };
    let mut answers = BTreeMap::<_, ShareFetchedPartition>::new();
    for (key, KafkaError { code, message }) in acknowledge(&member, &request.topics).await {
        let answer = answers.entry(key).or_default();
        (answer.acknowledge_error_code, answer.acknowledge_error_message) = (code, message);
    }
    let mut bytes = 0;
    for (key, acquired) in acquire(call, &member, request, &partitions).await {
        let answer = answers.entry(key).or_default();
        match acquired {
            Ok(Acquired { selection, .. }) => {
                (answer.records, answer.acquired_records) = (Pieces(selection.batches), selection.records)
            }
            Err(KafkaError { code, message }) => (answer.error_code, answer.error_message) = (code, message),
        }
        bytes += answer.records.bytes();
        if answer.error_code == ErrorCode::None {
            call.service.traffic.count(key.0, Direction::Fetch, answer.records.bytes());
        }
    }
    let partitions = answers
        .into_iter()
        .map(|(key, answer)| (key, ShareFetchedPartition { partition_index: key.1, ..answer }));
    Ok(ShareFetchResponse {
        throttle_time_ms: call.charge(&call.client_id, Direction::Fetch, bytes),
        acquisition_lock_timeout_ms: member.lock_duration().as_millis() as i32,
        responses: by_topic(partitions)
            .map(|(topic_id, partitions)| ShareFetchedTopic { topic_id, partitions })
            .collect(),
        ..Default::default()
    })
}

/// Waits until a partition has records or an error, or until the time of the request is over.
async fn acquire(
    call: &Call,
    member: &Member<'_>,
    request: &ShareFetchRequest,
    partitions: &[PartitionKey],
) -> Vec<(PartitionKey, Result<Acquired, KafkaError>)> {
    let (clock, mut shutdown, appended) =
        (&call.service.clock, call.service.shutdown.clone(), Arc::new(Notify::new()));
    let deadline =
        clock.time_since_boot() + Duration::from_millis(request.max_wait_ms.try_into().unwrap_or(0));
    let records = usize::try_from(request.max_records).unwrap_or(0).min(WINDOW_RECORDS);
    let mut room = Room { records, bytes: max_response_bytes(call, request.max_bytes), is_used: false };
    let mut results = Vec::new();
    while !room.is_full() && !request.is_renew_ack && !partitions.is_empty() {
        let mut retry_after = Duration::MAX;
        for key in partitions {
            call.pause().await;
            match member.acquire(*key, &mut room, Arc::downgrade(&appended)).await {
                Ok(acquired) if acquired.selection.records.is_empty() => {
                    retry_after = retry_after.min(acquired.retry_after)
                }
                result => results.push((*key, result)),
            }
            if room.is_full() {
                break;
            }
        }
        let wait = clock.time_until(deadline);
        if !results.is_empty() || wait.is_zero() || shutdown.is_given() {
            break;
        }
        runtime::select! {
            () = appended.notified() => {}
            () = runtime::time::sleep(wait.min(retry_after)) => {}
            () = shutdown.wait() => {}
        }
    }
    results
}
