//! Checks that the objects of a run are linearizable, while the clients use them.
//!
//! A client replaces only the value that it has read, with `If-Match` or `If-None-Match`. So the values of a key form a
//! chain of *generations*. Each generation must have one winner, and no read may return to an earlier generation.

use std::collections::{BTreeMap, BTreeSet};

use runtime::Entropy;

use crate::linearizability::Summary;

/// The value of one write. Its bytes begin with these numbers, and the rest follows from them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObjectValue {
    pub(crate) key: u64,
    /// Generation, from 1. A key without an object has the generation 0.
    pub(crate) generation: u64,
    /// Number that no other write of the run has.
    pub(crate) write: u64,
    pub(crate) size: u64,
}

impl ObjectValue {
    pub(crate) fn to_bytes(self) -> Vec<u8> {
        let mut bytes = [self.key, self.generation, self.write, self.size].map(u64::to_le_bytes).concat();
        // The length of the pattern is a prime, so that no two blocks of a value are equal.
        let mut pattern = [0; 251];
        Entropy::seeded(self.write).fill(&mut pattern);
        bytes.extend_from_slice(&pattern.repeat(self.size as usize / pattern.len() + 1));
        bytes.truncate(self.size as usize);
        bytes
    }

    /// Returns `None` if no write has these bytes.
    fn from_bytes(bytes: &[u8]) -> Option<ObjectValue> {
        let word = |at: usize| Some(u64::from_le_bytes(*bytes.get(8 * at..)?.first_chunk()?));
        let value = ObjectValue { key: word(0)?, generation: word(1)?, write: word(2)?, size: word(3)? };
        (value.size == bytes.len() as u64 && value.to_bytes() == bytes).then_some(value)
    }
}

/// Records the outcomes of all reads and writes in a run.
#[derive(Debug, Default)]
pub(crate) struct ObjectHistory {
    /// The value of each key and generation that was acknowledged or read.
    winners: BTreeMap<(u64, u64), ObjectValue>,
    /// Writes that must have had no effect.
    refused: BTreeSet<ObjectValue>,
    /// Writes whose condition has failed. Another write must have won their generation.
    losers: Vec<ObjectValue>,
    /// Paths of the temporary objects and multipart uploads that may still exist.
    pub(crate) leftovers: BTreeSet<String>,
    summary: Summary,
    violation: Option<String>,
}

impl ObjectHistory {
    /// Returns the newest value of a key that is known. A read that begins now must return it, or a later one.
    pub(crate) fn newest(&self, key: u64) -> Option<ObjectValue> {
        self.winners.range((key, 0)..(key + 1, 0)).next_back().map(|(_, value)| *value)
    }

    /// Records the answer to a read. `known` is the result of [`ObjectHistory::newest`] from before the read. Returns
    /// the generation that was read.
    pub(crate) fn read(&mut self, key: u64, known: Option<ObjectValue>, bytes: Option<&[u8]>) -> u64 {
        let value = bytes.and_then(ObjectValue::from_bytes).filter(|value| value.key == key);
        let generation = value.map_or(0, |value| value.generation);
        if bytes.is_some() && value.is_none() {
            self.fail(format!("a read of key {key} has returned bytes that nobody has written there"));
        } else if known.is_some_and(|known| generation < known.generation) {
            self.fail(format!("a read has returned generation {generation} after {known:?}"));
        }
        value.into_iter().for_each(|value| self.win(value));
        generation
    }

    /// Works like [`ObjectHistory::read`], for the bytes of a file from `offset` on. They must be values at their own offsets.
    pub(crate) fn read_appended(
        &mut self,
        key: u64,
        known: Option<ObjectValue>,
        mut offset: u64,
        mut bytes: &[u8],
    ) {
        let mut last = None;
        while !bytes.is_empty() {
            let size = bytes
                .get(24..)
                .and_then(|rest| rest.first_chunk())
                .map_or(0, |size| u64::from_le_bytes(*size));
            last = bytes.split_off(..size as usize);
            if self.read(key, None, last) != offset + 1 {
                return self
                    .fail(format!("the file {key} has bytes at {offset} that nobody has written there"));
            }
            offset += size;
        }
        self.read(key, known, last);
    }

    /// Records the status of the answer to a write, or its lack.
    pub(crate) fn write(&mut self, value: ObjectValue, status: Option<u16>) {
        match status {
            Some(200) => self.win(value),
            Some(412 | 503) => {
                self.summary.refused += 1;
                self.refused.insert(value);
                self.losers.extend((status == Some(412)).then_some(value));
            }
            None | Some(500) => self.summary.unknown += 1,
            Some(status) => self.fail(format!("the write of {value:?} has got the status {status}")),
        }
    }

    fn win(&mut self, value: ObjectValue) {
        self.summary.acknowledged += 1;
        let winner = *self.winners.entry((value.key, value.generation)).or_insert(value);
        if winner != value {
            self.fail(format!("both {winner:?} and {value:?} have met the same condition"));
        }
    }

    pub(crate) fn fail(&mut self, violation: String) {
        self.violation.get_or_insert(violation);
    }

    /// Returns the first violation. The caller must have read all keys after the last write.
    pub(crate) fn check(&self) -> Result<Summary, String> {
        self.violation.clone().map_or(Ok(()), Err)?;
        if let Some(value) = self.winners.values().find(|value| self.refused.contains(value)) {
            return Err(format!("the refused write of {value:?} has taken effect"));
        }
        match self.losers.iter().find(|value| !self.winners.contains_key(&(value.key, value.generation))) {
            Some(value) => Err(format!("the condition of {value:?} has failed without a reason")),
            None => Ok(self.summary),
        }
    }
}
