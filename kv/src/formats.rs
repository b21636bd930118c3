//! Defines the bytes that a range stores and sends. Other versions of Holdfast read them, so they must stay compatible.
//!
//! An *entry* is a request in the Raft log, which each replica may still refuse. A *record* is a key of the state
//! store, which applying an entry changes. *Calls* and *queries* go to a leader, and are never stored.
//!
//! For example, a transaction sets `a` from 1 to 2, and gets the timestamp 20. Its one entry changes three records:
//!
//! ```text
//! current version of a        20, value 2
//! a, replaced at 20           10, value 1      for the snapshots before 20
//! history at 20               a has changed    for the checks of other commits
//! ```
//!
//! Read [`records`] first, then [`entry`] with [`entry_parts`]. [`calls`] and [`queries`] matter mostly with several
//! ranges, and [`timestamp_fields`] only for Spanner. `tests/formats.rs` checks the bytes of entries and records.

pub(crate) mod calls;
pub(crate) mod entry;
mod entry_parts;
pub(crate) mod queries;
pub(crate) mod range_slots;
pub(crate) mod records;
pub(crate) mod timestamp_fields;
