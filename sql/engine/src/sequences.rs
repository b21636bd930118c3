//! Hands out the numbers of sequences. A node reserves several at a time, in a transaction of its own.
//!
//! So numbers never roll back, and the numbers that different nodes hand out are not in the order of time.

use std::{collections::BTreeMap, sync::Arc};

use core_types::ReadTier;
use kv::{KvClient, KvError, LockMode};
use runtime::sync::{Mutex, MutexGuard};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{
    interruption::{read_with, sql_error},
    keys::storage_prefix,
    schema::{Sequence, StorageId},
};

/// Minimum number of numbers that a node reserves.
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

pub(crate) fn generation_of(stored: Option<&[u8]>) -> SqlResult<u64> {
    stored.map_or(Ok(0), |stored| Ok(Position::decode(stored)?.generation))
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
    /// `true` once a number was taken.
    has_given: bool,
}

impl Reserved {
    /// Returns the state without these numbers, unless a later reservation follows them.
    fn given_back(&self, stored: Position) -> Option<Position> {
        let increment = self.definition.increment;
        let before = self.next.checked_sub(increment)?;
        let last = before.checked_add(increment.checked_mul(self.count as i64)?)?;
        let is_last =
            (stored.generation, stored.number) == (self.generation, last) && !self.definition.cycles;
        (is_last && self.has_given).then_some(Position { number: before, ..stored })
    }

    /// Returns the last number that this node has handed out, unless `stored` shows a later reservation or `setval`.
    fn last_given(&self, stored: Option<Position>) -> Option<i64> {
        let increment = i128::from(self.definition.increment);
        let given = i128::from(self.next.wrapping_sub(self.definition.increment));
        let is_later = |stored: Position| {
            let ahead = (i128::from(stored.number) - given) * increment.signum()
                - self.count as i128 * increment.abs();
            (stored.generation, ahead) > (self.generation, 0)
        };
        (self.has_given && !stored.is_some_and(is_later)).then_some(given as i64)
    }

    fn fits(&self, sequence: &Sequence) -> bool {
        let own = &self.definition;
        self.count > 0
            && (own.increment, own.min, own.max) == (sequence.increment, sequence.min, sequence.max)
    }
}

/// The numbers that this node has reserved.
#[derive(Default)]
pub(crate) struct Sequences {
    reserved: Mutex<BTreeMap<StorageId, Reserved>>,
    /// Lets one session at a time change stored states, so that a node's numbers stay in order.
    turn: tokio::sync::Mutex<()>,
}

impl Sequences {
    fn reserved(&self) -> MutexGuard<'_, BTreeMap<StorageId, Reserved>> {
        self.reserved.lock()
    }

    /// Forgets numbers that were reserved before a call of `setval` on another node.
    pub(crate) fn drop_older(&self, sequence: &Sequence, generation: u64) {
        let mut all = self.reserved();
        if all.get(&sequence.storage).is_some_and(|reserved| reserved.generation < generation) {
            all.remove(&sequence.storage);
        }
    }

    /// Returns the last number that a sequence with this stored state has given, or that another node has reserved.
    pub(crate) fn last_value(&self, sequence: &Sequence, stored: Option<&[u8]>) -> SqlResult<Option<i64>> {
        let stored = stored.map(Position::decode).transpose()?;
        let own = self.reserved().get(&sequence.storage).and_then(|reserved| reserved.last_given(stored));
        Ok(own.or(stored.filter(|stored| stored.is_used).map(|stored| stored.number)))
    }

    pub(crate) fn take(&self, sequence: &Sequence) -> Option<i64> {
        let mut all = self.reserved();
        let reserved = all.get_mut(&sequence.storage).filter(|reserved| reserved.fits(sequence))?;
        (reserved.count, reserved.has_given) = (reserved.count - 1, true);
        let following = reserved.next.wrapping_add(sequence.increment);
        Some(std::mem::replace(&mut reserved.next, following))
    }

    /// Reserves about `wanted` numbers, unless another session has just done so.
    pub(crate) async fn reserve(
        &self,
        client: &KvClient,
        sequence: Arc<Sequence>,
        wanted: usize,
    ) -> SqlResult<()> {
        let _turn = self.turn.lock().await;
        if self.reserved().get(&sequence.storage).is_some_and(|reserved| reserved.fits(&sequence)) {
            return Ok(());
        }
        let unused = self.reserved().remove(&sequence.storage);
        let reserved = update(client, &sequence, |old| {
            let old = unused.as_ref().and_then(|unused| unused.given_back(old)).unwrap_or(old);
            let (next, count) = following_numbers(&sequence, old, wanted.max(RESERVED_NUMBERS))?;
            let last = i128::from(next) + (count as i128 - 1) * i128::from(sequence.increment);
            let reserved = Reserved {
                definition: sequence.clone(),
                generation: old.generation,
                next,
                count,
                has_given: false,
            };
            Ok((Position { number: last as i64, is_used: true, ..old }, reserved))
        })
        .await?;
        let mut all = self.reserved();
        if all.len() >= MAX_SEQUENCES {
            all.clear();
        }
        all.insert(sequence.storage, reserved);
        Ok(())
    }

    pub(crate) async fn set(
        &self,
        client: &KvClient,
        sequence: &Sequence,
        number: i64,
        is_used: bool,
    ) -> SqlResult<()> {
        let _turn = self.turn.lock().await;
        self.reserved().remove(&sequence.storage);
        update(client, sequence, |old| Ok((Position { generation: old.generation + 1, number, is_used }, ())))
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

/// Replaces the stored state of a sequence with the one that `change` returns.
async fn update<T>(
    client: &KvClient,
    sequence: &Sequence,
    change: impl Fn(Position) -> SqlResult<(Position, T)>,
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
        let (position, result) = change(stored?.map_or(Ok(initial), |stored| Position::decode(&stored))?)?;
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
