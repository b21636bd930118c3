//! Groups the modules for dates.

pub(crate) mod arithmetic;
pub(crate) mod builders;
pub(crate) mod fields;
pub(crate) mod parsing;
pub(crate) mod patterns;
mod units;
pub(crate) mod zoned_times;
