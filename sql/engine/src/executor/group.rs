//! Forms groups of rows, and computes their aggregates.
//!
//! Once the groups fill their share of the memory, further rows are sorted by key. Each group takes its rows from that sort
//! just before it is produced. So the groups, and the inputs of each aggregate, come in the same order as in memory.

use sql_types::{Datum, SqlResult, sort_in_steps};

use super::{
    Executor,
    aggregates::Aggregation,
    frame::{Consumer, Flow, Frame},
    key_set::KeySet,
    sort::{compare_keys, order_of},
};
use crate::{
    interruption::RunResult,
    limits::Reservation,
    plan::{Aggregate, Group},
    spill::{KeySorter, RowOrder, SortedRows, Sorter, key_of},
};

/// The groups so far, each with the number of its key.
struct Groups<'s> {
    keys: KeySet,
    states: Vec<(usize, GroupState)>,
    memory: Reservation,
    /// The size of `memory` when the groups became too large. Known groups take further rows only until they grow.
    full_bytes: Option<usize>,
    /// Each row is its key, its slots, and for each aggregate either `false` or else `true` and the inputs.
    late: KeySorter<'s>,
}

struct GroupState {
    first_row: Vec<Datum>,
    aggregates: Vec<AggregateState>,
}

struct AggregateState {
    accumulator: Aggregation,
    /// The sort keys and arguments of each row, if they must be sorted or made distinct before they are added.
    waiting: Vec<Vec<Datum>>,
}

/// Returns whether the inputs of an aggregate must wait until all of them are there.
fn sorts_inputs(aggregate: &Aggregate) -> bool {
    aggregate.is_distinct || !aggregate.order.is_empty()
}

/// Returns whether the function of an aggregate ignores these arguments.
fn ignores(aggregate: &Aggregate, arguments: &[Datum]) -> bool {
    aggregate.call.function.is_strict && arguments.iter().any(Datum::is_null)
}

/// Returns the order in which waiting inputs are sorted first. For `DISTINCT`, it brings equal arguments together.
fn first_order(aggregate: &Aggregate) -> impl RowOrder {
    let keys = aggregate.order.len();
    move |left: &[Datum], right: &[Datum]| match aggregate.is_distinct {
        true => left[keys..].cmp(&right[keys..]),
        false => compare_keys(&aggregate.order, left, right),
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
            full_bytes: None,
            late: KeySorter::by_key(&self.services.spill),
        };
        let may_spill = !group.keys.is_empty() || group.aggregates.iter().any(sorts_inputs);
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
            if !group.keys.is_empty() {
                self.write_key(&group.keys, frame, &mut key)?;
            }
            let used_bytes = groups.keys.memory_bytes() + groups.memory.used_bytes();
            if may_spill && groups.full_bytes.is_none() && self.services.spill.is_full(used_bytes) {
                groups.full_bytes = Some(groups.memory.used_bytes());
            }
            self.add_to_groups(group, &mut groups, &key, frame)?;
            Ok(Flow::Continue)
        })?;
        if groups.states.is_empty() && group.keys.is_empty() {
            groups.states.push((0, self.begin_group(group, Vec::new())?));
        }
        if flow == Flow::Stop { Ok(flow) } else { self.produce_groups(group, groups, frame, consume) }
    }

    fn add_to_groups(
        &self,
        group: &Group,
        groups: &mut Groups<'_>,
        key: &[u8],
        frame: &mut Frame<'_>,
    ) -> RunResult<()> {
        let Groups { keys, states, memory, full_bytes, late } = groups;
        let number = match full_bytes {
            Some(bytes) if memory.used_bytes() > *bytes => None,
            _ if group.keys.is_empty() => Some(0),
            Some(_) => keys.find(key),
            None => Some(keys.insert(key)?.0),
        };
        let Some(number) = number else { return Ok(late.push(self.late_row(group, key, frame)?)?) };
        if number == states.len() {
            let first_row: Vec<Datum> = frame.save(&group.kept).collect();
            memory.add_row(&first_row)?;
            memory.add(128 * group.aggregates.len())?;
            states.push((number, self.begin_group(group, first_row)?));
        }
        for (aggregate, state) in group.aggregates.iter().zip(&mut states[number].1.aggregates) {
            self.with_inputs(aggregate, frame, |inputs| {
                if !sorts_inputs(aggregate) {
                    return self.accumulate(&aggregate.call, &mut state.accumulator, inputs, memory);
                }
                Ok(memory.add_row(inputs).map(|()| state.waiting.push(inputs.to_vec()))?)
            })?;
        }
        Ok(())
    }

    fn late_row(&self, group: &Group, key: &[u8], frame: &mut Frame<'_>) -> RunResult<Vec<Datum>> {
        let mut row = Vec::from_iter([Datum::bytes(key)].into_iter().chain(frame.save(&group.kept)));
        for aggregate in &group.aggregates {
            let mark = row.len();
            row.push(false.into());
            self.with_inputs(aggregate, frame, |inputs| {
                row[mark] = true.into();
                row.extend_from_slice(inputs);
                Ok(())
            })?;
        }
        Ok(row)
    }

    /// Calls `take` with the sort keys and the arguments of an aggregate, unless the aggregate leaves the current row out.
    #[inline]
    fn with_inputs(
        &self,
        aggregate: &Aggregate,
        frame: &mut Frame<'_>,
        take: impl FnOnce(&[Datum]) -> RunResult<()>,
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
        if ignores(aggregate, arguments) && !aggregate.takes_first_peers {
            return Ok(());
        }
        if aggregate.order.is_empty() {
            return take(arguments);
        }
        let mut row: Vec<_> =
            aggregate.order.iter().map(|key| self.value(&key.value, frame)).collect::<RunResult<_>>()?;
        row.extend_from_slice(arguments);
        take(&row)
    }

    fn produce_groups<'p>(
        &self,
        group: &Group,
        groups: Groups<'_>,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let Groups { keys, mut states, memory: _memory, late, .. } = groups;
        // SQL promises no order, but programs and their tests often rely on that of the keys.
        sort_in_steps(&mut states, |one, other| keys.key(one.0).cmp(keys.key(other.0)))?;
        let known_key = |number| if group.keys.is_empty() { &[] } else { keys.key(number) };
        let (mut known, mut late) = (states.into_iter().peekable(), late.finish()?);
        let mut growth = self.services.memory.reservation();
        loop {
            self.count_row()?;
            let is_next = |number| late.peek().is_none_or(|row| known_key(number) <= key_of(row));
            let late_key;
            let (key, state) = match (known.next_if(|(number, _)| is_next(*number)), late.peek()) {
                (Some((number, state)), _) => (known_key(number), state),
                (None, Some(row)) => {
                    late_key = key_of(row).to_vec();
                    (&late_key[..], self.begin_group(group, row[1..][..group.kept.len()].to_vec())?)
                }
                (None, None) => return Ok(Flow::Continue),
            };
            frame.restore(&group.kept, &state.first_row);
            self.finish_group(group, state.aggregates, (key, &mut late), &mut growth, frame)?;
            if consume(frame)? == Flow::Stop {
                return Ok(Flow::Stop);
            }
            growth.clear();
        }
    }

    /// Adds the late rows with the group's key, and puts the values of the aggregates into their slots.
    fn finish_group(
        &self,
        group: &Group,
        mut states: Vec<AggregateState>,
        (key, late): (&[u8], &mut SortedRows<impl RowOrder>),
        memory: &mut Reservation,
        frame: &mut Frame<'_>,
    ) -> RunResult<()> {
        // Has one sorter for each aggregate that sorts its inputs.
        let mut sorters = Vec::new();
        for (aggregate, state) in
            group.aggregates.iter().zip(&mut states).filter(|(one, _)| sorts_inputs(one))
        {
            let mut sorter = Sorter::new(&self.services.spill, first_order(aggregate));
            std::mem::take(&mut state.waiting).into_iter().try_for_each(|inputs| sorter.push(inputs))?;
            sorters.push(sorter);
        }
        while let Some(row) = late.next_if(|row| key_of(row) == key)? {
            let (mut rest, mut sorters) = (&row[1 + group.kept.len()..], sorters.iter_mut());
            for (aggregate, state) in group.aggregates.iter().zip(&mut states) {
                let sorter = sorts_inputs(aggregate).then(|| sorters.next()).flatten();
                if rest.split_off_first().and_then(Datum::as_bool) != Some(true) {
                    continue;
                }
                let inputs;
                (inputs, rest) = rest.split_at(aggregate.order.len() + aggregate.call.arguments.len());
                match sorter {
                    Some(sorter) => sorter.push(inputs.to_vec())?,
                    None => self.accumulate(&aggregate.call, &mut state.accumulator, inputs, memory)?,
                }
            }
        }
        let mut sorters = sorters.into_iter();
        for (aggregate, mut state) in group.aggregates.iter().zip(states) {
            if let Some(sorter) = sorts_inputs(aggregate).then(|| sorters.next()).flatten() {
                self.accumulate_sorted(aggregate, sorter.finish()?, &mut state.accumulator, memory)?;
            }
            frame.slots[aggregate.slot] = self.aggregate_result(&aggregate.call, &mut state.accumulator)?;
        }
        Ok(())
    }

    fn begin_group(&self, group: &Group, first_row: Vec<Datum>) -> SqlResult<GroupState> {
        let begin = |aggregate: &Aggregate| {
            Ok(AggregateState { accumulator: self.begin_aggregation(&aggregate.call)?, waiting: Vec::new() })
        };
        Ok(GroupState {
            first_row,
            aggregates: group.aggregates.iter().map(begin).collect::<SqlResult<_>>()?,
        })
    }

    /// Adds the inputs of an aggregate, which are in their [`first_order`].
    fn accumulate_sorted(
        &self,
        aggregate: &Aggregate,
        mut inputs: SortedRows<impl RowOrder>,
        accumulator: &mut Aggregation,
        memory: &mut Reservation,
    ) -> RunResult<()> {
        let keys = aggregate.order.len();
        let mut add = |row: Vec<Datum>| self.accumulate(&aggregate.call, accumulator, &row[keys..], memory);
        if aggregate.takes_first_peers {
            let Some(key) = inputs.peek().map(|row| row[0].clone()) else { return Ok(()) };
            while let Some(row) = inputs.next_if(|row| !key.is_null() && row[0] == key)? {
                if !ignores(aggregate, &row[keys..]) {
                    add(row)?;
                }
            }
            return Ok(());
        } else if !aggregate.is_distinct {
            return inputs.try_for_each(|row| add(row?));
        }
        let mut ordered = Sorter::new(&self.services.spill, order_of(&aggregate.order));
        while let Some(row) = inputs.next().transpose()? {
            while inputs.next_if(|next| next[keys..] == row[keys..])?.is_some() {}
            if keys == 0 { add(row)? } else { ordered.push(row)? }
        }
        drop(inputs);
        ordered.finish()?.try_for_each(|row| add(row?))
    }
}
