//! Remembers the partitions of a client's Fetch requests, so that later requests and responses name only changes (KIP-227).
//!
//! A connection has at most one session, which ends with it. A client that connects again begins a new one.

use std::collections::BTreeMap;

use core_types::{MemoryPool, MemoryReservation};
use runtime::Entropy;

use crate::{
    errors::ErrorCode,
    messages::{FetchPartition, FetchRequest, FetchTopic, FetchableTopicResponse, PartitionData},
};

/// Maximum memory of a session, and that of each partition and topic in it.
const MAX_BYTES: usize = 4 << 20;
const ITEM_BYTES: usize = 192;
/// The epoch of a request that begins a session. Lower epochs ask for none.
const FIRST_EPOCH: i32 = 0;

/// The name or the id of a topic, as the version of the request has it.
pub(crate) type TopicKey = (String, u128);

/// What a connection remembers of its Fetch requests.
#[derive(Default)]
pub(crate) struct Fetches {
    session: Option<Session>,
    /// The first partition whose batches did not fit into the last response. The next response begins with it.
    pub(crate) first_left_out: Option<(TopicKey, i32)>,
}

struct Session {
    id: i32,
    /// Epoch of the last request.
    epoch: i32,
    topics: BTreeMap<TopicKey, BTreeMap<i32, Remembered>>,
    memory: MemoryReservation,
}

struct Remembered {
    wanted: FetchPartition,
    /// The three offsets of the partition that the client has last got.
    offsets: Option<[i64; 3]>,
}

impl Session {
    /// Applies the changes of a request. Returns `false` if there is no memory for the result.
    fn update(&mut self, request: &FetchRequest) -> bool {
        for topic in &request.topics {
            let partitions = self.topics.entry((topic.topic.clone(), topic.topic_id)).or_default();
            for wanted in &topic.partitions {
                let offsets = partitions.get(&wanted.partition).and_then(|known| known.offsets);
                partitions.insert(wanted.partition, Remembered { wanted: wanted.clone(), offsets });
            }
        }
        for topic in &request.forgotten_topics_data {
            if let Some(partitions) = self.topics.get_mut(&(topic.topic.clone(), topic.topic_id)) {
                topic.partitions.iter().for_each(|index| _ = partitions.remove(index));
            }
        }
        self.topics.retain(|_, partitions| !partitions.is_empty());
        let bytes = self
            .topics
            .iter()
            .map(|((name, _), partitions)| name.len() + ITEM_BYTES * (4 + partitions.len()))
            .sum();
        bytes <= MAX_BYTES && self.memory.try_resize(bytes)
    }
}

impl Fetches {
    /// Gives a request all partitions of its session. Returns the id of the session, or 0 if the request has none.
    pub(crate) fn begin(
        &mut self,
        (entropy, pool): (&Entropy, &MemoryPool),
        request: &mut FetchRequest,
    ) -> Result<i32, ErrorCode> {
        let known = self.session.take_if(|session| session.id == request.session_id);
        if request.session_epoch < FIRST_EPOCH {
            return Ok(0);
        } else if request.session_epoch == FIRST_EPOCH {
            let (id, memory) = ((entropy.u64() >> 33).max(1) as i32, pool.reserve(0));
            let mut session = Session { id, epoch: FIRST_EPOCH, topics: BTreeMap::new(), memory };
            self.session = (session.update(request) && !session.topics.is_empty()).then_some(session);
            return Ok(self.session.as_ref().map_or(0, |session| session.id));
        }
        let mut session = known.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if request.session_epoch != session.epoch.checked_add(1).unwrap_or(1) {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        } else if !session.update(request) {
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        session.epoch = request.session_epoch;
        let complete =
            |((topic, topic_id), partitions): (&TopicKey, &BTreeMap<i32, Remembered>)| FetchTopic {
                topic: topic.clone(),
                topic_id: *topic_id,
                partitions: partitions.values().map(|known| known.wanted.clone()).collect(),
            };
        request.topics = session.topics.iter().map(complete).collect();
        Ok(self.session.insert(session).id)
    }

    /// Removes the partitions from a response of which the client of the session already knows everything.
    pub(crate) fn finish(&mut self, session_id: i32, responses: &mut Vec<FetchableTopicResponse>) {
        let Some(session) = self.session.as_mut().filter(|session| session.id == session_id) else { return };
        let is_first = session.epoch == FIRST_EPOCH;
        for topic in responses.iter_mut() {
            let Some(partitions) = session.topics.get_mut(&(topic.topic.clone(), topic.topic_id)) else {
                continue;
            };
            topic.partitions.retain(|data: &PartitionData| {
                let offsets = Some([data.high_watermark, data.last_stable_offset, data.log_start_offset])
                    .filter(|_| data.error_code == ErrorCode::None && data.preferred_read_replica < 0);
                let known = partitions.get_mut(&data.partition_index);
                let before = known.and_then(|known| std::mem::replace(&mut known.offsets, offsets));
                is_first || offsets.is_none() || offsets != before || !data.records.0.is_empty()
            });
        }
        responses.retain(|topic| is_first || !topic.partitions.is_empty());
    }
}
