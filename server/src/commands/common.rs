//! Contains what several commands use.

pub(super) mod backup_status;
pub(super) mod backup_trust;
pub(super) mod data_directory_args;
pub(super) mod http_exchange;
pub(super) mod node_args;
pub(super) mod node_client;
pub(super) mod output;
pub(super) mod owner_changes;
pub(super) mod passwords;
pub(super) mod private_file;
