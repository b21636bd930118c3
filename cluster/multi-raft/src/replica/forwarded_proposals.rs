//! Forwards proposals to the leader, and repeats them until they are applied. Replicas apply each proposal only once.
//!
//! A forwarded proposal can be lost on its way, or together with the leader that received it. The follower therefore
//! repeats proposals, and replicas must recognise duplicates. So the context of each forwarded entry contains a
//! [`ProposalId`]: the id of the node that forwarded the proposal, the number of this node's start, the sequence number
//! of the proposal, and the lowest sequence number that the node still has no answer for.
//!
//! **Replicas apply the proposals of one start of a node in the order of their sequence numbers.** For each node, a
//! replica stores the sequence number of the last applied proposal ([`DedupEntry`]). A proposal with the same or a
//! lower number is a duplicate, and is skipped. A proposal after a gap is skipped as well, if the node still needs an
//! answer for a number in the gap. The node sees the skipped proposal in its own log, and sends all its proposals again
//! from the gap on (go-back-N, as in TCP without selective acknowledgements). So replicas store only two numbers per
//! node, however many proposals are in flight, and the proposals of a node keep their order even if messages are lost.
//! The alternative was to store the set of applied sequence numbers. Such a set grows with the number of proposals in
//! flight, and does not keep the order.
//!
//! The last applied sequence numbers are part of the state: they are written to the state machine's tree in the same
//! batch as the changes of the entry. Once a proposal from a later start of a node is applied, proposals from its
//! earlier starts are skipped, because the process that waited for their answers has ended.

use std::collections::{BTreeMap, VecDeque};

use api::Completion;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error, MemoryReservation, NodeId};

use crate::state_store::REPLICA_PREFIX;

/// Maximum number of proposals that are sent to the leader but not applied yet. Further proposals wait on this node
/// until they can be sent.
const SENT_MAX: usize = 1024;
/// Maximum size of the proposals in flight, in bytes. At this size, no further proposals are sent.
const SENT_BYTES_MAX: usize = 4 << 20;
/// Number of ticks without progress after which the proposals in flight are sent again: one second.
const REPEAT_AFTER_TICKS: u32 = 20;
/// Number of ticks after which a proposal without an answer fails: ten seconds. The proposal may still take effect.
pub(crate) const PATIENCE_TICKS: u32 = 200;

/// Identifies a forwarded proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalId {
    /// Node that forwards the proposal.
    pub origin: NodeId,
    /// Number of the node's start.
    pub incarnation: u64,
    /// Sequence number of the proposal within this start, counted from 1.
    pub number: u64,
    /// Lowest sequence number without an answer. The node needs no answers for lower numbers: these proposals were
    /// applied or have timed out.
    pub lowest: u64,
}

impl ProposalId {
    pub(crate) fn put(&self, out: &mut Encoder) {
        [self.origin.0, self.incarnation, self.number, self.lowest]
            .into_iter()
            .for_each(|part| out.varint(part));
    }

    pub(crate) fn take(reader: &mut Decoder<'_>) -> Result<ProposalId, DecodeError> {
        Ok(ProposalId {
            origin: NodeId(reader.varint("origin")?),
            incarnation: reader.varint("origin's incarnation")?,
            number: reader.varint("proposal number")?,
            lowest: reader.varint("lowest proposal")?,
        })
    }

    /// Encodes the id for the context of an entry.
    pub(crate) fn context(&self) -> Vec<u8> {
        let mut out = Encoder::with_capacity(16);
        self.put(&mut out);
        out.into_vec()
    }

    /// Decodes an id that [`ProposalId::context`] wrote.
    pub(crate) fn of_context(context: &[u8]) -> Result<ProposalId, DecodeError> {
        let mut reader = Decoder::new(context);
        let id = ProposalId::take(&mut reader)?;
        reader.end("proposal id")?;
        Ok(id)
    }
}

/// Result of comparing the sequence number of a proposal with that of the last applied proposal of the same node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SequenceCheck {
    /// The proposal is the next one and must be applied.
    Next,
    /// The proposal was already applied, or its node no longer needs an answer.
    Duplicate,
    /// An earlier proposal is missing.
    Gap,
}

/// The last applied proposal of a node: the number of the node's start, and the sequence number of the proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(crate) struct DedupEntry {
    start: u64,
    last: u64,
}

impl DedupEntry {
    fn compare(self, id: &ProposalId) -> SequenceCheck {
        let last = match id.incarnation.cmp(&self.start) {
            std::cmp::Ordering::Less => return SequenceCheck::Duplicate,
            std::cmp::Ordering::Equal => self.last,
            std::cmp::Ordering::Greater => 0,
        };
        match id.number {
            number if number <= last => SequenceCheck::Duplicate,
            number if number == last + 1 || id.lowest >= number => SequenceCheck::Next,
            _ => SequenceCheck::Gap,
        }
    }

    fn advance(&mut self, id: &ProposalId) {
        *self = DedupEntry { start: id.incarnation, last: id.number };
    }
}

/// Second byte of the keys of a stored [`DedupTable`], after [`REPLICA_PREFIX`].
const DEDUP_TABLES: u8 = 2;

/// Prefix of the keys under which the state machine's tree contains the [`DedupTable`].
pub(crate) const DEDUP_KEYS: [u8; 2] = [REPLICA_PREFIX, DEDUP_TABLES];

/// The last applied proposal of each node. A leader has a second table, which contains the last proposal of each node
/// that the leader has added to its log.
#[derive(Debug, Default)]
pub(crate) struct DedupTable {
    of: BTreeMap<NodeId, DedupEntry>,
    /// Nodes whose entries have changed since the last call of [`DedupTable::take_changed`].
    changed: Vec<NodeId>,
}

impl DedupTable {
    /// Creates the table from the keys and values that [`DedupTable::take_changed`] returned.
    pub(crate) fn load(stored: Vec<(Bytes, Bytes)>) -> Result<DedupTable, Error> {
        let mut dedup_table = DedupTable::default();
        for (key, value) in stored {
            let mut key = Decoder::new(&key[DEDUP_KEYS.len()..]);
            let node = NodeId(key.u64("applied proposal's node")?);
            let mut value = Decoder::new(&value);
            let entry = DedupEntry {
                start: value.varint("applied proposal's incarnation")?,
                last: value.varint("applied proposal's number")?,
            };
            dedup_table.of.insert(node, entry);
        }
        Ok(dedup_table)
    }

    /// Checks the sequence number of a proposal. If the proposal is the next one of its node, it becomes the last one
    /// in the table.
    pub(crate) fn check(&mut self, id: &ProposalId) -> SequenceCheck {
        let entry = self.of.entry(id.origin).or_default();
        let check = entry.compare(id);
        if check == SequenceCheck::Next {
            entry.advance(id);
            if !self.changed.contains(&id.origin) {
                self.changed.push(id.origin);
            }
        }
        check
    }

    /// Returns whether the proposal with this start and sequence number was applied, or can no longer be applied.
    pub(crate) fn is_applied(&self, origin: NodeId, start: u64, number: u64) -> bool {
        let DedupEntry { start: seen, last } = self.of.get(&origin).copied().unwrap_or_default();
        seen > start || (seen == start && last >= number)
    }

    /// Appends the changed entries of the table to `into`, as keys and values for the tree.
    pub(crate) fn take_changed(&mut self, into: &mut Vec<(Bytes, Bytes)>) {
        for node in self.changed.drain(..) {
            let mut key = Encoder::with_capacity(10);
            key.raw(&DEDUP_KEYS);
            key.u64(node.0);
            let entry = self.of[&node];
            let mut value = Encoder::with_capacity(8);
            value.varint(entry.start);
            value.varint(entry.last);
            into.push((key.into_vec().into(), value.into_vec().into()));
        }
    }

    pub(crate) fn clear(&mut self) {
        *self = DedupTable::default();
    }
}

/// A proposal that this node must forward or has forwarded, and that is not answered yet.
struct ForwardedProposal {
    number: u64,
    entry: Bytes,
    completion: Completion<Bytes>,
    /// Memory for the proposal, released when the proposal is answered.
    _room: MemoryReservation,
    age_ticks: u32,
    was_sent: bool,
}

/// The unanswered proposals that this node must forward or has forwarded.
pub(crate) struct ForwardedProposals {
    origin: NodeId,
    start: u64,
    next: u64,
    /// The proposals, in ascending order of their sequence numbers.
    waiting: VecDeque<ForwardedProposal>,
    /// Number of proposals in flight, which are the first elements of `waiting`.
    sent: usize,
    sent_bytes: usize,
    /// Number of ticks without progress: since a proposal was last applied, or since the first proposal in flight was
    /// sent.
    quiet_ticks: u32,
}

impl ForwardedProposals {
    pub(crate) fn new(origin: NodeId, start: u64) -> ForwardedProposals {
        let waiting = VecDeque::new();
        ForwardedProposals { origin, start, next: 1, waiting, sent: 0, sent_bytes: 0, quiet_ticks: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Adds a proposal. [`ForwardedProposals::send`] returns the proposal when it may be sent.
    pub(crate) fn push(
        &mut self,
        entry: Bytes,
        completion: Completion<Bytes>,
        reservation: MemoryReservation,
    ) {
        let number = self.next;
        self.next += 1;
        self.waiting.push_back(ForwardedProposal {
            number,
            entry,
            completion,
            _room: reservation,
            age_ticks: 0,
            was_sent: false,
        });
    }

    /// Returns the next proposal to send to the leader, if one may be sent.
    pub(crate) fn send(&mut self) -> Option<(ProposalId, Bytes)> {
        let lowest = self.waiting.front()?.number;
        if self.sent >= SENT_MAX || (self.sent > 0 && self.sent_bytes >= SENT_BYTES_MAX) {
            return None;
        }
        let proposal = self.waiting.get_mut(self.sent)?;
        proposal.was_sent = true;
        self.sent += 1;
        self.sent_bytes += proposal.entry.len();
        // Later proposals must not restart this timer. Otherwise a lost proposal would not be sent again in time.
        if self.sent == 1 {
            self.quiet_ticks = 0;
        }
        let id = ProposalId { origin: self.origin, incarnation: self.start, number: proposal.number, lowest };
        Some((id, proposal.entry.clone()))
    }

    /// Marks all proposals as not sent, so that they are sent again. The proposals in flight may be lost.
    pub(crate) fn send_again(&mut self) {
        (self.sent, self.sent_bytes, self.quiet_ticks) = (0, 0, 0);
    }

    /// Returns whether this node has forwarded the proposal since its last start.
    pub(crate) fn is_own(&self, id: &ProposalId) -> bool {
        id.origin == self.origin && id.incarnation == self.start
    }

    /// Notifies the caller of this node's proposal `number` that the proposal is about to be applied.
    pub(crate) fn announce(&self, number: u64) {
        let older = self.waiting.iter().take_while(|proposal| proposal.number < number).count();
        if let Some(proposal) = self.waiting.get(older).filter(|proposal| proposal.number == number) {
            proposal.completion.before_apply();
        }
    }

    /// Answers proposal `number` of this node, which this replica has applied.
    pub(crate) fn applied(&mut self, number: u64, result: Bytes) {
        if let Some(proposal) = self.pop_up_to(number) {
            proposal.completion.complete(Ok(result));
        }
    }

    /// Removes proposals whose changes are already in the state, although this replica has not applied them itself. The
    /// results of these proposals are unknown, so the callers get an uncertain outcome.
    pub(crate) fn overtaken(&mut self, dedup_table: &DedupTable) {
        while self
            .waiting
            .front()
            .is_some_and(|front| dedup_table.is_applied(self.origin, self.start, front.number))
        {
            self.pop_front(|_| ());
            self.quiet_ticks = 0;
        }
    }

    /// Removes the proposals up to `number`, and returns the one with this number. The results of the earlier proposals
    /// are unknown, so the callers get an uncertain outcome.
    fn pop_up_to(&mut self, number: u64) -> Option<ForwardedProposal> {
        loop {
            let front = self.waiting.front()?.number;
            if front > number {
                return None;
            }
            let mut found = None;
            self.pop_front(|proposal| found = Some(proposal));
            self.quiet_ticks = 0;
            if front == number {
                return found;
            }
        }
    }

    /// Removes the first proposal and passes it to `take`. If `take` drops the proposal, the caller gets an uncertain
    /// outcome.
    fn pop_front(&mut self, take: impl FnOnce(ForwardedProposal)) {
        let Some(proposal) = self.waiting.pop_front() else { return };
        if self.sent > 0 {
            self.sent -= 1;
            self.sent_bytes -= proposal.entry.len();
        }
        take(proposal);
    }

    /// Handles a clock tick. Fails proposals that are too old. If there was no progress for a second, all others are
    /// sent again.
    pub(crate) fn tick(&mut self) {
        self.waiting.iter_mut().for_each(|proposal| proposal.age_ticks += 1);
        while self.waiting.front().is_some_and(|front| front.age_ticks >= PATIENCE_TICKS) {
            self.pop_front(|proposal| {
                let error = if proposal.was_sent {
                    Error::uncertain(
                        "the forwarded proposal was not applied in time, but may still take effect",
                    )
                } else {
                    Error::busy("the group has no leader")
                };
                proposal.completion.complete(Err(error));
            });
        }
        self.quiet_ticks += 1;
        if self.sent > 0 && self.quiet_ticks >= REPEAT_AFTER_TICKS {
            self.send_again();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(start: u64, number: u64, lowest: u64) -> ProposalId {
        ProposalId { origin: NodeId(4), incarnation: start, number, lowest }
    }

    #[test]
    fn forwarded_proposals_are_applied_once_and_in_order() {
        let mut dedup_table = DedupTable::default();
        let mut check = |start, number, lowest| dedup_table.check(&id(start, number, lowest));
        assert_eq!(check(1, 1, 1), SequenceCheck::Next);
        assert_eq!(check(1, 1, 1), SequenceCheck::Duplicate);
        assert_eq!(check(1, 3, 1), SequenceCheck::Gap, "proposal 2 is missing");
        assert_eq!(check(1, 2, 2), SequenceCheck::Next);
        assert_eq!(check(1, 3, 2), SequenceCheck::Next);
        assert_eq!(check(1, 7, 7), SequenceCheck::Next, "4 to 6 were given up");
        assert_eq!(check(1, 5, 5), SequenceCheck::Duplicate, "proposal 7 was applied before");
        assert_eq!(check(2, 2, 1), SequenceCheck::Gap, "a new start begins with 1");
        assert_eq!(check(2, 1, 1), SequenceCheck::Next);
        assert_eq!(check(1, 8, 8), SequenceCheck::Duplicate, "this start has ended");
    }

    #[test]
    fn the_last_applied_proposals_can_be_stored_and_loaded() {
        let mut dedup_table = DedupTable::default();
        assert_eq!(dedup_table.check(&id(3, 1, 1)), SequenceCheck::Next);
        assert_eq!(dedup_table.check(&id(3, 2, 1)), SequenceCheck::Next);
        let mut stored = Vec::new();
        dedup_table.take_changed(&mut stored);
        assert_eq!(stored.len(), 1);
        let mut loaded = DedupTable::load(stored).expect("the stored entries are valid");
        assert!(loaded.is_applied(NodeId(4), 3, 2) && !loaded.is_applied(NodeId(4), 3, 3));
        assert_eq!(loaded.check(&id(3, 2, 1)), SequenceCheck::Duplicate);
    }

    #[test]
    fn a_context_round_trips() {
        assert_eq!(ProposalId::of_context(&id(7, 300, 299).context()), Ok(id(7, 300, 299)));
        assert!(ProposalId::of_context(b"").is_err());
    }
}
