//! Tells partitions of transactions: opens a transaction in them, and writes its markers when it has ended.
//!
//! The coordinator's Raft group decides first. Markers follow, and are repeated until each partition has one. This is a
//! two-phase commit in which the coordinator is replicated, and the partitions have prepared by storing the batches.

use std::{collections::BTreeSet, time::Duration};

use api::{Action, Principal, Resource, TransactionEnd, TransactionStep, completion};
use bytes::Bytes;
use core_types::is_injected;
use futures_util::future::join_all;
use record_batch::{RecordBatchHeader, records};

use crate::{
    errors::ErrorCode,
    groups::{PartitionKey, Producer, TransactionChange, TransactionStatus},
    service::Service,
    settings::InjectedKafkaBug,
};

/// Time after which the partitions that have not taken a step are given up for now.
const STEP_LIMIT: Duration = Duration::from_secs(3);
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// Interval between two searches for transactions that have timed out, or that lack markers.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Lets partitions accept the batches of a transaction.
pub(crate) async fn open(
    service: &Service,
    status: TransactionStatus,
    partitions: BTreeSet<PartitionKey>,
) -> Result<(), ErrorCode> {
    // Producers repeat their request after this error.
    take_step(service, step_of(status, None), partitions)
        .await
        .then_some(())
        .ok_or(ErrorCode::ConcurrentTransactions)
}

/// Writes the markers of a transaction whose end is decided. If that succeeds, the producer may begin the next one.
pub(crate) async fn complete(service: &Service, id: &str) {
    let Some((status, is_committed, partitions)) = service.coordinator.ending_transaction(id) else { return };
    let marker = encode_marker(status.producer, is_committed, service.clock.wall_millis() as i64);
    if take_step(service, step_of(status, Some(TransactionEnd { is_committed, marker })), partitions).await {
        // After an error, the markers are written again.
        let _ = service
            .coordinator
            .change_transaction((id, None), &TransactionChange::Finish { number: status.number })
            .await;
    }
}

/// Aborts the transactions whose time is over, and completes those that lack markers. Never returns.
pub(crate) async fn run_transactions(service: &Service) {
    loop {
        service.coordinator.wait_for_transactions().await;
        runtime::time::sleep(CHECK_INTERVAL).await;
        let finish = |(id, timed_out): (String, Option<u64>)| async move {
            if let Some(number) = timed_out {
                // The next search finds what is left undone.
                let _ = service
                    .coordinator
                    .change_transaction((&id, None), &TransactionChange::TimeOut { number })
                    .await;
            }
            complete(service, &id).await;
        };
        join_all(service.coordinator.overdue_transactions().into_iter().map(finish)).await;
    }
}

fn step_of(
    TransactionStatus { producer, number }: TransactionStatus,
    end: Option<TransactionEnd>,
) -> TransactionStep {
    TransactionStep { producer_id: producer.id, producer_epoch: producer.epoch, number, end }
}

/// Lets all partitions take a step at the same time. Returns whether all have done so, or were deleted.
async fn take_step(service: &Service, step: TransactionStep, mut partitions: BTreeSet<PartitionKey>) -> bool {
    let (store, step) = (&service.store, &step);
    let begin = |key @ (topic, index): PartitionKey| {
        let topics = store.logs.topics();
        let group = topics.with_id(topic)?.partitions.get(index as usize)?.group;
        let (completion, taken) = completion();
        match store.authorizer.authorize(&Principal::Node, Action::Write, Resource::StateMachine(group)) {
            Ok(permit) => store.logs.step_transaction(permit, group, step.clone(), completion),
            Err(error) => completion.complete(Err(error)),
        }
        Some((key, taken))
    };
    let repeated = async {
        // A new coordinator may not know the newest topics or partitions yet, and must not regard them as deleted.
        let is_known = |(topic, index): &PartitionKey| {
            store
                .logs
                .topics()
                .with_id(*topic)
                .is_some_and(|topic| (*index as usize) < topic.partitions.len())
        };
        if !partitions.iter().all(is_known) && store.catalog_barrier().await.is_err() {
            return false;
        }
        loop {
            for (key, taken) in
                std::mem::take(&mut partitions).into_iter().filter_map(begin).collect::<Vec<_>>()
            {
                partitions.extend(taken.await.is_err().then_some(key));
            }
            if partitions.is_empty()
                || is_injected!(service.settings.injected_bug, InjectedKafkaBug::SkipMarker if step.end.is_some())
            {
                return true;
            }
            runtime::time::sleep(RETRY_AFTER).await;
        }
    };
    runtime::time::timeout(STEP_LIMIT, repeated).await == Some(true)
}

/// Returns a control batch with one record. Its key says whether the transaction is committed.
fn encode_marker(producer: Producer, is_committed: bool, timestamp: i64) -> Bytes {
    // The key has a version and the type. The value has a version and the coordinator's epoch.
    let record = records::encode(0, Some(&[0, 0, 0, is_committed.into()]), Some(&[0; 6]));
    let header = RecordBatchHeader {
        attributes: RecordBatchHeader::TRANSACTIONAL | RecordBatchHeader::CONTROL,
        base_timestamp: timestamp,
        max_timestamp: timestamp,
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        base_sequence: -1,
        records: 1,
        ..Default::default()
    };
    header.encode(&record).into()
}
