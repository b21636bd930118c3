//! Contains what several commands use.

pub(crate) mod backup_status;
pub(crate) mod backup_trust;
pub(crate) mod node_client;
pub(crate) mod output;
pub(crate) mod owner_changes;
pub(crate) mod passwords;
