//! Groups the modules for membership.

pub(crate) mod admin_commands;
pub(crate) mod change;
pub(crate) mod cluster_controller;
pub(crate) mod node_removal;
pub(crate) mod peer_authorizer;
pub(crate) mod removal_check;
mod shrinking;
