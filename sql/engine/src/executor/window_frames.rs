//! Finds the rows of a partition that are in the frame of one of them. All positions count from 0.

use std::ops::Range;

use sql_syntax::ast::{FrameEdge, FrameExclusion, FrameUnit};
use sql_types::{Datum, Interval, Numeric, SqlError, SqlResult, SqlState};

use crate::plan::{FRAME_VALUES, WindowOrder};

/// The rows of a frame, in their order. `EXCLUDE` can split them into several runs.
pub(super) type FrameRows = [Range<usize>; 3];

/// The sorted rows of one partition. Each row begins with the window's keys and its frame's values.
pub(super) struct WindowRows<'a> {
    rows: &'a [Vec<Datum>],
    order: &'a WindowOrder,
    /// The first row of each group of peers, and then the number of rows.
    group_starts: Vec<usize>,
}

impl<'a> WindowRows<'a> {
    pub(super) fn new(order: &'a WindowOrder, rows: &'a [Vec<Datum>]) -> SqlResult<Self> {
        let keys = order.keys.len();
        let is_start =
            |row: &usize| *row == 0 || *row == rows.len() || rows[row - 1][..keys] != rows[*row][..keys];
        let partition = WindowRows { rows, order, group_starts: (0..=rows.len()).filter(is_start).collect() };
        for side in (0..2)
            .filter(|side| matches!(order.frame.edges[*side], FrameEdge::Preceding | FrameEdge::Following))
        {
            check_offset(&partition.frame_values(0)[side])?;
        }
        Ok(partition)
    }

    /// Lists the rows of each group of peers.
    pub(super) fn peer_groups(&self) -> impl Iterator<Item = Range<usize>> {
        self.group_starts.windows(2).map(|pair| pair[0]..pair[1])
    }

    fn frame_values(&self, row: usize) -> &'a [Datum] {
        &self.rows[row][self.order.keys.len()..]
    }

    /// Returns the frame of a row that is in this group of peers.
    pub(super) fn frame(&self, row: usize, group: usize) -> FrameRows {
        let [start, end] = [0, 1].map(|side| self.edge(side, row, group));
        let peers = self.group_starts[group]..self.group_starts[group + 1];
        let (excluded, kept) = match self.order.frame.exclusion {
            None => return [start..end.max(start), 0..0, 0..0],
            Some(FrameExclusion::CurrentRow) => (row..row + 1, 0..0),
            Some(FrameExclusion::Group) => (peers, 0..0),
            Some(FrameExclusion::Ties) => (peers, row..row + 1),
        };
        [0..excluded.start, kept, excluded.end..end].map(|run| run.start.max(start)..run.end.min(end))
    }

    /// Returns the first row of the frame for the side 0, and the first row after it for the side 1.
    fn edge(&self, side: usize, row: usize, group: usize) -> usize {
        let (unit, edge) = (self.order.frame.unit, self.order.frame.edges[side]);
        let offset = || self.frame_values(row)[side].as_int().unwrap_or(0) as isize;
        let distance = match edge {
            FrameEdge::UnboundedPreceding => return 0,
            FrameEdge::UnboundedFollowing => return self.rows.len(),
            FrameEdge::CurrentRow => 0,
            _ if unit == FrameUnit::Range => {
                return self.edge_by_value(side, row).unwrap_or(self.group_starts[group + side]);
            }
            FrameEdge::Preceding => -offset(),
            FrameEdge::Following => offset(),
        };
        match unit {
            FrameUnit::Rows => (row + side).saturating_add_signed(distance).min(self.rows.len()),
            _ => self
                .group_starts
                .get((group + side).saturating_add_signed(distance))
                .copied()
                .unwrap_or(self.rows.len()),
        }
    }

    /// Finds the start or the end of a `RANGE` frame with an offset, by binary search. Returns `None` if the row's sort key is NULL.
    fn edge_by_value(&self, side: usize, row: usize) -> Option<usize> {
        let (sort_key, values) = (self.order.keys.last()?, self.frame_values(row));
        let (key, limit) = (Some(&values[FRAME_VALUES - 1]).filter(|key| !key.is_null())?, &values[2 + side]);
        // An infinite key minus an infinite offset is NaN. The frame then reaches as far as it can.
        let sign = if (side == 1) == sort_key.is_descending { -1.0 } else { 1.0 };
        let limit = match limit {
            _ if limit == key => limit,
            Datum::Float(limit) if limit.is_nan() => &Datum::Float(sign * f64::INFINITY),
            Datum::Numeric(limit) if limit.is_nan() => {
                &Datum::Numeric(if sign < 0.0 { Numeric::NEGATIVE_INFINITY } else { Numeric::INFINITY })
            }
            _ => limit,
        };
        Some(self.rows.partition_point(|other| match &other[self.order.keys.len() + FRAME_VALUES - 1] {
            Datum::Null => sort_key.nulls_first,
            other if other == limit => side == 1,
            other => (other < limit) != sort_key.is_descending,
        }))
    }
}

fn check_offset(offset: &Datum) -> SqlResult<()> {
    let is_valid = match offset {
        Datum::Null => {
            return Err(SqlError::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "the offset of a frame must not be null",
            ));
        }
        Datum::Float(float) => *float >= 0.0,
        Datum::Numeric(number) => !number.is_nan() && *number >= Numeric::ZERO,
        Datum::Interval(interval) => *interval >= Interval::default(),
        other => other.as_int() >= Some(0),
    };
    if is_valid {
        Ok(())
    } else {
        Err(SqlError::new(
            SqlState::INVALID_PRECEDING_OR_FOLLOWING_SIZE,
            "invalid preceding or following size in window function",
        ))
    }
}
