//! Groups the modules for recovery.

pub(crate) mod failed_entries;
pub(crate) mod quorum_loss;
pub(crate) mod replay;
pub(crate) mod restoration;
pub(crate) mod verify;
