//! Tests of the crate through its public functions.

#![allow(clippy::unwrap_used)]

mod disk_formats;
mod limits;
mod properties;
mod reference;
mod session;
