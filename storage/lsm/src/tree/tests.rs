//! Tests of the LSM tree: random programs on a disk with injected faults, whose results are compared with a model, and
//! tests of single features.

#![allow(clippy::unwrap_used)]
#![allow(clippy::disallowed_methods, reason = "tests may use the operating system directly")]

mod ascending;
mod bulk;
mod cached_rows;
mod damage;
mod dead_keys;
mod faults;
mod golden;
mod injected_bugs;
pub(crate) mod laws;
mod memory;
mod model;
mod one_file;
mod power_cut;
mod program;
mod sizes;
mod store_access;
mod stories;
mod threads;
mod usage;
mod verify;
