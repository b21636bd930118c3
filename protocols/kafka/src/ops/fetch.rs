//! Executes Fetch: returns stored batches, and waits for new ones if there are too few.
//!
//! A client that names its rack is sent to a replica there, if one is in sync (KIP-392). A rack is a zone, a region, or
//! `REGION/ZONE`.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use api::{Action, BatchSelection, FoundBatches, Locality, PartitionBounds, Permission, Permit, Topic};
use core_types::{GroupId, MemoryReservation, NodeId};
use tokio::sync::Notify;

use super::{
    call::{Call, Response, respond},
    counted_read::CountedBatches,
    list_offsets::{READ_COMMITTED, Searched},
    offsets_records,
};
use crate::{
    RAFT_GROUP,
    errors::{ErrorCode, KafkaError},
    fetch_session::TopicKey,
    messages::{
        AbortedTransaction, FetchPartition, FetchRequest, FetchResponse, FetchableTopicResponse,
        PartitionData,
    },
    quotas::Direction,
    service::broker_id,
    topic_settings,
    wire::{Encode, Pieces, Writer},
};

/// First version of Fetch that allows Zstandard.
const ZSTD_VERSION: i16 = 10;

/// Maximum size of the batches in a response, unless the first batch is larger.
const MAX_BYTES: usize = 8 << 20;
/// The same limit while less than [`SCARCE_BYTES`] of memory are free for all connections.
const MAX_BYTES_IF_SCARCE: usize = 256 << 10;
const SCARCE_BYTES: usize = 128 << 20;
/// Time after which a request that has found no memory for its batches reads them again.
const MEMORY_RETRY: Duration = Duration::from_secs(1);

/// Time after which a request looks for new records in the topic of offsets.
const OFFSETS_RETRY: Duration = Duration::from_millis(100);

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
    /// Time after which the partitions must be read again, even if none of them gets a batch.
    retry_after: Duration,
    /// The id of the topic and the size of the batches, for each partition that has some.
    topic_bytes: Vec<(u128, usize)>,
    /// The rack of the client, or an empty text.
    rack: &'a str,
    /// The first partition whose batches did not fit.
    first_left_out: Option<(TopicKey, i32)>,
    /// `true` if the consumer reads only what is committed.
    is_stable: bool,
    /// `true` if waiting is useless: a partition has an error, or more batches than fit.
    is_final: bool,
    /// Notified when one of the partitions gets a batch.
    waiter: Weak<Notify>,
}

pub(super) async fn fetch(call: Call, mut request: FetchRequest) -> Response {
    let begun = call.fetches.lock().begin((&call.service.entropy, call.budget.pool()), &mut request);
    let session_id = match begun {
        Ok(session_id) => session_id,
        Err(error_code) => return respond(FetchResponse { error_code, ..Default::default() }),
    };
    let (clock, mut shutdown) = (&call.service.clock, call.service.shutdown.clone());
    let deadline =
        clock.time_since_boot() + Duration::from_millis(request.max_wait_ms.try_into().unwrap_or(0));
    let appended = Arc::new(Notify::new());
    loop {
        let mut pass = Pass::new(&call, &request, Arc::downgrade(&appended));
        let mut responses = pass.read_all(&request).await;
        let wait = clock.time_until(deadline);
        if pass.is_final
            || pass.bytes as i64 >= request.min_bytes.into()
            || wait.is_zero()
            || shutdown.is_given()
        {
            let throttle_time_ms = call.charge(&call.client_id, Direction::Fetch, pass.bytes);
            pass.topic_bytes
                .into_iter()
                .for_each(|(topic, bytes)| call.service.traffic.count(topic, Direction::Fetch, bytes));
            let mut fetches = call.fetches.lock();
            fetches.first_left_out = pass.first_left_out;
            fetches.finish(session_id, &mut responses);
            let response = FetchResponse { throttle_time_ms, session_id, responses, ..Default::default() };
            return respond(CountedResponse { response, _memory: pass.memory });
        }
        let wait = wait.min(pass.retry_after);
        drop((responses, pass));
        runtime::select! {
            () = appended.notified() => {}
            () = runtime::time::sleep(wait) => {}
            () = shutdown.wait() => {}
        }
    }
}

/// Returns the limit for the batches of a response, within the free memory and the client's quota.
pub(super) fn max_response_bytes(call: &Call, wanted: i32) -> usize {
    let limit = if call.budget.is_scarce(SCARCE_BYTES) { MAX_BYTES_IF_SCARCE } else { MAX_BYTES };
    let rate = call
        .service
        .quotas
        .fetch_rate(&call.principal(), &call.client_id)
        .map_or(usize::MAX, |rate| rate as usize);
    usize::try_from(wanted).unwrap_or(0).min(limit).min(rate)
}

impl<'a> Pass<'a> {
    fn new(call: &'a Call, request: &'a FetchRequest, waiter: Weak<Notify>) -> Pass<'a> {
        let max_bytes = max_response_bytes(call, request.max_bytes);
        Pass {
            call,
            max_bytes,
            memory: call.budget.pool().reserve(max_bytes),
            bytes: 0,
            discarded_bytes: 0,
            retry_after: Duration::MAX,
            rack: &request.rack_id,
            first_left_out: None,
            topic_bytes: Vec::new(),
            is_stable: request.isolation_level == READ_COMMITTED,
            is_final: false,
            waiter,
        }
    }

    /// Reads all partitions. It begins with the one that the last response has left out, so that each gets its turn.
    async fn read_all(&mut self, request: &FetchRequest) -> Vec<FetchableTopicResponse> {
        let (mut responses, mut topics, mut places, mut first) = (Vec::new(), Vec::new(), Vec::new(), 0);
        let left_out = self.call.fetches.lock().first_left_out.clone();
        for (nth, wanted) in request.topics.iter().enumerate() {
            self.call.pause().await;
            topics.push(self.call.topic(&wanted.topic, wanted.topic_id, Some(Permission::Read)));
            if let Some(((name, id), index)) = &left_out
                && (name, *id) == (&wanted.topic, wanted.topic_id)
            {
                first = places.len()
                    + wanted.partitions.iter().position(|own| own.partition == *index).unwrap_or(0);
            }
            places.extend((0..wanted.partitions.len()).map(|place| (nth, place)));
            let partitions = vec![PartitionData::default(); wanted.partitions.len()];
            responses.push(FetchableTopicResponse {
                topic: wanted.topic.clone(),
                topic_id: wanted.topic_id,
                partitions,
            });
        }
        places.rotate_left(first);
        for (nth, place) in places {
            self.call.pause().await;
            let (named, wanted) = (&request.topics[nth], &request.topics[nth].partitions[place]);
            let data = self.answer(&topics[nth], wanted).await.unwrap_or_else(|error| PartitionData {
                error_code: error.code,
                high_watermark: -1,
                ..Default::default()
            });
            self.is_final |= data.error_code != ErrorCode::None || data.preferred_read_replica >= 0;
            let end = if self.is_stable { data.last_stable_offset } else { data.high_watermark };
            if self.first_left_out.is_none()
                && self.bytes > 0
                && data.records.0.is_empty()
                && wanted.fetch_offset < end
            {
                self.first_left_out = Some(((named.topic.clone(), named.topic_id), wanted.partition));
            }
            responses[nth].partitions[place] = PartitionData { partition_index: wanted.partition, ..data };
        }
        responses
    }

    /// Answers for one partition, as its leader or as a follower.
    async fn answer(
        &mut self,
        topic: &Result<Arc<Topic>, KafkaError>,
        wanted: &FetchPartition,
    ) -> Result<PartitionData, KafkaError> {
        let (permit, group) = self.call.partition(topic, wanted.partition, Action::Read)?;
        if self.call.version < ZSTD_VERSION
            && topic.as_ref().is_ok_and(|topic| topic_settings::demands_zstd(topic))
        {
            return Err(ErrorCode::UnsupportedCompressionType.into());
        }
        let data = if group == RAFT_GROUP {
            self.retry_after = self.retry_after.min(OFFSETS_RETRY);
            let found = match self.is_full() {
                true => offsets_records::read(self.call, -1, 0).await?,
                false => offsets_records::read(self.call, wanted.fetch_offset, self.room(wanted)).await?,
            };
            self.take(CountedBatches::new(found, self.call.budget.pool()), wanted)
        } else if self.serves_as_follower(group, wanted) {
            self.read_follower((permit, group), wanted).await?
        } else if let Some(redirection) = self.redirection((permit, group), wanted) {
            redirection
        } else {
            let read = self.read(topic, wanted).await?;
            self.take(read, wanted)
        };
        if let Some(topic) = topic.as_ref().ok().filter(|_| !data.records.0.is_empty()) {
            self.topic_bytes.push((topic.id, data.records.bytes()));
        }
        Ok(data)
    }

    /// Returns the replicas in the client's rack that are in sync, unless the leader is there too. Returns none if the client
    /// knows another leader than this node does.
    fn followers_in_rack(&self, group: GroupId, wanted: &FetchPartition) -> Vec<NodeId> {
        let service = &self.call.service;
        let Some(leader) = (!self.rack.is_empty()).then(|| service.leader(group)).flatten() else {
            return Vec::new();
        };
        let cluster = service.store.catalog.cluster();
        let is_near = |id: &NodeId| {
            let mut nodes =
                cluster.members().filter(|node| node.id == *id && is_in_rack(&node.locality, self.rack));
            nodes.any(|node| node.addresses.contains_key(service.listener))
        };
        let is_known = wanted.current_leader_epoch < 0 || wanted.current_leader_epoch == leader.epoch;
        let may_follow = is_known && cluster.is_live(leader.node) && !is_near(&leader.node);
        leader
            .in_sync
            .into_iter()
            .filter(|node| may_follow && cluster.is_live(*node) && is_near(node))
            .collect()
    }

    fn serves_as_follower(&self, group: GroupId, wanted: &FetchPartition) -> bool {
        self.followers_in_rack(group, wanted).contains(&self.call.service.local())
    }

    /// Returns the answer that sends the client to a follower, if this node is the leader and has the offset.
    fn redirection(
        &self,
        (permit, group): (Permit, GroupId),
        wanted: &FetchPartition,
    ) -> Option<PartitionData> {
        let follower = *self.followers_in_rack(group, wanted).first()?;
        let PartitionBounds { offsets, stable_end, .. } =
            self.call.service.store.logs.bounds(permit, group).ok()?;
        (offsets.start..=offsets.end).contains(&wanted.fetch_offset).then(|| PartitionData {
            high_watermark: offsets.end,
            last_stable_offset: stable_end,
            log_start_offset: offsets.start,
            preferred_read_replica: broker_id(follower),
            ..Default::default()
        })
    }

    /// Reads this node's replica. Only the leader may say that an offset is out of range.
    async fn read_follower(
        &mut self,
        (permit, group): (Permit, GroupId),
        wanted: &FetchPartition,
    ) -> Result<PartitionData, KafkaError> {
        let logs = &*self.call.service.store.logs;
        logs.notify_on_append(group, self.waiter.clone());
        let offset = if self.is_full() { -1 } else { wanted.fetch_offset };
        let selection =
            BatchSelection::From { offset, max_bytes: self.room(wanted), is_stable: self.is_stable };
        let read = CountedBatches::count(self.call.budget.pool().clone(), |completion| {
            logs.read_replica(permit, group, selection, completion);
        });
        let data = self.take(read.await.map_err(KafkaError::of_partition)?, wanted);
        if wanted.fetch_offset < data.log_start_offset {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        Ok(PartitionData { error_code: ErrorCode::None, ..data })
    }

    /// Returns whether reading further batches would mostly be in vain.
    fn is_full(&self) -> bool {
        let is_nearly_full =
            self.is_final && self.bytes > 0 && self.max_bytes.saturating_sub(self.bytes) < self.max_bytes / 8;
        is_nearly_full || self.discarded_bytes > MAX_BYTES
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
        if wanted.fetch_offset > bounds.offsets.end {
            // A later leader may have this offset. The consumer must not give up its position then.
            searched.bounds_after(searched.barrier(), wanted.current_leader_epoch).await?;
        }
        if self.is_full() {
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
        if memory.is_none() {
            self.retry_after = self.retry_after.min(MEMORY_RETRY);
        }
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

fn is_in_rack(Locality { region, zone, .. }: &Locality, rack: &str) -> bool {
    rack == zone || rack == region || rack.split_once('/') == Some((region, zone))
}
