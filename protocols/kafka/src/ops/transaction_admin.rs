//! Executes DescribeProducers, ListTransactions, DescribeTransactions, and WriteTxnMarkers, with which operators abort.

use std::collections::BTreeSet;

use api::{Action, Permission, ProducerState};

use super::{
    call::{Call, Response, distinct, respond},
    consumers::{on_pattern_threads, whole_name_pattern},
    offsets::partition_key,
};
use crate::{
    errors::{ErrorCode, KafkaError},
    groups::{PartitionKey, Producer, TRANSACTION_STATES, TransactionChange},
    markers,
    messages::*,
    target::Target,
};

pub(super) async fn describe_producers(call: Call, request: DescribeProducersRequest) -> Response {
    let describe = |producer: ProducerState| ActiveProducer {
        producer_id: producer.id,
        producer_epoch: producer.epoch.into(),
        last_sequence: producer.last_sequence,
        last_timestamp: producer.appended_ms as i64,
        // All markers have this epoch of the coordinator.
        coordinator_epoch: 0,
        current_txn_start_offset: producer.transaction_start.unwrap_or(-1),
    };
    let mut topics = Vec::new();
    for wanted in distinct(request.topics, |topic| topic.name.clone()) {
        call.pause().await;
        let (topic, mut partitions) = (call.topic(&wanted.name, 0, Some(Permission::Read)), Vec::new());
        for partition_index in distinct(wanted.partitions, i32::clone) {
            call.pause().await;
            let found =
                call.partition(&topic, partition_index, Action::Read).and_then(
                    |(permit, group)| match group {
                        crate::RAFT_GROUP => Ok(Vec::new()),
                        _ => {
                            call.service.store.logs.producers(permit, group).map_err(KafkaError::of_partition)
                        }
                    },
                );
            partitions.push(PartitionProducers {
                partition_index,
                error_code: found.as_ref().map_or_else(|error| error.code, |_| ErrorCode::None),
                active_producers: found.into_iter().flatten().map(describe).collect(),
                ..Default::default()
            });
        }
        topics.push(TopicProducers { name: wanted.name, partitions });
    }
    respond(DescribeProducersResponse { topics, ..Default::default() })
}

/// Lists the transactions that this node coordinates. Clients ask all brokers.
pub(super) async fn list_transactions(call: Call, request: ListTransactionsRequest) -> Response {
    let (caller, mut unknown_state_filters) = (call.clone(), request.state_filters.clone());
    unknown_state_filters.retain(|state| !TRANSACTION_STATES.contains(&state.as_str()));
    let listed = match request.transactional_id_pattern {
        Some(_) => on_pattern_threads(&call, async move { list(&caller, &request).await }).await.flatten(),
        None => list(&call, &request).await,
    };
    let (transaction_states, error_code) = match listed {
        Ok(listed) => (listed, ErrorCode::None),
        Err(code) => (Vec::new(), code),
    };
    respond(ListTransactionsResponse {
        error_code,
        unknown_state_filters,
        transaction_states,
        ..Default::default()
    })
}

async fn list(call: &Call, request: &ListTransactionsRequest) -> Result<Vec<ListedTransaction>, ErrorCode> {
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let pattern = pattern.map(whole_name_pattern).transpose()?;
    let (coordinator, now_ms) = (&call.service.coordinator, call.service.clock.wall_millis());
    if coordinator.leadership_for_list().await?.is_none() {
        return Ok(Vec::new());
    }
    let producers = BTreeSet::from_iter(&request.producer_id_filters);
    let states = BTreeSet::from_iter(request.state_filters.iter().map(String::as_str));
    let (mut listed, mut next) = (Vec::new(), coordinator.transaction_after(None));
    while let Some((id, summary)) = next {
        call.pause().await;
        next = coordinator.transaction_after(Some(&id));
        let duration_ms = summary.started_ms.map(|started_ms| now_ms.saturating_sub(started_ms) as i64);
        if (states.is_empty() || states.contains(summary.state))
            && (producers.is_empty() || producers.contains(&summary.status.producer.id))
            && (request.duration_filter < 0 || duration_ms > Some(request.duration_filter))
            && call.may_see(Target::Transaction(&id))
            && match &pattern {
                Some(_) if id.len() > MAX_MATCHED_BYTES => return Err(ErrorCode::InvalidRequest),
                Some(pattern) => pattern.is_match(&id),
                None => true,
            }
        {
            let (producer_id, transaction_state) = (summary.status.producer.id, summary.state.to_owned());
            listed.push(ListedTransaction { transactional_id: id, producer_id, transaction_state });
        }
    }
    Ok(listed)
}

/// A list with a pattern fails at a longer transactional id, because the match could take too long.
const MAX_MATCHED_BYTES: usize = 1024;

pub(super) async fn describe_transactions(call: Call, request: DescribeTransactionsRequest) -> Response {
    let mut transaction_states = Vec::new();
    for transactional_id in distinct(request.transactional_ids, String::clone) {
        call.pause().await;
        let described = describe(&call, &transactional_id).await;
        let described =
            described.unwrap_or_else(|error_code| DescribedTransaction { error_code, ..Default::default() });
        transaction_states.push(DescribedTransaction { transactional_id, ..described });
    }
    respond(DescribeTransactionsResponse { transaction_states, ..Default::default() })
}

async fn describe(call: &Call, id: &str) -> Result<DescribedTransaction, ErrorCode> {
    call.check_visible(Target::Transaction(id))?;
    let (coordinator, topics) = (&call.service.coordinator, call.service.store.logs.topics());
    coordinator.confirm_leadership().await?;
    let (summary, partitions) = coordinator.transaction(id).ok_or(ErrorCode::TransactionalIdNotFound)?;
    let of_topic = |keys: &[PartitionKey]| {
        let topic = topics.with_id(keys[0].0).filter(|topic| call.may_see(Target::Topic(&topic.name)))?;
        Some(TransactionTopic {
            topic: topic.name.clone(),
            partitions: keys.iter().map(|(_, index)| *index).collect(),
        })
    };
    Ok(DescribedTransaction {
        transaction_state: summary.state.to_owned(),
        transaction_timeout_ms: summary.timeout_ms as i32,
        transaction_start_time_ms: summary.started_ms.map_or(-1, |started_ms| started_ms as i64),
        producer_id: summary.status.producer.id,
        producer_epoch: summary.status.producer.epoch,
        topics: partitions.chunk_by(|one, next| one.0 == next.0).filter_map(of_topic).collect(),
        ..Default::default()
    })
}

/// Aborts transactions in all their partitions, and fences their producers. Kafka would abort only the named parts.
pub(super) async fn write_txn_markers(call: Call, request: WriteTxnMarkersRequest) -> Response {
    let mut results = Vec::new();
    for marker in request.markers {
        call.pause().await;
        let (allowed, mut topics) = (call.check_cluster(Permission::Alter), Vec::new());
        let mut is_aborted = false;
        for wanted in &marker.topics {
            let (topic, mut partitions) =
                (allowed.clone().and_then(|()| call.topic(&wanted.name, 0, None)), Vec::new());
            for &partition_index in &wanted.partitions {
                call.pause().await;
                let aborted = match partition_key(&topic, partition_index) {
                    Ok(key) if !is_aborted => abort(&call, &marker, key).await,
                    known => known.map(drop),
                };
                is_aborted |= aborted.is_ok();
                partitions.push(OffsetCommitResponsePartition {
                    partition_index,
                    error_code: ErrorCode::of(aborted),
                });
            }
            topics.push(TransactionTopicResult { name: wanted.name.clone(), partitions });
        }
        results.push(WritableTxnMarkerResult { producer_id: marker.producer_id, topics });
    }
    respond(WriteTxnMarkersResponse { markers: results })
}

async fn abort(call: &Call, marker: &WritableTxnMarker, partition: PartitionKey) -> Result<(), ErrorCode> {
    if marker.is_committed {
        return Err(ErrorCode::InvalidRequest);
    }
    let coordinator = &call.service.coordinator;
    coordinator.barrier().await.map_err(|_| ErrorCode::RequestTimedOut)?;
    let producer = Producer { id: marker.producer_id, epoch: marker.producer_epoch };
    let (id, number) =
        coordinator.open_transaction(producer, partition).ok_or(ErrorCode::InvalidProducerEpoch)?;
    coordinator.change_transaction((&id, None), &TransactionChange::TimeOut { number }).await?;
    // The producer may have committed meanwhile.
    let is_aborted = coordinator
        .transaction(&id)
        .is_some_and(|(summary, _)| summary.status.number == number && summary.state.ends_with("Abort"));
    markers::complete(&call.service, &id).await;
    is_aborted.then_some(()).ok_or(ErrorCode::InvalidTxnState)
}
