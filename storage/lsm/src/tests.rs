//! Tests both table stores against a simple model, which keeps a list of all mutations and computes every read from
//! this list. Other tests compare the two table stores.

#![allow(clippy::unwrap_used)]

pub(crate) mod allocator;
mod any;
mod bounds;
mod model;
mod range_copy;
mod replica_merge;
mod smoke;
mod stories;
mod subject;
mod twin;
mod wire_codec;
