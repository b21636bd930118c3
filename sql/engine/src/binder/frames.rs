//! Binds the offsets of a window's frame.

use sql_syntax::ast::{Expr, FrameClause, FrameEdge, FrameUnit};
use sql_types::{BaseType, CastContext, SqlError, SqlResult, SqlState, SqlType};

use super::{Binder, Typed, coercion::is_allowed, error_at};
use crate::plan::{FRAME_VALUES, Scalar};

/// Returns the type of the offsets of a `RANGE` frame, and the type in which they are added to the sort key without overflow.
fn range_types(key: SqlType) -> Option<[SqlType; 2]> {
    Some(match key.base {
        _ if key.is_array => return None,
        BaseType::Int2 | BaseType::Int4 | BaseType::Int8 => [SqlType::INT8, SqlType::NUMERIC],
        BaseType::Numeric => [SqlType::NUMERIC; 2],
        BaseType::Float4 | BaseType::Float8 => [SqlType::FLOAT8; 2],
        BaseType::Date | BaseType::Timestamp => [SqlType::INTERVAL, SqlType::TIMESTAMP],
        BaseType::TimestampTz => [SqlType::INTERVAL, SqlType::TIMESTAMPTZ],
        BaseType::Time | BaseType::Interval => [SqlType::INTERVAL; 2],
        _ => return None,
    })
}

impl Binder<'_> {
    /// Returns the [`frame_values`](crate::plan::WindowOrder::frame_values) of a window that is ordered by these keys.
    pub(super) fn frame_values(
        &mut self,
        frame: &FrameClause,
        keys: &[Typed],
        is_descending: bool,
        at: usize,
    ) -> SqlResult<Vec<Scalar>> {
        let has_offset = frame.offsets.iter().any(Option::is_some);
        let range_key = match (frame.shape.unit, keys) {
            (FrameUnit::Groups, []) => {
                return Err(error_at(
                    SqlState::WINDOWING_ERROR,
                    "GROUPS mode requires an ORDER BY clause",
                    at,
                ));
            }
            _ if !has_offset => return Ok(Vec::new()),
            (FrameUnit::Range, [key]) => Some(key),
            (FrameUnit::Range, _) => {
                return Err(error_at(
                    SqlState::WINDOWING_ERROR,
                    "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column",
                    at,
                ));
            }
            _ => None,
        };
        let mut values = vec![Scalar::NULL; FRAME_VALUES];
        for (side, offset) in
            frame.offsets.iter().enumerate().filter_map(|(side, offset)| Some((side, offset.as_ref()?)))
        {
            let offset = self.frame_offset(offset)?;
            let Some(key) = range_key else {
                values[side] = self.argument_of("a frame", offset, SqlType::INT8)?;
                continue;
            };
            let types = range_types(key.sql_type)
                .filter(|[to, _]| is_allowed(offset.sql_type, *to, CastContext::Implicit));
            let [offset_type, moved_type] = types.ok_or_else(|| {
                SqlError::unsupported(format_args!(
                    "RANGE with a column of type {} and an offset of type {}",
                    key.sql_type, offset.sql_type
                ))
                .at(at)
            })?;
            let offset = self.cast(offset, (offset_type, -1), at)?;
            let key = self.copy(key).and_then(|key| self.cast(key, (moved_type, -1), at))?;
            (values[side], values[FRAME_VALUES - 1]) = (offset.scalar.clone(), key.scalar.clone());
            let symbol =
                if (frame.shape.edges[side] == FrameEdge::Preceding) == is_descending { "+" } else { "-" };
            let function = sql_functions::resolve_operator(symbol, Some(moved_type), offset_type)?;
            values[2 + side] = self.scalar_call(function, vec![key, offset], at)?.scalar;
        }
        Ok(values)
    }

    fn frame_offset(&mut self, offset: &Expr) -> SqlResult<Typed> {
        let (value, slots) = self.with_outer_slots(|binder| binder.expression(offset))?;
        if slots.last().is_some_and(|slot| *slot >= self.level().first_slot) {
            return Err(error_at(
                SqlState::INVALID_COLUMN_REFERENCE,
                "the offset of a frame must not contain variables",
                offset.position,
            ));
        }
        Ok(value)
    }
}
