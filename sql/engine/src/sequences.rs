//! Hands out the numbers of sequences. A node reserves several at a time, in a transaction of its own.
//!
//! So numbers never roll back. A node gives its reservation up when a statement sees a later one, so that the numbers of all
//! nodes are in the order of time (ADR 73). `drawn` keeps the numbers of one statement.

mod drawn;

use std::{collections::BTreeMap, sync::Arc};

use core_types::ReadTier;
use kv::{KvClient, KvError, KvTransaction, LockMode};
use runtime::sync::{Mutex, MutexGuard};
use sql_types::{SqlError, SqlResult, SqlState};

pub(crate) use self::drawn::DrawnNumbers;
use crate::{
    interruption::{RunResult, read_with, sql_error},
    keys::storage_prefix,
    schema::{Sequence, StorageId},
};

/// Usual size of a reservation. It shrinks while other nodes use the same sequence.
const RESERVED_NUMBERS: usize = 32;

/// Maximum number of sequences whose reserved numbers a node keeps. At this limit, the node forgets all reservations.
/// Nothing else removes the reservations of dropped sequences.
const MAX_SEQUENCES: usize = 10_000;

/// The stored state of a sequence.
#[derive(Clone, Copy)]
struct Position {
    /// Number of calls of `setval`. Reserved numbers of an earlier generation must not be used.
    generation: u64,
    number: i64,
    is_used: bool,
}

impl Position {
    fn decode(stored: &[u8]) -> SqlResult<Position> {
        let damaged = |_| SqlError::new(SqlState::DATA_CORRUPTED, "the state of a sequence is damaged");
        let (generation, number, is_used) = rmp_serde::from_slice(stored).map_err(damaged)?;
        Ok(Position { generation, number, is_used })
    }

    fn encode(self) -> SqlResult<Vec<u8>> {
        let fields = (self.generation, self.number, self.is_used);
        rmp_serde::to_vec(&fields).map_err(|cause| SqlError::internal(cause.to_string()))
    }
}

/// The state of a sequence in a statement's snapshot.
#[derive(Clone, Copy, Default)]
pub(crate) struct StoredState {
    snapshot: u64,
    position: Option<Position>,
}

impl StoredState {
    pub(crate) fn read(
        transaction: &KvTransaction,
        sequence: &Sequence,
        tier: ReadTier,
    ) -> RunResult<StoredState> {
        let stored = transaction.get(&storage_prefix(sequence.storage), tier)?;
        let position = stored.as_deref().map(Position::decode).transpose()?;
        Ok(StoredState { snapshot: transaction.snapshot_timestamp(), position })
    }
}

/// Returns the next number of a sequence with this stored state, which has given none since it was created or set.
pub(crate) fn unused_number(sequence: &Sequence, stored: Option<&[u8]>) -> SqlResult<i64> {
    stored.map_or(Ok(sequence.first), |stored| Ok(Position::decode(stored)?.number))
}

struct Reserved {
    definition: Arc<Sequence>,
    generation: u64,
    next: i64,
    count: usize,
    /// Counts the numbers that statements have taken.
    given: usize,
    /// The snapshot of the transaction that has reserved the numbers.
    snapshot: u64,
    /// `true` once a statement has seen that the remaining numbers must not be used.
    is_given_up: bool,
}

impl Reserved {
    /// Returns the state without these numbers, unless a later reservation follows them.
    fn given_back(&self, stored: Position) -> Option<Position> {
        let increment = self.definition.increment;
        let before = self.next.checked_sub(increment)?;
        let last = before.checked_add(increment.checked_mul(self.count as i64)?)?;
        let is_last =
            (stored.generation, stored.number) == (self.generation, last) && !self.definition.cycles;
        (is_last && self.given > 0).then_some(Position { number: before, ..stored })
    }

    fn before_next(&self) -> i64 {
        self.next.wrapping_sub(self.definition.increment)
    }

    /// Returns whether `stored` shows a later reservation or `setval`.
    fn is_behind(&self, stored: Position) -> bool {
        let increment = i128::from(self.definition.increment);
        let ahead = (i128::from(stored.number) - i128::from(self.before_next())) * increment.signum()
            - self.count as i128 * increment.abs();
        (stored.generation, ahead) > (self.generation, 0)
    }

    /// Returns the last number that this node has handed out, unless `stored` shows a later reservation or `setval`.
    fn last_given(&self, stored: Option<Position>) -> Option<i64> {
        (self.given > 0 && !stored.is_some_and(|stored| self.is_behind(stored))).then(|| self.before_next())
    }

    fn take(&mut self) -> Option<i64> {
        self.count = self.count.checked_sub(1)?;
        self.given += 1;
        let following = self.next.wrapping_add(self.definition.increment);
        Some(std::mem::replace(&mut self.next, following))
    }

    fn fits(&self, sequence: &Sequence) -> bool {
        let own = &self.definition;
        self.count > 0
            && !self.is_given_up
            && (own.increment, own.min, own.max) == (sequence.increment, sequence.min, sequence.max)
    }
}

/// The numbers that this node has reserved.
#[derive(Default)]
pub(crate) struct Sequences {
    reserved: Mutex<BTreeMap<StorageId, Reserved>>,
    /// Lets one session at a time change a stored state, so that a node's numbers stay in order. Sequences share these locks.
    turns: [tokio::sync::Mutex<()>; 31],
}

impl Sequences {
    fn reserved(&self) -> MutexGuard<'_, BTreeMap<StorageId, Reserved>> {
        self.reserved.lock()
    }

    fn turn(&self, sequence: &Sequence) -> &tokio::sync::Mutex<()> {
        &self.turns[sequence.oid as usize % self.turns.len()]
    }

    /// Returns whether the sequence has given no other number since the first of `numbers`, and was not set.
    fn are_latest(&self, sequence: &Sequence, state: StoredState, numbers: &[i64]) -> bool {
        let is_last = |last: &i64| {
            self.reserved().get(&sequence.storage).and_then(|own| own.last_given(state.position))
                == Some(*last)
        };
        numbers.windows(2).all(|pair| pair[0].wrapping_add(sequence.increment) == pair[1])
            && numbers.last().is_none_or(is_last)
    }

    /// Returns the last number that a sequence with this stored state has given, or that another node has reserved.
    pub(crate) fn last_value(&self, sequence: &Sequence, stored: Option<&[u8]>) -> SqlResult<Option<i64>> {
        let stored = stored.map(Position::decode).transpose()?;
        let own = self.reserved().get(&sequence.storage).and_then(|reserved| reserved.last_given(stored));
        Ok(own.or(stored.filter(|stored| stored.is_used).map(|stored| stored.number)))
    }

    /// Returns a reserved number for a statement that has seen `state`, if this node has one.
    pub(crate) fn take(&self, sequence: &Sequence, state: StoredState) -> Option<i64> {
        let mut all = self.reserved();
        let reserved = all.get_mut(&sequence.storage)?;
        // An older snapshot may show numbers that were given back since.
        if let Some(stored) = state.position.filter(|_| state.snapshot > reserved.snapshot) {
            reserved.is_given_up |= stored.generation > reserved.generation
                || (sequence.is_ordered() && reserved.is_behind(stored));
        }
        if reserved.fits(sequence) { reserved.take() } else { None }
    }

    /// Reserves about `wanted` numbers, unless another session has just done so.
    ///
    /// If other nodes use the sequence too, returns these numbers. The node might give them up before the caller's next run.
    pub(crate) async fn reserve(
        &self,
        client: &KvClient,
        sequence: Arc<Sequence>,
        wanted: usize,
    ) -> SqlResult<Vec<i64>> {
        let _turn = self.turn(&sequence).lock().await;
        let is_enough = |own: &Reserved| own.fits(&sequence) && (own.given == 0 || 2 * own.count >= wanted);
        if self.reserved().get(&sequence.storage).is_some_and(is_enough) {
            return Ok(Vec::new());
        }
        let previous = self.reserved().remove(&sequence.storage);
        // Unused numbers become a gap. So a node that takes turns with others reserves only twice what it has used.
        let least =
            previous.as_ref().map_or(RESERVED_NUMBERS, |own| (2 * own.given).clamp(1, RESERVED_NUMBERS));
        let (mut reserved, is_contended) = update(client, &sequence, |old, snapshot| {
            let is_contended = previous.as_ref().is_some_and(|own| {
                sequence.is_ordered() && own.generation == old.generation && own.is_behind(old)
            });
            let old = previous.as_ref().and_then(|own| own.given_back(old)).unwrap_or(old);
            let (next, count) = following_numbers(&sequence, old, wanted.max(least))?;
            let last = i128::from(next) + (count as i128 - 1) * i128::from(sequence.increment);
            let reserved = Reserved {
                definition: sequence.clone(),
                generation: old.generation,
                next,
                count,
                given: 0,
                snapshot,
                is_given_up: false,
            };
            Ok((Position { number: last as i64, is_used: true, ..old }, (reserved, is_contended)))
        })
        .await?;
        let own_count = if is_contended { wanted.max(1) } else { 0 };
        let own = std::iter::from_fn(|| reserved.take()).take(own_count).collect();
        let mut all = self.reserved();
        if all.len() >= MAX_SEQUENCES {
            all.clear();
        }
        all.insert(sequence.storage, reserved);
        Ok(own)
    }

    pub(crate) async fn set(
        &self,
        client: &KvClient,
        sequence: &Sequence,
        number: i64,
        is_used: bool,
    ) -> SqlResult<()> {
        let _turn = self.turn(sequence).lock().await;
        self.reserved().remove(&sequence.storage);
        update(client, sequence, |old, _| {
            Ok((Position { generation: old.generation + 1, number, is_used }, ()))
        })
        .await
    }
}

/// Returns the first number after `position`, and how many of `wanted` follow before the end of the sequence.
fn following_numbers(sequence: &Sequence, position: Position, wanted: usize) -> SqlResult<(i64, usize)> {
    let (start, end, limit) = match sequence.increment > 0 {
        true => (sequence.min, sequence.max, "maximum"),
        false => (sequence.max, sequence.min, "minimum"),
    };
    let next = position.number.checked_add(if position.is_used { sequence.increment } else { 0 });
    let next =
        next.filter(|next| (sequence.min..=sequence.max).contains(next)).or(sequence.cycles.then_some(start));
    let next = next.ok_or_else(|| {
        let message = format!("nextval: reached {limit} value of sequence \"{}\" ({end})", sequence.name);
        SqlError::new(SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED, message)
    })?;
    let further = end.abs_diff(next) / sequence.increment.unsigned_abs().max(1);
    Ok((next, further.min(wanted as u64 - 1) as usize + 1))
}

/// Replaces the stored state of a sequence with the one that `change` returns. That gets the old state and its snapshot.
async fn update<T>(
    client: &KvClient,
    sequence: &Sequence,
    change: impl Fn(Position, u64) -> SqlResult<(Position, T)>,
) -> SqlResult<T> {
    let key = storage_prefix(sequence.storage);
    loop {
        let mut transaction = client.begin().await.map_err(sql_error)?;
        transaction.lock(&[(key.clone(), LockMode::Update)], true).await.map_err(sql_error)?;
        transaction.refresh().await.map_err(sql_error)?;
        let (mut transaction, stored) = read_with(transaction, {
            let key = key.clone();
            move |transaction, tier: ReadTier| Ok(transaction.get(&key, tier)?)
        })
        .await?;
        let initial = Position { generation: 0, number: sequence.first, is_used: false };
        let old = stored?.map_or(Ok(initial), |stored| Position::decode(&stored))?;
        let (position, result) = change(old, transaction.snapshot_timestamp())?;
        transaction.put(key.clone(), position.encode()?).map_err(sql_error)?;
        match transaction.commit().await {
            Ok(()) => return Ok(result),
            Err(KvError::Conflict) => {}
            // The client's own transaction has not committed, so its outcome is known.
            Err(KvError::OutcomeUnknown(reason)) => return Err(sql_error(KvError::Unavailable(reason))),
            Err(error) => return Err(sql_error(error)),
        }
    }
}
