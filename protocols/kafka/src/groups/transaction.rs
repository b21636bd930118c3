//! Defines the replicated state of a transactional id, and the rules for its changes.
//!
//! ```text
//! Ended -- Add --> Open -- End, EndEpoch, TimeOut or Init --> Ending -- all markers are written: Finish --> Ended
//! ```

use std::collections::{BTreeMap, BTreeSet};

use core_types::MemoryShares;
use serde::{Deserialize, Serialize};

use super::{
    account::Account,
    records::{CommittedOffset, GROUP_BYTES, ITEM_BYTES, PartitionKey},
};
use crate::errors::ErrorCode;

/// Highest epoch that a producer gets. The marker that fences it needs one more.
const MAX_EPOCH: i16 = i16::MAX - 1;
/// Maximum memory of one transaction, in bytes. Its record must fit into the state store.
const MAX_BYTES: usize = 4 << 20;
/// Maximum number of partitions of one transaction, for the same reason. Only deleted topics let it have that many.
const MAX_PARTITIONS: usize = 150_000;
/// Memory of a transaction without its name, partitions and offsets, and that of one partition.
const BASE_BYTES: usize = 4 * ITEM_BYTES;
const PARTITION_BYTES: usize = ITEM_BYTES / 8;
/// Time after which an unused transactional id is forgotten, in milliseconds: a week, as in Kafka.
const EXPIRY_MS: u64 = 7 * 86_400_000;

/// Kafka's names for the stages of a transaction. The last two do not occur here.
pub(crate) const TRANSACTION_STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareAbort",
    "PrepareCommit",
    "CompleteAbort",
    "CompleteCommit",
    "Dead",
    "PrepareEpochFence",
];

/// What operators see of a transactional id.
pub(crate) struct TransactionSummary {
    pub(crate) status: TransactionStatus,
    pub(crate) state: &'static str,
    pub(crate) timeout_ms: u64,
    /// Time at which the open transaction has begun, in milliseconds since 1970.
    pub(crate) started_ms: Option<u64>,
}

/// The offsets of a transaction, for each consumer group.
pub(super) type PendingOffsets = BTreeMap<String, Vec<(PartitionKey, CommittedOffset)>>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Producer {
    pub(crate) id: i64,
    pub(crate) epoch: i16,
}

impl Producer {
    /// Returns whether the epochs of the id are used up, so that only markers may have this one.
    pub(crate) fn is_exhausted(self) -> bool {
        self.epoch > MAX_EPOCH
    }
}

/// The present producer of a transactional id, and the number of its last transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TransactionStatus {
    pub(crate) producer: Producer,
    pub(crate) number: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stage {
    /// The present producer has not begun a transaction.
    #[default]
    Unused,
    Open,
    /// The outcome is decided, and some partitions may lack their markers.
    Ending {
        is_committed: bool,
    },
    Ended {
        is_committed: bool,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum TransactionChange {
    /// Fences the present producer. `known` is set if this producer itself wants a new epoch. `new_id` is used if the
    /// transactional id is new, or if its epochs are used up.
    Init { new_id: i64, timeout_ms: u64, known: Option<Producer> },
    /// Opens a transaction unless one is open, and adds partitions to it.
    Add { producer: Producer, partitions: BTreeSet<PartitionKey> },
    /// Adds offsets that count when the transaction commits. Fails if the group has a later generation than this one.
    AddOffsets {
        producer: Producer,
        group_id: String,
        generation: Option<i32>,
        offsets: Vec<(PartitionKey, CommittedOffset)>,
    },
    /// Ends a transaction of version 1. The producer keeps its epoch, so a late copy would end its next transaction.
    End { producer: Producer, is_committed: bool },
    /// Ends a transaction of version 2, and raises the epoch. If the epochs are then used up, the change must be
    /// repeated: the producer gets `new_id` only after the markers, which need the old id.
    EndEpoch { producer: Producer, is_committed: bool, new_id: i64 },
    /// Aborts the transaction with this number if it is still open, and fences its producer.
    TimeOut { number: u64 },
    /// Says that all markers of the transaction with this number are written.
    Finish { number: u64 },
    /// Forgets the transactional id if it has not been used for long.
    Expire,
}

/// The state of a transactional id.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Transaction {
    pub(super) status: TransactionStatus,
    /// A producer that may still ask for the present epoch: it has timed out, or may have missed the answer to
    /// `Init` or `EndEpoch`.
    predecessor: Option<Producer>,
    pub(super) stage: Stage,
    pub(super) partitions: BTreeSet<PartitionKey>,
    /// The caller of [`Transaction::apply`] takes these offsets when the transaction is no longer open.
    pub(super) offsets: PendingOffsets,
    timeout_ms: u64,
    /// Time of the last change of the stage or the producer, in milliseconds since 1970.
    changed_ms: u64,
    #[serde(default)]
    pub(super) account: Account,
}

impl Transaction {
    /// Returns the state of a new transactional id. Its first change must be [`TransactionChange::Init`].
    pub(super) fn unassigned() -> Transaction {
        Transaction {
            status: TransactionStatus { producer: Producer { id: -1, epoch: MAX_EPOCH }, number: 0 },
            ..Default::default()
        }
    }

    pub(super) fn is_active(&self) -> bool {
        matches!(self.stage, Stage::Open | Stage::Ending { .. })
    }

    /// Returns whether the transaction must be aborted. If the clock was set back since it began, its age is unknown.
    pub(super) fn has_timed_out(&self, now_ms: u64) -> bool {
        let earliest_ms =
            self.changed_ms.saturating_sub(self.timeout_ms + runtime::CLOCK_DIFFERENCE_MAX_US / 1_000);
        self.stage == Stage::Open && !(earliest_ms..=self.changed_ms + self.timeout_ms).contains(&now_ms)
    }

    pub(super) fn describe(&self) -> TransactionSummary {
        let state = TRANSACTION_STATES[match self.stage {
            Stage::Unused => 0,
            Stage::Open => 1,
            Stage::Ending { is_committed } => 2 + usize::from(is_committed),
            Stage::Ended { is_committed } => 4 + usize::from(is_committed),
        }];
        let started_ms = (self.stage == Stage::Open).then_some(self.changed_ms);
        TransactionSummary { status: self.status, state, timeout_ms: self.timeout_ms, started_ms }
    }

    /// Returns whether the record can be deleted.
    pub(super) fn has_expired(&self, now_ms: u64) -> bool {
        self.status.producer.id < 0 || (!self.is_active() && now_ms > self.changed_ms + EXPIRY_MS)
    }

    /// Returns a bound for the size of the record.
    pub(super) fn record_bytes(&self) -> usize {
        let offsets = self.offsets.values().flatten().map(|(_, offset)| offset.memory_bytes());
        let groups = self.offsets.keys().map(|id| ITEM_BYTES + id.len());
        ITEM_BYTES + self.partitions.len() * PARTITION_BYTES + offsets.chain(groups).sum::<usize>()
    }

    /// Updates the account after a change by `user`. It includes the groups that the commit may create.
    pub(super) fn count(&mut self, id: &str, user: Option<&str>, shares: &MemoryShares) {
        let bytes = BASE_BYTES + id.len() + self.record_bytes() + GROUP_BYTES * self.offsets.len();
        self.account.set(shares, user, bytes);
    }

    /// Returns about the memory that a change adds to a transaction, which may not exist yet.
    pub(super) fn growth(stored: Option<&Transaction>, id: &str, change: &TransactionChange) -> usize {
        match (stored, change) {
            (None, TransactionChange::Init { .. }) => BASE_BYTES + id.len(),
            (_, TransactionChange::Add { partitions, .. }) => {
                stored.map_or(partitions.len(), |stored| stored.count_new(partitions)) * PARTITION_BYTES
            }
            (_, TransactionChange::AddOffsets { group_id, offsets, .. }) => {
                let offsets: usize = offsets.iter().map(|(_, offset)| offset.memory_bytes()).sum();
                GROUP_BYTES + group_id.len() + offsets
            }
            _ => 0,
        }
    }

    fn count_new(&self, partitions: &BTreeSet<PartitionKey>) -> usize {
        partitions.iter().filter(|key| !self.partitions.contains(key)).count()
    }

    /// Returns a value that differs after each change, unless the change has only added offsets.
    pub(super) fn summary(&self) -> impl Eq + use<> {
        (self.status, self.predecessor, self.stage, self.partitions.len(), self.timeout_ms, self.changed_ms)
    }

    /// Applies a change. Even after an error, the state may have changed.
    pub(super) fn apply(&mut self, change: TransactionChange, now_ms: u64) -> Result<(), ErrorCode> {
        match change {
            TransactionChange::Init { new_id, timeout_ms, known } => {
                self.init(new_id, timeout_ms, known, now_ms)?
            }
            TransactionChange::Add { producer, partitions } => {
                self.check(producer)?;
                match self.stage {
                    Stage::Open if self.partitions.len() + self.count_new(&partitions) > MAX_PARTITIONS => {
                        return Err(ErrorCode::PolicyViolation);
                    }
                    Stage::Open => {}
                    Stage::Ending { .. } => return Err(ErrorCode::ConcurrentTransactions),
                    Stage::Unused | Stage::Ended { .. } => {
                        (self.status.number, self.predecessor) = (self.status.number + 1, None);
                        (self.stage, self.changed_ms) = (Stage::Open, now_ms);
                    }
                }
                self.partitions.extend(partitions);
            }
            TransactionChange::AddOffsets { producer, group_id, offsets, .. } => {
                self.add_offsets(producer, group_id, offsets)?
            }
            TransactionChange::End { producer, is_committed } => {
                self.check(producer)?;
                match self.stage {
                    Stage::Open => self.decide(is_committed, now_ms),
                    Stage::Ending { is_committed: was } | Stage::Ended { is_committed: was }
                        if was == is_committed => {}
                    _ => return Err(ErrorCode::InvalidTxnState),
                }
            }
            TransactionChange::EndEpoch { producer, is_committed, new_id } => {
                if self.predecessor != Some(producer) {
                    return self.end_epoch(producer, is_committed, now_ms);
                }
                self.repeat_end(is_committed, new_id)?;
            }
            TransactionChange::TimeOut { number }
                if (number, self.stage) == (self.status.number, Stage::Open) =>
            {
                self.fence(Some(self.status.producer), now_ms);
            }
            TransactionChange::Finish { number } if number == self.status.number => {
                if let Stage::Ending { is_committed } = self.stage {
                    (self.stage, self.partitions) = (Stage::Ended { is_committed }, BTreeSet::new());
                }
            }
            TransactionChange::TimeOut { .. }
            | TransactionChange::Finish { .. }
            | TransactionChange::Expire => {}
        }
        Ok(())
    }

    /// Aborts the open transaction and uses up the epochs of the producer id, because the cluster was restored.
    ///
    /// After the restore point, the old cluster may have issued higher producer epochs. So this method fences all
    /// epochs, and the next producer gets a new id.
    pub(super) fn retire_producer(&mut self, now_ms: u64) {
        (self.status.producer.epoch, self.predecessor) = (MAX_EPOCH + 1, None);
        if self.stage == Stage::Open {
            self.decide(false, now_ms);
        }
    }

    fn check(&self, producer: Producer) -> Result<(), ErrorCode> {
        match self.status.producer {
            present if present.id != producer.id || present.id < 0 => {
                Err(ErrorCode::InvalidProducerIdMapping)
            }
            present if present.epoch != producer.epoch || present.is_exhausted() => {
                Err(ErrorCode::ProducerFenced)
            }
            _ => Ok(()),
        }
    }

    fn init(
        &mut self,
        new_id: i64,
        timeout_ms: u64,
        known: Option<Producer>,
        now_ms: u64,
    ) -> Result<(), ErrorCode> {
        let present = self.status.producer;
        let is_repeated = known.is_some() && known == self.predecessor;
        if known.is_some_and(|known| known != present && present.id >= 0) && !is_repeated {
            return Err(ErrorCode::ProducerFenced);
        }
        if self.stage == Stage::Open {
            self.fence(known, now_ms);
        }
        if self.is_active() {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        let epoch = present.epoch.saturating_add((!is_repeated).into());
        self.status.producer =
            if epoch > MAX_EPOCH { Producer { id: new_id, epoch: 0 } } else { Producer { epoch, ..present } };
        (self.predecessor, self.stage, self.timeout_ms, self.changed_ms) =
            (known, Stage::Unused, timeout_ms, now_ms);
        Ok(())
    }

    fn add_offsets(
        &mut self,
        producer: Producer,
        group_id: String,
        mut offsets: Vec<(PartitionKey, CommittedOffset)>,
    ) -> Result<(), ErrorCode> {
        self.check(producer)?;
        if self.stage != Stage::Open {
            return Err(ErrorCode::InvalidTxnState);
        }
        let new_bytes: usize = offsets.iter().map(|(_, offset)| offset.memory_bytes()).sum();
        if self.record_bytes() + new_bytes > MAX_BYTES {
            return Err(ErrorCode::InvalidCommitOffsetSize);
        }
        let replaced: BTreeSet<PartitionKey> = offsets.iter().map(|(key, _)| *key).collect();
        let pending = self.offsets.entry(group_id).or_default();
        pending.retain(|(key, _)| !replaced.contains(key));
        pending.append(&mut offsets);
        Ok(())
    }

    fn end_epoch(&mut self, producer: Producer, is_committed: bool, now_ms: u64) -> Result<(), ErrorCode> {
        self.check(producer)?;
        match self.stage {
            Stage::Open => self.decide(is_committed, now_ms),
            Stage::Ending { .. } => return Err(ErrorCode::ConcurrentTransactions),
            _ if is_committed => return Err(ErrorCode::InvalidTxnState),
            // No request of the transaction has arrived. The next epoch fences those that are still on their way.
            Stage::Unused | Stage::Ended { .. } => {
                (self.stage, self.changed_ms) = (Stage::Ended { is_committed }, now_ms);
            }
        }
        (self.status.producer.epoch, self.predecessor) = (producer.epoch + 1, Some(producer));
        Ok(())
    }

    /// Confirms the last outcome to the predecessor. So a producer that has timed out can abort, and then continue.
    fn repeat_end(&mut self, is_committed: bool, new_id: i64) -> Result<(), ErrorCode> {
        match self.stage {
            Stage::Ending { is_committed: was } | Stage::Ended { is_committed: was }
                if was == is_committed => {}
            Stage::Ending { is_committed: true } | Stage::Ended { is_committed: true } => {
                return Err(ErrorCode::InvalidTxnState);
            }
            _ => return Err(ErrorCode::ProducerFenced),
        }
        if self.status.producer.is_exhausted() {
            if self.is_active() {
                return Err(ErrorCode::ConcurrentTransactions);
            }
            self.status.producer = Producer { id: new_id, epoch: 0 };
        }
        Ok(())
    }

    /// Aborts the open transaction with a higher epoch, so that its producer can write no more.
    fn fence(&mut self, predecessor: Option<Producer>, now_ms: u64) {
        self.status.producer.epoch += 1;
        self.predecessor = predecessor;
        self.decide(false, now_ms);
    }

    fn decide(&mut self, is_committed: bool, now_ms: u64) {
        (self.stage, self.changed_ms) = (Stage::Ending { is_committed }, now_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::{TransactionChange::*, *};
    use ErrorCode::{ConcurrentTransactions, InvalidProducerIdMapping, InvalidTxnState, ProducerFenced};

    fn producer(epoch: i16) -> Producer {
        Producer { id: 7, epoch }
    }

    fn init(known: Option<i16>) -> TransactionChange {
        Init { new_id: 7, timeout_ms: 10, known: known.map(producer) }
    }

    fn add(epoch: i16) -> TransactionChange {
        Add { producer: producer(epoch), partitions: [(1, 0)].into() }
    }

    fn end(epoch: i16, is_committed: bool) -> TransactionChange {
        End { producer: producer(epoch), is_committed }
    }

    fn end_epoch(epoch: i16, is_committed: bool) -> TransactionChange {
        EndEpoch { producer: producer(epoch), is_committed, new_id: 8 }
    }

    /// Applies changes, and compares the epoch or the error after each.
    fn expect<const N: usize>(
        transaction: &mut Transaction,
        steps: [(TransactionChange, Result<i16, ErrorCode>); N],
    ) {
        for (line, (change, result)) in steps.into_iter().enumerate() {
            let epoch = transaction.apply(change, 0).map(|()| transaction.status.producer.epoch);
            assert_eq!(epoch, result, "line {line}");
        }
    }

    #[test]
    fn a_transaction_times_out_also_if_the_clock_was_set_back() {
        let mut transaction = Transaction::unassigned();
        [init(None), add(0)]
            .into_iter()
            .for_each(|change| assert_eq!(transaction.apply(change, 60_000), Ok(())));
        let times_ms = [49_989, 49_990, 60_010, 60_011];
        assert_eq!(times_ms.map(|now_ms| transaction.has_timed_out(now_ms)), [true, false, false, true]);
    }

    #[test]
    fn requests_may_be_repeated_and_old_producers_are_fenced() {
        let steps = [
            (add(0), Err(InvalidProducerIdMapping)),
            (init(None), Ok(0)),
            (end(0, true), Err(InvalidTxnState)),
            (add(0), Ok(0)),
            (end(0, true), Ok(0)),
            (add(0), Err(ConcurrentTransactions)),
            (Finish { number: 1 }, Ok(0)),
            (end(0, true), Ok(0)),
            (end(0, false), Err(InvalidTxnState)),
            // A timeout of the previous transaction comes too late. Then a second producer starts.
            (add(0), Ok(0)),
            (TimeOut { number: 1 }, Ok(0)),
            (init(None), Err(ConcurrentTransactions)),
            (end(0, true), Err(ProducerFenced)),
            (Finish { number: 2 }, Ok(1)),
            (init(Some(0)), Err(ProducerFenced)),
            (init(None), Ok(2)),
            // A producer that has timed out may ask for its new epoch, also twice.
            (add(2), Ok(2)),
            (TimeOut { number: 3 }, Ok(3)),
            (Finish { number: 3 }, Ok(3)),
            (add(2), Err(ProducerFenced)),
            (init(Some(2)), Ok(3)),
            (init(Some(2)), Ok(3)),
            (init(Some(3)), Ok(4)),
        ];
        expect(&mut Transaction::unassigned(), steps);
    }

    #[test]
    fn a_request_of_version_2_never_changes_a_later_transaction() {
        let steps = [
            (init(None), Ok(0)),
            (end_epoch(0, true), Err(InvalidTxnState)),
            (add(0), Ok(0)),
            (end_epoch(0, true), Ok(1)),
            (end_epoch(0, true), Ok(1)),
            (end_epoch(1, false), Err(ConcurrentTransactions)),
            (Finish { number: 1 }, Ok(1)),
            (end_epoch(0, true), Ok(1)),
            (end_epoch(0, false), Err(InvalidTxnState)),
            (add(0), Err(ProducerFenced)),
            (add(1), Ok(1)),
            (end_epoch(0, true), Err(ProducerFenced)),
            // After a timeout, the producer can only abort.
            (TimeOut { number: 2 }, Ok(2)),
            (end_epoch(1, true), Err(ProducerFenced)),
            (end_epoch(1, false), Ok(2)),
            (Finish { number: 2 }, Ok(2)),
            // An abort arrives before the first batch.
            (end_epoch(2, false), Ok(3)),
            (end_epoch(2, false), Ok(3)),
            (add(2), Err(ProducerFenced)),
            // A producer that another one has fenced does not get the new epoch.
            (add(3), Ok(3)),
            (init(None), Err(ConcurrentTransactions)),
            (end_epoch(3, false), Err(ProducerFenced)),
            (Finish { number: 3 }, Ok(4)),
            (init(None), Ok(5)),
            (end_epoch(4, false), Err(ProducerFenced)),
        ];
        expect(&mut Transaction::unassigned(), steps);
    }

    #[test]
    fn the_end_of_the_last_epoch_gives_one_new_id_after_the_markers() {
        let mut transaction = Transaction::default();
        transaction.status.producer = producer(MAX_EPOCH);
        let steps = [
            (add(MAX_EPOCH), Ok(MAX_EPOCH)),
            (end_epoch(MAX_EPOCH, true), Ok(i16::MAX)),
            (end_epoch(MAX_EPOCH, true), Err(ConcurrentTransactions)),
            (Finish { number: 1 }, Ok(i16::MAX)),
            (end_epoch(i16::MAX, false), Err(ProducerFenced)),
            (end_epoch(MAX_EPOCH, true), Ok(0)),
            (EndEpoch { producer: producer(MAX_EPOCH), is_committed: true, new_id: 9 }, Ok(0)),
            (add(0), Err(InvalidProducerIdMapping)),
        ];
        expect(&mut transaction, steps);
        assert_eq!(transaction.status.producer, Producer { id: 8, epoch: 0 });
    }

    #[test]
    fn no_producer_of_the_old_cluster_continues_after_a_restoration() {
        let history = [init(None), init(Some(0)), add(1), end(1, true), Finish { number: 1 }];
        let (aborting, committing) =
            (Stage::Ending { is_committed: false }, Stage::Ending { is_committed: true });
        let stages =
            [Stage::Unused, Stage::Unused, aborting, committing, Stage::Ended { is_committed: true }];
        for (last, stage) in stages.into_iter().enumerate() {
            let mut transaction = Transaction::unassigned();
            assert!(history[..=last].iter().all(|change| transaction.apply(change.clone(), 0).is_ok()));
            transaction.retire_producer(0);
            assert_eq!(transaction.stage, stage);
            let old_requests = || {
                (0..4).flat_map(|epoch| {
                    [add(epoch), end(epoch, true), end_epoch(epoch, false), init(Some(epoch))]
                })
            };
            for change in old_requests() {
                assert_eq!(transaction.apply(change, 0), Err(ErrorCode::ProducerFenced));
            }
            for change in [Finish { number: 1 }, Init { new_id: 8, timeout_ms: 1, known: None }] {
                assert!(transaction.apply(change, 0).is_ok());
            }
            assert_eq!(transaction.status.producer, Producer { id: 8, epoch: 0 });
            assert!(old_requests().all(|change| transaction.apply(change, 0).is_err()));
        }
    }

    #[test]
    fn a_producer_gets_a_new_id_when_its_epochs_are_used_up() {
        let mut transaction = Transaction::default();
        transaction.status.producer = producer(MAX_EPOCH);
        for change in [add(MAX_EPOCH), TimeOut { number: 1 }, Finish { number: 1 }] {
            assert!(transaction.apply(change, 0).is_ok());
        }
        assert!(
            transaction.apply(Init { new_id: 8, timeout_ms: 1, known: Some(producer(MAX_EPOCH)) }, 0).is_ok()
        );
        assert_eq!(transaction.status.producer, Producer { id: 8, epoch: 0 });
    }
}
