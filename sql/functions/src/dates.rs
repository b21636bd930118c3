//! Computes with dates, times and intervals. The crate `sql_types` has the calendar and the time zones.
//!
//! An interval keeps its months, days and microseconds apart, because their lengths depend on the date and the
//! session's time zone. For example, a month after January 31 is the last day of February. A day has 23 hours when
//! summer time begins.
//!
//! Read [`arithmetic`] first, then [`units`] and [`fields`], which take a value apart, and [`builders`], which do the
//! reverse. [`patterns`] writes text, and [`parsing`] reads it by the same patterns. [`zoned_times`] has the type
//! `timetz`.

pub(crate) mod arithmetic;
pub(crate) mod builders;
pub(crate) mod fields;
pub(crate) mod parsing;
pub(crate) mod patterns;
mod units;
pub(crate) mod zoned_times;
