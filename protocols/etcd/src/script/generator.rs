//! Generates random operations. They depend only on a seed, and on the revisions of the server.
//!
//! There are only a few keys and leases, so that operations affect each other. Some requests are invalid.
//!
//! A change of this file also changes the operations of a seed. The recording in `tests/golden` then has to be written
//! again.

use std::{fmt, ops::Range};

use bytes::Bytes;
use runtime::Entropy;

use super::ScriptClients;
use crate::{
    key_store::Revisions,
    messages::{
        CompactionRequest, Compare, DeleteRangeRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
        LeaseRevokeRequest, LeaseTimeToLiveRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
        WatchCreateRequest, compare::TargetUnion, request_op::Request,
    },
};

pub(super) const CLIENTS: usize = 4;
/// The clients choose lease ids from 1 to this number. Servers choose much larger ones.
pub(super) const LEASES: usize = 3;

/// Keys, in ascending order. There is one more, which the clients write before events are compared. etcd sorts up to 12
/// keys with a stable algorithm.
const KEYS: [&[u8]; 10] = [b"\0", b"a", b"a\0", b"aa", b"b", b"b/1", b"b/2", b"b0", b"c", b"\xff"];
/// End of a range with all `KEYS`.
const END: &[u8] = b"\xff\xff";
const VALUES: [&[u8]; 4] = [b"", b"a", b"aa", b"b"];
const FILTERS: [&[i32]; 6] = [&[], &[], &[], &[0], &[1], &[0, 1]];
/// Maximum depth of nested transactions.
const DEPTH: usize = 2;
/// One more than the maximum number of operations in a transaction.
const TOO_MANY: usize = 129;

/// An operation, and the number of the client that executes it.
#[derive(Clone)]
pub struct ScriptStep {
    pub(super) client: usize,
    pub(super) operation: ScriptOperation,
}

impl fmt::Display for ScriptStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "client {}: {:?}", self.client, self.operation)
    }
}

#[derive(Clone, Debug)]
pub(super) enum ScriptOperation {
    Range(RangeRequest),
    RangeStream(RangeRequest),
    Put(PutRequest),
    DeleteRange(DeleteRangeRequest),
    Txn(TxnRequest),
    Compact(CompactionRequest),
    LeaseGrant(LeaseGrantRequest),
    LeaseRevoke(LeaseRevokeRequest),
    LeaseKeepAlive(LeaseKeepAliveRequest),
    LeaseTimeToLive(LeaseTimeToLiveRequest),
    LeaseLeases,
    CreateWatcher(WatchCreateRequest),
    /// Cancels the client's watcher with this id, if there is one.
    CancelWatcher(i64),
    /// Returns the events that all watchers have received since the last time.
    TakeEvents,
}

/// Generates the operations of a program, which begins on an empty server.
pub struct ScriptGenerator {
    entropy: Entropy,
    /// Number of operations that were not returned yet.
    left: usize,
}

impl ScriptGenerator {
    /// Creates a generator that returns this number of operations. The last one returns the events of all watchers.
    pub fn new(seed: u64, operations: usize) -> ScriptGenerator {
        ScriptGenerator { entropy: Entropy::seeded(seed), left: operations }
    }

    /// Returns the next operation, or `None` after the last one. `clients` must have executed the previous ones.
    pub fn next_step(&mut self, clients: &ScriptClients) -> Option<ScriptStep> {
        self.left = self.left.checked_sub(1)?;
        if self.left == 0 {
            return Some(ScriptStep { client: 0, operation: ScriptOperation::TakeEvents });
        }
        Some(ScriptStep { client: self.below(CLIENTS), operation: self.operation(clients.revisions()) })
    }

    fn operation(&self, now: Revisions) -> ScriptOperation {
        match self.below(100) {
            0..22 => ScriptOperation::Range(self.range(now)),
            22..25 => ScriptOperation::RangeStream(self.range(now)),
            25..50 => ScriptOperation::Put(self.put(self.key())),
            50..55 => ScriptOperation::DeleteRange(DeleteRangeRequest {
                key: self.key(),
                range_end: self.range_end(),
                prev_kv: self.rarely(2),
            }),
            55..78 => ScriptOperation::Txn(self.txn(now, &mut (0..KEYS.len()), DEPTH)),
            78 => ScriptOperation::Txn(self.invalid_txn()),
            79 => ScriptOperation::Compact(CompactionRequest {
                revision: now.current + self.choose(&[-30, -10, -3, 1, 1000]),
                physical: self.rarely(4),
            }),
            80..84 => ScriptOperation::LeaseGrant(LeaseGrantRequest {
                ttl: self.choose(&[600, 5000, 9_000_000_000, 9_000_000_001]),
                id: if self.rarely(10) { 0 } else { self.lease() },
            }),
            84..86 => ScriptOperation::LeaseRevoke(LeaseRevokeRequest { id: self.lease() }),
            86 => ScriptOperation::LeaseKeepAlive(LeaseKeepAliveRequest { id: self.lease() }),
            87 => ScriptOperation::LeaseTimeToLive(LeaseTimeToLiveRequest {
                id: self.lease(),
                keys: !self.rarely(4),
            }),
            88 => ScriptOperation::LeaseLeases,
            89..94 => ScriptOperation::CreateWatcher(self.watcher(now)),
            94..96 => ScriptOperation::CancelWatcher(self.below(6) as i64),
            _ => ScriptOperation::TakeEvents,
        }
    }

    fn below(&self, bound: usize) -> usize {
        self.entropy.below(bound as u64) as usize
    }

    fn choose<T: Copy>(&self, of: &[T]) -> T {
        of[self.below(of.len())]
    }

    /// Returns true once in `times` calls, on average.
    fn rarely(&self, times: usize) -> bool {
        self.below(times) == 0
    }

    /// Returns a key, or rarely none.
    fn key(&self) -> Bytes {
        Bytes::from_static(if self.rarely(150) { b"" } else { self.choose(&KEYS) })
    }

    /// Returns the end of a range: mostly none. A zero byte means that the range has no end. The end may be before the
    /// first key.
    fn range_end(&self) -> Bytes {
        Bytes::from_static(if self.rarely(3) { self.choose(&KEYS) } else { b"" })
    }

    fn lease(&self) -> i64 {
        1 + self.below(LEASES) as i64
    }

    fn value(&self) -> Bytes {
        match self.rarely(2) {
            true => Bytes::from_static(self.choose(&VALUES)),
            false => self.below(1000).to_string().into(),
        }
    }

    /// Returns one of the last revisions.
    fn recent(&self, now: Revisions) -> i64 {
        (now.current - self.below(30) as i64).max(0)
    }

    /// Returns the revision for a read. Mostly this is 0, which stands for the current one.
    fn revision(&self, now: Revisions) -> i64 {
        match self.below(20) {
            0 => now.compacted.max(0),
            1 => now.current + 1,
            2..6 => self.recent(now),
            _ => 0,
        }
    }

    /// Returns a limit for the revisions of the selected keys. Mostly this is 0, which stands for no limit.
    fn limit(&self, now: Revisions) -> i64 {
        if self.rarely(12) { self.recent(now) } else { 0 }
    }

    /// Returns one of `count` values of an enumeration. Mostly this is the first, and rarely an invalid one.
    fn variant(&self, count: usize) -> i32 {
        match self.below(100) {
            0 => count as i32,
            1..40 => self.below(count) as i32,
            _ => 0,
        }
    }

    fn range(&self, now: Revisions) -> RangeRequest {
        RangeRequest {
            key: self.key(),
            range_end: self.range_end(),
            limit: self.choose(&[0, 0, 0, 1, 2, 5]),
            revision: self.revision(now),
            sort_order: self.variant(3),
            sort_target: self.variant(5),
            serializable: self.rarely(3),
            keys_only: self.rarely(6),
            count_only: self.rarely(8),
            min_mod_revision: self.limit(now),
            max_mod_revision: self.limit(now),
            min_create_revision: self.limit(now),
            max_create_revision: self.limit(now),
        }
    }

    fn put(&self, key: Bytes) -> PutRequest {
        let (ignore_value, ignore_lease) = (self.rarely(10), self.rarely(10));
        // A value or a lease that is to be ignored is an error.
        let is_invalid = self.rarely(20);
        PutRequest {
            key,
            value: if ignore_value && !is_invalid { Bytes::new() } else { self.value() },
            lease: if (ignore_lease && !is_invalid) || !self.rarely(4) { 0 } else { self.lease() },
            prev_kv: self.rarely(3),
            ignore_value,
            ignore_lease,
        }
    }

    /// Returns a transaction. It changes only keys whose index is in `free`, and each of them only once.
    fn txn(&self, now: Revisions, free: &mut Range<usize>, depth: usize) -> TxnRequest {
        TxnRequest {
            compare: (0..self.below(3)).map(|_| self.compare(now)).collect(),
            success: self.operations(now, free, depth),
            failure: self.operations(now, free, depth),
        }
    }

    fn operations(&self, now: Revisions, free: &mut Range<usize>, depth: usize) -> Vec<RequestOp> {
        let count = self.below(4);
        (0..count).map(|_| RequestOp { request: self.request(now, free, depth) }).collect()
    }

    /// Returns an operation of a transaction, or rarely none, which is an error.
    fn request(&self, now: Revisions, free: &mut Range<usize>, depth: usize) -> Option<Request> {
        Some(match self.below(100) {
            0 => return None,
            1..40 if free.start < free.end => {
                let key = Bytes::from_static(KEYS[self.take(free, 1).start]);
                Request::RequestPut(self.put(key))
            }
            40..60 if free.start < free.end => {
                let taken = self.take(free, 1 + self.below(3));
                Request::RequestDeleteRange(DeleteRangeRequest {
                    key: Bytes::from_static(KEYS[taken.start]),
                    range_end: Bytes::from_static(KEYS.get(taken.end).copied().unwrap_or(END)),
                    prev_kv: self.rarely(2),
                })
            }
            60..75 if depth > 0 => Request::RequestTxn(self.txn(now, free, depth - 1)),
            _ => Request::RequestRange(self.range(now)),
        })
    }

    /// Removes up to `count` indexes from the beginning or the end of `free`.
    fn take(&self, free: &mut Range<usize>, count: usize) -> Range<usize> {
        let count = count.min(free.len());
        if self.rarely(2) {
            free.start += count;
            free.start - count..free.start
        } else {
            free.end -= count;
            free.end..free.end + count
        }
    }

    /// Returns a transaction that changes a key twice, or has too many operations.
    fn invalid_txn(&self) -> TxnRequest {
        let key = Bytes::from_static(self.choose(&KEYS));
        let delete = DeleteRangeRequest { key: key.clone(), ..DeleteRangeRequest::default() };
        let put = RequestOp { request: Some(Request::RequestPut(self.put(key))) };
        let success = match self.below(3) {
            0 => vec![put; TOO_MANY],
            1 => vec![put.clone(), put],
            _ => vec![RequestOp { request: Some(Request::RequestDeleteRange(delete)) }, put],
        };
        TxnRequest { success, ..TxnRequest::default() }
    }

    fn compare(&self, now: Revisions) -> Compare {
        let target = self.below(5);
        // Rarely, the operand does not have the type that the comparison needs.
        let operand = if self.rarely(20) { self.below(5) } else { target };
        Compare {
            result: self.below(4) as i32,
            target: target as i32,
            key: self.key(),
            target_union: Some(match operand {
                0 => TargetUnion::Version(self.below(4) as i64),
                1 => TargetUnion::CreateRevision(self.recent(now)),
                2 => TargetUnion::ModRevision(self.recent(now)),
                3 => TargetUnion::Value(self.value()),
                _ => TargetUnion::Lease(self.lease()),
            }),
            range_end: self.range_end(),
        }
    }

    fn watcher(&self, now: Revisions) -> WatchCreateRequest {
        let start_revision = match self.below(20) {
            0 => -1,
            1..3 => now.compacted.max(0),
            3..6 => now.current + 1 + self.below(3) as i64,
            6..12 => self.recent(now),
            _ => 0,
        };
        WatchCreateRequest {
            key: self.key(),
            range_end: self.range_end(),
            start_revision,
            progress_notify: false,
            filters: self.choose(&FILTERS).to_vec(),
            prev_kv: self.rarely(2),
            // 0 lets the server choose the id.
            watch_id: if self.rarely(4) { self.below(4) as i64 } else { 0 },
            fragment: self.rarely(4),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_can_delete_a_range_of_free_keys() {
        assert!(KEYS.is_sorted() && KEYS.iter().all(|key| *key < END));
    }
}
