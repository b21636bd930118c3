//! Reads the keys of all ranges as they were at one timestamp, without locks.
//!
//! A replica may answer once it knows of all commits up to this timestamp. One of these commits may be only prepared
//! here. The reader then looks up its decision in the range that decides it. A node without a usable replica asks the
//! range's leader.
//!
//! For example, a transfer changes two ranges and is decided at 20, but the second range has not finished its part. A
//! reader at 25 finds the prepared write and its decision, and takes the new value. A reader at 15 takes the old values
//! in both ranges.
//!
//! Read [`snapshot`] first, then [`range_scan`]. [`fetcher`] asks other nodes, and [`query_answers`] answers them.
//! [`commit_search`] finds the timestamp of a commit.

pub(crate) mod commit_search;
pub(crate) mod fetcher;
pub(crate) mod query_answers;
mod range_scan;
pub(crate) mod snapshot;
