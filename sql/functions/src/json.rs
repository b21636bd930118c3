//! Groups the modules for json.

pub(crate) mod access;
pub(crate) mod builders;
pub(crate) mod jsonb;
pub(crate) mod paths;
pub(crate) mod records;
