//! Defines ranges, keys and transactions, and chooses those of a run.

use std::fmt;

use runtime::Entropy;

pub(crate) type Timestamp = u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RangeId(pub(crate) usize);

pub(crate) const RANGES: [RangeId; 3] = [RangeId(0), RangeId(1), RangeId(2)];
/// The range with the timestamp service and the outbox.
pub(crate) const FIRST_RANGE: RangeId = RANGES[0];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Key(pub(crate) usize);

/// All keys. The first and the last one are in the same range.
pub(crate) const KEYS: [Key; 4] = [Key(0), Key(1), Key(2), Key(3)];

impl Key {
    pub(crate) fn range(self) -> RangeId {
        RANGES[self.0 % RANGES.len()]
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TransactionId(pub(crate) usize);

/// The value of a key, which names its writer. `None` stands for the value before all transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Value(pub(crate) Option<TransactionId>);

/// One attempt of a transaction to commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Attempt {
    pub(crate) transaction: TransactionId,
    pub(crate) number: usize,
}

/// The program of one transaction. It reads all its keys, and each write stores the transaction's id.
#[derive(Clone, Debug)]
pub(crate) struct Program {
    /// The keys that it only reads.
    pub(crate) reads: Vec<Key>,
    pub(crate) writes: Vec<Key>,
    /// `true` if it adds a record to the outbox.
    pub(crate) has_record: bool,
    /// `true` if it moves to a newer snapshot before its commit.
    pub(crate) refreshes: bool,
    /// Any range may decide, even one of which the transaction uses no key.
    pub(crate) decider: RangeId,
}

impl Program {
    /// Chooses a program with the first `keys` keys, which has a record once in `record_odds` times.
    pub(crate) fn random(entropy: &Entropy, keys: usize, record_odds: u64) -> Program {
        let (mut reads, mut writes) = (Vec::new(), Vec::new());
        let is_reader = entropy.below(4) == 0;
        for key in &KEYS[..keys] {
            match entropy.below(3) {
                0 => {}
                1 if !is_reader => writes.push(*key),
                _ => reads.push(*key),
            }
        }
        let has_record = !is_reader && entropy.below(record_odds) == 0;
        let decider = KEYS[entropy.below(keys as u64) as usize].range();
        Program { reads, writes, has_record, refreshes: entropy.below(3) == 0, decider }
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = Key> {
        self.reads.iter().chain(&self.writes).copied()
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.writes.is_empty() || self.has_record
    }

    /// Returns the programs that do one thing less.
    pub(crate) fn simpler(&self) -> impl Iterator<Item = Program> {
        let without_key = |key: Key| {
            let others = |keys: &[Key]| keys.iter().copied().filter(|other| *other != key).collect();
            Program { reads: others(&self.reads), writes: others(&self.writes), ..self.clone() }
        };
        self.keys()
            .map(without_key)
            .chain(self.has_record.then(|| Program { has_record: false, ..self.clone() }))
            .chain(self.refreshes.then(|| Program { refreshes: false, ..self.clone() }))
    }

    /// Returns the ranges that must prepare.
    pub(crate) fn participants(&self) -> impl Iterator<Item = RangeId> {
        let is_used =
            |range| self.keys().any(|key| key.range() == range) || (self.has_record && range == FIRST_RANGE);
        RANGES.into_iter().filter(move |range| *range != self.decider && is_used(*range))
    }
}

impl fmt::Display for RangeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["A", "B", "C"][self.0])
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["a", "b", "c", "a2"][self.0])
    }
}

impl fmt::Display for TransactionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{}", self.0 + 1)
    }
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.transaction, "'".repeat(self.number))
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reads = self.reads.iter().map(|key| format!("reads {key}"));
        let parts = reads
            .chain(self.writes.iter().map(|key| format!("updates {key}")))
            .chain(self.has_record.then(|| "adds a record".to_owned()))
            .chain(self.has_changes().then(|| format!("and lets {} decide", self.decider)));
        let text = Vec::from_iter(parts).join(", ");
        f.write_str(if text.is_empty() { "uses no key" } else { &text })
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(writer) => write!(f, "the value of {writer}"),
            None => f.write_str("the first value"),
        }
    }
}
