//! Defines locks of all rows between two keys, which replace very many locks of single rows (ADR 76).

use crate::{formats::records::prefix_limit, locks::modes::LockMode};

/// Number of bytes that an interval keeps of each bound. With longer bounds, the interval locks some additional keys.
const HEAD_BYTES: usize = 40;

/// The first bytes of a key, padded with zeros. A higher key never has a lower head.
pub(crate) type KeyHead = [u8; HEAD_BYTES];

/// Locks all keys between two bounds, whether they exist or not, in one of the lock modes for rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockInterval {
    pub(crate) first: KeyHead,
    pub(crate) last: KeyHead,
    pub(crate) mode: LockMode,
}

impl LockInterval {
    /// Returns the smallest interval with `key`.
    pub fn of_key(key: &[u8], mode: LockMode) -> LockInterval {
        let mut head = [0; HEAD_BYTES];
        let length = key.len().min(HEAD_BYTES);
        head[..length].copy_from_slice(&key[..length]);
        LockInterval { first: head, last: head, mode }
    }

    /// Returns the smallest interval that covers both intervals, with the stronger of their modes.
    #[must_use]
    pub fn union(&self, other: &LockInterval) -> LockInterval {
        LockInterval {
            first: self.first.min(other.first),
            last: self.last.max(other.last),
            mode: self.mode.max(other.mode),
        }
    }

    /// Returns the key and the mode with which a transaction asks for this lock.
    pub fn to_lock(&self) -> (Vec<u8>, LockMode) {
        ([&self.first[..], &self.last, &[self.mode as u8]].concat(), LockMode::Interval)
    }

    /// Returns the keys that a lock concerns. A malformed interval concerns no row.
    pub(crate) fn of_lock(key: &[u8], mode: LockMode) -> LockInterval {
        match (mode, key.as_chunks()) {
            (LockMode::Interval, (&[first, last], &[code])) if code <= LockMode::Removal as u8 => {
                LockInterval { first, last, mode: LockMode::ALL[usize::from(code)] }
            }
            _ => LockInterval::of_key(key, mode),
        }
    }

    pub(crate) fn conflicts_with(&self, other: &LockInterval) -> bool {
        self.mode.conflicts_with(other.mode) && self.overlaps(other)
    }

    pub(crate) fn overlaps(&self, other: &LockInterval) -> bool {
        self.first <= other.last && other.first <= self.last
    }

    /// Returns bounds with `from <= key < to` for all its keys.
    pub(crate) fn bounds(&self) -> (&[u8], Vec<u8>) {
        let length = self.first.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        (&self.first[..length], prefix_limit(&self.last))
    }
}
