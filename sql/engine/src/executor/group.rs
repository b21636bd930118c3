//! Forms groups of rows, and computes their aggregates.

use sql_functions::{Accumulator, FunctionBody};
use sql_types::{Datum, SqlError, SqlResult, sort_in_steps};

use super::{
    Executor,
    frame::{Consumer, Flow, Frame, for_each},
    sort::compare_keys,
};
use crate::{
    interruption::RunResult,
    limits::Reservation,
    plan::{Aggregate, Call, Group},
};

struct GroupState {
    first_row: Vec<Datum>,
    aggregates: Vec<AggregateState>,
}

struct AggregateState {
    accumulator: Box<dyn Accumulator>,
    /// The sort keys and arguments of each row, if they must be sorted or made distinct before they are added.
    waiting: Vec<Vec<Datum>>,
}

impl GroupState {
    fn new(group: &Group, first_row: Vec<Datum>) -> SqlResult<GroupState> {
        let begin = |aggregate: &Aggregate| match aggregate.call.function.body {
            FunctionBody::Aggregate(create) => {
                Ok(AggregateState { accumulator: create(), waiting: Vec::new() })
            }
            _ => Err(SqlError::internal(format!("{} is not an aggregate", aggregate.call.function.name))),
        };
        Ok(GroupState {
            first_row,
            aggregates: group.aggregates.iter().map(begin).collect::<SqlResult<_>>()?,
        })
    }
}

impl Executor<'_> {
    pub(super) fn group<'p>(
        &self,
        group: &Group,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let (mut keys, mut key, mut memory) =
            (self.key_set(), Vec::new(), self.services.memory.reservation());
        let mut groups = Vec::new();
        self.run(&group.input, frame, &mut |frame| {
            let (number, is_new) = if group.keys.is_empty() {
                (0, groups.is_empty())
            } else {
                self.write_key(&group.keys, frame, &mut key)?;
                keys.insert(&key)?
            };
            if is_new {
                let first_row: Vec<Datum> = frame.save(&group.kept).collect();
                memory.add_row(&first_row)?;
                memory.add(128 * group.aggregates.len())?;
                groups.push((number, GroupState::new(group, first_row)?));
            }
            for (aggregate, state) in group.aggregates.iter().zip(&mut groups[number].1.aggregates) {
                self.add_row(aggregate, state, &mut memory, frame)?;
            }
            Ok(Flow::Continue)
        })?;
        if groups.is_empty() && group.keys.is_empty() {
            groups.push((0, GroupState::new(group, Vec::new())?));
        }
        // SQL promises no order, but programs and their tests often rely on that of the keys.
        sort_in_steps(&mut groups, |one, other| keys.key(one.0).cmp(keys.key(other.0)))?;
        for_each(groups, |(_, state)| {
            self.count_row()?;
            frame.restore(&group.kept, &state.first_row);
            for (aggregate, state) in group.aggregates.iter().zip(state.aggregates) {
                frame.slots[aggregate.slot] = self.finish_aggregate(aggregate, state, &mut memory)?;
            }
            consume(frame)
        })
    }

    fn add_row(
        &self,
        aggregate: &Aggregate,
        state: &mut AggregateState,
        memory: &mut Reservation,
        frame: &mut Frame<'_>,
    ) -> RunResult<()> {
        if !self.holds(aggregate.filter.as_slice(), frame)? {
            return Ok(());
        }
        let (one, several);
        let arguments = match &aggregate.call.arguments[..] {
            [argument] => {
                one = [self.value(argument, frame)?];
                &one[..]
            }
            list => {
                several = self.values(list, frame)?;
                &several
            }
        };
        if aggregate.call.function.is_strict && arguments.iter().any(Datum::is_null) {
            return Ok(());
        }
        if !aggregate.is_distinct && aggregate.order.is_empty() {
            return Ok(self.accumulate(&aggregate.call, &mut *state.accumulator, arguments, memory)?);
        }
        let mut row: Vec<_> =
            aggregate.order.iter().map(|key| self.value(&key.value, frame)).collect::<RunResult<_>>()?;
        row.extend_from_slice(arguments);
        memory.add_row(&row)?;
        state.waiting.push(row);
        Ok(())
    }

    pub(super) fn accumulate(
        &self,
        call: &Call,
        accumulator: &mut dyn Accumulator,
        arguments: &[Datum],
        memory: &mut Reservation,
    ) -> SqlResult<()> {
        self.count_call(&call.function, arguments)?;
        let before = accumulator.memory_bytes();
        accumulator.add(&self.function_call(&call.function, arguments))?;
        memory.add(accumulator.memory_bytes().saturating_sub(before))
    }

    fn finish_aggregate(
        &self,
        aggregate: &Aggregate,
        state: AggregateState,
        memory: &mut Reservation,
    ) -> SqlResult<Datum> {
        let (AggregateState { mut accumulator, mut waiting }, keys) = (state, aggregate.order.len());
        if aggregate.is_distinct {
            sort_in_steps(&mut waiting, |left, right| left[keys..].cmp(&right[keys..]))?;
            waiting.dedup_by(|left, right| left[keys..] == right[keys..]);
        }
        sort_in_steps(&mut waiting, |left, right| compare_keys(&aggregate.order, left, right))?;
        for row in waiting {
            self.accumulate(&aggregate.call, &mut *accumulator, &row[keys..], memory)?;
        }
        accumulator.finish(&self.function_call(&aggregate.call.function, &[]))
    }
}
