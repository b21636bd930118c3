//! Holds a value of a range type: all values of a subtype between two bounds.

use crate::calendar::{add_days, is_finite_date};
use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;
use crate::sql_type::SqlType;
use crate::supervision::{check_value_size, sort_in_steps};

/// The flags of a range in the binary format and on disk. The arrays have the lower bound's flag first.
const EMPTY: u8 = 0x01;
const INCLUSIVE: [u8; 2] = [0x02, 0x04];
const UNBOUNDED: [u8; 2] = [0x08, 0x10];

/// One end of a range. Its value is NULL if the range is unbounded there.
#[derive(Clone, Debug)]
pub struct RangeBound {
    pub value: Datum,
    pub is_inclusive: bool,
}

/// Serves as the sort key of a range's bound, so that lower bounds, upper bounds and single values can be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BoundPlace<'a> {
    BeforeAll,
    /// The number is -1 just before the value, 0 at the value, and 1 just after it.
    Near(&'a Datum, i8),
    AfterAll,
}

impl BoundPlace<'_> {
    /// Returns whether no value lies between this upper bound and a lower bound after it.
    pub fn touches(self, lower: Self) -> bool {
        matches!((self, lower), (Self::Near(end, before), Self::Near(start, after)) if end == start && after - before == 1)
    }
}

/// Holds the lower and the upper bound of a range, unless the range is empty.
#[derive(Clone, Debug)]
pub struct SqlRange(Option<[RangeBound; 2]>);

impl SqlRange {
    pub const EMPTY: Self = Self(None);

    /// Builds a range. One of integers or dates gets the form `[a,b)`, so that equal ranges have equal bounds.
    pub fn new(subtype: SqlType, [lower, upper]: [RangeBound; 2]) -> SqlResult<Self> {
        if !lower.value.is_null() && !upper.value.is_null() && lower.value > upper.value {
            let message = "range lower bound must be less than or equal to range upper bound";
            return Err(SqlError::new(SqlState::DATA_EXCEPTION, message));
        }
        match Self::between([lower, upper]).0 {
            Some([lower, upper]) => {
                Ok(Self::between([canonical(lower, true, subtype)?, canonical(upper, false, subtype)?]))
            }
            None => Ok(Self::EMPTY),
        }
    }

    /// Builds a range from bounds that need no change. It is empty unless a value can lie between them.
    pub fn between(mut bounds: [RangeBound; 2]) -> Self {
        bounds.iter_mut().for_each(|bound| bound.is_inclusive &= !bound.value.is_null());
        let range = Self(Some(bounds));
        if range.places().is_some_and(|[lower, upper]| lower <= upper) { range } else { Self::EMPTY }
    }

    /// Builds the multirange that has the values of all these ranges. It is an array of sorted ranges with gaps between them.
    pub fn multirange(mut ranges: Vec<Self>) -> SqlResult<Datum> {
        check_value_size(ranges.len() * size_of::<Self>())?;
        sort_in_steps(&mut ranges, |one, other| one.places().cmp(&other.places()))?;
        let mut merged: Vec<Self> = Vec::new();
        for range in ranges {
            let Some([start, end]) = range.places() else { continue };
            match merged.last().and_then(|last| Some((last, last.places()?[1]))) {
                Some((_, last_end)) if end <= last_end => {}
                Some((last, last_end)) if start <= last_end || last_end.touches(start) => {
                    let joined = Self::between([last.bounds()[0].clone(), range.bounds()[1].clone()]);
                    merged.pop();
                    merged.push(joined);
                }
                _ => merged.push(range),
            }
        }
        Ok(Datum::array(merged.into_iter().map(Datum::from).collect()))
    }

    /// Returns the lower and the upper bound. An empty range has none.
    pub fn bounds(&self) -> &[RangeBound] {
        self.0.as_ref().map_or(&[], |bounds| bounds)
    }

    /// Returns the places of the lower and the upper bound, unless the range is empty. They give ranges their order.
    pub fn places(&self) -> Option<[BoundPlace<'_>; 2]> {
        let [lower, upper] = self.0.as_ref()?;
        Some([(lower, BoundPlace::BeforeAll, 1), (upper, BoundPlace::AfterAll, -1)].map(
            |(bound, end, inward)| match &bound.value {
                Datum::Null => end,
                value => BoundPlace::Near(value, if bound.is_inclusive { 0 } else { inward }),
            },
        ))
    }

    /// Returns the flags, and the values of the bounds that have one.
    pub(crate) fn encode(&self) -> (u8, impl Iterator<Item = &Datum>) {
        let flags = self.bounds().iter().enumerate().map(|(side, bound)| match bound.value {
            Datum::Null => UNBOUNDED[side],
            _ => INCLUSIVE[side] * u8::from(bound.is_inclusive),
        });
        let values = self.bounds().iter().map(|bound| &bound.value).filter(|value| !value.is_null());
        (flags.reduce(|lower, upper| lower | upper).unwrap_or(EMPTY), values)
    }

    /// Reads the bounds that [`SqlRange::encode`] has returned. The result is `None` for an empty range.
    pub(crate) fn decode<E>(
        flags: u8,
        mut read: impl FnMut() -> Result<Datum, E>,
    ) -> Result<Option<[RangeBound; 2]>, E> {
        let mut bound = |side: usize| {
            let value = if flags & UNBOUNDED[side] == 0 { read()? } else { Datum::Null };
            Ok(RangeBound { value, is_inclusive: flags & INCLUSIVE[side] != 0 })
        };
        Ok(if flags & EMPTY == 0 { Some([bound(0)?, bound(1)?]) } else { None })
    }
}

/// Makes a bound of a discrete range inclusive or exclusive, by replacing its value with the next one.
fn canonical(bound: RangeBound, is_inclusive: bool, subtype: SqlType) -> SqlResult<RangeBound> {
    let value = match bound.value {
        _ if bound.is_inclusive == is_inclusive => return Ok(bound),
        Datum::Int(integer)
            if integer < if subtype == SqlType::INT4 { i32::MAX.into() } else { i64::MAX } =>
        {
            Datum::Int(integer + 1)
        }
        Datum::Int(_) => {
            return Err(SqlError::new(
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                format!("{subtype} out of range"),
            ));
        }
        Datum::Date(date) if is_finite_date(date) => Datum::Date(add_days(date, 1)?),
        _ => return Ok(bound),
    };
    Ok(RangeBound { value, is_inclusive })
}
