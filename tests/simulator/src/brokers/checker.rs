//! Checks that consumers with `read_committed` see exactly the committed transactions, each whole, once and in order.

use crate::topics::PARTITIONS;

/// Position of a transaction in the history of all producers.
pub(super) type TransactionNumber = usize;

/// The outcome of a transaction, as its producer knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The producer has not asked for a commit.
    #[default]
    NotCommitted,
    Unknown,
    Committed,
}

/// A record that a consumer gives to its application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) transaction: TransactionNumber,
    pub(super) sequence: i32,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Effects {
    /// Number of records in each partition.
    records: [usize; PARTITIONS],
    has_offset: bool,
}

#[derive(Default)]
struct Transaction {
    outcome: Outcome,
    written: Effects,
    seen: Effects,
    /// Sequence number of the last record that was seen in each partition.
    sequences: [Option<i32>; PARTITIONS],
}

#[derive(Default)]
pub(super) struct Checker {
    transactions: Vec<Transaction>,
    /// For each offset that was read, its record, or `None` for a marker or a skipped batch.
    partitions: [Vec<Option<Record>>; PARTITIONS],
    high_watermarks: [usize; PARTITIONS],
    unexpected_error: Option<String>,
}

impl Checker {
    /// Returns the number of transactions so far.
    pub(super) fn count(&self) -> usize {
        self.transactions.len()
    }

    /// Returns the first offset of a partition that was not read yet.
    pub(super) fn position(&self, partition: usize) -> usize {
        self.partitions[partition].len()
    }

    /// Returns for each offset that was read whether it has a committed record.
    pub(super) fn records(&self, partition: usize) -> impl Iterator<Item = bool> {
        self.partitions[partition].iter().map(Option::is_some)
    }

    pub(super) fn begin(&mut self, records: [usize; PARTITIONS], has_offset: bool) -> TransactionNumber {
        self.transactions
            .push(Transaction { written: Effects { records, has_offset }, ..Default::default() });
        self.transactions.len() - 1
    }

    pub(super) fn set_outcome(&mut self, number: TransactionNumber, outcome: Outcome) {
        self.transactions[number].outcome = outcome;
    }

    /// Remembers an error that no correct client should get. It is reported last, because wrong data says more.
    pub(super) fn on_unexpected_error(&mut self, description: String) {
        self.unexpected_error.get_or_insert(description);
    }

    pub(super) fn on_high_watermark(&mut self, partition: usize, offset: usize) {
        self.high_watermarks[partition] = offset.max(self.high_watermarks[partition]);
    }

    /// Checks the offsets that a producer's group has before and after a transaction.
    pub(super) fn on_offset(
        &mut self,
        number: TransactionNumber,
        before: i64,
        after: i64,
    ) -> Result<(), String> {
        if after == number as i64 {
            self.transactions[number].seen.has_offset = true;
        } else if after != before {
            return Err(format!(
                "transaction {number} changes the offset of its group from {before} to {after}"
            ));
        }
        Ok(())
    }

    /// Checks what a consumer has found at an offset.
    pub(super) fn on_batch(
        &mut self,
        partition: usize,
        offset: usize,
        record: Option<Record>,
    ) -> Result<(), String> {
        let violation = |what: String| Err(format!("offset {offset} of partition {partition} {what}"));
        let read = &mut self.partitions[partition];
        match read.get(offset) {
            Some(earlier) if *earlier == record => return Ok(()),
            Some(earlier) => return violation(format!("has shown {earlier:?}, and now shows {record:?}")),
            None if offset > read.len() => {
                return violation(format!("is returned instead of {}", read.len()));
            }
            None => read.push(record),
        }
        let Some(Record { transaction: number, sequence }) = record else { return Ok(()) };
        let transaction = &mut self.transactions[number];
        if transaction.outcome == Outcome::NotCommitted {
            return violation(format!(
                "shows transaction {number}, whose producer has not asked for a commit"
            ));
        }
        if transaction.sequences[partition].replace(sequence) >= Some(sequence) {
            return violation(format!("repeats or reorders the records of transaction {number}"));
        }
        transaction.seen.records[partition] += 1;
        Ok(())
    }

    /// Checks the history after all producers have ended. Returns what consumers must still see, if there is anything.
    pub(super) fn check_end(&self) -> Result<Option<String>, String> {
        for (partition, end) in self.high_watermarks.iter().enumerate() {
            let position = self.position(partition);
            if position < *end {
                return Ok(Some(format!(
                    "the consumer of partition {partition} stays at offset {position} of {end}"
                )));
            }
        }
        for (number, Transaction { outcome, written, seen, .. }) in self.transactions.iter().enumerate() {
            let is_whole = seen == written && *outcome != Outcome::NotCommitted;
            let is_absent = *seen == Effects::default() && *outcome != Outcome::Committed;
            if !is_whole && !is_absent {
                return Ok(Some(format!(
                    "transaction {number} ({outcome:?}) has {written:?}, but consumers see {seen:?}"
                )));
            }
        }
        self.unexpected_error.clone().map_or(Ok(None), Err)
    }
}
