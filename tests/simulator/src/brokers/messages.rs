//! Encodes the requests of the clients and decodes their responses, without the definitions of the crate `kafka`.
//!
//! Produce, TxnOffsetCommit and EndTxn have the first versions that belong to version 2 of transactions. The other
//! requests have their simplest versions. Each request names at most one partition.

use bytes::{Buf, BufMut, Bytes};
use record_batch::{RecordBatchHeader, records};

use super::checker::TransactionNumber;
use crate::topics::TOPIC_NAME;

/// The error codes after which a client repeats its request. A batch that has overtaken an earlier one gets 45.
pub(super) const RETRIABLE: [i16; 11] = [3, 5, 6, 7, 14, 15, 16, 19, 45, 51, 56];
/// The error codes for an old epoch.
pub(super) const FENCED: [i16; 2] = [47, 90];
/// Time after which the coordinator aborts a transaction, in milliseconds.
pub(super) const TIMEOUT_MS: u64 = 1_500;
const FETCH_BYTES: i32 = 4_000;

/// Id and epoch of a producer.
pub(super) type Producer = (i64, i16);

/// A request. Records and committed offsets contain the number of their transaction.
#[derive(Clone, Debug)]
pub(super) enum Message {
    InitProducerId,
    Produce { producer: Producer, transaction: TransactionNumber, partition: usize, sequence: i32 },
    TxnOffsetCommit { producer: Producer, transaction: TransactionNumber },
    EndTxn { producer: Producer, commits: bool },
    OffsetFetch,
    Fetch { partition: usize, offset: i64 },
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

    /// Ends this number of nested structures.
    fn end(self, structures: usize) -> Builder {
        if self.is_flexible { self.int(0, structures) } else { self }
    }
}

impl Message {
    /// Returns the partition whose leader gets the request, or `None` if the coordinator gets it.
    pub(super) fn partition(&self) -> Option<usize> {
        match self {
            Message::Produce { partition, .. } | Message::Fetch { partition, .. } => Some(*partition),
            _ => None,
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
        };
        built.out.into()
    }

    /// Returns the error code and the other fields of the response to this request.
    pub(super) fn decode_response(&self, mut body: Bytes) -> (i16, Response) {
        // These are the sizes of the throttle time, and of what `Builder::partition` writes.
        let (throttle, partition, flexible_partition) = (4, TOPIC_NAME.len() + 14, TOPIC_NAME.len() + 7);
        body.advance(match self {
            Message::InitProducerId | Message::EndTxn { .. } => throttle,
            Message::Produce { .. } => flexible_partition,
            Message::TxnOffsetCommit { .. } => throttle + flexible_partition,
            Message::OffsetFetch => partition,
            Message::Fetch { .. } => throttle + partition,
        });
        let mut response = Response::default();
        if let Message::OffsetFetch = self {
            response.offset = body.get_i64();
            let _empty_metadata = body.get_i16();
        }
        let code = body.get_i16();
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
            _ => {}
        }
        (code, response)
    }
}
