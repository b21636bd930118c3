//! Computes window functions.
//!
//! While a frame only grows at its end, an aggregate sees each row once. Otherwise it begins again for each frame. One
//! partition must fit into memory.

use std::ops::Range;

use sql_types::{Datum, SqlError, SqlResult, SqlState, count_bytes};

use super::{
    Executor,
    aggregates::Aggregation,
    frame::{Consumer, Flow, Frame, for_each},
    sort::order_of,
    window_frames::{FrameRows, WindowRows},
};
use crate::{
    interruption::RunResult,
    limits::Reservation,
    plan::{Call, Window, WindowCall, WindowFunction},
    spill::Sorter,
};

/// The state of one call within a partition.
struct CallState {
    /// The positions of the call's inputs in each row.
    inputs: Range<usize>,
    accumulator: Option<Aggregation>,
    /// The rows that the accumulator has got.
    rows: FrameRows,
    /// The aggregate of these rows.
    aggregate: Datum,
    /// Accounts for the accumulator, and for the aggregate.
    memory: [Reservation; 2],
}

/// The place of a row in its partition. All numbers count from 0.
struct Place<'a> {
    partition: &'a [Vec<Datum>],
    row: usize,
    peers: Range<usize>,
    peer_group: usize,
    frame: FrameRows,
}

impl Executor<'_> {
    /// Keeps each row as its keys, the values of its frame, the inputs of all calls, and its slots.
    pub(super) fn window<'p>(
        &self,
        window: &Window,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let (keys, partition_keys) = (&window.order.keys, window.order.partition_keys);
        let inputs = window.calls.iter().flat_map(|(call, _)| call.inputs());
        let scalars: Vec<_> =
            keys.iter().map(|key| &key.value).chain(&window.order.frame_values).chain(inputs).collect();
        let mut sorter = Sorter::new(&self.services.spill, order_of(keys));
        self.run(&window.input, frame, &mut |frame| {
            let (mut row, mut memory) = (Vec::new(), self.services.memory.reservation());
            for scalar in &scalars {
                let value = self.value(scalar, frame)?;
                memory.add(value.memory_bytes())?;
                row.push(value);
            }
            drop(memory);
            row.extend(frame.save(&window.kept));
            sorter.push(row)?;
            Ok(Flow::Continue)
        })?;
        let mut rows = sorter.finish()?;
        while let Some(first) = rows.next().transpose()? {
            let (mut partition, mut memory) = (vec![first], self.services.memory.reservation());
            while let Some(row) =
                rows.next_if(|row| row[..partition_keys] == partition[0][..partition_keys])?
            {
                memory.add_row(&row)?;
                partition.push(row);
            }
            if self.window_partition(window, &partition, scalars.len(), frame, consume)? == Flow::Stop {
                return Ok(Flow::Stop);
            }
        }
        Ok(Flow::Continue)
    }

    /// Produces the rows of one partition. The saved slots of each row begin at `first_saved`.
    fn window_partition<'p>(
        &self,
        window: &Window,
        partition: &[Vec<Datum>],
        first_saved: usize,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let (sorted, mut states) = (WindowRows::new(&window.order, partition)?, self.call_states(window));
        for_each(sorted.peer_groups().enumerate(), |(peer_group, peers)| {
            for_each(peers.clone(), |row| {
                self.count_row()?;
                frame.restore(&window.kept, &partition[row][first_saved..]);
                let place = Place {
                    partition,
                    row,
                    peers: peers.clone(),
                    peer_group,
                    frame: sorted.frame(row, peer_group),
                };
                for ((call, slot), state) in window.calls.iter().zip(&mut states) {
                    frame.slots[*slot] = match call {
                        WindowCall::Function(function, _) => place.value(*function, &state.inputs)?,
                        WindowCall::Aggregate { call, .. } => self.aggregate_of_frame(call, state, &place)?,
                    };
                }
                consume(frame)
            })
        })
    }

    fn aggregate_of_frame(&self, call: &Call, state: &mut CallState, place: &Place<'_>) -> RunResult<Datum> {
        if state.accumulator.is_some() && state.rows == place.frame {
            return Ok(state.aggregate.clone());
        }
        let (earlier, mut added) =
            (std::mem::replace(&mut state.rows, place.frame.clone()), place.frame.clone());
        let is_extension = earlier[0].start == added[0].start
            && (earlier[0].start..=added[0].end).contains(&earlier[0].end)
            && earlier[1..].iter().all(Range::is_empty);
        if is_extension && state.accumulator.is_some() {
            added[0].start = earlier[0].end;
        } else {
            state.accumulator = None;
            state.memory[0].clear();
        }
        let accumulator = match &mut state.accumulator {
            Some(begun) => begun,
            none => none.insert(self.begin_aggregation(call)?),
        };
        for row in added.into_iter().flatten() {
            self.count_row()?;
            let (arguments, filter) =
                place.partition[row][state.inputs.clone()].split_at(call.arguments.len());
            let is_skipped = call.function.is_strict && arguments.iter().any(Datum::is_null);
            if !is_skipped && filter.iter().all(|holds| holds.as_bool() == Some(true)) {
                self.accumulate(call, accumulator, arguments, &mut state.memory[0])?;
            }
        }
        state.aggregate = self.aggregate_result(call, accumulator)?;
        let bytes = state.aggregate.memory_bytes();
        state.memory[1].clear();
        count_bytes(bytes).and_then(|()| state.memory[1].add(bytes))?;
        Ok(state.aggregate.clone())
    }

    fn call_states(&self, window: &Window) -> Vec<CallState> {
        let mut inputs = 0..window.order.keys.len() + window.order.frame_values.len();
        let begin = |(call, _): &(WindowCall, usize)| {
            inputs = inputs.end..inputs.end + call.inputs().count();
            let memory = [(); 2].map(|()| self.services.memory.reservation());
            CallState {
                inputs: inputs.clone(),
                accumulator: None,
                rows: FrameRows::default(),
                aggregate: Datum::Null,
                memory,
            }
        };
        window.calls.iter().map(begin).collect()
    }
}

impl Place<'_> {
    /// Computes a function whose arguments are at the positions `inputs` of each row.
    fn value(&self, function: WindowFunction, inputs: &Range<usize>) -> SqlResult<Datum> {
        let arguments = &self.partition[self.row][inputs.clone()];
        let value_at = |row: usize| self.partition.get(row).map(|values| values[inputs.start].clone());
        let number = |from_zero: usize| Datum::Int(from_zero as i64 + 1);
        let (count, mut in_frame) = (self.partition.len(), self.frame.clone().into_iter().flatten());
        Ok(match function {
            WindowFunction::RowNumber => number(self.row),
            WindowFunction::Rank => number(self.peers.start),
            WindowFunction::DenseRank => number(self.peer_group),
            WindowFunction::PercentRank => Datum::Float(self.peers.start as f64 / (count - 1).max(1) as f64),
            WindowFunction::CumeDist => Datum::Float(self.peers.end as f64 / count as f64),
            WindowFunction::Ntile => {
                // The first row decides the number of buckets.
                let buckets = &self.partition[0][inputs.start];
                let buckets = positive(buckets, "ntile", SqlState::INVALID_ARGUMENT_FOR_NTILE_FUNCTION)?;
                buckets.map_or(Datum::Null, |buckets| number(bucket(self.row, count, buckets)))
            }
            WindowFunction::Lag | WindowFunction::Lead => {
                let Some(offset) = arguments.get(1).map_or(Some(1), Datum::as_int) else {
                    return Ok(Datum::Null);
                };
                let offset = if function == WindowFunction::Lag { -offset } else { offset };
                let found = usize::try_from(self.row as i64 + offset).ok().and_then(value_at);
                found.or_else(|| arguments.get(2).cloned()).into()
            }
            WindowFunction::FirstValue => in_frame.next().and_then(value_at).into(),
            WindowFunction::LastValue => in_frame.next_back().and_then(value_at).into(),
            WindowFunction::NthValue => {
                let nth =
                    positive(&arguments[1], "nth_value", SqlState::INVALID_ARGUMENT_FOR_NTH_VALUE_FUNCTION)?;
                nth.and_then(|nth| in_frame.nth(nth - 1)).and_then(value_at).into()
            }
        })
    }
}

/// Returns an argument that must be NULL or greater than zero.
fn positive(argument: &Datum, function: &str, code: SqlState) -> SqlResult<Option<usize>> {
    match argument.as_int() {
        Some(..=0) => Err(SqlError::new(code, format!("argument of {function} must be greater than zero"))),
        number => Ok(number.map(|number| number as usize)),
    }
}

/// Returns the bucket of one of `count` rows. If they do not divide evenly, the first buckets have one more row.
fn bucket(row: usize, count: usize, buckets: usize) -> usize {
    let (size, larger) = (count / buckets, count % buckets);
    if row < larger * (size + 1) { row / (size + 1) } else { (row - larger) / size }
}
