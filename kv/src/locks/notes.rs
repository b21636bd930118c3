//! Defines the notifications with which nodes ask the leader for locks.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

use crate::{formats::records::TransactionId, locks::modes::LockMode};

/// Asks for locks, in their order. A transaction that waits repeats its request, and keeps its place in the
/// queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LockRequest<'a> {
    pub(crate) transaction: TransactionId,
    /// Number of earlier requests of the transaction, without repetitions.
    pub(crate) number: u64,
    pub(crate) waits: bool,
    pub(crate) locks: Vec<(&'a [u8], LockMode)>,
}

/// A notification to the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LockNote<'a> {
    Acquire(LockRequest<'a>),
    /// Undoes the requests of a transaction from the number `first` on.
    Release {
        transaction: TransactionId,
        first: u64,
        /// The number of the transaction's next request. `None` if the transaction has ended.
        next: Option<u64>,
    },
    /// Keeps the locks of `running`, and releases those of `ended`.
    Renew {
        running: Vec<TransactionId>,
        ended: Vec<TransactionId>,
    },
    /// Reports the oldest snapshot that the sender has pinned.
    Pin {
        timestamp: u64,
    },
}

impl<'a> LockNote<'a> {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::with_capacity(64);
        match self {
            LockNote::Acquire(request) => {
                out.u8(1);
                out.u128(request.transaction);
                out.varint(request.number);
                out.u8(u8::from(request.waits));
                out.list(&request.locks, |out, (key, mode)| {
                    out.bytes(key);
                    out.u8(*mode as u8);
                });
            }
            LockNote::Release { transaction, first, next } => {
                out.u8(2);
                out.u128(*transaction);
                out.varint(*first);
                next.iter().for_each(|next| out.u64(*next));
            }
            LockNote::Renew { running, ended } => {
                out.u8(3);
                [running, ended].into_iter().for_each(|ids| out.list(ids, |out, id| out.u128(*id)));
            }
            LockNote::Pin { timestamp } => {
                out.u8(4);
                out.u64(*timestamp);
            }
        }
        out.into_vec().into()
    }

    pub(crate) fn decode(note: &'a [u8]) -> Result<LockNote<'a>, DecodeError> {
        const WHAT: &str = "notification";
        let reader = &mut Decoder::new(note);
        let note = match reader.u8(WHAT)? {
            1 => LockNote::Acquire(LockRequest {
                transaction: reader.u128(WHAT)?,
                number: reader.varint(WHAT)?,
                waits: reader.u8(WHAT)? != 0,
                locks: reader.list(WHAT, |reader| {
                    let key = reader.bytes(WHAT)?;
                    let code = reader.u8(WHAT)?;
                    Ok((key, *LockMode::ALL.get(usize::from(code)).ok_or(DecodeError(WHAT))?))
                })?,
            }),
            2 => LockNote::Release {
                transaction: reader.u128(WHAT)?,
                first: reader.varint(WHAT)?,
                next: reader.u64(WHAT).ok(),
            },
            3 => LockNote::Renew {
                running: reader.list(WHAT, |reader| reader.u128(WHAT))?,
                ended: reader.list(WHAT, |reader| reader.u128(WHAT))?,
            },
            4 => LockNote::Pin { timestamp: reader.u64(WHAT)? },
            _ => return Err(DecodeError(WHAT)),
        };
        reader.end(WHAT)?;
        Ok(note)
    }
}

/// The leader's answer to a [`LockRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LockAnswer {
    /// The transaction has all locks, except those at the ascending positions `refused` of the request.
    Granted {
        refused: Vec<u64>,
        /// See `lock_fence.rs`.
        generation: u64,
    },
    /// The transaction is queued. It should ask again when `behind` has ended.
    Waiting {
        behind: TransactionId,
    },
    Deadlock,
    /// The transaction, or all transactions together, may take no more locks.
    Full,
}

impl LockAnswer {
    /// Encodes the answer together with the leader's newest timestamp.
    pub(crate) fn encode(&self, newest: u64) -> Bytes {
        let mut out = Encoder::with_capacity(32);
        out.u64(newest);
        match self {
            LockAnswer::Granted { refused, generation } => {
                out.u8(1);
                out.list(refused, |out, position| out.varint(*position));
                out.u64(*generation);
            }
            LockAnswer::Waiting { behind } => {
                out.u8(2);
                out.u128(*behind);
            }
            LockAnswer::Deadlock => out.u8(3),
            LockAnswer::Full => out.u8(4),
        }
        out.into_vec().into()
    }

    pub(crate) fn decode(answer: &[u8]) -> Result<(LockAnswer, u64), DecodeError> {
        const WHAT: &str = "answer to a request for locks";
        let reader = &mut Decoder::new(answer);
        let newest = reader.u64(WHAT)?;
        let answer = match reader.u8(WHAT)? {
            1 => LockAnswer::Granted {
                refused: reader.list(WHAT, |reader| reader.varint(WHAT))?,
                generation: reader.u64(WHAT)?,
            },
            2 => LockAnswer::Waiting { behind: reader.u128(WHAT)? },
            3 => LockAnswer::Deadlock,
            4 => LockAnswer::Full,
            _ => return Err(DecodeError(WHAT)),
        };
        Ok((answer, newest))
    }
}
