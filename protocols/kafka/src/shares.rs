//! Remembers which member of a share group has which record (KIP-932, ADR 64). None of this is stored.
//!
//! - `locks` are the records that members have acquired in one partition. `partitions` has those of all groups and partitions.
//! - `session` is what a connection remembers of its member. `selection` chooses the records of a response.

mod locks;
mod partitions;
mod selection;
mod session;

pub(crate) use self::{
    locks::Holder,
    partitions::{LOCK_BYTES, PartitionLocks, SharePartitions},
    selection::{Room, Selection},
    session::ShareSession,
};

/// Maximum length of the id of a share group.
pub(crate) const MAX_GROUP_BYTES: usize = 256;
