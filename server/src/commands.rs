//! Implements the commands of an operator.

pub(crate) mod backup;
pub(crate) mod certificate;
pub(crate) mod check;
pub(crate) mod common;
pub(crate) mod decommission;
pub(crate) mod demo;
pub(crate) mod encryption;
pub(crate) mod etcd;
pub(crate) mod repair;
pub(crate) mod restore;
pub(crate) mod snapshot;
pub(crate) mod status;
pub(crate) mod token;
pub(crate) mod user;
pub(crate) mod verify;
