//! Encodes the requests of the clients and decodes their responses, without the definitions of the crate `kafka`.
//!
//! Produce, TxnOffsetCommit and EndTxn have the first versions that belong to version 2 of transactions. The other
//! requests have their simplest versions. Each request names at most one partition.

use std::ops::RangeInclusive;

use bytes::{Buf, BufMut, Bytes};
use record_batch::{RecordBatchHeader, records};

use super::checker::TransactionNumber;
use crate::topics::{PARTITIONS, TOPIC, TOPIC_NAME};

/// The error codes after which a client repeats its request. A batch that has overtaken an earlier one gets 45.
pub(super) const RETRIABLE: [i16; 12] = [3, 5, 6, 7, 14, 15, 16, 19, 45, 51, 56, 100];
/// The error code with which JoinGroup gives a new member its id.
const MEMBER_ID_REQUIRED: i16 = 79;

/// Time after which the coordinator aborts a transaction, in milliseconds.
pub(super) const TIMEOUT_MS: u64 = 1_500;
/// Time after which a silent member leaves the consumer group, in milliseconds.
pub(super) const SESSION_MS: u64 = 1_000;
/// The ids of the consumer group and of the share group.
const CONSUMERS: &str = "consumers";
const SHARERS: &str = "sharers";
const FETCH_BYTES: i32 = 4_000;

/// Id and epoch of a producer.
pub(super) type Producer = (i64, i16);

/// A request. Records and committed offsets contain the number of their transaction.
#[derive(Clone, Debug)]
pub(super) enum Message {
    InitProducerId,
    Produce {
        producer: Producer,
        transaction: TransactionNumber,
        partition: usize,
        sequence: i32,
    },
    TxnOffsetCommit {
        producer: Producer,
        transaction: TransactionNumber,
    },
    EndTxn {
        producer: Producer,
        commits: bool,
    },
    OffsetFetch,
    Fetch {
        partition: usize,
        offset: i64,
    },
    /// Sets the configs of a group.
    Configure {
        is_share_group: bool,
    },
    Heartbeat {
        epoch: i32,
        owned: Vec<usize>,
    },
    JoinGroup {
        id: String,
    },
    /// Divides the partitions among `members`, which only the leader knows.
    SyncGroup {
        id: String,
        epoch: i32,
        members: Vec<String>,
    },
    ClassicHeartbeat {
        id: String,
        epoch: i32,
    },
    LeaveGroup {
        id: String,
    },
    OffsetCommit {
        id: String,
        epoch: i32,
        partition: usize,
    },
    JoinShareGroup,
    /// Opens a session.
    ShareFetch {
        partition: usize,
    },
    ShareAcknowledge {
        partition: usize,
        ranges: Vec<RangeInclusive<usize>>,
        accepts: bool,
    },
}

/// The fields of all responses.
#[derive(Default)]
pub(super) struct Response {
    pub(super) producer: Producer,
    /// The committed offset of a group, or the high watermark of a partition.
    pub(super) offset: i64,
    /// Producer id and first offset of aborted transactions.
    pub(super) aborted: Vec<(i64, i64)>,
    pub(super) batches: Bytes,
    /// The epoch of a member, and its partitions if they are new.
    pub(super) epoch: i32,
    pub(super) assigned: Option<Vec<usize>>,
    /// The other fields of the response to JoinGroup.
    pub(super) member_id: String,
    pub(super) has_leader: bool,
    pub(super) members: Vec<String>,
    /// The offsets that a member of the share group has got, with the number of their deliveries.
    pub(super) acquired: Vec<(RangeInclusive<usize>, i16)>,
}

/// Builds a request. All its lengths are below 127, so each takes one byte in a flexible version.
struct Builder {
    out: Vec<u8>,
    is_flexible: bool,
}

impl Builder {
    fn new(api: i64, version: i64, is_flexible: bool) -> Builder {
        // The correlation id is 0, and the client id is empty.
        Builder { out: Vec::new(), is_flexible }.int(api, 2).int(version, 2).int(0, 6).end(1)
    }

    fn int(mut self, value: impl Into<i64>, width: usize) -> Builder {
        self.out.put_int(value.into(), width);
        self
    }

    fn length(self, length: i64, width: usize) -> Builder {
        if self.is_flexible { self.int(length + 1, 1) } else { self.int(length, width) }
    }

    fn bytes(mut self, bytes: impl AsRef<[u8]>) -> Builder {
        self = self.length(bytes.as_ref().len() as i64, 2);
        self.out.put_slice(bytes.as_ref());
        self
    }

    fn producer(self, (id, epoch): Producer) -> Builder {
        self.int(id, 8).int(epoch, 2)
    }

    /// Begins a list of one topic with one partition.
    fn partition(self, index: usize) -> Builder {
        self.length(1, 4).bytes(TOPIC_NAME).length(1, 4).int(index as i64, 4)
    }

    /// Begins a list of one topic, which is named by its id.
    fn topic_id(mut self) -> Builder {
        self = self.length(1, 4);
        self.out.put_u128(TOPIC);
        self
    }

    /// Adds a subscription or an assignment of the classic protocol for the topic. `add` writes what follows its name.
    fn embedded(self, add: impl FnOnce(Builder) -> Builder) -> Builder {
        let named = Builder { out: Vec::new(), is_flexible: false }.int(0, 2).length(1, 4).bytes(TOPIC_NAME);
        self.bytes(add(named).length(0, 4).out).end(1)
    }

    /// Adds a list.
    fn list<T>(self, items: &[T], add: impl FnMut(Builder, &T) -> Builder) -> Builder {
        items.iter().fold(self.length(items.len() as i64, 4), add)
    }

    /// Ends this number of nested structures.
    fn end(self, structures: usize) -> Builder {
        if self.is_flexible { self.int(0, structures) } else { self }
    }
}

impl Message {
    /// Returns the partition whose leader gets the request, or `None` if the coordinator gets it.
    pub(super) fn partition(&self) -> Option<usize> {
        match self {
            Message::Produce { partition, .. }
            | Message::Fetch { partition, .. }
            | Message::ShareFetch { partition }
            | Message::ShareAcknowledge { partition, .. } => Some(*partition),
            _ => None,
        }
    }

    /// Returns the error codes which say that the client has lost its epoch, its session or its records.
    pub(super) fn fenced_codes(&self) -> &'static [i16] {
        match self {
            Message::Heartbeat { .. } | Message::OffsetCommit { .. } => &[22, 25, 27, 110, 113],
            Message::JoinGroup { .. }
            | Message::SyncGroup { .. }
            | Message::ClassicHeartbeat { .. }
            | Message::LeaveGroup { .. } => &[22, 25, 27],
            Message::ShareAcknowledge { .. } => &[121, 122, 123],
            _ => &[47, 90],
        }
    }

    /// Encodes the request. The number of the client is its transactional id, and the id of its group.
    pub(super) fn encode(&self, client: usize) -> Bytes {
        let id = &client.to_string();
        let built = match *self {
            Message::InitProducerId => Builder::new(22, 0, false).bytes(id).int(TIMEOUT_MS as i64, 4),
            Message::Produce {
                producer: (producer_id, producer_epoch),
                transaction,
                partition,
                sequence,
            } => {
                let header = RecordBatchHeader {
                    attributes: RecordBatchHeader::TRANSACTIONAL,
                    producer_id,
                    producer_epoch,
                    base_sequence: sequence,
                    records: 1,
                    ..Default::default()
                };
                let batch =
                    header.encode(&records::encode(0, Some(&(transaction as u32).to_be_bytes()), None));
                let with_all_acks = Builder::new(0, 12, true).bytes(id).int(-1, 2).int(0, 4);
                with_all_acks.partition(partition).bytes(batch).end(3)
            }
            Message::TxnOffsetCommit { producer, transaction } => {
                let named = Builder::new(28, 5, true).bytes(id).bytes(id).producer(producer);
                let without_member = named.int(-1, 4).bytes("").length(-1, 2);
                without_member.partition(0).int(transaction as i64, 8).int(-1, 4).bytes("").end(3)
            }
            Message::EndTxn { producer, commits } => {
                Builder::new(26, 5, true).bytes(id).producer(producer).int(commits, 1).end(1)
            }
            Message::OffsetFetch => Builder::new(9, 1, false).bytes(id).partition(0),
            Message::Fetch { partition, offset } => {
                let without_waiting = Builder::new(1, 4, false).int(-1, 4).int(0, 8).int(FETCH_BYTES, 4);
                let read_committed = without_waiting.int(1, 1);
                read_committed.partition(partition).int(offset, 8).int(FETCH_BYTES, 4)
            }
            Message::Configure { is_share_group } => configs(is_share_group),
            Message::Heartbeat { epoch, ref owned } => {
                let named = Builder::new(68, 0, true)
                    .bytes(CONSUMERS)
                    .bytes(id)
                    .int(epoch, 4)
                    .length(-1, 2)
                    .length(-1, 2);
                let subscribed = named.int(SESSION_MS as i64, 4).length(1, 4).bytes(TOPIC_NAME).length(-1, 2);
                subscribed.topic_id().list(owned, |built, index| built.int(*index as i64, 4)).end(2)
            }
            Message::JoinGroup { ref id } => {
                let timed = Builder::new(11, 6, true)
                    .bytes(CONSUMERS)
                    .int(SESSION_MS as i64, 4)
                    .int(SESSION_MS as i64, 4);
                let named = timed.bytes(id).length(-1, 2).bytes("consumer");
                named.length(1, 4).bytes("roundrobin").embedded(|built| built).end(1)
            }
            Message::SyncGroup { ref id, epoch, ref members } => assignments(id, epoch, members),
            Message::ClassicHeartbeat { ref id, epoch } => {
                Builder::new(12, 1, false).bytes(CONSUMERS).int(epoch, 4).bytes(id)
            }
            Message::LeaveGroup { ref id } => Builder::new(13, 1, false).bytes(CONSUMERS).bytes(id),
            Message::OffsetCommit { ref id, epoch, partition } => {
                let named = Builder::new(8, 9, true).bytes(CONSUMERS).int(epoch, 4).bytes(id).length(-1, 2);
                named.partition(partition).int(0, 8).int(-1, 4).bytes("").end(3)
            }
            Message::JoinShareGroup => Builder::new(76, 1, true)
                .bytes(SHARERS)
                .bytes(id)
                .int(0, 4)
                .length(-1, 2)
                .length(1, 4)
                .bytes(TOPIC_NAME)
                .end(1),
            Message::ShareFetch { partition } => {
                let without_waiting = Builder::new(78, 1, true).bytes(SHARERS).bytes(id).int(0, 4).int(0, 8);
                let limited = without_waiting.int(FETCH_BYTES, 4).int(20, 4).int(20, 4);
                limited
                    .topic_id()
                    .length(1, 4)
                    .int(partition as i64, 4)
                    .length(0, 4)
                    .end(2)
                    .length(0, 4)
                    .end(1)
            }
            Message::ShareAcknowledge { partition, ref ranges, accepts } => {
                let add = |built: Builder, range: &RangeInclusive<usize>| {
                    built
                        .int(*range.start() as i64, 8)
                        .int(*range.end() as i64, 8)
                        .bytes([if accepts { 1 } else { 2 }])
                        .end(1)
                };
                let named = Builder::new(79, 1, true).bytes(SHARERS).bytes(id).int(1, 4);
                named.topic_id().length(1, 4).int(partition as i64, 4).list(ranges, add).end(3)
            }
        };
        built.out.into()
    }

    /// Returns the error code and the other fields of the response to this request.
    pub(super) fn decode_response(&self, mut body: Bytes) -> (i16, Response) {
        // These are the sizes of the throttle time, and of what `Builder::partition` writes.
        let (throttle, partition, flexible_partition) = (4, TOPIC_NAME.len() + 14, TOPIC_NAME.len() + 7);
        body.advance(match self {
            Message::Produce { .. } => flexible_partition,
            Message::TxnOffsetCommit { .. } | Message::OffsetCommit { .. } => throttle + flexible_partition,
            Message::Configure { .. } => throttle + 4,
            Message::OffsetFetch => partition,
            Message::Fetch { .. } => throttle + partition,
            _ => throttle,
        });
        let mut response = Response::default();
        if let Message::OffsetFetch = self {
            response.offset = body.get_i64();
            let _empty_metadata = body.get_i16();
        }
        let mut code = body.get_i16();
        match self {
            Message::InitProducerId | Message::EndTxn { .. } => {
                response.producer = (body.get_i64(), body.get_i16())
            }
            Message::Fetch { .. } => {
                response.offset = body.get_i64();
                let _last_stable_offset = body.get_i64();
                response.aborted = (0..body.get_i32()).map(|_| (body.get_i64(), body.get_i64())).collect();
                response.batches = body.slice(4..);
            }
            Message::JoinGroup { .. } if [0, MEMBER_ID_REQUIRED].contains(&code) => {
                return (0, take_joined(body));
            }
            Message::SyncGroup { .. } if code == 0 => {
                let mut assignment = take_bytes(&mut body);
                let (_version, topics) = (assignment.try_get_i16(), assignment.try_get_i32().unwrap_or(0));
                let owned = response.assigned.insert(Vec::new());
                if topics > 0 {
                    assignment.advance(2 + TOPIC_NAME.len());
                    owned.extend((0..assignment.get_i32()).map(|_| assignment.get_i32() as usize));
                }
            }
            Message::Heartbeat { .. } if code == 0 => {
                let (_message, _member_id) = (take_bytes(&mut body), take_bytes(&mut body));
                response.epoch = body.get_i32();
                let _interval = body.get_i32();
                response.assigned = (body.get_i8() > 0).then(|| match enter_topic(&mut body) {
                    true => (0..take_length(&mut body)).map(|_| body.get_i32() as usize).collect(),
                    false => Vec::new(),
                });
            }
            Message::ShareFetch { .. } | Message::ShareAcknowledge { .. } if code == 0 => {
                let is_fetch = matches!(self, Message::ShareFetch { .. });
                let (_message, _lock_duration) = (take_bytes(&mut body), is_fetch.then(|| body.get_i32()));
                if enter_topic(&mut body) {
                    let (_count, _index) = (take_length(&mut body), body.get_i32());
                    code = body.get_i16();
                    if is_fetch && code == 0 {
                        response.acquired = take_acquired(body);
                    }
                }
            }
            _ => {}
        }
        (code, response)
    }
}

/// Returns an IncrementalAlterConfigs with short timeouts. The share group reads all committed records.
fn configs(is_share_group: bool) -> Builder {
    let session = SESSION_MS.to_string();
    let of_consumers =
        [("consumer.session.timeout.ms", &*session), ("consumer.heartbeat.interval.ms", "100")];
    let of_sharers = [
        ("share.auto.offset.reset", "earliest"),
        ("share.isolation.level", "read_committed"),
        ("share.record.lock.duration.ms", "1000"),
        ("share.delivery.count.limit", "100"),
    ];
    let (id, configs) =
        if is_share_group { (SHARERS, &of_sharers[..]) } else { (CONSUMERS, &of_consumers[..]) };
    let group = Builder::new(44, 0, false).length(1, 4).int(32, 1).bytes(id);
    group.list(configs, |built, (name, value)| built.bytes(name).int(0, 1).bytes(value)).int(0, 1)
}

/// Returns a SyncGroup that gives the partitions to the members in turn.
fn assignments(id: &str, epoch: i32, members: &[String]) -> Builder {
    let add = |built: Builder, member: &String| {
        let own = Vec::from_iter((0..PARTITIONS).filter(|index| members[index % members.len()] == *member));
        built.bytes(member).embedded(|built| built.list(&own, |built, index| built.int(*index as i64, 4)))
    };
    Builder::new(14, 4, true).bytes(CONSUMERS).int(epoch, 4).bytes(id).length(-1, 2).list(members, add).end(1)
}

/// Reads the response to JoinGroup, after its error code.
fn take_joined(mut body: Bytes) -> Response {
    let take_texts =
        |body: &mut Bytes| [(); 3].map(|()| String::from_utf8_lossy(&take_bytes(body)).into_owned());
    let (epoch, [_protocol, leader, member_id]) = (body.get_i32(), take_texts(&mut body));
    let members = Vec::from_iter((0..take_length(&mut body)).map(|_| {
        let ([id, _instance_id, _subscription], _end) = (take_texts(&mut body), body.get_i8());
        id
    }));
    Response { epoch, member_id, has_leader: !leader.is_empty(), members, ..Response::default() }
}

/// Reads a length of a flexible version. Null counts as 0.
fn take_length(body: &mut Bytes) -> usize {
    let (mut value, mut shift) = (0, 0);
    loop {
        let byte = body.get_u8();
        value |= usize::from(byte & 127) << shift;
        if byte < 128 {
            return value.saturating_sub(1);
        }
        shift += 7;
    }
}

fn take_bytes(body: &mut Bytes) -> Bytes {
    let length = take_length(body);
    body.split_to(length)
}

/// Reads the length of a list of topics, and the id of the first one. Returns `false` if there is none.
fn enter_topic(body: &mut Bytes) -> bool {
    take_length(body) > 0 && body.get_u128() == TOPIC
}

/// Reads the rest of a partition in the response to ShareFetch, after its error code.
fn take_acquired(mut body: Bytes) -> Vec<(RangeInclusive<usize>, i16)> {
    let _messages_and_code = (take_bytes(&mut body), body.get_i16(), take_bytes(&mut body));
    let (_leader, _end, _batches) = (body.get_i64(), body.get_i8(), take_bytes(&mut body));
    let take_range = |body: &mut Bytes| {
        let (offsets, deliveries, _end) =
            (body.get_i64() as usize..=body.get_i64() as usize, body.get_i16(), body.get_i8());
        (offsets, deliveries)
    };
    (0..take_length(&mut body)).map(|_| take_range(&mut body)).collect()
}
