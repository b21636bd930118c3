//! Defines the log entries of a range, and their results.

use api::{Proposal, StateChanges};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

pub(crate) use crate::formats::entry_parts::{MAX_TIME_US, Span, Write, contains};
use crate::formats::{
    records::{
        AttemptId, Authority, CURRENT, KeyChange, MAX_KEY_BYTES, MAX_VALUE_BYTES, PREFIXES, PrefixState,
        QueuePosition, RangeId, TransactionId, Version,
    },
    timestamp_fields::{TimestampField, check_fields, possible_keys},
};

/// Commits the part of a transaction that is in one range, unless a commit after `checked_at` conflicts with it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Commit<'a> {
    pub(crate) attempt: AttemptId,
    /// Wall time of the proposer.
    pub(crate) time_us: u64,
    /// Timestamp up to which the proposer has found no conflict.
    pub(crate) checked_at: u64,
    pub(crate) unchanged: Vec<Span<&'a [u8]>>,
    pub(crate) not_deleted: Vec<Span<&'a [u8]>>,
    /// Changes in ascending order of their keys, except those under `created`.
    pub(crate) writes: Vec<Write<'a>>,
    /// Pairs of a key in `writes` and a field that gets the commit timestamp, in ascending order.
    pub(crate) fields: Vec<(&'a [u8], TimestampField)>,
    /// New prefixes, each with the number of its `Load` entries.
    pub(crate) created: Vec<(&'a [u8], u64)>,
    /// Keys and values under `created` that no `Load` entry has written.
    pub(crate) new_keys: Vec<(&'a [u8], &'a [u8])>,
    pub(crate) dropped: Vec<&'a [u8]>,
    /// Values for the ends of queues, in order, each after the name of its queue.
    pub(crate) enqueued: Vec<(&'a [u8], &'a [u8])>,
    /// The other ranges, which have prepared their parts.
    pub(crate) participants: Vec<RangeId>,
    /// Set in all parts of a split, which have no other content.
    pub(crate) split: Option<Split<'a>>,
    /// `true` if this prepared part has no `writes`, because `Extend` entries bring them.
    pub(crate) is_large: bool,
    /// The request for the [deciding group](api::DecidingGroup). Only the prepared part of the first range has one.
    pub(crate) request: Option<&'a [u8]>,
}

/// Gives the keys of the range `parent` from `key` on to the range `child`, which has imported them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Split<'a> {
    pub(crate) parent: RangeId,
    pub(crate) child: RangeId,
    pub(crate) key: &'a [u8],
    /// The [end](crate::ranges::Range::end) of the parent before the split.
    pub(crate) end: &'a [u8],
    /// Number of the `Import` entries that the child has applied.
    pub(crate) imports: u64,
    /// [Size](crate::formats::records::Progress::bytes) of the keys that move.
    pub(crate) bytes: u64,
}

impl<'a> Split<'a> {
    fn encode(&self, out: &mut Encoder) {
        [self.parent, self.child].iter().for_each(|range| range.encode(out));
        put_pair(out, &(self.key, self.end));
        out.varint(self.imports);
        out.u64(self.bytes);
    }

    fn decode(reader: &mut Decoder<'a>) -> Result<Split<'a>, DecodeError> {
        Ok(Split {
            parent: RangeId::decode(reader)?,
            child: RangeId::decode(reader)?,
            key: take_key(reader)?,
            end: take_key(reader)?,
            imports: reader.varint("imports")?,
            bytes: take_time(reader)?,
        })
    }
}

impl<'a> Commit<'a> {
    fn encode(&self, out: &mut Encoder) {
        self.attempt.encode(out);
        out.u64(self.time_us);
        out.u64(self.checked_at);
        for spans in [&self.unchanged, &self.not_deleted] {
            out.list(spans, |out, span| put_pair(out, &(span.from, span.to)));
        }
        out.list(&self.writes, put_write);
        out.list(&self.created, |out, (prefix, parts)| {
            out.bytes(prefix);
            out.varint(*parts);
        });
        out.list(&self.new_keys, put_pair);
        out.list(&self.dropped, |out, prefix| out.bytes(prefix));
        out.list(&self.enqueued, put_pair);
        out.list(&self.participants, |out, range| range.encode(out));
        out.option(self.split.as_ref(), |out, split| split.encode(out));
        out.u8(self.is_large.into());
        out.option(self.request.as_ref(), |out, request| out.bytes(request));
        out.list(&self.fields, |out, (key, field)| {
            out.bytes(key);
            field.encode(out);
        });
    }

    fn decode(reader: &mut Decoder<'a>) -> Result<Commit<'a>, DecodeError> {
        let commit = Commit {
            attempt: AttemptId::decode(reader)?,
            time_us: take_time(reader)?,
            checked_at: take_time(reader)?,
            unchanged: take_spans(reader)?,
            not_deleted: take_spans(reader)?,
            writes: take_writes(reader)?,
            created: reader.list("prefixes", |reader| Ok((take_key(reader)?, reader.varint("parts")?)))?,
            new_keys: take_pairs(reader)?,
            dropped: reader.list("prefixes", take_key)?,
            enqueued: take_pairs(reader)?,
            participants: reader.list("ranges", RangeId::decode)?,
            split: reader.option("split", Split::decode)?,
            is_large: reader.u8("size")? != 0,
            request: reader.option("request", |reader| reader.bytes("request"))?,
            fields: reader
                .list("fields", |reader| Ok((take_key(reader)?, TimestampField::decode(reader)?)))?,
        };
        check_fields(&commit.fields, &commit.writes).map(|()| commit)
    }

    /// Returns whether the part checks or changes `bound`, or a higher key.
    pub(crate) fn reaches(&self, bound: &[u8]) -> bool {
        let mut prefixes = self.created.iter().map(|(prefix, _)| prefix).chain(&self.dropped);
        self.writes.last().is_some_and(|(key, _)| *key >= bound)
            || [&self.unchanged, &self.not_deleted]
                .iter()
                .any(|spans| spans.last().is_some_and(|span| !span.is_before(bound)))
            || prefixes.any(|prefix| *prefix >= bound || bound.starts_with(prefix))
            || possible_keys(&self.fields, self.checked_at).last().is_some_and(|span| !span.is_before(bound))
    }

    /// Returns whether a commit of another transaction with `change` conflicts with this part.
    pub(crate) fn conflicts_with(&self, change: KeyChange<'_>) -> bool {
        self.writes_key(change.key) || self.forbids(change)
    }

    pub(crate) fn writes_key(&self, key: &[u8]) -> bool {
        self.writes.binary_search_by(|(written, _)| (*written).cmp(key)).is_ok()
    }

    pub(crate) fn forbids(&self, change: KeyChange<'_>) -> bool {
        contains(&self.unchanged, change.key)
            || (change.is_deletion && contains(&self.not_deleted, change.key))
    }
}

/// Writes keys under a new prefix, before the commit that makes the prefix known.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Load<'a> {
    pub(crate) transaction: TransactionId,
    /// Wall time of the proposer.
    pub(crate) time_us: u64,
    /// A timestamp before the commit of the transaction.
    pub(crate) checked_at: u64,
    pub(crate) prefix: &'a [u8],
    /// Number of earlier entries for this prefix.
    pub(crate) part: u64,
    pub(crate) new_keys: Vec<(&'a [u8], &'a [u8])>,
}

/// Copies records into a range that is not in use yet. The part 0 removes those of earlier importers instead.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Import<'a> {
    pub(crate) importer: TransactionId,
    /// Number of the importer's earlier entries that were `Done`.
    pub(crate) part: u64,
    /// Current versions and states of prefixes, with the keys of their records.
    pub(crate) records: Vec<Write<'a>>,
}

/// Removes a limited amount of garbage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Collect {
    /// The history up to this timestamp is garbage.
    pub(crate) history_until: u64,
    /// A load whose last entry is not later than this time was abandoned.
    pub(crate) loads_until_us: u64,
    /// Number of keys after which the step ends.
    pub(crate) keys: u32,
}

/// An entry of the log.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Entry<'a> {
    Commit(Commit<'a>),
    /// Returns the result of the commit with this `attempt` and `checked_at`, or makes that commit
    /// impossible.
    Outcome {
        attempt: AttemptId,
        time_us: u64,
        checked_at: u64,
    },
    Load(Load<'a>),
    Collect(Collect),
    /// Removes a limited number of values from queues, each up to a position. The names ascend.
    Dequeue(Vec<(&'a [u8], QueuePosition)>),
    /// Checks and locks a part, which the range `decider` commits or aborts. The part has no `new_keys`, and
    /// `enqueued` only with a `request`.
    Prepare {
        decider: RangeId,
        part: Commit<'a>,
    },
    /// Checks and locks further `writes` of a large part, as intents. They follow all keys of the `number` earlier entries.
    Extend {
        number: u64,
        part: Commit<'a>,
    },
    /// Says that the coordinator of a large part is still at work.
    Renew(AttemptId),
    /// Ends a pending decision with the answer of the deciding group. It needs a timestamp.
    Resolve {
        attempt: AttemptId,
        time_us: u64,
        has_committed: bool,
    },
    /// Commits a prepared part, or the first intents of a large one.
    Finish {
        attempt: AttemptId,
        timestamp: u64,
    },
    /// Removes a prepared part, or the first intents of a large one.
    Withdraw(AttemptId),
    /// Says that all ranges have finished these decisions. It needs a [`Stamp`] that was issued after that.
    Release(Vec<AttemptId>),
    /// Begins this [epoch](crate::formats::records::Authority::epoch), if it is the next one.
    TakeOver(u64),
    /// Raises the bound, unless another epoch has begun.
    RaiseBound(Authority),
    Import(Import<'a>),
    /// Sets the bounds that the first range had for this one at a timestamp. They differ only if a range has lost commits.
    Adopt {
        start: &'a [u8],
        end: &'a [u8],
        timestamp: u64,
    },
}

/// The timestamp that a leader has chosen for a `Commit`, an `Outcome`, a `Resolve` or a `Release`. It precedes the entry in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) epoch: u64,
    pub(crate) timestamp: u64,
}

impl Stamp {
    const KIND: u8 = 0;

    pub(crate) fn before(self, entry: &[u8]) -> Bytes {
        [&[Stamp::KIND][..], &self.epoch.to_le_bytes(), &self.timestamp.to_le_bytes(), entry].concat().into()
    }

    /// Returns the stamp at the start of `bytes` if there is one, and the entry after it.
    pub(crate) fn split(bytes: &[u8]) -> Result<(Option<Stamp>, &[u8]), DecodeError> {
        let Some(rest) = bytes.strip_prefix(&[Stamp::KIND]) else { return Ok((None, bytes)) };
        let reader = &mut Decoder::new(rest);
        Ok((Some(Stamp { epoch: reader.u64("epoch")?, timestamp: take_time(reader)? }), reader.rest()))
    }
}

impl<'a> Entry<'a> {
    /// Returns the proposal of an entry that ends something, and so must be accepted although memory or disk are full.
    pub(crate) fn freeing(&self) -> Proposal {
        Proposal { frees_memory: true, ..self.encode().into() }
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::with_capacity(512);
        match self {
            Entry::Commit(commit) => {
                out.u8(1);
                commit.encode(&mut out);
            }
            Entry::Outcome { attempt, time_us, checked_at } => {
                out.u8(2);
                attempt.encode(&mut out);
                out.u64(*time_us);
                out.u64(*checked_at);
            }
            Entry::Load(load) => {
                out.u8(3);
                out.u128(load.transaction);
                out.u64(load.time_us);
                out.u64(load.checked_at);
                out.bytes(load.prefix);
                out.varint(load.part);
                out.list(&load.new_keys, put_pair);
            }
            Entry::Collect(collect) => {
                out.u8(4);
                out.u64(collect.history_until);
                out.u64(collect.loads_until_us);
                out.u32(collect.keys);
            }
            Entry::Dequeue(queues) => {
                out.u8(5);
                out.list(queues, |out, (queue, until)| {
                    out.bytes(queue);
                    out.u128(until.0);
                });
            }
            Entry::Prepare { decider, part } => {
                out.u8(6);
                decider.encode(&mut out);
                part.encode(&mut out);
            }
            Entry::Extend { number, part } => {
                out.u8(14);
                out.varint(*number);
                part.encode(&mut out);
            }
            Entry::Renew(attempt) => {
                out.u8(15);
                attempt.encode(&mut out);
            }
            Entry::Resolve { attempt, time_us, has_committed } => {
                out.u8(16);
                attempt.encode(&mut out);
                out.u64(*time_us);
                out.u8((*has_committed).into());
            }
            Entry::Finish { attempt, timestamp } => {
                out.u8(7);
                attempt.encode(&mut out);
                out.u64(*timestamp);
            }
            Entry::Withdraw(attempt) => {
                out.u8(8);
                attempt.encode(&mut out);
            }
            Entry::Release(attempts) => {
                out.u8(9);
                out.list(attempts, |out, attempt| attempt.encode(out));
            }
            Entry::TakeOver(epoch) => {
                out.u8(10);
                out.u64(*epoch);
            }
            Entry::RaiseBound(Authority { epoch, bound }) => {
                out.u8(11);
                out.u64(*epoch);
                out.u64(*bound);
            }
            Entry::Import(Import { importer, part, records }) => {
                out.u8(12);
                out.u128(*importer);
                out.varint(*part);
                out.list(records, put_write);
            }
            Entry::Adopt { start, end, timestamp } => {
                out.u8(13);
                put_pair(&mut out, &(*start, *end));
                out.u64(*timestamp);
            }
        }
        out.into_vec().into()
    }

    /// Decodes an entry, and checks its limits and the order of its keys.
    pub(crate) fn decode(entry: &'a [u8]) -> Result<Entry<'a>, DecodeError> {
        let reader = &mut Decoder::new(entry);
        let entry = match reader.u8("kind of entry")? {
            1 => Entry::Commit(Commit::decode(reader)?),
            2 => Entry::Outcome {
                attempt: AttemptId::decode(reader)?,
                time_us: take_time(reader)?,
                checked_at: take_time(reader)?,
            },
            3 => Entry::Load(Load {
                transaction: reader.u128("transaction")?,
                time_us: take_time(reader)?,
                checked_at: take_time(reader)?,
                prefix: take_key(reader)?,
                part: reader.varint("part")?,
                new_keys: take_pairs(reader)?,
            }),
            4 => Entry::Collect(Collect {
                history_until: take_time(reader)?,
                loads_until_us: take_time(reader)?,
                keys: reader.u32("keys")?,
            }),
            5 => Entry::Dequeue(take_queues(reader)?),
            6 => Entry::Prepare { decider: RangeId::decode(reader)?, part: Commit::decode(reader)? },
            7 => Entry::Finish { attempt: AttemptId::decode(reader)?, timestamp: take_time(reader)? },
            8 => Entry::Withdraw(AttemptId::decode(reader)?),
            9 => Entry::Release(reader.list("attempts", AttemptId::decode)?),
            10 => Entry::TakeOver(reader.u64("epoch")?),
            11 => Entry::RaiseBound(Authority { epoch: reader.u64("epoch")?, bound: take_time(reader)? }),
            12 => Entry::Import(Import {
                importer: reader.u128("importer")?,
                part: reader.varint("part")?,
                records: reader.list("records", take_record)?,
            }),
            13 => Entry::Adopt {
                start: take_key(reader)?,
                end: take_key(reader)?,
                timestamp: take_time(reader)?,
            },
            14 => Entry::Extend { number: reader.varint("number")?, part: Commit::decode(reader)? },
            15 => Entry::Renew(AttemptId::decode(reader)?),
            16 => Entry::Resolve {
                attempt: AttemptId::decode(reader)?,
                time_us: take_time(reader)?,
                has_committed: reader.u8("outcome")? != 0,
            },
            _ => return Err(DecodeError("kind of entry")),
        };
        reader.end("entry")?;
        Ok(entry)
    }
}

fn put_pair(out: &mut Encoder, (first, second): &(&[u8], &[u8])) {
    out.bytes(first);
    out.bytes(second);
}

fn put_write(out: &mut Encoder, (key, value): &Write<'_>) {
    out.bytes(key);
    out.option(value.as_ref(), |out, value| out.bytes(value));
}

/// Takes a record that a split may copy, or its removal.
fn take_record<'a>(reader: &mut Decoder<'a>) -> Result<Write<'a>, DecodeError> {
    const WHAT: &str = "record";
    let key = reader.bytes(WHAT)?;
    let value = reader.option(WHAT, |reader| reader.bytes(WHAT))?;
    let is_valid = match key {
        [CURRENT, key @ ..] => {
            value
                .is_none_or(|value| value.len() <= StateChanges::MAX_VALUE_BYTES && Version::has_value(value))
                && key.len() <= MAX_KEY_BYTES
        }
        [PREFIXES, key @ ..] => {
            value.is_none_or(|state| state.len() <= 2 * MAX_KEY_BYTES && PrefixState::decode(state).is_ok())
                && key.len() <= MAX_KEY_BYTES
        }
        _ => false,
    };
    if is_valid { Ok((key, value)) } else { Err(DecodeError(WHAT)) }
}

fn take_time(reader: &mut Decoder<'_>) -> Result<u64, DecodeError> {
    Some(reader.u64("time")?).filter(|time| *time <= MAX_TIME_US).ok_or(DecodeError("time"))
}

fn take_key<'a>(reader: &mut Decoder<'a>) -> Result<&'a [u8], DecodeError> {
    Some(reader.bytes("key")?).filter(|key| key.len() <= MAX_KEY_BYTES).ok_or(DecodeError("key"))
}

fn take_value<'a>(reader: &mut Decoder<'a>) -> Result<&'a [u8], DecodeError> {
    Some(reader.bytes("value")?).filter(|value| value.len() <= MAX_VALUE_BYTES).ok_or(DecodeError("value"))
}

fn take_spans<'a>(reader: &mut Decoder<'a>) -> Result<Vec<Span<&'a [u8]>>, DecodeError> {
    let spans =
        reader.list("spans", |reader| Ok(Span { from: reader.bytes("span")?, to: reader.bytes("span")? }))?;
    let is_valid = spans.iter().all(|span| !span.is_before(span.from))
        && spans.is_sorted_by(|first, second| first.is_before(second.from));
    if is_valid { Ok(spans) } else { Err(DecodeError("order of spans")) }
}

fn take_writes<'a>(reader: &mut Decoder<'a>) -> Result<Vec<Write<'a>>, DecodeError> {
    let writes =
        reader.list("writes", |reader| Ok((take_key(reader)?, reader.option("value", take_value)?)))?;
    let is_ascending = writes.is_sorted_by(|first, second| first.0 < second.0);
    if is_ascending { Ok(writes) } else { Err(DecodeError("order of writes")) }
}

/// Keys with their values.
type Pairs<'a> = Vec<(&'a [u8], &'a [u8])>;

fn take_pairs<'a>(reader: &mut Decoder<'a>) -> Result<Pairs<'a>, DecodeError> {
    reader.list("keys and values", |reader| Ok((take_key(reader)?, take_value(reader)?)))
}

fn take_queues<'a>(reader: &mut Decoder<'a>) -> Result<Vec<(&'a [u8], QueuePosition)>, DecodeError> {
    let queues =
        reader.list("queues", |reader| Ok((take_key(reader)?, QueuePosition(reader.u128("position")?))))?;
    let is_ascending = queues.is_sorted_by(|first, second| first.0 < second.0);
    if is_ascending { Ok(queues) } else { Err(DecodeError("order of queues")) }
}

/// Result of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The entry has taken effect, now or earlier. For `Outcome`, the commit has taken effect.
    Done,
    /// A concurrent transaction or the garbage collection has interfered, or the deciding group has refused.
    Conflict,
    /// The attempt has met a split or the locks of a prepared transaction, or an `Outcome` entry has made it impossible.
    Aborted,
    /// The history after `checked_at` is no longer complete.
    TooOld,
    /// The timestamp is too low, and nothing has changed. An entry without a [`Stamp`] might succeed if it came again.
    /// For the part 0 of an `Import`, and for a `Finish` or `Withdraw` of a large part, more records remain.
    Late,
    /// Another leader has taken over, and nothing has changed.
    Fenced,
    /// The attempt has its timestamp, and the deciding group has not answered yet.
    Pending,
    Malformed,
}

impl Verdict {
    const CODES: [(Verdict, &'static [u8]); 7] = [
        (Verdict::Done, &[1]),
        (Verdict::Conflict, &[2]),
        (Verdict::Aborted, &[3]),
        (Verdict::TooOld, &[4]),
        (Verdict::Late, &[5]),
        (Verdict::Fenced, &[6]),
        (Verdict::Pending, &[7]),
    ];

    pub(crate) fn encode(self) -> Bytes {
        let found = Verdict::CODES.iter().find(|(verdict, _)| *verdict == self);
        found.map_or_else(Bytes::new, |(_, code)| Bytes::from_static(code))
    }

    pub(crate) fn decode(result: &[u8]) -> Verdict {
        Verdict::CODES.iter().find(|(_, code)| *code == result).map_or(Verdict::Malformed, |found| found.0)
    }
}
