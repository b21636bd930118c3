//! Groups the modules for locks.

pub(crate) mod modes;
pub(crate) mod node_locks;
pub(crate) mod notes;
pub(crate) mod report;
pub(crate) mod table;
