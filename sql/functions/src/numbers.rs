//! Groups the modules for numbers.

pub(crate) mod floats;
pub(crate) mod integers;
pub(crate) mod numerics;
pub(crate) mod random;
