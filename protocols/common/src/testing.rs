//! Replaces parts of the store in the unit tests of protocols (Cargo feature `testing`).

mod no_logs;
mod no_tables;
mod role_catalog;

pub use no_logs::NoLogs;
pub use no_tables::NoTables;
pub use role_catalog::RoleCatalog;
