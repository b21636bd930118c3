//! Executes Fetch: returns stored batches, and waits for new ones if there are too few.
//!
//! The server begins no fetch sessions, so every request names all its partitions.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use api::{Action, BatchSelection, FoundBatches, PartitionBounds, Permission, Topic};
use core_types::MemoryReservation;
use tokio::sync::Notify;

use super::{
    call::{Call, Response, respond},
    counted_read::CountedBatches,
    list_offsets::{READ_COMMITTED, Searched},
};
use crate::{
    errors::{ErrorCode, KafkaError},
    messages::{
        AbortedTransaction, FetchPartition, FetchRequest, FetchResponse, FetchableTopicResponse,
        PartitionData,
    },
    quotas::Direction,
    wire::{Encode, Pieces, Writer},
};

/// Maximum size of the batches in a response, unless the first batch is larger.
const MAX_BYTES: usize = 8 << 20;
/// The same limit while less than [`SCARCE_BYTES`] of memory are free for all connections.
const MAX_BYTES_IF_SCARCE: usize = 256 << 10;
const SCARCE_BYTES: usize = 128 << 20;
/// Time after which a request that has found no memory for its batches reads them again.
const MEMORY_RETRY: Duration = Duration::from_secs(1);

/// A response whose batches count in the memory of all connections until it is encoded.
struct CountedResponse {
    response: FetchResponse,
    _memory: MemoryReservation,
}

impl Encode for CountedResponse {
    fn encode(&self, writer: &mut Writer<'_>) {
        self.response.encode(writer);
    }

    fn max_field_bytes(&self) -> usize {
        self.response.max_field_bytes()
    }
}

/// One pass over the partitions of a request.
struct Pass<'a> {
    call: &'a Call,
    max_bytes: usize,
    /// Counts the batches of the response, but at least `max_bytes`.
    memory: MemoryReservation,
    bytes: usize,
    /// Size of the batches that were read, but did not fit into the response or into the memory.
    discarded_bytes: usize,
    /// `true` if batches were left out for lack of memory.
    lacks_memory: bool,
    /// `true` if the consumer reads only what is committed.
    is_stable: bool,
    /// `true` if waiting is useless: a partition has an error, or more batches than fit.
    is_final: bool,
    /// Notified when one of the partitions gets a batch.
    waiter: Weak<Notify>,
}

pub(super) async fn fetch(call: Call, request: FetchRequest) -> Response {
    if request.session_id != 0 && request.session_epoch > 0 {
        return respond(FetchResponse {
            error_code: ErrorCode::FetchSessionIdNotFound,
            ..Default::default()
        });
    }
    let (clock, mut shutdown) = (&call.service.clock, call.service.shutdown.clone());
    let deadline =
        clock.time_since_boot() + Duration::from_millis(request.max_wait_ms.try_into().unwrap_or(0));
    let appended = Arc::new(Notify::new());
    loop {
        let mut pass = Pass::new(&call, &request, Arc::downgrade(&appended));
        let responses = pass.read_all(&request).await;
        let wait = clock.time_until(deadline);
        if pass.is_final
            || pass.bytes as i64 >= request.min_bytes.into()
            || wait.is_zero()
            || shutdown.is_given()
        {
            let throttle_time_ms = call.charge(&call.client_id, Direction::Fetch, pass.bytes);
            let response = FetchResponse { throttle_time_ms, responses, ..Default::default() };
            return respond(CountedResponse { response, _memory: pass.memory });
        }
        let wait = if pass.lacks_memory { wait.min(MEMORY_RETRY) } else { wait };
        drop((responses, pass));
        runtime::select! {
            () = appended.notified() => {}
            () = runtime::time::sleep(wait) => {}
            () = shutdown.wait() => {}
        }
    }
}

impl<'a> Pass<'a> {
    fn new(call: &'a Call, request: &FetchRequest, waiter: Weak<Notify>) -> Pass<'a> {
        let limit = if call.budget.has_room(SCARCE_BYTES) { MAX_BYTES } else { MAX_BYTES_IF_SCARCE };
        let rate = call
            .service
            .quotas
            .fetch_rate(&call.principal(), &call.client_id)
            .map_or(usize::MAX, |rate| rate as usize);
        let max_bytes = usize::try_from(request.max_bytes).unwrap_or(0).min(limit).min(rate);
        Pass {
            call,
            max_bytes,
            memory: call.budget.pool().reserve(max_bytes),
            bytes: 0,
            discarded_bytes: 0,
            lacks_memory: false,
            is_stable: request.isolation_level == READ_COMMITTED,
            is_final: false,
            waiter,
        }
    }

    async fn read_all(&mut self, request: &FetchRequest) -> Vec<FetchableTopicResponse> {
        let mut responses = Vec::new();
        for wanted in &request.topics {
            self.call.pause().await;
            let topic = self.call.topic(&wanted.topic, wanted.topic_id, Some(Permission::Read));
            let mut partitions = Vec::new();
            for partition in &wanted.partitions {
                self.call.pause().await;
                let data = match self.read(&topic, partition).await {
                    Ok(found) => self.take(found, partition),
                    Err(error) => {
                        PartitionData { error_code: error.code, high_watermark: -1, ..Default::default() }
                    }
                };
                self.is_final |= data.error_code != ErrorCode::None;
                partitions.push(PartitionData { partition_index: partition.partition, ..data });
            }
            responses.push(FetchableTopicResponse {
                topic: wanted.topic.clone(),
                topic_id: wanted.topic_id,
                partitions,
            });
        }
        responses
    }

    /// Returns the number of bytes that a partition may add to the response.
    fn room(&self, wanted: &FetchPartition) -> usize {
        usize::try_from(wanted.partition_max_bytes)
            .unwrap_or(0)
            .min(self.max_bytes.saturating_sub(self.bytes))
    }

    async fn read(
        &self,
        topic: &Result<Arc<Topic>, KafkaError>,
        wanted: &FetchPartition,
    ) -> Result<CountedBatches, KafkaError> {
        let (logs, pool) = (&*self.call.service.store.logs, self.call.budget.pool());
        let (permit, group) = self.call.partition(topic, wanted.partition, Action::Read)?;
        let searched = Searched { call: self.call, topic, index: wanted.partition };
        let bounds = searched.bounds(wanted.current_leader_epoch)?;
        if (0..bounds.leader_epoch).contains(&wanted.current_leader_epoch) && self.call.service.is_restored()
        {
            // The consumer then learns the new epoch, and checks its position with OffsetForLeaderEpoch.
            return Err(ErrorCode::FencedLeaderEpoch.into());
        }
        if wanted.fetch_offset > bounds.offsets.end {
            // A later leader may have this offset. The consumer must not give up its position then.
            searched.bounds_after(searched.barrier(), wanted.current_leader_epoch).await?;
        }
        let is_nearly_full =
            self.is_final && self.bytes > 0 && self.max_bytes.saturating_sub(self.bytes) < self.max_bytes / 8;
        if is_nearly_full || self.discarded_bytes > MAX_BYTES {
            // Reading further files would mostly be in vain.
            let PartitionBounds { offsets, stable_end, .. } = searched.bounds(wanted.current_leader_epoch)?;
            return Ok(CountedBatches::new(FoundBatches { offsets, stable_end, ..Default::default() }, pool));
        }
        // The waiter must be known before the read, or it could miss a batch.
        logs.notify_on_append(group, self.waiter.clone());
        let selection = BatchSelection::From {
            offset: wanted.fetch_offset,
            max_bytes: self.room(wanted),
            is_stable: self.is_stable,
        };
        CountedBatches::read(logs, (permit, group), selection, pool.clone())
            .await
            .map_err(KafkaError::of_partition)
    }

    fn take(&mut self, read: CountedBatches, wanted: &FetchPartition) -> PartitionData {
        let CountedBatches { found, memory, bytes } = read;
        self.lacks_memory |= memory.is_none();
        let (offsets, mut records) = (found.offsets, Pieces(found.pieces));
        self.is_final |= found.has_more;
        // Only the first batch of a response may exceed the limits.
        if self.bytes > 0 && records.bytes() > self.room(wanted) {
            (records, self.is_final) = (Pieces::default(), true);
        }
        self.bytes += records.bytes();
        self.discarded_bytes += bytes - records.bytes();
        self.memory.resize(self.bytes.max(self.max_bytes));
        let aborted = found
            .aborted
            .into_iter()
            .map(|(producer_id, first_offset)| AbortedTransaction { producer_id, first_offset });
        let is_in_range = (offsets.start..=offsets.end).contains(&wanted.fetch_offset);
        PartitionData {
            error_code: if is_in_range { ErrorCode::None } else { ErrorCode::OffsetOutOfRange },
            high_watermark: offsets.end,
            last_stable_offset: found.stable_end,
            aborted_transactions: self.is_stable.then(|| aborted.collect()),
            log_start_offset: offsets.start,
            records,
            ..Default::default()
        }
    }
}
