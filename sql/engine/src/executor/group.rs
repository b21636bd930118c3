//! Forms groups of rows, and computes their aggregates.

use sql_functions::{Accumulator, FunctionBody};
use sql_types::{Datum, SqlError, SqlResult, sort_in_steps};

use super::{
    Executor,
    frame::{Consumer, Flow, Frame, for_each},
    key_set::KeySet,
    sort::compare_keys,
};
use crate::{
    interruption::RunResult,
    limits::Reservation,
    plan::{Aggregate, Call, Group},
};

/// The groups so far, each with the number of its key.
struct Groups {
    keys: KeySet,
    states: Vec<(usize, GroupState)>,
    memory: Reservation,
}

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
        let new_groups = || Groups {
            keys: self.key_set(),
            states: Vec::new(),
            memory: self.services.memory.reservation(),
        };
        let (mut groups, mut key, mut part) = (new_groups(), Vec::new(), None);
        let flow = self.run(&group.input, frame, &mut |frame| {
            if let Some(sorted_by) = &group.sorted_by {
                let value = self.value(&sorted_by.value, frame)?;
                if part.replace(value.clone()).is_some_and(|earlier| earlier != value) {
                    let row: Vec<Datum> = frame.save(&group.kept).collect();
                    if self.produce_groups(
                        group,
                        std::mem::replace(&mut groups, new_groups()),
                        frame,
                        consume,
                    )? == Flow::Stop
                    {
                        return Ok(Flow::Stop);
                    }
                    frame.restore(&group.kept, &row);
                }
            }
            let Groups { keys, states, memory } = &mut groups;
            let (number, is_new) = if group.keys.is_empty() {
                (0, states.is_empty())
            } else {
                self.write_key(&group.keys, frame, &mut key)?;
                keys.insert(&key)?
            };
            if is_new {
                let first_row: Vec<Datum> = frame.save(&group.kept).collect();
                memory.add_row(&first_row)?;
                memory.add(128 * group.aggregates.len())?;
                states.push((number, GroupState::new(group, first_row)?));
            }
            for (aggregate, state) in group.aggregates.iter().zip(&mut states[number].1.aggregates) {
                self.add_row(aggregate, state, memory, frame)?;
            }
            Ok(Flow::Continue)
        })?;
        if groups.states.is_empty() && group.keys.is_empty() {
            groups.states.push((0, GroupState::new(group, Vec::new())?));
        }
        if flow == Flow::Stop { Ok(flow) } else { self.produce_groups(group, groups, frame, consume) }
    }

    fn produce_groups<'p>(
        &self,
        group: &Group,
        groups: Groups,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let Groups { keys, mut states, mut memory } = groups;
        // SQL promises no order, but programs and their tests often rely on that of the keys.
        sort_in_steps(&mut states, |one, other| keys.key(one.0).cmp(keys.key(other.0)))?;
        for_each(states, |(_, state)| {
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
