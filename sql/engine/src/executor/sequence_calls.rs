//! Computes `nextval`, `currval`, `lastval` and `setval`.

use std::sync::Arc;

use sql_types::{Datum, SqlError, SqlState};

use super::{Executor, SequenceValues};
use crate::{
    access::Privilege,
    interruption::{RunResult, Wait, read_only_error},
    plan::SpecialFunction,
    privileges::Protected,
    schema::{Sequence, is_temporary},
    sequences::StoredState,
    variables::Isolation,
};

impl Executor<'_> {
    pub(super) fn next_value(&self, sequence: &Arc<Sequence>) -> RunResult<i64> {
        let number = loop {
            if let Some(number) = sequence.number_of(self.next_counter(sequence)?) {
                break number;
            }
            self.count_row()?;
        };
        self.with_sequence_values(|values| {
            values.by_oid.insert(sequence.oid, number);
            values.last_oid = Some(sequence.oid);
        });
        Ok(number)
    }

    /// Returns the number of the transaction, which the first call takes from a hidden sequence of the database.
    pub(super) fn transaction_number(&self, is_optional: bool) -> RunResult<Option<i64>> {
        let (known, has_changes) = (self.writer().number, self.transaction().has_changes());
        if known.is_some() || (is_optional && !has_changes) {
            return Ok(known);
        }
        let sequence = Arc::new(Sequence::of_transactions(self.state.schema.database.oid));
        let number = self.draw(&sequence)?;
        self.writer_mut().number = Some(number);
        Ok(self.writer().number)
    }

    pub(super) fn next_counter(&self, sequence: &Arc<Sequence>) -> RunResult<i64> {
        if self.state.variables.is_read_only() && !is_temporary(sequence.oid) {
            return Err(read_only_error("nextval()").into());
        }
        let mut effects = self.effects.borrow_mut();
        if let Some((_, number, is_used)) =
            effects.rare.set_values.iter_mut().find(|(other, ..)| other.oid == sequence.oid)
        {
            // The session sets the sequence only after the statement, and then to the last of these numbers.
            let next = if *is_used { number.checked_add(sequence.increment) } else { Some(*number) };
            let next =
                next.filter(|next| (sequence.min..=sequence.max).contains(next) && !sequence.is_bit_reversed);
            (*number, *is_used) = (
                next.ok_or_else(|| {
                    SqlError::unsupported("nextval beyond a bound, after setval in the same statement,")
                })?,
                true,
            );
            return Ok(*number);
        }
        drop(effects);
        self.draw(sequence)
    }

    /// Returns the statement's next number of a sequence.
    fn draw(&self, sequence: &Arc<Sequence>) -> RunResult<i64> {
        // Above READ COMMITTED, the snapshot may lack what another node has drawn or set before this statement.
        let may_be_late = self.state.variables.isolation() != Isolation::ReadCommitted
            && !sequence.is_bit_reversed
            && !is_temporary(sequence.oid)
            && self.state.rights.store.catalog.cluster().nodes.len() != 1;
        if may_be_late && !self.attempts.remembered.has_commit_barrier.get() {
            self.wait(Wait::Commits)?;
        }
        let read = || match may_be_late {
            true => StoredState::read(&self.transaction().reader_of_known_commits(), sequence, self.tier),
            false => StoredState::read(&self.transaction(), sequence, self.tier),
        };

        let mut effects = self.effects.borrow_mut();
        let used = effects.rare.used_numbers.entry(sequence.storage).or_default();
        self.memory.borrow_mut().add(16)?;
        let number = self.attempts.remembered.drawn.borrow_mut().next(
            &self.services.sequences,
            sequence,
            *used,
            read,
        )?;
        *used += 1;
        Ok(number)
    }

    fn with_sequence_values<T>(&self, body: impl FnOnce(&mut SequenceValues) -> T) -> T {
        let values = &mut self.rare_effects().sequence_values;
        let earlier = self.attempts.sequence_values.as_deref();
        body(values.get_or_insert_with(|| earlier.cloned().unwrap_or_default()))
    }

    /// Calls a function of sequences. No argument is NULL.
    pub(super) fn call_sequence(&self, function: SpecialFunction, arguments: &[Datum]) -> RunResult<i64> {
        let undefined = |what: String| {
            let message = format!("{what} is not yet defined in this session");
            SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).into()
        };
        let Some(oid) = arguments.first().and_then(Datum::as_int) else {
            let last_oid = self.with_sequence_values(|values| values.last_oid);
            let oid = last_oid.filter(|oid| self.state.schema.sequences.contains_key(oid));
            let oid = oid.ok_or_else(|| undefined("lastval".into()))?;
            return self.call_sequence(SpecialFunction::CurrentValue, &[oid.into()]);
        };
        let sequence = u32::try_from(oid).ok().and_then(|oid| self.state.schema.sequences.get(&oid));
        let sequence = sequence.ok_or_else(|| {
            SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("the relation with OID {oid} is not a sequence"),
            )
        })?;
        if function == SpecialFunction::CurrentValue {
            let current = self.with_sequence_values(|values| values.by_oid.get(&sequence.oid).copied());
            return current.ok_or_else(|| undefined(format!("currval of sequence \"{}\"", sequence.name)));
        }
        let (rights, schema, object) =
            (&self.state.rights, &self.state.schema, Protected::sequence(sequence));
        if function != SpecialFunction::NextValue || !rights.has(schema, object, Privilege::Usage) {
            rights.require(schema, object, Privilege::Update)?;
        }
        match arguments.get(1).and_then(Datum::as_int) {
            Some(number) => {
                self.set_value(sequence, number, arguments.get(2).and_then(Datum::as_bool).unwrap_or(true))
            }
            None => self.next_value(sequence),
        }
    }

    fn set_value(&self, sequence: &Arc<Sequence>, number: i64, is_used: bool) -> RunResult<i64> {
        if self.state.variables.is_read_only() && !is_temporary(sequence.oid) {
            return Err(read_only_error("setval()").into());
        }
        let Sequence { name, min, max, .. } = &**sequence;
        if !(*min..=*max).contains(&number) {
            let message =
                format!("setval: value {number} is out of bounds for sequence \"{name}\" ({min}..{max})");
            return Err(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message).into());
        }
        if is_used {
            self.with_sequence_values(|values| values.by_oid.insert(sequence.oid, number));
        }
        let calls = &mut self.rare_effects().set_values;
        calls.retain(|(other, ..)| other.oid != sequence.oid);
        calls.push((sequence.clone(), number, is_used));
        Ok(number)
    }
}
