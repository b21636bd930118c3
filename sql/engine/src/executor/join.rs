//! Runs joins: as a loop over the right side for each left row, or with the right side in memory.

use std::{collections::BTreeMap, ops::Range};

use sql_types::Datum;

use super::{
    Executor,
    frame::{Consumer, Flow, Frame, RowBuffer, for_each},
};
use crate::{
    interruption::RunResult,
    plan::{Match, Node},
};

/// The rows of a join's right side.
struct RightSide {
    buffer: RowBuffer,
    /// Positions of the rows, by their keys. Keys with a NULL match nothing, and are left out.
    by_key: BTreeMap<Vec<Datum>, Vec<usize>>,
    is_matched: Vec<bool>,
}

impl Executor<'_> {
    pub(super) fn loop_join<'p>(
        &self,
        left: &Node,
        right: &Node,
        null_slots: Option<&Range<usize>>,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        self.run(left, frame, &mut |frame| {
            let mut has_match = false;
            let flow = self.run(right, frame, &mut |frame| {
                has_match = true;
                consume(frame)
            })?;
            match null_slots {
                Some(slots) if !has_match => {
                    frame.set_null(slots);
                    consume(frame)
                }
                _ => Ok(flow),
            }
        })
    }

    pub(super) fn match_join<'p>(
        &self,
        join: &Match,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        // The right side is read only when it is needed.
        let mut loaded = None;
        let flow = self.run(&join.left, frame, &mut |frame| {
            let right = match &mut loaded {
                Some(right) => right,
                None => loaded.insert(self.right_side(join, frame)?),
            };
            self.match_row(join, right, frame, consume)
        })?;
        let Some(left_slots) = join.keeps_right.as_ref().filter(|_| flow == Flow::Continue) else {
            return Ok(flow);
        };
        let right = loaded.map_or_else(|| self.right_side(join, frame), Ok)?;
        let unmatched =
            right.buffer.rows.iter().zip(&right.is_matched).filter(|(_, is_matched)| !**is_matched);
        for_each(unmatched, |(row, _)| {
            frame.set_null(left_slots);
            frame.restore(&join.right_slots, row);
            consume(frame)
        })
    }

    fn join_key(&self, join: &Match, side: usize, frame: &mut Frame<'_>) -> RunResult<Vec<Datum>> {
        join.keys.iter().map(|pair| self.value(&pair[side], frame)).collect()
    }

    fn right_side(&self, join: &Match, frame: &mut Frame<'_>) -> RunResult<RightSide> {
        let mut buffer = RowBuffer::new(&self.services.memory);
        let mut by_key: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        self.run(&join.right, frame, &mut |frame| {
            let key = self.join_key(join, 1, frame)?;
            if !key.iter().any(Datum::is_null) {
                buffer.memory.add_row(&key)?;
                by_key.entry(key).or_default().push(buffer.rows.len());
            }
            buffer.push(frame.save(&join.right_slots))?;
            Ok(Flow::Continue)
        })?;
        Ok(RightSide { is_matched: vec![false; buffer.rows.len()], buffer, by_key })
    }

    fn match_row<'p>(
        &self,
        join: &Match,
        right: &mut RightSide,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let mut has_match = false;
        let candidates = right.by_key.get(&self.join_key(join, 0, frame)?);
        let flow = for_each(candidates.into_iter().flatten(), |position| {
            self.count_row()?;
            frame.restore(&join.right_slots, &right.buffer.rows[*position]);
            if !self.holds(&join.conditions, frame)? {
                return Ok(Flow::Continue);
            }
            (has_match, right.is_matched[*position]) = (true, true);
            consume(frame)
        })?;
        if has_match || !join.keeps_left {
            return Ok(flow);
        }
        frame.set_null(&join.right_slots);
        consume(frame)
    }
}
