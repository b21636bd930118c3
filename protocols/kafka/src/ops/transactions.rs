//! Executes InitProducerId and the other requests of transactional producers.
//!
//! The version of a request says which version of transactions its producer uses. With version 2 (KIP-890), EndTxn
//! raises the epoch, and Produce and TxnOffsetCommit need no AddPartitionsToTxn or AddOffsetsToTxn before them.

use std::collections::BTreeSet;

use api::Permission;
use core_types::is_injected;

use super::{
    call::{Call, Response, respond},
    offsets::{NewOffsets, partition_key},
};
use crate::{
    errors::ErrorCode,
    groups::{MemberName, PartitionKey, Producer, TransactionChange, TransactionStatus},
    markers,
    messages::*,
    settings::InjectedKafkaBug,
    target::Target,
};

/// First version of EndTxn and of TxnOffsetCommit that belongs to version 2 of transactions.
const VERSION_2_FROM: i16 = 5;

/// Replaces `ProducerFenced` by its older code in versions before `first_version`.
fn for_version(call: &Call, first_version: i16, code: ErrorCode) -> ErrorCode {
    if code == ErrorCode::ProducerFenced && call.version < first_version {
        ErrorCode::InvalidProducerEpoch
    } else {
        code
    }
}

async fn change_once(
    call: &Call,
    id: &str,
    change: &TransactionChange,
) -> Result<TransactionStatus, ErrorCode> {
    call.service.coordinator.change_transaction((id, call.user().as_deref()), change).await
}

/// Changes a transaction. If the previous one is still being ended, first completes that one.
async fn change(call: &Call, id: &str, change: TransactionChange) -> Result<TransactionStatus, ErrorCode> {
    match change_once(call, id, &change).await {
        Err(ErrorCode::ConcurrentTransactions) => {
            markers::complete(&call.service, id).await;
            change_once(call, id, &change).await
        }
        result => result,
    }
}

pub(super) async fn init_producer_id(call: Call, request: InitProducerIdRequest) -> Response {
    respond(match init(&call, request).await {
        Ok(Producer { id, epoch }) => {
            InitProducerIdResponse { producer_id: id, producer_epoch: epoch, ..Default::default() }
        }
        Err(code) => InitProducerIdResponse {
            error_code: for_version(&call, 4, code),
            producer_epoch: -1,
            ..Default::default()
        },
    })
}

/// Returns a random id of 63 bits. Two of the 5,000 producers that a partition remembers have the same id with
/// a probability of 10^-12.
fn new_producer_id(call: &Call) -> i64 {
    (call.service.entropy.u64() >> 1) as i64
}

/// Gives a producer its id. A transactional producer keeps the id of its predecessor, with a higher epoch.
async fn init(call: &Call, request: InitProducerIdRequest) -> Result<Producer, ErrorCode> {
    let new_id = new_producer_id(call);
    let Some(id) = request.transactional_id else { return Ok(Producer { id: new_id, epoch: 0 }) };
    call.check(Permission::Write, Target::Transaction(&id))?;
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    if !(1..=call.service.settings.max_transaction_timeout_ms).contains(&request.transaction_timeout_ms) {
        return Err(ErrorCode::InvalidTransactionTimeout);
    }
    let known = (request.producer_id >= 0)
        .then_some(Producer { id: request.producer_id, epoch: request.producer_epoch });
    let init = TransactionChange::Init { new_id, timeout_ms: request.transaction_timeout_ms as u64, known };
    Ok(change(call, &id, init).await?.producer)
}

pub(super) async fn add_partitions_to_txn(call: Call, request: AddPartitionsToTxnRequest) -> Response {
    // Only Kafka's brokers send these versions to each other.
    if call.version >= 4 {
        return respond(AddPartitionsToTxnResponse {
            error_code: ErrorCode::ClusterAuthorizationFailed,
            ..Default::default()
        });
    }
    let (id, producer) =
        (&request.transactional_id, Producer { id: request.producer_id, epoch: request.producer_epoch });
    let allowed = call.check(Permission::Write, Target::Transaction(id));
    let keys_of = |wanted: &AddPartitionsToTxnTopic| {
        let topic = allowed.clone().and_then(|()| call.topic(&wanted.name, 0, Some(Permission::Write)));
        wanted.partitions.iter().map(|index| partition_key(&topic, *index)).collect::<Vec<_>>()
    };
    let mut keys = Vec::new();
    for wanted in &request.topics {
        call.pause().await;
        keys.push(keys_of(wanted));
    }
    let result = match keys.iter().flatten().copied().collect() {
        Ok(partitions) if allowed.is_ok() => match call.service.coordinator.check_leading() {
            Ok(()) => add_partitions(&call, id, producer, partitions).await,
            Err(code) => Err(code),
        },
        _ => Err(ErrorCode::OperationNotAttempted),
    };
    let answer =
        |(partition_index, key): (i32, Result<PartitionKey, ErrorCode>)| OffsetCommitResponsePartition {
            partition_index,
            error_code: for_version(&call, 2, ErrorCode::of(key.and(result))),
        };
    let topics = request.topics.into_iter().zip(keys).map(|(topic, keys)| TransactionTopicResult {
        name: topic.name,
        partitions: topic.partitions.into_iter().zip(keys).map(answer).collect(),
    });
    respond(AddPartitionsToTxnResponse { results_by_topic: topics.collect(), ..Default::default() })
}

/// Stores the partitions with the transaction, so that they will get its marker. Then opens the transaction in them.
pub(super) async fn add_partitions(
    call: &Call,
    id: &str,
    producer: Producer,
    partitions: BTreeSet<PartitionKey>,
) -> Result<(), ErrorCode> {
    partitions.iter().try_for_each(|partition| call.admit_producer(*partition, producer.id))?;
    let status =
        change(call, id, TransactionChange::Add { producer, partitions: partitions.clone() }).await?;
    markers::open(&call.service, status, partitions).await
}

pub(super) async fn add_offsets_to_txn(call: Call, request: AddOffsetsToTxnRequest) -> Response {
    let (id, producer) =
        (&request.transactional_id, Producer { id: request.producer_id, epoch: request.producer_epoch });
    let added = async {
        call.check(Permission::Write, Target::Transaction(id))?;
        call.check(Permission::Read, Target::Group(&request.group_id))?;
        call.service.coordinator.check_leading()?;
        change(&call, id, TransactionChange::Add { producer, partitions: BTreeSet::new() }).await
    };
    respond(AddOffsetsToTxnResponse {
        error_code: for_version(&call, 2, ErrorCode::of(added.await)),
        ..Default::default()
    })
}

pub(super) async fn txn_offset_commit(call: Call, mut request: TxnOffsetCommitRequest) -> Response {
    let allowed = (call.check(Permission::Write, Target::Transaction(&request.transactional_id)))
        .and_then(|()| call.check(Permission::Read, Target::Group(&request.group_id)));
    let wanted = std::mem::take(&mut request.topics).into_iter().map(|topic| OffsetCommitRequestTopic {
        name: topic.name,
        topic_id: 0,
        partitions: topic.partitions.into_iter().map(Into::into).collect(),
    });
    let mut offsets = NewOffsets::check(&call, allowed, wanted.collect()).await;
    if !offsets.accepted.is_empty() {
        let result = add_offsets(&call, request, std::mem::take(&mut offsets.accepted)).await;
        // No version of this response has the newer code.
        offsets.answer(result.map_err(|code| for_version(&call, i16::MAX, code)));
    }
    let topics = offsets
        .topics
        .into_iter()
        .map(|topic| TransactionTopicResult { name: topic.name, partitions: topic.partitions });
    respond(TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() })
}

async fn add_offsets(
    call: &Call,
    request: TxnOffsetCommitRequest,
    mut offsets: Vec<(PartitionKey, crate::groups::CommittedOffset)>,
) -> Result<(), ErrorCode> {
    let is_ordered = call.service.store.catalog.cluster().has(api::Feature::OrderedOffsets);
    offsets.iter_mut().for_each(|(_, offset)| offset.position = is_ordered.into());

    // A producer that names no member is fenced only by its epoch.
    let mut generation =
        (request.generation_id >= 0 || !request.member_id.is_empty()).then_some(request.generation_id);
    if let Some(generation) = &mut generation {
        let name = MemberName { id: &request.member_id, instance_id: request.group_instance_id.as_deref() };
        let leadership = call.service.coordinator.confirm_leadership().await?;
        match leadership
            .with_group(&request.group_id, |group, now| group.check_commit(name, *generation, now))
        {
            Ok(current) => *generation = current,
            // The next owner of a partition waits until these offsets are committed or aborted.
            Err(ErrorCode::RebalanceInProgress) => {}
            // Producers do not know this error.
            Err(ErrorCode::StaleMemberEpoch) => return Err(ErrorCode::IllegalGeneration),
            Err(code) => return Err(code),
        }
    }
    let producer = Producer { id: request.producer_id, epoch: request.producer_epoch };
    if call.version >= VERSION_2_FROM {
        call.service.coordinator.check_leading()?;
        let open = TransactionChange::Add { producer, partitions: BTreeSet::new() };
        change(call, &request.transactional_id, open).await?;
    }
    let change = TransactionChange::AddOffsets { producer, group_id: request.group_id, generation, offsets };
    change_once(call, &request.transactional_id, &change).await.map(drop)
}

pub(super) async fn end_txn(call: Call, request: EndTxnRequest) -> Response {
    respond(match end(&call, request).await {
        Ok(Producer { id, epoch }) => {
            EndTxnResponse { producer_id: id, producer_epoch: epoch, ..Default::default() }
        }
        Err(code) => EndTxnResponse { error_code: for_version(&call, 2, code), ..Default::default() },
    })
}

/// Ends a transaction. Returns the id and the epoch for the producer's next one.
async fn end(call: &Call, request: EndTxnRequest) -> Result<Producer, ErrorCode> {
    let (id, is_committed) = (&request.transactional_id, request.committed);
    call.check(Permission::Write, Target::Transaction(id))?;
    let producer = Producer { id: request.producer_id, epoch: request.producer_epoch };
    let keeps_epoch = call.version < VERSION_2_FROM
        || is_injected!(call.service.settings.injected_bug, InjectedKafkaBug::KeepEpoch);
    let end = if keeps_epoch {
        TransactionChange::End { producer, is_committed }
    } else {
        TransactionChange::EndEpoch { producer, is_committed, new_id: new_producer_id(call) }
    };
    let next = change(call, id, end.clone()).await?.producer;
    // The decision is durable. If a partition cannot be reached now, it gets its marker later.
    markers::complete(&call.service, id).await;
    if next.is_exhausted() {
        // Repeating the change assigns the new id, or makes the producer ask again while markers are missing.
        return Ok(change_once(call, id, &end).await?.producer);
    }
    Ok(next)
}
