//! Tests clients of ZooKeeper, on one node and on several.

mod cluster_sessions;
mod curator;
mod four_letter_words;
mod kazoo;
mod kazoo_test_suite;
pub(crate) mod linearizability;
mod locks;
mod many_clients;
pub(crate) mod rust;
mod rust_rest;
mod rust_wide;
mod session_moves;
mod zkcli;
