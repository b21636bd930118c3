//! Encodes what clients send back later: the ids of sessions and transactions, and the tokens for resuming and for partitions.
//!
//! Every node can read them. Each ends with a checksum that also covers its *scope*, such as the user and the database. The
//! checksum finds mistakes, and has no secret: a token grants nothing, because each request checks the permissions of its user.

use base64ct::{Base64UrlUnpadded, Encoding};
use bytes::Bytes;
use sql::{Partition, TimedTransaction};
use twox_hash::XxHash3_64;

use crate::failure::{Failure, Outcome};

/// Returns a checksum of several parts.
pub(crate) fn checksum(parts: &[&[u8]]) -> u64 {
    parts.iter().fold(0, |seed, part| XxHash3_64::oneshot_with_seed(seed, part))
}

fn seal(numbers: &[u64], scope: u64) -> Bytes {
    let mut token = Vec::from_iter(numbers.iter().flat_map(|number| number.to_be_bytes()));
    token.extend(XxHash3_64::oneshot_with_seed(scope, &token).to_be_bytes());
    token.into()
}

fn open<const N: usize>(token: &[u8], scope: u64) -> Option<[u64; N]> {
    let numbers = <[[u8; 8]; N]>::try_from(token.get(..8 * N)?.as_chunks().0).ok()?.map(u64::from_be_bytes);
    (seal(&numbers, scope) == token).then_some(numbers)
}

/// The id of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TransactionId {
    /// Has the timestamp of the snapshot, so that every node can serve the transaction.
    ReadOnly(u64),
    ReadWrite(TimedTransaction),
    /// Has no state, because each partition gets a transaction of its own.
    PartitionedDml,
}

impl TransactionId {
    pub(crate) fn encode(self, scope: u64) -> Bytes {
        match self {
            TransactionId::ReadOnly(timestamp) => seal(&[timestamp], scope),
            TransactionId::PartitionedDml => seal(&[], scope),
            TransactionId::ReadWrite(TimedTransaction { id, fence, began_at }) => {
                seal(&[(id >> 64) as u64, id as u64, (fence >> 64) as u64, fence as u64, began_at], scope)
            }
        }
    }

    pub(crate) fn decode(id: &[u8], scope: u64) -> Outcome<TransactionId> {
        let wide = |high: u64, low: u64| u128::from(high) << 64 | u128::from(low);
        let read_write = || {
            let [id_high, id_low, fence_high, fence_low, began_at] = open(id, scope)?;
            Some(TransactionId::ReadWrite(TimedTransaction {
                id: wide(id_high, id_low),
                fence: wide(fence_high, fence_low),
                began_at,
            }))
        };
        let found = open(id, scope)
            .map(|[timestamp]| TransactionId::ReadOnly(timestamp))
            .or_else(read_write)
            .or_else(|| open(id, scope).map(|[]| TransactionId::PartitionedDml));
        found.ok_or_else(|| Failure::invalid("the transaction id is not one of this user in this database"))
    }
}

/// Says how much of a result a client has got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ResumePoint {
    /// The timestamp of the snapshot. In a read-write transaction, the number of the result.
    pub(crate) source: u64,
    pub(crate) rows: u64,
    /// Sum of the checksums of these rows.
    pub(crate) digest: u64,
}

impl ResumePoint {
    pub(crate) fn encode(self, scope: u64) -> Bytes {
        seal(&[self.source, self.rows, self.digest], scope)
    }

    /// Returns `None` for an empty token.
    pub(crate) fn decode(token: &[u8], scope: u64) -> Outcome<Option<ResumePoint>> {
        let point = open(token, scope).map(|[source, rows, digest]| ResumePoint { source, rows, digest });
        if point.is_some() || token.is_empty() {
            Ok(point)
        } else {
            Err(Failure::invalid("the resume token does not belong to this request"))
        }
    }
}

/// Returns the token of a partition. The scope must cover the request and the timestamp of the snapshot.
pub(crate) fn partition_token(Partition { from, to }: &Partition, scope: u64) -> Bytes {
    let to = to.as_deref().unwrap_or_default();
    [&seal(&[from.len() as u64], checksum(&[&scope.to_be_bytes(), from, to]))[..], from, to].concat().into()
}

pub(crate) fn partition_of(token: &[u8], scope: u64) -> Outcome<Partition> {
    let partition = token.split_first_chunk::<8>().and_then(|(length, rest)| {
        let (from, to) = rest.get(8..)?.split_at_checked(u64::from_be_bytes(*length).try_into().ok()?)?;
        Some(Partition { from: from.to_vec(), to: (!to.is_empty()).then(|| to.to_vec()) })
    });
    let partition = partition.filter(|partition| partition_token(partition, scope) == token);
    partition.ok_or_else(|| {
        Failure::invalid("the partition token does not belong to this request and transaction")
    })
}

/// The id of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SessionId {
    pub(crate) created_at: u64,
    /// A random number. Its lowest bit is set if the session is multiplexed.
    number: u64,
}

impl SessionId {
    pub(crate) fn new(created_at: u64, random: u64, is_multiplexed: bool) -> SessionId {
        SessionId { created_at, number: random << 1 | u64::from(is_multiplexed) }
    }

    pub(crate) fn is_multiplexed(self) -> bool {
        self.number & 1 == 1
    }

    pub(crate) fn encode(self, scope: u64) -> String {
        Base64UrlUnpadded::encode_string(&seal(&[self.created_at, self.number], scope))
    }

    pub(crate) fn decode(id: &str, scope: u64) -> Option<SessionId> {
        let token = Base64UrlUnpadded::decode_vec(id).ok()?;
        open(&token, scope).map(|[created_at, number]| SessionId { created_at, number })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_accepted_only_unchanged_and_in_its_scope() {
        let timed = TimedTransaction { id: u128::MAX - 1, fence: 5 << 64 | 6, began_at: 7 };
        for id in [TransactionId::ReadOnly(9), TransactionId::ReadWrite(timed)] {
            let token = id.encode(1);
            assert_eq!(TransactionId::decode(&token, 1), Ok(id));
            assert!(TransactionId::decode(&token, 2).is_err() && ResumePoint::decode(&token, 1).is_err());
            for at in 0..token.len() {
                let mut changed = token.to_vec();
                changed[at] ^= 1;
                assert!(
                    TransactionId::decode(&changed, 1).is_err()
                        && TransactionId::decode(&token[..at], 1).is_err()
                );
            }
        }
    }
}
