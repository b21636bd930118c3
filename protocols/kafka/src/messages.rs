//! Defines the requests and responses, with the names that Kafka gives them.
//!
//! A field has the versions in brackets, or all versions. In other versions, it has its default. Tagged fields are
//! optional, and are left out except in ApiVersions.

mod access;
mod connection;
mod consumers;
mod groups;
mod offsets;
mod operators;
mod records;
mod shares;
mod topics;
mod transactions;

pub(crate) use self::{
    access::*, connection::*, consumers::*, groups::*, offsets::*, operators::*, records::*, shares::*,
    topics::*, transactions::*,
};
