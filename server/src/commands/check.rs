//! Implements `holdfast check`.

pub(crate) mod sql;
pub(crate) mod tables;
