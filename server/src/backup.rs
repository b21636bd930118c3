//! Implements `holdfast backup`, `restore` and `snapshot`. The crate `backup` does the work on targets and files.

mod commands;
mod keyspace;
mod merge;
mod restore;
mod snapshots;
mod source;
mod temporary_cluster;
mod trust;

pub(crate) use commands::backup;
pub(crate) use restore::restore;
pub(crate) use snapshots::snapshot;
