//! Groups the modules for reads.

pub(crate) mod commit_search;
pub(crate) mod fetcher;
pub(crate) mod query_answers;
mod range_scan;
pub(crate) mod snapshot;
