//! Groups the modules for uncommitted.

pub(crate) mod changes;
pub(crate) mod checks;
pub(crate) mod private_keys;
pub(crate) mod read_set;
pub(crate) mod sorted_keys;
