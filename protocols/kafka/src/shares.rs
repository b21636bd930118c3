//! Hands the records of a partition to the members of share groups, one member at a time (KIP-932, ADR 64).
//!
//! - `window` is the durable progress of a group in a partition. The coordinator's Raft group stores it as an offset.
//! - `locks` says which member has which record. Only the memory of the partition's leader has it.
//! - `delivery` reads both, acquires or acknowledges records, and stores the new progress.
//! - `session` is what a connection remembers of its member.

mod delivery;
mod locks;
mod session;
mod window;

pub(crate) use self::{
    delivery::{Acquired, Member, SharePartitions},
    session::ShareSession,
    window::{WINDOW_RECORDS, Window},
};

/// Maximum length of the id of a share group.
pub(crate) const MAX_GROUP_BYTES: usize = 256;
